// Inserts a ferry flight at a station mismatch, or one that a repair needs. The schedule provides its number and its
// aircraft type, and its times unless the repair has chosen them.

import { ApiError } from '../../board/fetch.js';
import { allLines } from '../../board/lines.js';
import { look } from '../../board/theme.js';
import { MINUTE, clock, dayName, dayOf, duration } from '../../board/time.js';
import { report } from '../messages.js';
import { HAS_CLOSURES, hold, instant, quoted } from '../statements.js';
import { addition, minimumGroundTime, openCreate } from './create.js';
import { openEdit } from './edit.js';
import { routeName } from './leg.js';
import { insertLegs, readLegs, withIds } from './stored.js';
import { Stations, offsetAt, shownDay } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('../outcomes.js').FerryFlight} FerryFlight */

/** The step to which times are rounded. */
const STEP = 5 * MINUTE;

/** The service type of a positioning flight. */
const POSITIONING = 'P';

/** Selects the block time of a route and type in seconds, and whether no leg of that type flies the route. */
const BLOCK_TIME = `SELECT extract(epoch FROM ferry_time)::float8, NOT EXISTS (SELECT 1 FROM legs
        WHERE departure_airport IN ($1, $2) AND arrival_airport IN ($1, $2) AND aircraft_type IS NOT DISTINCT FROM $3)
    FROM ferry_time($1::text, $2::text, $3::text)`;

/** Selects the lowest flight number from 9001 that a carrier does not use on a day. */
const FREE_NUMBER = `SELECT min(number) FROM generate_series(9001, 9999) number WHERE number NOT IN (
    SELECT flight_number FROM legs WHERE carrier = $1 AND flight_number > 9000 AND day_of_origin = date '1970-01-01' + $2::int)`;

/**
 * Selects the closures that a flight breaks, each with its hours and the seconds until it opens. A ban has neither, and
 * comes first. The parameters are the airport and the Unix time of both movements, the type and the registration.
 */
const BROKEN_CLOSURES = `SELECT code, left(closes::text, 5) || '–' || left(opens::text, 5),
        extract(epoch FROM opens - clock::interval)::float8
    FROM (SELECT m.code, c.closes::time, c.opens::time,
            (to_timestamp(m.moment) AT TIME ZONE coalesce(a.time_zone, k.time_zone))::time AS clock
        FROM (VALUES ($1::text, $2::float8), ($3::text, $4::float8)) m (code, moment)
        JOIN public.planning_closures c ON upper(trim(c.airport)) = m.code
        LEFT JOIN airports a ON a.code = m.code LEFT JOIN known_airports k ON k.code = m.code
        WHERE coalesce(upper(trim(c.aircraft_type)) = upper($5), true)
            AND coalesce(upper(trim(c.registration)) = upper($6), true)) closures
    WHERE coalesce(clock - closes::interval <> time '00:00' AND clock - closes::interval < opens - closes::interval, true)
    ORDER BY 3 DESC`;

/** The maximum number of departures that are checked. Several curfews can close a route all day. */
const ATTEMPTS_MAX = 6;

/**
 * Returns the first departure up to `latest` that avoids the curfews, or else the flight's own. The notice names the
 * closure that the flight waits for or breaks, and is empty without one.
 * @param {Board} board
 * @param {Record<'from'|'to'|'type'|'registration', string> & Record<'departure'|'block'|'latest', number>} flight
 */
