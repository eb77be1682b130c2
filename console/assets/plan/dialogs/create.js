// Forms that add legs: a new leg or series with its return flight, and a copy of a leg, a series or a selection.

import { flightOf } from '../../board/bar.js';
import { localDay } from '../../board/go.js';
import { airportMinimum, allLines } from '../../board/lines.js';
import { make } from '../../board/page.js';
import { DAY, MINUTE, dayName, dayOf, isoDay } from '../../board/time.js';
import { nameOf } from '../hand.js';
import { push } from '../statements.js';
import { daysOf, periodName } from './calendar.js';
import { dateInput, field, readDay, selectInput, tick } from './fields.js';
import { Form } from './form.js';
import { LegFields, flightKey, routeName, selectionName } from './leg.js';
import { placeOn } from './lines.js';
import { MinimumFields } from './minimum-fields.js';
import { Overlaps } from './overlaps.js';
import { fitting } from './repair.js';
import { ReturnFlight } from './return-flight.js';
import { Scope } from './series.js';
import { READ_MAX, insertLegs, readLegs, withIds } from './stored.js';
import { Stations, offsetAt, shownDay } from './timing.js';
import { ZoneFields } from './zone-fields.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../../board/lines.js').Line} Line */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./stored.js').NewLeg} NewLeg */
/**
 * The initial state of the form. `source` is the leg to copy or to return from, and `rotation` overrides the choice of the rotation on
 * `line`. `next` is a leg that the form offers to delay if the new leg leaves it too little ground time.
 * @typedef {{ title: string, leg: Partial<Leg> & { day: number }, day?: number, line?: Line|null, rotation?: string|null,
 *    source?: Leg, period?: import('./series.js').Period|null|undefined, notice?: string, next?: Leg,
 *    isSeries?: boolean|undefined }} Start
 */

/** The step to which a clicked time is rounded. */
const STEP = 5 * MINUTE;

/** The ground time before a return flight if neither the airport nor the fleet has a minimum. */
const DEFAULT_TURN = 30 * MINUTE;

/** The entry of the list of aircraft that lets the solver choose. No registration has a space. */
const ANY = 'any aircraft';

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
    title,
    statements,
    moves: [],
    onSaved: ({ effects }) => {
        const leg = effects?.legs[0]?.id;
        // A later attempt only reloads, because the user may have selected another leg by then.
        if (leg) board.show({ leg }).catch(error => board.retries.add('everything', error, () => board.refresh()));
    },
});

/**
 * Opens the form for a new leg or series. It continues the row that was clicked, or else the selected leg.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} selected
 * @param {import('../actions.js').Context} context
 */
export function openNew(board, changes, selected, { line: clicked, time, isSeries }) {
    const last = time === undefined ? selected.at(-1) : undefined;
    const line = last ? board.lineOf(last) : (clicked ?? null);
    const before = last ?? (line && time !== undefined ? board.legsOf(line, time - FAR, time).at(-1) : undefined);
    const types = new Set([...board.airplanes.values()].map(it => it.type));
    const type = line?.type ?? before?.type ?? (types.size === 1 ? [...types][0] : null) ?? '';
    if (!before)
        return openCreate(board, changes, {
            title: 'New leg',
            line,
            isSeries,
            leg: { type, day: localDay(time ?? board.span[0] + 2 * board.scale.perPixel) },
        });
    const departure =
        Math.ceil(Math.max(time ?? 0, before.arrival + minimumGroundTime(board, line, before)) / STEP) * STEP;
    const leg = { carrier: before.carrier, from: before.to, departure, type };
    const station = new Stations(board).of(before.to);
    return openCreate(board, changes, {
        title: 'New leg',
        line,
        leg: { ...leg, day: dayOf(departure, offsetAt(station, departure)) },
    });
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
    return openCreate(board, changes, {
        title: `Copy ${routeName(source)}`,
        leg: source,
        source,
        day: shownDay(source) + 1,
        period,
    });
}

/**
 * Returns the shortest ground time after a leg that suits the line or, without one, every aircraft of the leg's type.
 * @param {Board} board @param {Line|null} line @param {{ to: string, type: string }} leg
 */
function minimumTurn(board, line, leg) {
    const fleet = line?.registration
        ? []
        : [...board.airplanes.values()].filter(it => !leg.type || it.type === leg.type).map(it => it.minutes * MINUTE);
    return Math.ceil(Math.max(minimumGroundTime(board, line, leg), ...fleet) / STEP) * STEP || DEFAULT_TURN;
}

