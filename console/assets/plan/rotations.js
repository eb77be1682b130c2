// Assigns a whole rotation to an aircraft by dragging its row header onto the aircraft's row.

import { drawBar } from '../board/bar.js';
import { rowOf } from '../board/draw.js';
import { ApiError } from '../board/fetch.js';
import { make } from '../board/page.js';
import { look } from '../board/theme.js';
import { DAY } from '../board/time.js';
import { hasWarnings, outcomeOf } from './effects.js';
import { clipToLines } from './paint.js';
import { assignRotation } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/lines.js').Line} Line */
/** @typedef {import('../board/lines.js').Rotation} Rotation */
/** @typedef {import('./hand.js').Change} Change */

/** The distance at which a press becomes a drag, the distance from an edge that scrolls, and the step, in pixels. */
const HOLDS_AFTER = 6;
const EDGE = 24;
const EDGE_STEP = 9;

/** The idle time before a database preview, in milliseconds. */
const RESTS_AFTER = 120;

/**
 * Returns the rotation that a line's header names: the one that covers the most days in view.
 * @param {Board} board
 * @param {Line} line
 */
export function rotationInView(board, line) {
    const [from, to] = board.span;
    /** @param {Rotation} it */
    const days = it => Math.round((Math.min(it.last ?? 0, to) - Math.max(it.first ?? 0, from)) / DAY);
    const flown = line.rotations.filter(it => it.first !== null && it.last !== null && it.first < to && it.last > from);
    return (
        flown.sort((a, b) => days(b) - days(a))[0] ??
        line.rotations.find(it => (it.last ?? 0) > from) ??
        line.rotations.at(-1)
    );
}

/**
 * Returns the registrations of a rotation's aircraft.
 * @param {Board} board
 * @param {string} rotation
 */
export const aircraftOf = (board, rotation) =>
    [...board.schedule.flown].flatMap(([name, ids]) => (ids.includes(rotation) ? [name] : []));

/**
 * Builds the change that assigns a rotation to an aircraft, or unassigns it.
 * @param {Board} board
 * @param {Rotation} rotation
 * @param {string|null} registration
 * @returns {Change}
 */
export const assignment = (board, { id, name }, registration) => ({
    title: `${name ? `Rotation ${name}` : 'Unnamed rotation'} ${registration ? `assigned to ${registration}` : 'unassigned'}`,
    statements: assignRotation(id, aircraftOf(board, id), registration),
    moves: [],
});

export class RotationDrag {
    /** @type {{ rotation: Rotation, source: string, x: number, y: number, pointer: number, wasUnfolded: boolean }|null} */
    #press = null;
    /**
     * The latest pointer event of the drag, or null before the press becomes a drag.
     * @type {PointerEvent|null}
     */
    #last = null;
    /**
     * The aircraft under the pointer, and the change that a drop would save.
     * @type {{ registration: string, change: Change }|null}
     */
    #target = null;
    #rest = 0;
    #frame = 0;
    #asking = new AbortController();

    /**
     * @param {import('./changes.js').Changes} changes
     * @param {() => boolean} mayChange checks that editing is allowed, and shows the reason if not
     */
    constructor(changes, mayChange) {
        const { board } = changes;
        this.board = board;
        this.changes = changes;
        this.mayChange = mayChange;
        this.label = make('div', { class: 'in-hand rotation', hidden: '' });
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
                if (!this.#last || event.key !== 'Escape') return;
                event.stopPropagation();
                this.#end();
            },
            early,
        );
        board.addEventListener('view', () => this.#follow());
        board.layer(context => this.#paint(context));
    }

    /**
     * Returns the line whose header is under the pointer, and the rotation that the header names.
     * @param {PointerEvent} event
     */
    #header(event) {
        const { line, x } = this.board.hit(event);
        const rotation = line && x < this.board.headWidth ? rotationInView(this.board, line) : undefined;
        return line && rotation ? { line, rotation } : null;
    }

