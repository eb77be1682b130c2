// Keeps the board in sync with the database by loading data that scrolls into view or has changed.

import { showViolations } from '../pages/parts.js';
import { averagedDays } from './block-hours.js';
import { Days } from './days.js';
import { needsSums } from './early.js';
import { Reader } from './fetch.js';
import { readSchedule } from './lines.js';
import { isSurface } from './marks.js';
import { AROUND, LEG_LONGEST, OPEN, weekOf, weekStart } from './store.js';
import { look } from './theme.js';
import { DAY, isoTime } from './time.js';
import { Unassigned, sumIn } from './unassigned.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {{ rotations?: Record<string, string>|string[], kinds?: string[], position?: string, keepsEntries?: boolean }} Note */

/** The delay before loading legs while scrolling, and the idle time before updating totals, in milliseconds. */
const ASKS_AFTER = 60;
const RESTS_AFTER = 160;

/**
 * The maximum number of unassigned legs to load, which leaves memory for assigned legs. Above it, only counts appear.
 */
const OPEN_MAX = 120_000;

/** The number of attempts to load legs outside the view. Scrolling or a colleague's change can interrupt one. */
const LOADS_MAX = 4;

/**
 * Returns the query that counts the pool's legs by day in the time zone `$1`, and by service type.
 * @param {string|null} condition
 */
const poolDays = condition => `SELECT (departure_time AT TIME ZONE $1)::date, service_type, count(*), aircraft_type FROM legs
    WHERE rotation_id IS NULL AND operating_carrier IS NULL${condition ? ` AND ${condition}` : ''} GROUP BY 1, 2, 4`;

/**
 * Sums the rows of `poolDays` by day.
 * @param {(string|null)[][]} rows
 */
function byDay(rows) {
    /** @type {Map<number, number>} */
    const days = new Map();
    for (const [date, , count] of rows) {
        const day = Date.parse(date ?? '') / 86400e3;
        days.set(day, (days.get(day) ?? 0) + Number(count));
    }
    return days;
}

const LAST_DAY = 'SELECT max(departure_time)::date FROM legs';

const ROTATIONS = `SELECT id, name, floor(extract(epoch FROM first_departure) * 1000), floor(extract(epoch FROM last_arrival) * 1000)
    FROM rotations WHERE id = ANY ($1::uuid[])`;

