// Keeps the page Cluster up to date while somebody looks, and copies its commands.

import { part } from './parts.js';

/** How often the page is asked for again, in milliseconds. */
const EVERY = 5000;

/** Whether it would disturb: a text is selected, or a button about to be pressed. */
const isBusy = () => document.hidden || getSelection()?.isCollapsed === false || document.querySelector('#cluster :is(button, summary):is(:hover, :focus-visible)') !== null;

/** Buttons to copy with work only with scripts. */
function showButtons() {
    for (const button of document.querySelectorAll('button[data-copy]')) button.removeAttribute('hidden');
}

async function refresh() {
    if (isBusy()) return;
    const before = document.getElementById('cluster');
    const after = await part('/cluster');
    if (!before || isBusy() || !(after instanceof HTMLElement) || after.id !== 'cluster') return;
    // What was opened stays open.
    const opened = [...before.querySelectorAll('details')].map(it => it.open);
    after.querySelectorAll('details').forEach((it, at) => { it.open = opened[at] ?? false; });
    before.replaceWith(after);
    showButtons();
}

document.addEventListener('click', event => {
    const button = event.target instanceof Element ? event.target.closest('button[data-copy]') : null;
    const text = button?.getAttribute('data-copy');
    if (!button || !text) return;
    navigator.clipboard.writeText(text).then(
        () => { button.textContent = 'Copied'; },
        () => { button.textContent = 'Select it to copy'; },
    );
});

showButtons();
setInterval(() => refresh().catch(() => document.getElementById('cluster')?.classList.add('lost')), EVERY);
