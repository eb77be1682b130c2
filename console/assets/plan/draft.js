// Lines as they would be, with legs that are in the hand or on their way to the database.

import { AROUND } from '../board/store.js';
import { difference, firstOverlap, violationsOf } from './rules.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */
/** A leg as it was seen, and where it is to be; the line is null for the open pool.
 *  @typedef {import('./statements.js').Move & { line: Line|null }} Placed */
/** What would be on a line, and what that would change. Legs that overlap in one rotation are refused.
 *  @typedef {{ legs: Leg[], findings: Finding[], appeared: Finding[], ended: Finding[], clash: [Leg, Leg]|null }} Judged */

/** Whether legs are in the hand, on their way to the database, or stored and not read again yet.
 *  @typedef {'held'|'pending'|'stored'} State */

/**
 * The leg of a move as it would be.
 * @param {Placed} move
 * @returns {Leg}
 */
export const moved = ({ leg, departure, arrival, rotation }) => ({ ...leg, departure, arrival, rotation });

/**
 * The minimums that count on a line.
 * @param {Board} board
 * @param {Line} line
 * @returns {import('./rules.js').Minimums}
 */
const minimumsOf = (board, line) => ({
    airport: code => board.airports.get(code)?.minutes ?? 0,
    airplane: line.registration === null ? null : board.airplanes.get(line.registration)?.minutes ?? 0,
});

/**
 * Legs by their rotations.
 * @param {Line} line
 * @param {readonly Leg[]} legs
 * @returns {import('./rules.js').Chain}
 */
function chainOf(line, legs) {
    /** @type {Map<string, Leg[]>} */
    const rotations = new Map();
    for (const leg of legs) {
        const there = rotations.get(leg.rotation ?? '');
        if (there) there.push(leg);
        else rotations.set(leg.rotation ?? '', [leg]);
    }
    return { registration: line.registration, rotations: [...rotations].map(([id, legs]) => ({ id, legs })) };
}

/**
 * Judges a line by the browser's rules.
 * @param {Board} board
 * @param {Line} line
 * @param {readonly Placed[]} moves all that there are; those from other lines to other lines do not matter
 * @param {[number, number]} [span] what else is of interest
 * @returns {Judged}
 */
export function judge(board, line, moves, span) {
    let [from, to] = span ?? [Infinity, -Infinity];
    for (const { leg, departure, arrival } of moves) {
        from = Math.min(from, leg.departure - AROUND, departure - AROUND);
        to = Math.max(to, leg.arrival + AROUND, arrival + AROUND);
    }
    const before = board.legsOf(line, from, to);
    const gone = new Set(moves.map(it => it.leg.id));
    const come = moves.filter(it => it.line?.id === line.id).map(moved);
    const legs = [...before.filter(leg => !gone.has(leg.id)), ...come].sort((a, b) => a.departure - b.departure);
    const minimums = minimumsOf(board, line);
    const findings = violationsOf(chainOf(line, legs), minimums);
    const changes = difference(violationsOf(chainOf(line, before), minimums), findings);
    return { legs, findings, ...changes, clash: clashOf(legs, new Set(come.map(leg => leg.rotation))) };
}

/**
 * Two legs of a rotation that would be in each other's way.
 * @param {readonly Leg[]} legs
 * @param {ReadonlySet<string|null>} rotations
 * @returns {[Leg, Leg]|null}
 */
function clashOf(legs, rotations) {
    for (const rotation of rotations) {
        const found = firstOverlap(legs.filter(leg => leg.rotation === rotation));
        if (found) return /** @type {[Leg, Leg]} */ (found);
    }
    return null;
}

/**
 * A line as the board has it now: whenever lines are read again, they are other objects.
 * @param {Board} board
 * @param {Line} line
 */
export const asShown = (board, line) => board.lines.find(it => it.id === line.id) ?? line;

/** Legs that are not where the board has them. */
export class Draft {
    /** @type {Map<string, { move: Placed, state: State }>} */
    #moves = new Map();
    /** @type {(() => void)[]} */
    #waiting = [];

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    /**
     * @param {readonly Placed[]} moves
     * @param {State} state
     */
    put(moves, state) {
        for (const move of moves) this.#moves.set(move.leg.id, { move, state });
        this.board.redraw();
    }

    /** @param {readonly Placed[]} moves */
    drop(moves) {
        for (const { leg } of moves) this.#moves.delete(leg.id);
        this.board.redraw();
        if (this.isRead) for (const done of this.#waiting.splice(0)) done();
    }

    /** Whether all that was stored has been read again. */
    get isRead() {
        return [...this.#moves.values()].every(it => it.state !== 'stored');
    }

    /**
     * Does something once all that was stored has been read again.
     * @param {() => void} run
     */
    whenRead(run) {
        if (this.isRead) run();
        else this.#waiting.push(run);
    }

    /** @param {string} id */
    stateOf(id) {
        return this.#moves.get(id)?.state ?? null;
    }

    get moves() {
        return [...this.#moves.values()].map(it => it.move);
    }

    /**
     * The lines that are not as the board has them.
     * @returns {Set<Line>}
     */
    get lines() {
        const lines = this.moves.flatMap(({ leg, line }) => [line, leg.rotation === null ? null : this.board.lineOf(leg)]);
        return new Set(lines.flatMap(line => (line ? asShown(this.board, line) : [])));
    }
}
