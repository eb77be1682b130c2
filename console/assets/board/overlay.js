// Draws the overlay above the strips: the current-time marker, the selected legs and the selection rectangle.

import { clip, drawBar, outline } from './bar.js';
import { drawCorners } from './draw.js';
import { make } from './page.js';
import { look } from './theme.js';

/** @typedef {import('./board.js').Board} Board */

/** The minimum interval between timed updates of the current-time marker, in milliseconds. */
const NOW_EVERY = 20_000;

export class Overlay {
    /**
     * Two opposite corners of the selection rectangle.
     * @type {[number, number, number, number]|null}
     */
    frame = null;
    #timer = 0;
    now = make('div', { class: 'now' });

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        board.surface.append(this.now);
        for (const name of ['view', 'rest', 'lines', 'legs', 'findings']) board.addEventListener(name, () => this.#placeNow());
        board.layer(context => {
            const { axisHeight, width, height } = board.sheet;
            clip(context, board.headWidth, axisHeight, width, height);
            this.#drawPicked(context);
            this.#drawFrame(context);
        });
    }

    /** Positions the current-time marker. The next update waits until the marker would move by at least a pixel. */
    #placeNow() {
        const { board, now } = this;
        clearTimeout(this.#timer);
        const { axisHeight, planHeight, width } = board.sheet;
        const x = Math.round(board.x(Date.now() * 1000));
        now.hidden = x < board.headWidth || x > width || Boolean(board.remote.asOf) || !board.lines.length;
        if (now.hidden) return;
        this.#timer = setTimeout(() => this.#placeNow(), Math.max(NOW_EVERY, board.scale.perPixel / 1000));
        const above = Math.round(5 * look.em);
        now.style.transform = `translate(${x - 1}px, ${axisHeight - above}px)`;
        const height = `${planHeight + above}px`;
        if (now.style.height !== height) now.style.height = height;
    }

    /** @param {CanvasRenderingContext2D} context */
    #drawPicked(context) {
        const { board } = this;
        if (board.isFar) return;
        const { axisHeight, planHeight, width } = board.sheet;
        for (const id of board.picked) {
            const leg = board.hidden.has(id) ? undefined : board.leg(id);
            const place = leg && board.layout.place(leg);
            if (!leg || !place || place.x > width || place.x + place.width < board.headWidth) continue;
            // Keep bars from crossing the boundary between the lines and the lanes of unassigned legs.
            if (leg.rotation !== null && place.y > axisHeight + planHeight - 2) continue;
            const height = leg.rotation === null ? place.height : Math.min(place.height, axisHeight + planHeight - place.y);
            drawBar(context, leg, place.x, place.y, place.width, height, { isPicked: true });
            drawCorners(context, leg, board.lineOf(leg)?.type, place.x, place.y, place.width, look);
        }
    }

    /** @param {CanvasRenderingContext2D} context */
    #drawFrame(context) {
        if (!this.frame) return;
        const [x, y, toX, toY] = this.frame;
        const [left, top] = [Math.min(x, toX) + 0.5, Math.min(y, toY) + 0.5];
        outline(context, look.theme.focus, left, top, Math.abs(toX - x), Math.abs(toY - y), true);
    }
}
