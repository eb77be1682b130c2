// The editing controls around the board: the buttons on the leg's card and in the toolbar, and the reason for changes.

import { contextMenu } from '../board/menu.js';
import { button, make } from '../board/page.js';
import { mismatchesOf, pickedLegs, pinnable } from './actions.js';
import { withDialogs } from './lazy.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./access.js').Access} Access */
/** @typedef {import('./actions.js').Actions} Actions */

/** @param {import('./actions.js').Action} action */
const buttonOf = ({ label, key, hint, run }) => button(label, () => run(), `${hint} (${key})`);

/**
 * Runs a function on each of the board's events.
 * @param {Board} board
 * @param {string[]} names
 * @param {() => void} update
 */
function follow(board, names, update) {
    for (const name of names) board.addEventListener(name, update);
}

/**
 * Adds the three most used commands to the leg's card, and a menu with all that apply to the selection.
 * @param {Board} board
 * @param {Actions} actions
 * @param {Access} access
 */
export function attachCard(board, actions, access) {
    const [edit, retime, move, swap] = [actions.edit, actions.retime, actions.move, actions.swap].map(buttonOf);
    const more = button(
        'More',
        () =>
            withDialogs(board, dialogs => {
                const { left, bottom } = more.getBoundingClientRect();
                contextMenu(dialogs.forLegs(board, actions), left, bottom, more);
            }),
        'All commands (Shift+F10)',
    );
    more.setAttribute('aria-haspopup', 'menu');
    const ferries = make('div', { class: 'ferries' });
    board.parts.commands.append(edit, retime, move, swap, more);
    const [pin, unpin] = [actions.pin, actions.unpin].map(buttonOf);
    board.panelActions.append(make('div', { class: 'pins' }, pin, unpin), ferries);
    let shown = '';
    follow(board, ['pick', 'legs', 'lines', 'findings'], () => {
        const legs = pickedLegs(board);
        board.parts.commands.hidden = access.refusal !== '';
        move.hidden = new Set(legs.flatMap(leg => board.lineOf(leg) ?? [])).size === 2;
        swap.hidden = !move.hidden;
        pin.hidden = !actions.pin.isAllowed() || !pinnable(board, legs, true).length;
        unpin.hidden = !actions.unpin.isAllowed() || !pinnable(board, legs, false).length;
        const mismatches =
            legs[0] && legs.length === 1 && actions.ferry.isAllowed() ? mismatchesOf(board, legs[0]) : [];
        // Replacing a button between the press and the release would lose the click.
        if (JSON.stringify(mismatches) === shown) return;
        shown = JSON.stringify(mismatches);
        const { ferry } = actions;
        ferries.replaceChildren(
            ...mismatches.map(({ arrival, route }) =>
                button(`${ferry.label} ${route}`, () => ferry.run({ arrival }), `${ferry.hint} (${ferry.key})`),
            ),
        );
    });
}

/**
 * Adds the New leg, Undo and Redo buttons to the toolbar.
 * @param {Board} board
 * @param {Actions} actions
 * @param {Access} access
 * @param {import('./undo.js').Undo} history
 */
export function attachTools(board, actions, access, history) {
    /** @param {() => unknown} run */
    const onBoard = run => () => {
        board.surface.focus({ preventScroll: true });
        if (access.check()) run();
    };
    const [undo, redo] = [
        button(
            'Undo',
            onBoard(() => history.undo()),
        ),
        button(
            'Redo',
            onBoard(() => history.redo()),
        ),
    ];
    const create = buttonOf(actions.new);
    const element = make('span', { class: 'edit-tools', hidden: '' }, undo, redo, create);
    board.parts.tools.append(element);
    const update = () => {
        const { undoable, redoable } = history.journal;
        element.hidden = access.refusal !== '';
        create.hidden = !actions.new.isAllowed();
        undo.disabled = !undoable;
        redo.disabled = !redoable;
        undo.title = undoable ? `Undo: ${undoable.title} (Ctrl+Z)` : 'No change to undo';
        redo.title = redoable ? `Redo: ${redoable.title} (Ctrl+Shift+Z)` : 'No change to redo';
    };
    follow(board, ['lines', 'findings'], update);
    history.journal.addEventListener('change', update);
}

/**
 * Adds "Plan season" to the pool's title bar. It is visible while the schedule has unassigned legs or violations.
 * @param {Board} board
 * @param {Actions} actions
 */
export function attachPoolActions(board, actions) {
    const season = buttonOf(actions.season);
    season.className = 'main';
    const element = make('div', { class: 'pool-actions', hidden: '' }, season);
    board.surface.append(element);

    follow(board, ['legs', 'lines', 'view', 'rest', 'findings'], () => {
        const hasWork = board.reading.unassigned.total > 0 || board.findings.count > 0;
        element.hidden = !hasWork || !actions.season.isAllowed();
        element.style.bottom = `${board.sheet.poolHeight - board.sheet.poolTitle}px`;
    });
}

/**
 * Adds the input for the reason that is saved with the next change.
 * @param {Board} board
 * @param {import('./changes.js').Changes} changes
 * @param {Access} access
 */
export function attachReason(board, changes, access) {
    const name = 'Reason for the next change';
    const reason = make('input', {
        type: 'text',
        class: 'reason',
        placeholder: name,
        'aria-label': name,
        maxlength: '200',
    });
    reason.addEventListener('input', () => {
        changes.reason = reason.value.trim();
    });
    reason.addEventListener('keydown', event => {
        if (event.key === 'Enter' || event.key === 'Escape') board.surface.focus();
    });
    board.parts.state.before(reason);
    board.addEventListener('saved', () => {
        reason.value = changes.reason;
    });
    follow(board, ['lines', 'findings'], () => {
        reason.hidden = access.refusal !== '';
    });
}
