// Draws a section of a line: the background, the legs and the gaps between them. Works for both canvas and SVG.

import { coloursOf, contentsOf, drawBar, fillBox, font, outline, saysAirports, setText, widthOf } from './bar.js';
import { drawLabel, drawTimes, outerStart, outerLabel, outerWidth } from './labels.js';
import { WHOLE } from './lines.js';
import { drawMark, hasWarning, worst } from './marks.js';
import { drawPeriod, periodsIn } from './periods.js';
import { LEVEL, hasDays, hoursStep, levelOf } from './scale.js';
import { DAY, HOUR, MINUTE, dayOf, duration, weekday } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./store.js').Violation} Violation */
/** @typedef {import('./theme.js').Look} Look */
/**
 * @typedef {{ left: number, width: number, perPixel: number }} Part
 *    Pixels from 1970 to the part's left edge, its width, and microseconds in a pixel.
 * @typedef {{ legs: Leg[], after: (leg: Leg) => Violation[], hidden: ReadonlySet<string>, isPool?: boolean,
 *    track?: (leg: Leg) => import('./lines.js').Track, next?: ReadonlyMap<string, Leg>, type?: string|null,
 *    periods?: readonly import('./periods.js').Period[],
 *    simultaneous?: ReadonlySet<string>, day?: (day: number) => { minutes: number, worst: string|null } }} Content
 *    For overlapping rotations, `track` returns a leg's track, `next` maps its id to its successor, and
 *    `simultaneous` holds the legs that fly at the same time as another. `type` is the aircraft's type.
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
    fillBox(context, theme.ground, 0, y, width, height);
    const step = hoursStep(hour);
    const start = left * perPixel;
    const last = dayOf((left + width) * perPixel, zone.offset((left + width) * perPixel));
    for (let day = dayOf(start, zone.offset(start)); day <= last; day++) {
        const [begin, end] = [zone.start(day), zone.start(day + 1)];
        if (weekday(day) > 4) fillBox(context, theme.weekend, x(begin), y, x(end) - x(begin), height);
        if (levelOf(hour) >= LEVEL.airports) {
            context.fillStyle = theme.night;
            context.fillRect(x(begin), y, x(begin + 6 * HOUR) - x(begin), height);
            context.fillRect(x(end - 2 * HOUR), y, x(end) - x(end - 2 * HOUR), height);
        }
        context.fillStyle = theme.hour;
        for (const at of step ? zone.hours(day, step).slice(1) : []) context.fillRect(x(at), y, 1, height);
        if (hasDays(hour) || weekday(day) === 0) fillBox(context, theme.day, x(begin), y, 1, height);
    }
    fillBox(context, theme.row, 0, y + height - 1, width, 1);
}

/**
 * Draws maintenance periods, and legs with their ground times and violations.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {Content} content @param {number} y
 * @param {number} height @param {Look} look
 */
