// The details panel on the right, which describes the selected legs.

import { History } from './history.js';
import { offsetsOf } from './labels.js';
import { isSurface } from './marks.js';
import { button, make } from './page.js';
import { Reason } from './reason.js';
import { keepVisible } from './reveal.js';
import { look } from './theme.js';
import { dayName, dayOf, daysName, duration, MINUTE } from './time.js';
import { blockOf, poolStatusOf, problemsOf, serviceOf, staysOf, timeOf, titleOf } from './words.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./words.js').Stay} Stay */

/** The maximum number of legs listed for a multiple selection. */
const NAMED_MAX = 12;

export class Card {
    #shown = '';

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        this.history = new History(board);
        this.reason = new Reason(board);
        for (const name of ['pick', 'legs', 'lines', 'breaches']) board.addEventListener(name, () => this.show());
    }

    show() {
        const { board } = this;
        const legs = [...board.picked].flatMap(id => board.leg(id) ?? []);
        const [first] = legs;
        const isOpen = first !== undefined;
        if (board.panel.hidden === isOpen) {
            board.panel.hidden = !isOpen;
            board.sheet.resize();
            const last = legs.at(-1);
            if (last) keepVisible(board, last);
        }
        if (!first) {
            this.#shown = '';
            return;
        }
        const content = legs.length === 1 ? this.#one(first) : this.#several(legs);
        // Keep the existing elements unless their text has changed.
        const name = [first.id, ...content.map(it => it.textContent)].join();
        if (name === this.#shown) return;
        this.#shown = name;
        const close = button('×', () => board.pick([]), 'Close (Esc)', 'plain close');
        close.setAttribute('aria-label', 'Close');
        // The commands stay in the document, so that an update loses neither their focus nor a click.
        const { card, commands } = board.parts;
        for (const child of [...card.children]) if (child !== commands) child.remove();
        commands.before(close, ...content.slice(0, 1));
        commands.after(...content.slice(1));
        card.querySelector('.unassigned-reason')?.append(this.reason.of(first.id));
        if (legs.length === 1) board.parts.card.append(this.history.of(first));
    }

    /** @param {Leg} leg */
    #one(leg) {
        const { board } = this;
        const line = board.lineOf(leg);
        const rotation = leg.rotation === null ? null : board.schedule.rotations.get(leg.rotation);
        const { before, after } = staysOf(board, leg);
        const isUnassigned = !isSurface(leg) && (leg.rotation === null || (line !== null && !line.registration));
        const pinEffect = line?.registration ? 'Planning keeps its aircraft' : 'No effect without an aircraft';
        /** @type {[string, Node|string|null][]} */
        const facts = [
            ['Block time', duration((leg.arrival - leg.departure) / MINUTE)],
            ['Aircraft type', leg.type || 'None'],
            ['Service type', serviceOf(leg)],
            ['Aircraft', leg.rotation === null ? poolStatusOf(leg) : line?.registration ?? 'None'],
            ['Pinned', leg.isPinned ? pinEffect : null],
            ['Reason', isUnassigned ? make('span', { class: 'unassigned-reason' }) : null],
            ['Rotation', leg.rotation === null ? null : rotation?.name ?? 'Unnamed'],
            ['Inbound turn', before && this.#stay(before)],
            ['Outbound turn', after && this.#stay(after)],
        ];
        const problems = problemsOf(board, leg).map(({ colour, sign, text }) => make('li', { class: colour }, make('b', { 'aria-hidden': 'true' }, sign), text));
        return [
            make('header', {}, make('h2', {}, titleOf(leg)), make('p', { class: 'quiet' }, dayName(leg.day, true))),
            ...problems.length ? [make('ul', { class: 'problems' }, ...problems)] : [],
            this.#times(leg),
            make('dl', {}, ...facts.flatMap(([name, value]) => (value ? [make('dt', {}, name), make('dd', {}, value)] : []))),
        ];
    }

    /**
     * Builds the table of departure and arrival times, in UTC and local time.
     * @param {Leg} leg
     */
    #times(leg) {
        /** @param {string} name @param {number} time @param {number} offset */
        const row = (name, time, offset) => make('tr', {}, make('th', { scope: 'row' }, name),
            make('td', {}, timeOf(leg, time)), make('td', {}, timeOf(leg, time, offset)));
        return make('table', { class: 'leg-times' },
            make('tr', {}, make('td'), make('th', { scope: 'col' }, 'UTC'), make('th', { scope: 'col' }, 'Local')),
            row(`STD ${leg.from}`, leg.departure, leg.departureOffset), row(`STA ${leg.to}`, leg.arrival, leg.arrivalOffset));
    }

    /**
     * Builds a button that shows a turn's ground time and goes to its other leg.
     * @param {Stay} stay
     */
    #stay({ minutes, needed, airport, leg }) {
        const minimum = needed ? `Minimum ground time ${duration(needed)}. ` : '';
        return button(`${duration(minutes)} at ${airport}`, () => void this.board.show({ leg }), `${minimum}Go to ${titleOf(leg)}`, 'plain');
    }

    /** @param {Leg[]} legs */
    #several(legs) {
        const sorted = [...legs].sort((a, b) => a.departure - b.departure);
        const [first, last] = [sorted[0], sorted.at(-1)];
        const [start, end] = [dayOf(first?.departure ?? 0), dayOf(last?.departure ?? 0)];
        const days = daysName(start, end);
        const list = make('ul', { class: 'legs' });
        for (const leg of sorted.slice(0, NAMED_MAX)) {
            const offset = look.isLocal ? offsetsOf(leg, look)[0] : 0;
            const go = button(`${titleOf(leg)} · ${dayName(leg.day)} ${timeOf(leg, leg.departure, offset)}${look.isLocal ? '' : 'Z'}`, () => this.board.show({ leg }), '', 'plain');
            list.append(make('li', {}, go));
        }
        if (sorted.length > NAMED_MAX) list.append(make('li', { class: 'quiet' }, `and ${sorted.length - NAMED_MAX} more`));
        const pinned = legs.filter(leg => leg.isPinned).length;
        return [
            make('header', {}, make('h2', {}, `${legs.length.toLocaleString('en')} legs`), make('p', { class: 'quiet' }, days)),
            make('p', {}, `Block time ${blockOf(legs)}${pinned ? ` · ${pinned.toLocaleString('en')} pinned` : ''}`),
            list,
        ];
    }
}
