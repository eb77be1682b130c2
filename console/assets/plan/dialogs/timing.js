// Converts between the times that planners type, such as `23:40 +1`, and timestamps.

import { DAY, MINUTE, clock, dayOf, zoneAt } from '../../board/time.js';
import { localInstant } from '../moments.js';

/** @typedef {import('../../board/board.js').Board} Board */
/**
 * A time of day in minutes. `days` counts from the day of origin, and is null if the text has no day offset.
 * @typedef {{ minutes: number, isUtc: boolean, days: number|null }} Time
 */
/**
 * The clock of an airport: its time zone or, if that is unknown, a fixed UTC offset in minutes.
 * @typedef {import('../../board/time.js').Zone|number} Station
 */

const TIME = /^(\d{1,2}):?(\d\d)\s*(z|utc)?\s*(?:([+\-−])\s*(\d))?$/i;

/** Selects the UTC offset of the leg that departs from, or arrives at, an airport nearest to a day. */
const NEAREST_OFFSET = `SELECT CASE WHEN departure_airport = $1 THEN departure_utc_offset ELSE arrival_utc_offset END
    FROM legs WHERE $1 IN (departure_airport, arrival_airport) ORDER BY abs(day_of_origin - date '1970-01-01' - $2::int) LIMIT 1`;

/**
 * Parses `0945`, `09:45`, `0945Z` or `01:30 +1`. Returns null for invalid input.
 * @param {string} text
 * @param {boolean} isUtc whether a time without `Z` is in UTC
 * @returns {Time|null}
 */
export function readTime(text, isUtc) {
    const [, hours, minutes, zulu, sign, days] = TIME.exec(text.trim()) ?? [];
    if (!hours || Number(hours) > 23 || Number(minutes) > 59) return null;
    return { minutes: Number(hours) * 60 + Number(minutes), isUtc: isUtc || Boolean(zulu), days: days ? Number(days) * (sign === '+' ? 1 : -1) : null };
}

/**
 * Returns a station's UTC offset at a timestamp, in minutes.
 * @param {Station} station
 * @param {number} time
 */
export const offsetAt = (station, time) => (typeof station === 'number' ? station : station.offset(time));

/**
 * Returns the UTC offset with which a form shows a time at an airport. A leg's own offset is stale if the airport got its
 * time zone later.
 * @param {Board} board @param {boolean} isUtc @param {string} code @param {number} time @param {number} offset the leg's
 */
export const shownOffset = (board, isUtc, code, time, offset) => (isUtc ? 0 : zoneAt(board.airports, code)?.offset(time) ?? offset);

/**
 * Formats a timestamp as [readTime] reads it.
 * @param {number} time
 * @param {number} day the day of origin
 * @param {Station} station
 */
export function timeText(time, day, station) {
    const offset = offsetAt(station, time);
    const days = dayOf(time, offset) - day;
    return `${clock(time, offset)}${days ? ` ${days > 0 ? '+' : '-'}${Math.abs(days)}` : ''}`;
}

/**
 * Returns the timestamp of a time on a day of origin.
 * @param {Time} time
 * @param {number} day
 * @param {Station} station
 */
export function instantOf({ minutes, isUtc, days }, day, station) {
    const [date, zone] = [day + (days ?? 0), isUtc ? 0 : station];
    return typeof zone === 'number' ? date * DAY + (minutes - zone) * MINUTE : localInstant(date, minutes, zone);
}

/**
 * Returns the timestamp of an arrival. Without a day offset, it is the first occurrence of the time after the departure.
 * @param {Time} time
 * @param {number} day
 * @param {Station} station
 * @param {number} departure
 */
export function arrivalOf(time, day, station, departure) {
    if (time.days !== null) return instantOf(time, day, station);
    let date = dayOf(departure) - 1;
    while (instantOf(time, date, station) <= departure) date++;
    return instantOf(time, date, station);
}

/** The clocks of airports. An airport without a time zone gets the UTC offset of its nearest leg. */
export class Stations {
    /**
     * @param {Board} board
     * @param {[string, number][]} offsets known UTC offsets by airport
     */
    constructor(board, offsets) {
        this.board = board;
        this.offsets = new Map(offsets);
    }

    /**
     * Returns an airport's clock, which is UTC until [load] has found another.
     * @param {string} code
     * @param {number} [offset] the offset of a leg at this airport, which applies if the airport has no time zone
     */
    of(code, offset) {
        return zoneAt(this.board.airports, code) ?? offset ?? this.offsets.get(code) ?? 0;
    }

    /**
     * Looks up the UTC offsets of the airports that have no time zone.
     * @param {string[]} codes
     * @param {number} day
     */
    async load(codes, day) {
        for (const code of codes) {
            if (this.board.airports.get(code)?.zone || this.offsets.has(code)) continue;
            const [row] = await this.board.remote.rows(NEAREST_OFFSET, [code, day]);
            this.offsets.set(code, Number(row?.[0] ?? 0));
        }
    }
}
