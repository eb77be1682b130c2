// Others at work: what they change is read again, and marked for a minute.

import { font, widthOf } from '../board/bar.js';
import { look } from '../board/theme.js';
import { since } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {{ rotations?: Record<string, string>, kinds?: string[], position?: string, reload?: boolean }} Note */
/** @typedef {{ user: string, at: number }} Mark */

/** How long a change is marked, in milliseconds. */
const MARKED_FOR = 60_000;

/** The pauses before the server is asked for news again. */
const PAUSE_MIN = 500;
const PAUSE_MAX = 10_000;

/** What is read again after a change of this browser, and up to which position.
 *  @typedef {{ rotations: string[], kinds: string[], position: string }} Read */

/** The changes of this browser whose notes may be on their way. */
const READ_MAX = 20;

/**
 * Whether a position covers another.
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
     * By leg.
     * @type {Map<string, Mark>}
     */
    #marks = new Map();
    /**
     * What is not read yet.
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

    /** Listens for as long as the page is there. */
    listen() {
        const scheme = location.protocol === 'https:' ? 'wss' : 'ws';
        // The board has begun to read when its page was made; the server says if anything has changed since.
        const after = this.#hasBeenOn ? '' : `?after=${document.getElementById('board')?.dataset.position ?? ''}`;
        const socket = new WebSocket(`${scheme}://${location.host}/api/live${after}`);
        const { state } = this.board.parts;
        socket.addEventListener('open', () => {
            this.#pause = PAUSE_MIN;
            state.textContent = 'live';
            // What happened meanwhile was told to nobody here.
            if (this.#hasBeenOn) this.#note({ reload: true });
            this.#hasBeenOn = true;
        });
        socket.addEventListener('message', event => this.#note(JSON.parse(event.data)));
        socket.addEventListener('close', async () => {
            state.textContent = 'no connection: what others change is not shown';
            if (await this.#isLoggedOut()) {
                state.textContent = 'logged out';
                // A change that was not stored for this reason says so, and is worth more.
                if (this.board.parts.saidActions.textContent?.includes('Log in')) return;
                return this.board.say('You are not logged in any more. What you see may be old.', [{ name: 'Log in', run: () => location.reload() }]);
            }
            setTimeout(() => this.listen(), this.#pause);
            this.#pause = Math.min(PAUSE_MAX, this.#pause * 2);
        });
    }

    /** Whether the server is there, but does not know this browser any more, as after a new start. */
    #isLoggedOut() {
        return this.board.api('me').then(() => false, error => error.status === 401);
    }

    /** @param {Note} note */
    #note(note) {
        if (this.board.remote.asOf || this.#isKnown(note)) return;
        const before = this.#waiting;
        this.#waiting = {
            rotations: { ...before?.rotations, ...note.rotations },
            kinds: [...new Set([...before?.kinds ?? [], ...note.kinds ?? []])],
            reload: before?.reload === true || note.reload === true,
            ...(note.position ?? before?.position ? { position: note.position ?? before?.position ?? '' } : {}),
        };
        if (!this.#isReading) void this.#read();
    }

    /**
     * Notes what is read again anyway.
     * @param {Read} read
     */
    know(read) {
        this.#known = [...this.#known, read].slice(-READ_MAX);
    }

    /**
     * Whether all of a note is read again anyway.
     * @param {Note} note
     */
    #isKnown({ rotations = {}, kinds = [], position, reload }) {
        return !reload && position !== undefined && this.#known.some(it => covers(it.position, position)
            && Object.keys(rotations).every(id => it.rotations.includes(id)) && kinds.every(kind => it.kinds.includes(kind)));
    }

    /** Reads what has changed, and what changes meanwhile afterwards. */
    async #read() {
        this.#isReading = true;
        try {
            for (let note = this.#waiting; note; note = this.#waiting) {
                this.#waiting = null;
                const before = this.#seen(note);
                this.board.remote.follow(note.position);
                await this.board.refresh(note.reload ? undefined : note);
                this.#mark(before, note);
            }
        } catch (error) {
            this.board.fail(/** @type {import('../board/fetch.js').ApiError} */ (error));
            // The next note has everything read again.
            this.#waiting = { ...this.#waiting, reload: true };
        } finally {
            this.#isReading = false;
        }
    }

    /**
     * The legs in view of rotations that others have changed.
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
     * A dot on what others have changed, with a name where the pointer is.
     * @param {CanvasRenderingContext2D} context
     */
    #paint(context) {
        if (!this.#marks.size) return;
        const { board } = this;
        const { axisHeight, planHeight, planWidth } = board.sheet;
        context.beginPath();
        context.rect(board.headWidth, axisHeight, planWidth, planHeight);
        context.clip();
        const { theme, em } = look;
        for (const [id, { user, at }] of this.#marks) {
            const leg = this.draft.stateOf(id) ? undefined : board.leg(id);
            const place = leg && board.scene.place(leg);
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
