// Opens the dialog that a link from another page names in its `do` parameter. A link never saves a change.

import { BASE } from '../../board/early.js';
import { report } from '../messages.js';
import { DAILY, readPeriod } from './calendar.js';
import { readLegs, withIds } from './stored.js';

/** The actions that open a dialog. */
const NAMES = /** @type {const} */ (['new', 'edit', 'copy', 'retime', 'cancel', 'assign', 'ferry', 'season']);

/** Other names of `season`, which bookmarks may contain. */
const SEASON_ALIASES = ['build', 'allocate', 'fit'];

/**
 * Returns to the Flights page when the next form closes. The page then confirms a saved change.
 * @param {import('../../board/board.js').Board} board
 * @param {string} back the page's address. Only its query is used, so that a link cannot lead to another site.
 */
function returnToFlights(board, back) {
    board.addEventListener(
        'form-closed',
        event => {
            const query = new URLSearchParams(back.split('?')[1]);
            const change = /** @type {CustomEvent<string|null>} */ (event).detail;
            if (change) query.set('saved', change);
            location.replace(`${BASE}/flights${String(query) ? '?' : ''}${query}`);
        },
        { once: true },
    );
}

/**
 * @param {import('../../board/board.js').Board} board
 * @param {import('../actions.js').Actions} actions
 * @param {URLSearchParams} query
 */
export async function followLink(board, actions, query) {
    const wanted = query.get('do') ?? '';
    const name = SEASON_ALIASES.includes(wanted) ? 'season' : NAMES.find(it => it === wanted);
    if (!name) return report(board, 'error', `The link names an unknown action, “${wanted}”.`);
    const [from = '', to = ''] = query.get('period')?.split('/') ?? [];
    const days = query.get('days');
    const period = query.has('period')
        ? readPeriod(
              from,
              to,
              DAILY.filter(day => !days || days.includes(String(day))),
              query.get('rate') === '2' ? 2 : 1,
          )
        : null;
    if (typeof period === 'string') return report(board, 'error', `The link has an invalid period. ${period}`);
    const leg = query.get('leg');
    // The board does not show a leg that another carrier operates.
    const legs =
        leg && !board.leg(leg) && name !== 'ferry' ? await readLegs(board, withIds([leg])).catch(() => []) : null;
    if (legs?.length === 0) return report(board, 'error', 'The linked leg no longer exists.');
    const back = query.get('back');
    if (back) returnToFlights(board, back);
    actions[name].run({
        period,
        rotation: query.get('rotation'),
        asks: true,
        isSeries: query.has('series'),
        ...(legs ? { legs } : {}),
        ...(leg ? { arrival: leg } : {}),
    });
}
