// The forms that run `repair_routing`: taking an aircraft out of service, and fitting unassigned legs into rotations.

import { make } from '../../board/page.js';
import { periodTimes } from '../../board/periods.js';
import { formZone } from '../../board/theme.js';
import { DAY, HOUR, MINUTE } from '../../board/time.js';
import { linesOf, outcomesOf } from '../outcomes.js';
import { periodChange } from '../periods.js';
import { LONGER_TIMEOUT, instant, quoted } from '../statements.js';
import { counted, worded } from '../words.js';
import { field, fieldRow, readTime, selectInput, timeInput } from './fields.js';
import { Form } from './form.js';
import { newPeriod, periodFields } from './period.js';
import { changesOf, table } from './preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */

/** The limit of `repair_routing` for a fleet's airplanes times its legs in the window. */
const SIZE_MAX = 250_000;

/** The unit of time in which a period is split into windows. */
const SLOT = 3 * HOUR;

/** Returns for each slot the greatest product of a fleet's airplanes and its legs that depart in the slot. */
const SIZES = `SELECT slot, max(legs * airplanes) FROM (
        SELECT floor(extract(epoch FROM l.departure_time - $1::timestamptz) / ${SLOT / 1e6})::int8 AS slot, count(*) AS legs,
            coalesce(CASE WHEN l.rotation_id IS NULL THEN l.aircraft_type ELSE p.aircraft_type END, '') AS fleet
        FROM legs l LEFT JOIN airplane_rotations r ON r.rotation_id = l.rotation_id LEFT JOIN airplanes p ON p.registration = r.registration
        WHERE l.departure_time >= $1::timestamptz AND l.departure_time < $2::timestamptz GROUP BY 1, 3) slots
    JOIN (SELECT coalesce(aircraft_type, '') AS fleet, count(*) AS airplanes FROM airplanes GROUP BY 1) fleets USING (fleet)
    GROUP BY 1 ORDER BY 1`;

/** The maximum number of separate periods in which one change fits legs. */
const PERIODS_MAX = 60;

/** The longest period of a repair. It keeps the slots within the rows of one response. */
const PERIOD_MAX = 1000 * DAY;

/**
 * Splits a period into windows within the solver's limit. Consecutive windows overlap by up to a day, so that a round
 * trip at their boundary lies wholly in one of them.
 * @param {[number, number]} period
 * @param {[number, number][]} sizes the start and the size of each slot with legs, in order
 * @returns {[number, number][]}
 */
function windowsOf([from, to], sizes) {
    /** @type {[number, number][]} */
    const windows = [];
    let [first, size] = [0, 0];
    const startOf = () => (windows.length ? sizes[first]?.[0] ?? from : from);
    sizes.forEach(([time, more], at) => {
        if (size > 0 && size + more > SIZE_MAX) {
            windows.push([startOf(), time]);
            for (; first < at && (size + more > SIZE_MAX / 2 || (sizes[first]?.[0] ?? 0) < time - DAY); first++) size -= sizes[first]?.[1] ?? 0;
        }
        size += more;
    });
    return [...windows, [startOf(), to]];
}

/**
 * Returns the calls that repair a period.
 * @param {Board} board
 * @param {[number, number]} period
 * @param {string|null} type the only aircraft type to repair
 */
async function repairs(board, period, type) {
    const rows = await board.remote.rows(SIZES, period.map(it => instant(it).slice(1, -1)));
    const windows = windowsOf(period, rows.map(([slot, size]) => [period[0] + Number(slot) * SLOT, Number(size)]));
    const types = type ? `, ARRAY[${quoted(type)}]` : '';
    return windows.map(([from, to]) => ({ sql: `CALL repair_routing(${instant(from)}, ${instant(to)}${types})` }));
}

/**
 * Returns the statements that fit unassigned legs onto aircraft. They repair only the days around these legs.
 * @param {Board} board
 * @param {readonly { departure: number, arrival: number, leg: { type: string } }[]} moves
 */
export async function fitting(board, moves) {
    /** @type {[number, number][]} */
    const periods = [];
    for (const { departure, arrival } of [...moves].sort((a, b) => a.departure - b.departure)) {
        // The extra day lets aircraft that have swapped legs return to their own.
        const [from, to] = [Math.floor(departure / DAY) * DAY, Math.ceil(arrival / DAY) * DAY + DAY];
        const last = periods.at(-1);
        if (last && (from <= last[1] || periods.length >= PERIODS_MAX)) last[1] = Math.max(last[1], to);
        else periods.push([from, to]);
    }
    const types = new Set(moves.map(it => it.leg.type));
    const calls = [];
    for (const period of periods) calls.push(...await repairs(board, period, (types.size === 1 && [...types][0]) || null));
    return [LONGER_TIMEOUT, ...calls];
}