export function drawLegs(context, part, content, y, height, look) {
    const { left, perPixel } = part;
    const whole = rowOf(height, look);
    const level = levelOf(look.hour);
    const legs = content.hidden.size ? content.legs.filter(leg => !content.hidden.has(leg.id)) : content.legs;
    /** The right edge of the last text or marker below the bars. */
    let written = -Infinity;
    /** @type {(() => void)[]} */
    const onTop = [];
    for (const period of content.periods ?? []) drawPeriod(context, part, period, y, height, look);
    for (const [index, leg] of legs.entries()) {
        const x = leg.departure / perPixel - left;
        const width = (leg.arrival - leg.departure) / perPixel;
        const next = content.next ? content.next.get(leg.id) : legs[index + 1];
        const track = content.track?.(leg) ?? WHOLE;
        const row = track === WHOLE ? whole : rowOf(height, look, track);
        const violations = content.after(leg).filter(it => it.kind !== 'maintenance');
        if (violations.length < content.after(leg).length) onTop.push(() => drawMark(context, 'maintenance', x + width, y + row.top + 4 * look.em, MARKER * look.em, look));
        const turns = violations.filter(it => it.kind !== 'airplane');
        if (next && turns.length) drawBand(context, turns, x + width, next.departure / perPixel - left, y + row.top, row.bar, look);
        if (next && level >= LEVEL.numbers && !content.isPool && !drawStations(context, turns, leg, next, part, y, row, look)) {
            const reserved = content.simultaneous?.has(next.id) ? (MARKER + 4) * look.em : 0;
            const hasPeriod = periodsIn({ periods: content.periods ?? [] }, leg.arrival, next.departure).length > 0;
            if (!hasPeriod && (track === WHOLE || next.rotation === leg.rotation)) drawGap(context, leg, next, part, y, row, look, turns.length > 0, reserved);
        }
        drawBar(context, leg, x, y + row.top, width, row.bar, { look });
        if (track.count > 1) {
            const hasMarker = Boolean(content.simultaneous?.has(leg.id)) && turns.length === violations.length;
            onTop.push(() => drawOverlap(context, x, y + row.top, width, row.bar, hasMarker, look));
        }
        // Violations take precedence over the other text below the bars.
        const [turn] = turns;
        const labelled = turn && row.below ? labelStart(turn, placeOf(turn, leg, next, part), look) : Infinity;
        const start = written + 3 * look.em;
        const label = outerLabel(leg, width, row.bar, look, content.isPool);
        const outer = outerWidth(label, look);
        if (level === LEVEL.times && row.below) {
            const end = Math.min(labelled, next ? next.departure / perPixel - left : Infinity) - 4 * look.em;
            written = Math.max(written, drawTimes(context, leg, { x, width, start, end }, y + row.middle, look));
        } else if (outer && content.isPool) {
            drawLabel(context, label, x + Math.max(2, width) + 2 * look.em, y + row.top + row.bar / 2 + 0.5, look);
        } else if (outer && row.below) {
            const following = next ? (next.departure + next.arrival) / 2 / perPixel - left : Infinity;
            const at = outerStart(outer, { x, width, start, end: labelled }, following, look);
            if (at !== null && !periodsIn({ periods: content.periods ?? [] }, (left + at) * perPixel, (left + at + outer) * perPixel).length) {
                drawLabel(context, label, at, y + row.middle, look);
                written = at + outer - 2 * look.em;
            }
        }
        for (const violation of violations) {
            // A turn with two violations has its second marker after the first label.
            const isSecond = turns.indexOf(violation) > 0;
            const at = isSecond ? written + 8 * look.em : placeOf(violation, leg, next, part);
            const before = written;
            written = Math.max(written, violationEnd(violation, at, before, row, look));
            onTop.push(() => drawViolation(context, violation, at, before, y, row, look));
        }
        if (leg.isShared || leg.isPinned || hasWarning(leg, content.type)) onTop.push(() => drawCorners(context, leg, content.type, x, y + row.top, width, look));
    }
    for (const draw of onTop) draw();
}

/**
 * Outlines a bar within an overlap of rotations, and optionally draws the overlap marker before it.
 * @param {CanvasRenderingContext2D} context @param {number} x @param {number} y @param {number} width
 * @param {number} height @param {boolean} hasMarker @param {Look} look
 */
function drawOverlap(context, x, y, width, height, hasMarker, look) {
    const left = Math.round(x);
    const wide = Math.max(2, Math.round(x + width) - left);
    outline(context, look.theme.marks.airplane ?? look.theme.text, left + 0.5, y + 0.5, wide - 1, height - 1);
    // A full-size marker would hide the previous bar when bars are narrow.
    const size = (look.hour < LABELLED_HOUR_MIN ? MARKER / 2 : MARKER) * look.em;
    if (hasMarker) drawMark(context, 'airplane', left - size / 2 - 2, y + height / 2, size, look);
}

/**
 * Shades the gap of a turn that has a violation.
 * @param {CanvasRenderingContext2D} context @param {Violation[]} violations @param {number} start @param {number} end
 * @param {number} y @param {number} height @param {Look} look
 */
function drawBand(context, violations, start, end, y, height, look) {
    const kind = worst(violations.map(it => it.kind));
    const [x, width] = [Math.round(start), Math.round(end) - Math.round(start)];
    if (width <= 0 || !kind) return;
    context.fillStyle = look.theme.marks[kind] ?? look.theme.text;
    context.globalAlpha = 0.18;
    context.fillRect(x, y, width, height);
    context.globalAlpha = 1;
    context.fillRect(x, y + height - 2, width, 2);
}

/**
 * Returns the x coordinate of a violation: the middle of the gap, or the start of the overlap of two rotations.
 * @param {Violation} violation @param {Leg} leg @param {Leg|undefined} next @param {Part} part
 */
function placeOf(violation, leg, next, { left, perPixel }) {
    return Math.round(markerTime(violation, leg, next) / perPixel - left);
}

/**
 * Returns the timestamp at which a violation's marker is drawn.
 * @param {Violation} violation @param {Leg} leg @param {Leg|undefined} next
 */
export function markerTime(violation, leg, next) {
    if (violation.kind === 'airplane') return leg.departure;
    if (violation.kind === 'maintenance') return leg.arrival;
    return (leg.arrival + Math.min(next?.departure ?? leg.arrival, leg.arrival + DAY)) / 2;
}

/** The size of a violation marker, and the distance of its labels from its centre, in pixels. */
const MARKER = 8;
const LABEL_GAP = 8;

