// The fields of "Plan season" for the period, which protect the past and the next two hours by default.

import { make } from '../../board/page.js';
import { formZone } from '../../board/theme.js';
import { HOUR, MINUTE } from '../../board/time.js';
import { localInstant } from '../moments.js';
import { instant } from '../statements.js';
import { counted } from '../words.js';
import { Suggestion, field, readTime, timeInput, timeValue } from './fields.js';

/** @typedef {import('../../board/board.js').Board} Board */
/**
 * The departures to plan. `to` is infinite if the period has no end.
 * @typedef {{ from: number, to: number }} Span
 */

/** The time before a departure in which the proposed period leaves a leg on its aircraft. */
const LEAD_TIME = 2 * HOUR;

/**
 * Returns the earliest start to propose: two hours ahead, or the first departure if all legs have departed.
 * @param {Board} board
 */
export async function readEarliestStart(board) {
    const [row = []] = await board.remote.rows(`SELECT extract(epoch FROM now()),
        extract(epoch FROM min(departure_time)), max(departure_time) < now() FROM legs`);
    const [now, first] = row.map(seconds => Number(seconds) * 1e6);
    return row[2] === 't' ? Math.floor(first / MINUTE) * MINUTE : Math.ceil((now + LEAD_TIME) / MINUTE) * MINUTE;
}

/**
 * Returns the linked days without the part before `earliest`. If none remain, the period is the rest of the schedule.
 * @param {number} earliest
 * @param {{ firstDay: number, lastDay: number }|null} [linked]
 * @returns {Span}
 */
export function proposedPeriod(earliest, linked) {
    const zone = formZone();
    const to = linked ? localInstant(linked.lastDay + 1, 0, zone) : earliest;

    if (!linked || to <= earliest) return { from: earliest, to: Infinity };
    return { from: Math.max(earliest, localInstant(linked.firstDay, 0, zone)), to };
}

export class SeasonPeriod {
    #outside = new Suggestion();
    #past = make('p', { class: 'notice', hidden: '' });
    notices = [this.#past, this.#outside.element];
    /** The sequence number of the latest check. */
    #asked = 0;

    /** @param {Board} board @param {number} earliest @param {Span} proposed */
    constructor(board, earliest, proposed) {
        this.board = board;
        this.earliest = earliest;
        this.proposed = proposed;
        this.start = timeInput('start', proposed.from);
        this.end = timeInput('end', proposed.to);
        this.fields = [field(`Departures from (${formZone().name})`, this.start), field('Until (optional)', this.end)];
    }

    /** Returns the entered period, or a prompt if it is invalid. */
    read() {
        const from = readTime(this.start, this.proposed.from);
        const to = this.end.value.trim() ? readTime(this.end, this.proposed.to) : Infinity;
        if (from === null) return 'Enter the start as YYYY-MM-DD HH:MM.';
        if (to === null) return 'Complete or clear the end.';
        return from < to ? { from, to } : 'The period ends before it starts.';
    }

    /**
     * Warns if a period includes assigned legs of the past, and counts the unassigned legs that it omits.
     * @param {Span} period
     */
    async check({ from, to }) {
        const beforeEnd = Number.isFinite(to) ? ` AND departure_time < ${instant(to)}` : '';
        const inside = `departure_time >= ${instant(from)}${beforeEnd}`;
        const number = ++this.#asked;
        const [row = []] = await this.board.remote.rows(`SELECT
                count(*) FILTER (WHERE departure_time >= ${instant(this.earliest)}), count(*),
                EXISTS (SELECT 1 FROM legs WHERE ${inside} AND departure_time < now()
                    AND rotation_id IN (SELECT rotation_id FROM airplane_rotations))
            FROM rotabase.unassigned_legs WHERE NOT (${inside})`);
        if (number !== this.#asked) return;

        this.#past.textContent = 'This plan changes the past: the period includes assigned legs that have departed.';
        this.#past.hidden = row[2] !== 't';

        const [later, all] = row.map(Number);
        const legs = counted(later || all, 'unassigned leg is', 'unassigned legs are');
        if (later || Number.isFinite(to)) {
            const text = later ? `${legs} outside this period.` : 'The rest of the schedule stays unchanged.';
            this.#outside.show(text, 'Include all', [
                [this.start, timeValue(Math.min(from, this.earliest))],
                [this.end, ''],
            ]);
        } else if (all) this.#outside.show(`${legs} outside this period, in the past or the next two hours.`, '', []);
        else this.#outside.hide();
    }
}
