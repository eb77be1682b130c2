// Determines which lines are shown and in which order. The order is stable until the user sorts again.

import { allLines, fliesIn, sortLines } from './lines.js';
import { periodsIn } from './periods.js';

/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./lines.js').Schedule} Schedule */
/**
 * @typedef {{ line: Line|null, title: string, note: string, isFold: boolean }} Row
 *    A line, the title of an aircraft type group, or the expander for lines without legs in view.
 * @typedef {{ sorting: import('./lines.js').Sorting, isGrouped: boolean, isFiltered: boolean }} Order
 */

/** @param {Line} line @param {number} from @param {number} to */
const isUsedIn = (line, from, to) => fliesIn(line, from, to) || periodsIn(line, from, to).length > 0;

/** @param {Line} line */
const groupOf = line => (line.registration ? line.type ?? 'No type' : 'No aircraft');

/**
 * Formats a number of aircraft, or of rows if some of them have no aircraft.
 * @param {number} count @param {boolean} areAircraft
 */
export const counted = (count, areAircraft) => `${count.toLocaleString('en')} ${areAircraft ? 'aircraft' : count === 1 ? 'row' : 'rows'}`;

export class Rows {
    /**
     * All lines that match the filter, in display order.
     * @type {Line[]}
     */
    #all = [];
    /** @type {Row[]} */
    rows = [];
    /**
     * The lines in `rows`, without group titles and the expander row.
     * @type {Line[]}
     */
    lines = [];
    /** @type {Map<string, number>} */
    #rowOf = new Map();
    /** @type {Map<string, Line>} */
    #lineOf = new Map();
    #folded = '';
    /** Whether lines without legs in view are shown as well. */
    isOpen = false;
    /**
     * If set, only the lines of these rotations are shown.
     * @type {ReadonlySet<string>|null}
     */
    only = null;
    /**
     * The ids of the lines that a comparison draws on, which are never hidden.
     * @type {ReadonlySet<string>}
     */
    kept = new Set();

    /** The number of lines that match the filter, including collapsed ones. */
    get count() {
        return this.#all.length;
    }

    /**
     * Rebuilds the rows from a new schedule.
     * @param {Schedule} schedule @param {Order} order @param {[number, number]} span in view
     * @param {boolean} isSorted whether existing lines may be reordered
     */
    take(schedule, order, span, isSorted) {
        const places = new Map(this.#all.map((line, place) => [line.id, place]));
        let lines = allLines(schedule);
        if (order.isFiltered) {
            lines = lines.filter(line => line.rotations.some(it => schedule.sums.get(it.id)?.legs));
        }
        const { only } = this;
        if (only) lines = lines.filter(line => this.kept.has(line.id) || line.rotations.some(it => only.has(it.id)));
        lines = sortLines(lines, schedule, order.sorting, order.isGrouped);
        if (!isSorted && places.size) {
            // Insert each new line after its predecessor in sort order.
            let place = -1;
            const wanted = new Map(lines.map(line => [line, (place = places.get(line.id) ?? place + 1e-6)]));
            lines.sort((a, b) => (wanted.get(a) ?? 0) - (wanted.get(b) ?? 0));
        }
        this.#all = lines;
        this.#folded = '';
        this.fold(span, order.isGrouped);
    }

    /**
     * Collapses the lines that have no legs or maintenance in view. Returns whether the rows changed.
     * @param {[number, number]} span @param {boolean} isGrouped
     */
    fold([from, to], isGrouped) {
        const flying = this.#all.filter(line => this.isOpen || this.kept.has(line.id) || isUsedIn(line, from, to));
        const count = this.#all.length - flying.length;
        const name = `${isGrouped} ${this.isOpen} ${flying.map(it => it.id).join(' ')} ${count}`;
        if (name === this.#folded) return false;
        this.#folded = name;
        this.lines = flying;
        this.rows = [];
        /** @type {string|null|undefined} */
        let type;
        for (const line of flying) {
            const group = groupOf(line);
            if (isGrouped && group !== type) {
                type = group;
                const size = flying.filter(it => groupOf(it) === group).length;
                this.rows.push({ line: null, title: group, note: counted(size, line.registration !== null), isFold: false });
            }
            this.rows.push({ line, title: '', note: '', isFold: false });
        }
        if (count || this.isOpen) {
            const title = this.isOpen ? 'Collapse' : `+ ${counted(count, this.#all.every(it => it.registration !== null || fliesIn(it, from, to)))}`;
            this.rows.push({ line: null, title, note: 'without legs in view', isFold: true });
        }
        this.#rowOf = new Map(this.rows.flatMap((row, index) => (row.line ? [[row.line.id, index]] : [])));
        this.#lineOf = new Map(this.#all.flatMap(line => line.rotations.map(it => [it.id, line])));
        return true;
    }

    /**
     * Returns the lines that match the filter and fly or have maintenance in a time range, whether or not they are collapsed.
     * @param {number} from @param {number} to
     */
    flying(from, to) {
        return this.#all.filter(line => isUsedIn(line, from, to));
    }

    /**
     * Returns the row index of a line, or -1.
     * @param {Line|null|undefined} line
     */
    indexOf(line) {
        return (line && this.#rowOf.get(line.id)) ?? -1;
    }

    /**
     * Returns the line that contains a rotation, even if the line is collapsed.
     * @param {string|null} rotation
     */
    lineOf(rotation) {
        return rotation === null ? null : this.#lineOf.get(rotation) ?? null;
    }

    /**
     * Returns the row indexes of the given rotations.
     * @param {Iterable<string>} rotations
     */
    ofRotations(rotations) {
        const found = [...rotations].map(it => this.indexOf(this.lineOf(it)));
        return found.filter(it => it >= 0);
    }
}
