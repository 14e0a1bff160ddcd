// api.js - asks the server, once or periodically, and notices when it does not answer.
//
// A reply is {data} or {error, isLost}. A request that has had no answer for SILENCE_MS counts as lost, but it
// continues: it may only be slow, and its answer then replaces the error.
import { createContext, useContext, useEffect, useState } from './libraries.js';
import { resource } from './route.js';

const PERIOD_MS = 2000;
const SILENCE_MS = 5000;
const PATIENCE_MIN_MS = 15000;
const PATIENCE_MAX_MS = 300000;

export const IsPaused = createContext(false);

// The node that the frame shows: the identity of its OS process, and whether the frame reports it as lost.
// The server answers a page's requests only from that OS process.
export const Shown = createContext({});

async function request(method, query, args, signal) {
    try {
        const response = await fetch(resource(`api/${query}`, args), { method, signal });
        if (response.ok)
            return { data: await response.json() };
        return { error: await response.text(), isLost: response.status === 503 };
    } catch (error) {
        return { error: '`engset observe` does not answer.', isLost: true };
    }
}

function useIsHidden() {
    const [isHidden, setHidden] = useState(document.hidden);
    useEffect(() => {
        const update = () => setHidden(document.hidden);
        document.addEventListener('visibilitychange', update);
        return () => document.removeEventListener('visibilitychange', update);
    }, []);
    return isHidden;
}

// Returns the latest reply. After an error, `data` is the last good one.
// A hidden tab asks nothing. A paused tab asks only for what it has not shown yet.
export function useQuery(query, args = {}) {
    const [reply, setReply] = useState({});
    const { instance } = useContext(Shown);
    const isPaused = useContext(IsPaused);
    const isHidden = useIsHidden();
    const key = JSON.stringify([query, args]);
    useEffect(() => {
        const update = next => setReply(last => ({ data: last.data, ...next }));
        let controller, isOver, timer;

        // A connection may stall forever, so a request is repeated on a new one after `patience_ms`.
        // The next request may take twice as long as this one, so that a slow query finishes in the end.
        async function poll(patience_ms) {
            if (document.hidden)
                return;
            const began_ms = performance.now();
            controller = new AbortController();
            timer = setTimeout(update, SILENCE_MS, { error: 'No answer for several seconds. Still waiting…', isLost: true });
            const limit = setTimeout(() => controller.abort(), Math.min(Math.max(patience_ms, PATIENCE_MIN_MS), PATIENCE_MAX_MS));
            const next = await request('GET', query, instance ? { ...args, instance } : args, controller.signal);
            clearTimeout(limit);
            if (isOver)
                return;
            clearTimeout(timer);
            const nextPatience_ms = 2 * (performance.now() - began_ms);
            if (controller.signal.aborted) {
                poll(nextPatience_ms);
                return;
            }
            update({ key, ...next });
            if (!isPaused)
                timer = setTimeout(poll, PERIOD_MS, nextPatience_ms);
        }
        if (!isPaused || reply.key !== key)
            poll(0);
        return () => {
            isOver = true;
            clearTimeout(timer);
            if (controller)
                controller.abort();
        };
    }, [key, isPaused, isHidden]);
    return reply;
}

// Returns the reply to the latest action, and the function that sends one. The reply is null at first, and
// {isPending} while the action runs. An action is never repeated, because it may have taken effect.
export function useAction(query) {
    const [action, setAction] = useState({ reply: null });
    const { instance } = useContext(Shown);
    async function send(args) {
        const id = Symbol();
        const update = reply => setAction(latest => (latest.id === id ? { id, reply } : latest));
        setAction({ id, reply: { isPending: true } });
        const silence = { error: `No answer for several seconds. The ${query} may still take effect.`, isLost: true };
        const timer = setTimeout(update, SILENCE_MS + (args.duration_ms || 0), silence);
        const reply = await request('POST', query, { ...args, instance });
        clearTimeout(timer);
        update(reply);
    }
    return [action.reply, send];
}
