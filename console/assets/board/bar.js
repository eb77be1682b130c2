// Draws a leg as a bar, with as much text as its width allows.

import { isSurface } from './marks.js';
import { LEVEL, levelOf } from './scale.js';
import { look as screen } from './theme.js';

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
    let known = widths.get(ofFont);
    if (!known) widths.set(ofFont, (known = new Float64Array(256)));
    let width = 0;
    for (let at = 0; at < text.length; at++) {
        // Characters beyond Latin-1 count as an M.
        const code = text.charCodeAt(at) < known.length ? text.charCodeAt(at) : 77;
        width += known[code] ||= measure(code, ofFont);
    }
    return width;
}

/**
 * Measures one character. Measuring whole fonts in advance would delay the first bar.
 * @param {number} code @param {string} ofFont
 */
function measure(code, ofFont) {
    measuring ??= document.createElement('canvas').getContext('2d');
    if (!measuring) return 8;
    measuring.font = ofFont;
    return measuring.measureText(String.fromCharCode(code)).width;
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
    return width >= number + 2 * Math.max(widthOf(leg.from, font(look)), widthOf(leg.to, font(look))) + 14 * look.em;
}

/**
 * Returns whether a bar of this width has space for its flight number in the smallest font.
 * @param {Leg} leg @param {number} width @param {Look} look
 */
const fitsNumber = (leg, width, look) => width >= Math.max(12, widthOf(flightOf(leg, false), font(look, false, 9)) + 2);

/** The least width of a bar into which an airport code is condensed, in pixels. */
const CODE_WIDTH_MIN = 16;

/**
 * Returns the text of a bar that is too small for its route, in a view of several days. The destination has priority
 * there. Returns null for any other bar, and if nothing fits.
 * @param {Leg} leg @param {number} width @param {Look} look
 */
function briefText(leg, width, look) {
    if (levelOf(look.hour) === LEVEL.times || width < CODE_WIDTH_MIN * look.em || saysAirports(leg, width, look)) return null;
    const both = `${flightOf(leg, false)} ${leg.to}`;
    return widthOf(both, font(look, false, 10)) <= width - 3 ? both : leg.to;
}

/**
 * Returns whether a bar of this size shows its flight number and its destination.
 * @param {Leg} leg @param {number} width @param {number} height @param {Look} look
 */
export function contentsOf(leg, width, height, look) {
    if (tallLines(leg, width, height, look)) return { hasNumber: true, hasDestination: true };
    const brief = briefText(leg, width, look);
    if (brief) return { hasNumber: brief !== leg.to, hasDestination: true };
    return { hasNumber: fitsNumber(leg, width, look), hasDestination: saysAirports(leg, width, look) };
}

/**
 * Returns the fill and outline of a leg's bar.
 * @param {Leg} leg @param {Look} look
 */
export function coloursOf(leg, look) {
    const colours = isSurface(leg) ? 'surface' : look.colour(leg, look.theme);
    return typeof colours === 'string' ? /** @type {import('./theme.js').Colours} */ (look.theme[colours]) : colours;
}

/**
 * Draws a leg.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {number} x @param {number} y
 * @param {number} width @param {number} height @param {BarState} [state]
 */
export function drawBar(context, leg, x, y, width, height, state = {}) {
    const look = state.look ?? screen;
    const { theme } = look;
    const colours = coloursOf(leg, look);
    const left = Math.round(x);
    const wide = Math.max(2, Math.round(x + width) - left);
    const fill = state.isPicked ? theme.picked.fill : colours.fill;
    const hasText = !state.isSilent && levelOf(look.hour) >= LEVEL.numbers && height >= 11 * look.em;
    if (wide < 4) {
        // The narrowest bars have no space for both outline and fill.
        if (!state.isEmpty) fillBox(context, state.isPicked ? fill : colours.edge, left, y, wide, height);
    } else if (colours.isDashed || state.isEmpty) {
        if (!state.isEmpty) fillBox(context, fill, left, y, wide, height);
        outline(context, colours.edge, left + 0.5, y + 0.5, wide - 1, height - 1, true);
    } else {
        // Omitting the corner pixels rounds the bar without the cost of an antialiased path.
        context.fillStyle = colours.edge;
        context.fillRect(left + 1, y, wide - 2, height);
        context.fillRect(left, y + 1, wide, height - 2);
        fillBox(context, fill, left + 1, y + 1, wide - 2, height - 2);
    }
    if (state.isPending) drawStripes(context, left, y, wide, height, state.isPicked ? theme.picked.text : colours.edge);
    if (!hasText) return;
    const [centre, middle] = [left + wide / 2, y + height / 2];
    context.fillStyle = state.isPicked && !state.isEmpty ? theme.picked.text : theme.text;
    context.textAlign = 'center';
    context.textBaseline = 'middle';
    const lines = tallLines(leg, width, height, look);
    if (lines) {
        for (const [at, line] of lines.entries()) {
            context.font = line.font;
            context.fillText(line.text, centre, middle + (at - (lines.length - 1) / 2) * LINE_STEP * look.em + 0.5);
        }
        return;
    }
    const brief = briefText(leg, width, look);
    if (brief) {
        context.font = font(look, false, 10);
        context.fillText(brief, centre, middle + 0.5, wide - 3);
    } else if (fitsNumber(leg, width, look)) drawText(context, leg, left, middle, wide, look);
}

