// Behaviour common to all pages: local times, lazily loaded fragments, row navigation keys and the `?` shortcut.

import { attachForms } from './forms.js';
import { fill, isThere, part, tellLost } from './parts.js';
import { tellNews } from './news.js';
import { tellTimes } from './times.js';

tellTimes(document);
fill(document);
tellNews();
attachForms();

/** The interval at which the header's alarm about unreachable nodes is refreshed, in milliseconds. */
const ALARM_INTERVAL = 5000;

/** The time after which the server counts as unreachable, in milliseconds. */
const ALARM_TIMEOUT = 15_000;

/**
 * Updates the messages about saves that failed after the user had left their page.
 * @param {number} count the number of messages on the server
 */
async function showUnsaved(count) {
    if (count === document.querySelectorAll('.unsaved').length) return;
    const messages = (await part('/unsaved')).querySelectorAll('.unsaved');
    for (const old of document.querySelectorAll('.unsaved')) old.remove();
    document.querySelector('.head')?.after(...messages);
}

document.addEventListener('click', ({ target }) => {
    if (!(target instanceof HTMLElement) || !target.dataset.dismiss) return;
    fetch(`/unsaved/${target.dataset.dismiss}`, { method: 'POST' }).then(() => target.closest('.unsaved')?.remove(), tellLost);
});

async function refreshAlarm() {
    const health = document.getElementById('health');
    if (health && !document.hidden) {
        const request = new AbortController();
        setTimeout(() => request.abort(), ALARM_TIMEOUT);
        const text = await fetch('/cluster/alarm', { signal: request.signal })
            .then(response => {
                if (!response.ok) return response.status < 500 ? '' : Promise.reject();
                // The next poll retries after a failure.
                showUnsaved(Number(response.headers.get('Rotabase-Unsaved'))).catch(() => {});
                return response.text();
            })
            .catch(() => 'Server unreachable');
        const link = Object.assign(document.createElement('a'), { className: 'alarm', href: '/cluster', textContent: text });
        if (text !== health.textContent) health.replaceChildren(...text ? [link] : []);
    }
    setTimeout(refreshAlarm, ALARM_INTERVAL);
}
setTimeout(refreshAlarm, ALARM_INTERVAL);

// Following a link while the server is down would replace the page with a browser error. Probe the server between the
// button press and the click.
let isGone = false;
const linkOf = (/** @type {Event} */ event) => event.target instanceof Element ? event.target.closest('a[href^="/"], button[type=submit]') : null;
document.addEventListener('pointerdown', event => {
    if (linkOf(event)) isThere().then(is => { isGone = !is; });
}, { passive: true });
document.addEventListener('click', event => {
    if (!isGone || !linkOf(event)) return;
    event.preventDefault();
    event.stopPropagation();
    tellLost();
}, { capture: true });

/**
 * Returns whether an event target accepts keyboard input.
 * @param {EventTarget | null} target
 */
const isWriting = target => target instanceof HTMLElement && target.matches('input, textarea, select, [contenteditable]');

/**
 * Shows a linked page in a modal dialog.
 * @param {HTMLAnchorElement} link
 */
async function showAbove(link) {
    const content = await part(link.href);
    const dialog = document.createElement('dialog');
    dialog.append(content);
    dialog.addEventListener('close', () => dialog.remove());
    dialog.addEventListener('click', event => event.target === dialog && dialog.close());
    document.body.append(dialog);
    dialog.showModal();
}

/**
 * Focuses the link in the next or previous row.
 * @param {number} step
 */
function goToRow(step) {
    const links = [...document.querySelectorAll('.rows a.whole')];
    const row = document.activeElement?.closest('.rows tr')?.querySelector('a.whole');
    const at = row ? links.indexOf(row) + step : step > 0 ? 0 : links.length - 1;
    const next = links[at];
    if (next instanceof HTMLElement) {
        next.focus();
        next.scrollIntoView({ block: 'nearest' });
    }
}

document.addEventListener('click', event => {
    const link = event.target instanceof Element ? event.target.closest('a[data-dialog]') : null;
    if (link instanceof HTMLAnchorElement && !event.ctrlKey && !event.metaKey) {
        event.preventDefault();
        showAbove(link).catch(() => location.assign(link.href));
    }
});

// The header's menus close like any other menu.
for (const menu of document.querySelector('.head')?.querySelectorAll('details') ?? []) {
    document.addEventListener('pointerdown', ({ target }) => {
        if (target instanceof Node && !menu.contains(target)) menu.open = false;
    });
    menu.addEventListener('keydown', ({ key }) => key === 'Escape' && menu.removeAttribute('open'));
}

// The board has its own tables and shortcuts.
if (!document.getElementById('board')) {
    import('./sort.js').then(({ makeSortable }) => makeSortable());
    document.getElementById('preview')?.scrollIntoView({ block: 'nearest' });
    document.addEventListener('keydown', event => {
        if (isWriting(event.target) || event.ctrlKey || event.metaKey || event.altKey) return;
        const find = document.querySelector('input[type=search]');
        if (event.key === '?') document.querySelector('a.help')?.dispatchEvent(new MouseEvent('click', { bubbles: true, cancelable: true }));
        else if (event.key === 'n') goToRow(1);
        else if (event.key === 'p') goToRow(-1);
        else if (event.key === '/' && find instanceof HTMLInputElement) find.focus();
        else return;
        event.preventDefault();
    });
}
