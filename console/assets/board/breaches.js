// Loads the breaches of house rules after the legs, and again after each change.

import { BASE } from './early.js';
import { ApiError } from './fetch.js';
import { breaches } from './marks.js';
import { make } from './page.js';

/** @typedef {import('./board.js').Board} Board */
/**
 * The response of `/api/breaches`.
 * @typedef {{ legs: Record<string, [string, string][]>, has_more: boolean,
 *    unchecked: { rule: string, reason: string }[] }} MarkedLegs
 */

/** The pause after a load, as a multiple of its duration. It limits the server's work during frequent changes. */
const PAUSE_FACTOR = 2;

export class BreachLoader {
    #isLoading = false;
    #isOutdated = false;
    /** Reports missing marks, so that the board does not look clean. */
    #notice = make('a', { href: `${BASE}/violations/rules`, hidden: '' });

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        board.parts.status.append(this.#notice);
        board.addEventListener('findings', () => void this.#update());
    }

    /** Runs one load at a time, and combines the changes that arrive meanwhile. */
    async #update() {
        this.#isOutdated = true;
        if (this.#isLoading) return;

        this.#isLoading = true;
        while (this.#isOutdated) {
            this.#isOutdated = false;
            await this.board.reading.reader.settled();
            const start = performance.now();
            await this.#load();
            await new Promise(done => setTimeout(done, PAUSE_FACTOR * (performance.now() - start)));
        }
        this.#isLoading = false;
    }

    async #load() {
        const { board } = this;
        if (!board.schedule.hasHouseRules) return this.#show({}, [], '');

        const { asOf } = board.remote;
        try {
            /** @type {MarkedLegs} */
            const { legs, has_more, unchecked } = await board.api('breaches', {});
            if (asOf !== board.remote.asOf) return;

            const gaps = [];
            if (unchecked.length) gaps.push(`House rules not checked: ${unchecked.map(it => it.rule).join(', ')}`);
            if (has_more) gaps.push(`Only ${Object.keys(legs).length.toLocaleString('en')} legs in breach are marked`);
            this.#show(legs, gaps, unchecked.map(it => `${it.rule}: ${it.reason}`).join('\n'));
        } catch (error) {
            this.#show({}, ['House rules not checked'], error instanceof ApiError ? error.message : String(error));
        }
    }

    /** @param {MarkedLegs['legs']} legs @param {string[]} gaps @param {string} reasons */
    #show(legs, gaps, reasons) {
        Object.assign(this.#notice, { hidden: !gaps.length, textContent: gaps.join(' · '), title: reasons });

        const entries = Object.entries(legs);
        if (JSON.stringify(entries) === JSON.stringify([...breaches])) return;

        breaches.clear();
        for (const [leg, listed] of entries) breaches.set(leg, listed);
        this.board.sheet.renew();
        this.board.sheet.request();
        this.board.dispatchEvent(new Event('breaches'));
    }
}
