// Formats violations and times for planning messages.

import { flightOf } from '../board/bar.js';
import { forPlanners } from '../board/fetch.js';
import { KINDS } from '../board/marks.js';
import { clock, dayName, dayOf, duration } from '../board/time.js';

/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */

/** @type {Record<string, [string, string]>} */
const COUNTED = {
    ground_time: ['short turn', 'short turns'],
    continuity: ['station mismatch', 'station mismatches'],
    designator: ['duplicate flight number', 'duplicate flight numbers'],
    airplane: ['overlap of rotations', 'overlaps of rotations'],
    maintenance: ['maintenance conflict', 'maintenance conflicts'],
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
 * @param {{ new: Record<string, number>, resolved: Record<string, number> }} counts
 */
export function effectOf(counts) {
    const parts = [];
    for (const [kind, [one, many]] of Object.entries(COUNTED)) {
        const [more, less] = [counts.new[kind], counts.resolved[kind]];
        if (more) parts.push(counted(more, `new ${one}`, `new ${many}`));
        if (less) parts.push(`${counted(less, one, many)} resolved`);
    }
    if (!Object.keys(counts.new).length) parts.push('no new violation');
    return parts.join(', ');
}

/**
 * Returns the symbol for a kind of violation.
 * @param {string} kind
 */
export const signOf = kind => KINDS[/** @type {keyof typeof KINDS} */ (kind)]?.sign ?? '';

/**
 * The database's descriptions of violations, and the console's wording for them.
 * @type {[RegExp, string][]}
 */
const WORDINGS = [
    [/^ground time at (\w+) between (\S+) .* is (.+), but .* requires (.+)$/, '$2: ground time at $1 $3, minimum $4'],
    [/^leg (\S+) \S+ arrives at (\w+), but .* departs from (\w+)$/, '$1: station mismatch: arrives $2, next leg departs $3'],
    [/^\d+ legs share the flight designator (\S+) (\w+)$/, 'Duplicate flight number: $1 ex $2'],
    [/^airplane (\S+) has overlapping rotations, starting with (\S+) \S+ and (\S+) \S+$/, 'Overlapping rotations on $1, starting with $2 and $3'],
];

/**
 * Rewrites a text from the database with the console's terms and its format for durations.
 * @param {string} text
 */
export function worded(text) {
    const short = WORDINGS.reduce((result, [pattern, wording]) => result.replace(pattern, wording), text);
    const sentence = forPlanners(short).replaceAll(/\b0?(\d+:\d\d):00\b/g, '$1').replaceAll(/\bairplanes?\b/g, 'aircraft');
    return sentence.charAt(0).toUpperCase() + sentence.slice(1);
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

/**
 * Formats ISO weekdays as days of operation: `1.3.5..`.
 * @param {readonly number[]} weekdays
 */
export const daysOfOperation = weekdays => [1, 2, 3, 4, 5, 6, 7].map(day => (weekdays.includes(day) ? day : '.')).join('');

/** Formats the current time in the browser's time zone. */
export const now = () => new Date().toLocaleTimeString('en-GB', { timeStyle: 'short' });
