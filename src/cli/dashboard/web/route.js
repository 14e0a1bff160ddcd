// route.js - keeps the page and its arguments in the address: #processes?sort=memory
import { useEffect, useState } from './libraries.js';

// The peer that this tab shows, as in ?node=b@host#overview; null for the node that the command watches.
export const PEER = new URLSearchParams(location.search).get('node');
export const peerLink = node => `?${new URLSearchParams({ node })}#overview`;

// The address of a path of the server, for the node that this tab shows.
export const resource = (path, args = {}) => `${path}?${new URLSearchParams(PEER ? { ...args, node: PEER } : args)}`;

export const link = (page, args) => `#${page}?${new URLSearchParams(args)}`;

// A pid of the shown node, with or without its brackets.
export const PID = /\b0\.\d+\.\d+\b/;

export function useRoute() {
    const [hash, setHash] = useState(location.hash);
    useEffect(() => {
        const update = () => setHash(location.hash);
        update();
        addEventListener('hashchange', update);
        return () => removeEventListener('hashchange', update);
    }, []);
    const [page, args] = hash.slice(1).split('?');
    return { page, args: Object.fromEntries(new URLSearchParams(args)) };
}
