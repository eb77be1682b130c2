// Forms for assigning legs to a line, swapping the remaining legs of two lines, and building rotations from unassigned
// legs.

import { button, make } from '../board/page.js';
import { flightOf } from '../board/bar.js';
import { allLines } from '../board/lines.js';
import { dayName, isoDay, dayOf } from '../board/time.js';
import { fittingLines } from './fits.js';
import { Form, field, tick } from './form.js';
import { Hand, nameOf, rotationFor, wholeFlights } from './hand.js';
import { laterRotations, legsOfAnswer } from './retime.js';
import { chain, moveFrom, swap } from './statements.js';
import { counted, nameOfLeg } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./changes.js').Changes} Changes */
/** @typedef {import('./rules.js').Leg} Leg */

/** The maximum number of suggested aircraft. */
const OFFERED_MAX = 8;

/**
 * Finds a line by registration or rotation name. A partial match must be unique.
 * @param {readonly Line[]} lines
 * @param {string} text
 */
function find(lines, text) {
    const wanted = text.trim().toLowerCase();
    if (!wanted) return null;
    const names = lines.map(line => [line.registration, ...line.rotations.map(it => it.name)].map(it => it?.toLowerCase()));
    const at = names.findIndex(it => it.includes(wanted));
    const near = at < 0 ? names.flatMap((it, index) => (it.some(name => name?.includes(wanted)) ? [index] : [])) : [at];
    return near.length === 1 ? lines[near[0] ?? -1] ?? null : null;
}

/**
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
export function openMove(board, changes, legs) {
    const whole = wholeFlights(board, legs);
    const [first] = whole;
    if (!first) return null;
    const lines = allLines(board.schedule);
    const hand = new Hand(board, whole, first);
    const names = make('datalist', { id: 'planning-lines' }, ...lines.map(line => make('option', { value: nameOf(line) })));
    const input = make('input', { type: 'text', list: 'planning-lines', autofocus: '', autocomplete: 'off', spellcheck: 'false' });
    const offers = make('p', { class: 'offers' }, 'Looking for available aircraft …');
    fittingLines(board, hand, lines).then(({ fitting, free }) => {
        const found = fitting.length ? fitting : free;
        const buttons = found.slice(0, OFFERED_MAX).map(line => button(nameOf(line), () => {
            input.value = nameOf(line);
            input.focus();
            form.changed();
        }));
        const more = found.length > OFFERED_MAX ? [`and ${found.length - OFFERED_MAX} more`] : [];
        const said = fitting.length ? 'Available:' : free.length ? 'Available, but with a violation:' : 'No aircraft of this type is available.';
        offers.replaceChildren(said, ...buttons, ...more);
    }, () => offers.remove());
    const behind = tick('and all following legs of this aircraft');
    /** @type {Node[]} */
    const fields = [
        make('p', {}, whole.length === 1 ? nameOfLeg(first) : counted(whole.length, 'leg')),
        field('To', input, 'a registration or a rotation name'), names,
    ];
    fields.push(offers);
    if (first.rotation !== null) fields.push(behind.label);
    const form = new Form(board, changes, 'Assign to aircraft', fields, () => {
        const line = find(lines, input.value);
        if (!line) return input.value.trim() ? 'This name does not identify exactly one aircraft or rotation.' : 'Choose an aircraft.';
        const shown = board.lines.find(it => it.id === line.id) ?? line;
        if (behind.input.checked && first.rotation !== null) return fromHere(board, first, shown);
        hand.aim(0, shown);
        if (!hand.isMoved) return 'The legs are already assigned there.';
        return { change: hand.change, summary: () => counted(whole.length, 'leg') };
    });
    return form.open();
}

/**
 * Builds the change that moves a leg and all following legs to another line.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Line} line
 */
function fromHere(board, leg, line) {
    const target = rotationFor(line, leg.departure);
    if (!target) return `${nameOf(line)} has no rotation at this time: move a leg there first.`;
    if (target.id === leg.rotation) return 'The legs are already assigned there.';
    const later = line.registration ? laterRotations(board, leg) : [];
    const from = board.lineOf(leg)?.registration ?? null;
    const title = `${flightOf(leg)} on ${dayName(leg.day)} and following legs to ${nameOf(line)}`;
    const statements = moveFrom({ leg, registration: from, later }, target.id, line.registration);
    const rotations = [leg.rotation ?? '', ...later, ...line.rotations.map(it => it.id)];
    const kinds = later.length ? ['airplanes'] : [];
    return { change: { title, statements, rotations, moves: [], kinds }, summary: legsOfAnswer };
}

/**
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
export function openSwap(board, changes, legs) {
    /**
     * The first selected leg of each line.
     * @type {Map<Line, Leg>}
     */
    const firsts = new Map();
    for (const leg of legs) {
        const line = board.lineOf(leg);
        if (line && !firsts.has(line)) firsts.set(line, leg);
    }
    const [one, two] = [...firsts].map(([line, leg]) => ({ line, leg, registration: line.registration, later: laterRotations(board, leg) }));
    if (!one || !two || firsts.size !== 2) {
        board.say('Select one leg in each of two rows (Ctrl+click). The aircraft swap from those legs onward.');
        return null;
    }
    // Later rotations are swapped only if both lines have an aircraft.
    if (one.registration === null || two.registration === null) [one.later, two.later] = [[], []];
    const from = [one, two].map(it => `${nameOf(it.line)} starting with ${nameOfLeg(it.leg)}`);
    const title = `${nameOf(one.line)} and ${nameOf(two.line)} swapped from ${dayName(one.leg.day)}`;
    const rotations = [one, two].flatMap(it => [it.leg.rotation ?? '', ...it.later]);
    const kinds = one.later.length + two.later.length ? ['airplanes'] : [];
    const change = { title, statements: swap(one, two), rotations, moves: [], kinds };
    const fields = from.map(it => make('p', {}, it));
    return new Form(board, changes, 'Swap from here', fields, () => ({ change, summary: legsOfAnswer })).open();
}

/**
 * Opens the form that builds rotations from unassigned legs and assigns them to aircraft.
 * @param {Board} board
 * @param {Changes} changes
 */
export function openBuild(board, changes) {
    const [first, last] = board.season.map(it => isoDay(dayOf(it)));
    const carrier = make('input', { type: 'text', size: '4', autocomplete: 'off', placeholder: 'all' });
    const from = make('input', { type: 'date', value: first ?? '' });
    const to = make('input', { type: 'date', value: last ?? '' });
    const assign = tick('Assign to available aircraft', true);
    const fields = [field('Carrier', carrier), field('Period from', from), field('Period to', to), assign.label];
    return new Form(board, changes, 'Build rotations from unassigned legs', fields, () => {
        const statements = chain(carrier.value.trim().toUpperCase(), from.value, to.value, assign.input.checked);
        const change = { title: 'Rotations built from unassigned legs', statements, rotations: [], moves: [], kinds: ['airplanes', 'open'] };
        return { change, summary: answer => answer.notices.flatMap(it => [it.message, it.detail ?? []].flat()).join('; ') };
    }).open();
}
