// The rules of the database, for legs as they would be: ground time, continuity and shared designators, and rotations of
// one airplane that overlap. `violation.rs` and `assignment.rs` in `queries/src/projection/` say them first.

import { MINUTE } from '../board/time.js';

/** @typedef {import('../board/store.js').Leg} Leg */
/** What a rule needs to know of a leg.
 *  @typedef {Pick<Leg, 'id' | 'from' | 'to' | 'departure' | 'arrival'>} Place */
/** A rotation that is flown; it is taken if an airplane that comes before this one flies it, too.
 *  @typedef {{ id: string, legs: readonly Place[], isTaken?: boolean }} Flown */
/** An airplane's rotations, or a rotation without an airplane.
 *  @typedef {{ registration: string | null, rotations: readonly Flown[] }} Chain */
/** Minutes that an airplane has to stand. An airport that is not registered asks for none.
 *  @typedef {{ airport: (code: string) => number, airplane: number | null }} Minimums */
/** `stood` and `needed` are minutes, of ground times alone.
 *  @typedef {{ kind: 'ground_time' | 'continuity' | 'designator' | 'airplane', rotation: string | null, leg: string,
 *    other: string | null, stood: number | null, needed: number | null, neededBy: 'airport' | 'airplane' | null }} Finding */

/**
 * Legs fly in this order.
 * @param {Place} a
 * @param {Place} b
 */
const byDeparture = (a, b) => a.departure - b.departure || (a.id < b.id ? -1 : Number(a.id > b.id));

/**
 * Whether each departs before the other arrives.
 * @param {Place} a
 * @param {Place} b
 */
export const overlap = (a, b) => a.departure < b.arrival && b.departure < a.arrival;

/**
 * What tells a violation from others, whatever its minutes.
 * @param {{ kind: string, leg: string|null, other: string|null }} it
 */
export const subject = it => `${it.kind} ${it.leg} ${it.kind === 'designator' ? '' : it.other}`;

/**
 * What is wrong between two legs that follow each other.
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
    const airport = minimums.airport(leg.to);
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
 * All violations of an airplane's rotations, but for designators.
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
    flown.sort((a, b) => a.first.departure - b.first.departure || (a.id < b.id ? -1 : 1));
    flown.forEach((it, at) => {
        /** @param {string|null} other */
        const clash = other => found.push({
            kind: 'airplane', rotation: it.id, leg: it.first.id, other, stood: null, needed: null, neededBy: null,
        });
        if (it.isTaken) clash(null);
        const later = flown.slice(at + 1);
        for (const next of later) {
            if (next.first.departure >= it.last.arrival) break;
            clash(next.first.id);
        }
        // Rotations one after the other are checked as two legs of one are.
        const next = later[0];
        if (next && next.first.departure >= it.last.arrival) {
            found.push(...checkTurn(it.id, it.last, next.first, minimums));
        }
    });
    return found;
}

/**
 * Legs that share carrier, number, suffix, airport and day.
 * @param {Iterable<Leg>} legs
 * @returns {Finding[]}
 */
export function sharedDesignators(legs) {
    /** @type {Map<string, Leg[]>} */
    const sharing = new Map();
    for (const leg of legs) {
        const designator = [leg.carrier, leg.number, leg.suffix, leg.from, leg.day].join(' ');
        const others = sharing.get(designator);
        if (others) others.push(leg);
        else sharing.set(designator, [leg]);
    }
    return [...sharing.values()].filter(legs => legs.length > 1).flatMap(legs => {
        const ids = legs.map(leg => leg.id).sort();
        return legs.map(leg => ({
            kind: 'designator', rotation: leg.rotation, leg: leg.id, other: ids.find(id => id !== leg.id) ?? null,
            stood: null, needed: null, neededBy: null,
        }));
    });
}

/**
 * Two legs of one rotation that the database would refuse.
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
 * What appears and what ends, where something would be otherwise.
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
