// Draws the server's preview of a change as a scenario is drawn: the new state, compared with the current one.

import { drawComparison } from '../board/comparison.js';
import { AROUND } from '../board/store.js';
import { evaluateWithin } from './draft.js';
import { legOf } from './effects.js';
import { paintLine } from './paint.js';
import { counted } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./effects.js').LegState} LegState */
/** @typedef {import('../board/periods.js').Period} Period */
/**
 * One state of a leg. `row` is the id of its line, or null if it has none.
 * @typedef {import('./rules.js').Leg & { row: string|null }} RowLeg
 */

/** The space between the row headers and the first changed flight, in pixels. */
const FIRST_MARGIN = 24;

export class PreviewLayer {
    /** @type {{ before: RowLeg|null, after: RowLeg|null }[]} */
    legs = [];
    /** @type {Period|null} */
    #period = null;
    /** @type {object|null} */
    #owner = null;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        board.layer(context => this.#paint(context));
    }

    /**
     * Replaces the drawn change.
     * @param {object} owner
     * @param {import('./effects.js').ChangedLeg[]} changed
     * @param {Period|null} [period] an added or edited maintenance period
     */
    show(owner, changed, period = null) {
        const { layout, past, reading, rows } = this.board;
        this.#owner = owner;
        if (!changed.length && !this.legs.length && period === this.#period) return;
        this.#period = period;
        /** @param {LegState} state a rotation that loses its aircraft has no line yet */
        const rowOf = ({ aircraft, rotation }) =>
            aircraft[0]?.registration ??
            (rows.lineOf(rotation)?.registration ? null : rows.lineOf(rotation)?.id) ??
            null;
        /** @type {(id: string, state: LegState|null) => RowLeg|null} */
        const read = (id, state) =>
            state && { ...legOf(id, state), row: rowOf(state), ...(rowOf(state) ? {} : { rotation: null }) };
        this.legs = changed.map(({ id, before, after }) => ({ before: read(id, before), after: read(id, after) }));
        const ids = new Set(changed.map(it => it.id));
        const pooled = this.legs.flatMap(({ after }) => (after && !after.row ? [after] : []));
        layout.previewPool = ids.size
            ? legs => [...legs.filter(it => !ids.has(it.id)), ...pooled].sort((a, b) => a.departure - b.departure)
            : null;
        /** @type {(id: string, state: LegState|null) => import('./rules.js').Leg[]} */
        const withoutAircraft = (id, state) =>
            state && !state.aircraft.length && rowOf(state) ? [legOf(id, state)] : [];
        reading.unassigned.previewed = {
            removed: changed.flatMap(it => withoutAircraft(it.id, it.before)),
            added: changed.flatMap(it => withoutAircraft(it.id, it.after)),
        };
        past.yieldTo(
            ids.size || period
                ? [period?.registration, ...this.legs.map(it => it.after?.row)].flatMap(it => it ?? [])
                : null,
        );
        layout.arrangePool(true);
        this.board.moved();
        this.board.redraw();
    }

    /**
     * Removes the drawn change, unless another owner has replaced it.
     * @param {object} owner
     */
    hide(owner) {
        if (owner === this.#owner) this.show(owner, []);
    }

    /**
     * Explains which part of a change the board does not draw. Returns an empty string if it draws everything.
     * @param {import('./effects.js').Effects} effects
     */
    limitOf({ drawn, counts }) {
        const { airplanes, isFar, rows } = this.board;
        if (isFar && drawn.length) return 'The board draws no preview at this zoom level.';
        if (drawn.some(({ after }) => after?.rotation && !after.aircraft.length && !rows.lineOf(after.rotation))) {
            return 'New rotations without aircraft get their rows on the board after saving.';
        }
        if (drawn.some(({ after }) => after?.aircraft.some(it => !airplanes.has(it.registration)))) {
            return 'New aircraft get their rows on the board after saving.';
        }
        return drawn.length < counts.legs.total
            ? `The board shows the nearest ${counted(drawn.length, 'changed leg')}.`
            : '';
    }

    /** Scrolls to the nearest changed leg, unless one is in view. */
    reveal() {
        const { board } = this;
        const [from, to] = board.span;
        const legs = this.legs.flatMap(({ before, after }) => [after ?? [], before ?? []].flat());
        const inSpan = legs.filter(it => it.departure < to && it.arrival > from);
        const nearest = inSpan[0] ?? legs[0];
        if (!nearest || inSpan.some(it => this.#place(it))) return;
        board.goTo(null, nearest.departure);
        this.#revealRow(nearest);
    }

    /** Scrolls the first flight that changes its row to the left edge. A ferry flight can be days before all others. */
    revealFirst() {
        const { board } = this;
        const moved = this.legs.filter(it => it.before?.row !== it.after?.row);
        const legs = moved.flatMap(it => it.after ?? it.before ?? []).sort((a, b) => a.departure - b.departure);
        const first = legs.find(it => it.service !== 'P') ?? legs[0];
        if (!first || board.isFar) return this.reveal();

        board.scale.from = first.departure - FIRST_MARGIN * board.scale.perPixel;
        board.fold();
        board.moved();
        this.#revealRow(first);
    }

    /** @param {RowLeg} leg */
    #revealRow({ row }) {
        const line = this.board.lines.find(it => it.id === row);
        if (line && this.board.y(line) === null) this.board.goToLine(line.id);
    }

    /** @param {RowLeg} leg */
    #place(leg) {
        const line = this.board.lines.find(it => it.id === leg.row);
        return leg.row && !line ? null : this.board.layout.place(leg, line);
    }

    /** @param {CanvasRenderingContext2D} context */
    #paint(context) {
        const { board } = this;
        const period = this.#period;
        if (!(this.legs.length || period) || board.isFar) return;
        // The stored legs and their changes must cover the same range, or legs that are not neighbours would be joined.
        const [from, to] = [board.span[0] - AROUND, board.span[1] + AROUND];
        const near = this.legs.filter(it =>
            [it.before, it.after].some(leg => leg && leg.departure < to && leg.arrival > from),
        );
        const origins = board.lines
            .filter(line => board.y(line) !== null)
            .flatMap(line => {
                const there = near.filter(({ before, after }) => before?.row === line.id || after?.row === line.id);
                const moves = there.flatMap(({ before, after }) => {
                    const leg = after ?? before;
                    return leg ? [{ ...leg, leg, line: after?.row === line.id ? line : null }] : [];
                });
                const periods = [
                    ...line.periods.filter(it => it.id !== period?.id),
                    ...(period?.registration === line.id ? [period] : []),
                ];
                const isChanged =
                    moves.length > 0 || period?.registration === line.id || periods.length < line.periods.length;
                const changed = { ...line, periods };
                const drawn = isChanged
                    ? paintLine(context, board, changed, evaluateWithin(board, changed, moves, [from, to]))
                    : [];
                return there.flatMap(({ before: leg, after }) => {
                    const place = leg?.row === line.id && this.#place(leg);
                    if (
                        !place ||
                        (after?.row === leg.row && after.departure === leg.departure && after.arrival === leg.arrival)
                    )
                        return [];
                    const isCovered = drawn.some(it => it.departure < leg.arrival && it.arrival > leg.departure);
                    return [{ leg, place, target: after && this.#place(after), isCovered, isCancelled: !after }];
                });
            });
        drawComparison(
            context,
            board.sheet,
            origins,
            near.flatMap(({ before, after }) => {
                const place = after && this.#place(after);
                return place ? [{ place, isAdded: !before }] : [];
            }),
        );
    }
}