/**
 * Opens the form for the flight that returns from the last selected leg's destination.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
export function openReturn(board, changes, legs) {
    const source = legs.at(-1);
    if (!source) return null;
    const line = board.lineOf(source);
    const departure = source.arrival + minimumTurn(board, line, source);
    const { carrier, type, service, from: to, to: from } = source;
    const leg = {
        carrier,
        number: source.number + 1,
        type,
        service,
        from,
        to,
        departure,
        arrival: departure + source.arrival - source.departure,
        day: dayOf(departure, offsetAt(new Stations(board).of(from), departure)),
    };
    return openCreate(board, changes, {
        title: `Return flight of ${routeName(source)}`,
        leg,
        source,
        line,
        rotation: source.rotation,
    });
}

/** The choice of the aircraft for new legs. */
class Target {
    /**
     * @param {Board} board
     * @param {Line|null|undefined} initial
     */
    constructor(board, initial) {
        this.board = board;
        this.lines = allLines(board.schedule).filter(line => line.registration !== null || line.id === initial?.id);
        const options = this.lines.map(
            line => /** @type {const} */ ([line.id, line.type ? `${nameOf(line)} · ${line.type}` : nameOf(line)]),
        );
        const any = board.airplanes.size ? [/** @type {const} */ ([ANY, 'Any available aircraft'])] : [];
        this.select = selectInput('aircraft', [['', 'Unassigned'], ...any, ...options], initial?.id ?? '');
        this.element = field('Aircraft', this.select);
        this.overlaps = new Overlaps(board);
    }

    get line() {
        return this.lines.find(it => it.id === this.select.value) ?? null;
    }

    /**
     * Returns the statements that insert legs on the chosen aircraft, or a prompt.
     * @param {(NewLeg & { occurrence: number })[]} legs
     * @param {boolean} [makesRoom] whether earlier statements clear the way
     */
    async insert(legs, makesRoom = false) {
        if (legs.length >= READ_MAX) return 'This would add too many legs. Choose a shorter period.';
        const { moves, creation } = placeOn(
            this.line,
            legs.map(leg => ({ ...leg, leg: { ...leg, id: '', isShared: false } })),
        );
        const placed = await this.overlaps.resolve(makesRoom ? [] : moves);
        if (typeof placed === 'string') return placed;
        const stored = makesRoom ? moves : placed.moves;
        return [
            ...creation(stored),
            insertLegs(stored),
            ...(this.select.value === ANY ? fitting(moves) : placed.after),
        ];
    }
}

/**
 * Returns the leg that the values describe on a day.
 * @param {import('./leg.js').Values} values
 * @param {LegFields} fields
 * @param {number} day
 * @param {number} lag the number of days from the day of origin to the local date of a later leg of a through flight
 */
function legOn(values, fields, day, lag) {
    const { std, sta: _, sequence, ...others } = values;
    const { departure, arrival } = fields.times(values, day);
    const { departureOffset, arrivalOffset } = fields.stations.offsets({ ...values, departure, arrival });
    // A time in UTC refers to a UTC date, but the day of origin is local. A later leg's day offset counts from the day of origin.
    const origin =
        std.isUtc && (std.days === null || (sequence ?? 1) === 1) ? dayOf(departure, departureOffset) - lag : day;
    return {
        ...others,
        ...(sequence ? { sequence } : {}),
        day: origin,
        departure,
        arrival,
        departureOffset,
        arrivalOffset,
        occurrence: day,
    };
}

/**
 * Opens the form that adds a leg or a series.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Start} start
 */
