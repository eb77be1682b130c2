// The board's HTTP client, and the loader that fetches legs through it.

import { BASE, takeEarly } from './early.js';
import { isoTime } from './time.js';
import { OPEN, weekOf, weekStart, LEG_LONGEST } from './store.js';

/** @typedef {import('./store.js').Store} Store */
/** @typedef {{ keys: string[], first: number, last: number, controller: AbortController }} Running */
/** @typedef {{ keys: string[], from: number, to: number }} Wanted */

/** The console's terms for the names in SQL. */
const TERMS = new Map(Object.entries({ departure_time: 'STD', arrival_time: 'STA', rotation_id: 'rotation', day_of_origin: 'day of origin',
    aircraft_type: 'aircraft type', service_type: 'service type', airplane: 'aircraft', airplanes: 'aircraft', Airplane: 'Aircraft' }));

/**
 * Replaces single SQL names in a text for display. Quoted names stay unchanged, because users choose them.
 * @param {string} text
 */
export const forPlanners = text => text.replace(/"[^"]*"|\w+/g, name => TERMS.get(name) ?? name);

/** The SQLSTATE of overlapping legs. The message names both, and the detail repeats them with their ids. */
export const OVERLAP = '23P01';

/** The SQLSTATE of a cancelled statement. */
export const CANCELLED = '57014';

/**
 * The values that the text of an error names. Only the fields that scripts read are listed.
 * @typedef {{ kind: string, change?: string }} Cause
 */

/** A failed request, with the SQLSTATE, detail and hint that the database reported. */
export class ApiError extends Error {
    /** @param {number} status @param {{ sqlstate?: string, message?: string, detail?: string, hint?: string, cause?: Cause|null }} said */
    constructor(status, said) {
        super(forPlanners(said.message ?? 'The server is not responding.'));
        this.status = status;
        this.sqlstate = said.sqlstate ?? '';
        this.detail = said.detail && said.sqlstate !== OVERLAP ? forPlanners(said.detail) : null;
        /** The hint may contain SQL, so it is not rewritten. */
        this.hint = said.hint ?? null;
        /** @type {Cause|null} */
        this.reason = said.cause ?? null;
    }
}

/**
 * Throws the error for a missing or incomplete response.
 * @param {Error} error @returns {never}
 */
function connectionLost(error) {
    if (error.name === 'AbortError') throw error;
    throw new ApiError(0, { message: 'The server cannot be reached.' });
}

/** The time after which a pending request shows the waiting indicator, in milliseconds. */
const LATE_AFTER = 400;

/** The API client. It tracks the latest log position that the browser has seen in each shard. */
export class Remote {
    /** @type {Map<string, number>} */
    #positions = new Map();
    /**
     * The past point in time to query, or null for the present.
     * @type {string|null}
     */
    asOf = null;
    /** @type {Set<Promise<Response>>} */
    #late = new Set();

    /** @param {(isWaiting: boolean) => void} waits called with whether any response is overdue */
    constructor(waits) {
        this.waits = waits;
    }

    /** @param {Promise<Response>} answer */
    #watch(answer) {
        const timer = setTimeout(() => {
            this.#late.add(answer);
            this.waits(true);
        }, LATE_AFTER);
        return answer.finally(() => {
            clearTimeout(timer);
            if (this.#late.delete(answer)) this.waits(this.#late.size > 0);
        });
    }

    /**
     * Ensures that later responses reflect at least this log position.
     * @param {string|null|undefined} position
     */
    follow(position) {
        for (const pair of (position ?? '').split(',')) {
            const [shard, at] = pair.split(':');
            if (shard === undefined || at === undefined) continue;
            this.#positions.set(shard, Math.max(this.#positions.get(shard) ?? 0, Number(at)));
        }
    }

    /** @param {string} path below /api/ @param {object|null} body null for a GET @param {AbortSignal} [signal] */
    async ask(path, body, signal) {
        /** @type {Record<string, string>} */
        const headers = {};
        if (body) headers['Content-Type'] = 'application/json';
        if (this.#positions.size) {
            headers['Rotabase-Position'] = [...this.#positions].map(it => it.join(':')).join(',');
        }
        /** @type {RequestInit} */
        const request = { method: body ? 'POST' : 'GET', headers };
        if (body) request.body = JSON.stringify(this.asOf ? { as_of: this.asOf, ...body } : body);
        if (signal) request.signal = signal;
        const early = takeEarly(path, body ? String(request.body) : undefined);
        const answer = await this.#watch(early ?? fetch(`${BASE}/api/${path}`, request)).catch(connectionLost);
        if (!answer.ok) throw new ApiError(answer.status, await answer.json().catch(() => ({})));
        this.follow(answer.headers.get('Rotabase-Position'));
        return answer;
    }

    /** @param {string} path @param {object|null} [body] @param {AbortSignal} [signal] @returns {Promise<any>} */
    async json(path, body = null, signal) {
        return (await this.ask(path, body, signal)).json().catch(connectionLost);
    }

    /** @param {string} path @param {object} body @param {AbortSignal} [signal] */
    async bytes(path, body, signal) {
        return (await this.ask(path, body, signal)).arrayBuffer().catch(connectionLost);
    }

    /**
     * Runs one SQL statement and returns its rows.
     * @param {string} sql @param {unknown[]} [parameters] @param {AbortSignal} [signal]
     * @returns {Promise<(string|null)[][]>}
     */
    async rows(sql, parameters = [], signal) {
        return (await this.json('sql', { sql, parameters }, signal)).rows;
    }
}

/** The maximum number of concurrent requests for legs. A login has only four database sessions. */
const RUNNING_MAX = 3;

/** The maximum number of rotations per request. */
const ROTATIONS_MAX = 250;

/** Loads the visible legs, then the surrounding ones, and aborts requests that are no longer needed. */
export class Reader {
    /** @type {Running[]} */
    #running = [];
    /**
     * The ranges to load, by priority: visible, then surrounding.
     * @type {Wanted[][]}
     */
    #wanted = [];
    /** @type {(() => void)[]} */
    #waiting = [];
    /**
     * The filter that restricts the unassigned legs.
     * @type {import('./board.js').Word[]}
     */
    filter = [];

