// Conversion between time and pixels, and the levels of detail.

import { DAY, HOUR } from './time.js';

/** The maximum and minimum width of an hour, in pixels. */
const HOUR_MAX = 600;
const HOUR_MIN = 0.12;

/** Maps timestamps to pixels. The left edge is rounded to a whole pixel to keep the strips sharp while scrolling. */
export class Scale {
    /** @param {number} from the timestamp at the left edge @param {number} perPixel microseconds */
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

    /**
     * Scrolls horizontally.
     * @param {number} pixels
     */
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

    /**
     * Fits a time range into a width in pixels.
     * @param {number} from @param {number} to @param {number} width
     */
    fit(from, to, width) {
        this.perPixel = Math.min(HOUR / HOUR_MIN, Math.max(HOUR / HOUR_MAX, (to - from) / Math.max(1, width)));
        this.from = from;
    }
}

/** The levels of detail, by increasing zoom: daily totals, plain bars, flight numbers, airports, times. */
export const LEVEL = { days: 0, colours: 1, numbers: 2, airports: 3, times: 4 };

/**
 * Returns the level of detail. At 1,280 pixels with the card open, Day must reach `times` and Week must reach `numbers`.
 * @param {number} hour its width in pixels
 */
export function levelOf(hour) {
    if (hour >= 30) return LEVEL.times;
    if (hour >= 20) return LEVEL.airports;
    if (hour >= 3.5) return LEVEL.numbers;
    return hour >= 2 ? LEVEL.colours : LEVEL.days;
}

/**
 * Returns the hours between grid lines, or 0 if only days have grid lines.
 * @param {number} hour
 */
export function hoursStep(hour) {
    return [1, 2, 3, 6, 12].find(step => step * hour >= 34) ?? 0;
}

/**
 * Returns whether days are wide enough for their own grid lines.
 * @param {number} hour
 */
export const hasDays = hour => (hour * DAY) / HOUR >= 15;
