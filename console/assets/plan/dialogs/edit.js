// Forms that edit the selected legs or their series. They write only the fields that the user has changed.

import { clock, dayName, isoDay } from '../../board/time.js';
import { assignmentsOf, hold, idOrNull, place, quoted } from '../statements.js';
import { counted } from '../words.js';
import { OperatingDays } from './days.js';
import { dateInput, field, fieldRow, readDay, textInput } from './fields.js';
import { Form } from './form.js';
import { LegFields, codeOf, selectionName, serviceInput, typePrompt } from './leg.js';
import { Overlaps } from './overlaps.js';
import { NO_LEGS, Scope } from './series.js';
import { withIds } from './stored.js';
import { offsetAt, shownDay } from './timing.js';
import { ZoneFields } from './zone-fields.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./stored.js').StoredLeg} StoredLeg */
/** @typedef {Partial<Pick<StoredLeg, keyof typeof COLUMNS>>} Edited */

/** The column and the display name of each field besides the times. */
const COLUMNS = /** @type {const} */ ({
    carrier: ['carrier', 'airline'],
    number: ['flight_number', 'flight number'],
    suffix: ['suffix', 'suffix'],
    from: ['departure_airport', 'origin'],
    to: ['arrival_airport', 'destination'],
    type: ['aircraft_type', 'aircraft type'],
    service: ['service_type', 'service type'],
    sequence: ['leg_sequence', 'leg number'],
    day: ['day_of_origin', 'date'],
});

/** @param {Edited} edited */
const namesOf = edited => /** @type {(keyof typeof COLUMNS)[]} */ (Object.keys(edited));

/** @type {(name: keyof typeof COLUMNS, value: string|number|undefined) => string|number} */
const literal = (name, value = '') =>
    name === 'day'
        ? quoted(isoDay(Number(value)))
        : typeof value === 'number'
          ? value
          : idOrNull(name === 'type' ? value || null : value);

/**
 * Returns the statements that set fields of legs, if these fields still have the values that the preview showed.
 * @param {readonly StoredLeg[]} legs
 * @param {Edited} edited
 * @param {string[]} [more] further assignments
 */
function update(legs, edited, more = []) {
    const names = namesOf(edited);
    /** @type {Map<string, string[]>} */
    const seen = new Map();
    for (const leg of names.length ? legs : []) {
        const values = names
            .map(name => `${COLUMNS[name][0]} IS NOT DISTINCT FROM ${literal(name, leg[name])}`)
            .join(' AND ');
        if (seen.get(values)?.push(leg.id) === undefined) seen.set(values, [leg.id]);
    }
    const set = [...names.map(name => `${COLUMNS[name][0]} = ${literal(name, edited[name])}`), ...more].join(', ');
    return [...seen].map(([values, ids]) => ({
        sql: `UPDATE legs SET ${set}\n  WHERE ${values} AND ${withIds(ids)}`,
        rows: ids.length,
    }));
}

/**
 * Describes the edited fields that another user has also changed since the form opened.
 * @param {readonly (Leg & { initial: Leg })[]} legs @param {Edited} edited @param {LegFields} fields
 */
function conflictOf(legs, edited, fields) {
    const names = [
        ...new Set(
            legs.flatMap(({ initial, ...current }) => [
                ...namesOf(edited).flatMap(name =>
                    name !== 'sequence' && initial[name] !== current[name] && current[name] !== edited[name]
                        ? [COLUMNS[name][1]]
                        : [],
                ),
                ...(fields.hasNewStd && initial.departure !== current.departure ? ['STD'] : []),
                ...(fields.hasNewSta && initial.arrival !== current.arrival ? ['STA'] : []),
            ]),
        ),
    ];
    return names.length
        ? `Another user has changed the ${names.join(' and the ')} since you opened this form. Saving replaces that change.`
        : '';
}

/**
 * Describes the retimed legs that belong to a local series only by a UTC offset that contradicts their airport's time zone.
 * @param {readonly { leg: import('./series-legs.js').Member, departure: number }[]} moves @param {LegFields} fields
 */
function contradictionOf(moves, { isUtc, hasNewStd, stations }) {
    const zoned = (/** @type {Leg} */ leg, /** @type {number} */ time) => offsetAt(stations.of(leg.from, leg), time);
    const error = (/** @type {Leg} */ leg) => zoned(leg, leg.departure) - leg.departureOffset;
    const odd =
        isUtc || !hasNewStd
            ? []
            : moves.filter(({ leg }) => leg.isSame && leg.model && error(leg.initial) !== error(leg.model));
    const [first] = odd;
    if (!first) return '';
    return (
        `${counted(odd.length, 'leg')} will not depart at the STD of this form, because a filed UTC offset contradicts the airport's time zone: ` +
        `${dayName(first.leg.day)} at ${clock(first.departure, zoned(first.leg, first.departure))}${odd.length > 1 ? ' and others' : ''}.`
    );
}

/**
 * Returns a new leg of a series with the edits of its form.
 * @param {import('./series-legs.js').Member} copy @param {Edited} edited @param {import('./leg.js').Values} values @param {LegFields} fields
 */
