// Every form applies to the selected legs, or to their series on the days of a period. The server defines a series.

import { make } from '../../board/page.js';
import { dayName, daysName, isoDay, weekday } from '../../board/time.js';
import { counted, daysOfOperation } from '../words.js';
import { dateInput, field, fieldRow, readDay, selectInput, tick, weekdayTicks } from './fields.js';
import { READ_MAX, readLegs, withIds } from './stored.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./stored.js').StoredLeg} StoredLeg */
/**
 * Days of origin, counted from 1970. Weekdays start at 1 for Monday. `rate` is 2 for every second week.
 * @typedef {{ firstDay: number, lastDay: number, weekdays: readonly number[], rate: number }} Period
 */
/**
 * The current state of the legs that a form changes. `selected` are the legs that the user chose. The legs of one
 * `occurrence` repeat the selection on another day, and `initial` is a leg's state when the form opened. `days` ends the
 * title of the change. `extension` holds the days of the period on which the first flight would newly operate.
 * @typedef {{ selected: StoredLeg[], legs: (StoredLeg & { occurrence: number, initial: Leg })[], days: string, extension: number[] }} Selection
 */

/** The maximum number of selected legs, and of days between them, that can be repeated as series. */
const SELECTED_MAX = 8;
const SPREAD_MAX = 6;

/** The maximum length of a period, in days. */
const PERIOD_MAX = 1100;

export const DAILY = [1, 2, 3, 4, 5, 6, 7];

/**
 * Returns the period between two ISO dates, or a prompt if it is invalid.
 * @param {string} from
 * @param {string} to
 * @param {readonly number[]} weekdays
 * @param {number} [rate]
 * @returns {Period|string}
 */
export function readPeriod(from, to, weekdays, rate = 1) {
    const [firstDay, lastDay] = [readDay(from), readDay(to)];
    if (firstDay === null || lastDay === null) return 'Enter the first and the last day of the period.';
    if (lastDay < firstDay) return 'The period ends before it starts.';
    if (lastDay - firstDay >= PERIOD_MAX) return `A period can have at most ${PERIOD_MAX.toLocaleString('en')} days.`;
    if (!weekdays.length) return 'Select the days of operation.';
    const period = { firstDay, lastDay, weekdays, rate };
    return daysOf(period).length ? period : 'The period contains none of the days of operation.';
}

/** @param {Period} period */
export const daysOf = ({ firstDay, lastDay, weekdays, rate }) => Array.from({ length: lastDay - firstDay + 1 }, (_, at) => firstDay + at)
    .filter(day => weekdays.includes(weekday(day) + 1) && Math.floor((day - firstDay) / 7) % rate === 0);

/**
 * Formats a period: `1.3.5.. Mon 2 Nov 2026 – Fri 26 Mar 2027`.
 * @param {Period} period
 */
export const periodName = ({ firstDay, lastDay, weekdays, rate }) =>
    `${weekdays.length === 7 ? 'daily' : daysOfOperation(weekdays)} ${rate > 1 ? `every ${rate} weeks ` : ''}${daysName(firstDay, lastDay)}`;

/**
 * For each selected leg, the legs that share its flight and route, and whether they are in its series. All keys are ids.
 * @typedef {Record<string, Record<string, boolean>>} Membership
 */

/**
 * Reads all legs that share a flight and route with one of the legs.
 * @param {Board} board @param {readonly Leg[]} legs
 */
async function readFlights(board, legs) {
    /** @type {Membership} */
    const membership = await board.remote.json('series', { legs: legs.map(it => it.id) });
    const ids = [...new Set(Object.values(membership).flatMap(Object.keys))];
    return { membership, flights: ids.length ? await readLegs(board, withIds(ids)) : [] };
}

/** The choice between the selected legs and their series, with the fields of the period. */
export class Scope {
    /** Whether the user or a link has chosen the last day, and the days of operation. */
    #isSet = { to: false, days: false };
    /**
     * The legs of the flights when the form opened.
     * @type {Map<string, Leg>}
     */
    #initial = new Map();
    /**
     * The series when the form opened. A leg stays in its series if another user retimes it.
     * @type {Membership}
     */
    #membership = {};

    /**
     * @param {Board} board
     * @param {number} day the default for the first day
     * @param {readonly Leg[]} legs by departure. The rest of the first one's series is the default period.
     * @param {Period|null|undefined} preset
     * @param {HTMLElement[]} [single] the fields that do not apply to a series
     */
    constructor(board, day, legs, preset, single = []) {
        this.board = board;
        this.legs = legs;
        for (const leg of legs) this.#initial.set(leg.id, leg);
        this.#isSet = { to: Boolean(preset), days: Boolean(preset) };
        const one = tick(legs.length > 1 ? 'These legs' : legs.length ? 'One leg' : 'One date', !preset, { type: 'radio', name: 'scope', value: 'leg' });
        const series = tick('Series', Boolean(preset), { type: 'radio', name: 'scope', value: 'series' });
        this.choice = series.input;
        this.choice.disabled = legs.length > SELECTED_MAX || legs.some(it => Math.abs(it.day - (legs[0]?.day ?? 0)) > SPREAD_MAX);
        if (this.choice.disabled) series.label.title = `Select up to ${SELECTED_MAX} legs of one week.`;
        this.from = dateInput('period_from', isoDay(preset?.firstDay ?? day));
        this.to = dateInput('period_to', preset ? isoDay(preset.lastDay) : '');
        this.ticks = weekdayTicks(preset?.weekdays ?? [weekday(day) + 1]);
        this.rate = selectInput('rate', [['1', 'Weekly'], ['2', 'Every 2 weeks']], String(preset?.rate ?? 1));
        this.others = tick('', false, { name: 'other_times' });
        this.others.label.append(make('span'));
        this.others.label.hidden = true;
        const fields = fieldRow(field('Period from', this.from), field('Period to', this.to), field('Frequency', this.rate));
        this.series = make('div', { class: 'series' }, fields, this.ticks.element, this.others.label);
        this.single = fieldRow(...single);
        const choices = make('fieldset', { class: 'scope', 'aria-label': 'Scope' }, one.label, series.label);
        this.elements = [choices, this.single, this.series];
        this.#listen(choices);
        this.choose(Boolean(preset));
        // A failure leaves the fields to the user, and the preview reports the cause.
        this.filled = this.#fill(day).catch(() => null);
    }

