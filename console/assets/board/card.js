// The details panel on the right, which describes the selected legs.

import { History } from './history.js';
import { rotationsBeside } from './lines.js';
import { KINDS } from './marks.js';
import { button, make } from './page.js';
import { dayName, dayOf, duration, MINUTE } from './time.js';
import { blockOf, serviceOf, staysOf, timeOf, titleOf } from './words.js';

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
        board.addEventListener('pick', () => this.show());
        board.addEventListener('legs', () => this.show());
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
            if (last) board.reveal(last);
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
        const close = button('×', () => board.pick([]), 'Close (Esc)');
        close.className = 'plain close';
        board.parts.card.replaceChildren(close, ...content);
        if (legs.length === 1) board.parts.card.append(this.history.of(first));
    }

    /** @param {Leg} leg */
    #one(leg) {
        const { board } = this;
        const line = board.lineOf(leg);
        const rotation = leg.rotation === null ? null : board.schedule.rotations.get(leg.rotation);
        const where = leg.rotation === null ? 'unassigned leg' : [line?.registration, rotation?.name ?? 'unnamed'].filter(Boolean).join(' · ');
        const minutes = (leg.arrival - leg.departure) / MINUTE;
        return [
            make('h2', {}, titleOf(leg)),
            make('p', {}, dayName(leg.day, true)),
            this.#times(leg),
            make('p', {}, `${duration(minutes)} block · ${leg.type || 'no type'} · ${serviceOf(leg)}`),
            make('p', { class: 'quiet' }, where),
            this.#stays(leg),
        ];
    }

    /**
     * Builds the table of departure and arrival times, in UTC and local time.
     * @param {Leg} leg
     */
    #times(leg) {
        /** @param {string} name @param {string[]} cells */
        const row = (name, cells) => make('tr', {}, ...cells.map(it => make('td', {}, it)), make('th', { scope: 'row' }, name));
        const { departure, arrival, departureOffset, arrivalOffset } = leg;
        return make('table', { class: 'times' },
            make('tr', {}, make('th', { scope: 'col' }, leg.from), make('th', { scope: 'col' }, leg.to), make('td')),
            row('UTC', [timeOf(leg, departure), timeOf(leg, arrival)]),
            row('local', [timeOf(leg, departure, departureOffset), timeOf(leg, arrival, arrivalOffset)]));
    }

    /**
     * Builds the list of the leg's inbound and outbound turns and its violations.
     * @param {Leg} leg
     */
    #stays(leg) {
        const { before, after } = staysOf(this.board, leg);
        const list = make('ul', { class: 'stays' });
        if (before) list.append(this.#stay('Inbound turn', before, before.leg.to !== leg.from));
        if (after) list.append(this.#stay('Outbound turn', after, after.leg.from !== leg.to));
        const line = this.board.lineOf(leg);
        for (const { name } of line?.registration ? rotationsBeside(line, leg) : []) {
            const text = `${KINDS.airplane.sign} Overlapping rotations: ${line?.registration} also flies ${name ?? 'another rotation'} at this time`;
            list.append(make('li', { class: 'wrong' }, text));
        }
        if (leg.isShared) list.append(make('li', { class: 'wrong' }, `${KINDS.designator.sign} Duplicate flight number`));
        return list;
    }

    /** @param {string} name @param {Stay} stay @param {boolean} isBroken */
    #stay(name, { minutes, needed, airport, leg }, isBroken) {
        const isShort = minutes < needed;
        const sign = isBroken ? `${KINDS.continuity.sign} ` : isShort ? `${KINDS.ground_time.sign} ` : '';
        const text = isBroken ? `${sign}${name}: ${name === 'Inbound turn' ? `previous leg arrives ${leg.to}` : `next leg departs ${leg.from}`}`
            : `${sign}${name}: ${duration(minutes)} at ${airport}${needed ? `, minimum ${duration(needed)}` : ''}`;
        const other = button(text, () => this.board.show({ leg }), `Go to ${titleOf(leg)}`);
        other.className = 'plain';
        return make('li', isShort || isBroken ? { class: 'wrong' } : {}, other);
    }

    /** @param {Leg[]} legs */
    #several(legs) {
        const sorted = [...legs].sort((a, b) => a.departure - b.departure);
        const [first, last] = [sorted[0], sorted.at(-1)];
        const [start, end] = [dayOf(first?.departure ?? 0), dayOf(last?.departure ?? 0)];
        const days = `${start === end ? '' : `${dayName(start)} – `}${dayName(end, true)}`;
        const list = make('ul', { class: 'legs' });
        for (const leg of sorted.slice(0, NAMED_MAX)) {
            const go = button(`${titleOf(leg)} · ${dayName(dayOf(leg.departure))} ${timeOf(leg, leg.departure)}`, () => this.board.show({ leg }));
            go.className = 'plain';
            list.append(make('li', {}, go));
        }
        if (sorted.length > NAMED_MAX) list.append(make('li', { class: 'quiet' }, `and ${sorted.length - NAMED_MAX} more`));
        return [
            make('h2', {}, `${legs.length.toLocaleString('en')} legs`),
            make('p', {}, days),
            make('p', {}, `${blockOf(legs)} block hours`),
            list,
        ];
    }
}
