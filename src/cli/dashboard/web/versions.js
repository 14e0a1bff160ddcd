// versions.js - the loaded versions of the application, and a trial that runs.
import { useQuery } from './api.js';
import * as format from './format.js';
import { html } from './libraries.js';
import { Card, Figures, Meter, State, Table, show } from './widgets.js';

const COLUMNS = [
    { title: 'Version', style: 'text', cell: row => html`<b>${row.version}</b> <span class="muted">${row.refusal}</span>` },
    { title: 'State', cell: State },
    { title: 'Processes', style: 'number', cell: row => format.count(row.processes) },
];

const Trial = ({ version, elapsed_ms, duration_ms, crashes, crashes_max }) => html`
    <${Card} title="Version ${version} is on trial">
        <${Meter} name="time" value=${elapsed_ms} max=${duration_ms}>
            ${format.duration(elapsed_ms)}${duration_ms > 0 ? ` of ${format.duration(duration_ms)}` : ', no limit'}
        <//>
        <${Meter} name="crashes" value=${crashes} max=${crashes_max}>${format.count(crashes)} of ${format.count(crashes_max)}<//>
    <//>`;

export const Versions = () => show(useQuery('versions'), ({ current, known_good, versions, trial, command }) => html`
    ${command && html`<p class="alert warning"><b>In progress:</b> ${command}</p>`}
    ${current && html`<${Figures} figures=${{ 'Current version': current, 'Known good': format.text(known_good) }} />`}
    ${trial && Trial(trial)}
    <${Card} title="Versions">
        <${Table} columns=${COLUMNS} rows=${versions} empty="The node runs no application that can be upgraded." />
    <//>`);
