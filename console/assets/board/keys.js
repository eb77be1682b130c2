// Keyboard shortcuts. They apply only while the board or its toolbar has focus, so they do not interfere with typing elsewhere.

import { PRESETS, goToNow, showPicked, zoom } from './go.js';
import { revealLane } from './reveal.js';
import { DAY } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */

/** How far to search along a line for the next leg. */
const FAR = 21 * DAY;

/**
 * Returns the shortcut name of a key event. Letters are upper case. `Shift+` is omitted for other characters.
 * @param {{ key: string, ctrlKey: boolean, metaKey: boolean, altKey: boolean, shiftKey: boolean }} event
 */
export function nameOf({ key, ctrlKey, metaKey, altKey, shiftKey }) {
    const isLetter = /^\p{L}$/u.test(key);
    const hasShift = shiftKey && (isLetter || key.length > 1);
    return `${ctrlKey || metaKey ? 'Ctrl+' : ''}${altKey ? 'Alt+' : ''}${hasShift ? 'Shift+' : ''}${isLetter ? key.toUpperCase() : key}`;
}

/** @param {Board} board */
function firstInView(board) {
    const [from, to] = board.span;
    for (const line of board.lines) {
        const leg = board.y(line) === null ? undefined : board.legsOf(line, from, to).find(it => it.departure >= from);
        if (leg) return leg;
    }
    return board.layout.visiblePool.find(it => it.departure >= from && it.departure < to);
}

/**
 * Returns the next or previous leg on the same line.
 * @param {Board} board @param {Leg} leg @param {1|-1} step
 */
function along(board, leg, step) {
    const legs = board.legsOf(board.lineOf(leg), leg.departure - FAR, leg.arrival + FAR);
    return legs[legs.findIndex(it => it.id === leg.id) + step];
}

/**
 * Returns the closest leg on the next line or lane, above or below, that has one nearby.
 * @param {Board} board @param {Leg} leg @param {1|-1} step
 */
function across(board, leg, step) {
    const line = board.lineOf(leg);
    const { lines, layout: { pool: { lanes } } } = board;
    const [from, to] = [leg.departure - 2 * DAY, leg.departure + 2 * DAY];
    let at = (line ? lines.indexOf(line) : lines.length + Math.max(0, board.layout.laneOf(leg))) + step;
    for (; at >= 0 && at < lines.length + lanes.length; at += step) {
        const legs = at < lines.length ? board.legsOf(lines[at], from, to)
            : lanes[at - lines.length].filter(it => it.departure < to && it.arrival > from);
        /** @param {Leg} it */
        const distance = it => Math.abs(it.departure - leg.departure);
        const nearest = legs.sort((a, b) => distance(a) - distance(b))[0];
        if (nearest) return nearest;
    }
    return undefined;
}

/** @param {Board} board @param {(leg: Leg) => Leg|undefined} find @param {boolean} [isRange] */
function go(board, find, isRange = false) {
    const from = board.lastPicked;
    const leg = from ? find(from) : firstInView(board);
    if (!leg) return;
    board.goTo(leg.rotation, leg.departure);
    board.pick(isRange ? [...[...board.picked].filter(it => it !== leg.id), leg.id] : [leg.id]);
    revealLane(board, leg);
}

/**
 * Selects the next or previous violation on the lines that match the filter.
 * @param {Board} board @param {1|-1} step
 */
async function goToViolation(board, step) {
    const from = board.lastPicked;
    const shown = new Set(board.lines.flatMap(line => line.rotations.map(it => it.id)));
    const isFiltered = board.filter.length > 0;
    const [start, end] = board.span;
    const time = from?.departure ?? (step > 0 ? start : end);
    const next = board.findings.next(time, from?.id ?? null, step, it => !isFiltered || (it.rotation !== null && shown.has(it.rotation)));
    if (!next) return board.say(step > 0 ? 'There is no later violation.' : 'There is no earlier violation.');
    await board.show({ leg: next.leg });
    const rest = board.findings.all.indexOf(next) + 1;
    board.say(`Violation ${rest.toLocaleString('en')} of ${board.findings.all.length.toLocaleString('en')}`);
}

/**
 * Returns whether a key can be a shortcut. A click leaves the focus on a button or on the page's body. Fields, open menus
 * and dialogs keep all their keys, and a button keeps those that press it.
 * @param {Board} board @param {KeyboardEvent} event
 */
function isForBoard(board, { target, key }) {
    if (target === board.surface) return true;
    if (key === 'Enter' || key === ' ' || document.querySelector('dialog[open], :popover-open')) return false;
    return target === document.body || (target instanceof HTMLButtonElement && target.matches('#board > :not(.table) *'));
}

/** @param {Board} board */
export function attachKeys(board) {
    board.key('ArrowRight', 'next leg in the row', () => go(board, leg => along(board, leg, 1)));
    board.key('ArrowLeft', 'previous leg in the row', () => go(board, leg => along(board, leg, -1)));
    board.key('ArrowDown', 'nearest leg in the row below', () => go(board, leg => across(board, leg, 1)));
    board.key('ArrowUp', 'nearest leg in the row above', () => go(board, leg => across(board, leg, -1)));
    board.key('Shift+ArrowRight', 'extend the selection to the next leg', () => go(board, leg => along(board, leg, 1), true));
    board.key('Shift+ArrowLeft', 'extend the selection to the previous leg', () => go(board, leg => along(board, leg, -1), true));
    board.key('N', 'next violation', () => void goToViolation(board, 1));
    board.key('P', 'previous violation', () => void goToViolation(board, -1));
    const titles = ['a day', 'three days', 'a week', 'the month', 'the season'];
    for (const [at, { show }] of PRESETS.entries()) board.key(String(at + 1), titles[at], () => show(board));
    board.key('0', 'fit the selection', () => showPicked(board));
    board.key('+', 'zoom in', () => zoom(board, 1.4));
    board.key('=', 'zoom in', () => zoom(board, 1.4));
    board.key('-', 'zoom out', () => zoom(board, 1 / 1.4));
    board.key('Home', 'today', () => goToNow(board));
    const page = (/** @type {number} */ step) => () => {
        const { sheet } = board;
        const isPool = board.lastPicked?.rotation === null || !board.lines.length;
        if (isPool) sheet.poolTop += step * Math.max(1, sheet.lanes - 1) * sheet.laneHeight;
        else sheet.top += step * (sheet.planHeight - board.lineHeight);
        board.moved();
    };
    board.key('PageDown', 'rows below', page(1));
    board.key('PageUp', 'rows above', page(-1));
    board.key('Escape', 'cancel, clear the selection', () => board.pick([]));
    board.key('?', 'keyboard shortcuts', () => {
        const help = document.querySelector('a.help');
        if (help instanceof HTMLElement) help.click();
    });
    document.addEventListener('keydown', event => {
        if (event.defaultPrevented || !isForBoard(board, event)) return;
        // The newest handler runs first and returns false to pass the key to an older one.
        const uses = board.keys.get(nameOf(event)) ?? [];
        if (!uses.length) return;
        event.preventDefault();
        board.surface.focus({ preventScroll: true });
        const press = () => void uses.some(({ run }) => run() !== false);
        if (!board.deferredKeys) press();
        else if (!board.deferredKeys.length) board.deferredKeys.push(press);
    });
}
