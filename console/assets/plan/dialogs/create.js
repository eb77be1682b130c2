// Forms that add legs: a new leg or series, and a copy of a leg, a series or a selection.

import { airportMinimum } from '../../board/lines.js';
import { flightOf } from '../../board/bar.js';
import { allLines } from '../../board/lines.js';
import { make } from '../../board/page.js';
import { DAY, MINUTE, dayName, dayOf, isoDay } from '../../board/time.js';
import { nameOf, rotationFor } from '../hand.js';
import { newId, newRotation, push } from '../statements.js';
import { counted } from '../words.js';
import { dateInput, field, fieldRow, readDay, selectInput, tick } from './fields.js';
import { Form } from './form.js';
import { LegFields, routeName } from './leg.js';
import { Scope, daysOf, periodName } from './series.js';
import { READ_MAX, insertLegs, readLegs, withIds } from './stored.js';
import { Stations, arrivalOf, instantOf, offsetAt } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../../board/lines.js').Line} Line */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./stored.js').NewLeg} NewLeg */
/**
 * The initial state of the form. `source` is the leg to copy, and `rotation` overrides the choice of the rotation on
 * `line`. `next` is a leg that the form offers to delay if the new leg leaves it too little ground time.
 * @typedef {{ title: string, leg: Partial<Leg> & { day: number }, day?: number, line?: Line|null, rotation?: string|null,
 *    source?: Leg, period?: import('./series.js').Period|null|undefined, notice?: string, next?: Leg }} Start
 */

/** The step to which a clicked time is rounded. */
const STEP = 5 * MINUTE;

/** How far to search along a line for the leg before a clicked time. */
const FAR = 21 * DAY;

/**
 * Returns the minimum ground time of a line's aircraft at an airport, in microseconds.
 * @param {Board} board
 * @param {Line|null} line
 * @param {{ to: string, type?: string }} leg the arriving leg
 */
export const minimumGroundTime = (board, line, leg) =>
    Math.max(airportMinimum(board.schedule, leg), board.airplanes.get(line?.registration ?? '')?.minutes ?? 0) * MINUTE;

/**
 * Builds the change that adds legs, and selects the first one after saving.
 * @param {Board} board
 * @param {string} title
 * @param {import('../statements.js').Statement[]} statements
 * @returns {Change}
 */
export const addition = (board, title, statements) => ({
    title, statements, moves: [],
    onSaved: ({ effects }) => void (effects?.legs[0] && board.show({ leg: effects.legs[0].id }).catch(error => board.fail(error))),
});

/**
 * Opens the form for a new leg or series. It continues the row that was clicked, or else the selected leg.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} selected
 * @param {import('../actions.js').Context} context
 */
export function openNew(board, changes, selected, { line: clicked, time }) {
    const last = time === undefined ? selected.at(-1) : undefined;
    const line = last ? board.lineOf(last) : clicked ?? null;
    const before = last ?? (line && time !== undefined ? board.legsOf(line, time - FAR, time).at(-1) : undefined);
    const type = line?.type ?? before?.type ?? '';
    if (!before) return openCreate(board, changes, { title: 'New leg', line, leg: { type, day: dayOf(time ?? board.span[0] + 2 * board.scale.perPixel) } });
    const departure = Math.ceil(Math.max(time ?? 0, before.arrival + minimumGroundTime(board, line, before)) / STEP) * STEP;
    const leg = { carrier: before.carrier, from: before.to, departure, departureOffset: before.arrivalOffset, type };
    const station = new Stations(board, []).of(before.to, before.arrivalOffset);
    return openCreate(board, changes, { title: 'New leg', line, leg: { ...leg, day: dayOf(departure, offsetAt(station, departure)) } });
}

/**
 * Opens the form that copies a leg, its series or several legs.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 * @param {import('./series.js').Period|null} [period]
 */
export function openCopy(board, changes, legs, period) {
    const [source] = legs;
    if (!source) return null;
    if (legs.length > 1) return openCopySeveral(board, changes, legs);
    return openCreate(board, changes, { title: `Copy ${routeName(source)}`, leg: source, source, day: source.day + 1, period });
}

/**
 * Creates the list of the rows that can get the new legs.
 * @param {Board} board
 * @param {Line|null|undefined} initial
 */
function lineInput(board, initial) {
    const lines = allLines(board.schedule).filter(line => line.registration !== null || line.id === initial?.id);
    const options = lines.map(line => /** @type {const} */ ([line.id, line.type ? `${nameOf(line)} · ${line.type}` : nameOf(line)]));
    const select = selectInput('aircraft', [['', 'Unassigned'], ...options], initial?.id ?? '');
    return { element: field('Aircraft', select), get line() { return lines.find(it => it.id === select.value) ?? null; } };
}

/**
 * Returns the statements that insert legs on a line. They create a rotation for the legs that precede all of its
 * rotations.
 * @param {NewLeg[]} legs
 * @param {Line|null} line
 */
function insertOn(legs, line) {
    if (!line) return [insertLegs(legs)];
    const created = newId();
    const placed = legs.map(leg => ({ ...leg, rotation: leg.rotation ?? rotationFor(line, leg.departure)?.id ?? created }));
    const first = placed.find(leg => leg.rotation === created);
    // Use the same naming scheme as `chain_open_legs`.
    const name = first && `${flightOf(/** @type {Leg} */ (first))} ${first.from} ${isoDay(first.day)}`;
    return [...name ? newRotation(created, name, line.registration) : [], insertLegs(placed)];
}

