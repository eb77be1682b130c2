// Live updates. Reloads the data that other users change and marks the changed legs for a minute.

import { font, widthOf } from '../board/bar.js';
import { BASE, SCENARIO } from '../board/early.js';
import { look } from '../board/theme.js';
import { clipToLines } from './paint.js';
import { since } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {{ rotations?: Record<string, string>, kinds?: string[], position?: string, reload?: boolean, by?: string|null }} Note */
/** @typedef {{ user: string, at: number }} Mark */

/** How long a changed leg stays marked, in milliseconds. */
const MARKED_FOR = 60_000;

/** The code with which the server closes the WebSocket of a user who can no longer log in. */
const USER_REMOVED = 1008;

/** The minimum and maximum delay before reconnecting, in milliseconds. */
const PAUSE_MIN = 500;
const PAUSE_MAX = 10_000;

/**
 * A change of the plan that affects a scenario's entries reloads the scenario's whole board. The board then rests
 * for this multiple of the reload's duration, in steps of `REST_STEP` milliseconds.
 */
const RESTS_FOR = 9;
const REST_STEP = 100;

/**
 * The data reloaded after a change made in this browser, and its log position.
 * @typedef {{ rotations: string[], kinds: string[], position: string }} Read
 */

/** The number of this browser's changes to remember, since their notifications may still be in flight. */
const READ_MAX = 20;

/**
 * Returns whether a log position is at or after another in every shard.
 * @param {string} position
 * @param {string} other
 */
function covers(position, other) {
    const known = new Map(position.split(',').map(it => /** @type {[string, string]} */ (it.split(':'))));
    return other.split(',').every(it => {
        const [shard, at] = it.split(':');
        return Number(known.get(shard ?? '') ?? -1) >= Number(at);
    });
}

export class Others {
    /** @type {Read[]} */
    #known = [];
    /**
     * Change markers by leg id.
     * @type {Map<string, Mark>}
     */
    #marks = new Map();
    /**
     * The merged notifications that have not been processed yet.
     * @type {Note|null}
     */
    #waiting = null;
    #isReading = false;
    #pause = PAUSE_MIN;
    #hasBeenOn = false;
    /** @type {string|null} */
    #pointed = null;

