// What is asked of the server. Nothing else of the board knows HTTP.

import { takeEarly } from './early.js';
import { dayName, isoTime } from './time.js';
import { OPEN, weekOf, weekStart, LEG_LONGEST } from './store.js';

/** @typedef {import('./store.js').Store} Store */
/** @typedef {{ keys: string[], first: number, last: number, controller: AbortController }} Running */
/** @typedef {{ keys: string[], from: number, to: number }} Wanted */

/** What columns are called on the board. */
const COLUMNS = { departure_time: 'departure', arrival_time: 'arrival', rotation_id: 'rotation', day_of_origin: 'day of origin',
    aircraft_type: 'aircraft type', service_type: 'service type' };

/**
 * What the database says, for planners: without ids, and with days and times as the board writes them.
 * @param {string} text
 */
export const forPlanners = text => text.replace(/, id [0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, '')
    .replace(/(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(?::\d\d(?:\.\d+)?)?(?:Z|\+00))?/g, (whole, date, time) => {
        const day = Date.parse(date) / 86400e3;
        return Number.isNaN(day) ? whole : `${dayName(day)}${time ? ` ${time}Z` : ''}`;
    })
    .replace(/\b[a-z]+(?:_[a-z]+)+\b/g, name => COLUMNS[/** @type {keyof typeof COLUMNS} */ (name)] ?? name);

/** An error as the database says it. */
export class ApiError extends Error {
    /** @param {number} status @param {{ sqlstate?: string, message?: string, detail?: string, hint?: string }} said */
    constructor(status, said) {
        super(forPlanners(said.message ?? 'The server does not answer.'));
        this.status = status;
        this.sqlstate = said.sqlstate ?? '';
        this.detail = said.detail ? forPlanners(said.detail) : null;
        /** It may hold a statement, which stays as it is. */
        this.hint = said.hint ?? null;
    }
}

/** How long a question may take before the planner is told that the board waits, in milliseconds. */
const LATE_AFTER = 400;

/** The server, and how much of the log the browser has seen. */
export class Remote {
    /** @type {Map<string, number>} */
    #positions = new Map();
    /** An instant of the past that is looked at.
     * @type {string|null} */
    asOf = null;
    /** @type {Set<Promise<Response>>} */
    #late = new Set();

    /** @param {(isWaiting: boolean) => void} waits hears whether any answer is late */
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

    /** Has later answers cover this position.
     * @param {string|null|undefined} position */
    follow(position) {
        for (const pair of (position ?? '').split(',')) {
            const [shard, at] = pair.split(':');
            if (shard === undefined || at === undefined) continue;
            this.#positions.set(shard, Math.max(this.#positions.get(shard) ?? 0, Number(at)));
        }
    }

    /** @param {string} path below /api/ @param {object|null} body none for a GET @param {AbortSignal} [signal] */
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
        const answer = await this.#watch(early ?? fetch(`/api/${path}`, request)).catch(error => {
            if (error.name === 'AbortError') throw error;
            throw new ApiError(0, { message: 'The server cannot be reached.' });
        });
        if (!answer.ok) throw new ApiError(answer.status, await answer.json().catch(() => ({})));
        this.follow(answer.headers.get('Rotabase-Position'));
        return answer;
    }

    /** @param {string} path @param {object|null} [body] @param {AbortSignal} [signal] @returns {Promise<any>} */
    async json(path, body = null, signal) {
        return (await this.ask(path, body, signal)).json();
    }

    /** Rows of one statement.
     * @param {string} sql @param {unknown[]} [parameters] @param {AbortSignal} [signal]
     * @returns {Promise<(string|null)[][]>} */
    async rows(sql, parameters = [], signal) {
        return (await this.json('sql', { sql, parameters }, signal)).rows;
    }
}

/** The questions that run at once, since a login has four sessions. */
const RUNNING_MAX = 3;

/** The rotations of one question. */
const ROTATIONS_MAX = 250;

/** Reads the legs that are seen, then those around them, and gives up what is out of sight again. */
export class Reader {
    /** @type {Running[]} */
    #running = [];
    /** What is seen, and what is around it.
     * @type {Wanted[][]} */
    #wanted = [];
    /** @type {(() => void)[]} */
    #waiting = [];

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

    /** @param {Wanted[]} seen @param {Wanted[]} around read once the other is there */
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

    /** Settles when all is there that is wanted first. */
    async settled() {
        this.#go();
        if (this.#running.length) await new Promise(done => this.#waiting.push(() => done(undefined)));
    }

    /** Whether something is on its way. */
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

    /** Rotations that miss the same weeks.
     * @param {Wanted} wanted @returns {Running|null} */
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
        const question = { rotations: open ? [] : keys, open, from: isoTime(from), to: isoTime(to) };
        try {
            const answer = await this.remote.ask('legs', question, controller.signal);
            const buffer = await answer.arrayBuffer();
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

    /** Gives up questions whose answers would be out of date.
     * @param {ReadonlySet<string>} [keys] all if not given */
    stop(keys) {
        for (const running of this.#running.filter(it => !keys || it.keys.some(key => keys.has(key)))) this.#end(running);
    }
}
