// Draws a section of a line: the background, the legs and the gaps between them. Works for both canvas and SVG.

import { drawBar, drawTimes, font, saysAirports, widthOf } from './bar.js';
import { WHOLE } from './lines.js';
import { drawMark } from './marks.js';
import { LEVEL, hasDays, hoursStep, levelOf } from './scale.js';
import { DAY, HOUR, MINUTE, dayOf, weekday } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./store.js').Violation} Violation */
/** @typedef {import('./theme.js').Look} Look */
/**
 * @typedef {{ left: number, width: number, perPixel: number }} Part
 *    Pixels from 1970 to the part's left edge, its width, and microseconds in a pixel.
 * @typedef {{ legs: Leg[], after: (leg: Leg) => Violation[], hidden: ReadonlySet<string>, isPool?: boolean,
 *    track?: (leg: Leg) => import('./lines.js').Track, next?: ReadonlyMap<string, Leg>,
 *    day?: (day: number) => { minutes: number, worst: string|null } }} Content
 *    For overlapping rotations, `track` returns a leg's track and `next` maps its id to its successor.
 */

/**
 * Returns the vertical layout of a line of the given height.
 * @param {number} height @param {Look} look @param {import('./lines.js').Track} track
 */
export function rowOf(height, look, { at, count } = WHOLE) {
    if (count > 1) {
        const [top, end] = [at, at + 1].map(it => Math.round(1 + it * (height - 2) / count));
        const bar = Math.max(2, (end ?? 0) - (top ?? 0) - 1);
        return { top: top ?? 0, bar, below: 0, middle: (top ?? 0) + bar / 2 };
    }
    const below = height >= 29 * look.em ? Math.round(12 * look.em) : 0;
    const top = below ? 3 : 2;
    return { top, bar: height - top - below - (below ? 1 : 3), below, middle: height - below / 2 - 0.5 };
}

/**
 * Draws the background: weekend and night shading, and grid lines for hours and days.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {number} y @param {number} height
 * @param {Look} look
 */
export function drawGround(context, part, y, height, look) {
    const { left, width, perPixel } = part;
    const { theme, zone, hour } = look;
    /** @param {number} time */
    const x = time => Math.round(time / perPixel) - left;
    context.fillStyle = theme.ground;
    context.fillRect(0, y, width, height);
    const step = hoursStep(hour);
    const start = left * perPixel;
    const last = dayOf((left + width) * perPixel, zone.offset((left + width) * perPixel));
    for (let day = dayOf(start, zone.offset(start)); day <= last; day++) {
        const [begin, end] = [zone.start(day), zone.start(day + 1)];
        if (weekday(day) > 4) {
            context.fillStyle = theme.weekend;
            context.fillRect(x(begin), y, x(end) - x(begin), height);
        }
        if (levelOf(hour) >= LEVEL.numbers) {
            context.fillStyle = theme.night;
            context.fillRect(x(begin), y, x(begin + 6 * HOUR) - x(begin), height);
            context.fillRect(x(end - 2 * HOUR), y, x(end) - x(end - 2 * HOUR), height);
        }
        context.fillStyle = theme.hour;
        for (const at of step ? zone.hours(day, step).slice(1) : []) context.fillRect(x(at), y, 1, height);
        if (!hasDays(hour) && weekday(day) !== 0) continue;
        context.fillStyle = theme.day;
        context.fillRect(x(begin), y, 1, height);
    }
    context.fillStyle = theme.row;
    context.fillRect(0, y + height - 1, width, 1);
}

/**
 * Draws legs with their ground times and violations.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {Content} content @param {number} y
 * @param {number} height @param {Look} look
 */
export function drawLegs(context, part, content, y, height, look) {
    const { left, perPixel } = part;
    const whole = rowOf(height, look);
    const level = levelOf(look.hour);
    const legs = content.hidden.size ? content.legs.filter(leg => !content.hidden.has(leg.id)) : content.legs;
    /** The right edge of the last violation label. */
    let written = -Infinity;
    for (const [index, leg] of legs.entries()) {
        const x = leg.departure / perPixel - left;
        const width = (leg.arrival - leg.departure) / perPixel;
        const next = content.next ? content.next.get(leg.id) : legs[index + 1];
        const row = content.track ? rowOf(height, look, content.track(leg)) : whole;
        const violations = content.after(leg);
        const before = Math.max(0, written - x);
        let after = 0;
        if (next && level >= LEVEL.numbers && !content.isPool) drawGap(context, leg, next, part, y, row, look, violations.length > 0);
        drawBar(context, leg, x, y + row.top, width, row.bar, { look });
        for (const violation of violations) {
            const at = placeOf(violation, leg, next, part);
            written = Math.max(written, drawViolation(context, violation, at, written, y, row, look, level));
            if (violation.kind !== 'airplane') after = Math.max(after, x + width - at + 4 * look.em);
        }
        if (leg.isShared && width >= 5) {
            drawCorner(context, x + width, y + row.top, look);
        }
        if (level === LEVEL.times && row.below) {
            drawTimes(context, leg, x, y + row.middle, width, look, [before, after]);
        }
    }
}

/**
 * Returns the x coordinate of a violation: the middle of the gap, or the start of the overlap of two rotations.
 * @param {Violation} violation @param {Leg} leg @param {Leg|undefined} next @param {Part} part
 */
function placeOf(violation, leg, next, { left, perPixel }) {
    if (violation.kind === 'airplane') return Math.round(leg.departure / perPixel - left);
    const end = Math.min(next?.departure ?? leg.arrival, leg.arrival + DAY);
    return Math.round((leg.arrival + end) / 2 / perPixel - left);
}

