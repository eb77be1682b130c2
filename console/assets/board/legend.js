// The legend below the board: the colours of bars, and the markers of violations and warnings.

import { KINDS, MISMATCH, WORST_FIRST, drawMark } from './marks.js';
import { make } from './page.js';
import { look } from './theme.js';

/** @typedef {import('./board.js').Board} Board */

/** The size of a marker's canvas, in pixels. */
const SIZE = 14;

/**
 * Returns the legend's entries: theme colours and marker kinds, each with its label.
 * @param {Board} board
 */
export function legendOf(board) {
    /** @type {[import('./theme.js').Entry[0]|'surface'|'maintenance', string][]} */
    const colours = [...look.legend()];
    if (board.reading.hasSurface) colours.push(['surface', 'Surface']);
    const hasPeriods = board.schedule.periods.size > 0;
    if (hasPeriods) colours.push(['maintenance', 'Maintenance']);
    const marks = WORST_FIRST.filter(kind => hasPeriods || kind !== 'maintenance').map(kind => ({ kind: String(kind), name: KINDS[kind].title, title: 'Violation' }));
    return { colours, marks: [...marks, { kind: 'type', name: 'Type mismatch', title: `${MISMATCH.title}: a warning, not a violation` }] };
}

/** @param {string} kind */
function marker(kind) {
    const canvas = make('canvas');
    const ratio = (devicePixelRatio || 1) * look.em;
    canvas.width = canvas.height = Math.round(SIZE * ratio);
    const context = canvas.getContext('2d');
    context?.scale(ratio, ratio);
    if (context) drawMark(context, kind, SIZE / 2, SIZE / 2, kind === 'type' ? 11 : 9, look);
    return canvas;
}

/** @param {Board} board */
export function attachLegend(board) {
    let shown = '';
    const fill = () => {
        const { colours, marks } = legendOf(board);
        const state = JSON.stringify([colours, look.theme.ground, board.schedule.hidesPeriods]);
        if (state === shown) return;
        shown = state;
        board.parts.legend.replaceChildren(...colours.map(([colour, name]) => {
            const { fill, edge, isDashed } = look.theme[colour];
            const bar = make('i');
            Object.assign(bar.style, { background: fill, borderColor: edge, borderStyle: isDashed ? 'dashed' : 'solid' });
            return make('li', {}, bar, name);
        }), ...marks.map(({ kind, name, title }) => make('li', { title }, marker(kind), name)));
        if (board.schedule.hidesPeriods) board.parts.legend.append(make('li', {}, 'Maintenance periods are hidden from your role'));
    };
    // Carriers get their colours while they are drawn.
    for (const name of ['lines', 'findings', 'rest', 'legs']) board.addEventListener(name, () => (board.colours === 'carrier' ? void board.settled().then(fill) : fill()));
    fill();
}
