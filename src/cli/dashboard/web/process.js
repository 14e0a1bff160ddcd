// process.js - the details of one process, and the button that kills it.
import { useAction, useQuery } from './api.js';
import * as format from './format.js';
import { html, useEffect, useState } from './libraries.js';
import { PID, link } from './route.js';
import { indent } from './term.js';
import { Alert, Card, Empty, Figures, Memory, Pid, State, show } from './widgets.js';

// How the node's error begins if no process has the pid or the name.
const NO_PROCESS = 'there is no process';

// Shows nothing without `onKill`, but an open question outlasts a late answer.
function Kill({ pid, onKill }) {
    const [isAsking, setAsking] = useState(false);
    function kill() {
        setAsking(false);
        onKill({ process: pid });
    }
    // Cancel takes the position of the first button, so that a double click kills nothing.
    return onKill && html`
        ${isAsking && html`<button id="confirm" class="bad" onClick=${kill}>Kill ${pid}</button>`}
        <button id="kill" onClick=${() => setAsking(!isAsking)}>${isAsking ? 'Cancel' : 'Kill…'}</button>`;
}

const Lines = ({ title, lines, empty = 'None.' }) => html`
    <${Card} title=${title}>
        ${lines && lines.length > 0
            ? html`<ul class="list lines">${lines.map(line => html`<li>${line}</li>`)}</ul>`
            : html`<${Empty}>${empty}<//>`}
    <//>`;

const Frame = frame => (frame.is_program ? html`<b>${format.frame(frame)}</b>` : html`<span class="muted">${format.frame(frame)}</span>`);

const Relation = ([title, [pids, total]]) => html`
    <li class="row">
        <span class="key">${title}</span>
        ${pids && pids.length > 0 ? pids.map(pid => Pid({ pid })) : '–'}
        ${pids && total > pids.length && `and ${format.count(total - pids.length)} more`}
    </li>`;

function Tables({ tables, total }) {
    const lines = tables.map(({ table, access, kind, size, memory_bytes: bytes }) =>
        `${table}: ${access} ${kind}, size ${format.count(size)}, ${format.bytes(bytes)}`);
    if (total > tables.length)
        lines.push(`and ${format.count(total - tables.length)} more`);
    return html`<${Lines} title="Tables" lines=${lines} />`;
}

// The node gives the kind, and then the name of the definition: "gen_server counter".
function Behaviour({ behaviour }) {
    const [kind, ...name] = format.text(behaviour).split(' ');
    return html`${kind} <code class="muted">${name.join(' ')}</code>`;
}

function Details({ process, onKill }) {
    const hidden = process.is_sensitive ? 'The process has marked itself sensitive.' : undefined;
    const relations = {
        Parent: [process.parent && [process.parent]],
        Links: [process.links, process.link_count],
        Monitors: [process.monitors, process.monitor_count],
        'Monitored by': [process.monitored_by, process.monitored_by_count],
    };
    return html`
        <div class="row title">
            <h2>${format.processName(process) || process.function}</h2>
            <code>${process.pid}</code><${State} state=${process.state} />
            <span class="row end">
                <a class="button" href=${link('trace', { processes: process.pid })}>Trace</a>
                <${Kill} key=${process.pid} pid=${process.pid} onKill=${onKill} />
            </span>
        </div>
        ${process.is_complete === false && html`<p class="alert warning">The process is ending or cannot be read now, so its lists are empty.</p>`}
        ${process.waits_for && html`<p class="alert"><b>Waits for</b> ${process.waits_for}</p>`}
        <${Figures} figures=${{
            Mailbox: format.count(process.messages),
            Memory: format.bytes(process.memory_bytes),
            CPU: format.permille(process.cpu_permille),
            Reductions: format.shortCount(process.reductions),
            'In this state': format.duration(process.state_ms),
            Behaviour: Behaviour(process),
        }
        } />
        ${
            process.has_stack === false
            ? html`<${Lines} title="Stack" empty="None: it is not in a callback." />`
            : html`<${Lines} title="Stack" lines=${
                  (process.stack || []).map(Frame)} empty="The stack cannot be read now." />`}
        <div class="grid">
            <${Lines} title="State" lines=${process.behaviour_state && [ indent(process.behaviour_state) ]}
                empty=${
            hidden ||
            (process.behaviour ? 'Not readable. Describe its fields by .state.' : undefined)} />
            <${Lines} title="First messages" lines=${process.first_messages} empty=${hidden} />
        </div>
        <div class="grid">
            <${Card} title="Related processes"><ul class="list">${
            Object.entries(relations).map(Relation)}</ul><//>
            <${Lines} title="Descriptors" lines=${
            (process.descriptors || []).map(({fd, description}) => `${fd}: ${description}`)} />
            <${Memory} memory=${process.memory ||
        {
        }
        } />
        </div>
        ${
            process.table_count > 0 &&
            html`<${Tables} tables=${process.tables} total=${process.table_count} />`}`;
}

// Words the node's error for this page, and marks the last data of a process that has exited.
function explain(reply, process) {
    if (!reply.error || !reply.error.startsWith(NO_PROCESS))
        return reply;
    const pid = reply.data ? reply.data.pid : PID.test(process) && process;
    return {
        error: pid ? html`The process ${pid} has exited. If it has crashed, <a href="#crashes">Crashes</a> has the report.`
            : `No process has the name ${process}.`,
        data: reply.data && { ...reply.data, state: 'exited', waits_for: null },
    };
}

export function Process({ node, args: { process = '' } }) {
    const reply = explain(useQuery('process', { process }), process);
    const [killReply, kill] = useAction('kill');
    const { data: killed, error: killError } = explain(killReply || {}, reply.data && reply.data.pid);
    useEffect(() => {
        if (killed)
            location.hash = 'tree';
    }, [killed]);
    return html`
        ${killError && html`<${Alert}><b>The kill is not confirmed.</b> ${killError}<//>`}
        ${show(reply, data => html`<${Details} process=${data} onKill=${node.has_actions && !reply.error && kill} />`)}`;
}
