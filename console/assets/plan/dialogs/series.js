// Every form applies to the selected legs, or to their series on the days of a period. The server defines a series.
// All dates and weekdays here are those of the time mode.

import { make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { DAY, dayName, daysName, isoDay, weekday } from '../../board/time.js';
import { counted, nameOfLeg } from '../words.js';
import {
    daysOf,
    laterPeriod,
    laterWeekdays,
    missingDays,
    periodName,
    periodOf,
    readPeriod,
    startingOn,
} from './calendar.js';
import { dateInput, field, fieldRow, modeInput, readDay, selectInput, tick, weekdayTicks } from './fields.js';
import { selectionName } from './leg.js';
import { MissedDays } from './missed-days.js';
import { membersOf, readFlights } from './series-legs.js';
import { READ_MAX, readLegs, withIds } from './stored.js';
import { shownDay } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./calendar.js').Period} Period */
/** @typedef {import('./series-legs.js').Flights} Flights */
/** @typedef {import('./series-legs.js').Selection} Selection */

/** The maximum number of selected legs, and of days between them, that can be repeated as series. */
const SELECTED_MAX = 8;
const SPREAD_MAX = 6;

/** The choices besides the selected legs, by the purpose of the period: to select legs, to add legs, or to edit a series. */
const CHOICES = {
    select: { series: 'Days of the series' },
    add: { series: 'Series' },
    edit: { series: 'Whole series', following: 'This and later legs', days: 'Only some days' },
};

/** The choice between the selected legs and their series, with the fields of the period and the time mode. */
export class Scope {
    /**
     * The fields of the period that the user has changed.
     * @type {Set<HTMLElement>}
     */
    #edited = new Set();
    /**
     * The flights when the form opened. A leg stays in its series if another user retimes it.
     * @type {Flights|null}
     */
    #opened = null;
    /** The time at which the form opened. Earlier legs have departed. */
    #now = Date.now() * 1000;
    /** The name of the selected legs. */
    subject = make('p', { class: 'subject' });
    #hint = make('p', { class: 'hint' });
    /**
     * Called after the time mode has changed, with the number of days by which the dates have moved.
     * @type {((days: number) => void)|null}
     */
    onConvert = null;

    /**
     * @param {Board} board
     * @param {readonly Leg[]} legs by departure. The first one's series is the default period.
     * @param {object} options
     * @param {keyof typeof CHOICES} [options.purpose]
     * @param {Period|null|undefined} [options.preset] another default period, in days of origin. It never limits the whole series.
     * @param {{ day: number, departure?: number }} [options.start] the first new leg, to which the dates refer
     * @param {HTMLElement} [options.date] the field that replaces the period for a single date
     */
    constructor(board, legs, { purpose = 'select', preset, start = legs[0] ?? { day: 0 }, date } = {}) {
        this.board = board;
        this.legs = legs;
        this.purpose = purpose;
        this.preset = preset;
        this.start = start;
        this.hasSeries =
            legs.length <= SELECTED_MAX && legs.every(it => Math.abs(it.day - (legs[0]?.day ?? 0)) <= SPREAD_MAX);
        const names = {
            leg: legs.length > 1 ? 'These legs' : legs.length ? 'One leg' : 'One date',
            ...CHOICES[purpose],
        };
        const refusal = this.hasSeries ? {} : { disabled: '', title: `Select up to ${SELECTED_MAX} legs of one week.` };
        this.choices = Object.entries(names).map(([value, name], at) =>
            tick(name, false, { type: 'radio', name: 'scope', value, ...(at ? refusal : {}) }),
        );
        this.from = dateInput('period_from', isoDay(shownDay(start)));
        this.to = dateInput('period_to', '');
        this.ticks = weekdayTicks([weekday(shownDay(start)) + 1]);
        this.rate = selectInput(
            'rate',
            [
                ['1', 'Weekly'],
                ['2', 'Every 2 weeks'],
            ],
            '1',
        );
        this.others = tick('', false, { name: 'other_times' });
        this.others.label.append(make('span'));
        this.others.label.hidden = true;
        const fields = fieldRow(
            field('Period from', this.from),
            field('Period to', this.to),
            field('Frequency', this.rate),
        );
        this.missed = new MissedDays(this.from, this.to);
        this.series = make(
            'div',
            { class: 'series' },
            fields,
            this.ticks.element,
            this.#hint,
            ...this.missed.elements,
            this.others.label,
        );
        this.single = fieldRow(...(date ? [date] : []));
        const choices = make(
            'fieldset',
            { class: 'scope', 'aria-label': 'Scope' },
            ...this.choices.map(it => it.label),
        );
        const mode = make(
            'label',
            { class: 'tick' },
            'Times and dates in',
            modeInput(board, () => this.#convert()),
        );
        this.elements = [choices, this.single, this.series, fieldRow(mode)];
        this.#listen(choices);
        this.choose(preset ? 'series' : 'leg');
        // After a failure, the preview reads the flights again and reports the cause.
        this.filled = legs.length && this.hasSeries ? this.#readFlights().catch(() => null) : null;
    }

    /** @param {HTMLElement} choices */
    #listen(choices) {
        choices.addEventListener('input', () => this.choose(this.#choice));
        // Typing a weekday chooses that day of the series.
        choices.addEventListener('keydown', ({ key }) => {
            if (!/^[1-7]$/.test(key) || !this.hasSeries) return;
            this.choose(this.purpose === 'edit' ? 'days' : 'series');
            this.ticks.days = [];
            this.ticks.element.querySelector('input')?.focus();
            this.ticks.element.dispatchEvent(new KeyboardEvent('keydown', { key }));
        });
        for (const it of [this.from, this.to, this.rate, this.ticks.element])
            it.addEventListener('input', () => this.#edited.add(it));
        this.from.addEventListener('input', () => {
            const day = readDay(this.from.value);
            if (day !== null && !this.legs.length && !this.#edited.has(this.ticks.element))
                this.ticks.days = [weekday(day) + 1];
        });
    }

    /** @param {string} choice `leg`, or a key of the purpose's [CHOICES] */
    choose(choice) {
        for (const { input } of this.choices) input.checked = input.value === choice;
        this.series.hidden = !this.isSeries;
        this.single.hidden = this.isSeries || !this.single.childElementCount;
        this.ticks.element
            .querySelector('legend')
            ?.replaceChildren(
                this.#definesSeries || this.purpose === 'add' ? 'Days of operation' : 'Only on these days',
            );
        // Days that were entered to select legs must not cancel the others.
        if (this.#definesSeries) this.#edited.clear();
        this.#fill();
    }

    get #choice() {
        return this.choices.find(it => it.input.checked)?.input.value ?? 'leg';
    }

    get isSeries() {
        return this.#choice !== 'leg';
    }

    /** Whether the series gets exactly the form's period and days. Otherwise, they only select legs. */
    get #definesSeries() {
        return this.purpose === 'edit' && this.isSeries && this.#choice !== 'days';
    }

    /** Whether the form changes the whole series or a row of Flights, and does not start with a leg that the user chose. */
    get #isWhole() {
        return this.#definesSeries ? this.#choice === 'series' : this.purpose !== 'add' && Boolean(this.preset);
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
        if (!first || selected.length < this.legs.length)
            return this.legs.length > 1 ? 'Some of these legs no longer exist.' : 'This leg no longer exists.';
        const unchanged = { selected, cancelled: [], added: [], gaps: [] };
        if (!this.isSeries) {
            const legs = selected.map(it => ({
                ...it,
                occurrence: first.day,
                initial: this.#initial(it),
                model: null,
                isSame: true,
            }));
            const [from, to] = [shownDay(first), shownDay(selected.at(-1) ?? first)];
            return { ...unchanged, legs, days: from < to ? `, ${daysName(from, to)}` : ` on ${dayName(from)}` };
        }
        await this.filled;
        const flights = await this.#readFlights();
        if (flights.legs.size >= READ_MAX) return 'These flights have too many legs. Select fewer flights.';
        const period = await this.period();
        if (typeof period === 'string') return period;
        const before = this.#definesSeries ? this.#replacedPeriod(period) : null;
        this.missed.offer(before ?? period, period, this.#today());
        const days = new Set(daysOf(period));
        const found = membersOf(
            flights,
            this.#opened,
            first,
            selected,
            new Set([...days, ...(before ? daysOf(before) : [])]),
        );
        const others = found.filter(it => !it.isSame).length;
        this.others.label.hidden = !others;
        this.others.label.lastElementChild?.replaceChildren(
            `Include ${counted(others, 'leg')} with other times on these days`,
        );
        const members = found.filter(it => it.isSame || this.others.input.checked);
        const selection = {
            ...unchanged,
            legs: members.filter(it => days.has(it.occurrence)),
            days: `, ${periodName(period)}`,
        };
        if (!before) return selection;
        const flown = new Set(found.map(it => it.occurrence));
        const missing = missingDays(
            before,
            period,
            found.filter(it => it.isSame).map(it => it.occurrence),
            flown,
        );
        return { ...selection, ...missing, cancelled: members.filter(it => !days.has(it.occurrence)) };
    }

    /** @param {Leg} leg */
    #initial(leg) {
        return this.#opened?.legs.get(leg.id) ?? leg;
    }

    async #readFlights() {
        const flights = await readFlights(this.board, this.legs);
        if (!this.#opened) {
            this.#opened = flights;
            this.#fill();
        }
        return flights;
    }

    /**
     * Returns the first leg's series in a time mode. It starts with that leg, unless the form covers the whole series.
     * @param {boolean} isLocal
     */
    #seriesIn(isLocal) {
        const [[leg], opened] = [this.legs, this.#opened];
        if (!leg || !opened) return [];
        const from = this.#isWhole ? -Infinity : this.#initial(leg).day;
        return [...opened.legs.values()].filter(
            it => it.day >= from && opened[isLocal ? 'local' : 'utc'][leg.id]?.[it.id],
        );
    }

    /**
     * Returns the day on which a whole series that is running starts: today, or tomorrow if today's STD has passed. Returns
     * null unless some of its legs have departed and others have not.
     */
    #today() {
        const series = this.#isWhole ? this.#seriesIn(look.isLocal) : [];
        const at = series.findIndex(it => it.departure >= this.#now);
        const [last, next] = [series[at - 1], series[at]];
        if (!last || !next) return null;
        return Math.max(shownDay(last) + 1, shownDay(next) - Math.floor((next.departure - this.#now) / DAY));
    }

    /**
     * Returns the period of the series' legs on and after a day.
     * @param {number} firstDay
     */
    #periodFrom(firstDay) {
        const days = this.#seriesIn(look.isLocal).map(it => shownDay(it));
        const later = days.filter(day => day >= firstDay);
        const [whole, rest] = [days, later].map(it => periodOf(it, later[0] ?? firstDay));
        // The rest of a fortnightly series looks weekly if it is short, or starts within one of its weeks.
        return whole.rate > rest.rate ? startingOn({ ...whole, weekdays: rest.weekdays }, firstDay) : rest;
    }

    /**
     * Returns the part of the series that the form's period replaces. Departed legs belong to it only if that period covers them.
     * @param {Period} entered
     */
    #replacedPeriod(entered) {
        const today = this.#today();
        return today !== null && entered.firstDay < today ? this.#periodFrom(entered.firstDay) : this.#defaultPeriod();
    }

    /** Returns the period with which the fields start, or null if it is not known. */
    #defaultPeriod() {
        const [[leg], today] = [this.legs, this.#today()];
        if (this.preset && !this.#definesSeries) {
            const row = laterPeriod(this.preset, shownDay(this.start) - this.start.day);
            return today !== null && row.firstDay < today && today <= row.lastDay ? startingOn(row, today) : row;
        }
        if (!leg || !this.#opened) return null;
        if (today !== null) return startingOn(this.#periodFrom(today), today);
        // A return flight can depart on the day after its leg.
        return laterPeriod(
            periodOf(
                this.#seriesIn(look.isLocal).map(it => shownDay(it)),
                shownDay(leg),
            ),
            shownDay(this.start) - shownDay(leg),
        );
    }

    /** Writes the default period into the fields that the user has not changed, and explains their effect. */
    #fill() {
        const [leg] = this.legs;
        this.subject.textContent = leg && this.legs.length === 1 ? nameOfLeg(leg) : selectionName(this.legs);
        const period = this.#defaultPeriod();
        if (!period) return;
        if (!this.#edited.has(this.from)) this.from.value = isoDay(period.firstDay);
        if (!this.#edited.has(this.to)) this.to.value = isoDay(period.lastDay);
        if (!this.#edited.has(this.rate)) this.rate.value = String(period.rate);
        if (!this.#edited.has(this.ticks.element)) this.ticks.days = [...period.weekdays];
        const firstDay = this.#today() ?? -Infinity;
        const [own, inOtherMode] = [look.isLocal, !look.isLocal].map(isLocal =>
            this.#seriesIn(isLocal).filter(it => shownDay(it) >= firstDay),
        );
        const more = this.preset && !this.#definesSeries ? 0 : inOtherMode.filter(it => !own.includes(it)).length;
        const listed =
            this.preset && this.#definesSeries ? daysOf(this.preset).filter(day => day >= firstDay).length : own.length;
        const skipsDeparted = Number.isFinite(firstDay) && period.firstDay >= firstDay;
        this.#hint.textContent = [
            skipsDeparted ? 'Departed legs stay unchanged, unless you extend the period to them.' : '',
            listed < own.length
                ? `These are ${counted(own.length, 'leg')}, from several rows of Flights. For your row alone, choose “${CHOICES.edit.days}”.`
                : '',
            this.#definesSeries
                ? 'Days that you remove are cancelled, and new days are added.'
                : this.purpose === 'add'
                  ? ''
                  : 'Legs on other days stay unchanged.',
            more
                ? `Across a clock change, choose ${look.isLocal ? 'UTC' : 'local time'} below to include ${counted(more, 'more leg')}.`
                : '',
        ]
            .join(' ')
            .trim();
    }

    /** Rewrites the dates after the time mode has changed, so that they refer to the same legs. */
    #convert() {
        const days = shownDay(this.start) - shownDay(this.start, !look.isLocal);
        for (const input of [this.from, this.to, ...this.single.querySelectorAll('input')]) {
            const day = readDay(input.value);
            if (day !== null) input.value = isoDay(day + days);
        }
        this.ticks.days = laterWeekdays(this.ticks.days, days);
        this.#fill();
        this.onConvert?.(days);
    }
}

/** The prompt for a period without legs. */
export const NO_LEGS = 'The series has no legs on these days.';
