// Text descriptions of legs for the details panel, tables and screen readers.

import { flightOf } from './bar.js';
import { followers } from './lines.js';
import { DAY, MINUTE, clock, dayName, dayOf, duration } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ minutes: number, needed: number, airport: string, leg: Leg }} Stay */

/**
 * Names of the common IATA service types.
 * @type {Record<string, string>}
 */
const SERVICES = {
    J: 'passenger', S: 'passenger, shuttle', U: 'passenger, air taxi', Q: 'passenger and cargo', G: 'additional passenger',
    B: 'additional shuttle', R: 'additional passenger and cargo', F: 'cargo', V: 'by road', M: 'mail', A: 'additional cargo',
    H: 'cargo charter', C: 'passenger charter', O: 'special charter', L: 'cargo and passenger charter', P: 'positioning',
    T: 'technical test', K: 'training', X: 'technical stop', W: 'military', D: 'general aviation',
};

/** @param {Leg} leg */
export const serviceOf = leg => (SERVICES[leg.service] ? `${SERVICES[leg.service]} (${leg.service})` : `service ${leg.service}`);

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
    return Math.max(board.airports.get(leg.to)?.minutes ?? 0, airplane);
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
 * Describes a leg in one sentence, for screen readers.
 * @param {Board} board @param {Leg} leg
 */
export function sentenceOf(board, leg) {
    const { before } = staysOf(board, leg);
    const [number, from, to] = [flightOf(leg), leg.from, leg.to];
    const day = dayName(dayOf(leg.departure), true);
    const parts = [`${number}, ${from} to ${to}, ${day}, ${clock(leg.departure)} to ${clock(leg.arrival)} UTC`];
    if (before) parts.push(`ground time ${before.minutes} minutes`);
    if (before && before.minutes < before.needed) parts.push(`minimum ${before.needed}`);
    if (leg.rotation === null) parts.push('unassigned leg');
    if (leg.isShared) parts.push('duplicate flight number');
    if (board.picked.has(leg.id)) parts.push('selected');
    return parts.join(', ');
}

/**
 * Formats the total block time of legs: `4:05`.
 * @type {(legs: Leg[]) => string}
 */
export const blockOf = legs => duration(legs.reduce((sum, it) => sum + (it.arrival - it.departure) / MINUTE, 0));
