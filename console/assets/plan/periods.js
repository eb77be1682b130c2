// Edits maintenance periods with the pointer. Dragging a bar moves it in time or to another aircraft, dragging one of
// its ends resizes it, and a click opens its dialog.

import { make } from '../board/page.js';
import { drawPeriod, periodTimes, periodTitle, periodsIn } from '../board/periods.js';
import { look } from '../board/theme.js';
import { MINUTE } from '../board/time.js';
import { clipToLines } from './paint.js';
import { instant, quoted } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/periods.js').Period} Period */
/** @typedef {import('./hand.js').Change} Change */

/** The distance at which a press becomes a drag, and the width of the ends that resize a bar, in pixels. */
const HOLDS_AFTER = 5;
const END_WIDTH = 6;

/** The step by which a drag changes times. */
const STEP = 5 * MINUTE;

/** @param {string|null} text */
const textOrNull = text => (text ? quoted(text) : 'NULL');

/** @param {number} time */
const bound = time => (Number.isFinite(time) ? instant(time) : quoted(String(time)));

/**
 * Returns a condition that matches a period only if it is unchanged.
 * @param {Period} period
 */
const asSeen = ({ registration, id, revision }) =>
    `registration = ${quoted(registration)} AND id = ${quoted(id)} AND revision = ${revision}`;

/**
 * Builds the change that adds, edits or deletes a period. Its aircraft is part of its key, so a period that changes
 * aircraft is deleted and added again.
 * @param {Period|null} before
 * @param {Period|null} after
 * @returns {Change}
 */
export function periodChange(before, after) {
    const values = after
        ? [textOrNull(after.airport), bound(after.start), bound(after.end), textOrNull(after.description)]
        : [];
    const columns = ['airport', 'starts_at', 'ends_at', 'description'];
    const statements = [];
    if (before && before.registration === after?.registration) {
        const assignments = columns.map((name, at) => `${name} = ${values[at]}`).join(', ');
        statements.push({ sql: `UPDATE maintenance_periods SET ${assignments}\n    WHERE ${asSeen(before)}`, rows: 1 });
    } else {
        if (before) statements.push({ sql: `DELETE FROM maintenance_periods WHERE ${asSeen(before)}`, rows: 1 });
        const row = after && [quoted(after.registration), quoted(after.id), ...values].join(', ');
        if (row)
            statements.push({
                sql: `INSERT INTO maintenance_periods (registration, id, ${columns.join(', ')})\n    VALUES (${row})`,
                rows: 1,
            });
    }
    const shown = after ?? before;
    const title = shown
        ? `${periodTitle(shown)} of ${shown.registration}${after ? '' : ' deleted'}, ${periodTimes(shown)}`
        : '';
    return { title, statements, moves: [], period: after };
}

/**
 * Returns the period under the pointer, unless a leg covers it there.
 * @param {Board} board
 * @param {import('../board/layout.js').Hit} hit
 */
export function periodAt(board, { line, leg, time, x, y }) {
    const place = leg && board.layout.place(leg);
    if (!line || x < board.headWidth || board.isFar || (place && y <= place.y + place.height)) return null;
    const near = 2 * board.scale.perPixel;
    return periodsIn(line, time - near, time + near).at(-1) ?? null;
}

export class PeriodDrag {
    /**
     * `ends` holds whether the start and the end follow the pointer.
     * @type {{ period: Period, ends: [boolean, boolean], time: number, x: number, y: number, pointer: number }|null}
     */
    #press = null;
    /**
     * The period as a drop would save it, or null before the press becomes a drag.
     * @type {Period|null}
     */
    #moved = null;

