// Text descriptions of legs for the details panel, tables and screen readers.

import { flightOf } from './bar.js';
import { airportMinimum, followers, rotationsBeside } from './lines.js';
import { KINDS, MISMATCH, breaches, isMismatch, isSurface } from './marks.js';
import { periodTimes, periodTitle } from './periods.js';
import { DAY, MINUTE, clock, dayName, dayOf, duration } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ minutes: number, needed: number, airport: string, leg: Leg }} Stay */

/**
 * Names of the common IATA service types.
 * @type {Record<string, string>}
 */
const SERVICES = {
    J: 'passenger', S: 'passenger, shuttle', U: 'surface, passenger', Q: 'passenger and cargo', G: 'additional passenger',
    B: 'additional shuttle', R: 'additional passenger and cargo', F: 'cargo', V: 'surface, cargo', M: 'mail', A: 'additional cargo',
    H: 'cargo charter', C: 'passenger charter', O: 'special charter', L: 'cargo and passenger charter', P: 'positioning',
    T: 'technical test', K: 'training', X: 'technical stop', W: 'military', D: 'general aviation',
    N: 'business aviation', E: 'government', I: 'diplomatic',
};

/** @param {Leg} leg */
export const serviceOf = leg => (SERVICES[leg.service] ? `${leg.service} (${SERVICES[leg.service]})` : leg.service);

/**
 * Formats a leg's title: `RB145 DEL–BKK`.
 * @type {(leg: Leg) => string}
 */
export const titleOf = leg => `${flightOf(leg)} ${leg.from}–${leg.to}`;

/**
 * Formats a time, with its offset in days from the leg's day of origin.
 * @param {Leg} leg @param {number} time @param {number} [offset]
 */
export function timeOf(leg, time, offset = 0) {
    const days = dayOf(time, offset) - leg.day;
    return clock(time, offset) + (days ? ` ${days > 0 ? '+' : '−'}${Math.abs(days)}` : '');
}

/**
 * Returns the minimum ground time after a leg in minutes: the greater of the airport's and the aircraft's.
 * @param {Board} board @param {Leg} leg the inbound leg
 */
function neededAfter(board, leg) {
    const registration = board.lineOf(leg)?.registration;
    const airplane = registration ? board.airplanes.get(registration)?.minutes ?? 0 : 0;
    return Math.max(airportMinimum(board.schedule, leg), airplane);
}

/**
 * Returns the turns before and after a leg, if the adjacent legs are cached.
 * @param {Board} board @param {Leg} leg
 * @returns {{ before: Stay|null, after: Stay|null }}
 */
export function staysOf(board, leg) {
    const line = board.lineOf(leg);
    if (!line || leg.rotation === null) return { before: null, after: null };
    const legs = board.legsOf(line, leg.departure - 4 * DAY, leg.arrival + 4 * DAY);
    const following = followers(line, legs);
    const previous = legs.find(it => following.get(it.id)?.id === leg.id);
    const next = following.get(leg.id);
    /** @param {Leg} first @param {Leg} second @param {Leg} other */
    const stay = (first, second, other) => ({
        minutes: Math.round((second.departure - first.arrival) / MINUTE), needed: neededAfter(board, first),
        airport: first.to, leg: other,
    });
    return {
        before: previous ? stay(previous, leg, previous) : null,
        after: next ? stay(leg, next, next) : null,
    };
}

/**
 * Describes a leg's conflict with a maintenance period, which may be hidden from the role.
 * @param {Leg} leg @param {import('./periods.js').Period|undefined} period @param {string|undefined} problem
 */
function conflictText(leg, period, problem) {
    const { title } = KINDS.maintenance;
    if (!period) return title;
    const cause = problem === 'overlap' ? 'overlaps' : `aircraft is at ${leg.arrival <= period.start ? leg.to : leg.from} during`;
    return `${title}: ${cause} ${periodTitle(period)}, ${periodTimes(period)}`;
}

