// Pointer input for selecting legs and panning the view. Planning handles the gestures that edit legs.

import { localDay, showDays } from './go.js';
import { pinch } from './wheel.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./overlay.js').Overlay} Overlay */
/** @typedef {{ x: number, y: number }} Point */

/** The distance in pixels at which a click becomes a drag. */
const CLICK_MAX = 4;

export class Input {
    /** @type {Map<number, Point>} */
    #pointers = new Map();
    /** @type {{ start: Point, dragKind: 'view'|'pool'|'time'|'frame', hasMoved: boolean }|null} */
    #press = null;
    /**
     * The id of the leg at which a range selection starts.
     * @type {string|null}
     */
    #anchor = null;

    /** @param {Board} board @param {Overlay} overlay */
    constructor(board, overlay) {
        this.board = board;
        this.overlay = overlay;
        const { surface } = board;
        surface.addEventListener('pointerdown', event => this.#down(event));
        surface.addEventListener('pointermove', event => this.#move(event));
        surface.addEventListener('pointerup', event => this.#up(event));
        surface.addEventListener('pointercancel', event => this.#end(event));
        surface.addEventListener('dblclick', event => this.#double(event));
        board.addEventListener('pick', () => {
            const [only] = board.picked;
            if (only && board.picked.size === 1) this.#anchor = only;
        });
    }

    /** @param {PointerEvent} event */
    #down(event) {
        const { board } = this;
        // Buttons and notices on the surface handle their own clicks.
        if (event.target instanceof Element && event.target.closest('button, a, pre')) return;
        board.surface.focus({ preventScroll: true });
        if (event.defaultPrevented || event.button > 1) return;
        const point = { x: event.clientX, y: event.clientY };
        this.#pointers.set(event.pointerId, point);
        const { y, inPool } = board.hit(event);
        // Rectangle selection needs individual legs, so a drag pans when they are not shown.
        const isView = event.button === 1 || event.pointerType === 'touch' || board.isFar;
        const dragKind = y < board.sheet.axisHeight ? 'time' : !isView ? 'frame' : inPool ? 'pool' : 'view';
        this.#press = { start: point, dragKind, hasMoved: false };
        if (event.button === 1) event.preventDefault();
    }

    /** @param {PointerEvent} event */
    #move(event) {
        const last = this.#pointers.get(event.pointerId);
        const press = this.#press;
        if (!last || !press) return;
        // Planning has started to drag the leg.
        if (event.defaultPrevented) return this.#end(event);
        const point = { x: event.clientX, y: event.clientY };
        if (!press.hasMoved) {
            if (Math.hypot(point.x - press.start.x, point.y - press.start.y) < CLICK_MAX) return;
            const { leg, x } = this.board.hit({ clientX: press.start.x, clientY: press.start.y });
            // A selection rectangle cannot start on a row header or, without Shift, on a leg, even a read-only one.
            if (press.dragKind === 'frame' && (x < this.board.headWidth || (leg && !event.shiftKey))) return this.#end(event);
            press.hasMoved = true;
            this.board.surface.setPointerCapture(event.pointerId);
        }
        const before = [...this.#pointers.values()];
        this.#pointers.set(event.pointerId, point);
        if (before.length === 2) return pinch(this.board, before, [...this.#pointers.values()]);
        if (press.dragKind === 'frame') {
            const frame = this.board.surface.getBoundingClientRect();
            this.overlay.frame = [press.start.x - frame.x, press.start.y - frame.y, point.x - frame.x, point.y - frame.y];
            return this.board.redraw();
        }
        this.board.scale.scroll(last.x - point.x);
        if (press.dragKind === 'view') this.board.sheet.top += last.y - point.y;
        if (press.dragKind === 'pool') this.board.sheet.poolTop += last.y - point.y;
        this.board.moved();
    }

    /** @param {PointerEvent} event */
    #up(event) {
        const press = this.#press;
        const { frame } = this.overlay;
        this.#end(event);
        if (!press || event.defaultPrevented) return;
        if (frame) this.#pickWithin(frame, event.ctrlKey || event.metaKey);
        else if (!press.hasMoved) this.#click(event);
    }

    /** @param {PointerEvent} event */
    #end(event) {
        this.#pointers.delete(event.pointerId);
        if (!this.#pointers.size) this.#press = null;
        if (this.overlay.frame) this.board.redraw();
        this.overlay.frame = null;
    }

    /** @param {PointerEvent} event */
    #click(event) {
        const { board } = this;
        const { leg, line, time, inPool, x, y } = board.hit(event);
        if (y < board.sheet.axisHeight) return;
        if (inPool && y < board.sheet.lanesTop) return board.foldPool();
        const row = Math.floor((y - board.sheet.axisHeight + board.sheet.top) / board.lineHeight);
        if (!inPool && board.rows.rows[row]?.isFold) return board.unfold();
        if (board.isFar && line && x >= board.headWidth) {
            return showDays(board, 3, localDay(time));
        }
        const isMore = event.ctrlKey || event.metaKey;
        if (!leg) {
            if (x >= board.headWidth && !isMore && board.picked.size) board.pick([]);
            return;
        }
        const anchor = this.#anchor === null ? undefined : board.leg(this.#anchor);
        if (event.shiftKey && anchor && line && board.lineOf(anchor) === line) {
            const [from, to] = [anchor, leg].sort((a, b) => a.departure - b.departure);
            const range = from && to ? board.legsOf(line, from.departure, to.arrival) : [];
            return board.pick([...(isMore ? board.picked : []), ...range.map(it => it.id)]);
        }
        const picked = new Set(isMore || event.shiftKey ? board.picked : []);
        if (!picked.delete(leg.id)) picked.add(leg.id);
        this.#anchor = leg.id;
        board.pick(picked);
    }

    /** @param {[number, number, number, number]} frame @param {boolean} isMore */
    #pickWithin([x, y, toX, toY], isMore) {
        const { board } = this;
        const [from, to] = [board.time(Math.max(board.headWidth, Math.min(x, toX))), board.time(Math.max(x, toX))];
        const [top, bottom] = [Math.min(y, toY), Math.max(y, toY)];
        const lines = board.lines.filter(line => {
            const at = board.y(line);
            return at !== null && at < bottom && at + board.lineHeight > top;
        });
        const open = board.layout.visiblePool.filter(leg => {
            const place = board.layout.place(leg);
            return place && place.y < bottom && place.y + place.height > top && leg.departure < to && leg.arrival > from;
        });
        const legs = [...lines.flatMap(line => board.legsOf(line, from, to)), ...open];
        board.pick([...(isMore ? board.picked : []), ...legs.map(it => it.id)]);
    }

    /** @param {MouseEvent} event */
    #double(event) {
        const { board } = this;
        const { y, x, time } = board.hit(event);
        if (y >= board.sheet.axisHeight || x < board.headWidth) return;
        showDays(board, 1, localDay(time));
    }
}