export class Reading {
    #asking = 0;
    #resting = 0;
    /** The latest load of daily totals. */
    #daysRead = Promise.resolve();
    /** The sequence numbers of the latest request for lines and of the response on display. */
    #lines = { asked: 0, shown: 0 };
    /** The latest load of the season's violations, and whether it is still queued behind the previous one. */
    #findings = { read: Promise.resolve(), isWaiting: false };
    /**
     * The time range to which the filter was last applied.
     * @type {[number, number]}
     */
    #filtered = [0, 0];
    /**
     * The daily number of the pool's flights that match the filter.
     * @type {Map<number, number>}
     */
    openDays = new Map();
    /**
     * The same counts including surface transport.
     * @type {Map<number, number>}
     */
    #poolDays = new Map();
    /**
     * The time range of all legs without a rotation, regardless of the filter.
     * @type {[number, number]|null}
     */
    poolSeason = null;
    /** Whether any leg without a rotation is surface transport. */
    hasSurface = false;
    /**
     * The UTC day of the schedule's last departure.
     * @type {number|null}
     */
    lastDay = null;

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        const readView = () => {
            this.look();
            return Promise.all([this.reader.settled(), this.#daysRead]);
        };
        /** @param {import('./fetch.js').ApiError} error */
        const failed = error => board.retries.add('legs', error, readView);
        this.reader = new Reader(board.remote, board.store, (keys, from, to) => this.#arrived(keys, from, to), failed);
        this.days = new Days(board.remote, rotations => this.renew(rotations), failed);
        this.unassigned = new Unassigned(board);
    }

    /** Schedules loading after the view has moved. */
    moved() {
        if (!this.#asking) {
            this.#asking = setTimeout(() => {
                this.#asking = 0;
                this.look();
            }, ASKS_AFTER);
        }
        clearTimeout(this.#resting);
        this.#resting = setTimeout(() => this.#rest(), RESTS_AFTER);
    }

    /** Loads the visible legs, then half a screen around them. */
    look() {
        const { board } = this;
        const { sheet, rows } = board;
        if (!board.isRead) return;
        const [from, to] = board.span;
        const first = Math.floor(sheet.top / board.lineHeight);
        const count = Math.ceil(sheet.planHeight / board.lineHeight) + 1;
        /** @param {number} start @param {number} end */
        const keys = (start, end) => rows.rows.slice(Math.max(0, start), end)
            .flatMap(row => row.line?.rotations.map(it => it.id) ?? []);
        const seen = keys(first, first + count);
        const around = keys(first - count / 2, first + count * 1.5);
        if (board.isFar) {
            this.#daysRead = this.days.want([...new Set([...seen, ...around])], ...board.season);
            return;
        }
        // Checking whether a dragged leg fits on a line requires its neighbours there, so load at least that far.
        const half = Math.max((to - from) / 2, AROUND + LEG_LONGEST);
        /** @param {number} more the margin on both sides of the view */
        const open = more => (this.readsOpen(from - more, to + more) ? [OPEN] : []);
        this.reader.want([{ keys: seen, from, to }, { keys: open(0), from, to }],
            [{ keys: [...around, ...open(half)], from: from - half, to: to + half }]);
    }

    /**
     * Loads the legs of some lines and the unassigned legs in a time range, whether or not they are in view. Rejects
     * if any are missing.
     * @param {import('./lines.js').Line[]} lines @param {number} from @param {number} to
     */
    async load(lines, from, to) {
        const keys = lines.flatMap(line => line.rotations.map(it => it.id));
        const open = this.fitsOpen(from, to) ? [OPEN] : [];
        const weeks = Array.from({ length: weekOf(to) - weekOf(from) + 1 }, (_, at) => weekOf(from) + at);
        for (let attempt = 0; attempt < LOADS_MAX; attempt++) {
            this.reader.want([{ keys, from, to }, { keys: open, from, to }], []);
            await this.reader.settled();
            if ([...keys, ...open].every(key => weeks.every(week => this.board.store.has(key, week)))) return;
        }
        throw new Error('Some legs could not be loaded. Try again.');
    }

    /**
     * Returns the number of the pool's legs that depart on the days of a time range, including surface transport.
     * @param {number} from @param {number} to
     */
    countPool(from, to) {
        return sumIn(this.#poolDays, from, to);
    }

    /**
     * Returns whether the unassigned legs of a time range are loaded individually rather than only counted.
     * @param {number} from @param {number} to
     */
    readsOpen(from, to) {
        return !this.board.isFar && this.fitsOpen(from, to);
    }

    /**
     * Returns whether the weeks of a time range have few enough unassigned legs to load them.
     * @param {number} from @param {number} to
     */
    fitsOpen(from, to) {
        return this.countPool(weekStart(weekOf(from - LEG_LONGEST)), weekStart(weekOf(to) + 1)) <= OPEN_MAX;
    }

    /** Updates everything that depends on the whole visible range, once scrolling has stopped. */
    #rest() {
        const { board } = this;
        const [from, to] = board.span;
        const [start, end] = this.#filtered;
        // Before the first request there is no filtered span that the view could have left.
        const hasLeftSpan = this.#lines.asked > 0 && (from < start || to > end);
        if (board.filter.length && hasLeftSpan) void board.retries.run('lines', () => this.lines(false));
        void board.retries.run('unassigned', () => this.unassigned.readView());
        board.fold();
        board.layout.arrangePool(false);
        board.sheet.heads.renew(null);
        board.sheet.request();
        board.dispatchEvent(new Event('rest'));
    }

    /** @param {string[]} keys @param {number} from @param {number} to */
    #arrived(keys, from, to) {
        const { board } = this;
        if (keys[0] === OPEN) board.layout.arrangePool(true);
        else this.renew(keys, from - DAY, to + DAY);
        board.sheet.request();
        board.dispatchEvent(new Event('legs'));
    }

    /**
     * Redraws the lines that contain the given rotations.
     * @param {Iterable<string>} rotations @param {number} [from] @param {number} [to]
     */
    renew(rotations, from = -Infinity, to = Infinity) {
        const { rows, sheet: { plan, heads } } = this.board;
        const found = rows.ofRotations(rotations);
        plan.renew(found, from / plan.perPixel, to / plan.perPixel);
        heads.renew(found);
        this.board.sheet.request();
    }

