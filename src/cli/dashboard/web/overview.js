// overview.js - the first page: the findings of `doctor`, plots, memory and limits.
import { useQuery } from './api.js';
import * as format from './format.js';
import { html } from './libraries.js';
import { Plot } from './plot.js';
import { Badge, Card, Figures, Memory, Meter, Pid, show } from './widgets.js';

const gauge = key => now => now[key];

// How fast a counter grows between two overviews, in `unit`s a second.
const rate = (key, unit = 1) => (now, before) =>
    (before ? Math.max(0, now[key] - before[key]) * 1000 / (now.uptime_ms - before.uptime_ms) / unit : null);

const NS_OF_ONE_PERCENT = 1e7;
export const watchingPercent = rate('watching_cpu_ns', NS_OF_ONE_PERCENT);

const PLOTS = [
    { title: 'Processor time', colour: '#6366f1', unit: format.percent, value: rate('cpu_ns', NS_OF_ONE_PERCENT) },
    { title: 'Resident memory', colour: '#0ea5e9', unit: format.bytes, value: gauge('resident_bytes') },
    { title: 'Processes', colour: '#10b981', unit: format.shortCount, value: gauge('processes') },
    { title: 'Spawns a second', colour: '#a855f7', unit: format.shortCount, value: rate('spawns') },
    { title: 'Run queue', colour: '#f59e0b', unit: format.shortCount, value: gauge('run_queue') },
    { title: 'Restarts a second', colour: '#f43f5e', unit: format.shortCount, value: rate('restarts') },
];

const Finding = ({ kind, text, hint, processes }, node) => html`
    <li class="finding">
        <p><${Badge} tone="bad">${format.words(kind)}<//> ${text}</p>
        ${processes.map(({ pid, name, location }) => html`
            <p class="row"><${Pid} pid=${pid} /><b>${name}</b>${location && html`<code>${format.frame(location)}</code>`}</p>`)}
        <p class="muted">${hint && hint.replace(/\bNODE\b/g, node.os_pid)}</p>
    </li>`;

const Doctor = ({ node }) => show(useQuery('doctor'), ({ findings }) => (findings.length === 0
    ? html`<p class="alert good"><b>No findings.</b> No process is stuck, grows or keeps crashing, and no limit is near.</p>`
    : html`
        <${Card} title=${format.plural(findings.length, 'finding')}>
            <ul class="list">${findings.map(finding => Finding(finding, node))}</ul>
        <//>`), 'Checking the node…');

export function Overview({ node, history }) {
    const times = history.map(sample => sample.time_ms / 1000);
    return html`
        <${Figures} figures=${{
            Uptime: format.duration(node.uptime_ms),
            Processes: format.count(node.processes),
            Schedulers: format.count(node.schedulers),
            Threads: format.count(node.threads),
            Crashes: html`<a href="#crashes">${format.count(node.crashes)}</a>`,
            Restarts: html`<a href="#tree">${format.count(node.restarts)}</a>`,
        }} />
        <${Doctor} node=${node} />
        <div class="grid">
            ${PLOTS.map(({ value, ...plot }) => html`
                <${Plot} ...${plot} times=${times} values=${history.map((sample, i) => value(sample, history[i - 1]))} />`)}
        </div>
        <div class="grid">
            <${Memory} memory=${node.memory} />
            <${Card} title="Limits">
                ${['processes', 'atoms', 'descriptors'].map(name => html`
                    <${Meter} name=${name} value=${node[name]} max=${node[`${name}_max`]}>
                        ${format.count(node[name])} of ${format.count(node[`${name}_max`])}
                    <//>`)}
            <//>
        </div>`;
}
