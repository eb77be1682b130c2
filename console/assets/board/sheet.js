// The board's drawing surface: cached tiles of lines, the headers and axis around them, and an overlay canvas for
// pointer feedback. Frames are drawn only when something has changed.

import { drawAxis } from './axis.js';
import { fillBox, font, setText, widthOf } from './bar.js';
import { drawDays, drawGround, drawLegs } from './draw.js';
import { drawHead } from './heads.js';
import { make } from './page.js';
import { drawCounts } from './pool.js';
import { LEVEL, levelOf } from './scale.js';
import { Strips } from './strips.js';
import { look } from './theme.js';

/** @typedef {import('./board.js').Board} Board */

/** The time budget per frame for drawing tiles while scrolling and while idle, in milliseconds. */
const WORK_MAX = 3;
const REST_WORK_MAX = 11;

/** The maximum budget when frames are already slow. */
const SLOW_WORK_MAX = 28;

/** The time after the last movement at which the board counts as idle, in milliseconds. */
const RESTS_AFTER = 120;

/** The delay after zooming before tiles are redrawn at the new scale, in milliseconds. */
const SHARP_AFTER = 100;

/** The share of the height that the pool may take if the lines need the rest. */
const POOL_SHARE = 0.4;

/** The share of the height that fitted rows leave to the pool. */
const POOL_RESERVE = 0.15;

/** The heights of rows, and the greatest height of a lane of the pool, in pixels. */
const ROW_HEIGHTS = { narrow: 20, normal: 32, large: 46, tall: 72 };
const LANE_MAX = 44;

/** The canvas methods that paint pixels. */
const DRAWING = /** @type {const} */ (['fill', 'stroke', 'fillRect', 'strokeRect', 'fillText', 'strokeText', 'drawImage']);

export class Sheet {
    /** @type {Set<(context: CanvasRenderingContext2D) => void>} */
    layers = new Set();
    width = 0;
    height = 0;
    ratio = 1;
    top = 0;
    /** The vertical scroll offset of the pool, in pixels. */
    poolTop = 0;
    #isRequested = false;
    #isBaseOld = true;
    #hasDrawnOver = false;
    #zooming = 0;
    #size = '';
    #frameAt = 0;
    /** The time of the last change of the view. */
    movedAt = 0;
    /**
     * An animation callback that runs before each frame. It returns true while the animation continues.
     * @type {((now: number) => boolean)|null}
     */
    motion = null;

    /** @param {HTMLElement} element @param {Board} board */
    constructor(element, board) {
        this.element = element;
        this.board = board;
        this.plan = new Strips(element, 1024, 8, (context, index, left, width, y, perPixel) => {
            this.#paint(context, index, { left, width, perPixel }, y, this.lineHeight, false);
        });
        this.pool = new Strips(element, 1024, 8, (context, index, left, width, y, perPixel) => {
            this.#paint(context, index, { left, width, perPixel }, y, this.laneHeight, true);
        });
        this.heads = new Strips(element, 1, 16, (context, index, _left, width, y) => {
            const head = board.layout.head(index);
            if (head) drawHead(context, head, 0, y, width, this.lineHeight, look);
            else fillBox(context, look.theme.ground, 0, y, width, this.lineHeight);
        });
        this.axis = this.#canvas(false);
        this.band = this.#canvas(false);
        this.over = this.#canvas(true);
        this.#watch(this.over);
        new ResizeObserver(() => this.resize()).observe(element);
        this.resize();
        // The board has no reference to the sheet yet, so force the next resize to notify it.
        this.#size = '';
    }

