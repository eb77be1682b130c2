// The frame that all editing dialogs share.

import { button, make } from '../../board/page.js';
import { asText } from '../statements.js';

/** @typedef {import('../../board/board.js').Board} Board */

/**
 * Opens a modal dialog. When it closes, the board has the focus again.
 * @param {Board} board
 * @param {string} title
 * @param {Node[]} content
 */
export function showDialog(board, title, content) {
    const dialog = make('dialog', { class: 'planning', 'aria-label': title }, make('h2', {}, title), ...content);
    // Keep key presses in the dialog from triggering shortcuts.
    dialog.addEventListener('keydown', event => event.stopPropagation());
    dialog.addEventListener('close', () => {
        dialog.remove();
        board.surface.focus({ preventScroll: true });
    });
    document.body.append(dialog);
    dialog.showModal();
    return dialog;
}

/**
 * Opens a modal dialog beside the board. The wheel still scrolls and zooms the board.
 * @param {Board} board
 * @param {string} title
 * @param {Node[]} content
 */
export function showBeside(board, title, content) {
    const dialog = showDialog(board, title, content);
    dialog.classList.add('beside');
    dialog.addEventListener(
        'wheel',
        event => {
            if (event.clientX >= dialog.getBoundingClientRect().left) return;
            event.preventDefault();
            board.surface.dispatchEvent(new WheelEvent('wheel', event));
        },
        { passive: false },
    );
    return dialog;
}

/**
 * Shows the SQL of a change with a Copy button.
 * @param {Board} board
 * @param {import('../hand.js').Change} change
 */
export function showStatements(board, change) {
    const text = asText(change.statements);
    const copy = button('Copy', () => void navigator.clipboard?.writeText(text).then(() => dialog.close()));
    // The clipboard API is available only on localhost and over TLS.
    copy.hidden = !navigator.clipboard;
    const buttons = make(
        'div',
        { class: 'buttons' },
        copy,
        button('Close', () => dialog.close()),
    );
    const dialog = showDialog(board, change.title, [make('pre', { tabindex: '0' }, text), buttons]);
}
