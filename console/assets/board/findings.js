// All violations of the schedule with the times of their legs. The season overview, the row headers and navigation
// between violations use them.

import { overlapsIn } from './lines.js';
import { WORST_FIRST } from './marks.js';

/** @typedef {import('./lines.js').Line} Line */
/**
 * @typedef {{ kind: string, rotation: string|null, leg: string, time: number, end: number }} Finding
 *    leg: the leg at which the board draws the violation, which is the arriving leg of a turn or the first leg of the
 *    later of two overlapping rotations; time: its departure; end: its arrival, or the end of the turn.
 */

const TURNS = WORST_FIRST.filter(it => it.is_turn).map(it => `'${it.kind}'`);
const SQL = `SELECT v.kind, l.rotation_id, l.id, extract(epoch FROM l.departure_time)::float8,
        extract(epoch FROM CASE WHEN v.kind IN (${TURNS.join(', ')})
            THEN (SELECT departure_time FROM legs n WHERE n.id = v.other_leg_id) ELSE l.arrival_time END)::float8
    FROM schedule_violations v JOIN legs l
        ON l.id = CASE WHEN v.kind = 'airplane' THEN coalesce(v.other_leg_id, v.leg_id) ELSE v.leg_id END
    ORDER BY l.departure_time, l.id`;
const COUNT = 'SELECT count(*) FROM schedule_violations';

export class Findings {
    /**
     * The loaded violations, ordered by time.
     * @type {Finding[]}
     */
    all = [];
    /** @type {Map<string, Finding[]>} */
    #byRotation = new Map();
    /** The total number of violations, which may exceed the number in one response. */
    count = 0;
    isRead = false;

    /** @param {import('./fetch.js').Remote} remote */
    async read(remote) {
        const answer = await remote.json('sql', { sql: SQL });
        this.count = answer.has_more ? Number((await remote.rows(COUNT))[0]?.[0]) : answer.rows.length;
        this.all = answer.rows.map((/** @type {string[]} */ [kind, rotation, leg, start, end]) => ({
            kind, rotation: rotation ?? null, leg, time: Number(start) * 1e6, end: Number(end) * 1e6,
        }));
        this.#byRotation = Map.groupBy(this.all.filter(it => it.rotation), it => it.rotation ?? '');
    }

    /**
     * Returns the kinds of a line's violations that are at least partly within a time range.
     * @param {Line} line @param {number} from @param {number} to
     */
    kinds(line, from, to) {
        return this.#kinds(line, from, to, it => it.end > from && it.time < to);
    }

    /**
     * Returns the kinds of a line's violations on a day. An overlap of rotations belongs to every day that it lasts.
     * Any other violation belongs to the one day on which its leg departs.
     * @param {Line} line @param {number} start @param {number} end
     */
    kindsOn(line, start, end) {
        return this.#kinds(line, start, end, it => it.time >= start && it.time < end);
    }

    /** @param {Line} line @param {number} from @param {number} to @param {(finding: Finding) => boolean} matches */
    #kinds(line, from, to, matches) {
        /** @type {Set<string>} */
        const kinds = new Set();
        // The database reports an overlap once, at its start.
        if (overlapsIn(line, from, to)) kinds.add('airplane');
        for (const { id } of line.rotations) {
            for (const finding of this.#byRotation.get(id) ?? []) if (matches(finding)) kinds.add(finding.kind);
        }
        return kinds;
    }

    /**
     * Returns the next or previous violation, starting from `leg` if it has one and from `time` otherwise.
     * @param {number} time @param {string|null} leg
     * @param {1|-1} step @param {(finding: Finding) => boolean} isWanted
     */
    next(time, leg, step, isWanted) {
        const wanted = this.all.filter(isWanted);
        const current = leg === null ? -1 : wanted.findIndex(it => it.leg === leg);
        if (current >= 0) {
            let at = current + step;
            while (wanted[at]?.leg === leg) at += step;
            return wanted[at] ?? null;
        }
        return (step > 0 ? wanted.find(it => it.time >= time) : wanted.filter(it => it.time < time).at(-1)) ?? null;
    }
}