/**
 * Returns the procedure's own account of a repair, and the table of the changed legs.
 * @param {Board} board
 * @param {import('../effects.js').Effects} effects
 * @param {import('../changes.js').Answer} answer
 */
function resultOf(board, effects, { notices }) {
    const calls = outcomesOf(notices, 'repair');
    /** @param {string} title @param {(call: import('../outcomes.js').Outcomes['repair']) => string[]} lines */
    const list = (title, lines) => {
        const rows = [...new Set(calls.flatMap(lines))].map(it => [make('span', { class: 'wraps' }, worded(it))]);
        return rows.length ? [table(title, [title], rows)] : [];
    };
    const totals = calls.map(({ moved, opened, assigned, remaining, still_open }, at) => {
        const label = calls.length > 1 ? `Window ${at + 1} of ${calls.length}: ` : '';
        const legs = `${counted(moved, 'leg')} moved, ${opened.count.toLocaleString('en')} unassigned, ${assigned.toLocaleString('en')} assigned`;
        const left = still_open ? `; no place for ${counted(still_open, 'leg')}` : '';
        return make('p', {}, `${label}${legs}; ${counted(remaining.count, 'violation remains', 'violations remain')}${left}`);
    });
    return [
        ...totals,
        ...list('Legs that become unassigned', it => linesOf(it.opened, leg => `leg ${leg}`)),
        ...list('Remaining violations', it => linesOf(it.remaining, violation => violation)),
        ...list('Notes', it => [
            ...it.unknown_types.map(type => `no aircraft has type ${type}`),
            ...it.skipped_airplanes.map(registration => `skipped: aircraft ${registration} has overlapping or shared rotations`),
        ]),
        ...changesOf(board, effects),
    ];
}

/**
 * Opens the form that adds a maintenance period and repairs the routing around it, as one change.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg|undefined} leg
 * @param {import('../actions.js').Context} context
 */
export function openOutOfService(board, changes, leg, context) {
    const period = newPeriod(board, leg, context, DAY);
    if (!period) return;
    const { elements, read } = periodFields(board, { ...period, description: 'Out of service' });
    const choices = [1, 2, 3, 7, 14].map(days => /** @type {const} */ ([String(days), `${counted(days, 'day')} after the end`]));
    const days = selectInput('days', choices, '2');
    const fields = [...elements, field('Repair until', days, 'By then, every aircraft must be back on its own legs.'),
        make('p', { class: 'quiet' }, 'The repair also ends the other violations of this aircraft type in that time, if necessary by unassigning legs.')];
    new Form(board, changes, 'Take out of service', fields, async () => {
        const entered = read();
        if (typeof entered === 'string') return entered;
        const { registration, start, end } = entered;
        if (end - start > PERIOD_MAX) return 'The period is too long to repair.';
        const calls = await repairs(board, [start, end + Number(days.value) * DAY], board.airplanes.get(registration)?.type ?? null);
        const statements = [LONGER_TIMEOUT, ...periodChange(null, entered).statements, ...calls];
        return { title: `${registration} out of service, ${periodTimes(entered)}`, statements, moves: [], isLong: true };
    }, { details: (effects, answer) => resultOf(board, effects, answer) }).open();
}

/**
 * Opens the form that assigns the unassigned legs of the selected or visible period.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs the selected legs, by departure
 */
export function openFit(board, changes, legs) {
    const [first, last] = [legs[0]?.departure ?? board.span[0] + 2 * board.scale.perPixel, legs.at(-1)?.arrival ?? board.span[1]];
    const [firstDay, initialTo] = [Math.floor(first / DAY) * DAY, Math.ceil(last / DAY) * DAY];
    // If the period has begun, start it now, so that departed legs keep their aircraft.
    const now = Math.ceil(Date.now() / 60e3) * MINUTE;
    const initialFrom = now > firstDay && now < initialTo ? now : firstDay;
    const [start, end] = [timeInput('start', initialFrom), timeInput('end', initialTo)];
    const hint = make('p', { class: 'quiet' }, 'Other legs change aircraft only to make room or to end a violation.');
    const period = fieldRow(field(`Departures from (${formZone().name})`, start), field('Until', end));
    new Form(board, changes, 'Fit unassigned legs', [period, hint], async () => {
        const [from, to] = [readTime(start, initialFrom), readTime(end, initialTo)];
        if (from === null || to === null) return 'Complete the start and the end.';
        if (to <= from) return 'The end must be later than the start.';
        if (to - from > PERIOD_MAX) return 'The period is too long to repair.';
        const statements = [LONGER_TIMEOUT, ...await repairs(board, [from, to], null)];
        return { title: `Unassigned legs fitted, ${periodTimes({ start: from, end: to })}`, statements, moves: [], isLong: true };
    }, { details: (effects, answer) => resultOf(board, effects, answer) }).open();
}
