// Cancels and adds legs, so that an edited series operates on the days of its form.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { dayName, isoDay, weekday } from '../../board/time.js';
import { cancel, quoted } from '../statements.js';
import { counted } from '../words.js';
import { selectInput, tick } from './fields.js';
import { fitting } from './repair.js';
import { READ_MAX, insertLegs, readLegs } from './stored.js';
import { Stations, offsetAt, shownDay } from './timing.js';

/** @typedef {import('./series-legs.js').Member} Member */
/** @typedef {import('./stored.js').StoredLeg} StoredLeg */

/** The maximum number of gaps that the form names. */
const NAMED_MAX = 3;

export class OperatingDays {
    #gaps = tick(' ', false, { name: 'fill_gaps' });
    #through = tick(' ', true, { name: 'whole_flight' });
    #aircraft = selectInput(
        'extension',
        [
            ['open', 'Unassigned'],
            ['fit', 'Any available aircraft'],
        ],
        'open',
    );
    #target = make('label', { class: 'tick' }, make('span'), this.#aircraft);
    elements = [this.#gaps.label, this.#through.label, this.#target];

    /** @param {import('../../board/board.js').Board} board */
    constructor(board) {
        this.board = board;
        for (const element of this.elements) element.hidden = true;
    }

    /**
     * Returns the statements that cancel legs, those that add legs, their airports and a warning about unfilled gaps, or a prompt.
     * @param {import('./series-legs.js').Selection} selection
     * @param {StoredLeg} leg the leg that the form shows
     * @param {(copy: Member) => StoredLeg} edit applies the form's other fields to a new leg
     */
    async statements({ legs: kept, cancelled, added, gaps }, leg, edit) {
        const named =
            gaps
                .slice(0, NAMED_MAX)
                .map(it => dayName(it))
                .join(', ') + (gaps.length > NAMED_MAX ? ', …' : '');
        offer(
            this.#gaps.label,
            gaps.length > 0,
            `Also add ${counted(gaps.length, 'date')} in gaps of the series (${named})`,
        );
        const days = [...added, ...(this.#gaps.input.checked ? gaps : [])];
        const members = [...kept, ...cancelled];
        const others =
            days.length || cancelled.length ? await this.#otherLegs(leg, [...members.map(it => it.day), ...days]) : [];
        if (others.length >= READ_MAX) return 'This flight has too many legs. Choose a shorter period.';
        const flights = days.map(day => this.#flightOn(day, leg, members, others));
        const alsoCancelled = others.filter(it =>
            cancelled.some(({ day, sequence }) => day === it.day && sequence !== it.sequence),
        );
        const alsoAdded = flights
            .flatMap(it => it.rest)
            .filter(copy => !others.some(it => it.day === copy.day && it.from === copy.from));
        const routes = [...new Set([...alsoCancelled, ...alsoAdded].map(it => `${it.from}–${it.to}`))];
        offer(
            this.#through.label,
            routes.length > 0,
            `Cancel and add the same days for the rest of ${flightOf(leg)} (${routes.join(', ')})`,
        );
        const isWhole = this.#through.input.checked;
        const legs = [...flights.map(it => edit(it.copy)), ...(isWhole ? alsoAdded : [])];
        this.#target.hidden = !legs.length;
        this.#target.firstElementChild?.replaceChildren(`Aircraft for ${counted(legs.length, 'new leg')}`);
        const isNew = (/** @type {number} */ day) =>
            members.every(it => !it.isSame || weekday(it.occurrence) !== weekday(day));
        const skipped = this.#gaps.input.checked ? 0 : gaps.filter(isNew).length;
        return {
            warning: skipped
                ? `The new weekdays get no leg on ${skipped} of their ${counted(skipped + added.filter(isNew).length, 'date')}, which are in gaps of the series. “Also add” fills all gaps.`
                : '',
            airports: legs.flatMap(it => [it.from, it.to]),
            cancellations: cancelled.length ? cancel([...cancelled, ...(isWhole ? alsoCancelled : [])]) : [],
            additions: legs.length
                ? [
                      insertLegs(legs),
                      ...(this.#aircraft.value === 'fit' ? fitting(legs.map(it => ({ ...it, leg: it }))) : []),
                  ]
                : [],
        };
    }

    /**
     * Returns the leg of a new day and the rest of its through flight. They repeat the nearest day of the series.
     * @param {number} day @param {StoredLeg} leg @param {readonly Member[]} members @param {readonly StoredLeg[]} others
     */
    #flightOn(day, leg, members, others) {
        const stations = new Stations(this.board);
        // A leg whose offset contradicts the time zone has another local time than its series.
        const regular = members.filter(
            it => it.isSame && offsetAt(stations.of(it.from), it.departure) === it.departureOffset,
        );
        const [near] = regular.sort((a, b) => Math.abs(a.occurrence - day) - Math.abs(b.occurrence - day));
        const source = { ...(near ?? leg), ...near?.initial, type: leg.type, service: leg.service };
        const rest = others.filter(it => it.day === source.day && it.sequence !== source.sequence);
        const first = rest.find(it => it.sequence < source.sequence) ?? source;
        const repeat = (/** @type {StoredLeg} */ it) => stations.repeated(it, day - shownDay(source), first);
        const copy = repeat(source);
        return {
            copy: { ...copy, occurrence: day, initial: copy, model: near?.model ?? leg, isSame: true },
            rest: rest.map(repeat),
        };
    }

    /**
     * Reads the flight's legs from other airports, around some days of origin and the leg's own.
     * @param {StoredLeg} leg @param {readonly number[]} days
     */
    #otherLegs(leg, days) {
        const [from, to] = [Math.min(leg.day, ...days) - 1, Math.max(leg.day, ...days) + 1].map(it =>
            quoted(isoDay(it)),
        );
        return readLegs(
            this.board,
            `carrier = ${quoted(leg.carrier)} AND flight_number = ${leg.number} AND suffix = ${quoted(leg.suffix)}
            AND day_of_origin BETWEEN ${from} AND ${to} AND departure_airport <> ${quoted(leg.from)}`,
        );
    }
}

/**
 * Shows or hides a checkbox, and sets its text.
 * @param {HTMLElement} label @param {boolean} isShown @param {string} text
 */
function offer(label, isShown, text) {
    label.hidden = !isShown;
    label.lastChild?.replaceWith(text);
}