    /**
     * @param {Remote} remote
     * @param {Store} store
     * @param {(keys: string[], from: number, to: number) => void} arrived
     * @param {(error: ApiError) => void} failed
     */
    constructor(remote, store, arrived, failed) {
        this.remote = remote;
        this.store = store;
        this.arrived = arrived;
        this.failed = failed;
    }

    /** @param {Wanted[]} seen @param {Wanted[]} around loaded after `seen` */
    want(seen, around) {
        this.#wanted = [seen, around];
        for (const running of [...this.#running]) {
            const isWanted = [...seen, ...around].some(it => {
                const keys = new Set(it.keys);
                return weekOf(it.from - LEG_LONGEST) <= running.last && weekOf(it.to) >= running.first
                    && running.keys.some(key => keys.has(key));
            });
            if (!isWanted) this.#end(running);
        }
        this.#go();
    }

    /** Resolves once the requested legs are loaded or a request fails. */
    async settled() {
        this.#go();
        if (this.#running.length) await new Promise(done => this.#waiting.push(() => done(undefined)));
    }

    /** Whether a request is in flight. */
    get isBusy() {
        return this.#running.length > 0;
    }

    #go() {
        for (const wanted of this.#wanted) {
            for (const part of wanted) {
                while (this.#running.length < RUNNING_MAX) {
                    const missing = this.#missing(part);
                    if (!missing) break;
                    this.#read(missing);
                }
            }
            if (this.#running.length) return;
        }
        for (const done of this.#waiting.splice(0)) done();
    }

    /**
     * Returns the next request: the largest group of rotations that lack the same weeks.
     * @param {Wanted} wanted @returns {Running|null}
     */
    #missing({ keys, from, to }) {
        /** @type {Map<string, Running>} */
        const groups = new Map();
        const [first, last] = [weekOf(from - LEG_LONGEST), weekOf(to)];
        for (const key of keys) {
            /** @param {number} week */
            const lacks = week => !this.store.has(key, week)
                && !this.#running.some(it => it.first <= week && it.last >= week && it.keys.includes(key));
            let start = first;
            while (start <= last && !lacks(start)) start++;
            if (start > last) continue;
            let end = start;
            while (end < last && lacks(end + 1)) end++;
            const name = `${key === OPEN} ${start} ${end}`;
            const group = groups.get(name);
            if (!group) groups.set(name, { keys: [key], first: start, last: end, controller: new AbortController() });
            else if (group.keys.length < ROTATIONS_MAX) group.keys.push(key);
        }
        return [...groups.values()].sort((a, b) => b.keys.length - a.keys.length)[0] ?? null;
    }

    /** @param {Running} running */
    async #read(running) {
        const { keys, first, last, controller } = running;
        this.#running.push(running);
        const [from, to] = [weekStart(first), weekStart(last + 1)];
        const open = keys[0] === OPEN;
        const question = { rotations: open ? [] : keys, open, filter: open ? this.filter : [], from: isoTime(from), to: isoTime(to) };
        try {
            const buffer = await this.remote.bytes('legs', question, controller.signal);
            if (!this.#running.includes(running)) return;
            this.store.put(buffer, keys, first, last);
            this.#running.splice(this.#running.indexOf(running), 1);
            this.arrived(keys, from, to);
            this.#go();
        } catch (error) {
            if (controller.signal.aborted) return;
            this.#running.splice(this.#running.indexOf(running), 1);
            for (const done of this.#waiting.splice(0)) done();
            if (error instanceof ApiError) this.failed(error);
            else throw error;
        }
    }

    /** @param {Running} running */
    #end(running) {
        this.#running.splice(this.#running.indexOf(running), 1);
        running.controller.abort();
    }

    /**
     * Aborts requests whose responses would be stale.
     * @param {ReadonlySet<string>} [keys] all if not given
     */
    stop(keys) {
        for (const running of this.#running.filter(it => !keys || it.keys.some(key => keys.has(key)))) this.#end(running);
    }
}
