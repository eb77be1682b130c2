// A cache of canvas tiles (strips), each covering several lines and a time range. Tiles are drawn once, within a time
// budget per frame, and moved by the browser during scrolling. During zooming they are stretched until tiles at the new
// scale are ready.

import { clip } from './bar.js';
import { make } from './page.js';

/**
 * @typedef {{ context: CanvasRenderingContext2D|null, column: number, row: number, todo: Set<number>,
 *    isWhole: boolean }} Strip
 *    A tile. `context` is null until the tile is first drawn.
 * @typedef {{ element: HTMLElement, strips: Map<string, Strip>, perPixel: number, anchor: number }} Layer
 *    The tiles of one zoom level. Positions are relative to the anchor column because browsers limit CSS offsets.
 * @typedef {{ x: number, y: number, width: number, height: number }} Area
 * @typedef {{ left: number, top: number, count: number, perPixel: number }} View
 *    left and top: the scroll offsets in pixels; count: the total number of lines.
 */

/** The memory limit for the tiles of one `Strips` instance. */
const BYTES_MAX = 96 << 20;

/** The maximum number of spare canvases, and the number created in advance. */
const SPARE_MAX = 24;
const READY = 8;

/**
 * Runs a callback between frames. Not every browser has `requestIdleCallback`.
 * @type {(run: () => void) => void}
 */
const betweenFrames = globalThis.requestIdleCallback ?? (run => setTimeout(run, 50));

/** The stretch factor above which tiles are redrawn while zooming is still in progress. */
const STRETCH_MAX = 1.9;

export class Strips {
    /** @type {Layer} */
    #layer;
    /**
     * Tiles of the previous zoom level, shown underneath until the new ones are ready.
     * @type {Layer|null}
     */
    #old = null;
    /**
     * The required tiles: visible ones first, then by distance from the centre.
     * @type {Strip[]}
     */
    #wanted = [];
    /** The number of visible tiles at the start of `#wanted`. */
    #seen = 0;
    /**
     * Canvases for reuse. Creating a canvas takes longer than drawing on it.
     * @type {CanvasRenderingContext2D[]}
     */
    #spare = [];
    #isPreparing = false;
    lineHeight = 32;
    ratio = 1;

    /**
     * @param {HTMLElement} parent
     * @param {number} width of a tile
     * @param {number} lines per tile
     * @param {(context: CanvasRenderingContext2D, line: number, left: number, width: number, y: number,
     *    perPixel: number) => void} paint draws one line
     */
    constructor(parent, width, lines, paint) {
        this.place = make('div', { class: 'strips' });
        parent.append(this.place);
        this.width = width;
        this.lines = lines;
        this.paint = paint;
        this.#layer = this.#newLayer(1);
    }

    get perPixel() { return this.#layer.perPixel; }

    /** @param {number} perPixel @returns {Layer} */
    #newLayer(perPixel) {
        const element = make('div');
        this.place.append(element);
        return { element, strips: new Map(), perPixel, anchor: NaN };
    }

    /**
     * Switches to a new scale or size. If only the scale changed, the old tiles stay visible until they are replaced.
     * @param {number} perPixel @param {number} lineHeight @param {number} ratio device pixels per CSS pixel
     */
    resize(perPixel, lineHeight, ratio) {
        const isStretched = lineHeight === this.lineHeight && ratio === this.ratio;
        if (isStretched && perPixel === this.perPixel) return;
        const before = this.#layer;
        if (isStretched && [...before.strips.values()].some(it => it.isWhole)) this.#setOld(before);
        else this.#forget(before);
        if (!isStretched) {
            this.#setOld(null);
            this.#spare = [];
        }
        this.#wanted = [];
        [this.lineHeight, this.ratio] = [lineHeight, ratio];
        this.#layer = this.#newLayer(perPixel);
    }

    /** Discards all tiles. */
    clear() {
        const { perPixel } = this;
        this.#forget(this.#layer);
        this.#setOld(null);
        this.#wanted = [];
        this.#layer = this.#newLayer(perPixel);
    }

