// The forms that take an aircraft out of service with `repair_routing`, and fit unassigned legs with `fit_open_legs`.

import { make } from '../../board/page.js';
import { periodTimes } from '../../board/periods.js';
import { formZone } from '../../board/theme.js';
import { DAY, MINUTE, dayOf, duration } from '../../board/time.js';
import { localInstant } from '../moments.js';
import { periodChange } from '../periods.js';
import { LONGER_TIMEOUT, instant, quoted } from '../statements.js';
import { counted } from '../words.js';
import { openFerry } from './ferry.js';
import { Suggestion, field, fieldRow, readTime, selectInput, timeInput, timeValue } from './fields.js';
import { Form } from './form.js';
import { newPeriod, periodFields } from './period.js';
import { fitPreview, repairPreview } from './repair-preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('../outcomes.js').FerryFlight} FerryFlight */

/** The maximum number of separate periods in which one change fits legs. */
const PERIODS_MAX = 60;

/** The cost of a ferry flight. A repair unassigns at most five legs to avoid one. */
const FERRY_COST = 500;

/** The choices for the longest delay, and the initial one, in minutes. */
const DELAYS = [0, 15, 30, 60, 120, 180, 360, 720];
const DEFAULT_DELAY = 180;

/** Returns the start of the next minute. */
const nextMinute = () => Math.ceil(Date.now() / 60e3) * MINUTE;

/**
 * Returns the SQL for the start of a window. Unless the planner has asked for the past, it excludes the legs that have
 * departed by the time the statement runs.
 * @param {number} from
 * @param {boolean} isPast whether the planner has asked for the past
 */
const windowStart = (from, isPast) => (isPast ? instant(from) : `greatest(${instant(from)}, now())`);

/**
 * Returns the statements that fit unassigned legs onto aircraft. They change only the days around these legs.
 * @param {readonly { departure: number, arrival: number, leg: { type: string } }[]} moves
 */
export function fitting(moves) {
    /** @type {{ from: number, to: number, isPast: boolean }[]} */
    const periods = [];
    for (const { departure, arrival } of [...moves].sort((a, b) => a.departure - b.departure)) {
        // The extra day lets aircraft that have swapped legs return to their own.
        const [from, to] = [Math.floor(departure / DAY) * DAY, Math.ceil(arrival / DAY) * DAY + DAY];
        const last = periods.at(-1);
        if (last && (from <= last.to || periods.length >= PERIODS_MAX)) last.to = Math.max(last.to, to);
        else periods.push({ from, to, isPast: departure < Date.now() * 1000 });
    }
    const [type, ...others] = new Set(moves.map(it => it.leg.type));
    const types = type && !others.length ? `, ARRAY[${quoted(type)}]` : '';
    return [
        LONGER_TIMEOUT,
        ...periods.map(({ from, to, isPast }) => ({
            sql: `CALL fit_open_legs(${windowStart(from, isPast)}, ${instant(to)}${types})`,
        })),
    ];
}

/**
 * Opens the form that adds a maintenance period and repairs its consequences, as one change.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg|undefined} leg
 * @param {import('../actions.js').Context} context
 */
export function openOutOfService(board, changes, leg, context) {
    const period = newPeriod(board, leg, context, DAY);
    if (!period) return;
    // If the period has begun and the planner has not clicked on its start, start it now.
    const [openedAt, now] = [Date.now() * 1000, nextMinute()];
    const hasBegun =
        context.time === undefined && period.start < now && now < Math.max(period.end, leg ? 0 : board.span[1]);
    const times = hasBegun ? { start: now, end: now + DAY } : {};
    const { elements, read } = periodFields(board, { ...period, ...times, description: 'Out of service' });
    const days = selectInput(
        'days',
        [1, 2, 3, 7, 14].map(it => [String(it), `${counted(it, 'day')} after the end`]),
        '2',
    );
    const delay = selectInput(
        'max_delay',
        DELAYS.map(it => [String(it), it ? duration(it) : 'No delays']),
        String(DEFAULT_DELAY),
    );
    const limits = fieldRow(
        field('Longest delay', delay, 'Delays ignore curfews, slots and crews.'),
        field('Repair until', days, 'By then, all aircraft are back on their own legs.'),
    );
    /** @type {FerryFlight|null} */
    let ferry = null;
    /** @param {FerryFlight} chosen */
    const saveAndAdd = chosen => {
        ferry = chosen;
        form.form.requestSubmit();
    };
    const form = new Form(
        board,
        changes,
        'Take out of service',
        [...elements, limits],
        () => {
            ferry = null;
            const entered = read();
            if (typeof entered === 'string') return entered;
            const { registration, airport, start, end } = entered;
            const isPast = start < openedAt;
            // An aircraft needs time to reach the airport of a future check.
            const from = airport && !isPast ? start - DAY : start;
            const window = `${windowStart(from, isPast)}, ${instant(end + Number(days.value) * DAY)}`;
            const scope = `registrations => ARRAY[${quoted(registration)}], ferry_cost => ${FERRY_COST}`;
            const call = { sql: `CALL repair_routing(${window}, max_delay => '${delay.value} minutes', ${scope})` };
            const statements = [LONGER_TIMEOUT, ...periodChange(null, entered).statements, call];
            const onSaved = () => void (ferry && openFerry(board, changes, ferry));
            return {
                title: `${registration} out of service, ${periodTimes(entered)}`,
                statements,
                moves: [],
                period: entered,
                onSaved,
            };
        },
        { isComputed: true, details: (effects, answer) => repairPreview(board, effects, answer, saveAndAdd) },
    );
    form.open();
}

