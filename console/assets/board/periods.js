// Maintenance periods: their descriptions and their bars.

import { fillBox, font, outline, setText, widthOf } from './bar.js';
import { formZone } from './theme.js';
import { clock, dayName, dayOf } from './time.js';

/**
 * A time in which an aircraft cannot fly. Timestamps are microseconds since 1970, and can be infinite.
 * @typedef {{ registration: string, id: string, airport: string|null, start: number, end: number,
 *    description: string|null, revision: number }} Period
 */

/** The distance between the stripes of a bar, in pixels. */
const STRIPES_EVERY = 8;

/**
 * Returns the periods of a line that overlap a time range.
 * @param {{ periods: readonly Period[] }} line @param {number} from @param {number} to
 */
export const periodsIn = (line, from, to) => line.periods.filter(it => it.start < to && it.end > from);

/**
 * Formats a period's name: `A check at FRA`.
 * @param {Pick<Period, 'description'|'airport'>} period
 */
export const periodTitle = ({ description, airport }) =>
    `${description || 'Maintenance'}${airport ? ` at ${airport}` : ''}`;

/**
 * Formats a period's times: `Tue 3 Nov 08:00 – Wed 4 Nov 14:00 UTC`.
 * @param {Pick<Period, 'start'|'end'>} period
 */
export function periodTimes({ start, end }) {
    const zone = formZone();
    /** @param {number} time */
    const parts = time =>
        Number.isFinite(time)
            ? [dayName(dayOf(time, zone.offset(time))), clock(time, zone.offset(time))]
            : ['unlimited'];
    const [from, to] = [parts(start), parts(end)];
    return `${from.join(' ')} – ${to.slice(to[1] && to[0] === from[0] ? 1 : 0).join(' ')} ${zone.name}`;
}

/**
 * Draws a period as a striped bar. It is taller than a leg, so it remains visible behind the legs that overlap it.
 * @param {CanvasRenderingContext2D} context @param {import('./draw.js').Part} part @param {Period} period
 * @param {number} y @param {number} height of the line @param {import('./theme.js').Look} look
 */
export function drawPeriod(context, { left, width, perPixel }, period, y, height, look) {
    const start = Math.round((Number.isFinite(period.start) ? period.start : 0) / perPixel) - left;
    const end = Math.max(start + 3, Math.round(period.end / perPixel) - left);
    // A long period can be millions of pixels wide.
    const [from, to] = [Math.max(start, -2), Math.min(end, width + 2)];
    if (from >= to) return;
    const { fill, edge } = look.theme.maintenance;
    fillBox(context, fill, from, y + 1, to - from, height - 3);
    context.fillStyle = edge;
    const first = start + Math.ceil((from - start) / STRIPES_EVERY) * STRIPES_EVERY;
    for (let x = first; x < to; x += STRIPES_EVERY)
        context.fillRect(x, y + height - 6, Math.min(STRIPES_EVERY / 2, to - x), 4);
    outline(context, edge, from + 0.5, y + 1.5, to - from - 1, height - 4);
    setText(context, font(look, false, 10.5), look.theme.text);
    const label = [periodTitle(period), period.airport ?? ''].find(it => widthOf(it, context.font) + 8 <= end - start);
    if (label) context.fillText(label, start + 4, y + (height - 4) / 2);
}
