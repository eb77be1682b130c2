// Forms that edit a leg, its series or a selection. They write only the fields that the user has changed.

import { make } from '../../board/page.js';
import { dayName, isoDay } from '../../board/time.js';
import { idOrNull, instant, ofSeason, quoted } from '../statements.js';
import { counted, nameOfLeg } from '../words.js';
import { dateInput, field, fieldRow, readDay, textInput } from './fields.js';
import { Form } from './form.js';
import { LegFields, codeOf, routeName, serviceInput, typePrompt } from './leg.js';
import { Scope, periodName } from './series.js';
import { readLegs, withIds } from './stored.js';
import { arrivalOf, instantOf } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./leg.js').Values} Values */

/** The columns of the values that are the same for all legs of a series. */
const COLUMNS = /** @type {const} */ ([
    ['carrier', 'carrier'], ['number', 'flight_number'], ['suffix', 'suffix'], ['from', 'departure_airport'],
    ['to', 'arrival_airport'], ['type', 'aircraft_type'], ['service', 'service_type'],
]);

/**
 * Returns the assignments for the changed values other than times.
 * @param {Leg} leg the leg that the form started with
 * @param {Values} values
 * @param {LegFields} fields
 */
function assignments(leg, values, { stations }) {
    const set = COLUMNS.filter(([name]) => values[name] !== leg[name]).map(([name, column]) => {
        const value = values[name];
        return `${column} = ${typeof value === 'number' ? value : idOrNull(name === 'type' ? value || null : value)}`;
    });
    // The database derives an offset only from a time zone.
    for (const [name, column] of /** @type {const} */ ([['from', 'departure_utc_offset'], ['to', 'arrival_utc_offset']])) {
        const offset = stations.of(values[name]);
        if (values[name] !== leg[name] && typeof offset === 'number') set.push(`${column} = ${offset}`);
    }
    return set;
}

/**
 * Returns the statement that applies the form to legs, or a prompt.
 * @param {import('./stored.js').StoredLeg[]} legs
 * @param {Leg} initial the leg that the form started with
 * @param {Values} values
 * @param {LegFields} fields
 * @param {number|null} day the new day of origin, if it changes
 */
function update(legs, initial, values, fields, day) {
    const [hasStd, hasSta] = [day !== null || fields.isChanged('departure'), day !== null || fields.isChanged('arrival')];
    const set = assignments(initial, values, fields);
    if (day !== null) set.push(`day_of_origin = ${quoted(isoDay(day))}`);
    if (hasStd) set.push('departure_time = edited.departure');
    if (hasSta) set.push('arrival_time = edited.arrival');
    if (!set.length) return 'Change a field.';
    const edited = legs.map(leg => {
        const origin = fields.stations.of(values.from, values.from === leg.from ? leg.departureOffset : undefined);
        const destination = fields.stations.of(values.to, values.to === leg.to ? leg.arrivalOffset : undefined);
        const departure = hasStd ? instantOf(values.std, day ?? leg.day, origin) : leg.departure;
        return { ...leg, departure, arrival: hasSta ? arrivalOf(values.sta, day ?? leg.day, destination, departure) : leg.arrival };
    });
    const reversed = edited.find(leg => leg.arrival <= leg.departure);
    if (reversed) return `The STA must be later than the STD, but is not on ${dayName(day ?? reversed.day)}.`;
    const rows = edited.map(leg => `(uuid ${quoted(leg.id)}, ${leg.revision}, timestamptz ${instant(leg.departure)}, timestamptz ${instant(leg.arrival)})`);
    const sql = `UPDATE legs SET ${set.join(', ')}\n  FROM (VALUES\n    ${rows.join(',\n    ')}) AS edited (leg, seen, departure, arrival)
  WHERE id = edited.leg AND revision = edited.seen`;
    return { sql, rows: legs.length };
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
    const date = dateInput('date', isoDay(leg.day));
    const scope = new Scope(board, leg.day, leg, preset, [field('Date', date)]);
    const fields = new LegFields(board, leg, () => leg.day);
    const elements = [make('p', { class: 'subject' }, nameOfLeg(leg)), ...fields.elements, ...scope.elements, fields.hint];
    return new Form(board, changes, 'Edit leg or series', elements, async () => {
        const values = await fields.read();
        if (typeof values === 'string') return values;
        const period = scope.isSeries ? await scope.period() : readDay(date.value) ?? 'Enter the date.';
        if (typeof period === 'string') return period;
        const isOne = typeof period === 'number';
        const legs = await readLegs(board, isOne ? withIds([leg.id]) : ofSeason({ ...leg, ...period }));
        if (!legs.length) return isOne ? 'This leg no longer exists.' : 'The flight has no legs on these days.';
        const statement = update(legs, leg, values, fields, isOne && period !== leg.day ? period : null);
        if (typeof statement === 'string') return statement;
        const title = isOne ? `${nameOfLeg(leg)} edited` : `${routeName(leg)} edited, ${periodName(period)}`;
        return { title, statements: [statement], moves: [] };
    }).open();
}

/**
 * Opens the form for the fields that different flights can share.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
function openEditSeveral(board, changes, legs) {
    const type = textInput('aircraft_type', '', { autofocus: '', class: 'code', maxlength: '4', placeholder: 'Unchanged' });
    const service = serviceInput('');
    const name = counted(legs.length, 'leg');
    return new Form(board, changes, `Edit ${name}`, [fieldRow(field('Aircraft type', type), field('Service type', service))], () => {
        const set = [['aircraft_type', codeOf(type)], ['service_type', service.value]].flatMap(([column, value]) => (value ? [`${column} = ${quoted(value)}`] : []));
        if (typePrompt(codeOf(type)) || !set.length) return typePrompt(codeOf(type)) || 'Change a field.';
        const sql = `UPDATE legs SET ${set.join(', ')}\n  WHERE ${withIds(legs.map(leg => leg.id))}`;
        return { title: `${name} edited`, statements: [{ sql, rows: legs.length }], moves: [] };
    }).open();
}
