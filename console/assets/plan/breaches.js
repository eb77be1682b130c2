// Describes the breaches of house rules that a previewed change adds and ends.

import { dayName } from '../board/time.js';

/** @typedef {{ rule: string, flight: string, message: string, first_day: string, count: number }} BreachSeries */
/** @typedef {{ count: number, series: BreachSeries[] }} BreachList */
/** @typedef {{ added: BreachList, ended: BreachList, unchecked: { rule: string, reason: string }[] }} BreachChanges */

/** The maximum number of flights that are named for each rule. */
const NAMED_MAX = 3;

/** @param {BreachSeries} series */
function describe({ flight, message, first_day, count }) {
    const leg = flight ? `${flight}, ${dayName(Date.parse(first_day) / 86400e3)}: ` : '';
    return `${leg}${message}${count > 1 ? ` (and ${(count - 1).toLocaleString('en')} more)` : ''}`;
}

/** @param {'New'|'Ended'} adjective @param {BreachList} list */
function linesOf(adjective, { count, series }) {
    // The series are ordered by rule.
    const named = series.filter((it, at) => series[at - NAMED_MAX]?.rule !== it.rule);
    const lines = named.map(it => `${adjective} breach of house rule ${it.rule}: ${describe(it)}`);

    const rest = count - named.reduce((sum, it) => sum + it.count, 0);
    if (rest > 0) lines.push(`${adjective} breaches not listed: ${rest.toLocaleString('en')}`);
    return lines;
}

/**
 * Returns the lines about new breaches and unchecked rules, and those about ended breaches.
 * @param {BreachChanges|null|undefined} changes
 */
export function breachLines(changes) {
    if (!changes) return { warnings: [], ended: [] };

    const unchecked = changes.unchecked.map(it => `House rule ${it.rule} not checked: ${it.reason}`);
    return { warnings: [...linesOf('New', changes.added), ...unchecked], ended: linesOf('Ended', changes.ended) };
}