    /**
     * @param {Board} board
     * @param {import('./draft.js').Draft} draft
     */
    constructor(board, draft) {
        this.board = board;
        this.draft = draft;
        board.layer(context => this.#paint(context));
        board.surface.addEventListener('pointermove', event => this.#point(event));
    }

    /** Subscribes to change notifications and reconnects when the connection drops. */
    listen() {
        const scheme = location.protocol === 'https:' ? 'wss' : 'ws';
        // On the first connection, send the page's log position so that the server reports any change since then.
        const after = this.#hasBeenOn ? '' : `?after=${document.getElementById('board')?.dataset.position ?? ''}`;
        const socket = new WebSocket(`${scheme}://${location.host}${BASE}/api/live${after}`);
        const { state } = this.board.parts;
        socket.addEventListener('open', () => {
            this.#pause = PAUSE_MIN;
            state.textContent = 'live';
            // Notifications were missed while disconnected, so reload everything.
            if (this.#hasBeenOn) this.#note({ reload: true });
            this.#hasBeenOn = true;
        });
        socket.addEventListener('message', event => this.#note(JSON.parse(event.data)));
        socket.addEventListener('close', async ({ code }) => {
            if (code === USER_REMOVED) {
                // The user can decline the reload, so remove the schedule first.
                document.getElementById('board')?.remove();
                return location.reload();
            }
            state.textContent = 'no connection: changes by other users are not shown';
            if (await this.#isLoggedOut()) {
                state.textContent = 'logged out';
                return this.board.retries.requireLogin();
            }
            setTimeout(() => this.listen(), this.#pause);
            this.#pause = Math.min(PAUSE_MAX, this.#pause * 2);
        });
    }

    /** Returns whether the server is reachable but rejects this browser's login, as it does after a restart. */
    #isLoggedOut() {
        return this.board.api('me').then(() => false, error => error.status === 401);
    }

    /** @param {Note} note */
    #note(note) {
        if (this.board.remote.asOf || this.#isKnown(note)) return;
        // After an edit of a scenario, a notification names the user but no rotations.
        const { by } = note;
        if (by) note.rotations = Object.fromEntries(this.board.lines.flatMap(line => line.rotations.map(it => [it.id, by])));
        const before = this.#waiting;
        this.#waiting = {
            rotations: { ...before?.rotations, ...note.rotations },
            kinds: [...new Set([...before?.kinds ?? [], ...note.kinds ?? []])],
            by: by ?? before?.by ?? null,
            reload: before?.reload === true || note.reload === true,
            ...(note.position ?? before?.position ? { position: note.position ?? before?.position ?? '' } : {}),
        };
        if (!this.#isReading) void this.#read();
    }

    /**
     * Records a reload that is already in progress, so that its notification can be skipped.
     * @param {Read} read
     */
    know(read) {
        this.#known = [...this.#known, read].slice(-READ_MAX);
    }

    /**
     * Returns whether a recorded reload covers everything in a notification.
     * @param {Note} note
     */
    #isKnown({ rotations = {}, kinds = [], position, reload }) {
        return !reload && position !== undefined && this.#known.some(it => covers(it.position, position)
            && Object.keys(rotations).every(id => it.rotations.includes(id)) && kinds.every(kind => it.kinds.includes(kind)));
    }

    /**
     * Waits, unless a colleague edits the scenario.
     * @param {number} milliseconds
     */
    async #rest(milliseconds) {
        const until = performance.now() + Math.min(milliseconds, PAUSE_MAX);
        while (performance.now() < until && !this.#waiting?.by) await new Promise(done => setTimeout(done, REST_STEP));
    }

    /** Reloads changed data until no notifications are pending. */
    async #read() {
        this.#isReading = true;
        try {
            for (let note = this.#waiting; note; note = this.#waiting) {
                this.#waiting = null;
                const [before, started] = [this.#seen(note), performance.now()];
                this.board.remote.follow(note.position);
                // The user's privileges may have changed.
                if (note.reload) this.board.me = await this.board.api('me').catch(() => this.board.me);
                // Reloading single rotations reads their table.
                await this.board.refresh(note.reload || this.board.me?.grants.select_rotations === false ? undefined : { ...note, keepsEntries: true });
                this.#mark(before, note);
                if (SCENARIO && note.reload && !note.by) await this.#rest(RESTS_FOR * (performance.now() - started));
            }
        } finally {
            this.#isReading = false;
        }
    }

    /**
     * Returns the visible legs on lines that other users have changed.
     * @param {Note} note
     */
    #seen({ rotations = {}, kinds = [] }) {
        const { board } = this;
        const own = board.me?.user;
        const changed = new Set(Object.keys(rotations).filter(id => rotations[id] !== own));
        /** @type {Map<string, Leg>} */
        const legs = new Map();
        if (!changed.size && !kinds.includes('open')) return legs;
        for (const line of board.lines) {
            if (board.y(line) === null || !line.rotations.some(it => changed.has(it.id))) continue;
            for (const leg of board.legsOf(line, ...board.span)) legs.set(leg.id, leg);
        }
        return legs;
    }

    /**
     * @param {ReadonlyMap<string, Leg>} before
     * @param {Note} note
     */
    #mark(before, { rotations = {} }) {
        const { board } = this;
        const at = Date.now();
        for (const [id, user] of Object.entries(rotations)) {
            if (user === board.me?.user) continue;
            const line = board.rows.lineOf(id);
            if (!line || board.y(line) === null) continue;
            for (const leg of board.legsOf(line, ...board.span)) {
                const was = before.get(leg.id);
                const isSame = was && was.departure === leg.departure && was.arrival === leg.arrival
                    && was.rotation === leg.rotation && was.number === leg.number && was.type === leg.type;
                if (leg.rotation === id && !isSame) this.#marks.set(leg.id, { user, at });
            }
        }
        if (!this.#marks.size) return;
        board.redraw();
        setTimeout(() => {
            for (const [id, mark] of this.#marks) if (Date.now() - mark.at >= MARKED_FOR) this.#marks.delete(id);
            board.redraw();
        }, MARKED_FOR + 50);
    }

    /** @param {PointerEvent} event */
    #point(event) {
        if (!this.#marks.size) return;
        const id = this.board.hit(event).leg?.id ?? null;
        const pointed = id !== null && this.#marks.has(id) ? id : null;
        if (pointed === this.#pointed) return;
        this.#pointed = pointed;
        this.board.redraw();
    }

    /**
     * Draws a dot on each leg that another user changed, and that user's name on hover.
     * @param {CanvasRenderingContext2D} context
     */
    #paint(context) {
        if (!this.#marks.size) return;
        const { board } = this;
        clipToLines(context, board);
        const { theme, em } = look;
        for (const [id, { user, at }] of this.#marks) {
            const leg = this.draft.stateOf(id) ? undefined : board.leg(id);
            const place = leg && board.layout.place(leg);
            if (!place) continue;
            context.beginPath();
            context.arc(place.x + 1, place.y + 1, 3.5 * em, 0, 2 * Math.PI);
            context.fillStyle = theme.focus;
            context.fill();
            context.lineWidth = 1;
            context.strokeStyle = theme.ground;
            context.stroke();
            if (id !== this.#pointed) continue;
            const text = `${user}, ${since(at * 1000)}`;
            const small = font(look, true, 10.5);
            const width = widthOf(text, small) + 8 * em;
            context.fillRect(place.x - 3 * em, place.y - 19 * em, width, 15 * em);
            context.font = small;
            context.fillStyle = theme.ground;
            context.textAlign = 'left';
            context.textBaseline = 'middle';
            context.fillText(text, place.x + em, place.y - 11 * em);
        }
    }
}