/** The narrowest hour at which markers have labels and gaps have ground times, in pixels. */
const LABELLED_HOUR_MIN = 10;

const LONG_STOP = 6 * HOUR;

/** @param {Look} look */
const labelFont = look => font(look, true, 10);

/**
 * Returns the texts on both sides of a marker: the two airports, or the actual and minimum ground time. Other kinds have none.
 * @param {Violation} violation @param {Look} look
 */
function labelsOf(violation, look) {
    if (look.hour < LABELLED_HOUR_MIN) return { left: '', right: '' };
    if (violation.kind === 'ground_time') return { left: '', right: `${duration(violation.stood ?? 0)} < ${duration(violation.needed ?? 0)}` };
    const [left = '', right = ''] = violation.kind === 'continuity' ? (violation.detail ?? '').split(' ') : [];
    return { left, right };
}

/**
 * Returns the left edge of a marker and its labels.
 * @param {Violation} violation @param {number} x @param {Look} look
 */
const labelStart = (violation, x, look) => x - LABEL_GAP * look.em - widthOf(labelsOf(violation, look).left, labelFont(look));

/**
 * Returns whether a marker's labels fit after the text that ends at `written`.
 * @param {Violation} violation @param {number} x @param {number} written @param {ReturnType<typeof rowOf>} row
 * @param {Look} look
 */
const isLabelled = (violation, x, written, row, look) => row.below > 0 && labelStart(violation, x, look) >= written - 1;

/**
 * Returns the right edge of the space that a violation occupies below the bars.
 * @param {Violation} violation @param {number} x @param {number} written @param {ReturnType<typeof rowOf>} row
 * @param {Look} look
 */
function violationEnd(violation, x, written, row, look) {
    if (violation.kind === 'airplane') return written;
    const label = isLabelled(violation, x, written, row, look) ? labelsOf(violation, look).right : '';
    return x + LABEL_GAP * look.em + widthOf(label, labelFont(look));
}

/**
 * Draws a violation marker, with labels if they fit.
 * @param {CanvasRenderingContext2D} context @param {Violation} violation @param {number} x @param {number} written
 * @param {number} y @param {ReturnType<typeof rowOf>} row @param {Look} look
 */
function drawViolation(context, violation, x, written, y, row, look) {
    const size = MARKER * look.em;
    if (violation.kind === 'airplane') {
        // The track is empty before the overlapping rotation starts, so draw the marker there.
        drawMark(context, violation.kind, x - size / 2 - 3, y + row.top + row.bar / 2, size, look);
        return;
    }
    const middle = y + (row.below ? row.middle - 0.5 : row.top + row.bar / 2);
    drawMark(context, violation.kind, x, middle, size, look);
    if (!isLabelled(violation, x, written, row, look)) return;
    const { left, right } = labelsOf(violation, look);
    setText(context, labelFont(look), look.theme.marks[violation.kind] ?? look.theme.text, 'right');
    if (left) context.fillText(left, x - LABEL_GAP * look.em, middle + 1);
    context.textAlign = 'left';
    if (right) context.fillText(right, x + LABEL_GAP * look.em, middle + 1);
}

/**
 * Draws the airports of a station mismatch inside its gap, if its marker has no labels below the bars and the gap is
 * wide enough. Returns whether it drew them.
 * @param {CanvasRenderingContext2D} context @param {Violation[]} turns @param {Leg} leg @param {Leg} next
 * @param {Part} part @param {number} y @param {ReturnType<typeof rowOf>} row @param {Look} look
 */
function drawStations(context, turns, leg, next, part, y, row, look) {
    const mismatch = turns.find(it => it.kind === 'continuity');
    if (!mismatch || leg.to === next.from || (row.below && look.hour >= LABELLED_HOUR_MIN)) return false;
    const text = `${leg.to} ≠ ${next.from}`;
    const needed = widthOf(row.below ? text : leg.to + next.from, labelFont(look)) + (row.below ? 0 : 2 * LABEL_GAP * look.em);
    if (needed + 2 > Math.min(DAY, next.departure - leg.arrival) / part.perPixel) return false;
    const [x, middle] = [placeOf(mismatch, leg, next, part), y + row.top + row.bar / 2];
    setText(context, labelFont(look), look.theme.marks.continuity ?? look.theme.text, row.below ? 'center' : 'right');
    if (row.below) {
        context.fillText(text, x, middle);
        return true;
    }
    // The marker is inside the gap and serves as the sign.
    context.fillText(leg.to, x - LABEL_GAP * look.em, middle);
    context.textAlign = 'left';
    context.fillText(next.from, x + LABEL_GAP * look.em, middle);
    return true;
}

