// Draws the text around bars: times, and the flight numbers and destinations that do not fit inside their bars.

import { contentsOf, flightOf, font, setText, widthOf } from './bar.js';
import { LEVEL, levelOf } from './scale.js';
import { clock, zoneAt } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./theme.js').Look} Look */
/**
 * The horizontal position of a bar, and the free range below it. The range may extend beyond the bar.
 * @typedef {{ x: number, width: number, start: number, end: number }} Space
 */

/**
 * Returns the UTC offsets in minutes at which a leg's departure and arrival are shown.
 * @param {Leg} leg @param {Look} look
 * @returns {[number, number]}
 */
export function offsetsOf(leg, look) {
    /** @type {(code: string, time: number, stored: number) => number} */
    const at = (code, time, stored) =>
        look.isLocal ? (zoneAt(look.airports, code)?.offset(time) ?? stored) : look.zone.offset(time);
    return [at(leg.from, leg.departure, leg.departureOffset), at(leg.to, leg.arrival, leg.arrivalOffset)];
}

/**
 * Draws STD and STA below a bar: at its two ends if it is wide enough, and otherwise as a range or STD alone. Returns
 * the right edge of the text.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {Space} space @param {number} y @param {Look} look
 */
export function drawTimes(context, leg, { x, width, start, end }, y, look) {
    const small = font(look, false, 10);
    const offsets = offsetsOf(leg, look);
    const [departure, arrival] = [clock(leg.departure, offsets[0]), clock(leg.arrival, offsets[1])];
    const one = widthOf(departure, small);
    const [left, right] = [Math.max(x, start), Math.min(x + width, end)];
    if (left > x + width - 4 * look.em) return start;
    setText(context, small, look.theme.quiet);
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

/** The width of an hour in pixels from which most bars contain their destination, and have their number below. */
const NUMBERED_HOUR_MIN = 12;

/**
 * Returns the label that a bar needs outside itself, or an empty string. Beside a bar of the pool there is space for
 * the flight number and the destination. All labels below bars are of one kind, which depends on the zoom.
 * @param {Leg} leg @param {number} width @param {number} height @param {Look} look @param {boolean} [isPool]
 */
export function outerLabel(leg, width, height, look, isPool = false) {
    if (levelOf(look.hour) < LEVEL.numbers || levelOf(look.hour) === LEVEL.times) return '';
    const { hasNumber, hasDestination } = contentsOf(leg, width, height, look);
    const [number, destination] = [hasNumber ? '' : flightOf(leg, false), hasDestination ? '' : leg.to];
    if (isPool) return `${number} ${destination}`.trim();
    return look.hour >= NUMBERED_HOUR_MIN * look.em ? number : destination;
}

/**
 * Returns the width that a label takes outside its bar.
 * @param {string} label @param {Look} look
 */
export const outerWidth = (label, look) => (label ? widthOf(label, font(look, false, 9)) + 3 * look.em : 0);

/**
 * Returns the left edge of a label below its bar, or null if it does not fit. The label is centred, or shifted
 * to make space for its neighbours, but always lies below the middle of its bar.
 * @param {number} outer the result of `outerWidth` @param {Space} space
 * @param {number} following the middle of the next bar @param {Look} look
 */
export function outerStart(outer, { x, width, start, end }, following, look) {
    const [middle, text, inset] = [x + width / 2, outer - 3 * look.em, 4 * look.em];
    const preferred = Math.min(middle - text / 2, following - text / 2 - outer - look.em, end - outer);
    const left = Math.max(preferred, start, middle + inset - text);
    return left <= middle - inset / 2 && left + outer <= end ? left : null;
}

/**
 * Draws a label outside its bar, starting at `x`.
 * @param {CanvasRenderingContext2D} context @param {string} label @param {number} x @param {number} y @param {Look} look
 */
export function drawLabel(context, label, x, y, look) {
    setText(context, font(look, false, 9), look.theme.quiet);
    context.fillText(label, x, y);
}
