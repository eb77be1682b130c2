// Loads the reason why the selected leg has no aircraft, for its card.

import { BASE } from './early.js';
import { forPlanners } from './fetch.js';
import { button, make } from './page.js';

/** @typedef {import('./board.js').Board} Board */

/** The maximum number of unassigned legs at which a reason loads without a click. The server computes all reasons. */
const AUTOMATIC_LEGS_MAX = 20_000;

export class Reason {
    /** The id of the leg that the element describes in the current plan. */
    #leg = '';
    #element = make('span');
    #asking = new AbortController();

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        // Any change of the plan can change the reason.
        board.addEventListener('findings', () => {
            const isShown = this.#element.isConnected && board.picked.has(this.#leg);
            if (isShown) this.#update();
            else this.#leg = '';
        });
    }

    /**
     * Returns the element that shows a leg's reason once it has loaded.
     * @param {string} id
     */
    of(id) {
        if (id !== this.#leg) {
            this.#leg = id;
            this.#element.textContent = 'Loading…';
            this.#update();
        }
        return this.#element;
    }

    #update() {
        this.#asking.abort();
        const { total } = this.board.reading.unassigned;
        if (total > AUTOMATIC_LEGS_MAX) this.#element.replaceChildren(button('Show', () => void this.#read()));
        else if (this.board.findings.isRead) void this.#read();
    }

    async #read() {
        this.#asking.abort();
        this.#asking = new AbortController();
        const { signal } = this.#asking;
        try {
            const sql = 'SELECT reason FROM rotabase.unassigned_legs WHERE id = $1';
            const [row] = await this.board.remote.rows(sql, [this.#leg], signal);
            if (signal.aborted) return;

            const reason = forPlanners(row?.[0] ?? 'none').replace(/^./, first => first.toUpperCase());
            this.#element.replaceChildren(make('a', { href: `${BASE}/unassigned`, title: 'Show remedies' }, reason));
        } catch (error) {
            if (!signal.aborted) this.#element.textContent = `Not loaded: ${/** @type {Error} */ (error).message}`;
        }
    }
}
