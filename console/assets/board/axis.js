// Draws the time axis above the lines.

import { fillBox, font, setText, widthOf } from './bar.js';
import { hoursStep } from './scale.js';
import { DAY, HOUR, clock, dateOf, dayName, dayOf, monthName, monthOf, weekday, weekdayName } from './time.js';

/** @typedef {import('./theme.js').Look} Look */
/** @typedef {import('./draw.js').Part} Part */
/** @typedef {{ start: number, end: number, texts: string[], isMarked?: boolean, widths?: number[], font?: string }} Span
 *    widths: the cached widths of `texts` in `font` */

/** @typedef {(first: number, last: number, look: Look) => Span[]} Maker Generates the spans for a range of days. */

/**
 * The most recent spans of each generator.
 * @type {Map<Maker, { name: string, first: number, last: number, spans: Span[] }>}
 */
const made = new Map();

/**
 * Returns the axis spans of a part. Also caches spans on both sides, so that few frames compute any while scrolling.
 * @param {Maker} make @param {Part} part @param {Look} look
 */
function spansOf(make, { left, width, perPixel }, look) {
    const [from, to] = [left * perPixel, (left + width) * perPixel];
    const [first, last] = [dayOf(from, look.zone.offset(from)), dayOf(to, look.zone.offset(to))];
    const name = `${look.zone.name} ${make === hours ? hoursStep(look.hour) : ''}`;
    let known = made.get(make);
    if (known?.name !== name || first < known.first || last > known.last) {
        const more = last - first + 1;
        known = { name, first: first - more, last: last + more, spans: make(first - more, last + more, look) };
        made.set(make, known);
    }
    return known.spans.filter(({ start, end }) => end > from && start < to);
}

/** @param {number} first @param {number} last @param {Look} look */
function days(first, last, look) {
    /** @type {Span[]} */
    const spans = [];
    for (let day = first; day <= last; day++) {
        const [start, end] = [look.zone.start(day), look.zone.start(day + 1)];
        const texts = [dayName(day, true), dayName(day), `${weekdayName(day)} ${dateOf(day)[2]}`, `${dateOf(day)[2]}`];
        const change = look.zone.changes(day);
        if (change !== null) {
            const hours = (DAY - (end - start)) / HOUR;
            const title = `clocks ${hours > 0 ? 'forward' : 'back'} at ${clock(change, look.zone.offset(change - 1))}`;
            texts.unshift(`${dayName(day, true)} · ${title}`, `${dayName(day)} · ${title}`);
        }
        spans.push({ start, end, texts, isMarked: change !== null });
    }
    return spans;
}

/** @param {number} first @param {number} last @param {Look} look */
function months(first, last, look) {
    /** @type {Span[]} */
    const spans = [];
    for (let day = first; day <= last; day = monthOf(day)[1]) {
        const [start, end] = monthOf(day).map(it => look.zone.start(it));
        const name = monthName(day);
        spans.push({ start, end, texts: [name, name.slice(0, 3)] });
    }
    return spans;
}

/** @param {number} first @param {number} last @param {Look} look */
function weeks(first, last, look) {
    /** @type {Span[]} */
    const spans = [];
    for (let day = first - weekday(first); day <= last; day += 7) {
        const texts = [dayName(day), dayName(day).slice(4), `${dateOf(day)[2]}`];
        spans.push({ start: look.zone.start(day), end: look.zone.start(day + 7), texts });
    }
    return spans;
}

/** @param {number} first @param {number} last @param {Look} look */
function hours(first, last, look) {
    const step = hoursStep(look.hour);
    /** @type {Span[]} */
    const spans = [];
    for (let day = first; day <= last; day++) {
        const times = look.zone.hours(day, step);
        for (const [index, at] of times.entries()) {
            const time = clock(at, look.zone.offset(at));
            spans.push({ start: at, end: times[index + 1] ?? look.zone.start(day + 1), texts: [time, time.slice(0, 2)] });
        }
    }
    return spans;
}

/**
 * Draws the two rows of the axis: days and hours, months and days, or months and weeks.
 * @param {CanvasRenderingContext2D} context @param {Part} part @param {number} x @param {number} y
 * @param {number} height @param {Look} look
 */
export function drawAxis(context, part, x, y, height, look) {
    const { theme, hour } = look;
    fillBox(context, theme.ground, x, y, part.width, height);
    const half = Math.round(height / 2);
    const hasHours = hour * 24 >= 90;
    drawSpans(context, part, spansOf(hasHours ? days : months, part, look), x, y, half, look, true);
    const below = hasHours ? hours : hour * 24 >= 17 ? days : weeks;
    drawSpans(context, part, spansOf(below, part, look), x, y + half, height - half, look, false);
    fillBox(context, theme.day, x, y + height - 1, part.width, 1);
}

/** @param {Span} span @param {string} ofFont */
function widthsOf(span, ofFont) {
    if (!span.widths || span.font !== ofFont) {
        span.font = ofFont;
        span.widths = span.texts.map(it => widthOf(it, ofFont));
    }
    return span.widths;
}

/** @param {CanvasRenderingContext2D} context @param {Part} part @param {Span[]} spans @param {number} x
 * @param {number} y @param {number} height @param {Look} look @param {boolean} isStrong */
function drawSpans(context, { left, width, perPixel }, spans, x, y, height, look, isStrong) {
    const ofFont = font(look, isStrong, isStrong ? 12 : 10.5);
    const space = 4 * look.em;
    /** @param {number} time */
    const at = time => Math.round(time / perPixel) - left;
    context.fillStyle = look.theme.day;
    for (const { start } of spans) if (at(start) >= 0 && at(start) < width) context.fillRect(x + at(start), y, 1, height);
    setText(context, ofFont, look.theme.text);
    // All labels in a row use the same format.
    const form = spans.reduce((most, span) => {
        const room = (span.end - span.start) / perPixel - space - 2;
        return span.isMarked ? most : Math.max(most, widthsOf(span, ofFont).findIndex(it => it <= room));
    }, 0);
    for (const span of spans) {
        // Pin the label to the left edge if its span starts out of view.
        const from = Math.max(at(span.start), 0) + space;
        const room = at(span.end) - from - 2;
        const first = isStrong || span.isMarked ? 0 : form;
        const text = span.texts.find((_, place) => place >= first && (widthsOf(span, ofFont)[place] ?? 0) <= room);
        if (!text) continue;
        context.fillStyle = span.isMarked ? look.theme.now : isStrong ? look.theme.text : look.theme.quiet;
        context.fillText(text, x + from, y + height / 2 + 0.5);
    }
}