function editedCopy(copy, edited, values, fields) {
    const leg = { ...copy, ...edited, ...fields.timesInSeries(values, copy) };
    return { ...leg, ...fields.stations.offsets(leg, copy) };
}

/**
 * Opens the form that edits the selected legs.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} selected
 * @param {import('./series.js').Period|null} [preset]
 */
export function openEdit(board, changes, selected, preset) {
    const [leg] = selected;
    if (!leg) return null;
    if (selected.length > 1) return openEditSeveral(board, changes, selected);
    const date = dateInput('date', isoDay(shownDay(leg)));
    const scope = new Scope(board, selected, { purpose: 'edit', preset, date: field('Date', date) });
    const [fields, overlaps, operating] = [
        new LegFields(board, leg, () => shownDay(leg), true),
        new Overlaps(board),
        new OperatingDays(board),
    ];
    scope.onConvert = days => fields.convert(days);
    const zones = new ZoneFields(board);
    const elements = [
        scope.subject,
        ...fields.elements,
        fields.hint,
        ...scope.elements,
        ...operating.elements,
        zones.element,
        overlaps.element,
    ];
    return new Form(board, changes, 'Edit leg or series', elements, async () => {
        const values = fields.read();
        if (typeof values === 'string') return values;
        const day = scope.isSeries ? shownDay(leg) : readDay(date.value);
        if (day === null) return 'Enter the date.';
        const selection = await scope.read();
        if (typeof selection === 'string') return selection;
        const {
            legs,
            selected: [current],
        } = selection;
        if (!current) return NO_LEGS;
        const {
            std: _std,
            sta: _sta,
            sequence,
            ...entered
        } = { ...values, day: fields.stations.repeated(leg, day - shownDay(leg)).day };
        /** @type {Edited} */
        const edited = {
            ...Object.fromEntries(
                namesOf(entered).flatMap(name =>
                    name === 'sequence' || entered[name] === leg[name] ? [] : [[name, entered[name]]],
                ),
            ),
            ...(sequence ? { sequence } : {}),
        };
        const isMoved = day !== shownDay(leg);
        const moves = legs.map(it => ({
            leg: it,
            ...(isMoved ? fields.times(values, day, it) : fields.timesInSeries(values, it)),
            rotation: it.rotation,
            occurrence: it.occurrence,
        }));
        if (moves.some(it => it.arrival <= it.departure)) return fields.reversed;
        const placed = await overlaps.resolve(moves);
        if (typeof placed === 'string') return placed;
        const days = await operating.statements(selection, current, copy => editedCopy(copy, edited, values, fields));
        if (typeof days === 'string') return days;
        // A leg's own UTC offsets may not hold on other dates. The leg's fields have asked for its new airports.
        const onNewDates = isMoved ? [values.from, values.to] : days.airports;
        const missingZone = zones.ask(onNewDates.filter(code => code !== edited.from && code !== edited.to));
        if (missingZone) return missingZone;
        // A new date and its times take one statement, because the database warns if they are far apart.
        const written =
            edited.day === undefined
                ? [...update(legs, edited), ...place(placed.moves)]
                : [hold(current), ...update(legs, edited, placed.moves.flatMap(assignmentsOf))];
        const statements = [
            ...days.cancellations,
            ...written,
            ...placed.after,
            ...fields.stations.offsetUpdates(moves, edited),
            ...days.additions,
        ];
        if (!statements.length) return legs.length ? 'Change a field.' : NO_LEGS;
        const onSaved = () => selection.cancelled.some(it => it.id === leg.id) && board.pick([]);
        const warning = [
            conflictOf([{ ...current, initial: leg }, ...legs], edited, fields),
            contradictionOf(moves, fields),
            days.warning,
        ]
            .join(' ')
            .trim();
        return { title: `${selectionName(selected)} edited${selection.days}`, statements, moves: [], onSaved, warning };
    }).open();
}

/**
 * Opens the form for the fields that different flights can share.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
function openEditSeveral(board, changes, legs) {
    const type = textInput('aircraft_type', '', {
        autofocus: '',
        class: 'code',
        maxlength: '4',
        placeholder: 'Unchanged',
    });
    const service = serviceInput('');
    const scope = new Scope(board, legs);
    const fields = [fieldRow(field('Aircraft type', type), field('Service type', service)), ...scope.elements];
    return new Form(board, changes, `Edit ${selectionName(legs)}`, fields, async () => {
        const edited = {
            ...(codeOf(type) ? { type: codeOf(type) } : {}),
            ...(service.value ? { service: service.value } : {}),
        };
        if (typePrompt(codeOf(type)) || !namesOf(edited).length) return typePrompt(codeOf(type)) || 'Change a field.';
        const selection = await scope.read();
        if (typeof selection === 'string') return selection;
        if (!selection.legs.length) return NO_LEGS;
        return {
            title: `${selectionName(legs)} edited${selection.days}`,
            statements: update(selection.legs, edited),
            moves: [],
        };
    }).open();
}
