// format.js - writes numbers, times and names for the reader. An absent value is a dash.
const orDash = format => value => (value == null ? '–' : format(value));

function scaled(value, base, units) {
    let unit = 0;
    for (; Math.round(value) >= base && unit < units.length - 1; unit++)
        value /= base;
    return (value >= 100 ? Math.round(value) : Number(value.toPrecision(3))) + units[unit];
}

export const text = orDash(String);
export const count = orDash(value => Math.round(value).toLocaleString('en-US'));
export const shortCount = orDash(value => scaled(value, 1000, ['', 'k', 'M', 'G', 'T']));
export const number = orDash(value => (value < 0 ? '-' : '') + shortCount(Math.abs(value)));
export const bytes = orDash(value => scaled(value, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']));
export const percent = orDash(value => `${Number(value.toFixed(1))} %`);
export const permille = orDash(value => percent(value / 10));
export const clock = orDash(ms => new Date(ms).toLocaleTimeString('en-GB'));
export const date = orDash(ms => `${new Date(ms).toLocaleDateString()} ${clock(ms)}`);
export const words = orDash(name => name.replace(/_/g, ' '));
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;

export const duration = orDash(ms => {
    const [s, min, h, d] = [1e3, 60e3, 3600e3, 86400e3].map(unit => Math.floor(ms / unit));
    if (d)
        return `${d} d ${h % 24} h`;
    if (h)
        return `${h} h ${min % 60} min`;
    if (min)
        return `${min} min ${s % 60} s`;
    return s ? `${s} s` : `${Math.round(ms)} ms`;
});

const address = at => (at.module && at.offset != null ? `${at.module}+0x${at.offset.toString(16)}` : '?');
export const frame = orDash(at => (at.function || address(at)) + (at.file ? ` (${at.file}:${at.line})` : ''));
export const processName = process => [process.name, process.label].filter(Boolean).join(' · ');
