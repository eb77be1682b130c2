// The board: lines of airplanes with their legs. What else there is on the page, planning included, goes by what this
// class offers. Instants are microseconds since 1970.
//
// Picking belongs to the board (a click, with Ctrl and Shift, or a frame on the ground) as long as nobody has called
// `preventDefault()` on the event of the pointer. `surface` is the element that gets these events.

import { Remote } from './fetch.js';
import { Findings } from './findings.js';
import { readSchedule } from './lines.js';
import { button, makeParts } from './page.js';
import { Past } from './past.js';
import { Reading } from './reading.js';
import { Rows } from './rows.js';
import { LEVEL, Scale, levelOf } from './scale.js';
import { Scene } from './scene.js';
import { Sheet } from './sheet.js';
import { OPEN, Store } from './store.js';
import { colourBy, look, onThemeChange, systemTheme } from './theme.js';
import { DAY, HOUR } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./lines.js').Rotation} Rotation */
/** @typedef {import('./scene.js').Hit} Hit */
/** @typedef {import('./fetch.js').ApiError} ApiError */
/** @typedef {{ kind: string, value: string }} Word */

/** The width of an hour at first. */
const HOUR_WIDTH = 26;

export class Board extends EventTarget {
    scale = new Scale(Math.floor(Date.now() / 86400e3) * DAY, HOUR / HOUR_WIDTH);
    store = new Store();
    remote = new Remote(isWaiting => void (this.parts.waiting.hidden = !isWaiting));
    findings = new Findings();
    rows = new Rows();
    schedule = readSchedule({ airports: [], airplanes: [], rotations: [], flown: [], in_view: [], violations: [] });
    /** Whether the schedule has been read. */
    isRead = false;
    /** Legs that the strips leave out, while they are in the hand.
     * @type {Set<string>} */
    hidden = new Set();
    /** What `/api/me` says.
     * @type {any} */
    me = null;
    isDense = false;
    /** @type {import('./lines.js').Sorting} */
    sorting = 'name';
    isGrouped = false;
    /** @type {Word[]} */
    filter = [];
    /** What bars have their colours by. */
    colours = 'service';
    /** Newest first.
     * @type {Map<string, { title: string, run: () => unknown }[]>} */
    keys = new Map();
    /** What the menu of views offers beside them.
     * @type {{ name: string, title: string, run: () => void }[]} */
    commands = [];
    past = new Past(this);
    /** @type {ReadonlySet<string>} */
    #picked = new Set();
    /** @type {(() => void)[]} */
    #waiting = [];
    /** Milliseconds of work in the last frame. */
    lastFrame = 0;

    /** @param {HTMLElement} element */
    constructor(element) {
        super();
        this.parts = makeParts(element);
        this.reading = new Reading(this);
        this.scene = new Scene(this);
        this.sheet = new Sheet(this.parts.sheet, this);
        onThemeChange(() => {
            look.theme = systemTheme();
            this.sheet.clear();
            this.dispatchEvent(new Event('lines'));
        });
    }

