// Formats violations and times for planning messages.

import { flightOf } from '../board/bar.js';
import { KINDS } from '../board/marks.js';
import { clock, dayName, dayOf, duration } from '../board/time.js';

/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */
/**
 * A violation in the response of `/api/change`.
 * @typedef {{ kind: string, rotation: string|null, leg: string, other: string|null, detail: string|null }} ViolationRow
 */

/** @type {Record<string, [string, string]>} */
const COUNTED = {
    ground_time: ['short turn', 'short turns'],
    continuity: ['station mismatch', 'station mismatches'],
    designator: ['duplicate flight number', 'duplicate flight numbers'],
    airplane: ['rotation overlap', 'rotation overlaps'],
};

/**
 * Formats a count with its noun: `1 leg`, `105 legs`.
 * @param {number} number
 * @param {string} one
 * @param {string} [many]
 */
export const counted = (number, one, many = `${one}s`) => `${number.toLocaleString('en')} ${number === 1 ? one : many}`;

/**
 * Summarises the numbers of new and resolved violations by kind.
 * @param {readonly { kind: string }[]} appeared
 * @param {readonly { kind: string }[]} ended
 */
export function effectOf(appeared, ended) {
    const parts = [];
    for (const [kind, [one, many]] of Object.entries(COUNTED)) {
        const [more, less] = [appeared, ended].map(list => list.filter(it => it.kind === kind).length);
        if (more) parts.push(counted(more, `new ${one}`, `new ${many}`));
        if (less) parts.push(`${counted(less, one, many)} resolved`);
    }
    return parts.join(', ') || 'no new violation';
}

/**
 * Returns the symbol for a kind of violation.
 * @param {string} kind
 */
export const signOf = kind => KINDS[/** @type {keyof typeof KINDS} */ (kind)]?.sign ?? '';

/**
 * Returns a short description of a violation found by the client-side rules.
 * @param {Finding} finding
 * @param {ReadonlyMap<string, Leg>} legs
 */
export function describe(finding, legs) {
    const [leg, other] = [legs.get(finding.leg), legs.get(finding.other ?? '')];
    const sign = signOf(finding.kind);
    if (finding.kind === 'ground_time') {
        const [stood, needed] = [finding.stood, finding.needed].map(it => Math.round(it ?? 0));
        return `${sign} Ground time at ${leg?.to} ${duration(stood)} before ${other ? flightOf(other) : 'the next leg'}, minimum ${duration(needed)}`;
    }
    if (finding.kind === 'continuity') {
        return `${sign} Station mismatch: ${leg ? flightOf(leg) : 'a leg'} arrives ${leg?.to}, ${other ? flightOf(other) : 'next leg'} departs ${other?.from}`;
    }
    if (finding.kind === 'airplane') return `${sign} Overlapping rotations`;
    return `${sign} Duplicate flight number`;
}

/**
 * Formats a leg's times: `09:45–13:30 UTC, 15:15 at DEL`.
 * @param {Leg} leg
 */
export function timesOf(leg) {
    const local = leg.departureOffset ? `, ${clock(leg.departure, leg.departureOffset)} at ${leg.from}` : '';
    return `${clock(leg.departure)}–${clock(leg.arrival)} UTC${local}`;
}

/**
 * Formats a leg's flight number, route and day of origin.
 * @param {Leg} leg
 */
export const nameOfLeg = leg => `${flightOf(leg)} ${leg.from}–${leg.to} on ${dayName(leg.day)}`;

/**
 * Formats a past timestamp relative to now, such as `a minute ago`.
 * @param {number} time microseconds since 1970
 */
export function since(time) {
    const seconds = Math.max(0, Date.now() / 1000 - time / 1e6);
    if (seconds < 50) return 'just now';
    if (seconds < 90) return 'a minute ago';
    if (seconds < 3000) return `${Math.round(seconds / 60)} minutes ago`;
    if (seconds < 86_400) return `at ${clock(time)} UTC`;
    return `on ${dayName(dayOf(time))}`;
}

/** Formats the current time in the browser's time zone. */
export const now = () => new Date().toLocaleTimeString('en-GB');
