// The layout of lines, row headers and lanes of unassigned legs, and hit testing.

import { rowOf } from './draw.js';
import { rotationsIn, trackOf, tracksOn } from './lines.js';
import { worst } from './marks.js';
import { lanesOf } from './pool.js';
import { OPEN } from './store.js';
import { look } from './theme.js';
import { DAY } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./board.js').Board} Board */
/** @typedef {{ line: Line|null, leg: Leg|null, time: number, inPool: boolean, x: number, y: number }} Hit */
/** @typedef {{ x: number, y: number, width: number, height: number }} Place */

export class BoardLayout {
    /** @type {{ lanes: Leg[][], more: Leg[] }} */
    pool = { lanes: [], more: [] };
    isPoolFolded = false;
    titles = { lines: '', hours: '', pool: '' };
    /** @type {Map<string, number>} */
    #laneOf = new Map();

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    get rows() { return this.board.rows.rows.length; }

    /**
     * Returns the canvas y coordinate of a line's top, or null if the line is out of view.
     * @param {Line|null} line
     */
    y(line) {
        const { sheet, rows } = this.board;
        const row = rows.indexOf(line);
        if (row < 0) return null;
        const y = row * sheet.lineHeight - sheet.top;
        return y + sheet.lineHeight <= 0 || y >= sheet.planHeight ? null : y + sheet.axisHeight;
    }

    /**
     * @param {{ clientX: number, clientY: number }} event
     * @returns {Hit}
     */
    hit(event) {
        const { board, pool } = this;
        const { sheet } = board;
        const frame = board.surface.getBoundingClientRect();
        const [x, y] = [event.clientX - frame.left, event.clientY - frame.top];
        const time = board.time(x);
        const inPool = y >= sheet.axisHeight + sheet.planHeight;
        const row = Math.floor((y - sheet.axisHeight + sheet.top) / sheet.lineHeight);
        const line = y >= sheet.axisHeight && !inPool ? board.rows.rows[row]?.line ?? null : null;
        const lane = Math.floor((y - sheet.lanesTop) / sheet.laneHeight);
        const near = 2 * board.scale.perPixel;
        /** @type {Leg[]} */
        let legs = [];
        if (x >= sheet.headWidth && line) legs = board.legsOf(line, time - near, time + near);
        else if (x >= sheet.headWidth && inPool) legs = pool.lanes[lane] ?? [];
        const there = legs.filter(it => it.departure < time + near && it.arrival > time - near);
        const leg = (there.length > 1 && line ? there.filter(it => this.#isAt(it, y)).at(-1) : null) ?? there.at(-1) ?? null;
        return { line, leg, time, inPool, x, y };
    }

    /**
     * Returns whether a leg's bar covers a y coordinate.
     * @param {Leg} leg @param {number} y
     */
    #isAt(leg, y) {
        const place = this.place(leg);
        return place !== null && y >= place.y - 1 && y <= place.y + place.height;
    }

    /**
     * Returns the rectangle of a leg's bar, or null if its line is out of view.
     * @param {Leg} leg
     * @returns {Place|null}
     */
    place(leg) {
        const { board } = this;
        const { sheet } = board;
        const x = board.x(leg.departure);
        const width = Math.max(2, (leg.arrival - leg.departure) / board.scale.perPixel);
        if (leg.rotation === null) {
            const lane = this.#laneOf.get(leg.id);
            if (lane === undefined) return null;
            const row = rowOf(sheet.laneHeight, look);
            return { x, y: sheet.lanesTop + lane * sheet.laneHeight + row.top, width, height: row.bar };
        }
        const line = board.lineOf(leg);
        const y = this.y(line);
        const row = rowOf(sheet.lineHeight, look, trackOf(line, leg));
        return y === null ? null : { x, y: y + row.top, width, height: row.bar };
    }

    /**
     * Returns the data needed to draw a section of a line or lane.
     * @param {number} index @param {import('./draw.js').Part} part @param {boolean} isPool
     * @returns {import('./draw.js').Content|null}
     */
    content(index, { left, width, perPixel }, isPool) {
        const { board } = this;
        const [from, to] = [left * perPixel - DAY, (left + width) * perPixel + DAY];
        const { hidden } = board;
        if (isPool) {
            const legs = (this.pool.lanes[index] ?? []).filter(it => it.departure < to && it.arrival > from);
            return { legs, after: () => [], hidden, isPool };
        }
        const line = board.rows.rows[index]?.line;
        if (!line) return null;
        const { findings, reading: { days } } = board;
        const legs = board.isFar ? [] : board.legsOf(line, from, to);
        return {
            legs,
            ...tracksOn(line, legs),
            after: leg => board.store.after(leg),
            hidden,
            day: day => ({
                minutes: days.minutes(line.rotations, day),
                worst: worst(findings.kinds(line.rotations, day * DAY, (day + 1) * DAY)),
            }),
        };
    }

    /**
     * @param {number} index
     * @returns {import('./heads.js').Head|null}
     */
    head(index) {
        const { board } = this;
        const row = board.rows.rows[index];
        if (!row) return null;
        const { line } = row;
        if (!line) return { title: row.title, type: board.isDense ? row.note : '', rotation: row.note, hours: '', worst: null, isTitle: true };
        return this.headOf(line, ...board.span);
    }

    /**
     * Returns the row header of a line for a time range.
     * @param {Line} line @param {number} from @param {number} to
     * @returns {import('./heads.js').Head}
     */
    headOf(line, from, to) {
        const { board } = this;
        // Days outside the season do not count towards the daily average.
        const [first, last] = board.season;
        const days = (Math.min(to, last) - Math.max(from, first)) / DAY;
        const minutes = this.#minutes(line, from, to);
        const name = rotationsIn(line, from, to);
        return {
            title: line.registration ?? name, type: line.type ?? '',
            rotation: line.registration ? name : 'no aircraft',
            hours: minutes && days > 0 ? (minutes / 60 / days).toFixed(1) : '',
            worst: worst(board.findings.kinds(line.rotations, from, to)),
        };
    }

    /**
     * Returns a line's block minutes in a time range.
     * @param {Line} line @param {number} from @param {number} to
     */
    #minutes(line, from, to) {
        const { board } = this;
        let minutes = 0;
        if (board.isFar) {
            // Prorate the partly visible days at both edges.
            for (let day = Math.floor(from / DAY); day < to / DAY; day++) {
                const part = (Math.min(to, (day + 1) * DAY) - Math.max(from, day * DAY)) / DAY;
                minutes += part * board.reading.days.minutes(line.rotations, day);
            }
            return minutes;
        }
        for (const { id } of line.rotations) minutes += board.store.minutes(id, from, to);
        return minutes;
    }

