// Dragging legs. The initial direction locks a drag to either time or line, so that reassigning a leg does not
// accidentally retime it. Holding Ctrl allows both.

import { MINUTE } from '../board/time.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */

/** The distance at which a press becomes a drag, in pixels. */
const HOLDS_AFTER = 4;

/** The snap interval in minutes, normally and with Alt. */
const STEP = 5;
const FINE_STEP = 1;

/** The distance from an edge that starts auto-scrolling, and the scroll step per frame, in pixels. */
const EDGE = 28;
const EDGE_STEP = 9;

/** @typedef {{ leg: Leg, x: number, y: number, time: number, pointer: number }} Press */

export class Drag {
    /** @type {Press|null} */
    #press = null;
    #isVertical = false;
    /** @type {PointerEvent|null} */
    #last = null;
    #isOutside = false;
    #hasUnfolded = false;

    /**
     * @param {Board} board
     * @param {import('./hold.js').Hold} hold
     * @param {() => boolean} mayChange checks that editing is allowed, and shows the reason if not
     */
    constructor(board, hold, mayChange) {
        this.board = board;
        this.hold = hold;
        this.mayChange = mayChange;
        const { surface } = board;
        // Use the capture phase to run before the board's selection handlers.
        const early = { capture: true };
        surface.addEventListener('pointerdown', event => this.#down(event), early);
        surface.addEventListener('pointermove', event => this.#move(event), early);
        surface.addEventListener('pointerup', event => this.#up(event), early);
        surface.addEventListener('pointercancel', () => this.#giveUp(), early);
        surface.addEventListener('lostpointercapture', () => this.#giveUp());
        addEventListener('keydown', event => this.#key(event), early);
        board.addEventListener('view', () => this.#last && this.#follow(this.#last));
    }

    /** @param {PointerEvent} event */
    #down(event) {
        if (event.button !== 0 || event.shiftKey || this.#press || this.board.isFar) return;
        const { leg, x, y, time } = this.board.hit(event);
        // A touch pans the board unless it starts on a selected leg.
        if (!leg || (event.pointerType === 'touch' && !this.board.picked.has(leg.id))) return;
        this.hold.release();
        this.#press = { leg, x, y, time, pointer: event.pointerId };
    }

    /** @param {PointerEvent} event */
    #move(event) {
        const press = this.#press;
        if (!press || event.pointerId !== press.pointer) return;
        if (!this.hold.hand || !this.#last) {
            const { x, y } = this.board.hit(event);
            const [wide, high] = [Math.abs(x - press.x), Math.abs(y - press.y)];
            if (Math.max(wide, high) < HOLDS_AFTER) return;
            if (!this.#take(press, high > wide, event)) {
                this.#press = null;
                return;
            }
        }
        event.preventDefault();
        this.#last = event;
        this.#follow(event);
        this.#edge();
    }

    /**
     * @param {Press} press
     * @param {boolean} isVertical
     * @param {PointerEvent} event
     */
    #take({ leg, pointer }, isVertical, event) {
        const { board } = this;
        if (!this.mayChange()) return false;
        this.#isVertical = isVertical;
        const legs = board.picked.has(leg.id) ? [...board.picked].flatMap(id => board.leg(id) ?? []) : [leg];
        if (!this.hold.take(legs, leg, isVertical || hasBoth(event))) return false;
        board.surface.setPointerCapture(pointer);
        board.surface.classList.add('is-dragging');
        return true;
    }

    /** @param {PointerEvent} event */
    #follow(event) {
        const [press, { hand }] = [this.#press, this.hold];
        if (!press || !hand) return;
        const { line, inPool, time, x, y } = this.board.hit(event);
        const { clientWidth, clientHeight } = this.board.surface;
        this.#isOutside = x < 0 || y < 0 || x > clientWidth || y > clientHeight;
        const own = hand.from.get(press.leg.id) ?? null;
        const isBoth = hasBoth(event);
        if ((isBoth || this.#isVertical) && !line && !inPool) this.#unfold(y);
        const step = (event.altKey ? FINE_STEP : STEP) * MINUTE;
        const wanted = press.leg.departure + time - press.time;
        const isTimed = isBoth || !this.#isVertical;
        const shift = isTimed ? Math.round(wanted / step) * step - press.leg.departure : 0;
        const to = isBoth || this.#isVertical ? (inPool ? null : line ?? own) : own;
        if (this.#isOutside) this.hold.aim(0, own);
        else this.hold.aim(shift, to);
    }

    /**
     * Expands the aircraft without legs in view when the pointer reaches their expander row.
     * @param {number} y
     */
    #unfold(y) {
        const { rows, sheet, lineHeight } = this.board;
        const row = rows.rows[Math.floor((y - sheet.axisHeight + sheet.top) / lineHeight)];
        if (!row?.isFold || rows.isOpen) return;
        this.#hasUnfolded = true;
        rows.isOpen = true;
        this.board.fold();
    }

    /** Scrolls the board while the pointer is near an edge. */
    #edge() {
        const event = this.#last;
        if (!event || !this.hold.hand || this.#isOutside) return;
        const { board } = this;
        const { x, y } = board.hit(event);
        const { sheet, scale, headWidth } = board;
        const bottom = sheet.axisHeight + sheet.planHeight;
        const canTurn = this.#isVertical || hasBoth(event);
        const down = !canTurn ? 0 : y < sheet.axisHeight + EDGE && sheet.top > 0 ? -EDGE_STEP
            : y > bottom - EDGE && y < bottom && sheet.top + sheet.planHeight < board.layout.rows * board.lineHeight ? EDGE_STEP : 0;
        const canShift = !this.#isVertical || hasBoth(event);
        const right = !canShift ? 0 : x < headWidth + EDGE ? -EDGE_STEP : x > sheet.width - EDGE ? EDGE_STEP : 0;
        if (!down && !right) return;
        requestAnimationFrame(() => {
            if (this.#last !== event) return;
            scale.scroll(right);
            sheet.top += down;
            board.moved();
            this.#edge();
        });
    }

    /** @param {PointerEvent} event */
    #up(event) {
        if (!this.#press) return;
        const isHeld = this.#last !== null;
        const isOutside = this.#isOutside;
        this.#letGo();
        if (!isHeld) return;
        event.preventDefault();
        if (isOutside) this.hold.release();
        else void this.hold.store();
    }

    /** @param {KeyboardEvent} event */
    #key(event) {
        if (!this.#last || event.key !== 'Escape') return;
        event.preventDefault();
        event.stopPropagation();
        this.#giveUp();
    }

    #giveUp() {
        if (!this.#last) return;
        this.#letGo();
        this.hold.release();
    }

    #letGo() {
        const press = this.#press;
        this.#press = null;
        this.#last = null;
        this.#isOutside = false;
        const { surface } = this.board;
        surface.classList.remove('is-dragging');
        if (this.#hasUnfolded) {
            this.#hasUnfolded = false;
            this.board.rows.isOpen = false;
            this.board.moved();
        }
        if (press && surface.hasPointerCapture(press.pointer)) surface.releasePointerCapture(press.pointer);
    }
}

/**
 * Returns whether a drag may change both time and line.
 * @param {{ ctrlKey: boolean, metaKey: boolean }} event
 */
const hasBoth = event => event.ctrlKey || event.metaKey;
