// Converts between the times that planners type, such as `23:40 +1`, and timestamps.

import { look } from '../../board/theme.js';
import { DAY, MINUTE, clock, dayOf, zoneAt } from '../../board/time.js';
import { localInstant } from '../moments.js';
import { chosenZones, knownZone } from '../zones.js';
import { withIds } from './stored.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/**
 * A time of day in minutes. `days` counts from the leg's date, and is null if the text has no day offset.
 * @typedef {{ minutes: number, isUtc: boolean, days: number|null }} Time
 */
/**
 * The clock of an airport: its time zone or, if that is unknown, a fixed UTC offset in minutes.
 * @typedef {import('../../board/time.js').Zone|number} Station
 */

const TIME = /^(\d{1,2}):?(\d\d)\s*(z|utc)?\s*(?:([+\-−])\s*(\d))?$/i;

/**
 * Parses `0945`, `09:45`, `0945Z` or `01:30 +1`. Returns null for invalid input.
 * @param {string} text
 * @param {boolean} isUtc whether a time without `Z` is in UTC
 * @returns {Time|null}
 */
export function readTime(text, isUtc) {
    const [, hours, minutes, zulu, sign, days] = TIME.exec(text.trim()) ?? [];
    if (!hours || Number(hours) > 23 || Number(minutes) > 59) return null;
    return {
        minutes: Number(hours) * 60 + Number(minutes),
        isUtc: isUtc || Boolean(zulu),
        days: days ? Number(days) * (sign === '+' ? 1 : -1) : null,
    };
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
export const shownOffset = (board, isUtc, code, time, offset) =>
    isUtc ? 0 : (zoneAt(board.airports, code)?.offset(time) ?? offset);

/**
 * Returns a leg's date in a time mode: its day of origin, or the UTC date of its departure.
 * @param {{ day: number, departure?: number }} leg
 * @param {boolean} [isLocal]
 */
export const shownDay = ({ day, departure }, isLocal = look.isLocal) =>
    isLocal || departure === undefined ? day : dayOf(departure);

/**
 * Returns the timestamp at which a station's clock shows `shift` more than at `time`.
 * @param {number} time @param {number} shift @param {Station} station
 */
export function shifted(time, shift, station) {
    // An equal offset also keeps a time within the same occurrence of a repeated hour.
    if (typeof station === 'number' || station.offset(time + shift) === station.offset(time)) return time + shift;
    const local = time + shift + station.offset(time) * MINUTE;
    return localInstant(dayOf(local), (local - dayOf(local) * DAY) / MINUTE, station);
}

/**
 * Formats a timestamp as [readTime] reads it.
 * @param {number} time
 * @param {number} day the leg's date
 * @param {Station} station
 */
export function timeText(time, day, station) {
    const offset = offsetAt(station, time);
    const days = dayOf(time, offset) - day;
    return `${clock(time, offset)}${days ? ` ${days > 0 ? '+' : '-'}${Math.abs(days)}` : ''}`;
}

/**
 * Returns the timestamp of a time on a leg's date.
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

/**
 * The clocks of airports, with the precedence of an import: a stored time zone, then a leg's own UTC offset, then the known
 * or chosen time zone. A leg whose offset agrees with that zone follows its clock changes.
 */
export class Stations {
    /**
     * @param {Board} board
     * @param {Partial<Leg>} [leg] the leg whose offsets apply by default
     */
    constructor(board, leg = {}) {
        this.board = board;
        this.leg = leg;
    }

    /**
     * Returns an airport's clock for a leg. It is UTC until the user has chosen a missing time zone.
     * @param {string} code
     * @param {Partial<Leg>} [leg]
     * @returns {Station}
     */
    of(code, leg = this.leg) {
        const stored = zoneAt(this.board.airports, code);
        if (stored) return stored;
        const usual = knownZone(code) ?? zoneAt(chosenZones, code);
        const [time, offset] =
            code === leg.from
                ? [leg.departure, leg.departureOffset]
                : code === leg.to
                  ? [leg.arrival, leg.arrivalOffset]
                  : [];
        if (time === undefined || offset === undefined) return usual ?? 0;
        return usual?.offset(time) === offset ? usual : offset;
    }

    /**
     * Returns the UTC offsets at both ends of a flight.
     * @param {Pick<Leg, 'from'|'to'|'departure'|'arrival'>} flight @param {Partial<Leg>} [leg] as for [of]
     */
    offsets({ from, to, departure, arrival }, leg = this.leg) {
        const departureOffset = offsetAt(this.of(from, leg), departure);
        return { departureOffset, arrivalOffset: offsetAt(this.of(to, leg), arrival) };
    }

    /**
     * Returns an unassigned copy of a leg some days later, with the same block time and the same STD in the time mode.
     * @template {Leg} T
     * @param {T} leg @param {number} days
     * @param {Leg} [first] the first leg of the flight, whose local date the day of origin follows
     */
    repeated(leg, days, first = leg) {
        const later = (/** @type {Leg} */ it) =>
            shifted(it.departure, days * DAY, look.isLocal ? this.of(it.from, it) : 0);
        const localDay = (/** @type {number} */ time) => dayOf(time, offsetAt(this.of(first.from, first), time));
        const [departure, day] = [later(leg), leg.day + localDay(later(first)) - localDay(first.departure)];
        const arrival = departure + leg.arrival - leg.departure;
        const moved = { ...leg, day, departure, arrival, rotation: null };
        return { ...moved, ...this.offsets(moved, leg) };
    }

    /**
     * Returns the statements that set the UTC offsets of legs after their times or airports have changed. The database
     * derives an offset only from a stored time zone.
     * @param {readonly { leg: Leg, departure: number, arrival: number }[]} moves
     * @param {{ from?: string, to?: string }} [edited] the new airports
     */
    offsetUpdates(moves, edited = {}) {
        /** @type {Map<string, string[]>} */
        const legsByAssignments = new Map();
        for (const { leg, ...times } of moves) {
            const assignments = /** @type {const} */ ([
                ['from', 'departure'],
                ['to', 'arrival'],
            ])
                .flatMap(([airport, end]) => {
                    const code = edited[airport] ?? leg[airport];
                    const offset = offsetAt(this.of(code, leg), times[end]);
                    const isUnchanged =
                        code === leg[airport] && (times[end] === leg[end] || offset === leg[`${end}Offset`]);
                    return isUnchanged || zoneAt(this.board.airports, code) ? [] : [`${end}_utc_offset = ${offset}`];
                })
                .join(', ');
            if (assignments)
                legsByAssignments.set(assignments, [...(legsByAssignments.get(assignments) ?? []), leg.id]);
        }
        return [...legsByAssignments].map(([assignments, ids]) => ({
            sql: `UPDATE legs SET ${assignments}\n  WHERE ${withIds(ids)}`,
            rows: ids.length,
        }));
    }
}
