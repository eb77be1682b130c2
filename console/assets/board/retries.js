// Repeats the board's failed background reads. Their errors have a separate line in the status bar, because a user who
// misses the outcome of a save may make the change again.

import { button } from './page.js';

/** @typedef {'legs'|'lines'|'unassigned'|'findings'|'comparison'|'table'|'everything'} ReadKind */

/** The minimum and maximum delay before the next attempt, in milliseconds. */
const PAUSE_MIN = 1000;
const PAUSE_MAX = 15_000;

export class Retries {
    /** @type {Map<ReadKind, () => Promise<unknown>>} */
    #failed = new Map();
    #isRunning = false;
    #isLoggedOut = false;

    /** @param {HTMLElement} notice */
    constructor(notice) {
        this.notice = notice;
    }

    /**
     * Runs a read, and schedules another attempt if it fails. Resolves after the first attempt.
     * @param {ReadKind} kind @param {() => Promise<unknown>} read
     */
    async run(kind, read) {
        await read().catch(error => this.add(kind, error, read));
    }

    /**
     * Shows the error of a read until all failed reads have succeeded.
     * @param {ReadKind} kind @param {import('./fetch.js').ApiError} error @param {() => Promise<unknown>} read
     */
    add(kind, error, read) {
        if (error.status === 401 || this.#isLoggedOut) return this.requireLogin();

        const cause = [error.message, error.detail, error.hint].filter(Boolean).join(' · ');
        const text = `The board may be out of date: ${cause}`;
        // A screen reader would announce the same text again.
        if (this.notice.textContent !== text) this.notice.textContent = text;

        this.#failed.set(kind, read);
        if (!this.#isRunning) void this.#repeat();
    }

    /** Stops the attempts, and offers to log in. */
    requireLogin() {
        if (this.#isLoggedOut) return;
        this.#isLoggedOut = true;
        this.#failed.clear();

        const login = button('Log in', () => location.reload());
        this.notice.replaceChildren('Your login has expired. The board may be out of date. ', login);
    }

    async #repeat() {
        this.#isRunning = true;
        for (let pause = PAUSE_MIN; this.#failed.size; pause = Math.min(2 * pause, PAUSE_MAX)) {
            await new Promise(done => setTimeout(done, pause));
            const reads = [...this.#failed];
            this.#failed.clear();
            await Promise.all(reads.map(([kind, read]) => this.run(kind, read)));
        }

        this.#isRunning = false;
        if (!this.#isLoggedOut) this.notice.replaceChildren();
    }
}
