/* search.js - the worker that answers the site's search box, in place of the theme's, whose messages it shares.
 *
 * The theme's worker finds any one of the words, drops common ones, and knows no phrases. This one ranks by BM25, and
 * prefers a page that has all the words, has them in its title or a heading, or has them side by side.
 * scripts/site_hooks.py writes the index: for each page one entry with its introduction, and then one for each section.
 * It also puts lunr.js beside the worker, which uses only its Porter stemmer. */
/* global importScripts, lunr */
'use strict';

importScripts('lunr.js');

const SETUP = 0, READY = 1, QUERY = 2, RESULT = 3;
const WEIGHTS = { pageTitle: 3, title: 2.2, terms: 0.9, text: 1 }; // `terms`: emphasised, or first in a row of a table
const PREFIX_WEIGHT = 0.7, PART_WEIGHT = 0.4, COMPOUND_WEIGHT = 0.5;
const PHRASE_WEIGHT = 1.2, COMMON_WEIGHT = 0.1, WHOLE_PAGE_WEIGHT = 1.5;
const PAGES_MAX = 30, SECTIONS_MAX = 6, EXCERPT_LENGTH = 220;
const PREFIX_LENGTH_MIN = 3, STEM_PREFIX_LENGTH_MIN = 5;
const WORD = /\w+(?:\+\+)?/g;

const sections = [];
const stems = new Map(); // each word of the site, as it is written -> its stem
const postings = new Map(); // stem -> Map(section -> how often each field has it)
const common = new Set(wordsOf('a an and are can do does for from how i in is it let my of on or the to what when why with').map(stem));
let meanLength = 1;

/* A name of C stays as it is, with its case: ES_ATOM is not es_atom. */
function stem(word) {
    if (word.includes('_'))
        return word;
    return stems.get(word) || lunr.stemmer(new lunr.Token(word.toLowerCase())).toString();
}

function wordsOf(text) {
    return text.match(WORD) || [];
}

function addWord(word, section, field, count) {
    const key = stem(word);
    stems.set(word, key);
    if (!postings.has(key))
        postings.set(key, new Map());
    const counts = postings.get(key).get(section) || {};
    counts[field] = field === 'text' ? (counts.text || 0) + count : Math.max(counts[field] || 0, count);
    postings.get(key).set(section, counts);
}

function addField(section, field, text) {
    const words = wordsOf(text);
    // A title is the more about a word, the fewer others it has. A list of names is about each of them.
    const others = words.filter(word => !common.has(stem(word)) && !word.includes('_')).length;
    const count = field === 'title' || field === 'pageTitle' ? 0.7 + 0.6 / Math.max(others, 1) : 1;
    const inCompounds = wordsOf((text.match(/\w+(-\w+)+/g) || []).join(' '));
    for (const word of words) {
        addWord(word, section, field, inCompounds.includes(word) ? count * COMPOUND_WEIGHT : count);
        if (word.includes('_'))
            word.split('_').forEach(part => addWord(part, section, field, PART_WEIGHT));
    }
    for (const compound of text.match(/\b[a-z]+[-/][a-z]+/gi) || []) // back-pressure, pub/sub
        addWord(compound.replace(/[-/]/, ''), section, field, 1);
    section.phrases[field] = ` ${words.map(stem).join(' ')} `;
}

function setUp(entries) {
    let page;
    for (const entry of entries) {
        const section = { ...entry, phrases: {} };
        if (!entry.location.includes('#'))
            page = section;
        section.page = page;
        page.totalLength = (page.totalLength || 0) + entry.text.length;
        addField(section, section === page ? 'pageTitle' : 'title', `${entry.title} ${entry.names}`);
        addField(section, 'terms', entry.terms);
        addField(section, 'text', entry.text);
        sections.push(section);
    }
    meanLength = sections.reduce((sum, section) => sum + section.text.length, 0) / sections.length;
}

/* BM25's weight of `count` occurrences in a text of `ratio` times the usual length. It stays below 2.2. */
function saturated(count, ratio) {
    return count * 2.2 / (count + 1.2 * (0.5 + 0.5 * ratio));
}

/* The stems that a typed word finds, each with its weight. Besides its own stem, these count less:
 * - Words that begin with it, because the reader may still be typing.
 * - Words that begin with its stem: "supervision" finds "supervisor". A short stem would find unrelated words, such as
 *   "cores" for "CORS".
 * - Names that contain it, if it is a name: Erlang's one_for_all finds ES_ONE_FOR_ALL. */
