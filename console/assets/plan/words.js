// Formats violations and times for planning messages.

import { flightOf } from '../board/bar.js';
import { forPlanners } from '../board/fetch.js';
import { KINDS } from '../board/marks.js';
import { look } from '../board/theme.js';
import { clock, dayName, dayOf, duration } from '../board/time.js';

/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */

/**
 * Formats a count with its noun: `1 leg`, `105 legs`.
 * @param {number} number
 * @param {string} one
 * @param {string} [many]
 */
export const counted = (number, one, many = `${one}s`) => `${number.toLocaleString('en')} ${number === 1 ? one : many}`;

/**
 * Returns the symbol for a kind of violation.
 * @param {string} kind
 */
export const signOf = kind => KINDS[kind]?.sign ?? '';

/**
 * Returns a text from the database as a sentence with the console's terms.
 * @param {string} text
 */
export function worded(text) {
    const sentence = forPlanners(text);
    return sentence.charAt(0).toUpperCase() + sentence.slice(1);
}

/**
 * Describes a violation that the server found.
 * @param {import('./effects.js').Violation} violation
 */
export function violationText({ kind, days, pattern: { leg: [flight, from, to], other: [next, nextFrom], ground } }) {
    const [stood, needed] = ground.map(it => duration(Number(it)));
    /** @type {Record<string, string>} */
    const rules = {
        ground_time: `ground time at ${to} ${stood}, minimum ${needed}`,
        continuity: `station mismatch: arrives ${to}, ${next} departs ${nextFrom}`,
        designator: `duplicate flight number ex ${from}`,
        airplane: next ? `its rotation overlaps that of ${next}` : 'its rotation has several aircraft',
        maintenance: 'conflict with maintenance of the aircraft',
    };
    return `${signOf(kind)} ${flight} on ${dayName(Date.parse(days[0]) / 86400e3)}: ${rules[kind] ?? `${KINDS[kind].name} at ${to}`}`;
}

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
    if (finding.kind === 'maintenance') return `${sign} Maintenance conflict${leg ? ` of ${flightOf(leg)}` : ''}`;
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
 * Formats a leg's flight number, route and date in the time mode.
 * @param {Leg} leg
 */
export const nameOfLeg = leg => `${flightOf(leg)} ${leg.from}–${leg.to} on ${dayName(look.isLocal ? leg.day : dayOf(leg.departure))}`;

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

/**
 * Formats ISO weekdays as days of operation: `1.3.5..`.
 * @param {readonly number[]} weekdays
 */
export const daysOfOperation = weekdays => [1, 2, 3, 4, 5, 6, 7].map(day => (weekdays.includes(day) ? day : '.')).join('');

/** Formats the current time in the browser's time zone. */
export const now = () => new Date().toLocaleTimeString('en-GB', { timeStyle: 'short' });