    /** @param {Layer|null} layer */
    #setOld(layer) {
        this.#forget(this.#old);
        this.#old = layer;
    }

    /** @param {Layer|null} layer */
    #forget(layer) {
        layer?.element.remove();
        for (const strip of layer?.strips.values() ?? []) this.#free(strip);
    }

    /** @param {Strip} strip */
    #free({ context }) {
        context?.canvas.remove();
        if (context && this.#spare.length < SPARE_MAX) this.#spare.push(context);
    }

    /**
     * Marks lines for redrawing. The old content stays visible until then.
     * @param {Iterable<number>|null} lines all if null @param {number} [from] pixels @param {number} [to]
     */
    renew(lines, from = -Infinity, to = Infinity) {
        const some = lines && new Set(lines);
        for (const strip of this.#layer.strips.values()) {
            if (strip.column * this.width > to || (strip.column + 1) * this.width < from) continue;
            for (let line = 0; line < this.lines; line++) {
                if (!some || some.has(strip.row * this.lines + line)) strip.todo.add(line);
            }
        }
    }

    /**
     * Positions the existing tiles for a view and queues the missing ones.
     * @param {Area} area @param {View} view
     */
    show(area, view) {
        const { style } = this.place;
        const size = `${area.x} ${area.y} ${area.width} ${area.height}`;
        if (this.place.dataset.size !== size) {
            this.place.dataset.size = size;
            [style.left, style.top] = [`${area.x}px`, `${area.y}px`];
            [style.width, style.height] = [`${Math.max(0, area.width)}px`, `${Math.max(0, area.height)}px`];
        }
        if (Math.abs(this.perPixel / view.perPixel - 1) < 1e-9) {
            this.#want(area, view);
            const isDone = this.#wanted.slice(0, this.#seen).every(it => it.isWhole);
            if (isDone) this.#setOld(null);
        }
        this.#move(this.#layer, area, view);
        if (this.#old) this.#move(this.#old, area, view);
    }

    /**
     * Returns whether the tiles are stretched so far that they should be redrawn immediately.
     * @param {number} perPixel
     */
    isFar(perPixel) {
        const stretch = this.perPixel / perPixel;
        return stretch > STRETCH_MAX || stretch < 1 / STRETCH_MAX;
    }

    /** @param {Layer} layer @param {Area} area @param {View} view */
    #move({ element, strips, perPixel, anchor }, area, { left, top, perPixel: wanted }) {
        if (Number.isNaN(anchor)) return;
        const stretch = perPixel / wanted;
        // Align with device pixels to keep the tiles sharp.
        const x = Math.round((anchor * this.width * stretch - left) * this.ratio) / this.ratio;
        const y = Math.round(-top * this.ratio) / this.ratio;
        const scale = Math.abs(stretch - 1) < 1e-9 ? '' : ` scaleX(${stretch})`;
        element.style.transform = `translate(${x}px, ${y}px)${scale}`;
        // Without a GPU, the browser copies every canvas in every frame, so hide those that are out of view.
        const [width, height] = [this.width * stretch, this.lines * this.lineHeight];
        for (const { context, column, row } of strips.values()) {
            const isHidden = (column + 1) * width <= left || column * width >= left + area.width
                || (row + 1) * height <= top || row * height >= top + area.height;
            if (context && context.canvas.hidden !== isHidden) context.canvas.hidden = isHidden;
        }
    }

    /**
     * Determines the required tiles: the visible ones, then their neighbours.
     * @param {Area} area @param {View} view
     */
    #want(area, { left, top, count }) {
        const height = this.lines * this.lineHeight;
        const [firstColumn, lastColumn] = [Math.floor(left / this.width), Math.ceil((left + area.width) / this.width) - 1];
        const [firstRow, lastRow] = [Math.floor(top / height), Math.ceil((top + area.height) / height) - 1];
        const rows = Math.ceil(count / this.lines);
        const [x, y] = [(firstColumn + lastColumn) / 2, (firstRow + lastRow) / 2];
        // Row headers have only one column of tiles.
        const side = left === 0 && area.width <= this.width ? 0 : 1;
        /** @type {[number, number, number][]} */
        const places = [];
        this.#seen = 0;
        for (let column = firstColumn - side; column <= lastColumn + side; column++) {
            for (let row = Math.max(0, firstRow - 1); row <= Math.min(rows - 1, lastRow + 1); row++) {
                const isSeen = column >= firstColumn && column <= lastColumn && row >= firstRow && row <= lastRow;
                places.push([column, row, Math.hypot(column - x, row - y) + (isSeen ? 0 : 1000)]);
                if (isSeen) this.#seen += 1;
            }
        }
        places.sort((a, b) => a[2] - b[2]);
        const most = Math.max(this.#seen, Math.floor(BYTES_MAX / (this.width * height * 4 * this.ratio ** 2)));
        this.#wanted = places.slice(0, most).map(([column, row]) => this.#strip(column, row));
        this.#tidy(most);
    }

    /** @param {number} column @param {number} row @returns {Strip} */
    #strip(column, row) {
        const { strips } = this.#layer;
        const name = `${column} ${row}`;
        let strip = strips.get(name);
        if (!strip) {
            const todo = new Set(Array.from({ length: this.lines }, (_, line) => line));
            strip = { context: null, column, row, todo, isWhole: false };
            strips.set(name, strip);
        }
        return strip;
    }

    /** @param {number} most the maximum number of tiles */
    #tidy(most) {
        const { strips } = this.#layer;
        if (strips.size <= most) return;
        const wanted = new Set(this.#wanted);
        for (const [name, strip] of strips) {
            if (strips.size <= most) return;
            if (wanted.has(strip)) continue;
            strips.delete(name);
            this.#free(strip);
        }
    }

    /** Creates spare canvases during idle time, because creating one takes longer than drawing on it. */
    #prepare() {
        if (this.#isPreparing || this.#spare.length >= READY) return;
        this.#isPreparing = true;
        betweenFrames(() => {
            this.#isPreparing = false;
            if (this.#spare.length >= READY) return;
            this.#spare.push(this.#canvas());
            this.#prepare();
        });
    }

    #canvas() {
        const canvas = make('canvas');
        canvas.width = Math.round(this.width * this.ratio);
        canvas.height = Math.round(this.lines * this.lineHeight * this.ratio);
        canvas.style.width = `${this.width}px`;
        canvas.style.height = `${this.lines * this.lineHeight}px`;
        // Software rendering is synchronous, which makes the frame's time budget enforceable.
        const context = canvas.getContext('2d', { alpha: false, willReadFrequently: true });
        if (!context) throw new Error('This browser does not support canvas drawing.');
        context.setTransform(this.ratio, 0, 0, this.ratio, 0, 0);
        return context;
    }

    /**
     * Draws pending lines until the deadline `until`. Returns whether anything was drawn.
     * @param {number} until @param {boolean} isSeen whether to draw only visible tiles
     */
    work(until, isSeen) {
        let hasDrawn = false;
        let [now, took] = [performance.now(), 0];
        for (const strip of isSeen ? this.#wanted.slice(0, this.#seen) : this.#wanted) {
            for (const line of strip.todo) {
                // Assume that the next line takes as long as the previous one.
                if (hasDrawn && now + took > until) return true;
                this.#draw(strip, line);
                hasDrawn = true;
                const before = now;
                now = performance.now();
                took = now - before;
            }
            if (strip.isWhole || !strip.context) continue;
            strip.isWhole = true;
            this.#prepare();
            this.#put(strip, strip.context.canvas);
        }
        return hasDrawn;
    }

    /** @param {Strip} strip @param {number} line */
    #draw(strip, line) {
        const context = (strip.context ??= this.#spare.pop() ?? this.#canvas());
        const y = line * this.lineHeight;
        context.save();
        clip(context, 0, y, this.width, this.lineHeight);
        const left = strip.column * this.width;
        this.paint(context, strip.row * this.lines + line, left, this.width, y, this.perPixel);
        context.restore();
        strip.todo.delete(line);
    }

    /** @param {Strip} strip @param {HTMLCanvasElement} canvas */
    #put({ column, row }, canvas) {
        const layer = this.#layer;
        if (Number.isNaN(layer.anchor)) layer.anchor = column;
        canvas.style.left = `${(column - layer.anchor) * this.width}px`;
        canvas.style.top = `${row * this.lines * this.lineHeight}px`;
        layer.element.append(canvas);
    }

    /** Whether any required tile has lines left to draw. */
    get isBusy() {
        return this.#wanted.some(it => it.todo.size > 0);
    }
}
