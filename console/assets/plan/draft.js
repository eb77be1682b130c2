// The draft state of lines, including legs that are being moved or saved.

import { airportMinimum } from '../board/lines.js';
import { periodsIn } from '../board/periods.js';
import { AROUND } from '../board/store.js';
import { difference, firstOverlap, violationsOf } from './rules.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./rules.js').Finding} Finding */
/**
 * A move with its target line, which is null for the pool of unassigned legs.
 * @typedef {import('./statements.js').Move & { line: Line|null }} Placed
 */
/**
 * A line's legs and violations after some moves. `conflict` holds two legs that overlap within one rotation, which the
 * database rejects.
 * @typedef {{ legs: Leg[], findings: Finding[], appeared: Finding[], ended: Finding[], conflict: [Leg, Leg]|null }} Evaluation
 */

/**
 * The stage of a move: being positioned by the user, submitted, or saved but not yet reloaded.
 * @typedef {'held'|'pending'|'stored'} State
 */

/**
 * Returns a copy of the leg with the move applied.
 * @param {Placed} move
 * @returns {Leg}
 */
export const moved = ({ leg, departure, arrival, rotation }) => ({ ...leg, departure, arrival, rotation });

/**
 * Returns the minimum ground times that apply on a line.
 * @param {Board} board
 * @param {Line} line
 * @returns {import('./rules.js').Minimums}
 */
export const minimumsOf = (board, line) => ({
    airport: (to, type = '') => airportMinimum(board.schedule, { to, type }),
    airplane: line.registration === null ? null : board.airplanes.get(line.registration)?.minutes ?? 0,
});

/**
 * Groups a line's legs by rotation.
 * @param {Line} line
 * @param {readonly Leg[]} legs
 * @param {import('../board/periods.js').Period[]} periods
 * @returns {import('./rules.js').Chain}
 */
function chainOf(line, legs, periods) {
    const rotations = Map.groupBy(legs, leg => leg.rotation ?? '');
    return { registration: line.registration, rotations: [...rotations].map(([id, legs]) => ({ id, legs })), periods };
}

/**
 * Evaluates the client-side rules for a line with the moves applied.
 * @param {Board} board
 * @param {Line} line
 * @param {readonly Placed[]} moves all moves, including those that do not affect this line
 * @param {[number, number]} [span] an additional time range to evaluate
 * @param {readonly Leg[]} [distant] the line's nearest legs outside the evaluated range
 * @returns {Evaluation}
 */
export function evaluate(board, line, moves, span, distant = []) {
    let [from, to] = span ?? [Infinity, -Infinity];
    for (const { leg, departure, arrival } of moves) {
        from = Math.min(from, leg.departure - AROUND, departure - AROUND);
        to = Math.max(to, leg.arrival + AROUND, arrival + AROUND);
    }
    return evaluateWithin(board, line, moves, [from, to], distant);
}

/**
 * Like `evaluate`, but ignores all legs outside a time range, except `distant`.
 * @param {Board} board
 * @param {Line} line
 * @param {readonly Placed[]} moves at least those that begin or end in the range
 * @param {[number, number]} range
 * @param {readonly Leg[]} [distant]
 * @returns {Evaluation}
 */
export function evaluateWithin(board, line, moves, [from, to], distant = []) {
    const near = board.legsOf(line, from, to);
    const before = [...near, ...distant.filter(leg => !near.some(it => it.id === leg.id))].sort((a, b) => a.departure - b.departure);
    const gone = new Set(moves.map(it => it.leg.id));
    const come = moves.filter(it => it.line?.id === line.id && it.departure < to && it.arrival > from).map(moved);
    const legs = [...before.filter(leg => !gone.has(leg.id)), ...come].sort((a, b) => a.departure - b.departure);
    const minimums = minimumsOf(board, line);
    const periods = periodsIn(line, from, to);
    const findings = violationsOf(chainOf(line, legs, periods), minimums);
    const changes = difference(violationsOf(chainOf(line, before, periods), minimums), findings);
    return { legs, findings, ...changes, conflict: conflictOf(legs, new Set(come.map(leg => leg.rotation))) };
}

/**
 * Returns two legs that overlap within one of the rotations, or null.
 * @param {readonly Leg[]} legs
 * @param {ReadonlySet<string|null>} rotations
 * @returns {[Leg, Leg]|null}
 */
function conflictOf(legs, rotations) {
    for (const rotation of rotations) {
        const found = firstOverlap(legs.filter(leg => leg.rotation === rotation));
        if (found) return /** @type {[Leg, Leg]} */ (found);
    }
    return null;
}

/**
 * Returns the board's current object for a line. Every reload creates new line objects.
 * @param {Board} board
 * @param {Line} line
 */
export const asShown = (board, line) => board.lines.find(it => it.id === line.id) ?? line;

/** The moves that the board's cached data does not reflect yet. */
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

    /** Whether all saved moves have been reloaded. */
    get isRead() {
        return [...this.#moves.values()].every(it => it.state !== 'stored');
    }

    /**
     * Runs a callback once all saved moves have been reloaded.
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
     * The lines that the moves affect.
     * @returns {Set<Line>}
     */
    get lines() {
        const lines = this.moves.flatMap(({ leg, line }) => [line, leg.rotation === null ? null : this.board.lineOf(leg)]);
        return new Set(lines.flatMap(line => (line ? asShown(this.board, line) : [])));
    }
}
