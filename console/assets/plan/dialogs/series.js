// Series: the legs of one flight and route on the days of operation of a period.

import { make } from '../../board/page.js';
import { daysName, isoDay, weekday } from '../../board/time.js';
import { ofSeason } from '../statements.js';
import { daysOfOperation } from '../words.js';
import { dateInput, field, fieldRow, readDay, tick, weekdayTicks } from './fields.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/**
 * Days of origin, counted from 1970. Weekdays start at 1 for Monday.
 * @typedef {{ firstDay: number, lastDay: number, weekdays: readonly number[] }} Period
 */

/** The maximum length of a period, in days. */
const PERIOD_MAX = 1100;

export const DAILY = [1, 2, 3, 4, 5, 6, 7];

/**
 * Returns the period between two ISO dates, or a prompt if it is invalid.
 * @param {string} from
 * @param {string} to
 * @param {readonly number[]} weekdays
 * @returns {Period|string}
 */
export function readPeriod(from, to, weekdays) {
    const [firstDay, lastDay] = [readDay(from), readDay(to)];
    if (firstDay === null || lastDay === null) return 'Enter the first and the last day of the period.';
    if (lastDay < firstDay) return 'The period ends before it starts.';
    if (lastDay - firstDay >= PERIOD_MAX) return `A period can have at most ${PERIOD_MAX.toLocaleString('en')} days.`;
    if (!weekdays.length) return 'Select the days of operation.';
    const period = { firstDay, lastDay, weekdays };
    return daysOf(period).length ? period : 'The period contains none of the days of operation.';
}

/** @param {Period} period */
export const daysOf = ({ firstDay, lastDay, weekdays }) =>
    Array.from({ length: lastDay - firstDay + 1 }, (_, at) => firstDay + at).filter(day => weekdays.includes(weekday(day) + 1));

/**
 * Formats a period: `1.3.5.. Mon 2 Nov 2026 – Fri 26 Mar 2027`.
 * @param {Period} period
 */
export const periodName = ({ firstDay, lastDay, weekdays }) =>
    `${weekdays.length === 7 ? 'daily' : daysOfOperation(weekdays)} ${daysName(firstDay, lastDay)}`;

/** The choice between one leg and a series, with the fields of the series. */
export class Scope {
    /**
     * The leg whose series has yet to fill the fields.
     * @type {Leg|null}
     */
    #source;

    /**
     * @param {Board} board
     * @param {number} day the default for the first day
     * @param {Leg|null} leg the leg whose remaining series is the default period
     * @param {Period|null|undefined} preset
     * @param {HTMLElement[]} [single] the fields that apply only to one leg
     */
    constructor(board, day, leg, preset, single = []) {
        this.board = board;
        this.#source = preset ? null : leg;
        const one = tick('One leg', !preset, { type: 'radio', name: 'scope', value: 'leg' });
        const series = tick('Series', Boolean(preset), { type: 'radio', name: 'scope', value: 'series' });
        this.choice = series.input;
        this.from = dateInput('period_from', isoDay(preset?.firstDay ?? day));
        this.to = dateInput('period_to', preset ? isoDay(preset.lastDay) : '');
        this.ticks = weekdayTicks(preset?.weekdays ?? DAILY);
        const period = fieldRow(field('Period from', this.from), field('Period to', this.to), this.ticks.element);
        const others = fieldRow(...single);
        const choices = make('fieldset', { class: 'scope', 'aria-label': 'Scope' }, one.label, series.label);
        this.elements = [choices, others, period];
        const show = () => {
            period.hidden = !this.isSeries;
            others.hidden = this.isSeries || !single.length;
        };
        choices.addEventListener('input', show);
        period.addEventListener('input', () => {
            this.#source = null;
        });
        show();
        // A failure leaves the fields to the user, and the preview reports the cause.
        this.filled = this.#fill().catch(() => null);
    }

    get isSeries() {
        return this.choice.checked;
    }

    /** Returns the period of the series, or a prompt if it is invalid. */
    async period() {
        await this.filled;
        return readPeriod(this.from.value, this.to.value, this.ticks.days);
    }

    /** Fills in the last day and the days of operation of the leg's series, unless the user has typed first. */
    async #fill() {
        const leg = this.#source;
        if (!leg) return;
        const days = { ...leg, firstDay: leg.day, lastDay: leg.day + PERIOD_MAX - 1, weekdays: DAILY };
        const rows = await this.board.remote.rows(`SELECT extract(isodow FROM day_of_origin), max(day_of_origin) FROM legs
            WHERE ${ofSeason(days)} GROUP BY 1 ORDER BY 2 DESC`);
        if (!this.#source) return;
        this.to.value = rows[0]?.[1] ?? '';
        this.ticks.days = rows.map(([day]) => Number(day));
    }
}
