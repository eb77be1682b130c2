// Opens the dialog that a link from another page names in its `do` parameter. A link never saves a change.

import { BASE } from '../../board/early.js';
import { look } from '../../board/theme.js';
import { report } from '../messages.js';
import { DAILY, readPeriod } from './calendar.js';
import { readLegs, withIds } from './stored.js';

/** The actions that open a dialog. */
const NAMES = /** @type {const} */ ([
    'new',
    'edit',
    'copy',
    'retime',
    'cancel',
    'assign',
    'ferry',
    'season',
    'maintenance',
]);

/**
 * Returns to Flights or Unassigned when the next form closes. The page then confirms a saved change.
 * @param {import('../../board/board.js').Board} board
 * @param {string} back the page's address. Other paths are ignored, so that a link cannot lead to another site.
 */
function returnToList(board, back) {
    const [path, search] = back.split('?');
    const page = path.endsWith('/unassigned') ? 'unassigned' : 'flights';
    board.addEventListener(
        'form-closed',
        event => {
            const query = new URLSearchParams(search);
            const change = /** @type {CustomEvent<string|null>} */ (event).detail;
            if (change) query.set('saved', change);
            location.replace(`${BASE}/${page}${String(query) ? '?' : ''}${query}`);
        },
        { once: true },
    );
}

/**
 * Reads and selects the legs of a row of the Unassigned page. Returns a message if the row has changed its size.
 * @param {import('../../board/board.js').Board} board
 * @param {string} leg the id of one of the legs
 * @param {number} count the number of legs that the page showed
 */
async function selectRow(board, leg, count) {
    /** @type {string[]} */
    const ids = await board.api(`unassigned?${new URLSearchParams({ leg, utc: String(!look.isLocal) })}`);
    if (!ids.length || ids.length !== count) return 'These unassigned legs have changed. Open “Unassigned” again.';

    board.pick(ids);
    return readLegs(board, withIds(ids));
}

/**
 * Returns the legs of a link, null if they are the board's selection, or a message if they cannot be used.
 * @param {import('../../board/board.js').Board} board
 * @param {string} leg
 * @param {URLSearchParams} query
 */
async function linkedLegs(board, leg, query) {
    if (query.has('unassigned')) {
        const legs = selectRow(board, leg, Number(query.get('unassigned')));
        return legs.catch(error => `The legs could not be loaded: ${error.message}`);
    }

    // The board does not show a leg that another carrier operates.
    const legs = board.leg(leg) ? null : await readLegs(board, withIds([leg])).catch(() => []);
    return legs?.length === 0 ? 'The linked leg no longer exists.' : legs;
}

/**
 * @param {import('../../board/board.js').Board} board
 * @param {import('../actions.js').Actions} actions
 * @param {URLSearchParams} query
 */
export async function followLink(board, actions, query) {
    const wanted = query.get('do') ?? '';
    const name = NAMES.find(it => it === wanted);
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
    const legs = leg && name !== 'ferry' ? await linkedLegs(board, leg, query) : null;
    if (typeof legs === 'string') return report(board, 'error', legs);

    const maintenance = [...board.schedule.periods.values()].flat().find(it => it.id === query.get('maintenance'));
    if (name === 'maintenance' && !maintenance)
        return report(board, 'error', 'The linked maintenance period no longer exists.');

    const back = query.get('back');
    if (back) returnToList(board, back);
    actions[name].run({
        period,
        rotation: query.get('rotation'),
        asks: true,
        isSeries: query.has('series'),
        ...(maintenance ? { maintenance } : {}),
        ...(legs ? { legs } : {}),
        ...(leg ? { arrival: leg } : {}),
    });
}
