// The periods and days of operation of series.

import { daysName, weekday } from '../../board/time.js';
import { daysOfOperation } from '../words.js';
import { readDay } from './fields.js';

/**
 * Dates, counted from 1970. Weekdays start at 1 for Monday. `rate` is 2 for every second week.
 * @typedef {{ firstDay: number, lastDay: number, weekdays: readonly number[], rate: number }} Period
 */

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
export const daysOf = ({ firstDay, lastDay, weekdays, rate }) =>
    Array.from({ length: lastDay - firstDay + 1 }, (_, at) => firstDay + at).filter(
        day => weekdays.includes(weekday(day) + 1) && Math.floor((day - firstDay) / 7) % rate === 0,
    );

/**
 * Formats a period: `1.3.5.. Mon 2 Nov 2026 – Fri 26 Mar 2027`.
 * @param {Period} period
 */
export const periodName = ({ firstDay, lastDay, weekdays, rate }) =>
    `${weekdays.length === 7 ? 'daily' : daysOfOperation(weekdays)} ${rate > 1 ? `every ${rate} weeks ` : ''}${daysName(firstDay, lastDay)}`;

/**
 * Returns the shortest period that contains some days. If they span more than a period can, it contains those near `day`.
 * @param {readonly number[]} days @param {number} day
 * @returns {Period}
 */
export function periodOf(days, day) {
    const isTooLong = Math.max(day, ...days) - Math.min(day, ...days) >= PERIOD_MAX;
    const near = [day, ...days].filter(it => !isTooLong || Math.abs(it - day) < PERIOD_MAX / 2);
    const [firstDay, lastDay] = [Math.min(...near), Math.max(...near)];
    const weeks = new Set(near.map(it => Math.floor((it - firstDay) / 7)));
    const rate = weeks.size > 2 && [...weeks].every(it => it % 2 === 0) ? 2 : 1;
    return { firstDay, lastDay, weekdays: DAILY.filter(number => near.some(it => weekday(it) + 1 === number)), rate };
}

/**
 * Returns a period that starts on another day. A fortnightly one starts on the next day that keeps its weeks.
 * @param {Period} period @param {number} firstDay
 * @returns {Period}
 */
export function startingOn(period, firstDay) {
    if (period.rate === 1) return { ...period, firstDay };
    const remaining = daysOf(period).filter(day => day >= firstDay);
    const candidates = remaining.map(day => ({ ...period, firstDay: day }));
    return candidates.find((it, at) => daysOf(it).join() === remaining.slice(at).join()) ?? { ...period, firstDay };
}

/** @param {readonly number[]} weekdays @param {number} days */
export const laterWeekdays = (weekdays, days) => weekdays.map(it => ((((it - 1 + days) % 7) + 7) % 7) + 1);

/** @type {(period: Period, days: number) => Period} */
export const laterPeriod = ({ firstDay, lastDay, weekdays, rate }, days) => ({
    firstDay: firstDay + days,
    lastDay: lastDay + days,
    weekdays: laterWeekdays(weekdays, days),
    rate,
});

/**
 * Returns the furthest day that a new weekday misses at an unchanged end of a period: in that end's week, or next to it.
 * No day is missed unless that week loses one.
 * @param {Period} before @param {Period} after @param {'firstDay'|'lastDay'} end
 */
export function missedDay(before, after, end) {
    const monday = before[end] - weekday(before[end]);
    const losesDay = daysOf(before).some(
        day => day - weekday(day) === monday && !after.weekdays.includes(weekday(day) + 1),
    );
    if (before[end] !== after[end] || !losesDay) return undefined;
    const [step, rest] = end === 'lastDay' ? [1, 6 - weekday(after[end])] : [-1, weekday(after[end])];
    return DAILY.slice(0, rest || 1)
        .map(days => after[end] + step * days)
        .reverse()
        .find(day => !before.weekdays.includes(weekday(day) + 1) && daysOf({ ...after, [end]: day }).includes(day));
}

/**
 * Divides the days of a series' new period on which the flight does not operate. The `gaps` were already missing from
 * the old period, or lie in a week of a longer break. The change of the period asks for the `added` days.
 * @param {Period} before @param {Period} after
 * @param {readonly number[]} own the days of the series
 * @param {ReadonlySet<number>} flown the days on which the flight operates at any time
 */
export function missingDays(before, after, own, flown) {
    const old = new Set(daysOf(before));
    const isInBreak = (/** @type {number} */ day) =>
        day > before.firstDay &&
        day < before.lastDay &&
        own.every(it => it - weekday(it) !== day - weekday(day)) &&
        Math.min(...own.filter(it => it > day)) - Math.max(...own.filter(it => it < day)) > 14;
    const missing = daysOf(after).filter(day => !flown.has(day));
    const gaps = missing.filter(day => old.has(day) || isInBreak(day));
    return { gaps, added: missing.filter(day => !gaps.includes(day)) };
}
