// The changes that were made in this browser, for undo and redo, also after a reload.

import { undo } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/**
 * `id` is what `CALL undo` takes to turn the change around: that of the change, or of the undo that holds. Of two that are
 * undone, the one with the higher `undone` was undone later.
 * @typedef {{ id: string, title: string, rotations: string[], kinds: string[], undone: number }} Entry
 */

/** The changes that are remembered. */
const ENTRIES_MAX = 100;

/** What undoing says of a change that this database does not have. */
const NO_DATA_FOUND = 'P0002';

export class Journal {
    #isBusy = false;
    /**
     * Hears what is read again after a change, and up to which position.
     * @type {((read: import('./others.js').Read) => void)|null}
     */
    onRead = null;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    get #key() {
        return `rotabase.changes.${this.board.me?.user ?? ''}`;
    }

    /**
     * Other tabs write here as well.
     * @returns {Entry[]}
     */
    get entries() {
        try {
            const entries = JSON.parse(localStorage.getItem(this.#key) ?? '[]');
            return Array.isArray(entries) ? entries : [];
        } catch {
            return [];
        }
    }

    /** @param {Entry[]} entries */
    #keep(entries) {
        try {
            localStorage.setItem(this.#key, JSON.stringify(entries.slice(-ENTRIES_MAX)));
        } catch {
            // A browser that keeps nothing forgets its changes with the page; `Changes` has them all.
        }
    }

    /**
     * Notes a change. What was undone before it stays so.
     * @param {Omit<Entry, 'undone'>} made
     */
    add(made) {
        this.#keep([...this.entries.filter(it => !it.undone), { ...made, undone: 0 }]);
    }

    /**
     * Takes the newest change back that holds.
     * @returns {Promise<void>}
     */
    undo() {
        return this.#turn(entries => entries.filter(it => !it.undone).at(-1), 'undone', 'Redo', () => this.redo());
    }

    /**
     * Brings back what was undone last.
     * @returns {Promise<void>}
     */
    redo() {
        return this.#turn(entries => entries.filter(it => it.undone).sort((a, b) => a.undone - b.undone).at(-1),
            'made again', 'Undo', () => this.undo());
    }

    /**
     * @param {(entries: Entry[]) => Entry|undefined} choose
     * @param {string} done
     * @param {string} back the name of the way back
     * @param {() => void} goBack
     * @param {string[]} [others] changes that were made since, and are taken back with it
     * @returns {Promise<void>}
     */
    async #turn(choose, done, back, goBack, others = []) {
        if (this.#isBusy) return;
        const entry = choose(this.entries);
        if (!entry) return this.board.say(`There is nothing to be ${done}.`);
        this.#isBusy = true;
        try {
            const said = await this.board.remote.ask('change', { statements: undo(entry.id, ...others) });
            const answer = await said.json();
            const entries = this.entries;
            const there = entries.find(it => it.id === entry.id);
            if (there) {
                const last = Math.max(0, ...entries.map(it => it.undone));
                Object.assign(there, { id: answer.change, undone: there.undone ? 0 : last + 1 });
            }
            this.#keep(entries);
            this.board.say(`${entry.title} · ${done}`, [{ name: back, run: goBack }]);
            const read = { rotations: entry.rotations, kinds: entry.kinds };
            this.onRead?.({ ...read, position: said.headers.get('Rotabase-Position') ?? '' });
            await this.board.refresh(read);
        } catch (error) {
            const also = (/** @type {string[]} */ ids) => void this.#turn(() => entry, done, back, goBack, ids);
            await this.#refused(entry, error, also);
        } finally {
            this.#isBusy = false;
        }
    }

    /**
     * @param {Entry} entry
     * @param {any} error
     * @param {(ids: string[]) => void} also has changes taken back that were made since
     */
    async #refused(entry, error, also) {
        if (error?.sqlstate !== NO_DATA_FOUND) {
            // The hint names what else would have to be undone.
            const others = (/CALL undo\(([^)]*)\)/.exec(error?.hint ?? '')?.[1]?.match(/[0-9a-f-]{36}/g) ?? []).filter(it => it !== entry.id);
            const said = others.length ? error.detail ?? error.message : [error?.message, error?.detail, error?.hint].filter(Boolean).join(' · ');
            return this.board.say(`${entry.title} stays as it is: ${said}`, [
                ...others.length ? [{ name: 'Take that back as well', run: () => also(others) }] : [],
                // What cannot be undone must not stand before what was done earlier.
                { name: 'Leave it', run: () => this.#forget(entry) },
            ]);
        }
        // It was made in another database that was served here.
        this.#forget(entry);
        this.board.say(`${entry.title} is not known to this database.`);
    }

    /** @param {Entry} entry */
    #forget(entry) {
        this.#keep(this.entries.filter(it => it.id !== entry.id));
        this.board.say('');
    }
}
