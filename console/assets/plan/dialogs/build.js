// The form that builds rotations from unassigned legs, and the tables that explain its result.

import { BASE } from '../../board/early.js';
import { button, make } from '../../board/page.js';
import { dayOf, daysName } from '../../board/time.js';
import { timeOf } from '../effects.js';
import { linesOf, outcomesOf } from '../outcomes.js';
import { LONGER_TIMEOUT, chain } from '../statements.js';
import { counted, worded } from '../words.js';
import { showDialog } from './dialog.js';
import { dateInput, field, fieldRow, readDay, textInput, tick } from './fields.js';
import { Form } from './form.js';
import { factsOf, table, warningsOf } from './preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Answer} Answer */
/** @typedef {import('../effects.js').Effects} Effects */

/** The maximum number of reasons in a table, and of the names listed for one reason. */
const REASONS_MAX = 100;
const NAMES_MAX = 3;

/**
 * A rotation or a series of links with its obstacle, and the number of rotations or links that it represents.
 * @typedef {{ name?: string, reason: string, count: number }} Subject
 */
/** @typedef {import('../outcomes.js').LinkSeries} LinkSeries */

/**
 * Describes a series of links, which has one link a day.
 * @param {LinkSeries} series
 * @returns {Subject}
 */
function linksOf({ flight, next_flight, airport, days, first_day, last_day, reason }) {
    const period = daysName(Date.parse(first_day) / 86400e3, Date.parse(last_day) / 86400e3);
    return {
        name: `${flight} to ${next_flight} at ${airport}, ${period}${days > 1 ? ` (${counted(days, 'link')})` : ''}`,
        reason,
        count: days,
    };
}

/** @param {LinkSeries} it */
const turnOf = it => `${linksOf(it).name}: ${it.reason}`;

/**
 * Returns a heading and a table of the reasons, most frequent first.
 * @param {string} title
 * @param {string[]} headings of the counts and of the subjects
 * @param {Subject[]} subjects
 */
function reasonsOf(title, headings, subjects) {
    /** @type {Map<string, { reason: string, names: string[], count: number }>} */
    const groups = new Map();
    for (const { name, reason, count } of subjects) {
        const group = groups.get(reason) ?? { reason, names: [], count: 0 };
        if (name) group.names.push(name);
        group.count += count;
        groups.set(reason, group);
    }
    const reasons = [...groups.values()].sort((a, b) => b.count - a.count);
    const rows = reasons.slice(0, REASONS_MAX).map(({ reason, names, count }) => {
        const listed = names.slice(0, NAMES_MAX);
        if (names.length > NAMES_MAX) listed.push(`and ${(names.length - NAMES_MAX).toLocaleString('en')} more`);
        return [
            make('span', { class: 'wraps' }, worded(reason)),
            count.toLocaleString('en'),
            ...(names.length ? [make('span', { class: 'wraps' }, listed.join('\n'))] : []),
        ];
    });
    return rows.length
        ? [make('h3', { class: 'warned' }, title), table(title, ['Reason', ...headings], rows, reasons.length)]
        : [];
}

/** The figures of outcomes that the facts of a change already state. */
const REPEATED_FIGURES = ['legs', 'assigned'];

/**
 * Returns the tables of the procedures' totals, their explanations and the new or assigned rotations.
 * @param {Effects} effects
 * @param {Answer} answer
 */
export function resultOf({ counts, rotations }, { notices }) {
    const totals = notices.flatMap(
        ({ message, figures }) =>
            figures
                ?.filter(it => !REPEATED_FIGURES.includes(it.field))
                .map(it => [worded(it.label), it.count.toLocaleString('en')]) ?? [[worded(message), '']],
    );
    const chains = outcomesOf(notices, 'chain');
    const unassigned = outcomesOf(notices, 'assign')
        .flatMap(it => it.unassigned.items)
        .map(({ reason }) => ({ reason, count: 1 }));
    const turns = chains
        .flatMap(it => linesOf(it.short_turns.series, turnOf))
        .map(it => [make('span', { class: 'wraps' }, worded(it))]);
    const listed = rotations.flatMap(it => it.after ?? []);
    const rows = listed.map(({ legs, first_departure, last_arrival, aircraft }) => [
        aircraft.map(it => it.registration).join(', ') || 'unassigned',
        Number(legs).toLocaleString('en'),
        first_departure ? daysName(dayOf(timeOf(first_departure)), dayOf(timeOf(last_arrival))) : '',
    ]);
    const total = Math.max(rows.length, counts.rotations.added, counts.rotations.assigned);
    return [
        ...reasonsOf('Rotations left unassigned', ['#Rotations'], unassigned),
        ...(unassigned.length
            ? [
                  make(
                      'p',
                      {},
                      make('a', { href: `${BASE}/data/airplanes` }, 'Add aircraft to the fleet'),
                      ' for these rotations, now or after saving.',
                  ),
              ]
            : []),
        ...reasonsOf(
            'Links not kept',
            ['#Links', 'Series'],
            chains.flatMap(it => it.broken_links.series.items).map(linksOf),
        ),
        ...(turns.length ? [table('Short turns', ['Short turns that cost an extra aircraft'], turns)] : []),
        ...(totals.length ? [table('Totals', ['Result', '#Count'], totals)] : []),
        ...(rows.length
            ? [make('h3', {}, 'Rotations'), table('Rotations', ['Aircraft', '#Legs', 'Period'], rows, total)]
            : []),
    ];
}

/**
 * Shows the result of the saved change.
 * @param {Board} board
 * @param {Answer} answer
 */
function showResult(board, answer) {
    const { effects } = answer;
    if (!effects) return board.say('The result was lost with the connection. The Changes page lists the change.');
    const content = [make('output', {}, factsOf(effects)), ...warningsOf(effects), ...resultOf(effects, answer)];
    const buttons = make(
        'div',
        { class: 'buttons' },
        button('Close', () => dialog.close()),
    );
    const dialog = showDialog(board, 'Rotations built', [make('div', { class: 'body details' }, ...content), buttons]);
}

/**
 * Opens the form that builds rotations from unassigned legs and assigns them to aircraft.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 */
export function openBuild(board, changes) {
    const carrier = textInput('carrier', '', { class: 'code', maxlength: '3', placeholder: 'All', autofocus: '' });
    const [from, to] = [dateInput('period_from', ''), dateInput('period_to', '')];
    const assign = tick('Assign to available aircraft', true, { name: 'assign' });
    const fields = [
        fieldRow(field('Carrier', carrier), field('Period from (optional)', from), field('Period to (optional)', to)),
        assign.label,
    ];
    return new Form(
        board,
        changes,
        'Build rotations from unassigned legs',
        fields,
        () => {
            const code = carrier.value.trim().toUpperCase();
            if (!/^(?:[A-Z0-9]{2,3})?$/.test(code)) return 'An airline code has two or three letters and digits.';
            if ([from, to].some(it => it.validity.badInput || (it.value && readDay(it.value) === null)))
                return 'Complete or clear the dates.';
            if (from.value && to.value && to.value < from.value) return 'The period ends before it starts.';
            return {
                title: 'Rotations built',
                statements: [LONGER_TIMEOUT, ...chain(code, from.value, to.value, assign.input.checked)],
                moves: [],
                actions: [{ name: 'Show result', run: answer => showResult(board, answer) }],
            };
        },
        { details: resultOf },
    ).open();
}
