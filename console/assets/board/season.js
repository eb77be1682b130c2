// The season overview above the time axis. It shows all violations, and dragging in it scrolls the board.

import { fillBox, font, setText, widthOf } from './bar.js';
import { COLOURS, KINDS, drawMark } from './marks.js';
import { make } from './page.js';
import { look } from './theme.js';
import { DAY, dayOf, monthName, monthOf } from './time.js';

/** @typedef {import('./board.js').Board} Board */

export class Season {
    #isWaiting = false;
    /** Cached because reading the width from the DOM would force a layout in every frame. */
    #width = 1;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        const { season } = board.parts;
        this.canvas = make('canvas');
        this.window = make('div', { class: 'window' });
        season.append(this.canvas, this.window);
        season.title = 'Season overview with violations. Drag to go to another day.';
        season.addEventListener('pointerdown', event => {
            if (event.button !== 0) return;
            event.preventDefault();
            season.setPointerCapture(event.pointerId);
            this.#go(event);
        });
        season.addEventListener('pointermove', event => {
            if (season.hasPointerCapture(event.pointerId)) this.#go(event);
        });
        season.addEventListener('wheel', event => {
            event.preventDefault();
            board.scale.scroll((event.deltaY + event.deltaX) * this.#perPixel / board.scale.perPixel / 8);
            board.moved();
        }, { passive: false });
        for (const name of ['lines', 'findings']) board.addEventListener(name, () => this.#outdate());
        new ResizeObserver(() => this.#outdate()).observe(season);
        board.addEventListener('view', () => this.#place());
    }

    get #perPixel() {
        const [first, last] = this.board.season;
        return (last - first) / this.#width;
    }

    /** @param {PointerEvent} event */
    #go(event) {
        const { board } = this;
        const [first] = board.season;
        const [from, to] = board.span;
        const x = event.clientX - board.parts.season.getBoundingClientRect().left;
        board.scale.from = first + x * this.#perPixel - (to - from) / 2;
        board.moved();
    }

    #outdate() {
        if (this.#isWaiting) return;
        this.#isWaiting = true;
        requestAnimationFrame(() => this.draw());
    }

    /** Positions the indicator of the visible range. */
    #place() {
        const [first] = this.board.season;
        const [from, to] = this.board.span;
        const perPixel = this.#perPixel;
        const width = Math.max(5, (to - from) / perPixel);
        this.window.style.width = `${width}px`;
        this.window.style.transform = `translateX(${(from + to) / 2 / perPixel - first / perPixel - width / 2}px)`;
    }

    draw() {
        this.#isWaiting = false;
        const { board, canvas } = this;
        const { season } = board.parts;
        season.hidden = !board.hasLegs;
        if (season.hidden) return;
        const [width, height, ratio] = [season.clientWidth, season.clientHeight, devicePixelRatio || 1];
        this.#width = Math.max(1, width);
        [canvas.width, canvas.height] = [Math.round(width * ratio), Math.round(height * ratio)];
        const context = canvas.getContext('2d', { alpha: false });
        if (!context) return;
        context.scale(ratio, ratio);
        fillBox(context, look.theme.weekend, 0, 0, width, height);
        const months = Math.round(13 * look.em);
        this.#drawMonths(context, months, height);
        this.#drawFindings(context, width, months, height);
        this.#place();
    }

    /** @param {CanvasRenderingContext2D} context @param {number} height of the names @param {number} bottom */
    #drawMonths(context, height, bottom) {
        const [first, last] = this.board.season;
        const perPixel = this.#perPixel;
        setText(context, font(look, false, 10), look.theme.quiet);
        for (let day = dayOf(first); day * DAY < last;) {
            const [, next] = monthOf(day);
            const x = Math.round((Math.max(day * DAY, first) - first) / perPixel);
            const end = (next * DAY - first) / perPixel;
            if (x > 0) fillBox(context, look.theme.day, x, 0, 1, bottom);
            const name = [monthName(day), monthName(day).slice(0, 3)].find(it => widthOf(it, context.font) < end - x - 6);
            context.fillStyle = look.theme.quiet;
            if (name) context.fillText(name, x + 4, height / 2 + 0.5);
            day = next;
        }
    }

    /**
     * Draws the violation markers, with one row for each colour that occurs.
     * @param {CanvasRenderingContext2D} context @param {number} width @param {number} top @param {number} height
     */
    #drawFindings(context, width, top, height) {
        const { findings, season: [first] } = this.board;
        const perPixel = this.#perPixel;
        const there = new Set(findings.all.map(it => KINDS[it.kind].colour));
        const rows = COLOURS.filter(colour => there.has(colour));
        const row = (height - top - 2) / Math.max(2, rows.length);
        const size = Math.min(7 * look.em, row - 1);
        for (const [index, colour] of rows.entries()) {
            let free = -Infinity;
            for (const { time, kind } of findings.all) {
                if (KINDS[kind].colour !== colour) continue;
                const x = (time - first) / perPixel;
                if (x < free || x > width) continue;
                drawMark(context, kind, Math.max(size / 2, x), top + row * (index + 0.5), size, look);
                free = x + size + 1;
            }
        }
    }
}
