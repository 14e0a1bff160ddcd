// libraries.js - the files of third_party/ as one module.
export const { render, createContext } = window.preact;
export const { useContext, useEffect, useRef, useState } = window.preactHooks;
export const { uPlot } = window;

// A value in a template becomes text or an attribute, never markup.
export const html = window.htm.bind(window.preact.h);