    /** @param {HTMLElement} choices */
    #listen(choices) {
        choices.addEventListener('input', () => this.choose(this.isSeries));
        // Typing a weekday chooses a series on that day.
        choices.addEventListener('keydown', ({ key }) => {
            if (!/^[1-7]$/.test(key) || this.choice.disabled) return;
            this.choose(true);
            this.ticks.days = [];
            this.ticks.element.querySelector('input')?.focus();
            this.ticks.element.dispatchEvent(new KeyboardEvent('keydown', { key }));
        });
        this.to.addEventListener('input', () => (this.#isSet.to = true));
        this.ticks.element.addEventListener('input', () => (this.#isSet.days = true));
        this.from.addEventListener('input', () => {
            const day = readDay(this.from.value);
            if (day !== null && !this.legs.length && !this.#isSet.days) this.ticks.days = [weekday(day) + 1];
        });
    }

    /** @param {boolean} isSeries */
    choose(isSeries) {
        if (isSeries) this.choice.checked = true;
        this.series.hidden = !isSeries;
        this.single.hidden = isSeries || !this.single.childElementCount;
    }

    get isSeries() {
        return this.choice.checked;
    }

    /** Returns the period of the series, or a prompt if it is invalid. */
    async period() {
        await this.filled;
        return readPeriod(this.from.value, this.to.value, this.ticks.days, Number(this.rate.value));
    }

    /**
     * Reads the legs in scope, which another user may have changed since the form opened. Returns a prompt if there are none.
     * @returns {Promise<Selection|string>}
     */
    async read() {
        if (this.legs.length >= READ_MAX) return `Select fewer than ${counted(READ_MAX, 'leg')}.`;
        const selected = await readLegs(this.board, withIds(this.legs.map(it => it.id)));
        const [first] = selected;
        if (!first || selected.length < this.legs.length) return this.legs.length > 1 ? 'Some of these legs no longer exist.' : 'This leg no longer exists.';
        const initial = (/** @type {Leg} */ leg) => this.#initial.get(leg.id) ?? leg;
        if (!this.isSeries) return { selected, legs: selected.map(it => ({ ...it, occurrence: first.day, initial: initial(it) })), days: ` on ${dayName(first.day)}`, extension: [] };
        const period = await this.period();
        if (typeof period === 'string') return period;
        const { membership, flights } = await readFlights(this.board, selected);
        /** @type {(chosen: Leg, leg: Leg) => boolean} */
        const isSameRoute = (chosen, leg) => membership[chosen.id]?.[leg.id] !== undefined;
        /** @type {(chosen: Leg, leg: Leg) => boolean} */
        const isInSeries = (chosen, leg) => this.#membership[chosen.id]?.[leg.id] ?? membership[chosen.id]?.[leg.id] ?? false;
        if (flights.length >= READ_MAX) return 'These flights have too many legs. Select fewer flights.';
        const days = new Set(daysOf(period));
        const inPeriod = flights.flatMap(leg => {
            const like = selected.filter(it => isSameRoute(it, leg) && days.has(leg.day - it.day + first.day));
            const same = like.find(it => isInSeries(it, leg));
            return like[0] ? [{ ...leg, occurrence: leg.day - (same ?? like[0]).day + first.day, initial: initial(leg), isSame: same !== undefined }] : [];
        });
        const others = inPeriod.filter(it => !it.isSame).length;
        this.others.label.hidden = !others;
        this.others.label.lastElementChild?.replaceChildren(`Include ${counted(others, 'leg')} with other times on these days`);
        const legs = inPeriod.filter(it => it.isSame || this.others.input.checked);
        // A gap within the series is a cancelled date, and not an extension.
        const flown = flights.filter(it => isSameRoute(first, it));
        const own = flown.filter(it => isInSeries(first, it)).map(it => it.day);
        const isOutside = (/** @type {number} */ day) => day < Math.min(...own) || day > Math.max(...own) || own.every(it => weekday(it) !== weekday(day));
        const extension = [...days].filter(day => flown.every(it => it.day !== day) && isOutside(day));
        return { selected, legs, days: `, ${periodName(period)}`, extension };
    }

    /**
     * Fills in the last day and the days of operation of the first leg's series, unless the user has typed first.
     * @param {number} day the first day, which is later than the leg's for a return flight after midnight
     */
    async #fill(day) {
        const [leg] = this.legs;
        if (!leg || this.choice.disabled) return;
        const shift = day - leg.day;
        const { membership, flights } = await readFlights(this.board, this.legs);
        this.#membership = membership;
        // The board's copy of a selected leg can be older than the rest of its series.
        for (const it of flights) this.#initial.set(it.id, it);
        const days = flights.filter(it => it.day >= leg.day && membership[leg.id]?.[it.id]).map(it => it.day);
        if (!this.#isSet.to) this.to.value = isoDay(Math.min(Math.max(leg.day, ...days), leg.day + PERIOD_MAX - 1) + shift);
        if (!this.#isSet.days && days.length) this.ticks.days = days.map(it => weekday(it + shift) + 1);
    }
}

/** The prompt for a period without legs. */
export const NO_LEGS = 'The series has no legs on these days.';
