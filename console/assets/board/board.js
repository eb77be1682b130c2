// The board: a Gantt chart with one line (row) of legs per aircraft. The rest of the page, including planning, builds
// on this class. Timestamps are microseconds since 1970. The board handles selection (click, Ctrl-click, Shift-click,
// or a rectangle on the background) unless a listener calls `preventDefault()` on the pointer event. The `surface`
// element receives these events.

import { Remote } from './fetch.js';
import { Findings } from './findings.js';
import { readSchedule } from './lines.js';
import { button, makeParts } from './page.js';
import { Past } from './past.js';
import { Reading } from './reading.js';
import { Retries } from './retries.js';
import { show } from './reveal.js';
import { Rows } from './rows.js';
import { LEVEL, Scale, levelOf } from './scale.js';
import { BoardLayout } from './layout.js';
import { Sheet } from './sheet.js';
import { OPEN, Store } from './store.js';
import { colourBy, look, onThemeChange, systemTheme } from './theme.js';
import { DAY, HOUR } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {import('./lines.js').Rotation} Rotation */
/** @typedef {import('./layout.js').Hit} Hit */
/** @typedef {import('./fetch.js').ApiError} ApiError */
/** @typedef {{ kind: string, value: string }} Word */

/** The initial width of an hour, in pixels. */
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
    /**
     * The ids of legs that the strips omit while they are being dragged.
     * @type {Set<string>}
     */
    hidden = new Set();
    /**
     * The response of `/api/me`.
     * @type {any}
     */
    me = null;
    /**
     * The object that the status message is about, such as a move or an error.
     * @type {unknown}
     */
    subject = null;
    /** Whether the browser's print command produces drawn pages. Until then it prints the screen. */
    canPrint = false;
    /** The height of rows: `auto`, or a key of `ROW_HEIGHTS`. */
    rowSize = 'auto';
    /** @type {import('./lines.js').Sorting} */
    sorting = 'name';
    isGrouped = false;
    /** @type {Word[]} */
    filter = [];
    /** The attribute that determines the colour of bars. */
    colours = 'service';
    /**
     * The handlers of each keyboard shortcut, newest first.
     * @type {Map<string, { title: string, run: () => unknown }[]>}
     */
    keys = new Map();
    /**
     * Holds the first shortcut that is pressed while Find is selecting a leg, and is null at other times. Later keys
     * would be meant for the dialog of that shortcut.
     * @type {(() => void)[]|null}
     */
    deferredKeys = null;
    /**
     * Additional commands for the views menu.
     * @type {{ name: string, title: string, run: () => void }[]}
     */
    commands = [];
    past = new Past(this);
    /** @type {ReadonlySet<string>} */
    #picked = new Set();
    /** @type {(() => void)[]} */
    #waiting = [];

    /** @param {HTMLElement} element */
    constructor(element) {
        super();
        this.parts = makeParts(element);
        this.retries = new Retries(this.parts.outdated);
        this.reading = new Reading(this);
        this.layout = new BoardLayout(this);
        this.sheet = new Sheet(this.parts.sheet, this);
        onThemeChange(() => {
            look.theme = systemTheme();
            this.sheet.clear();
            this.dispatchEvent(new Event('lines'));
        });
    }

    /** The displayed lines, from top to bottom. */
    get lines() { return this.rows.lines; }
    /** The element that receives pointer and keyboard events. */
    get surface() { return this.parts.sheet; }
    get panel() { return this.parts.panel; }
    get panelActions() { return this.parts.actions; }
    get airports() { return this.schedule.airports; }
    get airplanes() { return this.schedule.airplanes; }
    get picked() { return this.#picked; }
    /** The most recently selected leg, from which keyboard navigation starts. */
    get lastPicked() { return this.leg([...this.#picked].at(-1) ?? ''); }
    get lineHeight() { return this.sheet.lineHeight; }
    /** The width of the row headers on the left, where the chart area starts. */
    get headWidth() { return this.sheet.headWidth; }
    /**
     * The timestamps at the left and right edges of the view.
     * @returns {[number, number]}
     */
    get span() { return [this.scale.time(0), this.scale.time(this.sheet.planWidth)]; }
    /** Whether the view is zoomed out too far to show individual legs. */
    get isFar() { return levelOf(this.scale.hour) === LEVEL.days; }
    /**
     * The schedule's first departure and last arrival, including unassigned legs.
     * @returns {[number, number]}
     */
    get season() {
        const { schedule: { season }, reading: { poolSeason } } = this;
        if (!season || !poolSeason) return season ?? poolSeason ?? this.span;
        return [Math.min(season[0], poolSeason[0]), Math.max(season[1], poolSeason[1])];
    }
    /** Whether there are any legs at all. */
    get hasLegs() { return this.schedule.season !== null || this.reading.poolSeason !== null; }

    /**
     * Returns the cached legs of a line that overlap a time range, ordered by departure.
     * @param {Line|null} line null for unassigned legs @param {number} from @param {number} to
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
     * Converts a timestamp to pixels from the left edge of the canvas.
     * @param {number} time
     */
    x(time) { return this.headWidth + this.scale.x(time); }

    /** @param {number} x */
    time(x) { return this.scale.time(x - this.headWidth); }

    /**
     * Returns the y coordinate of a line's top, or null if the line is out of view.
     * @param {Line|null} line
     */
    y(line) { return this.layout.y(line); }

    /**
     * Returns the line, leg and time under the pointer.
     * @param {{ clientX: number, clientY: number }} event
     */
    hit(event) { return this.layout.hit(event); }

    /** Returns the visible lines, legs and markers with their window coordinates. */
    drawn() { return this.layout.drawn(); }

    /** @param {Iterable<string>} ids */
    pick(ids) {
        this.#picked = new Set(ids);
        this.dispatchEvent(new Event('pick'));
        this.redraw();
    }

    /**
     * Adds a painter that runs on every redraw of the overlay canvas. Returns a function that removes it.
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
     * Reloads changed data and resolves once it is drawn.
     * @param {import('./reading.js').Note} [note] everything if not given
     */
    refresh(note) { return this.reading.refresh(note); }

    /**
     * Scrolls to a leg, a rotation or a timestamp, and selects the leg if one is given.
     * @param {import('./reveal.js').Target} target
     */
    show(target) { return show(this, target); }

    /**
     * Scrolls a rotation and a timestamp into view if necessary.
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
     * Scrolls to a line, even if it has no legs in view.
     * @param {string} id
     */
    goToLine(id) {
        if (!this.lines.some(it => it.id === id)) this.rows.isOpen = true;
        this.fold();
        const row = this.rows.indexOf(this.lines.find(it => it.id === id));
        if (row >= 0) this.sheet.top = row * this.lineHeight;
        this.moved();
    }

    /** Expands or collapses the lines that have no legs in view. */
    unfold() {
        this.rows.isOpen = !this.rows.isOpen;
        this.fold();
    }

    foldPool() {
        this.layout.isPoolFolded = !this.layout.isPoolFolded;
        this.layout.arrangePool(false);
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
     * Shows a message in the status bar, which is a live region for screen readers.
     * @param {string} text @param {{ name: string, run: () => void }[]} [actions] @param {unknown} [subject]
     */
    say(text, actions = [], subject = null) {
        this.subject = subject;
        delete this.parts.status.dataset.tone;
        this.parts.said.textContent = text;
        this.parts.saidActions.replaceChildren(...actions.map(it => button(it.name, it.run)));
    }

    /**
     * Shows the error of a user's command in the status bar. Background reads use `retries` instead.
     * @param {ApiError} error
     */
    fail(error) {
        const actions = error.status === 401 ? [{ name: 'Log in', run: () => location.reload() }] : [];
        this.say([error.message, error.detail, error.hint].filter(Boolean).join(' · '), actions, error);
        this.parts.status.dataset.tone = 'error';
    }

    /**
     * Sends a request to a path under `/api/`. Rejects with an `ApiError` on failure.
     * @param {string} path @param {object|null} [body] null for a GET
     * @returns {Promise<any>}
     */
    api(path, body = null) { return this.remote.json(path, body); }

    /**
     * Registers a keyboard shortcut that applies while the board has focus. The newest handler runs first. If it
     * returns false, the previous handler runs.
     * @param {string} key the event's `key`, with letters in upper case, after any `Ctrl+`, `Alt+` and `Shift+`
     * @param {string} title
     * @param {() => unknown} run
     */
    key(key, title, run) { this.keys.set(key, [{ title, run }, ...this.keys.get(key) ?? []]); }

    /**
     * Loads the aircraft and their rotations.
     * @param {boolean} [isSorted] whether existing lines may be reordered
     */
    readLines(isSorted = true) { return this.reading.lines(isSorted); }

    /** @param {boolean} [isSorted] */
    arrange(isSorted = true) {
        colourBy(this.colours, this);
        look.airports = this.airports;
        const [type = null, ...otherTypes] = new Set([...this.airplanes.values()].map(it => it.type));
        look.fleetType = otherTypes.length ? null : type;
        const order = { sorting: this.sorting, isGrouped: this.isGrouped, isFiltered: this.filter.length > 0 };
        const places = () => this.rows.rows.map(it => it.line?.id).join(' ');
        const [before, height] = [places(), this.lineHeight];
        this.rows.take(this.schedule, order, this.span, isSorted);
        // If the order is unchanged, redraw without clearing to avoid flicker.
        if (isSorted || places() !== before || this.lineHeight !== height) this.sheet.clear();
        else this.sheet.renew();
        this.dispatchEvent(new Event('lines'));
        this.moved();
    }

    /** Collapses the lines that have no legs in view, keeping the top line in position. */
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

    /** Clamps the scroll position and schedules drawing and loading. Call it after every change of the view. */
    moved() {
        const { sheet } = this;
        if (!sheet) return;
        sheet.clamp();
        sheet.movedAt = performance.now();
        sheet.request();
        this.reading?.moved();
        this.dispatchEvent(new Event('view'));
    }

    /** Resolves once everything is drawn. */
    settled() {
        this.sheet.request();
        return new Promise(done => this.#waiting.push(() => done(undefined)));
    }

    /** Called after each frame. */
    drew() {
        if (!this.sheet.isBusy) for (const done of this.#waiting.splice(0)) done();
    }
}
