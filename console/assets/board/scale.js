// Time and pixels.

import { DAY, HOUR } from './time.js';

/** The widest and the narrowest hour, in pixels. */
const HOUR_MAX = 600;
const HOUR_MIN = 0.12;

/** Which instant is at which pixel. Its left edge is at a whole pixel, so that pictures stay sharp when they move. */
export class Scale {
    /** @param {number} from the instant at the left edge @param {number} perPixel microseconds */
    constructor(from, perPixel) {
        this.from = from;
        this.perPixel = perPixel;
    }

    /** Pixels from 1970 to the left edge. */
    get left() {
        return Math.round(this.from / this.perPixel);
    }

    /** The width of an hour. */
    get hour() {
        return HOUR / this.perPixel;
    }

    /** @param {number} time */
    x(time) {
        return time / this.perPixel - this.left;
    }

    /** @param {number} x */
    time(x) {
        return (x + this.left) * this.perPixel;
    }

    /** Moves what is seen.
     * @param {number} pixels */
    scroll(pixels) {
        this.from += pixels * this.perPixel;
    }

    /** Zooms around a pixel.
     * @param {number} factor above 1 for wider hours @param {number} x */
    zoom(factor, x) {
        const time = this.from + x * this.perPixel;
        const perPixel = this.perPixel / factor;
        this.perPixel = Math.min(HOUR / HOUR_MIN, Math.max(HOUR / HOUR_MAX, perPixel));
        this.from = time - x * this.perPixel;
    }

    /** Shows a span of time on a width.
     * @param {number} from @param {number} to @param {number} width */
    fit(from, to, width) {
        this.perPixel = Math.min(HOUR / HOUR_MIN, Math.max(HOUR / HOUR_MAX, (to - from) / Math.max(1, width)));
        this.from = from;
    }
}

/** What there is to see by the width of an hour: sums of days, colours, numbers, airports, times. */
export const LEVEL = { days: 0, colours: 1, numbers: 2, airports: 3, times: 4 };

/** @param {number} hour its width in pixels */
export function levelOf(hour) {
    if (hour >= 60) return LEVEL.times;
    if (hour >= 20) return LEVEL.airports;
    if (hour >= 8) return LEVEL.numbers;
    return hour >= 2 ? LEVEL.colours : LEVEL.days;
}

/** The hours from one line on the ground to the next, none if only days have lines.
 * @param {number} hour */
export function hoursStep(hour) {
    return [1, 2, 3, 6, 12].find(step => step * hour >= 34) ?? 0;
}

/** Whether days are wide enough to be told apart.
 * @param {number} hour */
export const hasDays = hour => (hour * DAY) / HOUR >= 15;
