// The layout of lines, row headers and lanes of unassigned legs, and hit testing.

import { minutesPerDay } from './block-hours.js';
import { rowOf } from './draw.js';
import { outerLabel, outerWidth } from './labels.js';
import { rotationsIn, trackOf, tracksOn } from './lines.js';
import { breaches, isMismatch, worst } from './marks.js';
import { poolOf } from './pool.js';
import { counted } from './rows.js';
import { OPEN } from './store.js';
import { look } from './theme.js';
import { DAY, duration } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./board.js').Board} Board */
/** @typedef {{ line: Line|null, leg: Leg|null, time: number, inPool: boolean, x: number, y: number }} Hit */
/** @typedef {{ x: number, y: number, width: number, height: number }} Place */

/**
 * Matches the names that `chain_open_legs` and `plan_season` give rotations. Below a registration, they would read as a
 * flight or as a second aircraft.
 */
const GENERATED_NAME = /^(\w{3,8} [A-Z]{3}|[A-Z\d-]{1,10}) \d{4}-\d\d-\d\d/;

export class BoardLayout {
    /** @type {import('./pool.js').Pool} */
    pool = { lanes: [], firstSurface: 0 };
    isPoolFolded = false;
    /**
     * Applies a previewed change to the unassigned legs.
     * @type {((legs: Leg[]) => Leg[])|null}
     */
    previewPool = null;
    /**
     * The left edge before and after the view scrolled to keep a leg clear of the card.
     * @type {{ from: number, scrolled: number }|null}
     */
    beforeCard = null;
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
        // The scrollbars cover the right edge.
        const isCovered = 'target' in event && /** @type {any} */ (event).target?.closest?.('.scrollbar');
        if (isCovered) legs = [];
        else if (x >= sheet.headWidth && line) legs = board.legsOf(line, time - near, time + near);
        else if (x >= sheet.headWidth && lane >= 0 && lane < sheet.lanes) legs = pool.lanes[sheet.firstLane + lane] ?? [];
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
     * Returns the rectangle of a leg's bar, or null if its line or lane is out of view.
     * @param {Leg} leg
     * @param {Line} [other] a line to use instead of the leg's own
     * @returns {Place|null}
     */
    place(leg, other) {
        const { board } = this;
        const { sheet } = board;
        const x = board.x(leg.departure);
        const width = Math.max(2, (leg.arrival - leg.departure) / board.scale.perPixel);
        if (leg.rotation === null) {
            const lane = this.laneOf(leg) - sheet.firstLane;
            if (lane < 0 || lane >= sheet.lanes) return null;
            const row = rowOf(sheet.laneHeight, look);
            return { x, y: sheet.lanesTop + lane * sheet.laneHeight + row.top, width, height: row.bar };
        }
        const line = other ?? board.lineOf(leg);
        const y = this.y(line);
        const row = rowOf(sheet.lineHeight, look, trackOf(other ? null : line, leg));
        return y === null ? null : { x, y: y + row.top, width, height: row.bar };
    }

