// The undo and redo history of changes made on the board in this browser. It persists across page reloads.
// Each scenario has its own, whose ids identify the server's steps.

import { BASE } from '../board/early.js';

/** @typedef {import('../board/board.js').Board} Board */
/**
 * A history entry. `id` is the argument for the `CALL undo` that reverses it: the id of the change or of its latest
 * undo. `undone` is 0 for an active change and is higher for more recently undone ones.
 * @typedef {{ id: string, title: string, undone: number }} Entry
 */

/** The maximum numbers of history entries and of remembered change ids. */
const ENTRIES_MAX = 100;
const IDS_MAX = 500;

/** Dispatches `change` whenever the entries change, also in another tab. */
export class Journal extends EventTarget {
    /**
     * The lists that could not be stored. They last until the page is closed.
     * @type {Map<string, unknown[]>}
     */
    #unstored = new Map();

    /** @param {Board} board */
    constructor(board) {
        super();
        this.board = board;
        addEventListener('storage', () => this.dispatchEvent(new Event('change')));
    }

    /**
     * The entries, read from storage on every access because other tabs also write them.
     * @returns {Entry[]}
     */
    get entries() {
        return this.#read('changes');
    }

    /**
     * The ids of the latest changes that this browser saved on the board, including undos and redos.
     * @returns {string[]}
     */
    get ids() {
        return this.#read('change_ids');
    }

    /** The most recent change that is still in effect. */
    get undoable() {
        return this.entries.filter(it => !it.undone).at(-1);
    }

    /** The most recently undone change. */
    get redoable() {
        return this.entries.filter(it => it.undone).sort((a, b) => a.undone - b.undone).at(-1);
    }

    /**
     * Records a saved change. A change that is neither an undo nor a redo of an entry discards the redo history.
     * @param {string} id
     * @param {{ title: string, reverts?: Entry }} change
     */
    record(id, { title, reverts }) {
        const { entries } = this;
        const last = Math.max(0, ...entries.map(it => it.undone));
        this.#write('change_ids', [...this.ids, id].slice(-IDS_MAX));
        this.#write('changes', reverts
            ? entries.map(it => (it.id === reverts.id ? { ...it, id, undone: it.undone ? 0 : last + 1 } : it))
            : [...entries.filter(it => !it.undone), { id, title, undone: 0 }].slice(-ENTRIES_MAX));
    }

    /** @param {Entry} entry */
    forget(entry) {
        this.#write('changes', this.entries.filter(it => it.id !== entry.id));
    }

    /** @param {string} name */
    #key(name) {
        return `rotabase.${name}.${this.board.me?.user ?? ''}${BASE}`;
    }

    /** @param {string} name */
    #read(name) {
        try {
            const list = this.#unstored.get(name) ?? JSON.parse(localStorage.getItem(this.#key(name)) ?? '[]');
            return Array.isArray(list) ? list : [];
        } catch {
            return [];
        }
    }

    /**
     * @param {string} name
     * @param {unknown[]} list
     */
    #write(name, list) {
        try {
            localStorage.setItem(this.#key(name), JSON.stringify(list));
            this.#unstored.delete(name);
        } catch {
            this.#unstored.set(name, list);
        }
        this.dispatchEvent(new Event('change'));
    }
}
