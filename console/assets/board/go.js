// Navigation along the time axis: scrolling to dates and zooming.

import { Scale } from './scale.js';
import { look } from './theme.js';
import { DAY, HOUR, dayOf, monthOf, weekday } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/** The margin on each side of a fitted time range, as a fraction of it. */
const SPAN_MARGIN = 0.04;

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

/** @param {Board} board @param {number} from @param {number} to */
function fit(board, from, to) {
    board.scale.fit(from, to, board.sheet.planWidth);
    board.sheet.zoomed();
    board.moved();
}

/**
 * Returns the day to keep when zooming in: that of a selected leg in view, or else the first one with legs.
 * @param {Board} board
 */
function focusedDay(board) {
    const { reading, span: [from, to] } = board;
    const first = localDay(board.scale.from + DAY / 2 - 1);
    if (!board.isFar) return first;
    const picked = [...board.picked].flatMap(id => board.leg(id) ?? []).find(it => it.departure >= from && it.departure < to);
    const days = Array.from({ length: Math.ceil((to - from) / DAY) }, (_, at) => first + at);
    const flown = days.find(day => reading.openDays.has(day) || board.lines.some(line => reading.days.minutes(line.rotations, day)));
    return picked ? localDay(picked.departure) : flown ?? days.find(day => day === localDay(board.season[0])) ?? first;
}

/**
 * Zooms to the given number of days, starting at the midnight closest to the left edge. A week starts on Monday.
 * @param {Board} board @param {number} days
 * @param {number} [focused] the first day, or a day of the week
 */
export function showDays(board, days, focused = focusedDay(board)) {
    const day = days === 7 ? focused - weekday(focused) : focused;
    fit(board, look.zone.start(day), look.zone.start(day + days));
}

/**
 * Zooms to the month at the centre of the view.
 * @param {Board} board
 */
function showMonth(board) {
    const [from, to] = board.span;
    const [first, next] = monthOf(localDay((from + to) / 2));
    fit(board, look.zone.start(first), look.zone.start(next));
}

/**
 * Zooms to a time range with a margin on both sides.
 * @param {Board} board @param {number} from @param {number} to
 */
function showSpan(board, from, to) {
    const space = (to - from) * SPAN_MARGIN;
    fit(board, from - space, to + space);
}

/**
 * The zoom presets, in the order of their keys 1 to 5. `days` returns the lengths that the preset can show.
 * @type {{ name: string, show: (board: Board) => void, days: (board: Board) => number[] }[]}
 */
export const PRESETS = [
    { name: 'Day', show: board => showDays(board, 1), days: () => [1] },
    { name: '3 days', show: board => showDays(board, 3), days: () => [3] },
    { name: 'Week', show: board => showDays(board, 7), days: () => [7] },
    { name: 'Month', show: showMonth, days: () => [28, 29, 30, 31] },
    { name: 'Season', show: board => showSpan(board, ...board.season), days: ({ hasLegs, season }) => (hasLegs ? [(season[1] - season[0]) * (1 + 2 * SPAN_MARGIN) / DAY] : []) },
];

/** The relative difference up to which a zoom matches a preset. It allows for a day of 23 or 25 hours. */
const PRESET_TOLERANCE = 0.05;

/**
 * Returns the preset that is closest to the current zoom, or null if none is close.
 * @param {Board} board @param {number[]} widths the widths for which the preset may have been chosen
 */
export function activePreset(board, widths) {
    const fitted = new Scale(0, 1);
    /** @type {{ preset: typeof PRESETS[0]|null, distance: number }} */
    let best = { preset: null, distance: PRESET_TOLERANCE };
    for (const preset of PRESETS) {
        for (const days of preset.days(board)) {
            for (const width of widths) {
                fitted.fit(0, days * DAY, width);
                const distance = Math.abs(fitted.perPixel / board.scale.perPixel - 1);
                if (distance < best.distance) best = { preset, distance };
            }
        }
    }
    return best.preset;
}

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
 * Zooms around a pixel of the chart area, which is its centre by default.
 * @param {Board} board @param {number} factor
 */
export function zoom(board, factor, x = board.sheet.planWidth / 2) {
    board.scale.zoom(factor, x);
    board.sheet.zoomed();
    board.moved();
}
