// Lazily loaded page fragments. A link with `data-part` points to a page that contains only the fragment. The fragment
// replaces the link when the link scrolls into view or is clicked.

import { UnknownOutcome, post, resend } from './resend.js';
import { tellTimes } from './times.js';

/**
 * The maximum number of concurrent requests. A login has four sessions, and the rest of the page needs some of them.
 */
const TOGETHER_MAX = 2;

/** The prefix of all addresses in a scenario. It is empty in the plan. */
export const BASE = /^\/scenario:[^/]+/.exec(location.pathname)?.[0] ?? '';

/** @type {HTMLAnchorElement[]} */
const waiting = [];
let underway = 0;

/** The interval for polling an unreachable server, in milliseconds. */
const CALLED_EVERY = 2000;

/** @template {Element} T @param {string} selector @param {new () => T} kind */
export function find(selector, kind) {
    const found = document.querySelector(selector);
    if (!(found instanceof kind)) throw new Error(`the page has no ${selector}`);
    return found;
}

/** Shows an alert until the server is reachable again. The page's content stays visible. */
export function tellLost() {
    if (document.getElementById('lost')) return;
    const box = document.createElement('p');
    box.id = 'lost';
    box.className = 'error';
    box.setAttribute('role', 'alert');
    box.textContent = 'The server is not responding: it is stopped or unreachable. This page will keep retrying.';
    document.body.append(box);
    const clock = setInterval(async () => {
        if (!await isThere()) return;
        clearInterval(clock);
        box.remove();
    }, CALLED_EVERY);
}

/** Returns whether the server is reachable. */
export const isThere = () => fetch('/healthz', { method: 'HEAD' }).then(() => true, () => false);

/**
 * Fetches a page. Redirects to the login page if the login has expired.
 * @param {string} address
 * @param {RequestInit} [options]
 */
async function ask(address, options) {
    const answer = await fetch(address, { headers: { accept: 'text/html' }, ...options }).catch(async error => {
        if (!options?.signal?.aborted && !await isThere()) tellLost();
        throw error;
    });
    if (answer.status === 401) {
        const next = encodeURIComponent(location.pathname + location.search);
        location.assign(`/login?ended=yes&next=${next}`);
        throw new Error('Your login has expired.');
    }
    return answer;
}

/**
 * Fetches a page and returns its `data-part` element, or its error message.
 * @param {string} address
 * @param {RequestInit} [options]
 */
export async function part(address, options) {
    const answer = await ask(address, options);
    return partOf(new DOMParser().parseFromString(await answer.text(), 'text/html'));
}

/**
 * Like `part`, for a file that is saved. `address` must have a key, because the request is repeated until it gets a response.
 * @param {string} address
 * @param {BodyInit} body
 * @param {AbortSignal} [signal]
 */
export async function savedPart(address, body, signal) {
    const { page } = await resend(() => post(address, body, signal), error => error instanceof UnknownOutcome && !signal?.aborted);
    return partOf(page);
}

/** @param {Document} page */
export function partOf(page) {
    const found = page.querySelector('[data-part]:not(a)') ?? page.querySelector('.error');
    if (!found) throw new Error('The server returned no content.');
    const content = document.importNode(found, true);
    tellTimes(content);
    return content;
}

/**
 * Shows the number of violations in the navigation bar.
 * @param {number} count
 */
export function showViolations(count) {
    const shown = Object.assign(document.createElement('b'), { className: 'count', textContent: count.toLocaleString('en') });
    document.querySelector('nav a[href$="/violations"]')?.replaceChildren('Violations', ...count ? [' ', shown] : []);
}

/**
 * Shows the number of unassigned legs in the navigation bar.
 * @param {number} count
 */
export function showUnassigned(count) {
    const link = document.getElementById('unassigned');
    link?.toggleAttribute('hidden', count === 0);
    link?.querySelector('b')?.replaceChildren(count.toLocaleString('en'));
}

/** Reloads the numbers in the navigation bar after a change made without leaving the page. */
export async function countAgain() {
    showCountsOf(new DOMParser().parseFromString(await (await ask(location.href)).text(), 'text/html'));
}

/**
 * Copies the numbers in the navigation bar from a newer page.
 * @param {Document} page
 */
export function showCountsOf(page) {
    for (const link of ['nav a[href$="/violations"]', '#unassigned']) {
        const now = page.querySelector(link);
        if (now) document.querySelector(link)?.replaceWith(document.importNode(now, true));
    }
}

/**
 * @param {HTMLAnchorElement} link
 */
async function replace(link) {
    link.classList.add('waiting');
    try {
        const content = await part(link.href);
        link.replaceWith(content);
        fill(content);
    } catch {
        // Keep the link so that the user can still follow it.
        link.classList.remove('waiting');
    }
}

function next() {
    while (underway < TOGETHER_MAX) {
        const link = waiting.shift();
        if (!link) return;
        if (!link.isConnected) continue;
        underway += 1;
        replace(link).finally(() => { underway -= 1; next(); });
    }
}

const observer = new IntersectionObserver(entries => {
    for (const { target, isIntersecting } of entries) {
        if (!(target instanceof HTMLAnchorElement)) continue;
        const at = waiting.indexOf(target);
        if (isIntersecting && at < 0) waiting.push(target);
        // Skip fragments that have scrolled out of view again.
        if (!isIntersecting && at >= 0) waiting.splice(at, 1);
    }
    next();
});

/**
 * Sets up lazy loading for the fragment links inside an element.
 * @param {ParentNode} within
 */
export function fill(within) {
    for (const link of within.querySelectorAll('a[data-part]')) {
        if (!(link instanceof HTMLAnchorElement)) continue;
        if (link.dataset['part'] === 'view') observer.observe(link);
        link.addEventListener('click', event => {
            if (event.ctrlKey || event.metaKey) return;
            event.preventDefault();
            observer.unobserve(link);
            replace(link);
        }, { once: true });
    }
}
