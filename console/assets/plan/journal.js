// The undo and redo history of changes made in this browser. It persists across page reloads.

import { undo } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/**
 * A history entry. `id` is the argument for the `CALL undo` that reverses it: the id of the change or of its latest
 * undo. `undone` is 0 for an active change and is higher for more recently undone ones.
 * @typedef {{ id: string, title: string, rotations: string[], kinds: string[], undone: number }} Entry
 */

/** The maximum number of history entries. */
const ENTRIES_MAX = 100;

/** The SQLSTATE that `CALL undo` returns for an unknown change. */
const NO_DATA_FOUND = 'P0002';

export class Journal {
    #isBusy = false;
    /**
     * Called with the data that is reloaded after a change, and its log position.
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
     * The entries, read from storage on every access because other tabs also write them.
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
            // Storage is unavailable, so the entries are lost. The Changes page still lists every change.
        }
    }

    /**
     * Records a change and discards the redo history.
     * @param {Omit<Entry, 'undone'>} made
     */
    add(made) {
        this.#keep([...this.entries.filter(it => !it.undone), { ...made, undone: 0 }]);
    }

    /**
     * Undoes the most recent change that is still in effect.
     * @returns {Promise<void>}
     */
    undo() {
        return this.#turn(entries => entries.filter(it => !it.undone).at(-1), 'undone', 'Redo', () => this.redo());
    }

    /**
     * Redoes the most recently undone change.
     * @returns {Promise<void>}
     */
    redo() {
        return this.#turn(entries => entries.filter(it => it.undone).sort((a, b) => a.undone - b.undone).at(-1),
            'redone', 'Undo', () => this.undo());
    }

    /**
     * @param {(entries: Entry[]) => Entry|undefined} choose
     * @param {string} done
     * @param {string} back the label of the reverse action
     * @param {() => void} goBack
     * @param {string[]} [others] later changes to undo together with this one
     * @returns {Promise<void>}
     */
    async #turn(choose, done, back, goBack, others = []) {
        if (this.#isBusy) return;
        const entry = choose(this.entries);
        if (!entry) return this.board.say(`No change can be ${done}.`);
        this.#isBusy = true;
        try {
            let said, answer;
            try {
                said = await this.board.remote.ask('change', { statements: undo(entry.id, ...others) });
                answer = await said.json();
            } finally {
                // The user may reverse the change as soon as the message appears, while the board is still reloading.
                this.#isBusy = false;
            }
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
        }
    }

    /**
     * @param {Entry} entry
     * @param {any} error
     * @param {(ids: string[]) => void} also retries, also undoing the given later changes
     */
    async #refused(entry, error, also) {
        if (error?.sqlstate !== NO_DATA_FOUND) {
            // The hint lists the later changes that would also have to be undone.
            const others = (/CALL undo\(([^)]*)\)/.exec(error?.hint ?? '')?.[1]?.match(/[0-9a-f-]{36}/g) ?? []).filter(it => it !== entry.id);
            const said = others.length ? error.detail ?? error.message : [error?.message, error?.detail, error?.hint].filter(Boolean).join(' · ');
            return this.board.say(`${entry.title} was not reverted: ${said}`, [
                ...others.length ? [{ name: 'Also undo the later changes', run: () => also(others) }] : [],
                // Allow skipping this entry so that it does not block undoing earlier changes.
                { name: 'Skip', run: () => this.#forget(entry) },
            ]);
        }
        // The entry belongs to a different database that was served at this address.
        this.#forget(entry);
        this.board.say(`${entry.title} was not found in this database.`);
    }

    /** @param {Entry} entry */
    #forget(entry) {
        this.#keep(this.entries.filter(it => it.id !== entry.id));
        this.board.say('');
    }
}
