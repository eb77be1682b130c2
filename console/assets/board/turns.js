// Reads the next departure of each arriving aircraft, for a station's sheet. It can be weeks after the loaded legs.

import { offsetsOf } from './labels.js';
import { look } from './theme.js';
import { HOUR, MINUTE, clock, dayOf, duration, zoneAt } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ id: string, flight: string, from: string, to: string, departure: number, departureOffset: number }} NextLeg */
/** @typedef {{ next: string, fields: string[] }} Turn The next leg's id, and the ground time, STD, flight and destination. */
/** @typedef {(arrival: Leg, registration: string|null) => Turn|null} Turns */

/** A night stop includes this local time, and has this least length. The report "Arrivals and departures" agrees. */
const NIGHT = 3 * HOUR;
const NIGHT_STOP_MIN = 3 * HOUR;

/** The maximum number of arrivals in one request. */
const ARRIVALS_MAX = 2000;

const NEXT_LEGS = `SELECT leg_id, registration, carrier || flight_number || suffix, departure_airport, arrival_airport,
        extract(epoch FROM departure_time)::float8, departure_utc_offset, id
    FROM ground_times JOIN legs ON id = next_leg_id WHERE leg_id = ANY ($1::uuid[])`;

/**
 * @param {Leg} leg @param {NextLeg} next
 * @returns {Turn}
 */
function turnOf(leg, { id, flight, from, to, departure, departureOffset }) {
    const zone = zoneAt(look.airports, from);
    const offset = zone?.offset(departure) ?? departureOffset;
    const shown = look.isLocal ? offset : 0;
    const later = dayOf(departure, shown) - dayOf(leg.arrival, offsetsOf(leg, look)[1]);
    const fields = [clock(departure, shown) + (later > 0 ? ` +${later}` : ''), flight, to];
    if (from !== leg.to) return { next: id, fields: [`ex ${from}`, ...fields] };

    const ground = departure - leg.arrival;
    const arrivalDay = dayOf(leg.arrival - NIGHT, zone?.offset(leg.arrival) ?? leg.arrivalOffset);
    const isNightStop = ground >= NIGHT_STOP_MIN && dayOf(departure - NIGHT, offset) > arrivalDay;
    return { next: id, fields: [duration(ground / MINUTE) + (isNightStop ? ' NS' : ''), ...fields] };
}

/**
 * @param {import('./board.js').Board} board @param {Leg[]} arrivals
 * @returns {Promise<Turns>}
 */
export async function readTurns(board, arrivals) {
    /** @type {Map<string, NextLeg>} */
    const found = new Map();
    for (let at = 0; at < arrivals.length; at += ARRIVALS_MAX) {
        const ids = arrivals.slice(at, at + ARRIVALS_MAX).map(it => it.id);
        for (const row of await board.remote.rows(NEXT_LEGS, [ids])) {
            const [id, registration, flight, from, to, seconds, offset, next] = row.map(it => it ?? '');
            const departure = Math.round(Number(seconds) * 1e6);
            const departureOffset = Number(offset);
            found.set(`${id} ${registration}`, { id: next, flight, from, to, departure, departureOffset });
        }
    }

    return (leg, registration) => {
        const next = found.get(`${leg.id} ${registration ?? ''}`);
        return next ? turnOf(leg, next) : null;
    };
}
