// Screen reader support. Mirrors the focused leg as a DOM element with a text description.

import { make } from './page.js';
import { sentenceOf } from './words.js';

/** @typedef {import('./board.js').Board} Board */

/** @param {Board} board */
export function attachGrid(board) {
    const { surface } = board;
    // The surface handles its own keys and contains buttons and notices, which the role `grid` does not allow.
    surface.setAttribute('role', 'application');
    surface.setAttribute('aria-roledescription', 'Gantt chart');
    surface.setAttribute('aria-label', 'Aircraft and their legs. Arrow keys move between legs, and L shows a table.');
    let count = 0;
    const focused = make('div', { class: 'focused' });
    surface.append(focused);
    const place = () => {
        const leg = board.lastPicked;
        const at = leg && board.layout.place(leg);
        if (!at) return;
        // Screen magnifiers and the focus indicators of screen readers track this element.
        focused.style.transform = `translate(${Math.round(at.x)}px, ${Math.round(at.y)}px)`;
        focused.style.width = `${Math.round(at.width)}px`;
        focused.style.height = `${Math.round(at.height)}px`;
    };
    board.addEventListener('pick', () => {
        const leg = board.lastPicked;
        if (!leg) {
            surface.removeAttribute('aria-activedescendant');
            return focused.replaceChildren();
        }
        // Screen readers announce a new element but not a change of text, so use a new id.
        const id = `leg-${++count}`;
        focused.replaceChildren(make('div', { role: 'img', id, 'aria-roledescription': 'leg', 'aria-label': sentenceOf(board, leg) }));
        surface.setAttribute('aria-activedescendant', id);
        place();
    });
    board.addEventListener('view', place);
}
