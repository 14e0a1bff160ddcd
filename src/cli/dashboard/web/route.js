// route.js - keeps the page and its arguments in the address: #processes?sort=memory
import { useEffect, useState } from './libraries.js';

export const link = (page, args) => `#${page}?${new URLSearchParams(args)}`;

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
