// Totals per rotation and day of the axis, for views that are zoomed out too far to show individual legs.

import { look } from './theme.js';
import { DAY, isoTime } from './time.js';

/** @typedef {{ first: number, minutes: Uint16Array }} Sums */

/** The maximum number of rotations per request. */
const ROTATIONS_MAX = 100;

export class Days {
    /** @type {Map<string, Sums>} */
    #sums = new Map();
    /** @type {Set<string>} */
    #asked = new Set();
    #isRunning = false;
    /** The time zone of the cached days. */
    #zone = 'UTC';
    /**
     * The latest arguments of `want`, which are loaded after the request in flight.
     * @type {[string[], number, number]}
     */
    #wanted = [[], 0, 0];

    /**
     * @param {import('./fetch.js').Remote} remote @param {(rotations: string[]) => void} arrived
     * @param {(error: import('./fetch.js').ApiError) => void} failed
     */
    constructor(remote, arrived, failed) {
        this.remote = remote;
        this.arrived = arrived;
        this.failed = failed;
    }

    /**
     * Loads the totals of the whole season for the rotations that are not cached.
     * @param {string[]} rotations most important first @param {number} from @param {number} to of the season
     */
    async want(rotations, from, to) {
        this.#wanted = [rotations, from, to];
        if (this.#isRunning) return;
        if (this.#zone !== look.zone.name) this.clear();
        this.#zone = look.zone.name;

        const missing = rotations.filter(it => !this.#asked.has(it)).slice(0, ROTATIONS_MAX);
        if (!missing.length) return;
        this.#isRunning = true;
        for (const id of missing) this.#asked.add(id);
        try {
            const question = { rotations: missing, from: isoTime(from), to: isoTime(to + DAY), zone: this.#zone };
            this.#put(await this.remote.bytes('days', question));
            this.arrived(missing);
        } catch (error) {
            for (const id of missing) this.#asked.delete(id);
            this.failed(/** @type {import('./fetch.js').ApiError} */ (error));
            return;
        } finally {
            this.#isRunning = false;
        }
        await this.want(...this.#wanted);
    }

    /** @param {ArrayBuffer} buffer */
    #put(buffer) {
        const length = new DataView(buffer).getUint32(4, true);
        const head = JSON.parse(new TextDecoder().decode(new Uint8Array(buffer, 8, length)));
        const minutes = new Uint16Array(buffer, 8 + length, head.days * head.rotations.length);
        for (const [place, id] of head.rotations.entries()) {
            const start = place * head.days;
            this.#sums.set(id, { first: head.first_day, minutes: minutes.subarray(start, start + head.days) });
        }
    }

    /**
     * Returns the total block minutes of the rotations on a day.
     * @param {{ id: string }[]} rotations @param {number} day
     */
    minutes(rotations, day) {
        let minutes = 0;
        for (const { id } of rotations) {
            const sums = this.#sums.get(id);
            minutes += sums?.minutes[day - sums.first] ?? 0;
        }
        return minutes;
    }

    /** @param {Iterable<string>} [rotations] all if not given */
    outdate(rotations) {
        if (!rotations) this.#asked.clear();
        else for (const id of rotations) this.#asked.delete(id);
    }

    clear() {
        this.#sums.clear();
        this.#asked.clear();
    }
}