    /**
     * @param {import('./changes.js').Changes} changes
     * @param {() => boolean} mayChange checks that editing is allowed, and shows the reason if not
     * @param {(period: Period) => void} open opens a period's dialog
     */
    constructor(changes, mayChange, open) {
        const { board } = changes;
        this.board = board;
        this.changes = changes;
        this.mayChange = mayChange;
        this.open = open;
        this.label = make('div', { class: 'in-hand period', hidden: '' });
        board.surface.append(this.label);
        // Use the capture phase to run before the board's selection handlers.
        const early = { capture: true };
        board.surface.addEventListener('pointerdown', event => this.#down(event), early);
        board.surface.addEventListener('pointermove', event => this.#move(event), early);
        board.surface.addEventListener('pointerup', event => this.#up(event), early);
        for (const name of ['pointercancel', 'lostpointercapture'])
            board.surface.addEventListener(name, () => this.#end());
        addEventListener(
            'keydown',
            event => {
                if (!this.#moved || event.key !== 'Escape') return;
                event.stopPropagation();
                this.#end();
            },
            early,
        );
        board.layer(context => this.#paint(context));
    }

    /** @param {PointerEvent} event */
    #down(event) {
        const { board } = this;
        const hit = board.hit(event);
        const isOnControl = event.target instanceof Element && event.target.closest('button, a, .scrollbar');
        const period =
            event.button === 0 && event.pointerType !== 'touch' && !isOnControl ? periodAt(board, hit) : null;
        if (!period) return;
        // The leg drag has a taller target than the leg's bar.
        event.stopImmediatePropagation();
        board.surface.focus({ preventScroll: true });
        const [start, end] = [board.x(period.start), board.x(period.end)];
        const reach = Math.min(END_WIDTH, (end - start) / 4);
        /** @type {[boolean, boolean]} */
        const ends = [hit.x < end - reach, hit.x > start + reach];
        this.#press = { period, ends, time: hit.time, x: event.clientX, y: event.clientY, pointer: event.pointerId };
        board.surface.setPointerCapture(event.pointerId);
    }

    /** @param {PointerEvent} event */
    #move(event) {
        const { board, label } = this;
        const press = this.#press;
        if (!press || event.pointerId !== press.pointer) return;
        if (!this.#moved && Math.hypot(event.clientX - press.x, event.clientY - press.y) < HOLDS_AFTER) return;
        if (!this.#moved && !this.mayChange()) return this.#end();
        const {
            period,
            ends: [movesStart, movesEnd],
        } = press;
        const { line, time, x, y } = board.hit(event);
        const shift = Math.round((time - press.time) / STEP) * STEP;
        const isWhole = movesStart && movesEnd;
        const start = movesStart
            ? Math.min(period.start + shift, isWhole ? Infinity : period.end - STEP)
            : period.start;
        const end = movesEnd ? Math.max(period.end + shift, isWhole ? -Infinity : period.start + STEP) : period.end;
        const registration = (isWhole && line?.registration) || (this.#moved ?? period).registration;
        this.#moved = { ...period, registration, start, end };
        board.surface.classList.add('is-dragging');
        label.replaceChildren(
            make('b', {}, `${periodTitle(period)} of ${registration}`),
            make('span', {}, periodTimes(this.#moved)),
        );
        label.style.transform = `translate(${Math.round(Math.max(0, x) + 12)}px, ${Math.round(y + board.lineHeight)}px)`;
        label.hidden = false;
        board.redraw();
    }

    /** @param {CanvasRenderingContext2D} context */
    #paint(context) {
        const { board } = this;
        const moved = this.#moved;
        const y = moved && board.y(board.lines.find(it => it.registration === moved.registration) ?? null);
        if (!moved || y === null) return;
        const { sheet, scale } = board;
        context.save();
        clipToLines(context, board);
        context.translate(board.headWidth, 0);
        context.globalAlpha = 0.8;
        const part = { left: scale.left, width: sheet.planWidth, perPixel: scale.perPixel };
        drawPeriod(context, part, moved, y, board.lineHeight, look);
        context.restore();
    }

    /** @param {PointerEvent} event */
    #up(event) {
        const [press, moved] = [this.#press, this.#moved];
        if (!press) return;
        event.preventDefault();
        this.#end();
        const { period } = press;
        if (!moved) return this.open(period);
        const isSame =
            moved.registration === period.registration && moved.start === period.start && moved.end === period.end;
        if (!isSame) void this.changes.make(periodChange(period, moved));
    }

    #end() {
        const wasDragged = this.#moved !== null;
        [this.#press, this.#moved] = [null, null];
        if (!wasDragged) return;
        this.label.hidden = true;
        this.board.surface.classList.remove('is-dragging');
        this.board.redraw();
    }
}
