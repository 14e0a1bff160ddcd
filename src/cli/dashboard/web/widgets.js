// widgets.js - the components that several pages use.
import { IsPaused, Shown } from './api.js';
import * as format from './format.js';
import { html, useContext, useEffect, useState } from './libraries.js';
import { link } from './route.js';

const TYPING_PAUSE_MS = 300;
const TONES = new Map([
    ...['running', 'runnable', 'connected', 'current'].map(state => [state, 'good']),
    ...['restarting', 'blocked', 'connecting', 'suspended', 'starting', 'candidate'].map(state => [state, 'warning']),
    ...['stopped', 'exiting', 'exited', 'down', 'refused', 'no holder', 'unknown'].map(state => [state, 'bad']),
]);

export const Badge = ({ tone = '', children }) => html`<span class="badge ${tone}">${children}</span>`;
export const State = ({ state }) => html`<${Badge} tone=${TONES.get(state)}>${state}<//>`;
export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;
export const Alert = ({ children }) => html`<p class="alert bad" role="alert">${children}</p>`;

// Only a pid of this node is a link.
export const Pid = ({ pid }) => (/^<0\.\d+\.\d+>$/.test(pid)
    ? html`<a class="pid" href=${link('process', { process: pid })}>${pid}</a>`
    : pid && html`<code>${pid}</code>`);

export const Owner = ({ owner }) => (owner ? html`<${Pid} pid=${owner.pid} /> <code>${format.processName(owner) || owner.function}</code>` : '–');

export const Card = ({ title, aside, children }) => html`
    <section class="card">
        <div class="heading"><h2>${title}</h2>${aside}</div>
        ${children}
    </section>`;

export const Figures = ({ figures }) => html`
    <dl class="figures">
        ${Object.entries(figures).map(([name, value]) => html`<div class="card"><dt>${name}</dt><dd>${value}</dd></div>`)}
    </dl>`;

// `max` may be absent.
export const Meter = ({ name, value, max, children }) => html`
    <label class="meter">
        <span>${name}</span><span class="muted">${children}</span>
        <progress value=${max ? value / max : 0} />
    </label>`;

// A column is {title, cell(row), style}. The style "wide" hides a column on a narrow screen.
export const Table = ({ columns, rows, empty }) => (rows.length === 0 ? html`<${Empty}>${empty}<//>` : html`
    <div class="scroll" tabindex="0">
        <table>
            <thead><tr>${columns.map(column => html`<th class=${column.style}>${column.title}</th>`)}</tr></thead>
            <tbody>
                ${rows.map(row => html`
                    <tr key=${row.pid}>${columns.map(column => html`<td class=${column.style}>${column.cell(row)}</td>`)}</tr>`)}
            </tbody>
        </table>
    </div>`);

// Says why a page's data is not current, unless the frame says so. A paused page does not try again.
function Lost({ error }) {
    const { isLost } = useContext(Shown);
    const isPaused = useContext(IsPaused);
    return !isLost && html`
        <p class="alert warning" role="status" aria-busy=${isPaused ? null : true}>
            <b>No current data.</b> ${error}${isPaused && html`<br />The dashboard is paused. Resume it to try again.`}
        </p>`;
}

// Shows a reply of useQuery() by `view`. After an error the last data is grey.
export function show({ data, error, isLost }, view, waiting = 'Loading…') {
    return html`
        ${error && (isLost ? html`<${Lost} error=${error} />` : html`<${Alert}>${error}<//>`)}
        ${data
            ? html`<div class="reply ${error ? 'stale' : ''}">${view(data)}</div>`
            : !error && html`<p class="empty" aria-busy="true">${waiting}</p>`}`;
}

// `memory` has the bytes of each kind.
export function Memory({ memory }) {
    const total = Object.values(memory).reduce((sum, bytes) => sum + bytes, 0);
    return html`
        <${Card} title="Memory by kind">
            ${Object.entries(memory).map(([kind, bytes]) => html`
                <${Meter} name=${format.words(kind)} value=${bytes} max=${total}>${format.bytes(bytes)}<//>`)}
        <//>`;
}

// A new filter may make the node visit all processes, so `onChange` waits for a pause.
export function Filter({ placeholder, value, onChange }) {
    const [typed, setTyped] = useState(value);
    useEffect(() => setTyped(value), [value]);
    useEffect(() => {
        const timer = setTimeout(() => typed !== value && onChange(typed), TYPING_PAUSE_MS);
        return () => clearTimeout(timer);
    });
    return html`
        <label class="grow">Filter
            <input type="search" placeholder=${placeholder} maxlength="200" value=${typed}
                onInput=${event => setTyped(event.target.value)} />
        </label>`;
}

export const Choice = ({ title, choices, value, onChange }) => html`
    <label>${title}
        <select value=${value} onChange=${event => onChange(event.target.value)}>
            ${choices.map(choice => html`<option>${choice}</option>`)}
        </select>
    </label>`;

export const matches = (filter, ...texts) => texts.join(' ').toLowerCase().includes(filter.toLowerCase());