async function avoidClosures(board, { from, to, type, registration, departure, block, latest }) {
    if (!(await board.remote.rows(HAS_CLOSURES)).length) return { departure, notice: '' };

    let [time, curfew] = [departure, ''];
    try {
        for (let attempt = 0; attempt < ATTEMPTS_MAX && time <= Math.max(departure, latest); attempt++) {
            const movements = [from, time / 1e6, to, (time + block) / 1e6];
            const [broken] = await board.remote.rows(BROKEN_CLOSURES, [...movements, type, registration]);
            if (!broken) return { departure: time, notice: curfew && `The proposed times avoid ${curfew}.` };

            const [station, hours, seconds] = broken;
            if (!hours) return { departure, notice: `The aircraft is banned from ${station}.` };
            if (!seconds) return { departure, notice: `${station} has a curfew, but no time zone to check it.` };
            curfew ||= `the curfew of ${station} (${hours} local)`;
            time += Math.round(Number(seconds) * 1e6);
        }
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        return { departure, notice: `Closures were not checked: ${error.message}.` };
    }
    return { departure, notice: `The proposed times break ${curfew}, and the flight has no time to wait.` };
}

/**
 * Returns the lowest free number for a ferry flight.
 * @param {Board} board @param {string} carrier @param {number} day
 */
async function freeNumber(board, carrier, day) {
    const [row] = await board.remote.rows(FREE_NUMBER, [carrier, day]);
    return Number(row?.[0] ?? 9999);
}

/**
 * Plans the ferry flight between two legs. It departs after the minimum ground time and any curfew. It fits if the next
 * leg keeps its minimum ground time too.
 * @param {Board} board
 * @param {import('../../board/lines.js').Line|null} line
 * @param {Leg} before
 * @param {Leg} next
 */
async function plan(board, line, before, next) {
    const [from, to] = [before.to, next.from];
    /** @param {string} code */
    const minimumAt = code =>
        minimumGroundTime(board, line, { to: code, type: code === from ? before.type : (line?.type ?? before.type) });
    const [row = []] = await board.remote.rows(BLOCK_TIME, [from, to, (line?.type ?? before.type) || null]);
    // The block time is 0 if the database has no estimate.
    const [block, isEstimate] = [Number(row[0] ?? 0) * 1e6, row[1] === 't'];
    const [earliest, latest] = [before.arrival + minimumAt(from), next.departure - block - minimumAt(to)];
    const slack = latest - earliest;
    const { departure, notice: closureNotice } = await avoidClosures(board, {
        from,
        to,
        type: line?.type ?? before.type ?? '',
        registration: line?.registration ?? '',
        departure: Math.min(Math.ceil(earliest / STEP) * STEP, earliest + Math.max(0, slack)),
        block,
        latest,
    });

    const stations = new Stations(board);
    const [departureOffset, arrivalOffset] = [
        offsetAt(stations.of(from, before), departure),
        offsetAt(stations.of(to, next), departure + block),
    ];
    const day = dayOf(departure, departureOffset);
    const leg = {
        rotation: before.rotation,
        carrier: before.carrier,
        number: await freeNumber(board, before.carrier, day),
        suffix: '',
        day,
        from,
        to,
        departure,
        arrival: departure + block,
        departureOffset,
        arrivalOffset,
        type: line?.type ?? before.type,
        service: POSITIONING,
    };
    return { leg, isEstimate, fits: slack >= 0, closureNotice };
}

/** @param {string} block */
const estimateNotice = block => `No flight of this type has this route. The block time of ${block} is an estimate.`;

/**
 * Returns the time in which an aircraft is free for a ferry flight, or null if it has none with a start.
 * @param {FerryFlight} flight
 */
export function freeTimeOf({ free }) {
    const [start, end] = (free ?? []).map(time => Date.parse(time) * 1000);
    return start === undefined || Number.isNaN(start) ? null : { start, end: end || Infinity };
}

/**
 * Opens the form for a ferry flight that a saved repair needs.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {FerryFlight} flight
 */
