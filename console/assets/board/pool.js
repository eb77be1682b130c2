// The pool below the lines: lanes of unassigned legs, then lanes of surface transport, and daily counts above them.

import { font, setText, widthOf } from './bar.js';
import { isSurface } from './marks.js';
import { DAY, weekday } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/**
 * @typedef {{ lanes: Leg[][], firstSurface: number }} Pool
 *    firstSurface: the index of the first lane of surface transport, which is also the number of the other lanes.
 */

/**
 * A binary min-heap.
 * @template T
 */
class Heap {
    /** @type {T[]} */
    #items = [];

    /** @param {(item: T) => number} key */
    constructor(key) {
        this.key = key;
    }

    get first() { return this.#items[0]; }

    /** @param {T} item */
    push(item) {
        const items = this.#items;
        let at = items.length;
        for (; at > 0 && this.key(items[(at - 1) >> 1]) > this.key(item); at = (at - 1) >> 1) items[at] = items[(at - 1) >> 1];
        items[at] = item;
    }

    pop() {
        const items = this.#items;
        const [first, last] = [items[0], items.pop()];
        if (last === undefined || !items.length) return last;
        let at = 0;
        for (let child = 1; child < items.length; at = child, child = 2 * at + 1) {
            if (child + 1 < items.length && this.key(items[child + 1]) < this.key(items[child])) child += 1;
            if (this.key(items[child]) >= this.key(last)) break;
            items[at] = items[child];
        }
        items[at] = last;
        return first;
    }
}

/**
 * Places each leg in the first lane that is free at its departure. Thousands of legs can be in the air at once, so the
 * lanes are kept in heaps.
 * @param {Leg[]} legs by departure @param {(leg: Leg) => number} endOf the time until which a leg occupies its lane
 */
export function lanesOf(legs, endOf) {
    /** @type {Leg[][]} */
    const lanes = [];
    /** @type {number[]} */
    const ends = [];
    const busy = new Heap((/** @type {number} */ lane) => ends[lane]);
    const free = new Heap((/** @type {number} */ lane) => lane);
    for (const leg of legs) {
        while (busy.first !== undefined && ends[busy.first] <= leg.departure) free.push(busy.pop() ?? 0);
        const lane = free.pop() ?? lanes.push([]) - 1;
        lanes[lane].push(leg);
        ends[lane] = endOf(leg);
        busy.push(lane);
    }
    return lanes;
}

/**
 * Arranges legs without a rotation in lanes, and omits the lanes that are empty in a time range.
 * @param {Leg[]} legs by departure @param {(leg: Leg) => number} endOf @param {[number, number]} span
 * @returns {Pool}
 */
export function poolOf(legs, endOf, [from, to]) {
    /** @param {Leg[]} group */
    const arranged = group => lanesOf(group, endOf).filter(lane => lane.some(it => it.departure < to && it.arrival > from));
    const flights = arranged(legs.filter(it => !isSurface(it)));
    return { lanes: flights.concat(arranged(legs.filter(isSurface))), firstSurface: flights.length };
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
    setText(context, ofFont, look.theme.quiet, 'center');
    const first = Math.floor(left * perPixel / DAY) - 1;
    for (let day = days === 1 ? first : first - weekday(first); look.zone.start(day) < (left + width) * perPixel; day += days) {
        let count = 0;
        for (let at = day; at < day + days; at++) count += counts.get(at) ?? 0;
        const [start, end] = [day, day + days].map(it => look.zone.start(it) / perPixel - left);
        if (!count || start === undefined || end === undefined || end < 0) continue;
        const place = (Math.max(0, start) + Math.min(width, end)) / 2;
        if (place > 12 && place < width - 12) context.fillText(count.toLocaleString('en'), x + place, middle);
    }
}
