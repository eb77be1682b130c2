// Screen reader support. Mirrors the focused line and leg as DOM elements with a text description.

import { make } from './page.js';
import { sentenceOf, titleOf } from './words.js';

/** @typedef {import('./board.js').Board} Board */

/** @param {Board} board */
export function attachGrid(board) {
    const { surface } = board;
    surface.setAttribute('role', 'grid');
    surface.setAttribute('aria-label', 'Aircraft and their legs. Arrow keys move between legs, and L shows a table.');
    let count = 0;
    const row = make('div', { role: 'row', class: 'focused' });
    surface.append(row);
    const place = () => {
        const leg = board.leg([...board.picked].at(-1) ?? '');
        const at = leg && board.layout.place(leg);
        row.hidden = !at;
        if (!at) return;
        // Screen magnifiers and the focus indicators of screen readers track this element.
        row.style.transform = `translate(${Math.round(at.x)}px, ${Math.round(at.y)}px)`;
        row.style.width = `${Math.round(at.width)}px`;
        row.style.height = `${Math.round(at.height)}px`;
    };
    board.addEventListener('pick', () => {
        const leg = board.leg([...board.picked].at(-1) ?? '');
        if (!leg) {
            surface.removeAttribute('aria-activedescendant');
            row.replaceChildren();
            return place();
        }
        const line = board.lineOf(leg);
        const index = line ? board.lines.indexOf(line) + 1 : 0;
        row.setAttribute('aria-rowindex', String(index));
        // Screen readers announce a new element but not a change of text, so use a new id.
        const id = `leg-${++count}`;
        const name = line ? [line.registration ?? 'no aircraft', line.type].filter(Boolean).join(', ') : 'unassigned legs';
        row.replaceChildren(make('span', { role: 'rowheader' }, name),
            make('span', { role: 'gridcell', id, 'aria-selected': 'true', title: titleOf(leg) }, sentenceOf(board, leg)));
        surface.setAttribute('aria-activedescendant', id);
        place();
    });
    board.addEventListener('view', place);
    board.addEventListener('lines', () => surface.setAttribute('aria-rowcount', String(board.lines.length)));
}