export async function openFerry(board, changes, flight) {
    const { registration, from, to, times, estimated } = flight;
    const [departure, arrival] = times.map(time => Date.parse(time) * 1000);
    if (!Number.isFinite(departure)) return;
    try {
        // The nearest leg provides the carrier. An aircraft without legs takes it from any other.
        const [near] = await readLegs(
            board,
            `id = coalesce((SELECT id FROM airplane_legs WHERE registration = ${quoted(registration)}
            ORDER BY abs(extract(epoch FROM departure_time - ${instant(departure)}::timestamptz)) LIMIT 1), (SELECT id FROM legs LIMIT 1))`,
        );
        const line = allLines(board.schedule).find(it => it.registration === registration) ?? null;
        const [carrier, type] = [near?.carrier ?? '', line?.type ?? ''];
        const day = dayOf(departure, offsetAt(new Stations(board).of(from), departure));
        const number = await freeNumber(board, carrier, day);

        // The form determines the UTC offsets, and asks for a missing time zone.
        const designator = { carrier, number, suffix: '', day, from };
        const leg = { ...designator, rotation: null, to, departure, arrival, type, service: POSITIONING };
        const notice = estimated ? estimateNotice(duration((arrival - departure) / MINUTE)) : '';
        openCreate(board, changes, { title: 'Insert ferry flight', leg, line, notice });
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        board.fail(error);
    }
}

/**
 * The legs after which a ferry flight is being inserted. A second request would fail, and hide the first one's outcome.
 * @type {Set<string>}
 */
const inserting = new Set();

/**
 * Inserts a ferry flight after a leg. If the flight does not fit, opens the form, which offers to delay the next leg.
 * A closure opens the form too.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {string} id the leg that arrives at the wrong station
 * @param {boolean} asks whether to open the form in any case
 */
export async function insertFerry(board, changes, id, asks) {
    if (inserting.has(id)) return;
    inserting.add(id);
    try {
        const [violation] = await board.remote.rows('SELECT next_leg_id FROM continuity_violations WHERE leg_id = $1', [
            id,
        ]);
        const legs = violation?.[0] ? await readLegs(board, withIds([id, violation[0]])) : [];
        const [before, next] = legs;
        if (!before || !next) return report(board, 'warning', 'There is no station mismatch after this leg.');
        const line = board.lineOf(before);
        const { leg, isEstimate, fits, closureNotice } = await plan(board, line, before, next);
        const block = duration((leg.arrival - leg.departure) / MINUTE);
        const form = { title: 'Insert ferry flight', line, rotation: before.rotation, next };
        const { arrival, ...untimed } = leg;
        if (arrival === leg.departure) {
            const notice = 'The block time of this route is unknown. Enter the STA.';
            return void openCreate(board, changes, { ...form, leg: untimed, notice });
        }
        if (asks || !fits || closureNotice) {
            const gap = duration((next.departure - before.arrival) / MINUTE);
            const notice = !fits
                ? `The ferry flight takes ${isEstimate ? 'about ' : ''}${block} plus ground times, but the next leg departs ${gap} after the arrival.`
                : isEstimate
                  ? estimateNotice(block)
                  : '';
            openCreate(board, changes, { ...form, leg, notice: `${closureNotice} ${notice}`.trim() });
            return;
        }
        const [std, sta] = look.isLocal
            ? [clock(leg.departure, leg.departureOffset), clock(leg.arrival, leg.arrivalOffset)]
            : [clock(leg.departure), clock(leg.arrival)];
        const times = `${dayName(shownDay(leg))} ${std}–${sta} ${look.isLocal ? 'local' : 'UTC'}${isEstimate ? ' (estimated)' : ''}`;
        const change = addition(board, `Ferry flight ${routeName(leg)} added on ${times}`, [
            hold(before),
            hold(next),
            insertLegs([leg]),
        ]);
        /** @param {import('../changes.js').Answer} answer */
        const edit = ({ effects }) =>
            void openEdit(
                board,
                changes,
                (effects?.legs ?? []).flatMap(it => board.leg(it.id) ?? []),
            );
        await changes.make({ ...change, actions: [{ name: 'Edit', run: edit }] });
    } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        board.fail(error);
    } finally {
        inserting.delete(id);
    }
}
