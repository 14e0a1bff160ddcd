// libraries.js - the files of third_party/ as one module.
import { h } from './preact.mjs';

export { render, createContext } from './preact.mjs';
export { useContext, useEffect, useRef, useState } from './hooks.mjs';
export const { uPlot } = window;

const LETTERS = '[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]+';
const RIGHT_TO_LEFT = new RegExp(`(${LETTERS}(?: ${LETTERS})*)`, 'u');

// Words in a script such as Hebrew would move and mirror the numbers and brackets that follow them.
function isolate(child) {
    if (Array.isArray(child))
        return child.map(isolate);
    if (typeof child !== 'string' || !RIGHT_TO_LEFT.test(child))
        return child;
    return h('span', null, child.split(RIGHT_TO_LEFT).map((part, i) => (i % 2 ? h('bdi', null, part) : part)));
}

// A value in a template becomes text or an attribute, never markup.
export const html = window.htm.bind((type, properties, ...children) => h(type, properties, ...isolate(children)));
