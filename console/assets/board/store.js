// The in-memory cache of legs. It reads the server's columnar responses in place and indexes them by rotation and week,
// so that missing weeks can be requested and the least recently used ones evicted.

import { DAY, MINUTE } from './time.js';

/**
 * @typedef {{ id: string, rotation: string|null, carrier: string, number: number, suffix: string, service: string,
 *    type: string, from: string, to: string, day: number, departure: number, arrival: number, departureOffset: number,
 *    arrivalOffset: number, isShared: boolean, isPinned?: boolean }} Leg
 *    Timestamps are microseconds since 1970, `day` is days since 1970, and offsets are minutes. isShared: another leg
 *    has the same designator.
 * @typedef {{ kind: string, rotation: string|null, leg: string, other: string|null, detail: string|null,
 *    stood: number|null, needed: number|null, conflict?: { period: string, problem: string }|undefined }} Violation
 * @typedef {{ block: Block, start: number, end: number, isOutdated: boolean }} Piece
 */

/** The number of cached legs above which responses are evicted. */
const LEGS_MAX = 200_000;

/** How far before a time range to search for legs that extend into it. */
export const LEG_LONGEST = DAY;

/** How far to search around a leg for its neighbours. */
export const AROUND = 3 * DAY;

/** The key for unassigned legs, used in place of a rotation id. */
export const OPEN = '';

/**
 * Returns the week number of a timestamp. Weeks start on Monday.
 * @param {number} time
 */
export const weekOf = time => Math.floor((time / DAY + 3) / 7);

/** @param {number} week */
export const weekStart = week => (week * 7 - 3) * DAY;

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** One columnar response from the server. */
class Block {
    /** @type {(Leg|undefined)[]} */
    #made = [];
    used = 0;

    /** @param {ArrayBuffer} buffer */
    constructor(buffer) {
        const length = new DataView(buffer).getUint32(4, true);
        const text = new TextDecoder().decode(new Uint8Array(buffer, 8, length));
        /** @type {{ legs: number, in_minutes: boolean, codes: string[], rotations: string[], violations: (string|null)[][], maintenance_conflicts?: string[][] }} */
        this.head = JSON.parse(text);
        this.count = this.head.legs;
        let at = 8 + length;
        /**
         * Returns the offset of the next column and advances past it.
         * @param {number} bytes of a value
         */
        const next = bytes => {
            const here = at;
            at += Math.ceil((this.count * bytes) / 8) * 8;
            return here;
        };
        this.ids = new Uint8Array(buffer, next(16), this.count * 16);
        const times = () => (this.head.in_minutes
            ? Float64Array.from(new Int32Array(buffer, next(4), this.count), it => it * MINUTE)
            : new Float64Array(buffer, next(8), this.count));
        this.departure = times();
        this.arrival = times();
        this.day = new Int32Array(buffer, next(4), this.count);
        this.rotation = new Uint16Array(buffer, next(2), this.count);
        this.carrier = new Uint16Array(buffer, next(2), this.count);
        this.number = new Int16Array(buffer, next(2), this.count);
        this.from = new Uint16Array(buffer, next(2), this.count);
        this.to = new Uint16Array(buffer, next(2), this.count);
        this.type = new Uint16Array(buffer, next(2), this.count);
        this.departureOffset = new Int16Array(buffer, next(2), this.count);
        this.arrivalOffset = new Int16Array(buffer, next(2), this.count);
        this.suffix = new Uint8Array(buffer, next(1), this.count);
        this.service = new Uint8Array(buffer, next(1), this.count);
        this.pinned = new Uint8Array(buffer, next(1), this.count);
        this.order = this.#sorted();
        this.shared = new Set(this.head.violations.filter(it => it[0] === 'designator').map(it => it[2]));
    }