    /**
     * Returns the index of a leg's lane in the pool, or -1.
     * @param {Leg} leg
     */
    laneOf(leg) { return this.#laneOf.get(leg.id) ?? -1; }

    /** The legs in the lanes that are in view. */
    get visiblePool() {
        const { firstLane, lanes } = this.board.sheet;
        return this.pool.lanes.slice(firstLane, firstLane + lanes).flat();
    }

    /**
     * Returns the data needed to draw a section of a line or lane.
     * @param {number} index @param {import('./draw.js').Part} part @param {boolean} isPool
     * @returns {import('./draw.js').Content|null}
     */
    content(index, { left, width, perPixel }, isPool) {
        const { board } = this;
        const [from, to] = [left * perPixel - DAY, (left + width) * perPixel + DAY];
        if (isPool) {
            const legs = (this.pool.lanes[index] ?? []).filter(it => it.departure < to && it.arrival > from);
            return { legs, after: () => [], hidden: board.hidden, isPool };
        }
        const line = board.rows.rows[index]?.line;
        if (!line) return null;
        const legs = board.isFar ? [] : board.legsOf(line, from, to);
        // The marker of a station mismatch is placed between both legs, even if the second is days away.
        const mismatch = legs.slice(-1).flatMap(it => board.store.after(it)).find(it => it.kind === 'continuity');
        const next = mismatch?.other && board.leg(mismatch.other);
        return this.contentOf(line, next && next.departure >= to ? [...legs, next] : legs);
    }

    /**
     * Returns the data needed to draw some legs of a line, or its daily totals.
     * @param {Line} line @param {Leg[]} legs
     * @returns {import('./draw.js').Content}
     */
    contentOf(line, legs) {
        const { board } = this;
        const { findings, hidden, reading: { days } } = board;
        return {
            legs,
            ...tracksOn(line, legs),
            after: leg => board.store.after(leg),
            hidden,
            day: day => ({
                minutes: days.minutes(line.rotations, day),
                worst: worst(findings.kindsOn(line, look.zone.start(day), look.zone.start(day + 1))),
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
        if (!line) return { title: row.title, type: board.rowSize === 'narrow' ? row.note : '', rotation: row.note, hours: '', worst: null, isTitle: true };
        return this.headOf(line, ...this.averaged);
    }

    /** The time range that the row headers describe. Opening the card does not change it. */
    get averaged() {
        const { scale, sheet, panel } = this.board;
        const from = scale.from === this.beforeCard?.scrolled ? this.beforeCard.from : scale.from;
        return /** @type {[number, number]} */ ([from, from + (sheet.planWidth + panel.offsetWidth) * scale.perPixel]);
    }

    /**
     * Returns the row header of a line for a time range.
     * @param {Line} line @param {number} from @param {number} to
     * @returns {import('./heads.js').Head}
     */
    headOf(line, from, to) {
        const { board } = this;
        const minutes = minutesPerDay(board, line, from, to);
        const name = rotationsIn(line, from, to);
        return {
            title: line.registration ?? name, type: line.type ?? '',
            rotation: !line.registration ? 'No aircraft' : GENERATED_NAME.test(name) ? '' : name,
            hours: minutes ? duration(minutes) : '',
            worst: worst(board.findings.kinds(line, from, to)),
        };
    }

    /** Updates the titles above the row headers and the lanes. */
    entitle() {
        const { board } = this;
        const { lines } = board.rows;
        const open = board.reading.unassigned.inView;
        // Leave the titles blank until the schedule is loaded.
        this.titles = !board.isRead ? { lines: '', hours: '', pool: '' } : {
            lines: lines.length ? counted(lines.length, lines.every(it => it.registration !== null)) : '',
            hours: lines.length ? 'BH/day' : '',
            pool: !open && !board.findings.isRead ? 'Unassigned' : `${open.toLocaleString('en')} unassigned`,
        };
    }

    /**
     * Distributes legs without a rotation over lanes for a time range, leaving space for labels beside narrow bars.
     * @param {[number, number]} span @param {number} margin the time on both sides that is arranged as well
     * @param {number} perPixel @param {import('./theme.js').Look} style
     */
    poolIn(span, margin, perPixel, style) {
        /** @param {Leg} leg */
        const endOf = leg => leg.arrival + (3 + outerWidth(outerLabel(leg, (leg.arrival - leg.departure) / perPixel, 0, style, true), style)) * perPixel;
        const legs = this.board.store.legs(OPEN, span[0] - margin, span[1] + margin);
        return poolOf(this.previewPool?.(legs) ?? legs, endOf, span);
    }

    /**
     * Arranges the pool for the current view.
     * @param {boolean} hasNew whether legs have changed
     */
    arrangePool(hasNew) {
        const { board } = this;
        const [from, to] = board.span;
        const isShown = !this.isPoolFolded && board.reading.readsOpen(from, to);
        const pool = isShown ? this.poolIn([from, to], to - from, board.scale.perPixel, { ...look, hour: board.scale.hour })
            : { lanes: [], firstSurface: 0 };
        /** @type {Map<string, number>} */
        const lanes = new Map();
        let isOther = false;
        for (const [index, lane] of pool.lanes.entries()) {
            for (const { id } of lane) {
                lanes.set(id, index);
                isOther ||= this.#laneOf.get(id) !== index;
            }
        }
        if (isOther || hasNew || lanes.size !== this.#laneOf.size) board.sheet.pool.renew(null);
        this.pool = pool;
        this.#laneOf = lanes;
        board.sheet.clamp();
        this.entitle();
        board.dispatchEvent(new Event('pool'));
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
        /** @type {{ kind: string, leg: string }[]} */
        const warnings = [];
        /** @type {string[]} */
        const pins = [];
        const open = this.visiblePool.filter(it => it.departure < to && it.arrival > from);
        const legs = [...lines.flatMap(({ line }) => board.legsOf(line, from, to)), ...open].flatMap(leg => {
            const place = this.place(leg);
            if (!place || board.hidden.has(leg.id)) return [];
            const [x, y] = [frame.x + place.x, frame.y + place.y];
            for (const { kind } of board.store.after(leg)) {
                marks.push({ kind, leg: leg.id, x: x + place.width, y: y + place.height });
            }
            if (leg.isPinned) pins.push(leg.id);
            if (leg.isShared) marks.push({ kind: 'designator', leg: leg.id, x: x + place.width, y });
            if (isMismatch(leg, board.lineOf(leg)?.type)) warnings.push({ kind: 'type', leg: leg.id });
            if (breaches.has(leg.id)) warnings.push({ kind: 'breach', leg: leg.id });
            return [{ id: leg.id, x, y, width: place.width, height: place.height }];
        });
        return { from, to, lines: lines.map(({ line, y }) => ({ id: line.id, y: frame.y + y })), legs, marks, warnings, pins };
    }
}
