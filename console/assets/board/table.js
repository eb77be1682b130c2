// Shows the board's lines and days as an HTML table.

import { KINDS } from './marks.js';
import { button, make } from './page.js';
import { dayName, dayOf } from './time.js';
import { staysOf, timeOf } from './words.js';
import { daysInView } from './tools.js';
import { flightOf } from './bar.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */

/** The number of lines per page of the table. */
const LINES_MAX = 30;

export class Table {
    #first = 0;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        this.place = make('section', { class: 'table', hidden: '', tabindex: '-1', 'aria-label': 'The board as a table' });
        board.surface.after(this.place);
        this.place.addEventListener('keydown', event => {
            if (event.key !== 'Escape' && event.key.toLowerCase() !== 'l') return;
            event.preventDefault();
            this.toggle();
        });
    }

    toggle() {
        const { board, place } = this;
        place.hidden = !place.hidden;
        if (place.hidden) return board.surface.focus();
        this.#first = Math.max(0, board.lines.findIndex(it => board.y(it) !== null));
        this.#show().catch(error => board.fail(error));
    }

    async #show() {
        const { board, place } = this;
        const [from, to] = board.span;
        const lines = board.lines.slice(this.#first, this.#first + LINES_MAX);
        board.reading.reader.want([{ keys: lines.flatMap(it => it.rotations.map(rotation => rotation.id)), from, to }], []);
        await board.reading.reader.settled();
        const body = make('tbody');
        for (const line of lines) {
            for (const leg of board.legsOf(line, from, to)) body.append(this.#row(leg, line.registration ?? 'no aircraft'));
        }
        /** @param {number} step */
        const go = step => () => {
            this.#first = Math.max(0, Math.min(board.lines.length - 1, this.#first + step * LINES_MAX));
            this.#show().catch(error => board.fail(error));
        };
        const last = Math.min(board.lines.length, this.#first + LINES_MAX);
        const names = ['Aircraft', 'Rotation', 'Flight', 'From', 'To', 'Day', 'STD', 'STA', 'Ground time', 'Type', 'Violations'];
        place.replaceChildren(
            make('div', { class: 'row' }, make('h2', {}, `${daysInView(board)}, UTC`),
                make('span', { class: 'quiet' }, `rows ${this.#first + 1} to ${last} of ${board.lines.length.toLocaleString('en')}`),
                button('Previous rows', go(-1)), button('Next rows', go(1)), button('Back to the board', () => this.toggle(), 'L')),
            make('table', { class: 'rows' }, make('thead', {}, make('tr', {}, ...names.map(it => make('th', { scope: 'col' }, it)))), body));
        place.scrollTop = 0;
        place.focus();
    }

    /** @param {Leg} leg @param {string} airplane */
    #row(leg, airplane) {
        const { board } = this;
        const { before } = staysOf(board, leg);
        const signs = board.store.after(leg).map(it => `${KINDS[/** @type {import('./marks.js').Kind} */ (it.kind)]?.name ?? it.kind} after this leg`);
        if (leg.isShared) signs.push(KINDS.designator.name);
        const go = button(flightOf(leg), () => {
            this.toggle();
            void board.show({ leg });
        });
        go.className = 'plain';
        const ground = before ? `${before.minutes}${before.minutes < before.needed ? `, minimum ${before.needed}` : ''}` : '';
        const rotation = board.schedule.rotations.get(leg.rotation ?? '')?.name ?? '';
        const cells = [airplane, rotation, go, leg.from, leg.to, dayName(dayOf(leg.departure)), timeOf(leg, leg.departure),
            timeOf(leg, leg.arrival), ground, leg.type, signs.join(', ')];
        return make('tr', {}, ...cells.map(it => make('td', {}, it)));
    }
}