function expand(word) {
    const own = stem(word), lower = word.toLowerCase(), isName = word.includes('_');
    const isRelated = known => {
        if (isName)
            return `_${known}`.includes(`_${lower}`);
        return known.startsWith(lower) || own.length >= STEM_PREFIX_LENGTH_MIN && known.startsWith(own);
    };
    const isPublicName = /^es_/.test(lower) && postings.has(word);
    const weights = new Map();
    for (const [known, key] of stems)
        if (word.length >= PREFIX_LENGTH_MIN && isRelated(known.toLowerCase()))
            weights.set(key, isPublicName ? PREFIX_WEIGHT / 4 : PREFIX_WEIGHT);
    if (postings.has(own))
        weights.set(own, 1);
    return weights;
}

/* The word's rarity, its counts in each section and page, and the stems to highlight. */
function lookUp(word) {
    const found = new Map(), weights = expand(word), isCommon = common.has(stem(word));
    for (const [key, weight] of weights) {
        for (const [section, counts] of postings.get(key)) {
            const best = found.get(section) || {};
            for (const field in counts)
                best[field] = Math.max(best[field] || 0, weight * counts[field]);
            found.set(section, best);
        }
    }
    const inPages = new Map();
    for (const [section, counts] of found)
        inPages.set(section.page, (inPages.get(section.page) || 0) + (counts.text || 0));
    const rarity = Math.log(1 + sections.length / (found.size + 5)) * (isCommon ? COMMON_WEIGHT : 1);
    return { found, inPages, rarity, highlights: isCommon ? [] : [...weights.keys()] };
}

function scoreOf(section, words, matches) {
    const page = section.page;
    let score = 0, covered = 0, whole = 0;
    for (const { found, inPages, rarity } of matches) {
        const counts = found.get(section) || {};
        const inTitle = (found.get(page) || {}).pageTitle || 0;
        score += rarity * (WEIGHTS.pageTitle * inTitle + WEIGHTS.title * (counts.title || 0) + WEIGHTS.terms * (counts.terms || 0) +
                           WEIGHTS.text * saturated(counts.text || 0, section.text.length / meanLength) +
                           WHOLE_PAGE_WEIGHT * saturated((inPages.get(page) || 0) / 4, page.totalLength / meanLength / 8));
        if (found.has(section) || inTitle)
            covered += rarity;
        else if (inPages.has(page))
            covered += rarity / 2;
        whole += rarity;
    }
    for (let i = 1; i < words.length; i++) {
        const pair = ` ${words[i - 1]} ${words[i]} `, rarity = Math.sqrt(matches[i - 1].rarity * matches[i].rarity);
        for (const field in section.phrases)
            if (section.phrases[field].includes(pair))
                score += 2 * PHRASE_WEIGHT * WEIGHTS[field] * rarity;
    }
    const isPhrase = words.length > 1 && Object.values(section.phrases).some(it => it.includes(` ${words.join(' ')} `));
    if (isPhrase)
        score += 2 * PHRASE_WEIGHT * words.length * Math.max(...matches.map(match => match.rarity));
    return score * (covered / whole) ** 2 * section.weight;
}

function marked(text, highlights) {
    return text.replace(new RegExp(`(${WORD.source})|[&<>]`, 'g'), (all, word) => {
        if (!word)
            return `&#${all.charCodeAt(0)};`;
        return highlights.has(stem(word)) ? `<mark data-md-highlight>${word}</mark>` : word;
    });
}

/* The part of the text that begins a little before the first highlighted word. */
function excerpt(text, highlights) {
    const word = [...text.matchAll(WORD)].find(it => highlights.has(stem(it[0])));
    const first = word ? word.index : 0;
    const start = first > 60 ? text.indexOf(' ', first - 40) + 1 : 0;
    return (start ? '… ' : '') + text.slice(start, start + EXCERPT_LENGTH);
}

/* A list for each page, the best first: the page itself and its best sections. */
function search(query) {
    const words = wordsOf(query).map(stem), matches = wordsOf(query).map(lookUp), pages = new Map();
    const highlights = new Set(matches.flatMap(match => match.highlights));
    const hits = [...new Set(matches.flatMap(match => [...match.found.keys()]))]
        .map(section => ({ section, score: scoreOf(section, words, matches) }))
        .sort((a, b) => b.score - a.score);
    for (const hit of hits)
        pages.set(hit.section.page, [...pages.get(hit.section.page) || [], hit].slice(0, SECTIONS_MAX));
    return [...pages].slice(0, PAGES_MAX).map(([page, best]) => {
        if (!best.some(hit => hit.section === page))
            best.push({ section: page, score: 0 });
        return best.map(({ section, score }) => ({
            location: section.location,
            title: marked(section.title, highlights),
            text: score ? marked(excerpt(section.text, highlights), highlights) : '',
            score,
            terms: {},
        }));
    });
}

addEventListener('message', ({ data: message }) => {
    if (message.type === SETUP) {
        setUp(message.data.docs);
        postMessage({ type: READY });
    } else if (message.type === QUERY) {
        postMessage({ type: RESULT, data: { items: search(message.data) } });
    }
});
