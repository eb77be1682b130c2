// Loads the dialogs on first use, so that they do not delay the first bar.

import { report } from './messages.js';

/** @typedef {typeof import('./dialogs/index.js')} Dialogs */

/** @type {Dialogs|null} */
let loaded = null;

/** Loads the dialogs. */
export async function loadDialogs() {
    loaded ??= await import('./dialogs/index.js');
    return loaded;
}

/**
 * Runs a function with the dialogs. If they are loaded, it runs at once, so that the next key goes to the dialog.
 * @param {import('../board/board.js').Board} board
 * @param {(dialogs: Dialogs) => unknown} run
 */
export function withDialogs(board, run) {
    const reload = { name: 'Reload', run: () => location.reload() };
    if (loaded) run(loaded);
    else loadDialogs().then(run, () => report(board, 'error', 'The dialog could not be loaded from the server.', [reload]));
}
