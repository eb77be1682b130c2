// Renders the effects of a change in a dialog: a list with the losses first, its warnings and the changed legs.

import { make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { dayName, dayOf } from '../../board/time.js';
import { breachLines } from '../breaches.js';
import { mismatchOf, sumOf, timeOf } from '../effects.js';
import { counted, violationText } from '../words.js';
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
    const head = make(
        'tr',
        {},
        ...headings.map((it, at) => make('th', { scope: 'col', ...styles[at] }, it.replace('#', ''))),
    );
    const body = rows.map(row => make('tr', {}, ...row.map((cell, at) => make('td', styles[at], cell))));
    const rest = `and ${(total - rows.length).toLocaleString('en')} more`;
    if (total > rows.length)
        body.push(make('tr', {}, make('td', { colspan: String(headings.length), class: 'quiet' }, rest)));
    const listing = make(
        'div',
        { class: 'listing', tabindex: '0', role: 'region', 'aria-label': name },
        make('table', {}, make('thead', {}, head), make('tbody', {}, ...body)),
    );
    markHiddenRows(listing);
    return listing;
}

/**
 * Returns a heading and a table, or nothing if `total` is zero.
 * @param {string} title @param {string[]} headings @param {(Node|string)[][]} rows
 * @param {{ total?: number, isWarning?: boolean }} [options] @returns {HTMLElement[]}
 */
export const section = (title, headings, rows, { total = rows.length, isWarning = false } = {}) =>
    total ? [make('h3', isWarning ? { class: 'warned' } : {}, title), table(title, headings, rows, total)] : [];

/**
 * Returns a table with one column, or nothing if `total` is zero.
 * @param {string} title @param {string[]} lines @param {number} [total]
 */
export function list(title, lines, total = lines.length) {
    const rows = lines.map(it => [make('span', { class: 'wraps' }, it)]);
    return total ? [table(title, [title], rows, total)] : [];
}

/**
 * Keeps the class `has-more` on a box while it has rows below its edge. Many systems hide scrollbars.
 * @param {HTMLElement} box
 */
function markHiddenRows(box) {
    const update = () => box.classList.toggle('has-more', box.scrollHeight - box.scrollTop - box.clientHeight > 1);
    box.addEventListener('scroll', update);

    const observer = new ResizeObserver(update);
    for (const element of [box, ...box.children]) observer.observe(element);
}

/**
 * Lists the facts of a change.
 * @param {Pick<Effects, 'facts'>} effects
 */
export const factsOf = ({ facts }) =>
    make('ul', { class: 'effects' }, ...facts.map(it => make('li', { class: it.is_loss ? 'loss' : '' }, it.text)));

/**
 * Lists the new violations and type mismatches. Violations that differ only in their dates share a line.
 * @param {Effects} effects
 */
export function warningsOf({ counts, violations, mismatches }) {
    /** @type {Map<string, { text: string, count: number, days: Set<string> }>} */
    const groups = new Map();
    for (const violation of [...violations].sort((a, b) => a.days[0].localeCompare(b.days[0]))) {
        const key = JSON.stringify(violation.pattern);
        const group = groups.get(key) ?? { text: violationText(violation), count: 0, days: new Set() };
        groups.set(key, { ...group, count: group.count + 1, days: group.days.add(violation.days[0]) });
    }
    const named = [...groups.values()].slice(0, NAMED_MAX);
    const items = named.map(({ text, days }) =>
        make('li', {}, days.size > 1 ? `${text} (and ${counted(days.size - 1, 'other day')})` : text),
    );
    const rest = sumOf(counts.violations.new) - named.reduce((sum, it) => sum + it.count, 0);
    if (rest > 0) items.push(make('li', {}, `and ${counted(rest, 'more violation')}`));
    const types = mismatches.slice(0, NAMED_MAX);
    const others = counts.legs.mismatched - types.reduce((sum, it) => sum + it.legs, 0);
    const warning = [...types.map(mismatchOf), ...(others > 0 ? [`and ${counted(others, 'more leg')}`] : [])].join(
        '. ',
    );
    return [
        ...(items.length ? [make('ul', { class: 'violations' }, ...items)] : []),
        ...(warning
            ? [make('p', { class: 'notice mismatch' }, `${warning}. This is a warning, not a violation.`)]
            : []),
    ];
}

/**
 * Warns of the legs that stay at airports from which their aircraft is banned.
 * @param {{ ban_breaches: number, replan?: boolean }} outcome
 */
export function bansOf({ ban_breaches: count, replan }) {
    const legs = counted(count, 'leg stays on an aircraft', 'legs stay on aircraft');
    const advice = replan ? 'An aircraft that is already there keeps its departure.' : '“Plan season” can move them.';
    return count ? [make('p', { class: 'notice' }, `${legs} banned from one of the stations. ${advice}`)] : [];
}

