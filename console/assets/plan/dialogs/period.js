// The form that adds, edits and deletes a maintenance period.

import { BASE } from '../../board/early.js';
import { button } from '../../board/page.js';
import { periodTimes, periodTitle } from '../../board/periods.js';
import { formZone } from '../../board/theme.js';
import { HOUR } from '../../board/time.js';
import { report } from '../messages.js';
import { periodChange } from '../periods.js';
import { newId } from '../statements.js';
import { field, fieldRow, readTime, selectInput, textInput, timeInput } from './fields.js';
import { Form } from './form.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../../board/periods.js').Period} Period */
/** @typedef {import('../changes.js').Changes} Changes */

/**
 * Rounds a time to the hour, but keeps it between the aircraft's previous arrival and next departure.
 * @param {Board} board @param {import('../../board/lines.js').Line|null|undefined} line @param {number} time
 */
function roundedStart(board, line, time) {
    const legs = line ? board.legsOf(line, time - HOUR, time + HOUR) : [];
    const arrivals = legs.map(it => it.arrival).filter(it => it <= time);
    const departures = legs.map(it => it.departure).filter(it => it >= time);
    return Math.max(...arrivals, Math.min(Math.round(time / HOUR) * HOUR, ...departures));
}

/**
 * Returns a new period at the place of a click, or else at the selected leg. Reports an empty fleet and returns null.
 * @param {Board} board
 * @param {import('../rules.js').Leg|undefined} leg
 * @param {import('../actions.js').Context} context
 * @param {number} length
 * @returns {Period|null}
 */
export function newPeriod(board, leg, { line, time }, length) {
    const registration = (line ?? (leg && board.lineOf(leg)))?.registration ?? [...board.airplanes.keys()][0];
    if (!registration) {
        report(board, 'warning', 'The fleet has no aircraft yet.', [
            { name: 'Open Fleet', run: () => location.assign(`${BASE}/data/airplanes`) },
        ]);
        return null;
    }
    const start = time === undefined && leg ? leg.departure : roundedStart(board, line, time ?? board.span[0] + HOUR);
    return { registration, id: newId(), airport: null, start, end: start + length, description: null, revision: 1 };
}

/**
 * Creates the fields of a period. `read` returns the entered period, or a prompt if the input is incomplete.
 * @param {Board} board
 * @param {Period} period
 */
export function periodFields(board, period) {
    const names = [...board.airplanes].map(
        ([name, { type }]) => /** @type {const} */ ([name, `${name} · ${type ?? 'no type'}`]),
    );
    const aircraft = selectInput('aircraft', names, period.registration);
    const [start, end] = [timeInput('start', period.start), timeInput('end', period.end)];
    const airport = textInput('airport', period.airport ?? '', { class: 'code', maxlength: '3', placeholder: 'Any' });
    const description = textInput('description', period.description ?? '');
    return {
        elements: [
            fieldRow(
                field('Aircraft', aircraft),
                field(`Start (${formZone().name})`, start),
                field(`End (${formZone().name})`, end),
            ),
            fieldRow(field('Airport (optional)', airport), field('Description (optional)', description)),
        ],
        /** @returns {Period|string} */
        read() {
            const [from, to] = [readTime(start, period.start), readTime(end, period.end)];
            const code = airport.value.trim().toUpperCase();
            if (from === null || to === null) return 'Complete the start and the end.';
            if (to <= from) return 'The end must be later than the start.';
            if (!/^(?:[A-Z0-9]{3})?$/.test(code)) return 'An airport code has three letters.';
            return {
                ...period,
                registration: aircraft.value,
                start: from,
                end: to,
                airport: code || null,
                description: description.value.trim() || null,
            };
        },
    };
}

/**
 * Returns the change of a period. If another user has changed it since the form opened, only the edited fields apply.
 * @param {Board} board @param {Period|null} before @param {Period} after
 */
function rebased(board, before, after) {
    const current = [...board.schedule.periods.values()].flat().find(it => it.id === before?.id);
    if (!before || !current || JSON.stringify(current) === JSON.stringify(before)) return periodChange(before, after);

    const initial = new Map(Object.entries(before));
    const edited = Object.entries(after).filter(([name, value]) => initial.get(name) !== value);
    const state = [current.registration, periodTitle(current), periodTimes(current)].join(', ');
    return {
        ...periodChange(current, { ...current, ...Object.fromEntries(edited) }),
        warning: `Another user has changed this period to: ${state}. Only the fields that you have edited are saved.`,
    };
}

/**
 * Opens the form for `context.maintenance`, or for a new period.
 * @param {Board} board
 * @param {Changes} changes
 * @param {import('../rules.js').Leg|undefined} leg
 * @param {import('../actions.js').Context} context
 */
export function openPeriod(board, changes, leg, context) {
    const before = context.maintenance ?? null;
    const period = before ?? newPeriod(board, leg, context, 6 * HOUR);
    if (!period) return;
    const { elements, read } = periodFields(board, period);
    const remove = button('Delete period', () => {
        form.close();
        void changes.make(periodChange(before, null));
    });
    remove.className = 'danger';
    const form = new Form(board, changes, before ? 'Maintenance period' : 'New maintenance period', elements, () => {
        const after = read();
        if (typeof after === 'string') return after;
        return before && JSON.stringify(after) === JSON.stringify(before)
            ? 'Change a field, or delete the period.'
            : rebased(board, before, after);
    });
    if (before) form.save.parentElement?.prepend(remove);
    form.open();
}
