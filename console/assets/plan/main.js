// Sets up planning: editing the schedule on the board by dragging, shortcuts, buttons and forms.

import { button, make } from '../board/page.js';
import { MINUTE } from '../board/time.js';
import { Access } from './access.js';
import { Changes } from './changes.js';
import { showConflict } from './conflict.js';
import { Draft } from './draft.js';
import { Drag } from './drag.js';
import { Hold } from './hold.js';
import { Journal } from './journal.js';
import { openBuild, openMove, openSwap } from './lines.js';
import { Others } from './others.js';
import { Painter } from './paint.js';
import { openRetime } from './retime.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./rules.js').Leg} Leg */


/** The time shift per key press, in minutes. */
const STEP = 5;

/**
 * Returns the selected legs, ordered by departure.
 * @param {Board} board
 */
const pickedLegs = board => [...board.picked].flatMap(id => board.leg(id) ?? []).sort((a, b) => a.departure - b.departure);

/**
 * Adds planning to a board.
 * @param {Board} board
 */
export function attach(board) {
    const draft = new Draft(board);
    const painter = new Painter(board, draft);
    const journal = new Journal(board);
    const changes = new Changes(board, draft, journal);
    const hold = new Hold(board, draft, painter, changes);
    const access = new Access(board);
    const others = new Others(board, draft);
    changes.onConflict = (change, states) => showConflict(board, changes, change, states);
    journal.onRead = read => others.know(read);
    new Drag(board, hold, () => access.check());

    /**
     * Wraps an action so that it runs only if legs are selected and editing is allowed.
     * @param {(legs: Leg[]) => void} run
     */
    const withPicked = run => () => {
        const legs = pickedLegs(board);
        if (!legs.length) board.say('Select a leg first.');
        else if (access.check()) {
            hold.release();
            run(legs);
        }
    };
    const retime = withPicked(legs => openRetime(board, changes, legs));
    const move = withPicked(legs => openMove(board, changes, legs));
    const swap = withPicked(legs => openSwap(board, changes, legs));
    const open = withPicked(legs => holdByKeys(board, hold, legs, true));
    const build = () => void (access.check() && openBuild(board, changes));
    attachKeys(board, hold, journal, access, { retime, move, swap, open, build }, draft);
    const actions = make('div', { class: 'planning-actions' },
        button('Re-time', retime, 'Change the time for one day or a period (T)'),
        button('Move', move, 'Assign to another aircraft or rotation (M)'),
        button('Swap', swap, 'Swap two aircraft, starting with the selected legs (X)'),
        button('Unassign', open, 'Move to the unassigned legs (O)'));
    board.panelActions.append(actions);
    attachBuild(board, build, access);
    const reason = attachReason(board, changes);
    // Hide the editing controls in read-only mode. Shortcuts and drags still show the reason.
    for (const name of ['lines', 'findings']) {
        board.addEventListener(name, () => {
            actions.hidden = reason.hidden = access.refusal !== '';
        });
    }
    others.listen();
    Object.assign(board, { planning: { draft, hold, changes, journal } });
}

/**
 * Starts or continues a move by keyboard. `isOpened` unassigns the legs.
 * @param {Board} board
 * @param {Hold} hold
 * @param {Leg[]} legs
 * @param {boolean} isOpened
 */
function holdByKeys(board, hold, legs, isOpened) {
    const [first] = legs;
    if (!first) return;
    const hand = hold.hand ?? hold.take(legs, first, isOpened);
    if (!hand) return;
    if (isOpened) hold.aim(0, null);
    board.say(`${hand.title} · Enter to save, Esc to cancel`);
}

/**
 * @param {Board} board
 * @param {Hold} hold
 * @param {Journal} journal
 * @param {Access} access
 * @param {Record<'retime'|'move'|'swap'|'open'|'build', () => void>} run
 * @param {Draft} draft
 */
function attachKeys(board, hold, journal, access, run, draft) {
    /**
     * Registers a shortcut whose key presses are queued until saved legs have been reloaded, so that fast input does
     * not act on stale data.
     * @param {string} key
     * @param {string} title
     * @param {() => unknown} use
     */
    const add = (key, title, use) => board.key(key, title, () => (draft.isRead ? use() : draft.whenRead(use)));
    /** @param {number} minutes */
    const shift = minutes => () => {
        const legs = pickedLegs(board);
        if (!legs.length || !access.check()) return;
        holdByKeys(board, hold, legs, false);
        if (!hold.hand) return;
        hold.aim(hold.hand.shift + minutes * MINUTE, hold.hand.line);
        board.say(`${hold.hand.title} · Enter to save, Esc to cancel`);
    };
    add('T', 're-time', run.retime);
    add('M', 'assign to aircraft', run.move);
    add('X', 'swap aircraft from this leg', run.swap);
    add('O', 'unassign', run.open);
    board.key('B', 'build rotations from unassigned legs', run.build);
    add(',', '5 minutes earlier; Enter saves', shift(-STEP));
    add('.', '5 minutes later; Enter saves', shift(STEP));
    add('Enter', 'save the move', () => (hold.hand ? void hold.store() : false));
    add('Escape', 'cancel', () => (hold.hand ? hold.release() : false));
    board.key('Ctrl+Z', 'undo', () => void (access.check() && journal.undo()));
    board.key('Ctrl+Shift+Z', 'redo', () => void (access.check() && journal.redo()));
    board.key('Ctrl+Y', 'redo', () => void (access.check() && journal.redo()));
    // Cancel a keyboard move once none of its legs is selected.
    board.addEventListener('pick', () => {
        const isDragged = board.surface.classList.contains('is-dragging');
        if (hold.hand && !isDragged && !hold.hand.legs.some(leg => board.picked.has(leg.id))) hold.release();
    });
}

/**
 * Adds the "Build rotations" button to the pool's title bar. It is visible while the pool shows unassigned legs.
 * @param {Board} board
 * @param {() => void} build
 * @param {Access} access
 */
function attachBuild(board, build, access) {
    const opener = button('Build rotations', build, 'B');
    opener.className = 'build-rotations';
    board.surface.append(opener);
    const place = () => {
        opener.hidden = !board.sheet.lanes || access.refusal !== '';
        opener.style.bottom = `${board.sheet.poolHeight - board.sheet.poolTitle}px`;
    };
    for (const name of ['legs', 'lines', 'view', 'rest']) board.addEventListener(name, place);
}

/**
 * Adds the input for the reason that is saved with subsequent changes.
 * @param {Board} board
 * @param {Changes} changes
 */
function attachReason(board, changes) {
    const reason = make('input', { type: 'text', class: 'reason', placeholder: 'Reason for changes', 'aria-label': 'Reason for changes', maxlength: '200' });
    reason.title = 'Saved with every change until you clear it';
    reason.addEventListener('input', () => (changes.reason = reason.value.trim()));
    reason.addEventListener('keydown', event => {
        if (event.key === 'Enter' || event.key === 'Escape') board.surface.focus();
    });
    board.parts.state.before(reason);
    return reason;
}
