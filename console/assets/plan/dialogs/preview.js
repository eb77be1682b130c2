// Renders the effects of a change in a dialog: its new violations, its warnings and the changed legs.

import { make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { dayName } from '../../board/time.js';
import { mismatchOf, sumOf, timeOf } from '../effects.js';
import { counted, signOf, worded } from '../words.js';
import { shownOffset, timeText } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../effects.js').Effects} Effects */
/** @typedef {import('../effects.js').LegState} LegState */

/** The maximum number of violations, and of type mismatches, that a dialog lists. */
const NAMED_MAX = 4;

/**
 * Creates a scrollable table.
 * @param {string} name
 * @param {string[]} headings a heading that starts with `#` belongs to a column of numbers
 * @param {(Node|string)[][]} rows
 * @param {number} [total] the number of rows, including those that are not listed
 */
export function table(name, headings, rows, total = rows.length) {
    const styles = headings.map(it => ({ class: it.startsWith('#') ? 'number' : '' }));
    const head = make('tr', {}, ...headings.map((it, at) => make('th', { scope: 'col', ...styles[at] }, it.replace('#', ''))));
    const body = rows.map(row => make('tr', {}, ...row.map((cell, at) => make('td', styles[at], cell))));
    const rest = `and ${(total - rows.length).toLocaleString('en')} more`;
    if (total > rows.length) body.push(make('tr', {}, make('td', { colspan: String(headings.length), class: 'quiet' }, rest)));
    return make('div', { class: 'listing', tabindex: '0', role: 'region', 'aria-label': name },
        make('table', {}, make('thead', {}, head), make('tbody', {}, ...body)));
}

/**
 * Lists the new violations and type mismatches. Violations that differ only in their dates share a line.
 * @param {Effects} effects
 */
export function warningsOf({ counts, violations, mismatches }) {
    /** @type {Map<string, { text: string, count: number, days: Set<string> }>} */
    const groups = new Map();
    for (const { kind, detail } of violations) {
        const key = detail.replaceAll(/\/\d\d[A-Z]{3}\d\d/g, '');
        const group = groups.get(key) ?? { text: `${signOf(kind)} ${worded(detail)}`, count: 0, days: new Set() };
        groups.set(key, { ...group, count: group.count + 1, days: group.days.add(detail) });
    }
    const named = [...groups.values()].slice(0, NAMED_MAX);
    const items = named.map(({ text, days }) => make('li', {}, days.size > 1 ? `${text} (and ${counted(days.size - 1, 'other day')})` : text));
    const rest = sumOf(counts.violations.new) - named.reduce((sum, it) => sum + it.count, 0);
    if (rest > 0) items.push(make('li', {}, `and ${counted(rest, 'more violation')}`));
    const types = mismatches.slice(0, NAMED_MAX);
    const others = counts.legs.mismatched - types.reduce((sum, it) => sum + it.legs, 0);
    const warning = [...types.map(mismatchOf), ...others > 0 ? [`and ${counted(others, 'more leg')}`] : []].join('. ');
    return [
        ...items.length ? [make('ul', { class: 'violations' }, ...items)] : [],
        ...warning ? [make('p', { class: 'notice mismatch' }, `${warning}. This is a warning, not a violation.`)] : [],
    ];
}

/**
 * Returns a table cell with a value, preceded by the old value if it differs.
 * @param {string|null} before
 * @param {string|null} after
 */
function transition(before, after) {
    if (after === null) return make('del', {}, before ?? '');
    if (before === null || before === after) return after;
    return make('span', {}, make('del', {}, before), ' ', make('ins', {}, after));
}

/**
 * Returns the table of the changed legs.
 * @param {Board} board
 * @param {Effects} effects
 * @param {boolean} [isUtc]
 */
export function changesOf(board, { counts, legs }, isUtc = !look.isLocal) {
    /** @type {(leg: LegState, end: 0|1) => string} */
    const timeOn = (leg, end) => {
        const time = timeOf(end ? leg.arrival : leg.departure);
        return timeText(time, Date.parse(leg.day) / 86400e3, shownOffset(board, isUtc, end ? leg.to : leg.from, time, Number(leg.offsets[end])));
    };
    const mode = isUtc ? 'UTC' : 'local';
    /** @type {[string, (leg: LegState) => string][]} */
    const columns = [
        ['Flight', leg => leg.flight],
        ['Date', leg => dayName(Date.parse(leg.day) / 86400e3)],
        ['Route', leg => `${leg.from}–${leg.to}`],
        [`STD (${mode})`, leg => timeOn(leg, 0)],
        [`STA (${mode})`, leg => timeOn(leg, 1)],
        ['Type', leg => leg.aircraft_type || 'none'],
        ['Service', leg => leg.service_type],
        ['Aircraft', leg => leg.aircraft.map(it => it.registration).join(', ')
            || (leg.rotation ? board.schedule.rotations.get(leg.rotation)?.name ?? 'new rotation' : 'unassigned')],
    ];
    const rows = legs.map(({ before, after }) => columns.map(([, text]) => transition(before && text(before), after && text(after))));
    return rows.length ? [table('Changed legs', columns.map(([name]) => name), rows, counts.legs.total)] : [];
}
