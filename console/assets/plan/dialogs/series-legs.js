// Reads the flights of the selected legs, and finds the legs of their series.

import { look } from '../../board/theme.js';
import { readLegs, withIds } from './stored.js';
import { shownDay } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./stored.js').StoredLeg} StoredLeg */
/**
 * A leg in scope. The legs of one `occurrence` repeat the selection on another day. `initial` is the leg's state when the
 * form opened. `model` is that of the selected leg, if both had the same local times or the same times in UTC.
 * `isSame` is whether they had the same times in the time mode.
 * @typedef {StoredLeg & { occurrence: number, initial: Leg, model: Leg|null, isSame: boolean }} Member
 */
/**
 * The current state of the legs that a form changes. `selected` are the legs that the user chose. `days` ends the title of
 * the change. If the form defines the series, it loses the `cancelled` legs, gains the `added` days and lacks the `gaps`.
 * @typedef {{ selected: StoredLeg[], legs: Member[], days: string, cancelled: Member[], added: number[], gaps: number[] }} Selection
 */
/**
 * For each selected leg, the legs that share its flight and route, and whether they are in its series. All keys are ids.
 * @typedef {Record<string, Record<string, boolean>>} Membership
 */
/** @typedef {{ local: Membership, utc: Membership, legs: Map<string, StoredLeg> }} Flights */

/**
 * Reads all legs that share a flight and route with one of the legs, and their series in both time modes.
 * @param {Board} board @param {readonly Leg[]} legs
 * @returns {Promise<Flights>}
 */
export async function readFlights(board, legs) {
    const [local, utc] = await Promise.all(
        [false, true].map(utc => board.remote.json('series', { legs: legs.map(it => it.id), utc })),
    );
    const ids = [...new Set(Object.values(local).flatMap(Object.keys))];
    return {
        local,
        utc,
        legs: new Map((ids.length ? await readLegs(board, withIds(ids)) : []).map(it => [it.id, it])),
    };
}

/**
 * Returns the legs that repeat a selected leg on one of the days, and whether they are in its series.
 * @param {Flights} flights @param {Flights|null} opened the flights when the form opened
 * @param {Leg} first @param {readonly Leg[]} selected @param {ReadonlySet<number>} days
 */
export function membersOf(flights, opened, first, selected, days) {
    const initial = (/** @type {Leg} */ leg) => opened?.legs.get(leg.id) ?? leg;
    const date = (/** @type {Leg} */ leg) => shownDay(initial(leg));
    return [...flights.legs.values()].flatMap(leg => {
        const occurrence = (/** @type {Leg} */ chosen) => date(leg) - date(chosen) + date(first);
        const like = selected.filter(it => flights.local[it.id]?.[leg.id] !== undefined && days.has(occurrence(it)));
        const [local, utc] = /** @type {const} */ (['local', 'utc']).map(mode =>
            like.find(it => opened?.[mode][it.id]?.[leg.id] ?? flights[mode][it.id]?.[leg.id]),
        );
        const same = look.isLocal ? local : utc;
        const model = same ?? local ?? utc;
        if (!like[0]) return [];
        return [
            {
                ...leg,
                occurrence: occurrence(model ?? like[0]),
                initial: initial(leg),
                model: model ? initial(model) : null,
                isSame: Boolean(same),
            },
        ];
    });
}
