// The form that shows everything that an undo would change, and asks for confirmation.

import { button, make } from '../../board/page.js';
import { clock, dayName, dayOf } from '../../board/time.js';
import { timeOf } from '../effects.js';
import { undo } from '../statements.js';
import { counted } from '../words.js';
import { Form } from './form.js';

/** The SQLSTATE of a refused undo. Its message names the change by its id, which means nothing to a planner. */
const NOT_REVERTIBLE = '55000';

const CHANGE = 'SELECT changed_by, changed_at, note FROM changes WHERE id = $1';

/**
 * Opens the form for a change.
 * @param {import('../../board/board.js').Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {string} id
 * @param {import('../journal.js').Entry|null} entry the change's journal entry, for Ctrl+Z. Without one, the undo
 *    becomes the latest entry, so that Ctrl+Z reverts it.
 */
export function openUndo(board, changes, id, entry) {
    const verb = entry?.undone ? 'Redo' : 'Undo';
    const subject = make('p', { class: 'subject' }, entry?.title ?? '');
    const origin = make('p', {});
    /** The later changes that the user has agreed to undo as well. */
    let later = /** @type {string[]} */ ([]);
    /** @param {import('../../board/fetch.js').ApiError} error */
    const remedies = error => {
        const blocking = error.reason?.kind === 'later_change' ? error.reason.change : undefined;
        const ids = blocking && blocking !== id && !later.includes(blocking) ? [blocking] : [];
        const include = button('Include the later changes', () => {
            later = [...later, ...ids];
            form.changed();
            form.save.focus();
        });
        // Skipping an entry keeps it from blocking the undo of earlier ones.
        const skip = button(
            'Skip this change',
            () => {
                if (entry) changes.journal.forget(entry);
                form.close();
                board.say('');
            },
            'Keep the change and remove it from the undo history',
        );
        const offered = [...(ids.length ? [include] : []), ...(entry ? [skip] : [])];
        return offered.length ? [make('p', { class: 'offers' }, ...offered)] : [];
    };
    const form = new Form(
        board,
        changes,
        `${verb} this change?`,
        [subject, origin],
        async () => {
            const [row] = await board.remote.rows(CHANGE, [id]);
            if (!row) return 'This change does not exist in this database.';
            const [user, at, note] = row;
            const time = timeOf(at ?? '');
            const when = `${dayName(dayOf(time), true)} at ${clock(time)} UTC`;
            subject.textContent = entry?.title ?? note ?? '';
            origin.textContent =
                `${entry?.undone ? 'Undone' : 'Saved'} by ${user} on ${when}. ${verb} applies to the whole change` +
                `${later.length ? ` and to ${counted(later.length, 'later change')}` : ''}. Later changes to other legs or fields are kept.`;
            const title = entry?.title ?? `Undo of ${note ? `“${note}”` : `the change by ${user} on ${when}`}`;
            return { title, statements: undo(id, ...later), moves: [], ...(entry ? { reverts: entry } : {}) };
        },
        {
            save: `${verb} the whole change`,
            isDestructive: true,
            remedies,
            refusals: { [NOT_REVERTIBLE]: `This change cannot be ${entry?.undone ? 'redone' : 'undone'}` },
        },
    );
    return form.open();
}
