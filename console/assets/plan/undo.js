// Undoes and redoes the entries of the journal. An entry that the user may not have in mind needs a confirmation.

import { SCENARIO } from '../board/early.js';
import { ApiError } from '../board/fetch.js';
import { withDialogs } from './lazy.js';
import { report } from './messages.js';
import { undo } from './statements.js';

/** @typedef {import('./journal.js').Entry} Entry */

/** Returns one row for a known change: whether it is old, or the user has since saved a change outside this board. */
const NEEDS_CONFIRMATION = `SELECT changed_at < now() - interval '1 hour' OR EXISTS (
        SELECT FROM changes WHERE changed_at > (SELECT changed_at FROM changes WHERE id = $1)
            AND changed_by = current_user AND id <> ALL ($2::uuid[]))
    FROM changes WHERE id = $1`;

/** The SQLSTATE of an undo that conflicts with a later change. */
const OBJECT_NOT_IN_PREREQUISITE_STATE = '55000';

/** The SQLSTATE of a step that the server no longer keeps. */
const NO_DATA_FOUND = 'P0002';

export class Undo {
    /** Whether the check before an undo is running. */
    #isChecking = false;

    /** @param {import('./changes.js').Changes} changes */
    constructor(changes) {
        this.changes = changes;
        this.board = changes.board;
        this.journal = changes.journal;
    }

    /** Undoes the most recent change that is still in effect. */
    undo() {
        return this.#revert(this.journal.undoable, 'There is no change to undo.');
    }

    /** Redoes the most recently undone change. */
    redo() {
        return this.#revert(this.journal.redoable, 'There is no change to redo.');
    }

    /**
     * Undoes or redoes the entry whose latest change has this id.
     * @param {string} id
     */
    revert(id) {
        return this.#revert(
            this.journal.entries.find(it => it.id === id),
            'This change has already been reverted.',
        );
    }

    /**
     * @param {Entry|undefined} entry
     * @param {string} otherwise the message if there is no entry
     */
    async #revert(entry, otherwise) {
        const { board, changes, journal } = this;
        // The journal does not hold a change in flight yet, so its latest entry is an older change.
        if (this.#isChecking || changes.inFlight) return;
        if (!entry) return board.say(otherwise);
        if (SCENARIO) return this.#revertStep(entry);
        this.#isChecking = true;
        const confirm = () => withDialogs(board, dialogs => dialogs.openUndo(board, changes, entry.id, entry));
        try {
            const [row] = await board.remote.rows(NEEDS_CONFIRMATION, [entry.id, journal.ids]).finally(() => {
                this.#isChecking = false;
            });
            if (!row) {
                // The entry belongs to a different database that was served at this address.
                journal.forget(entry);
                report(board, 'error', `${entry.title} was not found in this database.`);
            } else if (row[0] === 't') confirm();
            else {
                /** @param {ApiError} error the dialog explains a conflict and offers the remedies */
                const onRefused = error => {
                    if (error.sqlstate !== OBJECT_NOT_IN_PREREQUISITE_STATE) return false;
                    report(board, 'error', `${entry.title} was not reverted: ${error.detail ?? error.message}`);
                    confirm();
                    return true;
                };
                await changes.make({
                    title: entry.title,
                    statements: undo(entry.id),
                    moves: [],
                    reverts: entry,
                    onRefused,
                });
            }
        } catch (error) {
            if (!(error instanceof ApiError)) throw error;
            board.fail(error);
        }
    }

    /**
     * Reverts a step in a scenario. Skipping a step that cannot be reverted makes the earlier ones available.
     * @param {Entry} entry
     */
    async #revertStep(entry) {
        const { board, changes, journal } = this;
        /** @param {ApiError} error */
        const onRefused = error => {
            if (![OBJECT_NOT_IN_PREREQUISITE_STATE, NO_DATA_FOUND].includes(error.sqlstate)) return false;
            const run = () => {
                journal.forget(entry);
                board.say('');
            };
            const skip = { name: 'Skip this change', run };
            report(
                board,
                'error',
                `${entry.title} was not reverted: ${[error.detail, error.hint].filter(Boolean).join(' ')}`,
                [skip],
            );
            return true;
        };
        await changes.make({ title: entry.title, statements: [], moves: [], reverts: entry, onRefused });
    }
}