/**
 * Draws a violation marker, with a label if it fits. Returns the right edge of the occupied space.
 * @param {CanvasRenderingContext2D} context @param {Violation} violation @param {number} x @param {number} written
 * @param {number} y @param {ReturnType<typeof rowOf>} row @param {Look} look @param {number} level
 */
function drawViolation(context, violation, x, written, y, row, look, level) {
    const size = 8 * look.em;
    if (violation.kind === 'airplane') {
        // The track is empty before the overlapping rotation starts, so draw the marker there.
        drawMark(context, violation.kind, x - size / 2 - 1, y + row.top + row.bar / 2, size, look);
        return written;
    }
    const middle = y + (row.below ? row.middle : row.top + row.bar - size / 2);
    drawMark(context, violation.kind, x, middle, size, look);
    const edge = x + size / 2 + 2;
    if (!row.below || level < LEVEL.numbers) return edge;
    // The marker is centred below the gap. Its label shows the actual and minimum ground time, or the two airports.
    const isBroken = violation.kind === 'continuity';
    const [left, right] = isBroken ? (violation.detail ?? '').split(' ') : ['', `${violation.stood}/${violation.needed}`];
    const small = font(look, true, 10);
    const wide = left ? widthOf(left, small) : 0;
    if (x - size / 2 - 2 - wide < written) return edge;
    context.font = small;
    context.fillStyle = look.theme.marks[violation.kind] ?? look.theme.text;
    context.textBaseline = 'middle';
    context.textAlign = 'right';
    if (left) context.fillText(left, x - size / 2 - 2, middle + 0.5);
    context.textAlign = 'left';
    context.fillText(right ?? '', edge, middle + 0.5);
    return edge + widthOf(right ?? '', small);
}

/**
 * Draws the ground time between two legs, or the connector of a through flight.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {Leg} next @param {Part} part @param {number} y
 * @param {ReturnType<typeof rowOf>} row @param {Look} look @param {boolean} isWrong
 */
function drawGap(context, leg, next, { left, perPixel, width }, y, row, look, isWrong) {
    const start = leg.arrival / perPixel - left;
    const end = next.departure / perPixel - left;
    if (end <= start || end < 0 || start > width) return;
    if (isThrough(leg, next)) {
        const colours = /** @type {import('./theme.js').Colours} */ (look.theme[look.colour(leg)]);
        context.fillStyle = colours.edge;
        context.fillRect(Math.round(start), y + row.top + Math.round(row.bar / 2) - 1, Math.round(end) - Math.round(start), 2);
        return;
    }
    if (isWrong && row.below === 0) return;
    const minutes = Math.round((next.departure - leg.arrival) / MINUTE);
    const time = minutes < 1000 ? String(minutes) : `${Math.round(minutes / 60)} h`;
    const isNamed = !saysAirports(leg, (leg.arrival - leg.departure) / perPixel, look) && leg.to === next.from;
    const small = font(look, false, 10.5);
    const text = [isNamed ? `${leg.to} ${time}` : time, time].find(it => widthOf(it, small) + 5 <= end - start);
    if (!text) return;
    context.font = small;
    context.fillStyle = look.theme.quiet;
    context.textAlign = 'center';
    context.textBaseline = 'middle';
    context.fillText(text, (start + end) / 2, y + row.top + row.bar / 2 + 0.5);
}

/**
 * Returns whether two legs are consecutive legs of one through flight.
 * @param {Leg} leg @param {Leg} next
 */
export const isThrough = (leg, next) => leg.number === next.number && leg.carrier === next.carrier
    && leg.suffix === next.suffix && leg.day === next.day && leg.to === next.from;

/**
 * Draws the duplicate flight number marker in the corner of a bar, clear of its text.
 * @param {CanvasRenderingContext2D} context @param {number} x @param {number} y @param {Look} look
 */
function drawCorner(context, x, y, look) {
    const size = 6 * look.em;
    context.fillStyle = look.theme.ground;
    context.fillRect(x - size - 1, y - 2, size + 3, size);
    drawMark(context, 'designator', x - size / 2, y + size / 2 - 2, size, look);
}

/** The daily block minutes at which a cell reaches full height. */
const DAY_FULL = 18 * 60;

/**
 * Draws one cell per day, with a height proportional to its block hours and a marker for its worst violation.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {Content} content @param {number} y
 * @param {number} height @param {Look} look
 */
export function drawDays(context, { left, width, perPixel }, content, y, height, look) {
    const { theme } = look;
    const first = dayOf(left * perPixel);
    const last = dayOf((left + width) * perPixel);
    const room = height - 4;
    for (let day = first; day <= last; day++) {
        const cell = content.day?.(day);
        if (!cell) continue;
        const x = Math.round(day * DAY / perPixel) - left;
        const wide = Math.max(1, Math.round((day + 1) * DAY / perPixel) - left - x - 1);
        const high = Math.round(room * Math.min(1, cell.minutes / DAY_FULL));
        if (high) {
            context.fillStyle = theme.cell;
            context.fillRect(x, y + height - 2 - high, wide, high);
            context.fillStyle = theme.passenger.edge;
            context.fillRect(x, y + height - 2 - high, wide, 1);
        }
        if (cell.worst) drawMark(context, cell.worst, x + wide / 2, y + 6 * look.em, Math.min(8 * look.em, wide + 3), look);
    }
}