    /** @param {boolean} isClear */
    #canvas(isClear) {
        const canvas = make('canvas');
        this.element.append(canvas);
        const context = canvas.getContext('2d', { alpha: isClear });
        if (!context) throw new Error('This browser does not support canvas drawing.');
        return context;
    }

    /**
     * Tracks whether anything is drawn on a context, so that an empty overlay costs no rendering time.
     * @param {CanvasRenderingContext2D} context
     */
    #watch(context) {
        for (const name of DRAWING) {
            const draw = /** @type {Function} */ (context[name]);
            Object.assign(context, {
                [name]: (/** @type {unknown[]} */ ...values) => {
                    this.#hasDrawnOver = true;
                    draw.apply(context, values);
                },
            });
        }
    }

    /** @param {CanvasRenderingContext2D} context @param {number} index @param {import('./draw.js').Part} part
     * @param {number} y @param {number} height @param {boolean} isPool */
    #paint(context, index, part, y, height, isPool) {
        const content = this.board.layout.content(index, part, isPool);
        if (!content) {
            // The row is a group title or represents collapsed lines.
            fillBox(context, index < this.board.layout.rows ? look.theme.weekend : look.theme.ground, 0, y, part.width, height);
            return;
        }
        drawGround(context, part, y, height, look);
        if (levelOf(look.hour) === LEVEL.days) drawDays(context, part, content, y, height, look);
        else drawLegs(context, part, content, y, height, look);
    }

    // This and the following sizes scale with the browser's font size.
    get axisHeight() { return Math.round(42 * look.em); }
    get headWidth() { return Math.round(180 * look.em); }
    get laneHeight() {
        return levelOf(look.hour) === LEVEL.times && this.board.rowSize !== 'narrow' ? Math.min(this.lineHeight, Math.round(LANE_MAX * look.em)) : Math.round(21 * look.em);
    }

    /** The height of a row. By default, the fleet fills the window except for the unassigned legs. */
    get lineHeight() {
        const { rowSize, rows } = this.board;
        const room = (this.height - this.axisHeight - this.poolTitle) * (1 - POOL_RESERVE) / look.em;
        const fitted = rows.count ? Math.min(ROW_HEIGHTS.tall, Math.floor(room / rows.count)) : 0;
        return Math.round((new Map(Object.entries(ROW_HEIGHTS)).get(rowSize) ?? Math.max(ROW_HEIGHTS.normal, fitted)) * look.em);
    }

    get poolTitle() { return Math.round(24 * look.em); }
    /** The number of lanes in view. The pool grows into the space that the lines leave free. */
    get lanes() {
        const { layout, lines } = this.board;
        const room = this.height - this.axisHeight - this.poolTitle;
        // Keep a spare row, or space for a notice if there are no lines.
        const free = room - (layout.rows + (lines.length ? 1 : 2)) * this.lineHeight;
        return Math.min(layout.pool.lanes.length, Math.max(1, Math.floor(Math.max(free, room * POOL_SHARE) / this.laneHeight)));
    }
    /** The index of the first lane in view. The pool scrolls by whole lanes. */
    get firstLane() { return Math.round(this.poolTop / this.laneHeight); }
    get poolHeight() { return this.poolTitle + this.lanes * this.laneHeight; }
    /** The y coordinate of the first lane of unassigned legs. */
    get lanesTop() { return this.height - this.poolHeight + this.poolTitle; }
    /** The height of the area that shows lines. */
    get planHeight() { return Math.max(0, this.height - this.axisHeight - this.poolHeight); }
    /** The width of the chart area, excluding the row headers. */
    get planWidth() { return Math.max(1, this.width - this.headWidth); }

    /** Limits both scroll offsets to their content. */
    clamp() {
        const { layout } = this.board;
        this.top = Math.round(Math.max(0, Math.min(this.top, layout.rows * this.lineHeight - this.planHeight)));
        this.poolTop = Math.max(0, Math.min(this.poolTop, (layout.pool.lanes.length - this.lanes) * this.laneHeight));
    }

    /** Resizes the canvases to match the element. */
    resize() {
        const { clientWidth, clientHeight } = this.element;
        look.em = parseFloat(getComputedStyle(document.documentElement).fontSize) / 16 || 1;
        const size = [clientWidth, clientHeight, devicePixelRatio, look.em].join(' ');
        if (size === this.#size) return;
        this.#size = size;
        [this.width, this.height, this.ratio] = [clientWidth, clientHeight, devicePixelRatio || 1];
        const sizes = /** @type {const} */ ([[this.axis, this.axisHeight], [this.band, this.poolTitle], [this.over, clientHeight]]);
        for (const [{ canvas }, height] of sizes) {
            [canvas.width, canvas.height] = [Math.round(clientWidth * this.ratio), Math.round(height * this.ratio)];
            [canvas.style.width, canvas.style.height] = [`${clientWidth}px`, `${height}px`];
        }
        this.heads.width = this.headWidth;
        this.#sharpen();
        this.board.moved();
        // Resizing clears a canvas, so draw immediately to avoid flicker.
        this.#draw();
    }

    #sharpen() {
        const { perPixel } = this.board.scale;
        const { firstLane } = this;
        look.hour = this.board.scale.hour;
        this.poolTop = firstLane * this.laneHeight;
        this.plan.resize(perPixel, this.lineHeight, this.ratio);
        this.pool.resize(perPixel, this.laneHeight, this.ratio);
        this.heads.resize(1, this.lineHeight, this.ratio);
        this.request();
    }

    /** Schedules a redraw of the tiles at the new scale for when zooming stops. */
    zoomed() {
        clearTimeout(this.#zooming);
        if (this.plan.isFar(this.board.scale.perPixel)) this.#sharpen();
        this.#zooming = setTimeout(() => this.#sharpen(), SHARP_AFTER);
        this.request();
    }

    /** Discards all tiles after the lines or colours have changed. */
    clear() {
        for (const strips of [this.plan, this.pool, this.heads]) strips.clear();
        this.#sharpen();
    }

    /** Marks all tiles for redrawing. The old content stays visible until then. */
    renew() {
        for (const strips of [this.plan, this.pool, this.heads]) strips.renew(null);
    }

    /**
     * Requests a frame. `isTopAlone` limits it to the overlay.
     * @param {boolean} [isTopAlone]
     */
    request(isTopAlone = false) {
        if (!isTopAlone) this.#isBaseOld = true;
        if (this.#isRequested) return;
        this.#isRequested = true;
        requestAnimationFrame(now => this.#frame(now));
    }

    /** @param {number} now */
    #frame(now) {
        this.#isRequested = false;
        const start = performance.now();
        if (this.motion?.(now)) this.request();
        const isResting = start - this.movedAt > RESTS_AFTER;
        const until = start + (isResting ? Math.max(REST_WORK_MAX, Math.min(SLOW_WORK_MAX, (start - this.#frameAt) / 2)) : WORK_MAX);
        this.#frameAt = start;
        // Draw visible tiles first, including unassigned legs, then adjacent ones.
        for (const isSeen of [true, false]) {
            for (const strips of [this.heads, this.pool, this.plan]) {
                if (performance.now() < until && strips.isBusy && strips.work(until, isSeen)) this.#isBaseOld = true;
            }
        }
        this.#draw();
        if (this.isBusy) this.request(true);
        this.board.drew();
    }

    get isBusy() {
        return this.plan.isBusy || this.heads.isBusy || this.pool.isBusy;
    }

    #draw() {
        if (this.#isBaseOld) this.#drawBase();
        this.#isBaseOld = false;
        this.#drawOver();
    }

    #drawBase() {
        const { board, headWidth, axisHeight, planHeight, planWidth, lanesTop } = this;
        const { left, perPixel } = board.scale;
        const count = board.layout.rows;
        this.plan.show({ x: headWidth, y: axisHeight, width: planWidth, height: planHeight },
            { left, top: this.top, count, perPixel });
        this.heads.show({ x: 0, y: axisHeight, width: headWidth, height: planHeight },
            { left: 0, top: this.top, count, perPixel: 1 });
        this.pool.show({ x: headWidth, y: lanesTop, width: planWidth, height: this.lanes * this.laneHeight },
            { left, top: this.firstLane * this.laneHeight, count: board.layout.pool.lanes.length, perPixel });
        this.#drawAxis({ left, width: planWidth, perPixel });
        this.#drawBand({ left, width: planWidth, perPixel });
    }

    /** @param {import('./draw.js').Part} part */
    #drawAxis(part) {
        const { axis, board, headWidth, axisHeight, ratio } = this;
        const { theme, em } = look;
        axis.setTransform(ratio, 0, 0, ratio, 0, 0);
        fillBox(axis, theme.weekend, 0, 0, headWidth, axisHeight);
        drawAxis(axis, part, headWidth, 0, axisHeight, { ...look, hour: board.scale.hour });
        axis.fillStyle = theme.day;
        axis.fillRect(headWidth - 1, 0, 1, axisHeight);
        axis.fillRect(0, axisHeight - 1, headWidth, 1);
        setText(axis, font(look, true, 11), theme.text);
        axis.fillText(board.layout.titles.lines, 18 * em, axisHeight - 11 * em);
        setText(axis, font(look, false, 10.5), theme.quiet, 'right');
        axis.fillText(board.layout.titles.hours, headWidth - 8 * em, axisHeight - 11 * em);
    }

    /**
     * Draws the title bar of the unassigned legs.
     * @param {import('./draw.js').Part} part
     */
    #drawBand(part) {
        const { band, board, headWidth, poolTitle, ratio, width } = this;
        const { theme, em } = look;
        band.canvas.style.transform = `translateY(${this.lanesTop - poolTitle}px)`;
        band.setTransform(ratio, 0, 0, ratio, 0, 0);
        fillBox(band, theme.weekend, 0, 0, width, poolTitle);
        band.fillStyle = theme.day;
        band.fillRect(0, 0, width, 1);
        band.fillRect(0, poolTitle - 1, width, 1);
        band.fillRect(headWidth - 1, 0, 1, poolTitle);
        // Leave space on the right for the buttons.
        const free = { ...part, width: part.width - (this.lanes ? 200 : 90) * em };
        drawCounts(band, free, board.reading.unassigned.days, headWidth, poolTitle / 2 + 0.5, look);
        setText(band, font(look, true, 12), theme.text);
        band.fillText(board.layout.titles.pool, 18 * em, poolTitle / 2 + 0.5);
        // Without these words, the count would seem to contradict the total in the navigation bar.
        const end = 18 * em + widthOf(board.layout.titles.pool, font(look, true, 12));
        const plain = font(look, false, 11);
        band.font = plain;
        if (board.isRead && end + widthOf(' in view', plain) < headWidth) band.fillText(' in view', end, poolTitle / 2 + 0.5);
        if (!this.lanes && !board.layout.isPoolFolded) return;
        // A click on the title collapses or expands the pool.
        band.fillText(board.layout.isPoolFolded ? '▸' : '▾', 6 * em, poolTitle / 2 + 0.5);
    }

    #drawOver() {
        const { over, ratio } = this;
        over.setTransform(ratio, 0, 0, ratio, 0, 0);
        if (this.#hasDrawnOver) over.clearRect(0, 0, this.width, this.height);
        this.#hasDrawnOver = false;
        for (const paint of this.layers) {
            over.save();
            paint(over);
            over.restore();
        }
        // With software compositing, a board-sized canvas is expensive even when it is empty, so hide it.
        over.canvas.style.visibility = this.#hasDrawnOver ? 'visible' : 'hidden';
    }
}
