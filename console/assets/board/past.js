// Shows the schedule at a past point in time, or compares it with the present. A scenario is always compared with the plan.

import { drawComparison } from './comparison.js';
import { BASE, SCENARIO } from './early.js';
import { choice, menu, toggle } from './menu.js';
import { button, make } from './page.js';
import { DATE_TIME_FIELD, DAY, MINUTE, dateTimeText, duration, readDateTime, timestampName } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ effect: string, before: Leg|null, after: Leg|null }} Change */

const SINCE = 'SELECT leg_id, effect, before, after FROM changes_since($1)';
/** The changed legs of a scenario, each followed by its current place in the plan, and all conflicts. */
const ENTRIES = `SELECT key, CASE WHEN conflict IS NOT NULL THEN 'conflict' WHEN before IS NULL THEN 'added' WHEN after IS NULL THEN 'removed' ELSE 'changed' END, before, after,
        rotation_id, extract(epoch FROM departure_time)::float8, extract(epoch FROM arrival_time)::float8
    FROM scenario_changes($1) LEFT JOIN legs ON id = CASE WHEN relation = 'legs' THEN key::uuid END
    WHERE relation = 'legs' OR conflict IS NOT NULL`;
const FLOWN = 'SELECT rotation_id, registration FROM airplane_rotations';
const VIOLATIONS = 'SELECT kind, leg_id, other_leg_id FROM schedule_violations';
const AIRPLANES = 'SELECT count(DISTINCT registration) FROM airplane_rotations JOIN rotations ON id = rotation_id WHERE legs > 0';
/** A slower form of `AIRPLANES` for a role that cannot read `rotations`. */
const AIRPLANES_BY_LEGS = 'SELECT count(DISTINCT registration) FROM airplane_rotations WHERE rotation_id IN (SELECT rotation_id FROM legs)';

/**
 * Parses a leg from the JSON format of the change history.
 * @param {string|null} text @returns {Leg|null}
 */
function readLeg(text) {
    const it = JSON.parse(text ?? 'null');
    if (!it) return null;
    return {
        id: it.id, rotation: it.rotation_id ?? null, carrier: it.carrier, number: it.flight_number, suffix: it.suffix,
        service: it.service_type, type: it.aircraft_type ?? '', from: it.departure_airport, to: it.arrival_airport,
        day: Date.parse(it.day_of_origin) / 86400e3, departure: Date.parse(it.departure_time) * 1000,
        arrival: Date.parse(it.arrival_time) * 1000, departureOffset: it.departure_utc_offset,
        arrivalOffset: it.arrival_utc_offset, isShared: false,
    };
}

/**
 * Parses a row of `SINCE` or `ENTRIES`. The plan may have moved a leg since the scenario's last edit of it.
 * @param {(string|null)[]} row @returns {[string, Change]}
 */
function readChange([id, effect, was, is, rotation = null, departure, arrival]) {
    let [before, after] = [readLeg(was ?? null), readLeg(is ?? null)];
    if (before && departure) {
        const now = { rotation, departure: Math.round(Number(departure) * 1e6), arrival: Math.round(Number(arrival) * 1e6) };
        for (const field of /** @type {const} */ (['rotation', 'departure', 'arrival'])) {
            if (after && after[field] === before[field]) after = { ...after, [field]: now[field] };
        }
        before = { ...before, ...now };
    }
    return [id ?? '', { effect: effect ?? '', before, after }];
}

/** @param {Change} change */
const isMoved = ({ before, after }) => before !== null && after !== null
    && (before.rotation !== after.rotation || before.departure !== after.departure || before.arrival !== after.arrival);

/** @param {Change} change */
const isFerry = ({ before, after }) => (after ?? before)?.service === 'P';