    /** Returns the row indexes ordered by rotation and departure. Responses usually have this order already. */
    #sorted() {
        const order = Uint32Array.from({ length: this.count }, (_, row) => row);
        /** @param {number} a @param {number} b */
        const compare = (a, b) => (this.rotation[a] ?? 0) - (this.rotation[b] ?? 0)
            || (this.departure[a] ?? 0) - (this.departure[b] ?? 0);
        for (let row = 1; row < this.count; row++) {
            if (compare(row - 1, row) > 0) return order.sort(compare);
        }
        return order;
    }

    /** @param {number} row */
    id(row) {
        const at = row * 16;
        let id = '';
        for (let byte = 0; byte < 16; byte++) {
            if (byte === 4 || byte === 6 || byte === 8 || byte === 10) id += '-';
            id += HEX[this.ids[at + byte] ?? 0];
        }
        return id;
    }

    /**
     * Returns the leg in a row, creating the object on first access.
     * @param {number} row @returns {Leg}
     */
    leg(row) {
        const made = this.#made[row];
        if (made) return made;
        const id = this.id(row);
        const suffix = this.suffix[row] ?? 0;
        /** @param {Uint16Array} column */
        const code = column => this.head.codes[column[row] ?? 0] ?? '';
        const leg = {
            id,
            rotation: this.head.rotations[this.rotation[row] ?? 0] ?? null,
            carrier: code(this.carrier),
            number: this.number[row] ?? 0,
            suffix: suffix ? String.fromCharCode(suffix) : '',
            service: String.fromCharCode(this.service[row] ?? 74),
            type: code(this.type),
            from: code(this.from),
            to: code(this.to),
            day: this.day[row] ?? 0,
            departure: this.departure[row] ?? 0,
            arrival: this.arrival[row] ?? 0,
            departureOffset: this.departureOffset[row] ?? 0,
            arrivalOffset: this.arrivalOffset[row] ?? 0,
            isShared: this.shared.has(id),
            isPinned: this.pinned[row] === 1,
        };
        this.#made[row] = leg;
        return leg;
    }

    /**
     * Returns the index of the row with this id, or -1.
     * @param {Uint8Array} id
     */
    find(id) {
        const { ids } = this;
        for (let at = 0; at < ids.length; at += 16) {
            let byte = 0;
            while (byte < 16 && ids[at + byte] === id[byte]) byte++;
            if (byte === 16) return at / 16;
        }
        return -1;
    }
}

export class Store {
    /**
     * Cached legs by rotation id (or `OPEN`), then by week.
     * @type {Map<string, Map<number, Piece>>}
     */
    #pieces = new Map();
    /** @type {Set<Block>} */
    #blocks = new Set();
    /**
     * Violations by rotation, then by the id of the earlier leg.
     * @type {Map<string, Map<string, Violation[]>>}
     */
    #violations = new Map();
    /**
     * Overlapping rotations of an aircraft, by the first leg of the later rotation.
     * @type {Map<string, Violation>}
     */
    #overlaps = new Map();
    #clock = 0;

    /**
     * Caches a response that contains all legs of the given rotations and weeks.
     * @param {ArrayBuffer} buffer
     * @param {string[]} keys rotations, or OPEN @param {number} first week @param {number} last week
     */
    put(buffer, keys, first, last) {
        const block = new Block(buffer);
        block.used = ++this.#clock;
        this.#blocks.add(block);
        const places = new Map(block.head.rotations.map((id, place) => [id, place]));
        const starts = this.#starts(block);
        for (const key of keys) {
            const range = starts.get(places.get(key) ?? 65535) ?? [0, 0];
            this.#split(block, key, range, first, last);
        }
        this.#putViolations(block);
        this.#tidy();
    }

