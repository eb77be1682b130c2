// Forms for assigning legs to an aircraft, and for swapping the remaining legs of two aircraft.

import { flightOf } from '../../board/bar.js';
import { allLines } from '../../board/lines.js';
import { button, make } from '../../board/page.js';
import { dayName } from '../../board/time.js';
import { fittingLines } from '../fits.js';
import { Hand, laterRotations, nameOf, rotationFor, wholeFlights } from '../hand.js';
import { report } from '../messages.js';
import { moveFrom, swap } from '../statements.js';
import { counted, nameOfLeg } from '../words.js';
import { field, textInput, tick } from './fields.js';
import { Form } from './form.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../../board/board.js').Line} Line */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */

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
    const input = textInput('aircraft', '', { list: 'planning-lines', autofocus: '' });
    const offers = make('p', { class: 'offers' }, 'Looking for available aircraft…');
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
        make('p', { class: 'subject' }, whole.length === 1 ? nameOfLeg(first) : counted(whole.length, 'leg')),
        field('Aircraft', input, 'A registration or a rotation name'), names,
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
        return hand.change;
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
    const title = `${flightOf(leg)} on ${dayName(leg.day)} and following legs assigned to ${nameOf(line)}`;
    const statements = moveFrom({ leg, registration: from, later }, target.id, line.registration);
    return { title, statements, moves: [] };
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
        report(board, 'warning', 'Select one leg in each of two rows (Ctrl+click). The aircraft swap from those legs onward.');
        return null;
    }
    // Later rotations are swapped only if both lines have an aircraft.
    if (one.registration === null || two.registration === null) [one.later, two.later] = [[], []];
    const from = [one, two].map(it => `${nameOf(it.line)} starting with ${nameOfLeg(it.leg)}`);
    const title = `${nameOf(one.line)} and ${nameOf(two.line)} swapped from ${dayName(one.leg.day)}`;
    const change = { title, statements: swap(one, two), moves: [] };
    const fields = from.map(it => make('p', { class: 'subject' }, it));
    return new Form(board, changes, 'Swap aircraft', fields, () => change).open();
}