    /** @param {PointerEvent} event */
    #down(event) {
        const header = event.button === 0 && event.pointerType !== 'touch' ? this.#header(event) : null;
        this.#press = header && {
            rotation: header.rotation,
            source: header.line.id,
            x: event.clientX,
            y: event.clientY,
            pointer: event.pointerId,
            wasUnfolded: this.board.rows.isOpen,
        };
    }

    /** @param {PointerEvent} event */
    #move(event) {
        const { board } = this;
        const press = this.#press;
        if (!event.buttons) board.surface.classList.toggle('can-drag', this.#header(event) !== null);
        if (!press || !event.buttons || event.pointerId !== press.pointer) return;
        if (!this.#last) {
            if (Math.hypot(event.clientX - press.x, event.clientY - press.y) < HOLDS_AFTER) return;
            if (!this.mayChange()) return this.#end();
            board.surface.setPointerCapture(press.pointer);
            board.surface.classList.add('is-dragging');
            // The aircraft without legs in view are the likely targets.
            board.rows.isOpen = true;
            board.fold();
            this.#frame = requestAnimationFrame(() => this.#scroll());
        }
        event.preventDefault();
        this.#last = event;
        this.#follow();
    }

    #follow() {
        const [press, event] = [this.#press, this.#last];
        if (!press || !event) return;
        const { board, label } = this;
        const { line, x, y } = board.hit(event);
        const isTarget = line?.id !== press.source && x >= 0 && x <= board.surface.clientWidth;
        const registration = (isTarget && line?.registration) || undefined;
        if (label.hidden || registration !== this.#target?.registration) {
            this.#stopPreview();
            const target = registration
                ? { registration, change: assignment(board, press.rotation, registration) }
                : null;
            this.#target = target;
            this.#show(
                target?.change.title ?? `Rotation ${press.rotation.name ?? ''}`,
                target ? [] : ['Drop it on an aircraft.'],
                '',
            );
            if (target) this.#rest = setTimeout(() => void this.#preview(target.change), RESTS_AFTER);
            board.redraw();
        }
        const top =
            y + board.lineHeight + 100 > board.surface.clientHeight ? y - board.lineHeight - 80 : y + board.lineHeight;
        label.style.transform = `translate(${Math.round(Math.max(0, x) + 12)}px, ${Math.round(top)}px)`;
    }

    /** Scrolls the rows while the pointer is near the top or the bottom. */
    #scroll() {
        if (!this.#last) return;
        const { board } = this;
        const { sheet } = board;
        const y = board.hit(this.#last).y - sheet.axisHeight;
        const hasRowsBelow = sheet.top + sheet.planHeight < board.layout.rows * board.lineHeight;
        const step =
            y < EDGE && sheet.top > 0 ? -EDGE_STEP : y > sheet.planHeight - EDGE && hasRowsBelow ? EDGE_STEP : 0;
        sheet.top += step;
        if (step) board.moved();
        this.#frame = requestAnimationFrame(() => this.#scroll());
    }

    /** @param {Change} change */
    async #preview(change) {
        this.#asking = new AbortController();
        const { signal } = this.#asking;
        try {
            const { effects } = await this.changes.preview(change, signal);
            if (signal.aborted) return;
            if (!effects) return this.#show(change.title, ['Another user has changed this rotation.'], 'refused');
            change.previewed = effects.counts;
            this.#show(change.title, outcomeOf(effects), hasWarnings(effects.counts) ? 'warned' : '');
        } catch (error) {
            if (!signal.aborted && error instanceof ApiError) this.#show(change.title, [error.message], 'refused');
        }
    }

    /**
     * @param {string} title
     * @param {string[]} lines
     * @param {''|'warned'|'refused'} style
     */
    #show(title, lines, style) {
        this.label.className = `in-hand rotation ${style}`;
        this.label.replaceChildren(make('b', {}, title), ...lines.map(text => make('span', {}, text)));
        this.label.hidden = false;
    }

    /**
     * Outlines the target row and draws the rotation's legs on it.
     * @param {CanvasRenderingContext2D} context
     */
    #paint(context) {
        const { board } = this;
        const [press, target] = [this.#press, this.#target];
        const y = target && board.y(board.lines.find(it => it.registration === target.registration) ?? null);
        if (!press || y === null) return;
        const { sheet } = board;
        context.save();
        context.strokeStyle = look.theme.focus;
        context.lineWidth = 2;
        context.strokeRect(1, y + 1, sheet.width - 2, board.lineHeight - 2);
        clipToLines(context, board);
        const row = rowOf(board.lineHeight, look);
        for (const leg of board.isFar ? [] : board.store.legs(press.rotation.id, ...board.span)) {
            const width = (leg.arrival - leg.departure) / board.scale.perPixel;
            drawBar(context, leg, board.x(leg.departure), y + row.top, width, row.bar, { isPicked: true });
        }
        context.restore();
    }

    /** @param {PointerEvent} event */
    #up(event) {
        const target = this.#target;
        if (this.#last) event.preventDefault();
        this.#end();
        if (target) void this.changes.make(target.change);
    }

    #stopPreview() {
        clearTimeout(this.#rest);
        this.#asking.abort();
    }

    #end() {
        const { board } = this;
        const [press, wasDragged] = [this.#press, this.#last !== null];
        [this.#press, this.#last, this.#target] = [null, null, null];
        if (!press || !wasDragged) return;
        this.#stopPreview();
        cancelAnimationFrame(this.#frame);
        this.label.hidden = true;
        board.surface.classList.remove('is-dragging');
        board.rows.isOpen = press.wasUnfolded;
        board.moved();
        board.redraw();
    }
}
