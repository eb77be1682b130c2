// Legs in the hand: where they would be, what that would bring, and the change that it is.

import { DAY, MINUTE, isoDay } from '../board/time.js';
import { flightOf } from '../board/bar.js';
import { asShown, judge } from './draft.js';
import { shiftName } from './moments.js';
import { newId, newRotation, place } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./draft.js').Placed} Placed */
/** @typedef {import('./draft.js').Judged} Judged */
/** What is sent to the database. Violations of `rotations` are told, and shared designators of `legs`; `kinds` are other
 *  things that it changes, as `/api/live` names them; `expected` are the violations that the
 *  planner was told of, and `actions` are offered once it is stored.
 *  @typedef {{ title: string, statements: import('./statements.js').Statement[], rotations: string[], legs?: string[],
 *    moves: Placed[], kinds?: string[], note?: string, expected?: string[],
 *    actions?: { name: string, run: () => void }[] }} Change */
/** How legs would do on a line.
 *  @typedef {'fits'|'type'|'blocked'|import('./rules.js').Finding['kind']} Sign */

/**
 * The rotation that a leg joins on a line: the one that is flown at its time, else the one before it. Without one, it needs
 * a new rotation.
 * @param {Line} line
 * @param {number} time
 */
export function rotationFor(line, time) {
    const begun = line.rotations.filter(it => it.first === null || it.first <= time);
    const flown = begun.find(it => it.first !== null && it.last !== null && it.last > time);
    return flown ?? begun.reduce((/** @type {typeof begun[0]|null} */ best, it) =>
        ((it.last ?? -Infinity) >= (best?.last ?? -Infinity) ? it : best), null);
}

/**
 * Whether a leg goes on as another under the same number.
 * @param {Leg} leg
 * @param {Leg} next
 */
const isThrough = (leg, next) => leg.carrier === next.carrier && leg.number === next.number
    && leg.suffix === next.suffix && leg.day === next.day && leg.rotation === next.rotation;

/**
 * Legs with those that are one flight with them.
 * @param {Board} board
 * @param {readonly Leg[]} legs
 */
export function wholeFlights(board, legs) {
    const all = new Map(legs.map(leg => [leg.id, leg]));
    for (const leg of legs) {
        if (leg.rotation === null) continue;
        const around = board.legsOf(board.lineOf(leg), leg.departure - 2 * DAY, leg.arrival + 2 * DAY);
        for (const other of around) if (isThrough(leg, other)) all.set(other.id, other);
    }
    return [...all.values()].sort((a, b) => a.departure - b.departure);
}

/**
 * The rotations whose violations moves may change: their own, and those that an airplane flies before and after.
 * @param {Board} board
 * @param {readonly Placed[]} moves
 */
export function rotationsAround(board, moves) {
    const rotations = new Set(moves.flatMap(it => [it.leg.rotation, it.rotation]).flatMap(it => it ?? []));
    for (const { leg, line } of moves) {
        for (const there of [line, leg.rotation === null ? null : board.lineOf(leg)]) {
            there?.rotations.forEach((it, at) => {
                const isNext = [at - 1, at + 1].some(next => rotations.has(there.rotations[next]?.id ?? ''));
                if (isNext) rotations.add(it.id);
            });
        }
    }
    return [...rotations];
}

export class Hand {
    /** By how much time they move. */
    shift = 0;
    /** The line of the held leg.
     * @type {Line|null} */
    line = null;
    /** @type {Placed[]} */
    moves = [];
    /**
     * New rotations by the id of the line that they are for.
     * @type {Map<string, string>}
     */
    #made = new Map();

    /**
     * @param {Board} board
     * @param {readonly Leg[]} legs
     * @param {Leg} held the one that the pointer has
     */
    constructor(board, legs, held) {
        this.board = board;
        this.legs = legs;
        this.held = held;
        /** @type {Map<string, Line|null>} */
        this.from = new Map(legs.map(leg => [leg.id, leg.rotation === null ? null : board.lineOf(leg)]));
        this.aim(0, this.from.get(held.id) ?? null);
    }

    /** Whether anything would be otherwise. */
    get isMoved() {
        return this.moves.some(({ leg, departure, rotation }) => departure !== leg.departure || rotation !== leg.rotation);
    }

