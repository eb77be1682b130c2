// Violation markers. They are drawn as paths because the size of these characters varies between fonts.

/** @typedef {import('./theme.js').Look} Look */

/** The text symbol and names of each kind of violation, most severe first. */
export const KINDS = {
    continuity: { sign: '≠', name: 'continuity', title: 'Station mismatch' },
    airplane: { sign: '‖', name: 'overlap', title: 'Overlapping rotations' },
    ground_time: { sign: '▲', name: 'ground time', title: 'Below minimum ground time' },
    designator: { sign: '=', name: 'designator', title: 'Duplicate flight number' },
};

/** @typedef {keyof typeof KINDS} Kind */

/** @type {Kind[]} */
export const WORST_FIRST = ['continuity', 'airplane', 'ground_time', 'designator'];

/**
 * Returns the most severe of the given kinds.
 * @param {Iterable<string>} kinds @returns {Kind|null}
 */
export function worst(kinds) {
    const there = new Set(kinds);
    return WORST_FIRST.find(kind => there.has(kind)) ?? null;
}

/**
 * Draws a marker centred on a point.
 * @param {CanvasRenderingContext2D} context @param {string} kind @param {number} x @param {number} y
 * @param {number} size @param {Look} look
 */
export function drawMark(context, kind, x, y, size, look) {
    const colour = look.theme.marks[kind] ?? look.theme.text;
    const half = size / 2;
    context.beginPath();
    if (kind === 'ground_time') {
        context.fillStyle = colour;
        context.moveTo(x, y - half);
        context.lineTo(x + half, y + half);
        context.lineTo(x - half, y + half);
        context.closePath();
        context.fill();
        return;
    }
    const third = size / 4.5;
    if (kind === 'airplane') {
        context.moveTo(x - third, y - half);
        context.lineTo(x - third, y + half);
        context.moveTo(x + third, y - half);
        context.lineTo(x + third, y + half);
    } else {
        context.moveTo(x - half, y - third);
        context.lineTo(x + half, y - third);
        context.moveTo(x - half, y + third);
        context.lineTo(x + half, y + third);
    }
    if (kind === 'continuity') {
        context.moveTo(x - third, y + half);
        context.lineTo(x + third, y - half);
    }
    context.strokeStyle = colour;
    context.lineWidth = Math.max(1.4, size / 5.5);
    context.stroke();
}
