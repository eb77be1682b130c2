// The address holds the view, so copying it is sharing it. Without one, the board opens as it was left.

import { LAST } from './early.js';
import { setZone } from './tools.js';
import { look } from './theme.js';
import { HOUR, isoTime } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/** How long nothing moves before the address follows. */
const RESTS_FOR = 300;

/** The legs that an address names at most. */
const PICKED_MAX = 20;

/**
 * The view as the query of an address.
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
    if (board.isDense) query.set('lines', 'narrow');
    if (board.colours !== 'service') query.set('colours', board.colours);
    if (look.zone.name !== 'UTC') query.set('zone', look.zone.name);
    if (board.remote.asOf) query.set('as_of', board.remote.asOf);
    if (board.past.comparedWith) query.set('with', board.past.comparedWith);
    for (const id of [...board.picked].slice(0, PICKED_MAX)) query.append('leg', id);
    // Colons and slashes mean nothing in a query, and addresses are read by people.
    return query.toString().replaceAll('%3A', ':').replaceAll('%2F', '/');
}

/**
 * Shows what an address says; what it does not say stays as it is.
 * @param {Board} board @param {string} text
 */
export async function openView(board, text) {
    const query = new URLSearchParams(text);
    takeSettings(board, query);
    await board.readLines();
    await takePlace(board, query);
}

/**
 * How lines are shown, which has to be known before they are read.
 * @param {Board} board @param {URLSearchParams} query
 */
export function takeSettings(board, query) {
    board.filter = query.getAll('filter').flatMap(word => {
        const at = word.indexOf(':');
        return at > 0 ? [{ kind: word.slice(0, at), value: word.slice(at + 1) }] : [];
    });
    board.sorting = /** @type {any} */ (query.get('sort') ?? 'name');
    board.isGrouped = query.get('group') === 'type';
    board.isDense = query.get('lines') === 'narrow';
    board.colours = query.get('colours') ?? 'service';
    board.remote.asOf = query.get('as_of');
    if (query.get('zone') !== look.zone.name) setZone(board, query.get('zone') ?? 'UTC');
    const hour = Number(query.get('hour'));
    if (hour > 0) board.scale.perPixel = HOUR / hour;
    const from = Date.parse(`${query.get('from')}Z`);
    if (!Number.isNaN(from)) board.scale.from = from * 1000;
}

/**
 * Which lines and legs are seen.
 * @param {Board} board @param {URLSearchParams} query
 */
export async function takePlace(board, query) {
    const line = query.get('line');
    if (line) board.goToLine(line);
    board.past.say();
    const instant = query.get('with');
    if (instant) await board.past.compare(instant);
    const legs = query.getAll('leg');
    const [first] = legs;
    if (!first && query.get('rotation')) return board.show({ rotation: query.get('rotation') });
    if (!first) return;
    await board.show({ leg: first });
    if (legs.length > 1) board.pick(legs);
}

/**
 * Has the address follow the view.
 * @param {Board} board
 */
export function attachAddress(board) {
    let timer = 0;
    const follow = () => {
        clearTimeout(timer);
        timer = setTimeout(() => {
            const view = currentView(board);
            if (location.search === `?${view}`) return;
            history.replaceState(null, '', `?${view}`);
            localStorage.setItem(LAST, view.replace(/&(leg|as_of|with)=[^&]*/g, ''));
        }, RESTS_FOR);
    };
    for (const name of ['view', 'pick', 'lines']) board.addEventListener(name, follow);
    follow();
}
