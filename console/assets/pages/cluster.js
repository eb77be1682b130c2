// Refreshes the Cluster page while it is visible, and implements its Copy buttons.

import { part } from './parts.js';

/** The refresh interval in milliseconds. */
const EVERY = 5000;

/** Returns whether to skip a refresh: the page is hidden, text is selected, or a control has hover or focus. */
const isBusy = () => document.hidden || getSelection()?.isCollapsed === false || document.querySelector('#cluster :is(button, summary):is(:hover, :focus-visible)') !== null;

/** Reveals the Copy buttons, which are hidden by default because they need JavaScript. */
function showButtons() {
    for (const button of document.querySelectorAll('button[data-copy]')) button.removeAttribute('hidden');
}

async function refresh() {
    if (isBusy()) return;
    const before = document.getElementById('cluster');
    const after = await part('/cluster');
    if (!before || isBusy() || !(after instanceof HTMLElement) || after.id !== 'cluster') return;
    // Keep expanded sections expanded.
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
        () => { button.textContent = 'Select the text to copy it'; },
    );
});

showButtons();
setInterval(() => refresh().catch(() => document.getElementById('cluster')?.classList.add('lost')), EVERY);