export function openCreate(board, changes, start) {
    const { source = null, day = shownDay(start.leg), next } = start;
    const date = dateInput('date', isoDay(day));
    const scope = new Scope(board, source ? [source] : [], {
        purpose: 'add',
        preset: start.period,
        start: start.leg,
        date: field('Date', date),
    });
    if (start.isSeries) scope.choose('series');
    const fields = new LegFields(board, start.leg, () => readDay((scope.isSeries ? scope.from : date).value) ?? day);
    scope.onConvert = days => fields.convert(days);
    const [target, back, minimums] = [new Target(board, start.line), new ReturnFlight(), new MinimumFields(board)];
    fields.elements.at(-1)?.append(target.element);
    const delay = tick(`Delay ${next ? flightOf(next) : ''} as far as needed, and propagate the delay`, true, {
        name: 'delay',
    });
    const optional = next ? [delay.label] : source ? [] : [back.tick.label, back.fields];
    return new Form(
        board,
        changes,
        start.title,
        [...fields.elements, minimums.element, ...optional, ...scope.elements, fields.hint, target.overlaps.element],
        async () => {
            const values = fields.read();
            if (typeof values === 'string') return values;
            const { statements: airports, atDestination } = minimums.read(values);
            const period = scope.isSeries ? await scope.period() : (readDay(date.value) ?? 'Enter the date.');
            if (typeof period === 'string') return period;
            // A copy under the same flight number keeps its place in a through flight, and its operator.
            const isSameFlight = source && flightOf(source) === `${values.carrier}${values.number}${values.suffix}`;
            const [stored] = isSameFlight ? await readLegs(board, withIds([source.id])) : [];
            const extras = stored
                ? { sequence: stored.sequence, variation: stored.variation, operator: stored.operator }
                : {};
            const lag =
                source && (values.sequence ?? stored?.sequence ?? 1) > 1
                    ? dayOf(source.departure, source.departureOffset) - source.day
                    : 0;
            const { line } = target;
            const rotation =
                typeof period === 'number' && line?.id === start.line?.id ? (start.rotation ?? null) : null;
            const legs = (typeof period === 'number' ? [period] : daysOf(period)).map(it => ({
                ...extras,
                ...legOn(values, fields, it, lag),
                rotation,
            }));
            if (legs.some(leg => leg.arrival <= leg.departure)) return fields.reversed;
            const returns = back.of(legs, fields.stations, Math.max(atDestination, minimumTurn(board, line, values)));
            if (typeof returns === 'string') return returns;
            delay.input.disabled = rotation === null;
            const ready = (legs[0]?.arrival ?? 0) + Math.max(atDestination, minimumGroundTime(board, line, values));
            const isDelayed = next && rotation !== null && delay.input.checked && ready > next.departure;
            const delays = isDelayed ? push(next, Math.ceil((ready - next.departure) / MINUTE)) : [];
            const inserts = await target.insert(
                [...legs, ...returns].sort((a, b) => a.departure - b.departure),
                delays.length > 0,
            );
            if (typeof inserts === 'string') return inserts;
            const days = typeof period === 'number' ? ` on ${dayName(period)}` : `, ${periodName(period)}`;
            return addition(board, `${routeName(values)}${returns.length ? ' and its return' : ''} added${days}`, [
                ...airports,
                ...delays,
                ...inserts,
            ]);
        },
    ).open(start.notice);
}

/**
 * Opens the form that copies several legs to another date or to the days of a period, at the same times in the time mode.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
function openCopySeveral(board, changes, legs) {
    const earliest = legs.reduce((a, b) => (shownDay(b) < shownDay(a) ? b : a));
    const length = legs.reduce((day, leg) => Math.max(day, shownDay(leg)), 0) - shownDay(earliest) + 1;
    const stations = new Stations(board);
    const start = stations.repeated(earliest, length);
    const date = dateInput('date', isoDay(shownDay(start)));
    date.autofocus = true;
    const [scope, target] = [
        new Scope(board, [], { purpose: 'add', start, date: field('First date of the copies', date) }),
        new Target(board, null),
    ];
    const subject = make('p', { class: 'subject' });
    const zones = new ZoneFields(board);
    return new Form(
        board,
        changes,
        `Copy ${selectionName(legs)}`,
        [subject, ...scope.elements, zones.element, target.element, target.overlaps.element],
        async () => {
            const first = shownDay(earliest);
            subject.textContent = `The selection starts on ${dayName(first, true)}. The copies keep their departure times.`;
            const period = scope.isSeries ? await scope.period() : (readDay(date.value) ?? 'Enter the date.');
            if (typeof period === 'string') return period;
            const days = typeof period === 'number' ? [period] : daysOf(period);
            if (legs.length * days.length >= READ_MAX)
                return 'This would add too many legs. Select fewer legs or days.';
            const missingZone = zones.ask(legs.flatMap(leg => [leg.from, leg.to]));
            if (missingZone) return missingZone;
            const sources = await readLegs(board, withIds(legs.map(leg => leg.id)));
            if (sources.length < legs.length) return 'Some of these legs no longer exist.';
            const firstLegs = new Map([...sources].reverse().map(leg => [flightKey(leg), leg]));
            const copies = days.flatMap(day =>
                sources.map(leg => ({
                    ...stations.repeated(leg, day - first, firstLegs.get(flightKey(leg))),
                    occurrence: day,
                })),
            );
            const statements = await target.insert(copies);
            if (typeof statements === 'string') return statements;
            return addition(
                board,
                `${selectionName(legs)} copied to ${typeof period === 'number' ? dayName(period) : periodName(period)}`,
                statements,
            );
        },
    ).open();
}
