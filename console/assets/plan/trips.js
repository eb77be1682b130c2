// Finds the round trip that a leg belongs to.

import { DAY } from '../board/time.js';

/** @typedef {import('./rules.js').Leg} Leg */

/** The maximum number of legs, and the maximum duration, of a round trip. */
const LEGS_MAX = 6;
const LONGEST = 3 * DAY;

/**
 * Follows connecting legs until the station at which the trip began or ends. Returns null if they do not lead there.
 * @param {Leg} leg
 * @param {(last: Leg) => Leg|undefined} next
 */
function follow(leg, next) {
    const trip = [leg];
    for (let last = next(leg); last && trip.length < LEGS_MAX; last = next(last)) {
        trip.push(last);
        const sorted = [...trip].sort((a, b) => a.departure - b.departure);
        if (sorted[0]?.from === sorted.at(-1)?.to) return sorted;
    }
    return null;
}

/**
 * Returns the shortest round trip that starts or ends with a leg, or null. An unassigned leg pairs with the nearest
 * unassigned leg on the reverse route.
 * @param {import('../board/board.js').Board} board
 * @param {Leg} leg
 */
export function roundTrip(board, leg) {
    const around = board
        .legsOf(board.lineOf(leg), leg.departure - LONGEST, leg.arrival + LONGEST)
        .filter(
            it => leg.rotation !== null || (it.carrier === leg.carrier && it.from === leg.to && it.to === leg.from),
        );
    const forward = follow(leg, last =>
        [around.find(it => it.departure >= last.arrival)].find(it => it?.from === last.to),
    );
    const backward = follow(leg, first =>
        [around.filter(it => it.arrival <= first.departure).at(-1)].find(it => it?.to === first.from),
    );
    /** @param {Leg[]|null} trip */
    const length = trip => (trip ? (trip.at(-1)?.arrival ?? 0) - (trip[0]?.departure ?? 0) : Infinity);
    return length(backward) < length(forward) ? backward : forward;
}
