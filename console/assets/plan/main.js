// Sets up planning: editing the schedule on the board by dragging, shortcuts, buttons, menus and dialogs.

import { nameOf } from '../board/keys.js';
import { MINUTE } from '../board/time.js';
import { Access } from './access.js';
import { makeActions, pickedLegs } from './actions.js';
import { Changes } from './changes.js';
import { attachCard, attachPoolActions, attachReason, attachTools } from './controls.js';
import { Draft } from './draft.js';
import { Drag } from './drag.js';
import { Fixes } from './fixes.js';
import { Hold } from './hold.js';
import { Journal } from './journal.js';
import { loadDialogs, withDialogs } from './lazy.js';
import { Others } from './others.js';
import { Painter } from './paint.js';
import { PeriodDrag } from './periods.js';
import { RotationDrag } from './rotations.js';
import { Undo } from './undo.js';
import { loadKnownZones } from './zones.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./actions.js').Actions} Actions */

/** The time shift per key press, in minutes. */
const STEP = 5;

/**
 * Adds planning to a board.
 * @param {Board} board
 */
export function attach(board) {
    const draft = new Draft(board);
    const journal = new Journal(board);
    const changes = new Changes(board, draft, journal);
    const hold = new Hold(board, draft, new Painter(board, draft), changes);
    const access = new Access(board);
    const others = new Others(board, draft);
    const history = new Undo(changes);
    const actions = makeActions(changes, hold, access);
    changes.onRead = read => others.know(read);
    changes.onRevert = id => void history.revert(id);
    new PeriodDrag(changes, () => access.check(), maintenance => actions.maintenance.run({ maintenance }));
    new Drag(board, hold, () => access.check());
    new RotationDrag(changes, () => access.check());
    attachKeys(board, actions, hold, access);
    attachUndo(board, changes, history, access);
    attachDialogs(board, actions, changes, access);
    attachCard(board, actions, access);
    new Fixes(changes, access);
    attachTools(board, actions, access, history);
    attachPoolActions(board, actions);
    attachReason(board, changes, access);
    others.listen();
    Object.assign(board, { planning: { draft, hold, changes, journal } });
}

/**
 * @param {Board} board
 * @param {Actions} actions
 * @param {Hold} hold
 * @param {Access} access
 */
function attachKeys(board, actions, hold, access) {
    const { draft } = hold;
    /**
     * Registers a shortcut whose key presses are queued until saved legs have been reloaded, so that fast input does
     * not act on stale data.
     * @param {string} key
     * @param {string} title
     * @param {() => unknown} use
     */
    const add = (key, title, use) => board.key(key, title, () => (draft.isRead ? use() : draft.whenRead(use)));
    /**
     * Starts or continues a move of the selected legs, which Enter saves.
     * @param {number|null} minutes the time shift, or null to unassign the legs
     */
    const move = minutes => () => {
        const legs = pickedLegs(board);
        if (!legs[0]) return board.say('Select a leg first.');
        if (!access.check()) return;
        if (minutes === null) hold.release();
        const hand = hold.hand ?? hold.take(legs, legs[0], minutes === null);
        if (!hand) return;
        if (minutes === null) hold.aim(0, null);
        else hold.aim(hand.shift + minutes * MINUTE, hand.line);
        board.say(`${hand.title} · Enter to save, Esc to cancel`, [], hand);
    };
    const { unassign, ...others } = actions;
    for (const { key, hint, run } of Object.values(others)) board.key(key, hint, () => run());
    board.surface.addEventListener('dblclick', () => board.picked.size === 1 && actions.trip.run());
    board.key('Backspace', actions.cancel.hint, () => actions.cancel.run());
    add(unassign.key, `${unassign.hint}; Enter saves`, move(null));
    add(',', '5 minutes earlier; Enter saves', move(-STEP));
    add('.', '5 minutes later; Enter saves', move(STEP));
    add('Enter', 'save the move', () => (hold.hand ? void hold.store() : false));
    add('Escape', 'cancel', () => (hold.hand ? hold.release() : false));
    // Cancel a keyboard move once none of its legs is selected.
    board.addEventListener('pick', () => {
        const isDragged = board.surface.classList.contains('is-dragging');
        if (hold.hand && !isDragged && !hold.hand.legs.some(leg => board.picked.has(leg.id))) hold.release();
    });
}

/**
 * Connects the undo shortcuts and the undo buttons of a leg's history.
 * @param {Board} board
 * @param {Changes} changes
 * @param {Undo} history
 * @param {Access} access
 */
function attachUndo(board, changes, history, access) {
    const shortcuts = new Map(/** @type {const} */ ([['Ctrl+Z', 'undo'], ['Ctrl+Shift+Z', 'redo'], ['Ctrl+Y', 'redo']]));
    for (const [key, name] of shortcuts) board.key(key, name, () => void (access.check() && history[name]()));
    // The shortcuts also apply while a button has the focus. Text fields keep their own undo.
    document.addEventListener('keydown', event => {
        const name = shortcuts.get(/** @type {'Ctrl+Z'} */ (nameOf(event)));
        const isOnButton = event.target instanceof HTMLButtonElement || event.target === document.body;
        if (!name || event.defaultPrevented || !isOnButton || document.querySelector('dialog[open]')) return;
        event.preventDefault();
        if (access.check()) void history[name]();
    });
    board.addEventListener('undo', event => {
        const id = /** @type {CustomEvent<string>} */ (event).detail;
        if (access.check()) withDialogs(board, dialogs => dialogs.openUndo(board, changes, id, null));
    });
}

/**
 * Connects the context menu and the `do` parameter of the URL, and loads the dialogs once the user starts to work.
 * @param {Board} board
 * @param {Actions} actions
 * @param {Changes} changes
 * @param {Access} access
 */
function attachDialogs(board, actions, changes, access) {
    // A failure is reported when a dialog is needed.
    const load = () => void (access.refusal || loadDialogs(board).catch(() => null));
    board.addEventListener('ready', () => void (access.refusal || loadKnownZones(board).catch(() => null)), { once: true });
    board.addEventListener('pick', load);
    for (const name of ['pointerdown', 'keydown']) board.surface.addEventListener(name, load);
    board.surface.addEventListener('contextmenu', event => {
        if (access.refusal || board.surface.classList.contains('is-dragging')) return;
        event.preventDefault();
        withDialogs(board, dialogs => dialogs.openContextMenu(board, actions, changes, event));
    });
    for (const key of ['Shift+F10', 'ContextMenu']) {
        board.key(key, 'context menu', () => void (access.check() && withDialogs(board, dialogs => dialogs.openContextMenu(board, actions, changes, null))));
    }
    // The board rewrites the URL once it is ready, so read the parameters now.
    const query = new URLSearchParams(location.search);
    if (query.has('do')) board.addEventListener('ready', () => withDialogs(board, dialogs => dialogs.followLink(board, actions, query)), { once: true });
}