/** The distance between the lines of text in a tall bar, in pixels. */
const LINE_STEP = 12;

/**
 * Returns the flight number and the stations as separate lines, or null if they do not fit into the bar.
 * @param {Leg} leg @param {number} width @param {number} height @param {Look} look
 */
function tallLines(leg, width, height, look) {
    if (height < (2 * LINE_STEP + 2) * look.em) return null;
    const [strong, plain] = [font(look, true, 11), font(look, false, 10)];
    /** @type {(text: string, ofFont: string) => boolean} */
    const fits = (text, ofFont) => widthOf(text, ofFont) <= width - 3;
    const number = [flightOf(leg), flightOf(leg, false)].find(it => fits(it, strong));
    if (!number || !fits(leg.from, plain) || !fits(leg.to, plain)) return null;
    const route = `${leg.from}–${leg.to}`;
    const lines = fits(route, plain) ? [number, route] : height >= 3 * LINE_STEP * look.em + 2 ? [leg.from, number, leg.to] : [number, leg.to];
    return lines.map(text => ({ text, font: text === number ? strong : plain }));
}

/** @param {CanvasRenderingContext2D} context set to centred text @param {Leg} leg @param {number} x
 * @param {number} middle @param {number} width @param {Look} look */
function drawText(context, leg, x, middle, width, look) {
    const strong = font(look, true);
    const plain = font(look);
    const short = flightOf(leg, false);
    const space = 4 * look.em;
    const hasAirports = saysAirports(leg, width, look);
    const ends = hasAirports ? Math.max(widthOf(leg.from, plain), widthOf(leg.to, plain)) + space : 0;
    const room = width - 2 * (ends + space);
    if (!hasAirports && widthOf(short, strong) > width - 3) {
        context.font = font(look, false, widthOf(short, font(look, false, 10)) <= width - 2 ? 10 : 9);
        context.fillText(short, x + width / 2, middle + 0.5);
        return;
    }
    const long = flightOf(leg);
    const isLong = levelOf(look.hour) >= LEVEL.airports && widthOf(long, strong) <= room;
    let text = isLong ? long : short;
    if (levelOf(look.hour) === LEVEL.times && leg.type && leg.type !== look.fleetType && hasAirports) {
        const withType = `${text} · ${leg.type}`;
        if (widthOf(withType, strong) <= room) text = withType;
    }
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
 * Sets the style of the following texts, which are centred vertically.
 * @param {CanvasRenderingContext2D} context @param {string} ofFont @param {string} colour @param {CanvasTextAlign} align
 */
export function setText(context, ofFont, colour, align = 'left') {
    context.font = ofFont;
    context.fillStyle = colour;
    context.textAlign = align;
    context.textBaseline = 'middle';
}

/** @param {CanvasRenderingContext2D} context @param {string} colour @param {number} x @param {number} y
 * @param {number} width @param {number} height */
export function fillBox(context, colour, x, y, width, height) {
    context.fillStyle = colour;
    context.fillRect(x, y, width, height);
}

/** @param {CanvasRenderingContext2D} context @param {string} colour @param {number} x @param {number} y
 * @param {number} width @param {number} height */
export function outline(context, colour, x, y, width, height, isDashed = false) {
    context.strokeStyle = colour;
    context.lineWidth = 1;
    if (isDashed) context.setLineDash([4, 3]);
    context.strokeRect(x, y, width, height);
    if (isDashed) context.setLineDash([]);
}

/**
 * Restricts drawing to a rectangle.
 * @param {CanvasRenderingContext2D} context @param {[x: number, y: number, width: number, height: number]} box
 */
export function clip(context, ...box) {
    context.beginPath();
    context.rect(...box);
    context.clip();
}

/** @param {CanvasRenderingContext2D} context @param {number} x @param {number} y @param {number} width
 * @param {number} height @param {string} colour */
function drawStripes(context, x, y, width, height, colour) {
    context.save();
    clip(context, x, y, width, height);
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
