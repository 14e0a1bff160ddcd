// app.js - the frame around the pages: navigation, the state of the connection, and the history for the plots.
import { IsPaused, Shown, useQuery } from './api.js';
import { Crashes } from './crashes.js';
import * as format from './format.js';
import { html, render, useEffect, useState } from './libraries.js';
import { Log } from './log.js';
import { Metrics } from './metrics.js';
import { Nodes } from './nodes.js';
import { Overview, watchingPercent } from './overview.js';
import { HISTORY_MS } from './plot.js';
import { Process } from './process.js';
import { Processes } from './processes.js';
import { PEER, PID, link, resource, useRoute } from './route.js';
import { Services } from './services.js';
import { Sockets } from './sockets.js';
import { Tables } from './tables.js';
import { Trace } from './trace.js';
import { Tree } from './tree.js';
import { Versions } from './versions.js';
import { Alert, Badge } from './widgets.js';

const COST_SAMPLES = 15;
const PAGES = [
    { name: 'overview', title: 'Overview', view: Overview },
    { name: 'metrics', title: 'Metrics', view: Metrics },
    { name: 'processes', title: 'Processes', view: Processes },
    { name: 'process', parent: 'processes', view: Process },
    { name: 'tree', title: 'Supervision', view: Tree },
    { name: 'crashes', title: 'Crashes', view: Crashes },
    { name: 'log', title: 'Log', view: Log },
    { name: 'tables', title: 'Tables', view: Tables },
    { name: 'sockets', title: 'Sockets', view: Sockets },
    { name: 'nodes', title: 'Nodes', view: Nodes },
    { name: 'services', title: 'Services', view: Services },
    { name: 'versions', title: 'Versions', view: Versions },
    { name: 'trace', title: 'Trace', view: Trace },
];

// Returns the recent overviews of the present OS process, the oldest first.
function useHistory(node) {
    const [history, setHistory] = useState([]);
    useEffect(() => {
        const isEarlier = old => old.instance === node.instance && old.uptime_ms < node.uptime_ms && old.time_ms > node.time_ms - HISTORY_MS;
        if (node)
            setHistory([...history.filter(isEarlier), node]);
    }, [node]);
    return history;
}

const nodeName = node => (node.node && node.node !== 'nonode@nohost' ? node.node : node.program.split('/').pop());

function Footer({ node, history }) {
    const recent = history.slice(-COST_SAMPLES);
    return html`
        <footer class="row muted">
            <span>Engset ${node.engset_version}</span>
            <span>${node.has_actions ? 'Actions are on' : 'Read-only'}</span>
            <span>Data of ${format.clock(node.time_ms)}</span>
            ${recent.length > 1 && html`
                <span>Watching costs the node ${format.percent(watchingPercent(recent[recent.length - 1], recent[0]))} of a core</span>`}
            <a class="end" href=${resource('metrics')}>Text for Prometheus</a>
        </footer>`;
}

// A pid means another process after a restart. So an address with a pid also gets the identity of the OS process,
// and keeps it through a reload and in the browser's history.
function Page({ view, route, node, history }) {
    const { process, processes, root, instance } = route.args;
    const pid = [process, processes, root].find(text => PID.test(text));
    useEffect(() => {
        if (pid && !instance)
            location.replace(link(route.page, { ...route.args, instance: node.instance }));
    }, [pid, instance]);
    if (instance && instance !== node.instance)
        return html`<${Alert}><b>The node has restarted.</b> ${pid} has exited with the previous OS process.<//>`;
    return html`<${view} key="${node.instance} ${process}" node=${node} history=${history} args=${route.args} />`;
}

function Frame({ isPaused, setPaused }) {
    const route = useRoute();
    const { data: node, error } = useQuery('overview');
    const history = useHistory(node);
    const page = PAGES.find(({ name }) => name === route.page) || PAGES[0];
    const name = node ? nodeName(node) : PEER || 'Engset';
    const [status, tone] = error ? ['lost', 'bad'] : isPaused ? ['paused', 'warning'] : node ? ['live', 'good'] : ['connecting'];
    useEffect(() => {
        document.title = `${name} (${status})`;
    });
    return html`
        <header>
            <div class="row">
                <img src="icon.svg" alt="" width="30" height="30" />
                <h1>${name}</h1>
                ${node && html`<span class="wide">OS process ${node.os_pid}</span>`}
                ${PEER && html`<a id="home" href="./#nodes">Back to the first node</a>`}
                <span class="row end">
                    <span role="status"><${Badge} tone=${tone}>${status}<//></span>
                    <button onClick=${() => setPaused(!isPaused)}>${isPaused ? 'Resume' : 'Pause'}</button>
                </span>
            </div>
            <nav>
                ${PAGES.filter(tab => tab.title).map(tab => html`
                    <a href="#${tab.name}" aria-current=${tab.name === (page.parent || page.name)}>${tab.title}</a>`)}
            </nav>
        </header>
        <main>
            ${error && html`
                <${Alert}>
                    <b>${node ? `The node is lost. It last answered at ${format.clock(node.time_ms)}.` : 'Waiting for the node.'}</b><br />${error}
                    ${PEER && !node && html`<br />If the cluster needs --cookie-file or --certs, give them to engset observe.`}
                <//>`}
            ${node && html`
                <div id="${page.name}-page" class="page ${error ? 'stale' : ''}">
                    <${Shown.Provider} value=${{ instance: node.instance, isLost: !!error }}>
                        <${Page} key=${page.name} view=${page.view} route=${route} node=${node} history=${history} />
                    <//>
                </div>`}
        </main>
        ${node && html`<${Footer} node=${node} history=${history} />`}`;
}

function App() {
    const [isPaused, setPaused] = useState(false);
    return html`<${IsPaused.Provider} value=${isPaused}><${Frame} isPaused=${isPaused} setPaused=${setPaused} /><//>`;
}

render(html`<${App} />`, document.getElementById('app'));
