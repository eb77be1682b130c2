// The editing controls around the board: the buttons on the leg's card and in the toolbar, and the reason for changes.

import { button, make } from '../board/page.js';
import { mismatchesOf, pickedLegs } from './actions.js';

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
 * Adds the buttons to the leg's card. It shows those that apply to the selection.
 * @param {Board} board
 * @param {Actions} actions
 * @param {Access} access
 */
export function attachCard(board, actions, access) {
    const [unassign, assign, cancel] = [buttonOf(actions.unassign), buttonOf(actions.assign), buttonOf(actions.cancel)];
    cancel.className = 'danger';
    const ground = buttonOf(actions.ground);
    const ferries = make('div', { class: 'ferries' });
    const [trip, back, release] = [buttonOf(actions.trip), buttonOf(actions.back), buttonOf(actions.release)];
    const buttons = [trip, back, ...[actions.edit, actions.retime, actions.move, actions.swap].map(buttonOf)];
    const element = make('div', { class: 'planning-actions' }, ferries, ...buttons, unassign, release, assign, buttonOf(actions.copy), cancel, ground);
    board.panelActions.append(element);
    let shown = '';
    follow(board, ['pick', 'legs', 'lines', 'findings'], () => {
        const legs = pickedLegs(board);
        element.hidden = access.refusal !== '';
        unassign.disabled = legs.every(leg => leg.rotation === null);
        assign.disabled = unassign.disabled;
        trip.hidden = back.hidden = legs.length !== 1;
        ground.hidden = board.schedule.hidesPeriods || !legs[0] || !board.lineOf(legs[0])?.registration;
        const label = legs.length > 1 ? 'Cancel legs' : 'Cancel leg';
        if (cancel.textContent !== label) cancel.textContent = label;
        const mismatches = legs[0] && legs.length === 1 ? mismatchesOf(board, legs[0]) : [];
        // Replacing a button between the press and the release would lose the click.
        if (JSON.stringify(mismatches) === shown) return;
        shown = JSON.stringify(mismatches);
        const { ferry } = actions;
        ferries.replaceChildren(...mismatches.map(({ arrival, route }) =>
            button(`${ferry.label} ${route}`, () => ferry.run({ arrival }), `${ferry.hint} (${ferry.key})`)));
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
    const [undo, redo] = [button('Undo', onBoard(() => history.undo())), button('Redo', onBoard(() => history.redo()))];
    const element = make('span', { class: 'edit-tools', hidden: '' }, undo, redo, buttonOf(actions.new));
    board.parts.tools.append(element);
    const update = () => {
        const { undoable, redoable } = history.journal;
        element.hidden = access.refusal !== '';
        undo.disabled = !undoable;
        redo.disabled = !redoable;
        undo.title = undoable ? `Undo: ${undoable.title} (Ctrl+Z)` : 'No change to undo';
        redo.title = redoable ? `Redo: ${redoable.title} (Ctrl+Shift+Z)` : 'No change to redo';
    };
    follow(board, ['lines', 'findings'], update);
    history.journal.addEventListener('change', update);
}

/**
 * Adds the buttons that assign legs to the pool's title bar. They are visible while the pool shows unassigned legs.
 * @param {Board} board
 * @param {Actions} actions
 * @param {Access} access
 */
export function attachBuild(board, actions, access) {
    const [fit, build] = [buttonOf(actions.fit), buttonOf(actions.build)];
    build.className = 'build-rotations';
    const element = make('div', { class: 'pool-actions', hidden: '' }, fit, build);
    board.surface.append(element);
    follow(board, ['legs', 'lines', 'view', 'rest'], () => {
        element.hidden = build.hidden = !board.sheet.lanes || access.refusal !== '';
        fit.hidden = !board.airplanes.size;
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
    const reason = make('input', { type: 'text', class: 'reason', placeholder: name, 'aria-label': name, maxlength: '200' });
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