/**
 * Returns the leg that the values describe on a day.
 * @param {import('./leg.js').Values} values
 * @param {Stations} stations
 * @param {number} day
 * @returns {NewLeg}
 */
function legOn({ std, sta, ...values }, stations, day) {
    const [origin, destination] = [stations.of(values.from), stations.of(values.to)];
    const departure = instantOf(std, day, origin);
    const arrival = arrivalOf(sta, day, destination, departure);
    const [departureOffset, arrivalOffset] = [offsetAt(origin, departure), offsetAt(destination, arrival)];
    // A plain time in UTC refers to a UTC date, but the day of origin is a local date.
    const localDay = std.isUtc && std.days === null ? dayOf(departure, departureOffset) : day;
    return { ...values, rotation: null, day: localDay, departure, arrival, departureOffset, arrivalOffset };
}

/**
 * Opens the form that adds a leg or a series.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Start} start
 */
export function openCreate(board, changes, start) {
    const { source = null, day = start.leg.day } = start;
    const date = dateInput('date', isoDay(day));
    const scope = new Scope(board, start.leg.day, source, start.period, [field('Date', date)]);
    const fields = new LegFields(board, start.leg, () => readDay((scope.isSeries ? scope.from : date).value) ?? day);
    const aircraft = lineInput(board, start.line);
    fields.elements.at(-1)?.append(aircraft.element);
    const { next } = start;
    const delay = tick(`Delay ${next ? flightOf(next) : ''} as far as needed, and propagate the delay`, true, { name: 'delay' });
    const elements = [...fields.elements, ...scope.elements, ...next ? [delay.label] : [], fields.hint];
    return new Form(board, changes, start.title, elements, async () => {
        const values = await fields.read();
        if (typeof values === 'string') return values;
        const period = scope.isSeries ? await scope.period() : readDay(date.value) ?? 'Enter the date.';
        if (typeof period === 'string') return period;
        // A copy under the same flight number keeps its place in a through flight, and its operator.
        const isSameFlight = source && flightOf(source) === `${values.carrier}${values.number}${values.suffix}`;
        const [stored] = isSameFlight ? await readLegs(board, withIds([source.id])) : [];
        const extras = stored ? { sequence: stored.sequence, variation: stored.variation, operator: stored.operator } : {};
        const { line } = aircraft;
        const rotation = typeof period === 'number' && line?.id === start.line?.id ? start.rotation ?? null : null;
        const legs = (typeof period === 'number' ? [period] : daysOf(period)).map(it => ({ ...legOn(values, fields.stations, it), ...extras, rotation }));
        if (legs.some(leg => leg.arrival <= leg.departure)) return 'The STA must be later than the STD.';
        const days = typeof period === 'number' ? ` on ${dayName(period)}` : `, ${periodName(period)}`;
        delay.input.disabled = rotation === null;
        const ready = (legs[0]?.arrival ?? 0) + minimumGroundTime(board, line, values);
        const isDelayed = next && rotation !== null && delay.input.checked && ready > next.departure;
        const delays = isDelayed ? push(next, Math.ceil((ready - next.departure) / MINUTE)) : [];
        return addition(board, `${routeName(values)} added${days}`, [...delays, ...insertOn(legs, line)]);
    }).open(start.notice);
}

/**
 * Opens the form that copies several legs to other days, at the same local times.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
function openCopySeveral(board, changes, legs) {
    const [first, last] = [legs.reduce((day, leg) => Math.min(day, leg.day), Infinity), legs.reduce((day, leg) => Math.max(day, leg.day), 0)];
    const date = dateInput('date', isoDay(last + 1));
    date.autofocus = true;
    const aircraft = lineInput(board, null);
    const stations = new Stations(board, []);
    const subject = make('p', { class: 'subject' }, `The selection starts on ${dayName(first, true)}. The copies keep their local departure times.`);
    const fields = [subject, fieldRow(field('First date of the copies', date), aircraft.element)];
    return new Form(board, changes, `Copy ${counted(legs.length, 'leg')}`, fields, async () => {
        const day = readDay(date.value);
        if (day === null) return 'Enter the date.';
        if (legs.length > READ_MAX) return `Select at most ${counted(READ_MAX, 'leg')}.`;
        const copies = (await readLegs(board, withIds(legs.map(leg => leg.id)))).map(leg => {
            const [origin, destination] = [stations.of(leg.from, leg.departureOffset), stations.of(leg.to, leg.arrivalOffset)];
            const local = leg.departure + offsetAt(origin, leg.departure) * MINUTE;
            const departure = instantOf({ minutes: (local - dayOf(local) * DAY) / MINUTE, isUtc: false, days: day - first }, dayOf(local), origin);
            const arrival = departure + leg.arrival - leg.departure;
            const offsets = { departureOffset: offsetAt(origin, departure), arrivalOffset: offsetAt(destination, arrival) };
            return { ...leg, ...offsets, rotation: null, day: leg.day + day - first, departure, arrival };
        });
        if (!copies.length) return 'The selected legs no longer exist.';
        return addition(board, `${counted(copies.length, 'leg')} copied to ${dayName(day)}`, insertOn(copies, aircraft.line));
    }).open();
}
