// trace.js - records a trace, and shows the sequence chart that the server draws.
import { useAction } from './api.js';
import * as format from './format.js';
import { html } from './libraries.js';
import { resource } from './route.js';
import { Card, Empty, show } from './widgets.js';

const DOWNLOADS = [['SVG', 'svg'], ['Mermaid', 'mmd'], ['Perfetto', 'json'], ['Text', 'txt']];

function Chart({ id, events, dropped }) {
    const downloads = html`
        <span class="row">${DOWNLOADS.map(([name, suffix]) => html`<a download href=${resource(`trace.${suffix}`, { id })}>${name}</a>`)}</span>`;
    return html`
        <${Card} title="${format.plural(events, 'event')}, ${format.count(dropped)} dropped" aside=${downloads}>
            ${events === 0
                ? html`<${Empty}>These processes did nothing in that time.<//>`
                : html`<div class="scroll chart" tabindex="0"><img src=${resource('trace.svg', { id })} alt="Sequence chart of the trace" /></div>`}
        <//>`;
}

export function Trace({ args }) {
    const [reply, send] = useAction('trace');
    function record(event) {
        event.preventDefault();
        const { processes, seconds, max } = Object.fromEntries(new FormData(event.target));
        send({
            processes: processes.trim().replace(/\s*,\s*/g, ',') || 'all',
            duration_ms: seconds * 1000,
            max,
        });
    }
    return html`
        <form class="controls" onSubmit=${record}>
            <label class="grow">Names or pids, separated by commas
                <input name="processes" placeholder="all" defaultValue=${args.processes} />
            </label>
            <label>Seconds<input name="seconds" type="number" min="1" max="30" defaultValue="2" required /></label>
            <label>Events<input name="max" type="number" min="1" max="2000" defaultValue="50" required /></label>
            <button class="primary" disabled=${reply && reply.isPending}>Record</button>
        </form>
        ${reply ? show({ ...reply, isLost: false }, Chart, 'Recording…') : html`
            <${Card} title="Trace">
                <${Empty}>A trace records messages, spawns, links and exits, until it reaches one of the two limits.<//>
            <//>`}`;
}
