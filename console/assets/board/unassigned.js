// Counts the unassigned legs. They are either in the pool, or on the rows of rotations without an aircraft.

import { showUnassigned } from '../pages/parts.js';
import { isSurface } from './marks.js';
import { OPEN } from './store.js';
import { look } from './theme.js';
import { isoTime } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */

/** The view under the name that no user's view can hide. */
const VIEW = 'rotabase.unassigned_legs';

/**
 * Sums daily counts over the days of a time range.
 * @param {Map<number, number>} days @param {number} from @param {number} to
 */
export function sumIn(days, from, to) {
    let count = 0;
    for (const [day, legs] of days) if (look.zone.start(day) < to && look.zone.start(day + 1) > from) count += legs;
    return count;
}

export class Unassigned {
    /** The number of legs in the whole schedule. */
    total = 0;
    /**
     * The number of legs that match the filter, by day of departure in the time zone of the axis.
     * @type {Map<number, number>}
     */
    days = new Map();
    /**
     * The legs that a previewed change takes from the rows without an aircraft, and those that it puts there.
     * @type {{ removed: Leg[], added: Leg[] }}
     */
    previewed = { removed: [], added: [] };
    /** Whether any rotation has unassigned legs that match the filter. */
    #hasRows = false;
    /** The number of those legs in view. The server counts them, because only the visible rows are loaded. */
    #onRows = 0;
    /** The sequence number of the latest request for that number. */
    #asked = 0;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    /** Loads all counts, and shows the schedule's total in the navigation bar. */
    async read() {
        const { remote, schedule } = this.board;
        /** @param {string} condition */
        const daily = condition =>
            remote.rows(
                `SELECT (departure_time AT TIME ZONE $1)::date, count(*), count(rotation_id) FROM ${VIEW} WHERE ${condition} GROUP BY 1`,
                [look.zone.name],
            );
        const all = await daily('true');
        const matching = schedule.poolCondition ? await daily(this.#condition) : all;

        this.total = all.reduce((sum, [, legs]) => sum + Number(legs), 0);
        if (!remote.asOf) showUnassigned(this.total);
        this.days = new Map(matching.map(([date, legs]) => [Date.parse(date ?? '') / 86400e3, Number(legs)]));
        this.#hasRows = matching.some(([, , inRotations]) => Number(inRotations) > 0);
        await this.readView();
    }

    /** Loads the count that depends on the view. */
    async readView() {
        const { remote, layout, sheet, span, isFar } = this.board;
        const sql = `SELECT count(rotation_id) FROM ${VIEW} WHERE ${this.#condition} AND arrival_time > $1 AND departure_time < $2`;
        const number = ++this.#asked;
        const [row] = this.#hasRows && !isFar ? await remote.rows(sql, span.map(isoTime)) : [];
        const count = Number(row?.[0] ?? 0);
        if (number !== this.#asked || count === this.#onRows) return;

        this.#onRows = count;
        layout.entitle();
        sheet.request();
    }

    get #condition() {
        return this.board.schedule.poolCondition ?? 'true';
    }

    /** The number of legs in view, or on the days in view if the board shows no single legs. */
    get inView() {
        const { reading, store, layout, scale, span } = this.board;
        const [from, to] = span;
        // The edges are rounded to pixels and may reach into the adjacent days.
        if (!reading.readsOpen(from, to)) return sumIn(this.days, from + scale.perPixel, to - scale.perPixel);

        /** @param {Leg[]} legs */
        const count = legs => legs.filter(it => !isSurface(it) && it.departure < to && it.arrival > from).length;
        const pool = store.legs(OPEN, from, to);
        const onRows = this.#onRows - count(this.previewed.removed) + count(this.previewed.added);
        // A preview stays drawn for a moment after the counts of its saved change have arrived.
        return count(layout.previewPool?.(pool) ?? pool) + Math.max(0, onRows);
    }
}
