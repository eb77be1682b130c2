// A leg that is moved past midnight keeps its day of origin, like a delayed flight, until the user changes the date.

import { flightOf } from '../board/bar.js';
import { dayName, dayOf } from '../board/time.js';
import { wholeFlights } from './hand.js';
import { changeDate } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./draft.js').Placed} Placed */

/**
 * Returns the moves that shift a leg's local departure off its day of origin.
 * @param {readonly Placed[]} moves
 */
export const overMidnight = moves => moves.filter(({ leg, departure }) =>
    leg.day === dayOf(leg.departure, leg.departureOffset) && leg.day !== dayOf(departure, leg.departureOffset));

/**
 * Returns the actions to offer after saving moves that cross midnight.
 * @param {Board} board
 * @param {import('./changes.js').Changes} changes
 * @param {readonly Placed[]} moves
 */
export function dateActions(board, changes, moves) {
    const late = overMidnight(moves).map(it => it.leg.id);
    return late.length ? [{ name: 'Change the date', run: () => void change(board, changes, late) }] : [];
}

/**
 * Sets the day of origin of flights to the day on which they now depart.
 * @param {Board} board
 * @param {import('./changes.js').Changes} changes
 * @param {readonly string[]} ids
 */
function change(board, changes, ids) {
    const late = ids.flatMap(id => board.leg(id) ?? []);
    const [first] = late;
    if (!first) return;
    const day = dayOf(first.departure, first.departureOffset);
    const legs = wholeFlights(board, late).filter(leg => leg.day === first.day);
    return changes.make({
        title: `${flightOf(first)} day of origin changed from ${dayName(first.day)} to ${dayName(day)}`,
        statements: changeDate(legs, day - first.day), moves: [],
    });
}