/**
 * Describes a leg's violations and warnings.
 * @param {Board} board @param {Leg} leg
 * @returns {{ colour: string, sign: string, text: string }[]}
 */
export function problemsOf(board, leg) {
    const line = board.lineOf(leg);
    const { before, after } = staysOf(board, leg);
    /** @type {[string, string][]} */
    const found = [];
    for (const stay of [before, after]) {
        if (!stay) continue;
        const mismatch = stay === before ? `previous leg arrives ${stay.leg.to}, departs ${leg.from}` : `arrives ${leg.to}, next leg departs ${stay.leg.from}`;
        if (stay.airport !== (stay === before ? leg : stay.leg).from) found.push(['continuity', `Station mismatch: ${mismatch}`]);
        if (stay.minutes < stay.needed) found.push(['ground_time', `Ground time at ${stay.airport} ${duration(stay.minutes)}, minimum ${duration(stay.needed)}`]);
    }
    // The server describes the violations of all other rules about turns.
    for (const { kind, detail } of [...board.store.before(leg), ...board.store.after(leg)]) {
        if (KINDS[kind].is_turn && kind !== 'continuity' && kind !== 'ground_time') found.push([kind, `${KINDS[kind].title}: ${detail}`]);
    }
    for (const { name } of line?.registration ? rotationsBeside(line, leg) : []) {
        found.push(['airplane', `Overlapping rotations: ${line?.registration} also flies ${name ?? 'another rotation'}`]);
    }
    if (board.store.after(leg).some(it => it.kind === 'airplane' && it.other === null)) found.push(['airplane', 'Overlap: this rotation has several aircraft']);
    for (const { kind, conflict } of board.store.after(leg)) {
        if (kind === 'maintenance') found.push([kind, conflictText(leg, line?.periods.find(it => it.id === conflict?.period), conflict?.problem)]);
    }
    if (leg.isShared) found.push(['designator', `Duplicate flight number: ${flightOf(leg)} ex ${leg.from}`]);
    const violations = found.map(([kind, text]) => ({ colour: KINDS[kind].colour, sign: KINDS[kind].sign, text }));

    const warnings = (breaches.get(leg.id) ?? []).map(([rule, message]) => `House rule ${rule}: ${message}`);
    if (isMismatch(leg, line?.type)) warnings.unshift(`${MISMATCH.title}: planned ${leg.type}, ${line?.registration} is ${line?.type}`);
    return [...violations, ...warnings.map(text => ({ colour: 'warning', sign: MISMATCH.sign, text }))];
}

/**
 * Describes a leg without a rotation.
 * @param {Leg} leg
 */
export const poolStatusOf = leg => (isSurface(leg) ? 'Surface transport, no aircraft needed' : 'Unassigned');

/**
 * Describes a leg in one sentence, for screen readers.
 * @param {Board} board @param {Leg} leg
 */
export function sentenceOf(board, leg) {
    const { before } = staysOf(board, leg);
    const [number, from, to] = [flightOf(leg), leg.from, leg.to];
    const day = dayName(dayOf(leg.departure), true);
    const parts = [`${number}, ${from} to ${to}, ${day}, ${clock(leg.departure)} to ${clock(leg.arrival)} UTC`];
    parts.push(leg.rotation === null ? poolStatusOf(leg) : board.lineOf(leg)?.registration ?? 'no aircraft');
    if (before) parts.push(`ground time ${duration(before.minutes)}`);
    parts.push(...problemsOf(board, leg).map(it => it.text));
    if (board.picked.has(leg.id)) parts.push('selected');
    return parts.join(', ');
}

/**
 * Formats the total block time of legs: `4:05`.
 * @type {(legs: Leg[]) => string}
 */
export const blockOf = legs => duration(legs.reduce((sum, it) => sum + (it.arrival - it.departure) / MINUTE, 0));
