// Reads the next departure of each arriving aircraft, for a station's sheet. It can be weeks after the loaded legs.

import { look } from './theme.js';
import { HOUR, MINUTE, clock, dayOf, duration, zoneAt } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ flight: string, from: string, to: string, departure: number, departureOffset: number }} NextLeg */
/** @typedef {{ fields: string[], isNightStop: boolean }} Turn The fields fit the columns of the arrival. */
/** @typedef {(arrival: Leg, registration: string|null) => Turn|null} Turns */

/** A night stop includes this local time, and has this least length. The report "Arrivals and departures" agrees. */
const NIGHT = 3 * HOUR;
const NIGHT_STOP_MIN = 3 * HOUR;

/** The maximum number of arrivals in one request. */
const ARRIVALS_MAX = 2000;

const NEXT_LEGS = `SELECT leg_id, registration, carrier || flight_number || suffix, departure_airport, arrival_airport,
        extract(epoch FROM departure_time)::float8, departure_utc_offset
    FROM ground_times JOIN legs ON id = next_leg_id WHERE leg_id = ANY ($1::uuid[])`;

export const TURNS_KEY = '› next departure of the arriving aircraft, with its ground time · NS: night stop';

/**
 * @param {Leg} leg @param {NextLeg} next
 * @returns {Turn}
 */
function turnOf(leg, { flight, from, to, departure, departureOffset }) {
    const zone = zoneAt(look.airports, from);
    const offset = zone?.offset(departure) ?? departureOffset;
    const fields = [clock(departure, look.isLocal ? offset : 0), flight, to];
    if (from !== leg.to) return { fields: [...fields, `ex ${from}`], isNightStop: false };

    const ground = departure - leg.arrival;
    const arrivalDay = dayOf(leg.arrival - NIGHT, zone?.offset(leg.arrival) ?? leg.arrivalOffset);
    const isNightStop = ground >= NIGHT_STOP_MIN && dayOf(departure - NIGHT, offset) > arrivalDay;
    return { fields: [...fields, duration(ground / MINUTE) + (isNightStop ? ' NS' : '')], isNightStop };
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
            const [id, registration, flight, from, to, seconds, offset] = row.map(it => it ?? '');
            const departure = Math.round(Number(seconds) * 1e6);
            found.set(`${id} ${registration}`, { flight, from, to, departure, departureOffset: Number(offset) });
        }
    }

    return (leg, registration) => {
        const next = found.get(`${leg.id} ${registration ?? ''}`);
        return next ? turnOf(leg, next) : null;
    };
}