    /**
     * Returns the range of each rotation in a block's sort order.
     * @param {Block} block
     */
    #starts(block) {
        /** @type {Map<number, [number, number]>} */
        const starts = new Map();
        for (let at = 0; at < block.count; at++) {
            const place = block.rotation[block.order[at] ?? 0] ?? 0;
            const range = starts.get(place);
            if (range) range[1] = at + 1;
            else starts.set(place, [at, at + 1]);
        }
        return starts;
    }

    /** @param {Block} block @param {string} key @param {[number, number]} range @param {number} first
     * @param {number} last */
    #split(block, key, [start, end], first, last) {
        let weeks = this.#pieces.get(key);
        if (!weeks) this.#pieces.set(key, (weeks = new Map()));
        let at = start;
        for (let week = first; week <= last; week++) {
            const before = at;
            const until = weekStart(week + 1);
            while (at < end && (block.departure[block.order[at] ?? 0] ?? 0) < until) at++;
            weeks.set(week, { block, start: before, end: at, isOutdated: false });
        }
    }

    /** @param {Block} block */
    #putViolations(block) {
        const rotations = new Set(block.head.rotations);
        for (const rotation of rotations) this.#violations.delete(rotation);
        for (const [leg, { rotation }] of this.#overlaps) {
            if (rotation !== null && rotations.has(rotation)) this.#overlaps.delete(leg);
        }
        /** @type {Map<string, { period: string, problem: string }[]>} */
        const conflicts = new Map();
        for (const [leg, period, problem] of block.head.maintenance_conflicts ?? []) conflicts.set(leg, [...conflicts.get(leg) ?? [], { period, problem }]);
        for (const [kind, rotation, leg, other, detail, stood, needed] of block.head.violations) {
            if (!kind || !rotation || !leg) continue;
            const violation = {
                kind, rotation, leg, other: other ?? null, detail: detail ?? null,
                stood: stood ? Number(stood) : null, needed: needed ? Number(needed) : null,
                conflict: kind === 'maintenance' ? conflicts.get(leg)?.shift() : undefined,
            };
            if (kind === 'airplane') {
                this.#overlaps.set(other ?? leg, violation);
                continue;
            }
            let ofRotation = this.#violations.get(rotation);
            if (!ofRotation) this.#violations.set(rotation, (ofRotation = new Map()));
            ofRotation.set(leg, [...ofRotation.get(leg) ?? [], violation]);
        }
    }

    /** Evicts the least recently used blocks and those that are no longer referenced. */
    #tidy() {
        let count = 0;
        for (const block of [...this.#blocks].sort((a, b) => b.used - a.used)) {
            count += block.count;
            if (count > LEGS_MAX && block.used < this.#clock) this.#blocks.delete(block);
        }
        for (const [key, weeks] of this.#pieces) {
            for (const [week, { block }] of weeks) if (!this.#blocks.has(block)) weeks.delete(week);
            if (!weeks.size) this.#pieces.delete(key);
        }
        const used = new Set([...this.#pieces.values()].flatMap(weeks => [...weeks.values()].map(it => it.block)));
        for (const block of this.#blocks) if (!used.has(block)) this.#blocks.delete(block);
    }

    /**
     * Returns whether the legs of a rotation and week are cached and up to date.
     * @param {string} key
     * @param {number} week
     */
    has(key, week) {
        const piece = this.#pieces.get(key)?.get(week);
        return piece !== undefined && !piece.isOutdated;
    }

    /**
     * Marks rotations as stale. Their cached legs stay visible until they are reloaded.
     * @param {Iterable<string>} [keys] all if not given
     */
    outdate(keys = this.#pieces.keys()) {
        for (const key of keys) {
            for (const piece of this.#pieces.get(key)?.values() ?? []) piece.isOutdated = true;
        }
    }

    /**
     * Discards the legs of a rotation, or the unassigned legs.
     * @param {string} key
     */
    forget(key) {
        this.#pieces.delete(key);
    }

    clear() {
        this.#pieces.clear();
        this.#blocks.clear();
        this.#violations.clear();
        this.#overlaps.clear();
    }

    /**
     * Visits the legs that overlap a time range, in order of departure.
     * @param {string} key @param {number} from @param {number} to @param {(block: Block, row: number) => void} visit
     */
    #visit(key, from, to, visit) {
        const weeks = this.#pieces.get(key);
        if (!weeks) return;
        for (let week = weekOf(from - LEG_LONGEST); week <= weekOf(to); week++) {
            const piece = weeks.get(week);
            if (!piece) continue;
            const { block } = piece;
            block.used = ++this.#clock;
            for (let at = piece.start; at < piece.end; at++) {
                const row = block.order[at] ?? 0;
                if ((block.departure[row] ?? 0) >= to) break;
                if ((block.arrival[row] ?? 0) > from) visit(block, row);
            }
        }
    }

    /**
     * Returns the legs that overlap a time range, ordered by departure.
     * @param {string} key @param {number} from @param {number} to
     */
    legs(key, from, to) {
        /** @type {Leg[]} */
        const found = [];
        this.#visit(key, from, to, (block, row) => found.push(block.leg(row)));
        return found;
    }

    /**
     * Returns the block minutes of the legs that depart in a time range.
     * @param {string} key @param {number} from @param {number} to
     */
    minutes(key, from, to) {
        let sum = 0;
        this.#visit(key, from, to, ({ departure, arrival }, row) => {
            if ((departure[row] ?? 0) >= from) sum += (arrival[row] ?? 0) - (departure[row] ?? 0);
        });
        return sum / MINUTE;
    }

    /** @param {string} id @returns {Leg|undefined} */
    leg(id) {
        const bytes = Uint8Array.from(id.replaceAll('-', '').match(/../g) ?? [], it => parseInt(it, 16));
        if (bytes.length !== 16) return undefined;
        for (const block of [...this.#blocks].sort((a, b) => b.used - a.used)) {
            const row = block.find(bytes);
            if (row < 0) continue;
            const leg = block.leg(row);
            const piece = this.#pieces.get(leg.rotation ?? OPEN)?.get(weekOf(leg.departure));
            // Ignore superseded blocks: a newer response may have moved or removed the leg.
            if (piece?.block === block) return leg;
        }
        return undefined;
    }

    /**
     * Returns the violations between a leg and its predecessor, which need not be cached.
     * @param {Leg} leg @returns {Violation[]}
     */
    before(leg) {
        return [...this.#violations.get(leg.rotation ?? OPEN)?.values() ?? []].flat().filter(it => it.other === leg.id);
    }

    /**
     * Returns the violations between a leg and its successor, its maintenance conflicts, and any overlap of rotations that starts at the leg.
     * @param {Leg} leg @returns {Violation[]}
     */
    after(leg) {
        const found = this.#violations.get(leg.rotation ?? OPEN)?.get(leg.id) ?? [];
        const overlap = this.#overlaps.get(leg.id);
        return overlap ? [...found, overlap] : found;
    }
}
