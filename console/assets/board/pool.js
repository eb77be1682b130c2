// The pool of unassigned legs below the lines: lanes of bars, and counts for the legs that are not drawn.

import { font, widthOf } from './bar.js';
import { DAY, weekday } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */

/** The maximum number of lanes. */
export const LANES_MAX = 10;

/**
 * Distributes legs over lanes so that none overlap. Legs that do not fit are returned in `more`.
 * @param {Leg[]} legs by departure @param {number} space the minimum gap between legs
 * @param {number} [shortest] the minimum duration that a leg occupies @returns {{ lanes: Leg[][], more: Leg[] }}
 */
export function lanesOf(legs, space, shortest = 0) {
    /** @type {Leg[][]} */
    const lanes = [];
    /** @type {number[]} */
    const ends = [];
    /** @type {Leg[]} */
    const more = [];
    for (const leg of legs) {
        let lane = ends.findIndex(end => end <= leg.departure);
        if (lane < 0) {
            if (lanes.length === LANES_MAX) {
                more.push(leg);
                continue;
            }
            lane = lanes.length;
            lanes.push([]);
        }
        lanes[lane]?.push(leg);
        ends[lane] = Math.max(leg.arrival, leg.departure + shortest) + space;
    }
    return { lanes, more };
}

/**
 * Draws the number of unassigned legs per day, or per week if days are too narrow.
 * @param {CanvasRenderingContext2D} context @param {import('./draw.js').Part} part
 * @param {ReadonlyMap<number, number>} counts by day @param {number} x @param {number} middle
 * @param {import('./theme.js').Look} look
 */
export function drawCounts(context, { left, width, perPixel }, counts, x, middle, look) {
    const ofFont = font(look, false, 10.5);
    const days = DAY / perPixel >= widthOf('000', ofFont) ? 1 : 7;
    context.font = ofFont;
    context.fillStyle = look.theme.quiet;
    context.textAlign = 'center';
    context.textBaseline = 'middle';
    const first = Math.floor(left * perPixel / DAY);
    for (let day = days === 1 ? first : first - weekday(first); day * DAY < (left + width) * perPixel; day += days) {
        let count = 0;
        for (let at = day; at < day + days; at++) count += counts.get(at) ?? 0;
        const [start, end] = [day, day + days].map(it => it * DAY / perPixel - left);
        if (!count || start === undefined || end === undefined) continue;
        const place = (Math.max(0, start) + Math.min(width, end)) / 2;
        if (place > 12 && place < width - 12) context.fillText(String(count), x + place, middle);
    }
}
