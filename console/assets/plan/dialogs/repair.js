// The form that takes an aircraft out of service with `repair_routing`, and the calls of `fit_open_legs` for other forms.

import { make } from '../../board/page.js';
import { periodTimes } from '../../board/periods.js';
import { DAY, MINUTE, duration } from '../../board/time.js';
import { periodChange } from '../periods.js';
import { FERRY_COST, LONGER_TIMEOUT, instant, quoted } from '../statements.js';
import { counted } from '../words.js';
import { openFerry } from './ferry.js';
import { field, fieldRow, selectInput, tick } from './fields.js';
import { Form } from './form.js';
import { newPeriod, periodFields } from './period.js';
import { repairHints, repairPreview } from './repair-preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('../outcomes.js').FerryFlight} FerryFlight */

/** The maximum number of separate periods in which one change fits legs. */
const PERIODS_MAX = 60;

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
 * Returns the part of a window whose legs can change, by the same rule.
 * @param {number} from @param {number} to @param {boolean} isPast @param {string[]} types
 */
const plannedPart = (from, to, isPast, types) => ({
    from: isPast ? from : Math.max(from, Date.now() * 1000),
    to,
    types,
});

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
    const types = type && !others.length ? [type] : [];
    return [
        LONGER_TIMEOUT,
        ...periods.map(({ from, to, isPast }) => ({
            sql: `CALL fit_open_legs(${windowStart(from, isPast)}, ${instant(to)}${types.length ? `, ARRAY[${quoted(type)}]` : ''})`,
            plans: plannedPart(from, to, isPast, types),
        })),
    ];
}

/**
 * Creates a checkbox for each aircraft type. `read` hides that of an aircraft's own type, and returns that type with
 * the selected ones, and all types that can be selected.
 * @param {Board} board
 */
function typeChoices({ airplanes }) {
    const types = [...new Set([...airplanes.values()].flatMap(it => it.type ?? []))].sort();
    const ticks = types.map(value => tick(`Also use aircraft of type ${value}`, false, { name: 'type', value }));

    /** @param {string} registration */
    const read = registration => {
        const own = airplanes.get(registration)?.type;
        for (const { input, label } of ticks) label.hidden = !own || input.value === own;
        const others = ticks.filter(it => !it.label.hidden);
        const chosen = others.filter(it => it.input.checked).map(it => it.input.value);
        return own ? { chosen: [own, ...chosen], all: types } : { chosen: [], all: [] };
    };
    return { element: make('div', {}, ...ticks.map(it => it.label)), read };
}

/** @param {number} legs */
const typeHint = legs => [
    `Aircraft of another type may fly the unassigned legs. Select it above, and up to ${counted(legs, 'more leg')} would fly.`,
];

/**
 * Shows the aircraft without legs in view until the next form closes.
 * @param {Board} board
 */
function showSpares(board) {
    if (board.rows.isOpen) return;
    board.unfold();
    board.addEventListener('form-closed', () => board.unfold(), { once: true });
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
        field('Longest delay', delay, 'Delays obey closures, but ignore slots and crews.'),
        field('Repair until', days, 'By then, all aircraft are back on their own legs.'),
    );
    const types = typeChoices(board);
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
        [...elements, limits, types.element],
        () => {
            ferry = null;
            const entered = read();
            if (typeof entered === 'string') return entered;
            const { registration, airport, start, end } = entered;
            const isPast = start < openedAt;
            // An aircraft needs time to reach the airport of a future check.
            const from = airport && !isPast ? start - DAY : start;
            const to = end + Number(days.value) * DAY;
            const window = `${windowStart(from, isPast)}, ${instant(to)}`;
            const { chosen, all } = types.read(registration);
            const scope = `registrations => ARRAY[${quoted(registration)}], ferry_cost => ${FERRY_COST}`;
            /** @param {string[]} fleet */
            const statementsFor = fleet => {
                const pool = fleet.length > 1 ? `, aircraft_types => ARRAY[${fleet.map(quoted)}]` : '';
                const sql = `CALL repair_routing(${window}, max_delay => '${delay.value} minutes', ${scope}${pool})`;
                const plans = plannedPart(from, to, isPast, fleet);
                return [LONGER_TIMEOUT, ...periodChange(null, entered).statements, { sql, plans }];
            };
            const onSaved = () => void (ferry && openFerry(board, changes, ferry));
            return {
                title: `${registration} out of service, ${periodTimes(entered)}`,
                statements: statementsFor(chosen),
                alternatives: chosen.length < all.length ? [{ statements: statementsFor(all), hint: typeHint }] : [],
                moves: [],
                period: entered,
                onSaved,
            };
        },
        {
            isComputed: true,
            hints: repairHints,
            details: (effects, answer) => repairPreview(board, effects, answer, saveAndAdd),
        },
    );
    showSpares(board);
    form.open();
}