    /** Goes by the lines that the board has now. */
    renew() {
        for (const [id, line] of this.from) this.from.set(id, line && asShown(this.board, line));
        this.aim(this.shift, this.line && asShown(this.board, this.line));
    }

    /**
     * Puts them elsewhere.
     * @param {number} shift
     * @param {Line|null} line of the held leg; null for the open pool
     */
    aim(shift, line) {
        this.shift = shift;
        this.line = line;
        this.moves = this.#placed(shift, line);
    }

    /**
     * @param {number} shift
     * @param {Line|null} line
     * @returns {Placed[]}
     */
    #placed(shift, line) {
        const { lines } = this.board;
        const own = this.from.get(this.held.id) ?? null;
        const isOneLine = new Set(this.from.values()).size === 1;
        const steps = own && line ? lines.indexOf(line) - lines.indexOf(own) : 0;
        return this.legs.map(leg => {
            const [departure, arrival] = [leg.departure + shift, leg.arrival + shift];
            const from = this.from.get(leg.id) ?? null;
            const to = !line || isOneLine || !from || !own ? line : lines[lines.indexOf(from) + steps] ?? from;
            const rotation = to === from ? leg.rotation : to && this.#rotation(to, departure);
            return { leg, departure, arrival, rotation, line: to };
        });
    }

    /**
     * @param {Line} line
     * @param {number} time
     */
    #rotation(line, time) {
        const there = rotationFor(line, time);
        if (there) return there.id;
        const made = this.#made.get(line.id) ?? newId();
        this.#made.set(line.id, made);
        return made;
    }

    /**
     * What the browser's rules say, by line.
     * @returns {Map<Line, Judged>}
     */
    judge() {
        const lines = new Set(this.moves.flatMap(({ leg, line }) => [line, this.from.get(leg.id) ?? null]));
        return new Map([...lines].flatMap(line => (line ? [[line, judge(this.board, line, this.moves)]] : [])));
    }

    /**
     * How these legs would do on a line, at the time that they have now.
     * @param {Line} line
     * @returns {Sign|null}
     */
    signOn(line) {
        if (new Set(this.from.values()).size > 1) return null;
        const { clash, appeared } = judge(this.board, line, this.#placed(this.shift, line));
        if (clash) return 'blocked';
        for (const kind of /** @type {const} */ (['continuity', 'airplane', 'ground_time'])) {
            if (appeared.some(it => it.kind === kind)) return kind;
        }
        return this.legs.some(leg => leg.type && line.type && leg.type !== line.type) ? 'type' : 'fits';
    }

    /** What is done, in words. */
    get title() {
        const [first] = this.moves;
        if (!first) return '';
        const what = this.legs.length === 1 ? flightOf(first.leg) : `${this.legs.length} legs`;
        const parts = [];
        if (this.shift) parts.push(shiftName(Math.round(this.shift / MINUTE)));
        if (this.moves.some(it => it.rotation !== it.leg.rotation)) {
            const names = new Set(this.moves.map(({ line }) => (line ? nameOf(line) : 'the open legs')));
            parts.push(names.size === 1 ? `to ${[...names][0]}` : 'to other lines');
        }
        return `${what} ${parts.join(', ') || 'as before'}`;
    }

    /**
     * The change that a drop is.
     * @returns {Change}
     */
    get change() {
        const moves = this.moves.filter(it => it.departure !== it.leg.departure || it.rotation !== it.leg.rotation);
        const made = [...this.#made].filter(([, id]) => moves.some(it => it.rotation === id));
        const isOpen = moves.some(it => it.leg.rotation === null || it.rotation === null);
        const statements = made.flatMap(([, id]) => {
            const { leg: first, line } = moves.find(it => it.rotation === id) ?? {};
            // As `chain_open_legs` names them.
            const name = first ? `${flightOf(first)} ${first.from} ${isoDay(first.day)}` : '';
            return newRotation(id, name, line?.registration ?? null);
        });
        return {
            title: this.title, statements: [...statements, ...place(moves)], rotations: rotationsAround(this.board, moves),
            moves, kinds: [...made.length ? ['airplanes'] : [], ...isOpen ? ['open'] : []],
        };
    }
}

/** @param {Line} line */
export const nameOf = line => line.registration ?? line.rotations[0]?.name ?? 'a rotation without a name';
