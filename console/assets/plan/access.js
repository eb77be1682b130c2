// Whether the planner may change anything here, and why not.

import { ApiError } from '../board/fetch.js';

/** @typedef {import('../board/board.js').Board} Board */

/** What a node says that only reads: its HINT names another. */
const READ_ONLY = '25006';

export class Access {
    /** What the node itself says of changes, if it takes none. */
    #ofNode = '';

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    /** Why nothing can be changed; empty if it can. */
    get refusal() {
        const { me, remote } = this.board;
        if (remote.asOf) return 'This is the schedule as it was, which nobody can change.';
        if (!me) return 'The schedule is being read.';
        if (me.read_only) return this.#ofNode || 'This node is a read replica: it takes no changes.';
        return me.grants.update ? '' : `${me.user} may look at legs, but not change them.`;
    }

    /** Whether changes can be made; says why not. */
    check() {
        const { refusal } = this;
        if (refusal) this.board.say(refusal);
        if (this.board.me?.read_only && !this.#ofNode) void this.#ask();
        return !refusal;
    }

    /** Asks a node that only reads which one takes changes. */
    async #ask() {
        try {
            const sql = 'UPDATE legs SET flight_number = flight_number WHERE false';
            await this.board.api('change', { preview: true, statements: [{ sql }] });
        } catch (error) {
            if (!(error instanceof ApiError) || error.sqlstate !== READ_ONLY) return;
            this.#ofNode = error.hint ?? error.message;
            this.board.say(this.#ofNode);
        }
    }
}
