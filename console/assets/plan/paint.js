// Draws the draft state of lines over the board with the board's own drawing code, and a fit indicator in each row
// header.

import { clip, drawBar, font } from '../board/bar.js';
import { drawGround, drawLegs, rowOf } from '../board/draw.js';
import { trackOf, tracksOn } from '../board/lines.js';
import { drawMark } from '../board/marks.js';
import { look } from '../board/theme.js';
import { evaluate, moved } from './draft.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('../board/store.js').Violation} Violation */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */
/** @typedef {import('./hand.js').Sign} Sign */
/** @typedef {import('./draft.js').Placed} Placed */

/** @type {ReadonlySet<string>} */
const NOTHING = new Set();

/**
 * Converts findings to the violations that the board draws, keyed by their first leg.
 * @param {readonly Finding[]} findings
 * @param {readonly Leg[]} legs
 */
function asDrawn(findings, legs) {
    const byId = new Map(legs.map(leg => [leg.id, leg]));
    /** @type {Map<string, Violation[]>} */
    const drawn = new Map();
    for (const it of findings) {
        // Overlapping legs have no ground time to show.
        if (it.stood !== null && it.stood < 0) continue;
        const ends = `${byId.get(it.leg)?.to} ${byId.get(it.other ?? '')?.from}`;
        const [stood, needed] = [it.stood && Math.round(it.stood), it.needed && Math.round(it.needed)];
        const violation = { ...it, stood, needed, detail: it.kind === 'continuity' ? ends : null };
        drawn.set(it.leg, [...drawn.get(it.leg) ?? [], violation]);
    }
    return drawn;
}

/**
 * Clips drawing to the lines, excluding the row headers, the axis and the pool.
 * @param {CanvasRenderingContext2D} context
 * @param {Board} board
 */
export function clipToLines(context, { headWidth, sheet }) {
    clip(context, headWidth, sheet.axisHeight, sheet.planWidth, sheet.planHeight);
}

/**
 * Draws an evaluated line, and returns its legs in view.
 * @param {CanvasRenderingContext2D} context
 * @param {Board} board
 * @param {Line} line
 * @param {import('./draft.js').Evaluation} evaluation
 */
export function paintLine(context, board, line, { legs, findings }) {
    const y = board.y(line);
    if (y === null) return [];
    const [from, to] = board.span;
    const after = asDrawn(findings, legs);
    const height = board.lineHeight;
    const part = { left: board.scale.left, width: board.sheet.planWidth, perPixel: board.scale.perPixel };
    const exact = { ...look, hour: board.scale.hour };
    const shown = legs.filter(leg => leg.departure < to && leg.arrival > from);
    context.save();
    clipToLines(context, board);
    context.translate(board.headWidth, 0);
    drawGround(context, part, y, height, exact);
    const content = { legs: shown, ...tracksOn(line, legs), after: (/** @type {Leg} */ leg) => after.get(leg.id) ?? [], hidden: NOTHING };
    drawLegs(context, part, content, y, height, exact);
    const now = Date.now() * 1000;
    if (now > from && now < to) {
        context.fillStyle = look.theme.now;
        context.fillRect(Math.round(board.scale.x(now)) - 0.75, y, 1.5, height);
    }
    context.restore();
    return shown;
}

export class Painter {
    /**
     * How well the moved legs would fit on each line.
     * @type {ReadonlyMap<Line, Sign>}
     */
    signs = new Map();

    /**
     * @param {Board} board
     * @param {import('./draft.js').Draft} draft
     */
    constructor(board, draft) {
        this.board = board;
        this.draft = draft;
        board.layer(context => this.#paint(context));
    }

    /** @param {CanvasRenderingContext2D} context */
    #paint(context) {
        const { moves, lines } = this.draft;
        if (moves.length) {
            context.save();
            clipToLines(context, this.board);
            for (const line of lines) this.#line(context, line, moves);
            context.restore();
            this.#pool(context, moves);
        }
        for (const [line, sign] of this.signs) this.#sign(context, line, sign);
    }