    /** Counts the unassigned legs in view, using the daily counts if the legs are not loaded. */
    #countOpen() {
        const { board } = this;
        const [from, to] = board.span;
        return board.reading.readsOpen(from, to) ? board.store.legs(OPEN, from, to).length : board.reading.countOpen(from, to);
    }

    /** Updates the titles above the row headers and the lanes. */
    entitle() {
        const { board } = this;
        const count = board.rows.lines.length;
        const open = this.#countOpen();
        // Leave the titles blank until the schedule is loaded.
        this.titles = !board.isRead ? { lines: '', hours: '', pool: '' } : {
            lines: `${count.toLocaleString('en')} ${count === 1 ? 'row' : 'rows'}`,
            hours: count ? 'BH/day' : '',
            pool: !open && !board.findings.isRead ? 'unassigned' : `${open.toLocaleString('en')} unassigned`,
        };
    }

    /**
     * Distributes the unassigned legs over lanes.
     * @param {boolean} hasNew
     */
    arrangePool(hasNew) {
        const { board } = this;
        const [from, to] = board.span;
        const isShown = !this.isPoolFolded && board.reading.readsOpen(from, to);
        const legs = isShown ? board.store.legs(OPEN, from - (to - from), to + (to - from)) : [];
        const pool = lanesOf(legs, 3 * board.scale.perPixel);
        const lanes = new Map(pool.lanes.flatMap((lane, index) => lane.map(leg => [leg.id, index])));
        const isOther = lanes.size !== this.#laneOf.size
            || [...lanes].some(([id, lane]) => this.#laneOf.get(id) !== lane);
        this.pool = pool;
        this.#laneOf = lanes;
        // Omit trailing lanes that have no legs in view.
        const isSeen = (/** @type {Leg} */ leg) => leg.departure < to && leg.arrival > from;
        board.sheet.lanes = pool.lanes.reduce((count, lane, index) => (lane.some(isSeen) ? index + 1 : count), 0);
        if (isOther || hasNew) board.sheet.pool.renew(null);
        this.entitle();
    }

    /** Returns the visible lines, legs and markers with their window coordinates. */
    drawn() {
        const { board } = this;
        const frame = board.surface.getBoundingClientRect();
        const [from, to] = board.span;
        const lines = board.lines.flatMap(line => {
            const y = this.y(line);
            return y === null ? [] : [{ line, y }];
        });
        /** @type {{ kind: string, leg: string, x: number, y: number }[]} */
        const marks = [];
        const open = this.pool.lanes.flat().filter(it => it.departure < to && it.arrival > from);
        const legs = [...lines.flatMap(({ line }) => board.legsOf(line, from, to)), ...open].flatMap(leg => {
            const place = this.place(leg);
            if (!place || board.hidden.has(leg.id)) return [];
            const [x, y] = [frame.x + place.x, frame.y + place.y];
            for (const { kind } of board.store.after(leg)) {
                marks.push({ kind, leg: leg.id, x: x + place.width, y: y + place.height });
            }
            if (leg.isShared) marks.push({ kind: 'designator', leg: leg.id, x: x + place.width, y });
            return [{ id: leg.id, x, y, width: place.width, height: place.height }];
        });
        return { from, to, lines: lines.map(({ line, y }) => ({ id: line.id, y: frame.y + y })), legs, marks };
    }
}
