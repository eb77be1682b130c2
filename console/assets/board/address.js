// Stores the view in the URL so that it can be shared. A URL without a query restores the last view.

import { LAST, SCENARIO } from './early.js';
import { hasMode, prefersLocal, setMode } from './mode.js';
import { look } from './theme.js';
import { HOUR, isoTime } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/** The idle time before the URL is updated, in milliseconds. */
const RESTS_FOR = 300;

/** The maximum number of selected legs in the URL. */
const PICKED_MAX = 20;

/**
 * Returns the current view as a URL query string.
 * @param {Board} board
 */
export function currentView(board) {
    const query = new URLSearchParams();
    query.set('from', isoTime(board.scale.from).slice(0, 16));
    query.set('hour', board.scale.hour.toFixed(2).replace(/\.?0+$/, ''));
    const top = board.rows.rows.slice(Math.round(board.sheet.top / board.lineHeight)).find(it => it.line)?.line;
    if (top && board.sheet.top > 0) query.set('line', top.id);
    for (const { kind, value } of board.filter) query.append('filter', `${kind}:${value}`);
    if (board.sorting !== 'name') query.set('sort', board.sorting);
    if (board.isGrouped) query.set('group', 'type');
    if (board.rowSize !== 'auto') query.set('lines', board.rowSize);
    if (look.isLocal) query.set('times', 'local');
    if (board.colours !== 'service') query.set('colours', board.colours);
    if (look.zone.name !== 'UTC') query.set('zone', look.zone.name);
    if (board.remote.asOf) query.set('as_of', board.remote.asOf);
    if (board.past.comparedWith && !SCENARIO) query.set('with', board.past.comparedWith);
    for (const id of [...board.picked].slice(0, PICKED_MAX)) query.append('leg', id);
    // Colons and slashes are legal in a query, so leave them unescaped for readability.
    return query.toString().replaceAll('%3A', ':').replaceAll('%2F', '/');
}

/**
 * Opens the view that a query string describes.
 * @param {Board} board @param {string} text
 */
export async function openView(board, text) {
    const query = new URLSearchParams(text);
    takeSettings(board, query);
    await board.readLines();
    await takePlace(board, query);
}

/**
 * Applies the filter, scale and display settings of a query. Call it before loading the lines.
 * @param {Board} board @param {URLSearchParams} query
 */
export function takeSettings(board, query) {
    board.filter = query.getAll('filter').flatMap(word => {
        const at = word.indexOf(':');
        return at > 0 ? [{ kind: word.slice(0, at), value: word.slice(at + 1) }] : [];
    });
    board.sorting = /** @type {any} */ (query.get('sort') ?? 'name');
    board.isGrouped = query.get('group') === 'type';
    board.rowSize = query.get('lines') ?? 'auto';
    board.colours = query.get('colours') ?? 'service';
    board.remote.asOf = SCENARIO ? null : query.get('as_of');
    const [times, zone] = [query.get('times'), query.get('zone')];
    if (times || zone || hasMode()) setMode(board, times ? times === 'local' : zone ? zone !== 'UTC' : prefersLocal(), zone);
    const hour = Number(query.get('hour'));
    if (hour > 0) board.scale.perPixel = HOUR / hour;
    const from = Date.parse(`${query.get('from')}Z`);
    if (!Number.isNaN(from)) board.scale.from = from * 1000;
}

/**
 * Applies the scroll position, comparison and selection of a query.
 * @param {Board} board @param {URLSearchParams} query
 */
export async function takePlace(board, query) {
    const line = query.get('line');
    if (line) board.goToLine(line);
    board.past.say();
    const instant = SCENARIO ? 'the plan' : query.get('with');
    if (instant) await board.past.compare(instant);
    const legs = query.getAll('leg');
    const [first] = legs;
    if (!first && query.get('rotation')) return board.show({ rotation: query.get('rotation') });
    if (!first) return;
    await board.show({ leg: first });
    if (legs.length > 1) board.pick(legs);
}

/**
 * Keeps the URL and the stored last view in sync with the board.
 * @param {Board} board
 */
export function attachAddress(board) {
    let timer = 0;
    const follow = () => {
        clearTimeout(timer);
        timer = setTimeout(() => {
            // The view of an empty database would hide a schedule that is imported for other days.
            if (!board.hasLegs && !board.remote.asOf) return localStorage.removeItem(LAST);
            const view = currentView(board);
            if (location.search === `?${view}`) return;
            history.replaceState(null, '', `?${view}`);
            localStorage.setItem(LAST, view.replace(/&(leg|as_of|with|times|zone)=[^&]*/g, ''));
        }, RESTS_FOR);
    };
    for (const name of ['view', 'pick', 'lines']) board.addEventListener(name, follow);
    follow();
}
