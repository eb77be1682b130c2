// Computes the block hours per day in the row headers. As in the view `block_hours`, a leg counts on the UTC day of its
// departure. The daily totals of a month use the days of the axis instead. Only whole days count, because the busy part
// of a day would inflate the average.

import { DAY, dayOf } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/**
 * Returns the UTC days whose noon is in a time range, or else the day at its centre. Days outside the season are
 * omitted, so `last` can precede `first`.
 * @param {Board} board @param {number} from @param {number} to
 */
export function averagedDays(board, from, to) {
    const centre = dayOf((from + to) / 2);
    const first = Math.min(Math.round(from / DAY), centre);
    const last = Math.max(Math.round(to / DAY) - 1, centre);

    const [start, end] = board.season;
    return { first: Math.max(first, dayOf(start)), last: Math.min(last, board.reading.lastDay ?? dayOf(end)) };
}

/**
 * Returns a line's average block minutes on the `averagedDays` of a time range.
 * @param {Board} board @param {import('./lines.js').Line} line @param {number} from @param {number} to
 */
export function minutesPerDay(board, line, from, to) {
    const { first, last } = averagedDays(board, from, to);
    if (last < first) return 0;

    let minutes = 0;
    if (board.isFar) {
        for (let day = first; day <= last; day++) minutes += board.reading.days.minutes(line.rotations, day);
    } else {
        for (const { id } of line.rotations) minutes += board.store.minutes(id, first * DAY, (last + 1) * DAY);
    }
    return minutes / (last - first + 1);
}