/**
 * Widens a time range to whole days in the time mode.
 * @param {number} from @param {number} to
 */
function wholeDays(from, to) {
    const zone = formZone();
    return [from, to - 1].map((time, later) => localInstant(dayOf(time, zone.offset(time)) + later, 0, zone));
}

/**
 * Counts the unassigned legs outside a window, and returns the window that includes them. Departed legs are included
 * only if the planner has asked for the past.
 * @param {Board} board @param {number} from @param {number} to @param {boolean} isPast
 */
async function readOutside(board, from, to, isPast) {
    const wanted = isPast ? '' : 'FILTER (WHERE departure_time >= now())';
    const [row] = await board.remote.rows(`SELECT count(*), count(*) ${wanted},
        extract(epoch FROM min(departure_time) ${wanted}), extract(epoch FROM max(arrival_time) ${wanted})
        FROM open_legs WHERE departure_time < ${instant(from)} OR departure_time >= ${instant(to)}`);
    const [count, included, first, last] = row.map(Number);
    const [start, end] = wholeDays(first * 1e6, last * 1e6);
    return {
        count,
        departed: count - included,
        from: Math.min(from, isPast ? start : Math.max(start, nextMinute())),
        to: Math.max(to, end),
    };
}

/**
 * Opens the form that assigns the unassigned legs of the selected, linked or visible period. If none is in view, it
 * covers all of them.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs the selected legs, by departure
 * @param {import('../actions.js').Context} [context]
 */
export function openFit(board, changes, legs, context) {
    const { reading, span } = board;
    const linked = context?.period && [context.period.firstDay * DAY, (context.period.lastDay + 1) * DAY];
    const season = linked ?? (reading.countOpen(...span) ? null : reading.poolSeason);
    // The edges are rounded to pixels and may reach into the adjacent days.
    const edge = 2 * board.scale.perPixel;
    const [first, last] = [
        legs[0]?.departure ?? season?.[0] ?? span[0] + edge,
        legs.at(-1)?.arrival ?? season?.[1] ?? span[1] - edge,
    ];
    const [firstDay, initialTo] = wholeDays(first, last);
    // If the period has begun, start it now, so that departed legs keep their aircraft.
    const [openedAt, now] = [Date.now() * 1000, nextMinute()];
    const initialFrom = now > firstDay && now < initialTo ? now : firstDay;
    const [start, end] = [timeInput('start', initialFrom), timeInput('end', initialTo)];
    const hint = make(
        'p',
        { class: 'quiet' },
        'Other legs change aircraft only to make room. None is delayed or unassigned, and no violation is added.',
    );
    const period = fieldRow(field(`Departures from (${formZone().name})`, start), field('Until', end));
    const outside = new Suggestion();
    new Form(
        board,
        changes,
        'Fit unassigned legs',
        [period, outside.element, hint],
        async () => {
            const [from, to] = [readTime(start, initialFrom), readTime(end, initialTo)];
            if (from === null || to === null) return 'Complete the start and the end.';
            if (to <= from) return 'The end must be later than the start.';
            const { count, departed, ...all } = await readOutside(board, from, to, from < openedAt);
            if (from !== readTime(start, initialFrom) || to !== readTime(end, initialTo))
                return 'The period has changed.';
            const past = departed ? ` To include ${counted(departed, 'departed leg')}, enter an earlier start.` : '';
            const text = `${counted(count, 'unassigned leg is', 'unassigned legs are')} outside this period.${past}`;
            if (!count) outside.hide();
            else
                outside.show(
                    text,
                    departed ? 'Include all others' : 'Include all',
                    count > departed
                        ? [
                              [start, timeValue(all.from)],
                              [end, timeValue(all.to)],
                          ]
                        : [],
                );
            const statements = [
                LONGER_TIMEOUT,
                { sql: `CALL fit_open_legs(${windowStart(from, from < openedAt)}, ${instant(to)})` },
            ];
            return { title: `Unassigned legs fitted, ${periodTimes({ start: from, end: to })}`, statements, moves: [] };
        },
        { isComputed: true, details: (effects, answer) => fitPreview(board, effects, answer) },
    ).open();
}
