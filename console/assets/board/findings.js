// All violations of the schedule with the times of their legs. The season overview, the row headers and navigation
// between violations use them.

import { DAY } from './time.js';

/**
 * @typedef {{ kind: string, rotation: string|null, leg: string, other: string|null, time: number }} Finding
 *    time: the first leg's departure, or the start of the overlap of two rotations.
 */

const SQL = `SELECT v.kind, v.rotation_id, v.leg_id, v.other_leg_id, extract(epoch FROM l.departure_time)::float8,
        l.rotation_id
    FROM schedule_violations v JOIN legs l
        ON l.id = CASE WHEN v.kind = 'airplane' THEN coalesce(v.other_leg_id, v.leg_id) ELSE v.leg_id END
    ORDER BY l.departure_time, v.leg_id`;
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
        this.all = answer.rows.map((/** @type {string[]} */ [kind, rotation, leg, other, seconds, own]) => ({
            kind, rotation: rotation ?? own ?? null, leg, other: other ?? null, time: Number(seconds) * 1e6,
        }));
        this.#byRotation.clear();
        for (const finding of this.all) {
            if (!finding.rotation) continue;
            const there = this.#byRotation.get(finding.rotation);
            if (there) there.push(finding);
            else this.#byRotation.set(finding.rotation, [finding]);
        }
    }

    /**
     * Returns the kinds of violations that the rotations have within a time range.
     * @param {{ id: string }[]} rotations
     * @param {number} from @param {number} to
     */
    kinds(rotations, from, to) {
        /** @type {Set<string>} */
        const kinds = new Set();
        for (const { id } of rotations) {
            for (const { kind, time } of this.#byRotation.get(id) ?? []) {
                if (time >= from - DAY / 2 && time < to) kinds.add(kind);
            }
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
