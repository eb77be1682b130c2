// A client-side copy of the database's rules, for the feedback during a drag: ground time, continuity,
// overlapping rotations of an aircraft and maintenance. `violation.rs`, `assignment.rs` and `maintenance.rs` in
// `queries/projection/src/` are authoritative.

import { MINUTE } from '../board/time.js';

/** @typedef {import('../board/store.js').Leg} Leg */
/**
 * The fields of a leg that the rules use.
 * @typedef {Pick<Leg, 'id' | 'from' | 'to' | 'departure' | 'arrival'> & { type?: string }} Place
 */
/**
 * A rotation with its legs. `isTaken` means that it is also assigned to an aircraft that precedes this one.
 * @typedef {{ id: string, legs: readonly Place[], isTaken?: boolean }} Flown
 */
/**
 * An aircraft's rotations, or a rotation without an aircraft.
 * @typedef {{ registration: string | null, rotations: readonly Flown[], periods?: readonly import('../board/periods.js').Period[] }} Chain
 */
/**
 * Minimum ground times in minutes. An unregistered airport has no minimum.
 * @typedef {{ airport: (code: string, type?: string) => number, airplane: number | null }} Minimums
 */
/**
 * A violation. `stood` and `needed` are the actual and minimum ground time in minutes, or null for other kinds.
 * @typedef {{ kind: 'ground_time' | 'continuity' | 'designator' | 'airplane' | 'maintenance', rotation: string | null, leg: string,
 *    other: string | null, stood: number | null, needed: number | null, neededBy: 'airport' | 'airplane' | null }} Finding
 */

/**
 * Orders legs by departure, then by id.
 * @param {Place} a
 * @param {Place} b
 */
const byDeparture = (a, b) => a.departure - b.departure || (a.id < b.id ? -1 : Number(a.id > b.id));

/**
 * Returns whether two legs overlap in time.
 * @param {Place} a
 * @param {Place} b
 */
export const overlap = (a, b) => a.departure < b.arrival && b.departure < a.arrival;

/**
 * Returns a key that identifies a violation regardless of its ground time.
 * @param {{ kind: string, leg: string|null, other: string|null }} it
 */
export const subject = it => `${it.kind} ${it.leg} ${it.kind === 'designator' ? '' : it.other}`;

/**
 * Returns the violations between two consecutive legs.
 * @param {string} rotation
 * @param {Place} leg
 * @param {Place} next
 * @param {Minimums} minimums
 * @returns {Finding[]}
 */
function checkTurn(rotation, leg, next, minimums) {
    /** @type {Finding[]} */
    const found = [];
    const pair = { rotation, leg: leg.id, other: next.id };
    if (leg.to !== next.from) {
        found.push({ kind: 'continuity', ...pair, stood: null, needed: null, neededBy: null });
    }
    const airport = minimums.airport(leg.to, leg.type);
    const byAirplane = minimums.airplane !== null && minimums.airplane > airport;
    const needed = byAirplane ? minimums.airplane ?? 0 : airport;
    const stood = next.departure - leg.arrival;
    if (stood < Math.round(needed * MINUTE)) {
        const neededBy = byAirplane ? 'airplane' : 'airport';
        found.push({ kind: 'ground_time', ...pair, stood: stood / MINUTE, needed, neededBy });
    }
    return found;
}

/**
 * Returns the legs that overlap an aircraft's maintenance periods, or that leave it at another airport before one.
 * @param {Chain} chain
 * @returns {Finding[]}
 */
function checkPeriods({ rotations, periods = [] }) {
    const legs = periods.length ? rotations.flatMap(it => it.legs.map(leg => ({ ...leg, rotation: it.id }))).sort(byDeparture) : [];
    return periods.flatMap(({ start, end, airport }) => {
        const overlapping = legs.filter(leg => leg.departure < end && leg.arrival > start);
        const last = legs.filter(leg => leg.departure < start).at(-1);
        const isElsewhere = airport !== null && (last ? last.to : legs[0]?.from) !== airport;
        const blamed = overlapping.length || !isElsewhere ? overlapping : [last ?? legs[0] ?? []].flat();
        return blamed.map(({ rotation, id }) => ({ kind: 'maintenance', rotation, leg: id, other: null, stood: null, needed: null, neededBy: null }));
    });
}

/**
 * Returns all violations of an aircraft's rotations except duplicate designators.
 * @param {Chain} chain
 * @param {Minimums} minimums
 * @returns {Finding[]}
 */
export function violationsOf(chain, minimums) {
    /** @type {Finding[]} */
    const found = [];
    /** @type {{ id: string, first: Place, last: Place, isTaken: boolean }[]} */
    const flown = [];
    for (const { id, legs, isTaken } of chain.rotations) {
        const sorted = [...legs].sort(byDeparture);
        sorted.forEach((leg, at) => {
            const next = sorted[at + 1];
            if (next) found.push(...checkTurn(id, leg, next, minimums));
        });
        const [first, last] = [sorted[0], sorted.at(-1)];
        if (first && last) flown.push({ id, first, last, isTaken: isTaken === true });
    }
    if (chain.registration === null) return found;
    found.push(...checkPeriods(chain));
    flown.sort((a, b) => a.first.departure - b.first.departure || (a.id < b.id ? -1 : 1));
    flown.forEach((it, at) => {
        /** @param {string|null} other */
        const conflict = other => found.push({
            kind: 'airplane', rotation: it.id, leg: it.first.id, other, stood: null, needed: null, neededBy: null,
        });
        if (it.isTaken) conflict(null);
        const later = flown.slice(at + 1);
        for (const next of later) {
            if (next.first.departure >= it.last.arrival) break;
            conflict(next.first.id);
        }
        // Check the turn between consecutive rotations like a turn within one rotation.
        const next = later[0];
        if (next && next.first.departure >= it.last.arrival) {
            found.push(...checkTurn(it.id, it.last, next.first, minimums));
        }
    });
    return found;
}

/**
 * Returns the first two overlapping legs of a rotation, which the database would reject, or null.
 * @param {readonly Place[]} legs
 * @returns {[Place, Place]|null}
 */
export function firstOverlap(legs) {
    const sorted = [...legs].sort(byDeparture);
    for (let at = 1; at < sorted.length; at++) {
        const [leg, next] = [sorted[at - 1], sorted[at]];
        if (leg && next && overlap(leg, next)) return [leg, next];
    }
    return null;
}

/**
 * Returns the new and the resolved violations between two states.
 * @template {{ kind: string, leg: string|null, other: string|null }} T
 * @param {readonly T[]} before
 * @param {readonly T[]} after
 * @returns {{ appeared: T[], ended: T[] }}
 */
export function difference(before, after) {
    const [were, are] = [before, after].map(list => new Map(list.map(it => [subject(it), it])));
    /**
     * @param {Map<string, T>} [list]
     * @param {Map<string, T>} [others]
     */
    const without = (list = new Map(), others = new Map()) => [...list].filter(([name]) => !others.has(name)).map(it => it[1]);
    return { appeared: without(are, were), ended: without(were, are) };
}
