// The dialog that reports a conflict with a concurrent change and lets the user choose a version.

import { button, make } from '../../board/page.js';
import { SCENARIO } from '../../board/early.js';
import { flightOf } from '../../board/bar.js';
import { clock, dayName, dayOf } from '../../board/time.js';
import { nameOf } from '../hand.js';
import { report } from '../messages.js';
import { since } from '../words.js';
import { showDialog } from './dialog.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../changes.js').State} State */

/**
 * Describes how a leg's line and times differ from the version that the user saw.
 * @param {Board} board
 * @param {import('../rules.js').Leg} seen
 * @param {{ rotation: string|null, departure: number, arrival: number }} is
 */
function placeOf(board, seen, is) {
    const parts = [];
    if (is.rotation !== seen.rotation) {
        const line = board.rows.lineOf(is.rotation);
        parts.push(`to ${line ? nameOf(line) : is.rotation === null ? 'unassigned legs' : 'another aircraft'}`);
    }
    if (is.departure !== seen.departure || is.arrival !== seen.arrival) {
        const day = dayOf(is.departure) === dayOf(seen.departure) ? '' : `${dayName(dayOf(is.departure))} `;
        parts.push(
            `to ${day}${clock(is.departure)}${is.arrival - is.departure === seen.arrival - seen.departure ? '' : `–${clock(is.arrival)}`}`,
        );
    }
    return parts.join(', ') || 'to the same position';
}

/**
 * Shows who changed the leg and how, and offers to keep either version.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {Change} change
 * @param {State[]} states
 */
export async function showConflict(board, changes, change, states) {
    const at = change.moves.findIndex(({ leg }, index) => {
        const is = states[index];
        return !is || is.departure !== leg.departure || is.arrival !== leg.arrival || is.rotation !== leg.rotation;
    });
    const [move, is] = [change.moves[at], states[at]];
    if (!move) return;
    const sql = `SELECT changed_by, extract(epoch FROM changed_at)::float8 FROM leg_history
        WHERE leg_id = $1 ORDER BY changed_at DESC LIMIT 1`;
    const [row] = SCENARIO ? [] : await board.remote.rows(sql, [move.leg.id]).catch(() => []);
    const who = row?.[0] === board.me?.user ? 'You' : (row?.[0] ?? 'Another user');
    const when = row?.[1] ? ` ${since(Number(row[1]) * 1e6)}` : '';
    const flight = flightOf(move.leg);
    const said = is
        ? `${who} moved ${flight} ${placeOf(board, move.leg, is)}${when}.`
        : `${who} deleted ${flight}${when}.`;
    const others = change.moves.length > 1 ? ` Your change also moves ${change.moves.length - 1} more.` : '';
    const text = [
        make('p', {}, said),
        make('p', {}, is ? `Your change: ${placeOf(board, move.leg, move)}.${others}` : 'Your change was not saved.'),
    ];
    const keep = button(!is ? 'Close' : who === 'You' ? 'Keep current' : `Keep ${who}’s`, () => dialog.close());
    const take = button('Use mine', () => {
        dialog.close();
        void changes.insist(change);
    });
    const dialog = showDialog(board, 'Edit conflict', [
        ...text,
        make('div', { class: 'buttons' }, keep, ...(is ? [take] : [])),
    ]);
    report(board, 'warning', said);
}
