// Scrolling and zooming with the mouse wheel, touchpad and touch gestures.

import { zoom } from './go.js';
import { make } from './page.js';

/** @typedef {import('./board.js').Board} Board */

/** Wheel deltas of at least this size are animated over several frames. Touchpads send smaller ones. */
const STEP_MIN = 60;

/** The fraction of the remaining distance that is scrolled in each frame. */
const SHARE = 0.32;

const isCalm = matchMedia('(prefers-reduced-motion: reduce)');

/** @param {Board} board */
export function attachWheel(board) {
    const rest = { x: 0, y: 0, isPool: false };
    /** @param {number} x @param {number} y */
    const scroll = (x, y) => {
        board.scale.scroll(x);
        board.sheet[rest.isPool ? 'poolTop' : 'top'] += y;
        board.moved();
    };
    board.sheet.motion = () => {
        if (!rest.x && !rest.y) return false;
        /** @param {number} left */
        const step = left => (Math.abs(left) < 2 ? left : Math.round(left * SHARE) || Math.sign(left));
        const [x, y] = [step(rest.x), step(rest.y)];
        rest.x -= x;
        rest.y -= y;
        scroll(x, y);
        return rest.x !== 0 || rest.y !== 0;
    };
    board.surface.addEventListener('wheel', event => {
        event.preventDefault();
        const unit = event.deltaMode === 1 ? board.lineHeight : event.deltaMode === 2 ? board.sheet.planHeight : 1;
        if (event.ctrlKey || event.metaKey) {
            // A touchpad pinch arrives as wheel events with Ctrl and small deltas.
            const speed = Math.abs(event.deltaY * unit) < STEP_MIN ? 90 : 360;
            const x = event.clientX - board.surface.getBoundingClientRect().left - board.headWidth;
            return zoom(board, Math.exp(-event.deltaY * unit / speed), Math.max(0, x));
        }
        rest.isPool = board.hit(event).inPool && board.layout.pool.lanes.length > board.sheet.lanes;
        const [x, y] = event.shiftKey && !event.deltaX ? [event.deltaY, 0] : [event.deltaX, event.deltaY];
        if (isCalm.matches || Math.max(Math.abs(x), Math.abs(y)) * unit < STEP_MIN) return scroll(x * unit, y * unit);
        rest.x += Math.round(x * unit);
        rest.y += Math.round(y * unit);
        board.sheet.request();
    }, { passive: false });
}

/**
 * Zooms and pans for a two-finger gesture.
 * @param {Board} board @param {{ x: number, y: number }[]} before @param {{ x: number, y: number }[]} after
 */
export function pinch(board, [a, b], [c, d]) {
    if (!a || !b || !c || !d) return;
    const frame = board.surface.getBoundingClientRect();
    const factor = Math.max(20, Math.abs(c.x - d.x)) / Math.max(20, Math.abs(a.x - b.x));
    const middle = (a.x + b.x) / 2 - frame.left - board.headWidth;
    board.scale.zoom(factor, middle);
    board.scale.scroll((a.x + b.x) / 2 - (c.x + d.x) / 2);
    board.sheet.top -= (c.y + d.y) / 2 - (a.y + b.y) / 2;
    board.sheet.zoomed();
    board.moved();
}

/**
 * Adds the vertical scrollbars of the lines and of the pool, and the captions beside the pool's lanes.
 * @param {Board} board
 */
export function attachScrollbars(board) {
    const { sheet, layout } = board;
    attachScrollbar(board, 'top', () => ({ y: sheet.axisHeight, height: sheet.planHeight, all: layout.rows * sheet.lineHeight }));
    attachScrollbar(board, 'poolTop', () => ({ y: sheet.lanesTop, height: sheet.lanes * sheet.laneHeight, all: layout.pool.lanes.length * sheet.laneHeight }));
    const [range, surface] = [make('div', { class: 'lanes' }), make('div', { class: 'lanes' }, 'Surface transport')];
    board.surface.append(range, surface);
    const place = () => {
        const { firstLane, lanes, lanesTop, laneHeight } = sheet;
        const total = layout.pool.lanes.length;
        const flights = Math.max(0, Math.min(lanes, layout.pool.firstSurface - firstLane));
        const [first, last, count] = [firstLane + 1, firstLane + lanes, total].map(it => it.toLocaleString('en'));
        const text = total > lanes ? `Rows ${first}–${last} of ${count}` : '';
        if (range.textContent !== text) range.textContent = text;
        for (const [element, start, size] of /** @type {const} */ ([[range, 0, flights], [surface, flights, lanes - flights]])) {
            element.hidden = size === 0;
            Object.assign(element.style, { top: `${lanesTop + start * laneHeight}px`, height: `${size * laneHeight}px`, width: `${sheet.headWidth}px` });
        }
    };
    for (const name of ['view', 'pool']) board.addEventListener(name, place);
}

/**
 * @param {Board} board @param {'top'|'poolTop'} offset the sheet's scroll offset
 * @param {() => { y: number, height: number, all: number }} area the visible area and the height of its content
 */
function attachScrollbar(board, offset, area) {
    const thumb = make('div');
    const bar = make('div', { class: 'scrollbar', 'aria-hidden': 'true', hidden: '' }, thumb);
    board.surface.append(bar);
    const sizes = () => {
        const { y, height, all } = area();
        const size = Math.min(height, Math.max(28, height * height / Math.max(1, all)));
        return { y, height, size, hidden: all - height, room: height - size };
    };
    const place = () => {
        const { y, height, size, hidden, room } = sizes();
        bar.hidden = hidden <= 0;
        if (bar.hidden) return;
        bar.style.top = `${y}px`;
        bar.style.height = `${height}px`;
        thumb.style.height = `${size}px`;
        thumb.style.transform = `translateY(${board.sheet[offset] / hidden * room}px)`;
    };
    for (const name of ['view', 'pool']) board.addEventListener(name, place);
    let grip = 0;
    bar.addEventListener('pointerdown', event => {
        event.stopPropagation();
        event.preventDefault();
        const own = thumb.getBoundingClientRect();
        const isOn = event.clientY >= own.top && event.clientY <= own.bottom;
        grip = isOn ? event.clientY - own.top : own.height / 2;
        bar.setPointerCapture(event.pointerId);
        move(event);
    });
    /** @param {PointerEvent} event */
    const move = event => {
        if (!bar.hasPointerCapture(event.pointerId)) return;
        event.stopPropagation();
        const { hidden, room } = sizes();
        board.sheet[offset] = (event.clientY - grip - bar.getBoundingClientRect().top) / Math.max(1, room) * hidden;
        board.moved();
    };
    bar.addEventListener('pointermove', move);
    bar.addEventListener('pointerup', event => event.stopPropagation());
}
