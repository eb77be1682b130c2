// The legend, which a button in the status bar opens: the colours of bars, and the markers of violations and warnings.

import { WORST_FIRST, drawMark } from './marks.js';
import { menu } from './menu.js';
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
    const marks = WORST_FIRST.filter(it => hasPeriods || it.kind !== 'maintenance').map(it => ({
        kind: it.kind,
        name: it.title,
        title: 'Violation',
    }));
    const name = board.schedule.hasHouseRules ? 'Type mismatch or house rule' : 'Type mismatch';
    const pin = { kind: 'pin', name: 'Pinned', title: 'Planning keeps the leg on its aircraft' };
    return { colours, marks: [...marks, { kind: 'type', name, title: 'A warning, not a violation' }, pin] };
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
    const { place, opener } = menu('Legend', 'Colours and markers', () => {
        const { colours, marks } = legendOf(board);
        const bars = colours.map(([colour, name]) => {
            const { fill, edge, isDashed } = look.theme[colour];
            const bar = make('i');
            Object.assign(bar.style, {
                background: fill,
                borderColor: edge,
                borderStyle: isDashed ? 'dashed' : 'solid',
            });
            return make('li', {}, bar, name);
        });
        return [
            make(
                'ul',
                { class: 'legend', 'aria-label': 'Legend' },
                ...bars,
                ...marks.map(({ kind, name, title }) => make('li', { title }, marker(kind), name)),
            ),
            make(
                'p',
                { class: 'quiet' },
                'A narrow bar shows its destination.',
                make('br'),
                'The time between bars is the ground time.',
            ),
        ];
    });
    opener.className = 'plain';
    // Without this notice, an aircraft in maintenance would look available.
    const hidden = make('span', { class: 'quiet', hidden: '' }, 'Maintenance periods are hidden from your role');
    board.addEventListener('lines', () => {
        hidden.hidden = !board.isRead || !board.schedule.hidesPeriods;
    });
    board.parts.status.append(hidden, place);
}
