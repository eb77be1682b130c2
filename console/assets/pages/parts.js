// Parts of pages that are asked for later. A link with `data-part` leads to a page that shows the part alone; here the
// part takes the link's place, when it comes into view or when it is clicked.

import { tellTimes } from './times.js';

/** The questions that are under way at once: a login has four sessions, and some are for the rest of the page. */
const TOGETHER_MAX = 2;

/** @type {HTMLAnchorElement[]} */
const waiting = [];
let underway = 0;

/** How often a server is called that does not answer, in milliseconds. */
const CALLED_EVERY = 2000;

/** Says that the server is gone, until it is back. What was read of it before stays on the page. */
export function tellLost() {
    if (document.getElementById('lost')) return;
    const box = document.createElement('p');
    box.id = 'lost';
    box.className = 'error';
    box.setAttribute('role', 'alert');
    box.textContent = 'The server does not answer: it was stopped, or cannot be reached. This page waits for it.';
    document.body.append(box);
    const clock = setInterval(async () => {
        if (!await isThere()) return;
        clearInterval(clock);
        box.remove();
    }, CALLED_EVERY);
}

/** Whether the server answers at all. */
export const isThere = () => fetch('/healthz', { method: 'HEAD' }).then(() => true, () => false);

/**
 * Asks for a page. Whoever is not logged in any more is told where that is done.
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
        throw new Error('The login has ended.');
    }
    return answer;
}

/**
 * The part of another page: its element with `data-part`.
 * @param {string} address
 * @param {RequestInit} [options]
 */
export async function part(address, options) {
    const answer = await ask(address, options);
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    const found = page.querySelector('[data-part]:not(a)') ?? page.querySelector('.error');
    if (!found) throw new Error(`${address} has nothing to show`);
    const content = document.importNode(found, true);
    tellTimes(content);
    return content;
}

/**
 * Shows in the head how many violations there are.
 * @param {number} count
 */
export function showViolations(count) {
    const shown = Object.assign(document.createElement('b'), { className: 'count', textContent: count.toLocaleString('en') });
    document.querySelector('nav a[href="/violations"]')?.replaceChildren('Violations', ...count ? [' ', shown] : []);
}

/** Counts the violations in the head anew, after something was changed without leaving the page. */
export async function countAgain() {
    const link = 'a[href="/violations"]';
    const page = new DOMParser().parseFromString(await (await ask(location.href)).text(), 'text/html');
    const now = page.querySelector(link);
    if (now) document.querySelector(link)?.replaceWith(document.importNode(now, true));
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
        // The link stays, and can be followed.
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
        // What is out of sight again need not be asked for.
        if (!isIntersecting && at >= 0) waiting.splice(at, 1);
    }
    next();
});

/**
 * Has the parts of an element come.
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