    /** Lines as they are shown, top to bottom. */
    get lines() { return this.rows.lines; }
    /** What gets the events of pointers and keys. */
    get surface() { return this.parts.sheet; }
    get panel() { return this.parts.panel; }
    get panelActions() { return this.parts.actions; }
    get airports() { return this.schedule.airports; }
    get airplanes() { return this.schedule.airplanes; }
    get picked() { return this.#picked; }
    get lineHeight() { return this.sheet.lineHeight; }
    /** The width of the heads at the left; lines begin behind it. */
    get headWidth() { return this.sheet.headWidth; }
    /** The instants at both edges.
     * @returns {[number, number]} */
    get span() { return [this.scale.time(0), this.scale.time(this.sheet.planWidth)]; }
    /** Whether legs cannot be told apart. */
    get isFar() { return levelOf(this.scale.hour) === LEVEL.days; }
    /** The schedule's first departure and last arrival, open legs included.
     * @returns {[number, number]} */
    get season() {
        const { schedule: { season }, reading: { openDays } } = this;
        const open = [...openDays.keys()];
        if (!open.length) return season ?? this.span;
        const [first, last] = [Math.min(...open) * DAY, (Math.max(...open) + 1) * DAY - 1];
        return season ? [Math.min(season[0], first), Math.max(season[1], last)] : [first, last];
    }
    /** Whether there are any legs at all. */
    get hasLegs() { return this.schedule.season !== null || this.reading.openDays.size > 0; }

    /**
     * Legs in memory that overlap a span of time, by departure.
     * @param {Line|null} line null for open legs @param {number} from @param {number} to
     * @returns {Leg[]}
     */
    legsOf(line, from, to) {
        if (!line) return this.store.legs(OPEN, from, to);
        const legs = line.rotations.flatMap(it => this.store.legs(it.id, from, to));
        return line.rotations.length > 1 ? legs.sort((a, b) => a.departure - b.departure) : legs;
    }

    /** @param {string} id */
    leg(id) { return this.store.leg(id); }

    /** @param {Leg} leg */
    lineOf(leg) { return this.rows.lineOf(leg.rotation); }

    /**
     * Pixels from the canvas's left edge.
     * @param {number} time
     */
    x(time) { return this.headWidth + this.scale.x(time); }

    /** @param {number} x */
    time(x) { return this.scale.time(x - this.headWidth); }

    /**
     * The top of a line, or null if it is out of sight.
     * @param {Line|null} line
     */
    y(line) { return this.scene.y(line); }

    /**
     * What is under a pointer.
     * @param {{ clientX: number, clientY: number }} event
     */
    hit(event) { return this.scene.hit(event); }

    /** What is drawn and where, in pixels of the window. */
    drawn() { return this.scene.drawn(); }

    /** @param {Iterable<string>} ids */
    pick(ids) {
        this.#picked = new Set(ids);
        this.dispatchEvent(new Event('pick'));
        this.redraw();
    }

    /**
     * Has something drawn on the top canvas whenever that is drawn, until the function is called that comes back.
     * @param {(context: CanvasRenderingContext2D) => void} paint
     */
    layer(paint) {
        this.sheet.layers.add(paint);
        this.redraw();
        return () => {
            this.sheet.layers.delete(paint);
            this.redraw();
        };
    }

    redraw() { this.sheet.request(true); }

    /**
     * Has the lines of legs drawn again.
     * @param {Iterable<string>} ids
     */
    redrawLegs(ids) {
        const legs = [...ids].flatMap(id => this.leg(id) ?? []);
        this.reading.renew(legs.flatMap(it => it.rotation ?? []));
        if (legs.some(it => it.rotation === null)) this.sheet.pool.renew(null);
    }

    /**
     * Reads what has changed; done when it is drawn.
     * @param {import('./reading.js').Note} [note] everything if not given
     */
    refresh(note) { return this.reading.refresh(note); }

    /**
     * Goes to a leg, a rotation or an instant, and picks the leg.
     * @param {{ leg?: Leg|string|null, rotation?: string|null, time?: number|null }} where
     */
    async show({ leg, rotation = null, time = null }) {
        const id = typeof leg === 'string' ? leg : leg?.id;
        let found = typeof leg === 'object' ? leg : id ? this.leg(id) : null;
        if (id && !found) {
            const sql = 'SELECT rotation_id, extract(epoch FROM departure_time)::float8 FROM legs WHERE id = $1';
            const [row] = await this.remote.rows(sql, [id]);
            if (!row) return this.say('This leg is not there any more.');
            [rotation, time] = [row[0] ?? null, Number(row[1]) * 1e6];
        }
        this.goTo(found?.rotation ?? rotation, found?.departure ?? time);
        if (!id) return;
        if (!found) {
            this.reading.look();
            await this.reading.reader.settled();
            found = this.leg(id) ?? null;
        }
        this.pick([id]);
    }

    /**
     * Moves the view, if it has to.
     * @param {string|null} rotation @param {number|null} time
     */
    goTo(rotation, time) {
        const { sheet, scale } = this;
        if (time !== null) {
            const x = scale.x(time);
            if (x < 40 || x > sheet.planWidth - 160) scale.scroll(x - sheet.planWidth / 3);
            this.fold();
        }
        const row = this.rows.indexOf(this.rows.lineOf(rotation));
        if (row >= 0) {
            const y = row * this.lineHeight - sheet.top;
            if (y < 0 || y + this.lineHeight > sheet.planHeight) sheet.top += y - sheet.planHeight / 2;
        }
        this.moved();
    }

    /**
     * Moves the view as little as it has to for a leg to be seen beside its card.
     * @param {Leg} leg
     */
    reveal(leg) {
        const [x, end] = [this.scale.x(leg.departure), this.scale.x(leg.arrival)];
        const { planWidth } = this.sheet;
        if (this.isFar || x < 40 || end < planWidth - 16) return;
        this.scale.scroll(Math.round(Math.min(x - 40, end - planWidth + 16)));
        this.moved();
    }

    /**
     * Shows a line, whatever it flies now.
     * @param {string} id
     */
    goToLine(id) {
        if (!this.lines.some(it => it.id === id)) this.rows.isOpen = true;
        this.fold();
        const row = this.rows.indexOf(this.lines.find(it => it.id === id));
        if (row >= 0) this.sheet.top = row * this.lineHeight;
        this.moved();
    }

    /** Shows lines without legs in view, or folds them. */
    unfold() {
        this.rows.isOpen = !this.rows.isOpen;
        this.fold();
    }

    foldPool() {
        this.scene.isPoolFolded = !this.scene.isPoolFolded;
        this.scene.arrangePool(false);
        this.moved();
    }

    /** @param {Word[]} filter */
    async setFilter(filter) {
        const before = this.filter;
        this.filter = filter;
        await this.readLines().catch(error => {
            this.filter = before;
            this.fail(error);
        });
    }

    /**
     * Says something below the board; a live region speaks it.
     * @param {string} text @param {{ name: string, run: () => void }[]} [actions]
     */
    say(text, actions = []) {
        this.parts.said.textContent = text;
        this.parts.saidActions.replaceChildren(...actions.map(it => button(it.name, it.run)));
    }

    /**
     * Says what went wrong, as the database does.
     * @param {ApiError} error
     */
    fail(error) {
        const actions = error.status === 401 ? [{ name: 'Log in', run: () => location.reload() }] : [];
        this.say([error.message, error.detail, error.hint].filter(Boolean).join(' · '), actions);
    }

    /**
     * Asks the server below `/api/`; an ApiError says why it does not do it.
     * @param {string} path @param {object|null} [body] none for a GET
     * @returns {Promise<any>}
     */
    api(path, body = null) { return this.remote.json(path, body); }

    /**
     * Gives a key something to do while the board has the focus. What was given last comes first; if that returns false,
     * what was given before it has its turn.
     * @param {string} key as events name it, letters large, behind `Ctrl+`, `Alt+` and `Shift+` @param {string} title
     * @param {() => unknown} run
     */
    key(key, title, run) { this.keys.set(key, [{ title, run }, ...this.keys.get(key) ?? []]); }

    /**
     * Reads who flies what.
     * @param {boolean} [isSorted] whether lines may get other places
     */
    readLines(isSorted = true) { return this.reading.lines(isSorted); }

    /** @param {boolean} [isSorted] */
    arrange(isSorted = true) {
        colourBy(this.colours, this);
        const order = { sorting: this.sorting, isGrouped: this.isGrouped, isFiltered: this.filter.length > 0 };
        const places = () => this.rows.rows.map(it => it.line?.id).join(' ');
        const before = places();
        this.rows.take(this.schedule, order, this.span, isSorted);
        // Lines that stay where they are do not blink.
        if (isSorted || places() !== before) this.sheet.clear();
        else this.sheet.renew();
        this.dispatchEvent(new Event('lines'));
        this.moved();
    }

    /** Folds lines without legs in view; the line at the top stays where it is. */
    fold() {
        const { rows, sheet, lineHeight } = this;
        const first = rows.rows.slice(Math.floor(sheet.top / lineHeight)).find(it => it.line)?.line;
        const before = rows.indexOf(first);
        if (!rows.fold(this.span, this.isGrouped)) return;
        const after = rows.indexOf(first);
        if (before >= 0 && after >= 0) sheet.top += (after - before) * lineHeight;
        sheet.clear();
        this.dispatchEvent(new Event('lines'));
        this.moved();
    }

    /** Called whenever the view has moved. */
    moved() {
        const { sheet } = this;
        if (!sheet) return;
        const height = this.scene.rows * this.lineHeight;
        sheet.top = Math.round(Math.max(0, Math.min(sheet.top, height - sheet.planHeight)));
        sheet.movedAt = performance.now();
        sheet.request();
        this.reading?.moved();
        this.dispatchEvent(new Event('view'));
    }

    /** Settles once everything is drawn. */
    settled() {
        this.sheet.request();
        return new Promise(done => this.#waiting.push(() => done(undefined)));
    }

    /**
     * Called after each frame.
     * @param {number} milliseconds of work
     */
    drew(milliseconds) {
        this.lastFrame = milliseconds;
        if (!this.sheet.isBusy) for (const done of this.#waiting.splice(0)) done();
    }
}
