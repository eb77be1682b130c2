// Reads legs with all their columns, and generates the SQL that inserts legs.

import { isoDay } from '../../board/time.js';
import { idOrNull, instant, quoted } from '../statements.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/**
 * The columns of a leg that the board does not load.
 * @typedef {{ sequence: number, variation: number, operator: string|null }} Extras
 */
/** @typedef {Leg & Extras & { revision: string }} StoredLeg */
/** @typedef {Omit<Leg, 'id'|'isShared'> & Partial<Extras>} NewLeg */

const LEGS = `SELECT id, rotation_id, carrier, flight_number, suffix, day_of_origin - date '1970-01-01', departure_airport,
    arrival_airport, extract(epoch FROM departure_time)::float8, extract(epoch FROM arrival_time)::float8, departure_utc_offset,
    arrival_utc_offset, aircraft_type, service_type, leg_sequence, itinerary_variation, operating_carrier, revision FROM legs`;

/** The maximum number of rows that `/api/sql` returns. */
export const READ_MAX = 10_000;

/**
 * Returns a condition that matches legs by id.
 * @param {readonly string[]} ids
 */
export const withIds = ids => `id IN (${ids.map(quoted).join(', ')})`;

/**
 * Reads the legs that match a condition, ordered by departure.
 * @param {Board} board
 * @param {string} condition
 * @returns {Promise<StoredLeg[]>}
 */
export async function readLegs(board, condition) {
    const rows = await board.remote.rows(`${LEGS} WHERE ${condition} ORDER BY departure_time`);
    return rows.map(row => {
        const text = (/** @type {number} */ at) => row[at] ?? '';
        const number = (/** @type {number} */ at) => Number(row[at]);
        return {
            id: text(0),
            rotation: row[1] ?? null,
            carrier: text(2),
            number: number(3),
            suffix: text(4),
            day: number(5),
            from: text(6),
            to: text(7),
            departure: Math.round(number(8) * 1e6),
            arrival: Math.round(number(9) * 1e6),
            departureOffset: number(10),
            arrivalOffset: number(11),
            type: text(12),
            service: text(13),
            sequence: number(14),
            variation: number(15),
            operator: row[16] ?? null,
            revision: text(17),
            isShared: false,
        };
    });
}

/**
 * Returns the statement that inserts legs.
 * @param {readonly NewLeg[]} legs
 * @returns {import('../statements.js').Statement}
 */
export function insertLegs(legs) {
    const rows = legs.map(leg =>
        [
            idOrNull(leg.rotation),
            quoted(leg.carrier),
            leg.number,
            quoted(leg.suffix),
            quoted(isoDay(leg.day)),
            quoted(leg.from),
            quoted(leg.to),
            instant(leg.departure),
            instant(leg.arrival),
            leg.departureOffset,
            leg.arrivalOffset,
            idOrNull(leg.type || null),
            quoted(leg.service),
            leg.sequence ?? 1,
            leg.variation ?? 1,
            idOrNull(leg.operator ?? null),
        ].join(', '),
    );
    const sql = `INSERT INTO legs (rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport,
    departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, aircraft_type, service_type,
    leg_sequence, itinerary_variation, operating_carrier)\n  VALUES (${rows.join('),\n    (')})`;
    return { sql, rows: legs.length };
}