/**
 * Draws the ground time between two legs, or the connector of a through flight.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {Leg} next @param {Part} part @param {number} y
 * @param {ReturnType<typeof rowOf>} row @param {Look} look @param {boolean} isWrong
 * @param {number} reserved the width at the end of the gap that a marker covers
 */
function drawGap(context, leg, next, { left, perPixel, width }, y, row, look, isWrong, reserved) {
    const start = leg.arrival / perPixel - left;
    const end = next.departure / perPixel - left;
    if (end <= start || end < 0 || start > width) return;
    if (isThrough(leg, next)) {
        fillBox(context, coloursOf(leg, look).edge, Math.round(start), y + row.top + Math.round(row.bar / 2) - 1, Math.round(end) - Math.round(start), 2);
        return;
    }
    if (isWrong && row.below === 0) return;
    const time = duration((next.departure - leg.arrival) / MINUTE);
    const barWidth = (leg.arrival - leg.departure) / perPixel;
    const isNamed = !saysAirports(leg, barWidth, look) && leg.to === next.from;
    const small = font(look, false, 10);
    // In a week, ground times would crowd out the destinations. Only the stations of long stops remain.
    const texts = look.hour < LABELLED_HOUR_MIN ? [isNamed && next.departure - leg.arrival >= LONG_STOP ? leg.to : '']
        : isNamed ? [`${leg.to} · ${time}`, contentsOf(leg, barWidth, row.bar, look).hasDestination ? time : leg.to] : [time];
    const text = texts.find(it => widthOf(it, small) + 4 <= end - reserved - start);
    if (!text) return;
    setText(context, small, look.theme.quiet, 'center');
    context.fillText(text, (start + end - reserved) / 2, y + row.top + row.bar / 2 + 0.5);
}

/**
 * Returns whether two legs are consecutive legs of one through flight.
 * @param {Leg} leg @param {Leg} next
 */
export const isThrough = (leg, next) => leg.number === next.number && leg.carrier === next.carrier
    && leg.suffix === next.suffix && leg.day === next.day && leg.to === next.from;

/**
 * Draws the markers in the corners of a bar, clear of its text: a warning on the left, and a pin and a duplicate
 * flight number on the right.
 * @param {CanvasRenderingContext2D} context @param {Leg} leg @param {string|null|undefined} type the aircraft's type
 * @param {number} x @param {number} y @param {number} width @param {Look} look
 */
export function drawCorners(context, leg, type, x, y, width, look) {
    if (hasWarning(leg, type)) drawMark(context, 'type', x + 1, y + 2 * look.em, (width < 12 ? 7 : 10) * look.em, look);
    const size = 6 * look.em;
    if (leg.isPinned) drawMark(context, 'pin', x + width - Math.min(width / 2, leg.isShared ? 2 * size + 1 : size - 3), y + 2 * look.em, MARKER * look.em, look);
    if (!leg.isShared) return;
    fillBox(context, look.theme.ground, x + width - size - 1, y - 2, size + 3, size);
    drawMark(context, 'designator', x + width - size / 2, y + size / 2 - 2, size, look);
}

/** The daily block minutes at which a cell reaches full height. */
const DAY_FULL = 18 * 60;

/**
 * Draws one cell per day, with a height proportional to its block hours and a marker for its worst violation. Cells
 * cover UTC days, and markers follow the days of the axis. Maintenance periods lie over the cells.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {Content} content @param {number} y
 * @param {number} height @param {Look} look
 */
export function drawDays(context, { left, width, perPixel }, content, y, height, look) {
    const { theme } = look;
    // A marker may belong to a local day that starts or ends outside this part.
    const first = dayOf(left * perPixel) - 1;
    const last = dayOf((left + width) * perPixel) + 1;
    /** @type {[string, number][]} */
    const marks = [];
    const room = height - 4;
    for (let day = first; day <= last; day++) {
        const cell = content.day?.(day);
        if (!cell) continue;
        const x = Math.round(look.zone.start(day) / perPixel) - left;
        const wide = Math.max(1, Math.round(look.zone.start(day + 1) / perPixel) - left - x - 1);
        const high = Math.round(room * Math.min(1, cell.minutes / DAY_FULL));
        if (high) {
            fillBox(context, theme.cell, x, y + height - 2 - high, wide, high);
            fillBox(context, theme.passenger.edge, x, y + height - 2 - high, wide, 1);
        }
        if (cell.worst) marks.push([cell.worst, (look.zone.start(day) + DAY / 2) / perPixel - left]);
    }
    for (const period of content.periods ?? []) drawPeriod(context, { left, width, perPixel }, period, y, height, look);
    for (const [kind, x] of marks) drawMark(context, kind, x, y + 7 * look.em, Math.min(8 * look.em, DAY / perPixel + 2), look);
}
