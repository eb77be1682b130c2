// Open legs below the lines: some lanes, and counts of what has no place in them.

import { font, widthOf } from './bar.js';
import { DAY, weekday } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */

/** The lanes that are shown at most. */
export const LANES_MAX = 10;

/** Puts legs where none is in the way of another.
 * @param {Leg[]} legs by departure @param {number} space between two
 * @param {number} [shortest] what a leg takes at least @returns {{ lanes: Leg[][], more: Leg[] }} */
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
 * How many open legs each day has, or each week where days are too narrow.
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