    /**
     * @param {CanvasRenderingContext2D} context
     * @param {Line} line
     * @param {readonly Placed[]} moves
     */
    #line(context, line, moves) {
        const { board } = this;
        const y = board.y(line);
        if (y === null) return;
        const there = moves.filter(it => it.line?.id === line.id || (it.leg.rotation !== null && board.lineOf(it.leg) === line));
        const shown = paintLine(context, board, line, evaluate(board, line, there, board.span));
        const exact = { ...look, hour: board.scale.hour };
        /**
         * @param {Leg} leg
         * @param {import('../board/bar.js').BarState} state
         */
        const bar = (leg, state) => {
            const row = rowOf(board.lineHeight, exact, trackOf(line, leg));
            drawBar(context, leg, board.x(leg.departure), y + row.top,
                (leg.arrival - leg.departure) / board.scale.perPixel, row.bar, { look: exact, ...state });
        };
        for (const leg of shown) if (board.picked.has(leg.id)) bar(leg, { isPicked: true });
        for (const move of there) {
            if (move.line?.id === line.id) bar(moved(move), this.#stateOf(move.leg));
            else if (this.draft.stateOf(move.leg.id) === 'held') bar(move.leg, { isEmpty: true });
        }
    }

    /**
     * @param {Leg} leg
     * @returns {import('../board/bar.js').BarState}
     */
    #stateOf({ id }) {
        const state = this.draft.stateOf(id);
        return { isPicked: state === 'held' || this.board.picked.has(id), isPending: state === 'pending' };
    }

    /**
     * Draws the legs that are leaving or entering the pool of unassigned legs.
     * @param {CanvasRenderingContext2D} context
     * @param {readonly Placed[]} moves
     */
    #pool(context, moves) {
        const { board } = this;
        const { sheet } = board;
        context.save();
        clip(context, board.headWidth, sheet.height - sheet.poolHeight, sheet.planWidth, sheet.poolHeight);
        for (const move of moves) {
            const place = move.leg.rotation === null ? board.layout.place(move.leg) : null;
            if (place) {
                context.fillStyle = look.theme.ground;
                context.fillRect(place.x, place.y, place.width, place.height);
                drawBar(context, move.leg, place.x, place.y, place.width, place.height, { isEmpty: true });
            }
            if (move.line) continue;
            const leg = moved(move);
            const y = place?.y ?? sheet.height - sheet.poolHeight + 2;
            drawBar(context, leg, board.x(leg.departure), y, (leg.arrival - leg.departure) / board.scale.perPixel,
                sheet.laneHeight - 5, this.#stateOf(leg));
        }
        context.restore();
    }

    /**
     * @param {CanvasRenderingContext2D} context
     * @param {Line} line
     * @param {Sign} sign
     */
    #sign(context, line, sign) {
        const { board } = this;
        const top = board.y(line);
        if (top === null) return;
        const { theme, em } = look;
        const size = 18 * em;
        const [x, y] = [board.headWidth - size / 2 - 3, top + Math.min(board.lineHeight / 2, size / 2 + 2)];
        context.save();
        clip(context, 0, board.sheet.axisHeight, board.headWidth, board.sheet.planHeight);
        context.fillStyle = theme.ground;
        context.fillRect(board.headWidth - 48 * em, top + 1, 48 * em - 2, board.lineHeight / 2 + 2);
        context.lineWidth = 2 * em;
        context.lineCap = 'round';
        context.beginPath();
        const half = size / 4;
        if (sign === 'fits') {
            context.strokeStyle = theme.focus;
            context.moveTo(x - half, y);
            context.lineTo(x - half / 3, y + half * 0.8);
            context.lineTo(x + half * 1.2, y - half);
            context.stroke();
        } else if (sign === 'blocked') {
            context.strokeStyle = theme.now;
            context.moveTo(x - half, y - half);
            context.lineTo(x + half, y + half);
            context.moveTo(x + half, y - half);
            context.lineTo(x - half, y + half);
            context.stroke();
        } else if (sign === 'type') {
            context.font = font(look, false, 10.5);
            context.fillStyle = theme.quiet;
            context.textAlign = 'right';
            context.textBaseline = 'middle';
            context.fillText(`✓ ${line.type}`, board.headWidth - 5, y);
        } else drawMark(context, sign, x, y, size / 2, look);
        context.restore();
    }
}
