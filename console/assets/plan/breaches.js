// Describes the breaches of house rules that a previewed change adds and ends, and finds those of closures after a save.

import { ApiError } from '../board/fetch.js';
import { dayName } from '../board/time.js';

/** @typedef {{ rule: string, flight: string, message: string, first_day: string, count: number }} BreachSeries */
/** @typedef {{ count: number, series: BreachSeries[] }} BreachList */
/** @typedef {{ added: BreachList, ended: BreachList, total: number, unchecked: { rule: string, reason: string }[] }} BreachChanges */

/** The maximum number of flights that are named for each rule. */
const NAMED_MAX = 3;

const CLOSURE_BREACHES = `SELECT leg_id, message FROM breaches_of('closures') WHERE leg_id = ANY ($1::uuid[]) ORDER BY 2`;

/**
 * Returns a warning about the legs' breaches of bans and curfews that the board had not marked, or an empty string.
 * @param {import('../board/board.js').Board} board @param {string[]} legs
 * @param {ReadonlyMap<string, [string, string][]>} marked the rules and messages before the change, by leg
 */
export async function closureWarning(board, legs, marked) {
    if (!board.schedule.hasHouseRules || !legs.length) return '';

    // The rule may not exist. If it fails, the status bar already reports it as not checked.
    const rows = await board.remote
        .rows(CLOSURE_BREACHES, [legs])
        .catch(error => (error instanceof ApiError ? [] : Promise.reject(error)));
    const added = rows.filter(([leg, message]) => !marked.get(leg ?? '')?.some(it => it[1] === message));
    const messages = [...new Set(added.map(it => it[1]))].slice(0, NAMED_MAX);
    return messages.length ? `new breach of a closure: ${messages.join(', ')}` : '';
}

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