    /**
     * Loads the aircraft and their rotations.
     * @param {boolean} isSorted whether existing lines may be reordered
     * @param {number} [until] a time beyond the view up to which the filter must also look for legs
     */
    async lines(isSorted, until = -Infinity) {
        const { board } = this;
        const [from, to] = board.span;
        const half = board.filter.length ? (to - from) / 2 : 0;
        this.#filtered = [from - half, Math.max(to + half, until)];
        const { filter } = board;
        // The order by block hours must cover the same days as the figures in the row headers.
        const { first, last } = averagedDays(board, from, to);
        const summed = board.sorting === 'hours' && !filter.length ? [first * DAY, (last + 1) * DAY] : this.#filtered;
        const [start, end] = summed.map(isoTime);
        const question = needsSums(filter, board.sorting) ? { from: start, to: end, filter } : {};
        const number = ++this.#lines.asked;
        const answer = await board.api('lines', question);
        const [before, wasRead] = [board.schedule.poolCondition, board.isRead];
        if (number > this.#lines.shown) [board.schedule, this.#lines.shown, this.reader.filter] = [readSchedule(answer), number, filter];
        board.isRead = true;
        board.arrange(isSorted);
        if (!wasRead || board.schedule.poolCondition === before) return;
        // Read the counts first, because they determine whether the legs are loaded individually.
        board.store.forget(OPEN);
        this.reader.stop(new Set([OPEN]));
        clearTimeout(this.#asking);
        this.#asking = 0;
        await this.findings();
    }

    /**
     * Loads the season's violations and counts of unassigned legs. Runs one load at a time and coalesces waiting calls.
     */
    findings() {
        const state = this.#findings;
        if (!state.isWaiting) {
            state.isWaiting = true;
            state.read = state.read.then(() => {
                state.isWaiting = false;
                return this.#readFindings();
            });
        }
        return state.read;
    }

    /** Loads the daily counts of legs without a rotation. */
    async #readPool() {
        const { remote, schedule: { poolCondition } } = this.board;
        const { zone } = look;
        const all = await remote.rows(poolDays(null), [zone.name]);
        const matching = poolCondition ? await remote.rows(poolDays(poolCondition), [zone.name]) : all;
        /** @param {(string|null)[]} row */
        const isSurfaceRow = row => isSurface({ service: row[1] ?? '', type: row[3] ?? '' });
        const days = [...byDay(all).keys()];
        this.poolSeason = days.length ? [zone.start(Math.min(...days)), zone.start(Math.max(...days) + 1) - 1] : null;
        this.hasSurface = all.some(isSurfaceRow);
        this.#poolDays = byDay(matching);
        this.openDays = byDay(matching.filter(row => !isSurfaceRow(row)));
    }

    async #readLastDay() {
        const [row] = await this.board.remote.rows(LAST_DAY);
        this.lastDay = row?.[0] ? Date.parse(row[0]) / 86400e3 : null;
    }

    async #readFindings() {
        const { board } = this;
        try {
            await Promise.all([this.#readPool(), this.#readLastDay(), this.unassigned.read(), board.findings.read(board.remote)]);
        } catch (error) {
            return board.retries.add('findings', /** @type {import('./fetch.js').ApiError} */ (error), () => this.findings());
        }
        board.findings.isRead = true;
        if (!board.remote.asOf) showViolations(board.findings.count);
        this.look();
        board.layout.arrangePool(false);
        board.sheet.heads.renew(null);
        if (board.isFar) board.sheet.plan.renew(null);
        board.sheet.request();
        board.dispatchEvent(new Event('findings'));
    }

    /**
     * Reloads changed data and resolves once it is drawn. After a failure, it resolves and schedules a full reload.
     * @param {Note} [note] everything if not given
     */
    refresh(note) {
        return this.#reload(note).catch(error => this.board.retries.add('everything', error, () => this.#reload()));
    }

    /** @param {Note} [note] */
    async #reload(note) {
        const { board } = this;
        board.remote.follow(note?.position);
        if (!note?.keepsEntries) board.past.outdateEntries();
        const rotations = note && (Array.isArray(note.rotations) ? note.rotations : Object.keys(note.rotations ?? {}));
        // The minimum ground times of airports and aircraft can affect any line, so reload everything if they change.
        const some = note?.kinds?.some(it => it !== 'open') ? undefined : rotations;
        // Violations between two rotations of an aircraft are loaded with the earlier one, so reload the whole line.
        this.#outdate(some && [OPEN, ...some.flatMap(id => board.rows.lineOf(id)?.rotations.map(it => it.id) ?? id)]);
        if (!some || await this.#areOther(some)) {
            await this.lines(false);
            this.look();
        }
        await this.reader.settled();
        void this.#followDesignators();
        await board.settled();
    }

    /**
     * Marks legs as stale and reloads them.
     * @param {string[]} [keys] rotations or OPEN; all if not given
     */
    #outdate(keys) {
        this.board.store.outdate(keys);
        this.reader.stop(keys && new Set(keys));
        this.days.outdate(keys);
        this.look();
    }

    /**
     * Returns whether any of the rotations was added, removed or renamed, or has a different start or end.
     * @param {string[]} ids
     */
    async #areOther(ids) {
        const { remote, schedule: { rotations } } = this.board;
        const rows = ids.length ? await remote.rows(ROTATIONS, [ids]) : [];
        return rows.length !== new Set(ids.filter(id => rotations.has(id))).size || rows.some(([id, name, first, last]) => {
            const known = rotations.get(id ?? '');
            return !known || known.name !== name || (known.first ?? 0) !== Number(first) * 1000 || (known.last ?? 0) !== Number(last) * 1000;
        });
    }

    /** Reloads the violations, then the rotations in which a leg has gained or lost a duplicate flight number. */
    async #followDesignators() {
        const shared = () => new Map(this.board.findings.all.filter(it => it.kind === 'designator').map(it => [it.leg, it.rotation]));
        const before = shared();
        await this.findings();
        const after = shared();
        const changed = [...before, ...after].filter(([leg]) => before.has(leg) !== after.has(leg));
        if (changed.length) this.#outdate(changed.map(([, rotation]) => rotation ?? OPEN));
    }

    /** Discards the cached legs and totals before switching to another point in time. */
    clear() {
        this.reader.stop();
        this.board.store.clear();
        this.days.clear();
    }
}
