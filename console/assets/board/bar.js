// Draws a leg as a bar, with as much text as its width allows.

import { LEVEL, levelOf } from './scale.js';
import { look as screen } from './theme.js';
import { clock } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./theme.js').Look} Look */
/**
 * @typedef {{ look?: Look, isPicked?: boolean, isPending?: boolean, isEmpty?: boolean, isSilent?: boolean }} BarState
 *    isPending: striped, for unsaved changes; isEmpty: outline only, for a leg's earlier version; isSilent:
 *    no text, because another bar overlaps it.
 */

/** @param {Look} look @param {boolean} [isStrong] @param {number} [size] */
export const font = (look, isStrong = false, size = 11.5) =>
    `${isStrong ? '600 ' : ''}${Math.round(size * look.em * 10) / 10}px system-ui, sans-serif`;

/**
 * Cached character widths, by font.
 * @type {Map<string, Float64Array>}
 */
const widths = new Map();
/** @type {CanvasRenderingContext2D|null} */
let measuring = null;

/**
 * Returns the width of a text. Widths are cached per character because most texts are numbers that occur only once.
 * @param {string} text @param {string} ofFont
 */
export function widthOf(text, ofFont) {
    const known = widths.get(ofFont) ?? measure(ofFont);
    let width = 0;
    for (let at = 0; at < text.length; at++) width += known[text.charCodeAt(at)] ?? known[77] ?? 8;
    return width;
}

/** @param {string} ofFont */
function measure(ofFont) {
    measuring ??= document.createElement('canvas').getContext('2d');
    const known = new Float64Array(256);
    if (measuring) {
        measuring.font = ofFont;
        for (let code = 32; code < known.length; code++) known[code] = measuring.measureText(String.fromCharCode(code)).width;
    }
    widths.set(ofFont, known);
    return known;
}

/**
 * Returns the flight number and suffix, preceded by the carrier if `isLong` is set.
 * @param {Leg} leg @param {boolean} [isLong]
 */
export const flightOf = (leg, isLong = true) => `${isLong ? leg.carrier : ''}${leg.number}${leg.suffix}`;

/**
 * Returns whether a bar of this width has space for its airport codes.
 * @param {Leg} leg @param {number} width @param {Look} look
 */
export function saysAirports(leg, width, look) {
    if (levelOf(look.hour) < LEVEL.numbers) return false;
    const number = widthOf(flightOf(leg, false), font(look, true));
    return width >= number + widthOf(leg.from, font(look)) + widthOf(leg.to, font(look)) + 14 * look.em;
}

/**
 * Draws a leg.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {number} x @param {number} y
 * @param {number} width @param {number} height @param {BarState} [state]
 */
export function drawBar(context, leg, x, y, width, height, state = {}) {
    const look = state.look ?? screen;
    const { theme } = look;
    const colours = /** @type {import('./theme.js').Colours} */ (theme[look.colour(leg)]);
    const left = Math.round(x);
    const wide = Math.max(2, Math.round(x + width) - left);
    if (!state.isEmpty) {
        // The narrowest bars have no space for both outline and fill.
        context.fillStyle = state.isPicked ? theme.picked.fill : wide < 4 ? colours.edge : colours.fill;
        context.fillRect(left, y, wide, height);
    }
    if (state.isPending) drawStripes(context, left, y, wide, height, state.isPicked ? theme.picked.text : colours.edge);
    if (wide >= 4) {
        context.strokeStyle = colours.edge;
        context.lineWidth = 1;
        const isDashed = colours.isDashed || state.isEmpty;
        if (isDashed) context.setLineDash([4, 3]);
        context.strokeRect(left + 0.5, y + 0.5, wide - 1, height - 1);
        if (isDashed) context.setLineDash([]);
    }
    if (!state.isSilent && levelOf(look.hour) >= LEVEL.numbers && wide >= 12 && height >= 11 * look.em) {
        const text = state.isPicked && !state.isEmpty ? theme.picked.text : theme.text;
        drawText(context, leg, left, y + height / 2, wide, text, look);
    }
}

/** @param {CanvasRenderingContext2D} context @param {Leg} leg @param {number} x @param {number} middle
 * @param {number} width @param {string} colour @param {Look} look */
function drawText(context, leg, x, middle, width, colour, look) {
    const strong = font(look, true);
    const plain = font(look);
    const short = flightOf(leg, false);
    const space = 4 * look.em;
    const hasAirports = saysAirports(leg, width, look);
    const ends = hasAirports ? Math.max(widthOf(leg.from, plain), widthOf(leg.to, plain)) + space : 0;
    const room = width - 2 * (ends + space);
    context.textBaseline = 'middle';
    if (!hasAirports && widthOf(short, strong) > width - 3) {
        const small = [font(look, false, 10), font(look, false, 9)].find(it => widthOf(short, it) <= width - 2);
        if (!small) return;
        context.fillStyle = colour;
        context.textAlign = 'center';
        context.font = small;
        context.fillText(short, x + width / 2, middle + 0.5);
        return;
    }
    const long = flightOf(leg);
    const isLong = levelOf(look.hour) >= LEVEL.airports && widthOf(long, strong) <= room;
    let text = isLong ? long : short;
    if (levelOf(look.hour) === LEVEL.times && leg.type) {
        const withType = `${text}  ${leg.type}`;
        if (widthOf(withType, strong) <= room) text = withType;
    }
    context.fillStyle = colour;
    context.textAlign = 'center';
    context.font = strong;
    context.fillText(text, x + width / 2, middle + 0.5);
    if (!hasAirports) return;
    context.font = plain;
    context.textAlign = 'left';
    context.fillText(leg.from, x + space, middle + 0.5);
    context.textAlign = 'right';
    context.fillText(leg.to, x + width - space, middle + 0.5);
}

/**
 * Draws the times of a leg below its bar. `taken` is the width that violation labels occupy at each end.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {number} x @param {number} middle
 * @param {number} width @param {Look} look @param {[number, number]} taken
 */
export function drawTimes(context, leg, x, middle, width, look, [before, after]) {
    const small = font(look, false, 10);
    const space = 3 * look.em;
    const departure = clock(leg.departure, look.zone.offset(leg.departure));
    const arrival = clock(leg.arrival, look.zone.offset(leg.arrival));
    const one = widthOf(departure, small);
    const start = Math.max(before ? before + space : 0, 0);
    const end = width - (after ? after + space : 0);
    context.font = small;
    context.fillStyle = look.theme.quiet;
    context.textBaseline = 'middle';
    if (end - start >= one) {
        context.textAlign = 'left';
        context.fillText(departure, x + start, middle);
    }
    if (end - start >= 2 * one + 2 * space) {
        context.textAlign = 'right';
        context.fillText(arrival, x + end, middle);
    }
}

/** @param {CanvasRenderingContext2D} context @param {number} x @param {number} y @param {number} width
 * @param {number} height @param {string} colour */
function drawStripes(context, x, y, width, height, colour) {
    context.save();
    context.beginPath();
    context.rect(x, y, width, height);
    context.clip();
    context.globalAlpha = 0.45;
    context.strokeStyle = colour;
    context.lineWidth = 2;
    context.beginPath();
    for (let at = x - height; at < x + width; at += 8) {
        context.moveTo(at, y + height);
        context.lineTo(at + height, y);
    }
    context.stroke();
    context.restore();
}
