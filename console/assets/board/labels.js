// Draws the text around bars: times, and flight numbers that do not fit inside their bars.

import { fitsNumber, flightOf, font, widthOf } from './bar.js';
import { LEVEL, levelOf } from './scale.js';
import { clock, zoneAt } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./theme.js').Look} Look */
/**
 * The horizontal position of a bar, and the free range below it. The range may extend beyond the bar.
 * @typedef {{ x: number, width: number, start: number, end: number }} Space
 */

/** @param {CanvasRenderingContext2D} context @param {string} ofFont @param {string} colour */
function prepare(context, ofFont, colour) {
    context.font = ofFont;
    context.fillStyle = colour;
    context.textAlign = 'left';
    context.textBaseline = 'middle';
}

/**
 * Draws STD and STA below a bar: at its two ends if it is wide enough, and otherwise as a range or STD alone. Returns
 * the right edge of the text.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {Space} space @param {number} y @param {Look} look
 */
export function drawTimes(context, leg, { x, width, start, end }, y, look) {
    const small = font(look, false, 10);
    /** @type {(code: string, time: number, offset: number) => string} */
    const timeAt = (code, time, offset) => clock(time, look.isLocal ? zoneAt(look.airports, code)?.offset(time) ?? offset : look.zone.offset(time));
    const departure = timeAt(leg.from, leg.departure, leg.departureOffset);
    const arrival = timeAt(leg.to, leg.arrival, leg.arrivalOffset);
    const one = widthOf(departure, small);
    const [left, right] = [Math.max(x, start), Math.min(x + width, end)];
    if (left > x + width - 4 * look.em) return start;
    prepare(context, small, look.theme.quiet);
    if (right - left >= 2 * one + 8 * look.em) {
        context.fillText(departure, left, y);
        context.fillText(arrival, right - one, y);
        return right;
    }
    const text = [`${departure}-${arrival}`, departure].find(it => left + widthOf(it, small) <= end);
    if (!text) return start;
    context.fillText(text, left, y);
    return left + widthOf(text, small);
}

/**
 * Returns the width of the label that a bar needs outside itself, or 0 if it needs none.
 * @param {Leg} leg @param {number} width @param {Look} look
 * @param {boolean} [isTall] whether the bar shows its stations instead of a number in a small font
 */
export function outerWidth(leg, width, look, isTall = false) {
    const fits = isTall ? widthOf(flightOf(leg, false), font(look, true, 11)) <= width - 3 : fitsNumber(leg, width, look);
    if (levelOf(look.hour) < LEVEL.numbers || fits) return 0;
    return widthOf(flightOf(leg, false), font(look, false, 9)) + 3 * look.em;
}

/**
 * Returns the left edge of a flight number below its bar, or null if it does not fit. The number is centred, or shifted
 * to make space for its neighbours, but always lies below the middle of its bar.
 * @param {number} outer the result of `outerWidth` @param {Space} space
 * @param {number} following the middle of the next bar @param {Look} look
 */
export function numberStart(outer, { x, width, start, end }, following, look) {
    const [middle, text, inset] = [x + width / 2, outer - 3 * look.em, 4 * look.em];
    const preferred = Math.min(middle - text / 2, following - text / 2 - outer - look.em, end - outer);
    const left = Math.max(preferred, start, middle + inset - text);
    return left <= middle - inset / 2 && left + outer <= end ? left : null;
}

/**
 * Draws a flight number outside its bar, starting at `x`.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {number} x @param {number} y @param {Look} look
 */
export function drawNumber(context, leg, x, y, look) {
    prepare(context, font(look, false, 9), look.theme.text);
    context.fillText(flightOf(leg, false), x, y);
}
