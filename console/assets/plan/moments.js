// Parses times that users enter, and resolves local times across daylight saving transitions.

import { DAY, HOUR, MINUTE, dayOf, duration } from '../board/time.js';

/** @typedef {import('../board/time.js').Zone} Zone */
/**
 * A relative shift in minutes, or a time of day in minutes, either local or UTC.
 * @typedef {{ by: number } | { at: number, isUtc: boolean }} Moment
 */

/** The notations of a duration. A bare number with a leading zero has hours and minutes. */
const DURATIONS = [
    /^(?<hours>\d+)\s*h\s*(?:(?<minutes>[0-5]?\d)\s*(?:m|min|')?)?$/i,
    /^(?<hours>\d{1,2}):(?<minutes>[0-5]\d)$/,
    /^(?<hours>0\d?)(?<minutes>[0-5]\d)$/,
    /^(?<minutes>\d+)\s*(?:m|min|')$/i,
    /^(?<minutes>0?\d|[1-9]\d+)$/,
];
const DURATION_MINUTES_MAX = 365 * 24 * 60;

const BY = /^([+\-−])(.*)$/;
const AT = /^(\d{1,2}):?(\d\d)\s*(z|utc|l|lt)?$/i;

/** The largest shift to another time on the same date. A larger one means the time across midnight. */
const SAME_DATE_MAX = 16 * HOUR;

/**
 * Parses a duration (`90`, `1:30`, `0130`, `1h30`) into minutes, or returns null. Each accepted text must have the
 * same meaning as in the server's `parse_ground_time`.
 * @param {string} text
 */
export function readDuration(text) {
    const parts = DURATIONS.map(it => it.exec(text.trim())?.groups).find(Boolean);
    if (!parts) return null;

    const { hours = 0, minutes = 0 } = parts;
    const size = Number(hours) * 60 + Number(minutes);
    return size <= DURATION_MINUTES_MAX ? size : null;
}

/**
 * Parses a shift (`+10`, `-1h`, `+1h30`) or a time (`0945`, `09:45`, `0945Z`). Returns null for invalid input.
 * @param {string} text
 * @param {boolean} [isUtc] whether a time without `Z` or `L` is in UTC
 * @returns {Moment|null}
 */
export function readMoment(text, isUtc = false) {
    const by = BY.exec(text.trim());
    if (by) {
        const size = readDuration(by[2] ?? '');
        return size === null ? null : { by: by[1] === '+' ? size : -size };
    }
    const at = AT.exec(text.trim());
    if (!at) return null;
    const [hour, minute] = [Number(at[1]), Number(at[2])];
    if (hour > 23 || minute > 59) return null;
    return { at: hour * 60 + minute, isUtc: at[3] ? /^[zu]/i.test(at[3]) : isUtc };
}

/**
 * Converts a local time to a timestamp. As in the database, a skipped time uses the offset before the transition, and
 * an ambiguous time uses the offset after it.
 * @param {number} day
 * @param {number} minutes of the day
 * @param {Zone} zone
 */
export function localInstant(day, minutes, zone) {
    const local = day * DAY + minutes * MINUTE;
    const [before, after] = [zone.offset(local - DAY), zone.offset(local + DAY)];
    const [early, late] = [local - before * MINUTE, local - after * MINUTE];
    if (before === after) return early;
    return zone.offset(late) === after ? late : early;
}

/**
 * Returns a leg's departure after applying a shift or a time of day.
 * @param {{ departure: number, departureOffset: number }} leg
 * @param {Moment} moment
 * @param {Zone|null} zone the airport's time zone, or null to use the leg's UTC offset
 */
export function movedDeparture(leg, moment, zone) {
    if ('by' in moment) return leg.departure + moment.by * MINUTE;
    const offset = moment.isUtc ? 0 : zone?.offset(leg.departure) ?? leg.departureOffset;
    /** @param {number} day */
    const on = day => (zone && !moment.isUtc ? localInstant(day, moment.at, zone) : day * DAY + (moment.at - offset) * MINUTE);
    const day = dayOf(leg.departure, offset);
    const shift = on(day) - leg.departure;
    return on(Math.abs(shift) > SAME_DATE_MAX ? day - Math.sign(shift) : day);
}

/**
 * Formats a shift: `+0:10`, `−1:30`.
 * @param {number} minutes
 */
export function shiftName(minutes) {
    return `${minutes < 0 ? '−' : '+'}${duration(Math.abs(minutes))}`;
}
