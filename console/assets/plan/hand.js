// The hand: the legs that the user is moving, with their target positions, their effects and the resulting change.

import { DAY, MINUTE, isoDay } from '../board/time.js';
import { flightOf } from '../board/bar.js';
import { isMismatch, worst } from '../board/marks.js';
import { asShown, evaluate } from './draft.js';
import { shiftName } from './moments.js';
import { newId, newRotation, place } from './statements.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('../board/board.js').Line} Line */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./draft.js').Placed} Placed */
/** @typedef {import('./statements.js').Statement} Statement */
/** @typedef {import('./changes.js').Answer} Answer */
/** @typedef {import('./draft.js').Evaluation} Evaluation */
/**
 * Other statements for a change. `hint` offers them, given the number of further legs that they would assign.
 * @typedef {{ statements: Statement[], hint: (legs: number) => (Node|string)[] }} Alternative
 */
/**
 * A change to submit. `moves` are drawn as pending until it is saved, and `prelude` holds the first statements, which
 * create the rotations that the moves need. `expected` holds the violations shown while dragging, and `previewed` the
 * counts and the digest of a preview. `onOutdated` runs if the change is not saved because it no longer matches its preview.
 * `onCommitted` runs once the server has saved the change, and `onSaved` once the board shows it.
 * `onRefused` returns true if it has handled an error.
 * `reverts` is the journal entry that the change undoes or redoes. `actions` are offered after saving.
 * `subject` names the change in a dialog's progress, as in `the plan`.
 * `alternatives` are previewed if the change leaves legs unassigned.
 * `note` is stored before the planner's reason. With `shownFrom`, a preview opens at the first changed flights after that time.
 * `facts` replaces the server's description of the change.
 * `warning` must be visible before a dialog saves the change. `period` is a maintenance period for its preview to draw.
 * @typedef {{ title: string, statements: Statement[], moves: Placed[], prelude?: Statement[], expected?: string[],
 *    previewed?: import('./effects.js').Counts, onOutdated?: () => void, onCommitted?: (answer: Answer) => void, onSaved?: (answer: Answer) => void,
 *    onRefused?: (error: import('../board/fetch.js').ApiError) => boolean, reverts?: import('./journal.js').Entry, warning?: string,
 *    facts?: (effects: import('./effects.js').Effects, answer: Answer) => import('./effects.js').Effects['facts'],
 *    note?: string, shownFrom?: number,
 *    alternatives?: Alternative[], subject?: string, period?: import('../board/periods.js').Period|null, actions?: { name: string, run: (answer: Answer) => void }[] }} Change
 */
/**
 * How well the moved legs fit on a line.
 * @typedef {'fits'|'type'|'blocked'|import('./rules.js').Finding['kind']} Sign
 */

/**
 * Returns the rotation that a leg joins on a line: the one in progress at that time, or else the previous one. Returns
 * null if a new rotation is needed.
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
 * Returns whether two legs belong to the same flight and rotation.
 * @param {Leg} leg
 * @param {Leg} next
 */
const isThrough = (leg, next) => leg.carrier === next.carrier && leg.number === next.number
    && leg.suffix === next.suffix && leg.day === next.day && leg.rotation === next.rotation;

/**
 * Returns the legs together with the other legs of their through flights.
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
 * Returns the ids of the aircraft's rotations that follow the leg's rotation.
 * @param {Board} board
 * @param {Leg} leg
 */
export function laterRotations(board, leg) {
    const line = board.lineOf(leg);
    const own = line?.rotations.findIndex(it => it.id === leg.rotation) ?? -1;
    return line?.registration && own >= 0 ? line.rotations.slice(own + 1).map(it => it.id) : [];
}

export class Hand {
    /** The time shift in microseconds. */
    shift = 0;
    /**
     * The target line of the held leg.
     * @type {Line|null}
     */
    line = null;
    /** @type {Placed[]} */
    moves = [];
    /**
     * The ids of rotations to create, by line id.
     * @type {Map<string, string>}
     */
    #made = new Map();
    /**
     * The nearest legs before and after the moved ones, by the id of a line that has none nearby. Null while they load.
     * @type {Map<string, Leg[]|null>}
     */
    distant = new Map();

