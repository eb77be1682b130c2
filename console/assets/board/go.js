// Navigation along the time axis: scrolling to dates and zooming.

import { look } from './theme.js';
import { DAY, HOUR, dateOf, dayOf } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/**
 * Returns the day of a timestamp in the board's time zone.
 * @type {(time: number) => number}
 */
export const localDay = time => dayOf(time, look.zone.offset(time));

/**
 * Scrolls a day to the left edge.
 * @param {Board} board @param {number} day
 */
export function goToDay(board, day) {
    board.scale.from = look.zone.start(day);
    board.moved();
}

/**
 * Zooms to the given number of days, starting at the midnight closest to the left edge.
 * @param {Board} board @param {number} days
 */
export function showDays(board, days) {
    const day = localDay(board.scale.from + DAY / 2 - 1);
    board.scale.fit(look.zone.start(day), look.zone.start(day + days), board.sheet.planWidth);
    board.sheet.zoomed();
    board.moved();
}

/**
 * Zooms to the month at the centre of the view.
 * @param {Board} board
 */
export function showMonth(board) {
    const [from, to] = board.span;
    const [year, month] = dateOf(localDay((from + to) / 2));
    const [first, next] = [Date.UTC(year, month, 1) / 86400e3, Date.UTC(year, month + 1, 1) / 86400e3];
    board.scale.fit(look.zone.start(first), look.zone.start(next), board.sheet.planWidth);
    board.sheet.zoomed();
    board.moved();
}

/**
 * Zooms to a time range with a margin on both sides.
 * @param {Board} board @param {number} from @param {number} to
 */
function showSpan(board, from, to) {
    const space = (to - from) * 0.04;
    board.scale.fit(from - space, to + space, board.sheet.planWidth);
    board.sheet.zoomed();
    board.moved();
}

/** @param {Board} board */
export const showSeason = board => showSpan(board, ...board.season);

/**
 * Zooms to the selected legs.
 * @param {Board} board
 */
export function showPicked(board) {
    const legs = [...board.picked].flatMap(id => board.leg(id) ?? []);
    const [first] = legs;
    if (!first) return;
    const from = Math.min(...legs.map(it => it.departure));
    const to = Math.max(...legs.map(it => it.arrival));
    const half = Math.max(0, 6 * HOUR - (to - from)) / 2;
    showSpan(board, from - half, to + half);
    board.goTo(first.rotation, null);
}

/**
 * Scrolls today to the left edge.
 * @param {Board} board
 */
export function goToNow(board) {
    goToDay(board, localDay(Date.now() * 1000));
}

/**
 * Zooms around the centre of the view.
 * @param {Board} board @param {number} factor
 */
export function zoom(board, factor) {
    board.scale.zoom(factor, board.sheet.planWidth / 2);
    board.sheet.zoomed();
    board.moved();
}