/**
 * Lists the new and ended breaches of house rules, and the rules that were not checked.
 * @param {import('../changes.js').Answer} answer
 */
export function breachesOf({ breaches }) {
    const { warnings, ended } = breachLines(breaches);
    /** @type {(style: string, lines: string[]) => HTMLElement[]} */
    const block = (style, lines) =>
        lines.length ? [make('div', { class: style }, ...lines.map(text => make('div', {}, text)))] : [];
    return [...block('notice', warnings), ...block('quiet', ended)];
}

/**
 * Returns a table cell with a value, preceded by the old value if it differs.
 * @param {string|null} before
 * @param {string|null} after
 */
function transition(before, after) {
    if (after === null) return before ?? '';
    if (before === null || before === after) return after;
    return make('span', {}, make('del', {}, before), ' ', make('ins', {}, after));
}

/**
 * Returns a heading and a table of changed legs, or nothing if there are none.
 * @param {Board} board
 * @param {string} title
 * @param {Effects['legs']} legs
 * @param {number} total the number of such legs, including those that are not listed
 */
export function legSection(board, title, legs, total) {
    /** @param {LegState} leg */
    const dateOf = leg => (look.isLocal ? Date.parse(leg.day) / 86400e3 : dayOf(timeOf(leg.departure)));
    /** @type {(leg: LegState, end: 0|1) => string} */
    const timeOn = (leg, end) => {
        const time = timeOf(end ? leg.arrival : leg.departure);
        return timeText(
            time,
            dateOf(leg),
            shownOffset(board, !look.isLocal, end ? leg.to : leg.from, time, Number(leg.offsets[end])),
        );
    };
    const mode = look.isLocal ? 'local' : 'UTC';
    /** @type {[name: string, text: (leg: LegState) => string, isShownOnlyIfChanged?: boolean][]} */
    const all = [
        ['Flight', leg => leg.flight],
        ['Date', leg => dayName(dateOf(leg))],
        ['Route', leg => `${leg.from}–${leg.to}`],
        [`STD (${mode})`, leg => timeOn(leg, 0)],
        [`STA (${mode})`, leg => timeOn(leg, 1)],
        ['Type', leg => leg.aircraft_type || 'none', true],
        ['Service', leg => leg.service_type, true],
        [
            'Aircraft',
            leg => leg.aircraft.map(it => it.registration).join(', ') || (leg.rotation ? 'no aircraft' : 'unassigned'),
        ],
    ];
    const columns = all.filter(
        ([, text, isOptional]) =>
            !isOptional || legs.some(({ before, after }) => before && after && text(before) !== text(after)),
    );
    const rows = legs.map(({ before, after }) =>
        columns.map(([, text]) => transition(before && text(before), after && text(after))),
    );
    const headings = columns.map(([name]) => name);
    return section(title, headings, rows, { total, isWarning: legs.every(it => it.loss || it.before?.has_departed) });
}

/**
 * Returns the listed legs of one table.
 * @param {Effects['legs']} legs @param {import('../effects.js').ChangedLeg['loss']} loss @param {boolean} hasDeparted
 */
const legsWith = (legs, loss, hasDeparted) =>
    legs.filter(it => it.loss === loss && Boolean(it.before?.has_departed) === hasDeparted);

/**
 * Returns the tables of the departed, the cancelled and the unassigned legs.
 * @param {Board} board
 * @param {Effects} effects
 */
export function lossesOf(board, { counts, legs, unassigned, departed }) {
    /** @type {[title: string, legs: Effects['legs'], total: number][]} */
    const sections = [
        ['Departed legs that are cancelled', legsWith(legs, 'cancelled', true), departed.cancelled],
        ['Departed legs that become unassigned', legsWith(legs, 'unassigned', true), departed.unassigned],
        ['Departed legs that change', legsWith(legs, null, true), departed.others],
        ['Cancelled legs', legsWith(legs, 'cancelled', false), counts.legs.cancelled - departed.cancelled],
        ['Legs that become unassigned', legsWith(legs, 'unassigned', false), unassigned - departed.unassigned],
    ];
    return sections.flatMap(it => legSection(board, ...it));
}

/**
 * Returns the tables of all changed legs, with the losses first.
 * @param {Board} board
 * @param {Effects} effects
 */
export function changesOf(board, effects) {
    const { counts, legs, unassigned, departed } = effects;
    const lost = counts.legs.cancelled + unassigned + departed.others;
    return [
        ...lossesOf(board, effects),
        ...legSection(
            board,
            lost ? 'Other changed legs' : 'Changed legs',
            legsWith(legs, null, false),
            counts.legs.total - lost,
        ),
    ];
}
