// crashes.js - the last crashes, each with its report.
import { useQuery } from './api.js';
import * as format from './format.js';
import { html, useState } from './libraries.js';
import { Card, Empty, show } from './widgets.js';

const Crash = ({ crash, onToggle }) => html`
    <li>
        <details onToggle=${onToggle}>
            <summary class="row">
                <b>${format.processName(crash) || 'process'}</b><code>${crash.pid}</code><code class="reason">${crash.reason}</code>
                ${crash.location && html`<code class="location">${format.frame(crash.location)}</code>`}
                <span class="muted end">${format.date(crash.time_ms)}</span>
            </summary>
            <pre tabindex="0">${crash.report || 'No report: it was suppressed, or waits for the decision of a supervisor.'}</pre>
        </details>
    </li>`;

// The list stands still while a report is open. Otherwise a crash loop would push the report away.
export function Crashes() {
    const reply = useQuery('crashes', { limit: 50 });
    const [held, setHeld] = useState(null);
    const onToggle = event => setHeld(event.target.closest('ul').querySelector('[open]') && (held || reply.data));
    return show({ ...reply, data: held || reply.data }, ({ crashes, total }) => html`
        <${Card} title="Crashes" aside=${held ? 'paused while a report is open' : `${crashes.length} of ${format.count(total)}`}>
            ${crashes.length === 0 ? html`<${Empty}>No process has crashed.<//>` : html`
                <ul class="list">
                    ${[...crashes].sort((a, b) => b.id - a.id).map(crash => html`<${Crash} key=${crash.id} crash=${crash} onToggle=${onToggle} />`)}
                </ul>`}
        <//>`);
}
