// Loads the dialogs on first use, so that they do not delay the first bar.

import { loadFallbackZones } from '../board/mode.js';
import { look } from '../board/theme.js';
import { report } from './messages.js';
import { loadKnownZones } from './zones.js';

/** @typedef {typeof import('./dialogs/index.js')} Dialogs */

/** @type {Dialogs|null} */
let loaded = null;

/**
 * Loads the dialogs and their time zones.
 * @param {import('../board/board.js').Board} board
 */
export async function loadDialogs(board) {
    [loaded] = await Promise.all([
        import('./dialogs/index.js'),
        loadKnownZones(board),
        look.isLocal && look.zone.name === 'UTC' && loadFallbackZones(board),
    ]);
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
    else
        loadDialogs(board).then(run, () =>
            report(board, 'error', 'The dialog could not be loaded from the server.', [reload]),
        );
}
