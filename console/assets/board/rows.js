// Which lines are shown, and in which order. Lines stay where they are until the planner asks for another order.

import { allLines, fliesIn, sortLines } from './lines.js';

/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./lines.js').Schedule} Schedule */
/**
 * @typedef {{ line: Line|null, title: string, note: string, isFold: boolean }} Row
 *    A line, the title of a type, or what stands for all lines without legs in view.
 * @typedef {{ sorting: import('./lines.js').Sorting, isGrouped: boolean, isFiltered: boolean }} Order
 */

export class Rows {
    /** All lines of the schedule that the filter lets through, in their order.
     * @type {Line[]} */
    #all = [];
    /** @type {Row[]} */
    rows = [];
    /** The lines among them.
     * @type {Line[]} */
    lines = [];
    /** @type {Map<string, number>} */
    #rowOf = new Map();
    /** @type {Map<string, Line>} */
    #lineOf = new Map();
    #folded = '';
    /** Whether lines without legs in view are shown as well. */
    isOpen = false;
    /** The rotations whose lines are shown alone.
     * @type {ReadonlySet<string>|null} */
    only = null;

    /**
     * Takes another schedule.
     * @param {Schedule} schedule @param {Order} order @param {[number, number]} span in view
     * @param {boolean} isSorted whether lines that were there may get other places
     */
    take(schedule, order, span, isSorted) {
        const places = new Map(this.#all.map((line, place) => [line.id, place]));
        let lines = allLines(schedule);
        if (order.isFiltered) {
            lines = lines.filter(line => line.rotations.some(it => schedule.sums.get(it.id)?.legs));
        }
        const { only } = this;
        if (only) lines = lines.filter(line => line.rotations.some(it => only.has(it.id)));
        lines = sortLines(lines, schedule, order.sorting, order.isGrouped);
        if (!isSorted && places.size) {
            // What is new comes behind what was there before it.
            let place = -1;
            const wanted = new Map(lines.map(line => [line, (place = places.get(line.id) ?? place + 1e-6)]));
            lines.sort((a, b) => (wanted.get(a) ?? 0) - (wanted.get(b) ?? 0));
        }
        this.#all = lines;
        this.#folded = '';
        this.fold(span, order.isGrouped);
    }

    /**
     * Folds lines without legs in view, and tells whether others are shown than before.
     * @param {[number, number]} span @param {boolean} isGrouped
     */
    fold([from, to], isGrouped) {
        const flying = this.#all.filter(line => this.isOpen || fliesIn(line, from, to));
        const count = this.#all.length - flying.length;
        const name = `${isGrouped} ${this.isOpen} ${flying.map(it => it.id).join(' ')} ${count}`;
        if (name === this.#folded) return false;
        this.#folded = name;
        this.lines = flying;
        this.rows = [];
        /** @type {string|null|undefined} */
        let type;
        for (const line of flying) {
            const group = line.registration ? line.type ?? 'no type' : 'no airplane';
            if (isGrouped && group !== type) {
                type = group;
                const size = flying.filter(it => (it.registration ? it.type ?? 'no type' : 'no airplane') === group).length;
                this.rows.push({ line: null, title: group, note: `${size} ${size === 1 ? 'line' : 'lines'}`, isFold: false });
            }
            this.rows.push({ line, title: '', note: '', isFold: false });
        }
        if (count || this.isOpen) {
            const title = this.isOpen ? 'Fold' : `+ ${count.toLocaleString('en')} ${count === 1 ? 'line' : 'lines'}`;
            this.rows.push({ line: null, title, note: 'without legs in view', isFold: true });
        }
        this.#rowOf = new Map(this.rows.flatMap((row, index) => (row.line ? [[row.line.id, index]] : [])));
        this.#lineOf = new Map(this.#all.flatMap(line => line.rotations.map(it => [it.id, line])));
        return true;
    }

    /**
     * The row of a line, or -1.
     * @param {Line|null|undefined} line
     */
    indexOf(line) {
        return (line && this.#rowOf.get(line.id)) ?? -1;
    }

    /**
     * The line that a rotation is on, shown or not.
     * @param {string|null} rotation
     */
    lineOf(rotation) {
        return rotation === null ? null : this.#lineOf.get(rotation) ?? null;
    }

    /**
     * The rows of rotations.
     * @param {Iterable<string>} rotations
     */
    ofRotations(rotations) {
        const found = [...rotations].map(it => this.indexOf(this.lineOf(it)));
        return found.filter(it => it >= 0);
    }
}
