// Keeps what the board shows as the database has it: reads what comes into view, and what has changed.

import { Days } from './days.js';
import { needsSums } from './early.js';
import { Reader } from './fetch.js';
import { readSchedule } from './lines.js';
import { OPEN } from './store.js';
import { DAY, isoTime } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {{ rotations?: Record<string, string>|string[], kinds?: string[], position?: string }} Note */

/** How long the view moves before legs are asked for, and how long it rests before sums are made. */
const ASKS_AFTER = 60;
const RESTS_AFTER = 160;

const OPEN_DAYS = 'SELECT departure_time::date, count(*) FROM open_legs GROUP BY 1';

export class Reading {
    #asking = 0;
    #resting = 0;
    /** What lines were filtered by legs of.
     * @type {[number, number]} */
    #filtered = [0, 0];
    /** How many open legs there are on each day.
     * @type {Map<number, number>} */
    openDays = new Map();

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        /** @param {import('./fetch.js').ApiError} error */
        const failed = error => board.fail(error);
        this.reader = new Reader(board.remote, board.store, (keys, from, to) => this.#arrived(keys, from, to), failed);
        this.days = new Days(board.remote, rotations => this.renew(rotations), failed);
    }

    /** The view has moved. */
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

    /** Has what is seen read, then half a screen around it. */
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
            void this.days.want([...new Set([...seen, ...around])], ...board.season);
            return;
        }
        const half = (to - from) / 2;
        this.reader.want([{ keys: seen, from, to }, { keys: [OPEN], from, to }],
            [{ keys: [...around, OPEN], from: from - half, to: to + half }]);
    }

    /** What says something of all that is in view is made anew once the view rests. */
    #rest() {
        const { board } = this;
        const [from, to] = board.span;
        const [start, end] = this.#filtered;
        if (board.filter.length && (from < start || to > end)) this.lines(false).catch(error => board.fail(error));
        board.fold();
        board.scene.arrangePool(false);
        board.sheet.heads.renew(null);
        board.sheet.request();
        board.dispatchEvent(new Event('rest'));
    }

    /** @param {string[]} keys @param {number} from @param {number} to */
    #arrived(keys, from, to) {
        const { board } = this;
        if (keys[0] === OPEN) board.scene.arrangePool(true);
        else this.renew(keys, from - DAY, to + DAY);
        board.sheet.request();
        board.dispatchEvent(new Event('legs'));
    }

    /**
     * Has the lines of rotations drawn again.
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
     * Reads who flies what.
     * @param {boolean} isSorted whether lines may get other places
     */
    async lines(isSorted) {
        const { board } = this;
        const [from, to] = board.span;
        const half = board.filter.length ? (to - from) / 2 : 0;
        this.#filtered = [from - half, to + half];
        const [start, end] = this.#filtered.map(isoTime);
        const question = needsSums(board.filter, board.sorting) ? { from: start, to: end, filter: board.filter } : {};
        board.schedule = readSchedule(await board.api('lines', question));
        board.isRead = true;
        board.arrange(isSorted);
    }

    /** Reads what is said of the whole season. */
    async findings() {
        const { board } = this;
        try {
            const [rows] = await Promise.all([board.remote.rows(OPEN_DAYS), board.findings.read(board.remote)]);
            this.openDays = new Map(rows.map(([day, count]) => [Date.parse(day ?? '') / 86400e3, Number(count)]));
        } catch (error) {
            return board.fail(/** @type {import('./fetch.js').ApiError} */ (error));
        }
        board.findings.isRead = true;
        board.scene.entitle();
        board.sheet.heads.renew(null);
        if (board.isFar) board.sheet.plan.renew(null);
        board.sheet.request();
        board.dispatchEvent(new Event('findings'));
    }

    /**
     * Reads what has changed; done when it is drawn.
     * @param {Note} [note] everything if not given
     */
    async refresh(note) {
        const { board } = this;
        board.remote.follow(note?.position);
        const rotations = note && (Array.isArray(note.rotations) ? note.rotations : Object.keys(note.rotations ?? {}));
        const isKnown = rotations?.every(id => board.schedule.rotations.has(id));
        board.store.outdate(rotations && [...rotations, OPEN]);
        this.days.outdate(rotations);
        if (!isKnown || note?.kinds?.some(it => it !== 'open')) await this.lines(false);
        this.look();
        await this.reader.settled();
        void this.findings();
        await board.settled();
    }

    /** Forgets everything, for another plan. */
    clear() {
        this.reader.stop();
        this.board.store.clear();
        this.days.clear();
    }
}