    /**
     * @param {Board} board
     * @param {readonly Leg[]} legs
     * @param {Leg} held the leg under the pointer
     */
    constructor(board, legs, held) {
        this.board = board;
        this.legs = legs;
        this.held = held;
        /** @type {Map<string, Line|null>} */
        this.from = new Map(legs.map(leg => [leg.id, leg.rotation === null ? null : board.lineOf(leg)]));
        this.aim(0, this.from.get(held.id) ?? null);
    }

    /** Whether any leg would change its time or rotation. */
    get isMoved() {
        return this.moves.some(({ leg, departure, rotation }) => departure !== leg.departure || rotation !== leg.rotation);
    }

    /** Updates the references to lines after the board has reloaded them. */
    renew() {
        for (const [id, line] of this.from) this.from.set(id, line && asShown(this.board, line));
        this.aim(this.shift, this.line && asShown(this.board, this.line));
    }

    /**
     * Sets the time shift and the target line.
     * @param {number} shift
     * @param {Line|null} line the target of the held leg, or null to unassign it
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
     * Evaluates the client-side rules for each affected line.
     * @returns {Map<Line, Evaluation>}
     */
    evaluate() {
        const lines = new Set(this.moves.flatMap(({ leg, line }) => [line, this.from.get(leg.id) ?? null]));
        return new Map([...lines].flatMap(line => (line ? [[line, evaluate(this.board, line, this.moves, undefined, this.distant.get(line.id) ?? [])]] : [])));
    }

    /**
     * Returns how well the legs would fit on a line at the current time shift.
     * @param {Line} line
     * @returns {Sign|null}
     */
    signOn(line) {
        if (new Set(this.from.values()).size > 1 || this.distant.get(line.id) === null) return null;
        const { conflict, appeared } = evaluate(this.board, line, this.#placed(this.shift, line), undefined, this.distant.get(line.id) ?? []);
        if (conflict) return 'blocked';
        const kind = /** @type {Sign|null} */ (worst(appeared.map(it => it.kind)));
        return kind ?? (this.legs.some(leg => isMismatch(leg, line.type)) ? 'type' : 'fits');
    }

    /** A short description of the move. */
    get title() {
        const [first] = this.moves;
        if (!first) return '';
        const what = this.legs.length === 1 ? flightOf(first.leg) : `${this.legs.length} legs`;
        const parts = [];
        if (this.shift) parts.push(`retimed ${shiftName(Math.round(this.shift / MINUTE))}`);
        if (this.moves.some(it => it.rotation !== it.leg.rotation)) {
            const names = new Set(this.moves.map(({ line }) => (line ? `assigned to ${nameOf(line)}` : 'unassigned')));
            parts.push(names.size === 1 ? [...names][0] : 'assigned to other aircraft');
        }
        return `${what} ${parts.join(', ') || 'unchanged'}`;
    }

    /**
     * The change to submit when the legs are dropped.
     * @returns {Change}
     */
    get change() {
        const moves = this.moves.filter(it => it.departure !== it.leg.departure || it.rotation !== it.leg.rotation);
        const made = [...this.#made].filter(([, id]) => moves.some(it => it.rotation === id));
        const prelude = made.flatMap(([, id]) => {
            const { leg: first, line } = moves.find(it => it.rotation === id) ?? {};
            // Use the same naming scheme as `chain_open_legs`.
            const name = first ? `${flightOf(first)} ${first.from} ${isoDay(first.day)}` : '';
            return newRotation(id, name, line?.registration ?? null);
        });
        return { title: this.title, statements: [...prelude, ...place(moves)], prelude, moves };
    }
}

/** @param {Line} line */
export const nameOf = line => line.registration ?? line.rotations[0]?.name ?? 'an unnamed rotation';