export class Past {
    /** @type {string|null} */
    comparedWith = null;
    /** @type {Map<string, Change>} */
    #changes = new Map();
    /**
     * The earlier versions of moved and removed legs, by their earlier aircraft or else their rotation.
     * @type {Map<string, Leg[]>}
     */
    #before = new Map();
    /**
     * The earlier aircraft, or null, of each rotation that has another one now.
     * @type {Map<string, string|null>}
     */
    #reassigned = new Map();
    /** @type {string[]|null} */
    #previewed = null;
    /**
     * The response with a scenario's entries, which most changes of the plan leave valid.
     * @type {Promise<any>|null}
     */
    #entries = null;
    #isOnly = false;
    #hasMore = false;
    #conflicts = 0;
    #isReading = false;
    /** The numbers of new and resolved violations, and the change in the number of aircraft in use. */
    #effect = { come: 0, gone: 0, airplanes: 0 };
    #stop = () => {};

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        this.place = make('div', { class: 'past', hidden: '' });
        // Update the comparison when the schedule changes.
        const update = async () => {
            if (!this.comparedWith) return;
            await this.#read(this.comparedWith);
            board.redraw();
        };
        board.addEventListener('findings', () => void board.retries.run('comparison', update));
    }

    /** Builds the toolbar's Compare menu. */
    menu() {
        return menu('Compare', 'View a past plan or compare it with the current plan', close => {
            const input = make('input', { ...DATE_TIME_FIELD, 'aria-label': 'Point in time', value: localInput(Date.now() - 864e5) });
            const instant = () => new Date(readDateTime(input.value) ?? '').toISOString();
            /** @param {() => Promise<void>} run */
            const then = run => () => {
                input.setCustomValidity(readDateTime(input.value) ? '' : 'Enter a date and a time, such as 2026-11-02 14:05.');
                if (!input.reportValidity()) return;
                close();
                run().catch(error => this.board.fail(error));
            };
            return [
                choice('Plan as of', [['0', 'An hour ago'], ['1', 'Yesterday at this time'], ['7', 'A week ago']], '1', days => {
                    input.value = localInput(Date.now() - (Number(days) * 24 || 1) * 36e5);
                }),
                input,
                button('Compare with current plan', then(() => this.compare(instant()))),
                button('View past plan', then(() => this.lookAt(instant()))),
                ...this.board.remote.asOf ? [button('Back to now', then(() => this.lookAt(null)))] : [],
            ];
        }).place;
    }

    /**
     * Shows the schedule at a past point in time, read-only.
     * @param {string|null} instant null for the present
     */
    async lookAt(instant) {
        const { board } = this;
        if (instant) this.leave();
        board.remote.asOf = instant;
        board.reading.clear();
        await board.readLines(false);
        this.say();
        void board.reading.findings();
    }

    /**
     * Shows the changes since a point in time.
     * @param {string} instant
     */
    async compare(instant) {
        const { board } = this;
        if (board.remote.asOf) await this.lookAt(null);
        this.leave();
        this.comparedWith = instant;
        this.#isReading = true;
        this.say();
        await this.#read(instant).finally(() => (this.#isReading = false));
        if (this.comparedWith !== instant) return;
        this.say();
        this.#stop = board.layer(context => this.#draw(context));
        board.dispatchEvent(new Event('lines'));
    }

    /** Makes the next comparison read the scenario's entries again. */
    outdateEntries() {
        this.#entries = null;
    }

    /** @param {string} instant */
    async #read(instant) {
        const { remote } = this.board;
        /** @param {string} sql */
        const earlier = sql => remote.json('sql', SCENARIO ? { sql, scenario: '' } : { sql, as_of: instant });
        /** @param {string} sql */
        const both = async sql => [await earlier(sql), await remote.json('sql', { sql })];
        const changes = SCENARIO ? this.#entries ??= remote.json('sql', { sql: ENTRIES, parameters: [SCENARIO], scenario: '' })
            : remote.json('sql', { sql: SINCE, parameters: [instant] });
        changes.catch(() => this.outdateEntries());
        const [answer, [were, are], [flown, fly], owners] = await Promise.all([
            changes, both(VIOLATIONS), both(this.board.me.grants.select_rotations ? AIRPLANES : AIRPLANES_BY_LEGS), both(FLOWN)]);
        if (this.comparedWith !== instant) return;
        const [before, now] = [were, are].map(({ rows }) => new Set(rows.map((/** @type {unknown[]} */ it) => it.join(' '))));
        /** @param {Set<string>} [some] @param {Set<string>} [others] */
        const without = (some = new Set(), others = new Set()) => [...some].filter(it => !others.has(it)).length;
        this.#effect = { come: without(now, before), gone: without(before, now), airplanes: fly.rows[0][0] - flown.rows[0][0] };
        this.#hasMore = answer.has_more;
        this.#before.clear();
        const applied = answer.rows.filter((/** @type {string[]} */ row) => row[1] !== 'conflict');
        this.#conflicts = answer.rows.length - applied.length;
        this.#changes = new Map(applied.map(readChange));
        // An incomplete list of assignments would make the others appear changed.
        const [was = new Map(), is = new Map()] = owners.some(it => it.has_more) ? [] : owners.map(it => new Map(it.rows));
        this.#reassigned = new Map([...was.keys(), ...is.keys()].filter(id => was.get(id) !== is.get(id)).map(id => [id, was.get(id) ?? null]));
        for (const change of this.#changes.values()) {
            const { before } = change;
            if (!before?.rotation || !(isMoved(change) || change.effect === 'removed')) continue;
            const owner = was.get(before.rotation) ?? before.rotation;
            if (this.#before.get(owner)?.push(before) === undefined) this.#before.set(owner, [before]);
        }
        this.#keepLines();
        if (this.#isOnly) this.#showOnly(true);
        else this.board.fold();
        this.say();
    }

    /** Ends the comparison. */
    leave() {
        this.#stop();
        this.#changes.clear();
        this.#before.clear();
        this.#reassigned.clear();
        this.#keepLines();
        this.comparedWith = null;
        if (this.#isOnly) this.#showOnly(false);
        this.say();
    }

    /** @param {boolean} isOnly */
    #showOnly(isOnly) {
        this.#isOnly = isOnly;
        const rotations = [...this.#changes.values()].flatMap(({ before, after }) => [before?.rotation, after?.rotation]);
        this.board.rows.only = isOnly ? new Set([...rotations, ...this.#reassigned.keys()].flatMap(it => it ?? [])) : null;
        this.board.arrange(false);
    }

    /** Updates the banner that identifies a past view or a comparison. */
    say() {
        const { board, comparedWith } = this;
        const { asOf } = board.remote;
        this.place.hidden = !asOf && !comparedWith;
        board.parts.sheet.classList.toggle('is-past', Boolean(asOf));
        /** @param {string} instant */
        const named = instant => timestampName(new Date(instant));
        if (asOf) {
            this.place.replaceChildren(make('b', {}, `Plan as of ${named(asOf)}`), 'Read-only.',
                button('Back to now', () => void this.lookAt(null).catch(error => board.fail(error))));
        } else if (comparedWith) {
            const text = `${this.#conflicts} ${this.#conflicts === 1 ? 'change is' : 'changes are'} in conflict with the plan and not shown`;
            const conflicts = this.#conflicts ? [make('a', { href: `${BASE}/changes`, class: 'bad' }, text)] : [];
            const only = toggle('Only differences', this.#isOnly, isOn => this.#showOnly(isOn));
            this.place.replaceChildren(make('b', {}, `Compared with ${SCENARIO ? comparedWith : named(comparedWith)}`), this.#isReading ? 'Loading…' : this.#sum(), ...conflicts,
                only, ...SCENARIO ? [] : [button('End comparison', () => this.leave())]);
        }
    }

    /** Returns a numeric summary of the changes. */
    #sum() {
        const all = [...this.#changes.values()];
        const { come, gone, airplanes } = this.#effect;
        /** @param {number} number @param {string} name */
        const said = (number, name) => (number ? [`${number.toLocaleString('en')} ${number === 1 ? name.replace(/(leg|flight)s/, '$1') : name}`] : []);
        /** @param {string} name @param {(change: Change) => boolean} is */
        const count = (name, is) => said(all.filter(is).length, name);
        const minutes = all.reduce((sum, { before, after }) => sum + (after ? after.arrival - after.departure : 0)
            - (before ? before.arrival - before.departure : 0), 0) / MINUTE;
        const hours = `${minutes < 0 ? '−' : '+'}${duration(Math.abs(minutes))} block time`;
        const parts = [
            ...count('legs changed', it => it.effect === 'changed'),
            ...count('legs added', it => it.effect === 'added' && !isFerry(it)), ...count('legs cancelled', it => it.effect === 'removed' && !isFerry(it)),
            ...count('ferry flights added', it => it.effect === 'added' && isFerry(it)), ...count('ferry flights removed', it => it.effect === 'removed' && isFerry(it)),
            ...count('retimed', ({ before, after }) => Boolean(before && after && before.departure !== after.departure)),
            ...count('rerouted', ({ before, after }) => Boolean(before && after && (before.from !== after.from || before.to !== after.to))),
            ...count('reassigned', ({ before, after }) => Boolean(before && after?.rotation && before.rotation !== after.rotation)),
            ...count('unassigned', ({ before, after }) => Boolean(before?.rotation && after && !after.rotation)),
            ...said(this.#reassigned.size, `${this.#reassigned.size === 1 ? 'rotation' : 'rotations'} on another aircraft`),
            ...Math.abs(minutes) >= 1 ? [hours] : [],
            ...said(come, come === 1 ? 'new violation' : 'new violations'), ...said(gone, gone === 1 ? 'violation resolved' : 'violations resolved'),
            ...said(Math.abs(airplanes), `${airplanes > 0 ? 'more' : 'fewer'} aircraft in use`),
        ];
        if (this.#hasMore) parts.push('further changes not shown');
        return parts.join(' · ') || (this.#conflicts ? '' : 'No changes');
    }

    /**
     * Suspends the drawing while a preview draws its own comparison.
     * @param {string[]|null} lines the ids of the lines that the preview needs, or null when it ends
     */
    yieldTo(lines) {
        this.#previewed = lines;
        this.#keepLines();
        if (this.#isOnly) this.board.arrange(false);
        else this.board.fold();
    }

    #keepLines() {
        this.board.rows.kept = new Set([...this.#before.keys(), ...this.#reassigned.values(), this.#previewed].flatMap(it => it ?? []));
    }

    /** @param {CanvasRenderingContext2D} context */
    #draw(context) {
        const { board } = this;
        if (board.isFar || this.#previewed) return;
        const [from, to] = board.span;
        const lines = board.lines.filter(line => board.y(line) !== null);
        const shown = new Map([...lines.flatMap(line => board.legsOf(line, from - DAY, to + DAY)), ...board.layout.visiblePool].map(it => [it.id, it]));
        const origins = lines.flatMap(line => this.#earlierLegs(line, from - DAY, to + DAY).flatMap(leg => {
            const [place, now] = [board.layout.place(leg, line), shown.get(leg.id)];
            const isCovered = board.legsOf(line, leg.departure, leg.arrival).length > 0;
            const isCancelled = this.effectOn(leg) === 'removed';
            return place ? [{ leg, place, target: now ? board.layout.place(now) : null, isCovered, isCancelled }] : [];
        }));
        drawComparison(context, board.sheet, origins, [...shown.values()].flatMap(leg => {
            const effect = this.effectOn(leg);
            const place = effect && board.layout.place(leg);
            return place ? [{ place, isAdded: effect === 'added' }] : [];
        }));
    }

    /**
     * Returns `added`, `removed` or `changed` for a leg that differs.
     * @param {Leg} leg
     */
    effectOn(leg) {
        return this.#changes.get(leg.id)?.effect ?? (this.#reassigned.has(leg.rotation ?? '') ? 'changed' : null);
    }

    /**
     * Returns the legs that have left a line or moved within it, as they were.
     * @param {import('./lines.js').Line} line @param {number} from @param {number} to
     */
    #earlierLegs(line, from, to) {
        const moved = [line.registration ?? '', ...line.rotations.map(it => it.id)].flatMap(it => this.#before.get(it) ?? []);
        const withRotation = [...this.#reassigned].flatMap(([id, was]) => (was === line.id ? this.board.store.legs(id, from, to) : []));
        /** @param {Leg} leg */
        const isInPlace = ({ id }) => {
            const change = this.#changes.get(id);
            return !change || (change.before !== null && !isMoved(change));
        };
        return [...moved.filter(it => it.departure < to && it.arrival > from), ...withRotation.filter(isInPlace)];
    }
}

/**
 * Formats a timestamp for a field, in the browser's time zone.
 * @param {number} milliseconds
 */
const localInput = milliseconds =>
    dateTimeText((milliseconds - new Date(milliseconds).getTimezoneOffset() * 60e3) * 1000);
