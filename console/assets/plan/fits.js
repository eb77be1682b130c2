// Finds the aircraft that could operate a set of legs, among all aircraft of their type, visible or not.

import { AROUND, OPEN, weekOf, weekStart } from '../board/store.js';
import { isoTime } from '../board/time.js';
import { readLegs } from './dialogs/stored.js';
import { HAS_CLOSURES, instant, quoted } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./hand.js').Hand} Hand */

/** The maximum number of rotations to load per request and in total. */
const ASKED_MAX = 250;
const READ_MAX = 1000;

/**
 * Returns the lines' rotations that operate around the moved legs, and the range of weeks to check.
 * @param {readonly Line[]} lines
 * @param {Hand} hand
 */
function around(lines, hand) {
    const from = Math.min(...hand.moves.map(it => it.departure)) - AROUND;
    const to = Math.max(...hand.moves.map(it => it.arrival)) + AROUND;
    const flown = lines.flatMap(line => line.rotations)
        .filter(it => it.first !== null && it.last !== null && it.first < to && it.last > from);
    return { rotations: flown.map(it => it.id), first: weekOf(from), last: weekOf(to) };
}

/**
 * Returns the rotations whose legs are not fully cached.
 * @param {Board} board
 * @param {ReturnType<typeof around>} wanted
 */
function missing(board, { rotations, first, last }) {
    return rotations.filter(id => {
        for (let week = first; week <= last; week++) if (!board.store.has(id, week)) return true;
        return false;
    });
}

/**
 * Returns whether all of a line's legs around the moved legs are cached.
 * @param {Board} board
 * @param {Line} line
 * @param {Hand} hand
 */
export const isRead = (board, line, hand) => !missing(board, around([line], hand)).length;

/**
 * Loads the neighbours of the moved legs on those lines that are idle around them, because an idle aircraft can be at
 * another station. Returns whether it loaded any.
 * @param {Board} board
 * @param {Hand} hand
 * @param {readonly Line[]} lines
 */
export async function readDistant(board, hand, lines) {
    const [from, to] = [Math.min(...hand.moves.map(it => it.departure)), Math.max(...hand.moves.map(it => it.arrival))];
    /** @type {(rotations: Line['rotations'], condition: string, order: string) => string[]} */
    const nearest = (rotations, condition, order) => rotations.map(it =>
        `(SELECT id FROM legs WHERE rotation_id = ${quoted(it.id)} AND ${condition} ORDER BY departure_time ${order} LIMIT 1)`);
    const idle = lines.filter(line => !hand.distant.has(line.id)).flatMap(line => {
        const near = board.legsOf(line, from - AROUND, to + AROUND);
        const earlier = near.some(it => it.departure < from) ? [] : line.rotations.filter(it => it.first !== null && it.first < from).slice(-1);
        const later = near.some(it => it.arrival > to) ? [] : line.rotations.filter(it => it.last !== null && it.last > to).slice(0, 1);
        const ids = [...nearest(earlier, `departure_time < ${instant(from)}`, 'DESC'), ...nearest(later, `departure_time >= ${instant(from)}`, 'ASC')];
        return ids.length ? [{ line, ids }] : [];
    }).slice(0, ASKED_MAX);
    if (!idle.length) return false;
    for (const { line } of idle) hand.distant.set(line.id, null);
    const legs = await readLegs(board, `id = ANY (ARRAY[${idle.flatMap(it => it.ids).join(', ')}])`);
    for (const { line } of idle) hand.distant.set(line.id, legs.filter(leg => line.rotations.some(it => it.id === leg.rotation)));
    return true;
}

/**
 * Returns the lines whose aircraft no row of `planning_closures` bans from the legs' stations.
 * @param {Board} board @param {Hand} hand @param {readonly Line[]} lines
 */
async function withoutBanned(board, hand, lines) {
    const sql = `SELECT upper(trim(aircraft_type)), upper(trim(registration)) FROM public.planning_closures
        WHERE closes IS NULL AND upper(trim(airport)) = ANY ($1::text[])`;
    const stations = [...new Set(hand.legs.flatMap(leg => [leg.from, leg.to]))];
    const bans = (await board.remote.rows(HAS_CLOSURES)).length ? await board.remote.rows(sql, [stations]) : [];
    return lines.filter(line => !bans.some(([type, name]) => (type ?? line.type) === line.type && (name ?? line.registration) === line.registration));
}

/**
 * Returns the aircraft of the legs' type that can operate them without a violation (`fitting`), and those that are
 * available but would have a ground time or continuity violation (`free`).
 * @param {Board} board
 * @param {Hand} hand
 * @param {readonly Line[]} lines
 */
export async function fittingLines(board, hand, lines) {
    const { type } = hand.held;
    const own = hand.from.get(hand.held.id)?.id;
    const fleet = lines.filter(it => it.registration !== null && it.id !== own && (!type || !it.type || it.type === type));
    const candidates = await withoutBanned(board, hand, fleet);
    const wanted = around(candidates, hand);
    const unread = missing(board, wanted).filter(id => id !== OPEN).slice(0, READ_MAX);
    const [from, to] = [isoTime(weekStart(wanted.first)), isoTime(weekStart(wanted.last + 1))];
    for (let at = 0; at < unread.length; at += ASKED_MAX) {
        const rotations = unread.slice(at, at + ASKED_MAX);
        const answer = await board.remote.ask('legs', { rotations, open: false, from, to });
        board.store.put(await answer.arrayBuffer(), rotations, wanted.first, wanted.last);
    }
    const read = candidates.filter(line => isRead(board, line, hand));
    await readDistant(board, hand, read);
    const signs = read.map(line => ({ line, sign: hand.signOn(line) }));
    /** @param {...(import('./hand.js').Sign)} wanted */
    const of = (...wanted) => signs.filter(it => it.sign && wanted.includes(it.sign)).map(it => it.line);
    return { fitting: of('fits'), free: [...of('ground_time'), ...of('continuity')] };
}
