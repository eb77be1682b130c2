// Draws the row headers: aircraft, rotation, block hours and worst violation.

import { fillBox, font, setText, widthOf } from './bar.js';
import { drawMark } from './marks.js';

/** @typedef {import('./theme.js').Look} Look */
/**
 * @typedef {{ title: string, type: string, rotation: string, hours: string, worst: string|null,
 *    isTitle?: boolean }} Head
 *    isTitle: the row is a group title or represents collapsed lines.
 */

/**
 * Truncates a text with an ellipsis to fit a width.
 * @param {string} text @param {string} ofFont @param {number} width
 */
export function shortened(text, ofFont, width) {
    if (widthOf(text, ofFont) <= width) return text;
    let length = text.length - 1;
    while (length > 1 && widthOf(`${text.slice(0, length)}…`, ofFont) > width) length--;
    return length > 0 && width > 10 ? `${text.slice(0, length)}…` : '';
}

/** @param {CanvasRenderingContext2D} context @param {Head} head @param {number} x @param {number} y
 * @param {number} width @param {number} height @param {Look} look */
export function drawHead(context, head, x, y, width, height, look) {
    const { theme, em } = look;
    fillBox(context, theme.weekend, x, y, width, height);
    fillBox(context, theme.row, x, y + height - 1, width, 1);
    fillBox(context, theme.day, x + width - 1, y, 1, height);
    const hasTwo = height >= 29 * em;
    const [upper, lower] = hasTwo && head.rotation ? [y + height / 2 - 6.5 * em, y + height / 2 + 6.5 * em] : [y + height / 2, y + height / 2];
    if (head.worst) drawMark(context, head.worst, x + 9 * em, upper, 8 * em, look);
    const start = x + 18 * em;
    const end = x + width - 8 * em;
    const strong = font(look, true, 12);
    const plain = font(look, false, 11);
    setText(context, plain, theme.quiet, 'right');
    context.fillText(head.hours, end, upper);
    const room = end - start - widthOf(head.hours, plain) - 8 * em;
    const title = shortened(head.title, strong, room);
    setText(context, strong, head.isTitle ? theme.quiet : theme.text);
    context.fillText(title, start, upper);
    setText(context, plain, theme.quiet);
    const behind = widthOf(title, strong) + 6 * em;
    if (hasTwo) context.fillText(shortened(head.rotation, plain, end - start), start, lower);
    if (head.type && room - behind >= widthOf(head.type, plain)) context.fillText(head.type, start + behind, upper);
}
