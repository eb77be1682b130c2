// Shows the board's lines and days as an HTML table.

import { offsetsOf } from './labels.js';
import { isSurface } from './marks.js';
import { button, make } from './page.js';
import { look } from './theme.js';
import { dayName, dayOf, duration } from './time.js';
import { problemsOf, staysOf, timeOf } from './words.js';
import { daysInView } from './tools.js';
import { flightOf } from './bar.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */

/** The number of lines per page of the table. Each lane of unassigned legs counts as a line. */
const LINES_MAX = 30;

export class Table {
    #first = 0;
    /** The days, filter and time mode that the table shows. */
    #shown = '';

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        this.place = make('section', { class: 'table', hidden: '', tabindex: '-1', 'aria-label': 'The board as a table' });
        board.surface.after(this.place);
        // The toolbar stays usable, so follow its days, filter and time mode.
        board.addEventListener('rest', () => {
            if (this.place.hidden || this.#view === this.#shown) return;
            this.#first = 0;
            void board.retries.run('table', async () => this.place.hidden || this.#show(false));
        });
        this.place.addEventListener('keydown', event => {
            if (event.key !== 'Escape' && event.key.toLowerCase() !== 'l') return;
            event.preventDefault();
            this.toggle();
        });
    }

    toggle() {
        const { board, place } = this;
        place.hidden = !place.hidden;
        board.surface.inert = !place.hidden;
        if (place.hidden) return board.surface.focus();
        this.#first = Math.max(0, board.lines.findIndex(it => board.y(it) !== null));
        this.#show().catch(error => board.fail(error));
    }

    get #view() { return JSON.stringify([daysInView(this.board), this.board.filter, look.isLocal, look.zone.name]); }

    async #show(takesFocus = true) {
        const { board, place } = this;
        this.#shown = this.#view;
        const [from, to] = board.span;
        const lines = board.lines.slice(this.#first, this.#first + LINES_MAX);
        await board.reading.load(lines, from, to);
        const { lanes } = board.layout.poolIn([from, to], 0, board.scale.perPixel, look);
        const count = board.lines.length + lanes.length;
        const last = Math.min(count, this.#first + LINES_MAX);
        const pool = lanes.slice(Math.max(0, this.#first - board.lines.length), Math.max(0, last - board.lines.length)).flat();
        const body = make('tbody');
        for (const line of lines) {
            for (const leg of board.legsOf(line, from, to)) body.append(this.#row(leg, line.registration ?? 'No aircraft'));
        }
        for (const leg of pool.sort((a, b) => a.departure - b.departure)) body.append(this.#row(leg, isSurface(leg) ? 'Surface transport' : 'Unassigned'));
        /** @param {string} name @param {number} step @param {boolean} disabled */
        const go = (name, step, disabled) => Object.assign(button(name, () => {
            this.#first = Math.max(0, this.#first + step * LINES_MAX);
            this.#show().catch(error => board.fail(error));
        }), { disabled });
        const names = ['Aircraft', 'Rotation', 'Flight', 'From', 'To', 'Date', 'STD', 'STA', 'Ground time', 'Type', 'Violations and warnings'];
        place.replaceChildren(
            make('div', { class: 'row' }, make('h2', {}, `${daysInView(board)}, ${look.isLocal ? 'local times' : 'UTC'}`),
                make('span', { class: 'quiet' }, count ? `Board rows ${this.#first + 1}–${last} of ${count.toLocaleString('en')}` : 'No legs'),
                go('Previous rows', -1, this.#first === 0), go('Next rows', 1, last === count), button('Back to the board', () => this.toggle(), 'L')),
            make('table', { class: 'rows' }, make('thead', {}, make('tr', {}, ...names.map(it => make('th', { scope: 'col' }, it)))), body));
        place.scrollTop = 0;
        if (takesFocus) place.focus();
    }

    /** @param {Leg} leg @param {string} airplane */
    #row(leg, airplane) {
        const { board } = this;
        const { before } = staysOf(board, leg);
        const go = button(flightOf(leg), () => {
            this.toggle();
            void board.show({ leg });
        }, '', 'plain');
        const ground = before ? duration(before.minutes) : '';
        const rotation = board.schedule.rotations.get(leg.rotation ?? '')?.name ?? '';
        const [out, back] = offsetsOf(leg, look);
        const day = look.isLocal ? leg.day : dayOf(leg.departure);
        const cells = [airplane, rotation, go, leg.from, leg.to, dayName(day), timeOf({ ...leg, day }, leg.departure, out),
            timeOf({ ...leg, day }, leg.arrival, back), ground, leg.type, problemsOf(board, leg).map(it => it.text).join('; ')];
        return make('tr', {}, ...cells.map(it => make('td', {}, it)));
    }
}
