// Marks the differences between the drawn legs and an earlier state, for scenarios, past plans and previews.

import { clip, drawBar, fillBox } from './bar.js';
import { look } from './theme.js';

/** @typedef {import('./layout.js').Place} Place */
/**
 * A leg in its earlier place. `target` is its new place if that is in view. `isCovered` is whether a leg is there now.
 * @typedef {{ leg: import('./store.js').Leg, place: Place, target: Place|null, isCovered: boolean, isCancelled: boolean }} Origin
 */

/**
 * Draws outlines at the legs' old positions, arrows to their new positions, and a plus sign on added legs. Cancelled
 * legs are struck through, because a ferry flight has a dashed outline too.
 * @param {CanvasRenderingContext2D} context
 * @param {import('./sheet.js').Sheet} sheet
 * @param {Origin[]} origins
 * @param {{ place: Place, isAdded: boolean }[]} changed
 */
export function drawComparison(context, sheet, origins, changed) {
    context.save();
    clip(context, sheet.headWidth, sheet.axisHeight, sheet.planWidth, sheet.planHeight + sheet.poolHeight);
    for (const { leg, place, target, isCovered, isCancelled } of origins) {
        // Clear the label of the gap that the leg has left.
        if (!isCovered) fillBox(context, look.theme.ground, place.x, place.y, place.width, place.height);
        drawBar(context, leg, place.x, place.y, place.width, place.height, { isEmpty: true, isSilent: isCovered });
        if (isCancelled && !isCovered) drawStrike(context, place);
        // No arrow is needed if the old and new bars overlap.
        if (!target || (target.y === place.y && Math.abs(target.x - place.x) < place.width)) continue;
        drawArrow(context, place.x + 6, place.y + place.height / 2, target.x + 6, target.y + target.height / 2);
    }
    for (const { place, isAdded } of changed) {
        context.strokeStyle = look.theme.focus;
        context.lineWidth = 2;
        context.strokeRect(Math.round(place.x), place.y, Math.round(place.width), place.height);
        if (isAdded) drawPlus(context, place.x - 1, place.y);
    }
    context.restore();
}

/** @param {CanvasRenderingContext2D} context @param {Place} place */
function drawStrike(context, { x, y, width, height }) {
    context.strokeStyle = look.theme.focus;
    context.lineWidth = 1.5;
    context.beginPath();
    context.moveTo(x, y + height);
    context.lineTo(x + width, y);
    context.stroke();
}

/** @param {CanvasRenderingContext2D} context @param {number} x @param {number} y */
function drawPlus(context, x, y) {
    // Draw in the corner, clear of the bar's text.
    fillBox(context, look.theme.ground, x - 5, y - 5, 10, 10);
    context.fillStyle = look.theme.text;
    context.fillRect(x - 4, y - 1, 8, 2);
    context.fillRect(x - 1, y - 4, 2, 8);
}

/** @param {CanvasRenderingContext2D} context @param {number} x @param {number} y @param {number} toX @param {number} toY */
function drawArrow(context, x, y, toX, toY) {
    const length = Math.hypot(toX - x, toY - y);
    if (length < 6) return;
    const [right, down] = [(toX - x) / length, (toY - y) / length];
    context.strokeStyle = look.theme.focus;
    context.lineWidth = 1.5;
    context.beginPath();
    context.moveTo(x, y);
    context.lineTo(toX, toY);
    context.moveTo(toX - 6 * right + 4 * down, toY - 6 * down - 4 * right);
    context.lineTo(toX, toY);
    context.lineTo(toX - 6 * right - 4 * down, toY - 6 * down + 4 * right);
    context.stroke();
}
