// Builds the board's lines (rows): one per aircraft, plus shared lines for rotations that have no aircraft.

import { DAY } from './time.js';

/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./periods.js').Period} Period */
/**
 * @typedef {{ id: string, name: string|null, first: number|null, last: number|null }} Rotation
 * @typedef {{ id: string, registration: string|null, type: string|null, rotations: Rotation[], periods: Period[] }} Line
 * @typedef {{ legs: number, minutes: number, first: number, kinds: Map<string, number> }} Sum
 *    A rotation's totals: leg count, block minutes and first departure in view, and violations by kind.
 * @typedef {{ airports: Map<string, { minutes: number, zone: string|null, departures?: number }>, rules: Map<string, number>, periods: Map<string, Period[]>,
 *    airplanes: Map<string, { type: string|null, minutes: number }>, rotations: Map<string, Rotation>,
 *    flown: Map<string, string[]>, sums: Map<string, Sum>, condition: string|null, poolCondition: string|null,
 *    hasMore: boolean, hidesPeriods: boolean, hasHouseRules: boolean, season: [number, number]|null }} Schedule
 *    rules: minimum ground times in minutes, by airport and aircraft type; periods: by registration;
 *    hidesPeriods: the role may not read them;
 *    condition: the filter in SQL; poolCondition: the part of it that applies to unassigned legs; season: the first
 *    departure and the last arrival
 * @typedef {'name'|'type'|'departure'|'violations'|'hours'} Sorting
 */

/**
 * Converts the server's row arrays into a `Schedule`.
 * @param {any} answer of /api/lines @returns {Schedule}
 */
export function readSchedule(answer) {
    /** @type {Schedule} */
    const schedule = {
        airports: new Map(), airplanes: new Map(), rotations: new Map(), flown: new Map(), sums: new Map(), rules: new Map(), periods: new Map(),
        condition: answer.condition, poolCondition: answer.unassigned_condition ?? null, hasMore: answer.has_more, hidesPeriods: answer.periods === null, season: null,
        hasHouseRules: Boolean(answer.has_house_rules),
    };
    for (const [code, minutes, zone, departures] of answer.airports) schedule.airports.set(code, { minutes, zone, departures });
    for (const [registration, type, minutes] of answer.airplanes) schedule.airplanes.set(registration, { type, minutes });
    for (const [airport, type, minutes] of answer.rules ?? []) schedule.rules.set(`${airport} ${type}`, minutes);
    for (const [registration, id, airport, start, end, description, revision] of answer.periods ?? []) {
        const periods = schedule.periods.get(registration) ?? [];
        // JSON has no infinity.
        periods.push({ registration, id, airport, start: Math.round((start ?? -Infinity) * 1e6), end: Math.round((end ?? Infinity) * 1e6), description, revision });
        schedule.periods.set(registration, periods);
    }
    for (const [id, name, , first, last] of answer.rotations) {
        // The server sends whole seconds as milliseconds. Convert them to microseconds.
        const rotation = { id, name, first: first === null ? null : first * 1000, last: last === null ? null : last * 1000 };
        schedule.rotations.set(id, rotation);
        if (rotation.first === null || rotation.last === null) continue;
        const [start, end] = schedule.season ?? [rotation.first, rotation.last];
        schedule.season = [Math.min(start, rotation.first), Math.max(end, rotation.last)];
    }
    for (const [registration, rotation] of answer.flown) {
        const flown = schedule.flown.get(registration);
        if (flown) flown.push(rotation);
        else schedule.flown.set(registration, [rotation]);
    }
    /** @param {string} rotation */
    const sum = rotation => {
        let there = schedule.sums.get(rotation);
        if (!there) schedule.sums.set(rotation, (there = { legs: 0, minutes: 0, first: Infinity, kinds: new Map() }));
        return there;
    };
    for (const [rotation, legs, minutes, first] of answer.in_view) {
        if (rotation) Object.assign(sum(rotation), { legs, minutes, first: first * 1000 });
    }
    for (const [rotation, kind, count] of answer.violations) sum(rotation).kinds.set(kind, count);
    return schedule;
}

/**
 * Returns the minimum ground time that an airport requires after a leg, in minutes. A rule for the leg's aircraft type
 * replaces the airport's own minimum.
 * @param {Schedule} schedule @param {{ to: string, type?: string }} leg
 */
export const airportMinimum = ({ rules, airports }, { to, type }) => rules.get(`${to} ${type}`) ?? airports.get(to)?.minutes ?? 0;

/** Compares names in natural order: `Asia 2` precedes `Asia 10`. */
const names = new Intl.Collator('en', { numeric: true });

/**
 * Orders rotations by first departure, with empty rotations last.
 * @param {Rotation} a @param {Rotation} b
 */
const byFirst = (a, b) => (a.first ?? Infinity) - (b.first ?? Infinity) || names.compare(a.name ?? '', b.name ?? '');

/**
 * Returns all lines: the aircraft by name, then the rotations without an aircraft.
 * @param {Schedule} schedule @returns {Line[]}
 */
export function allLines(schedule) {
    /** @type {Line[]} */
    const lines = [];
    const flown = new Set();
    for (const [registration, { type }] of schedule.airplanes) {
        const rotations = (schedule.flown.get(registration) ?? [])
            .flatMap(id => schedule.rotations.get(id) ?? []).sort(byFirst);
        for (const { id } of rotations) flown.add(id);
        lines.push({ id: registration, registration, type, rotations, periods: schedule.periods.get(registration) ?? [] });
    }
    const free = [...schedule.rotations.values()].filter(it => !flown.has(it.id));
    return [...lines, ...packed(free)];
}

/**
 * Packs non-overlapping rotations onto shared lines. Prefers to group names that differ only in the last word, such as
 * a week or day.
 * @param {Rotation[]} rotations @returns {Line[]}
 */
function packed(rotations) {
    /** @typedef {{ line: Line, end: number }} Place */
    /** @type {Place[]} */
    const open = [];
    /** @type {Map<string, Place>} */
    const ofName = new Map();
    for (const rotation of [...rotations].sort(byFirst)) {
        const first = rotation.first ?? -Infinity;
        const name = (rotation.name ?? rotation.id).replace(/\s+\S+$/, '');
        let place = [ofName.get(name)].find(it => it && it.end <= first) ?? open.find(it => it.end <= first);
        if (place) place.line.rotations.push(rotation);
        else {
            place = { line: { id: rotation.id, registration: null, type: null, rotations: [rotation], periods: [] }, end: 0 };
            open.push(place);
        }
        place.end = rotation.last ?? Infinity;
        ofName.set(name, place);
    }
    return open.map(it => it.line);
}

/**
 * Returns the totals of a line's rotations.
 * @param {Line} line @param {Schedule} schedule
 */
function sumOf(line, schedule) {
    const total = { legs: 0, minutes: 0, first: Infinity, violations: 0 };
    for (const { id } of line.rotations) {
        const sum = schedule.sums.get(id);
        if (!sum) continue;
        total.first = Math.min(total.first, sum.first);
        total.legs += sum.legs;
        total.minutes += sum.minutes;
        for (const count of sum.kinds.values()) total.violations += count;
    }
    return total;
}

/**
 * Returns a label for a line's rotations in a time range: the name of the one that covers the most days, and the number
 * of others. If the range has none, returns the name of the next or the last rotation.
 * @param {Line} line @param {number} from @param {number} to
 */
export function rotationsIn(line, from, to) {
    /** @param {Rotation} it */
    const days = it => Math.round((Math.min(it.last ?? 0, to) - Math.max(it.first ?? 0, from)) / DAY);
    const flown = line.rotations.filter(it => it.first !== null && it.last !== null && it.first < to && it.last > from);
    const [first, ...others] = flown;
    const most = others.reduce((best, it) => (best && days(it) > days(best) ? it : best), first)
        ?? line.rotations.find(it => it.last !== null && it.last > from) ?? line.rotations.at(-1);
    if (!most) return 'No rotation';
    return `${most.name ?? 'Unnamed'}${others.length ? ` +${others.length}` : ''}`;
}

/**
 * Returns whether any rotation of a line overlaps a time range.
 * @param {{ rotations: Rotation[] }} line @param {number} from @param {number} to
 */
export const fliesIn = (line, from, to) => line.rotations.some(it =>
    it.first !== null && it.last !== null && it.first < to && it.last > from);

/**
 * Sorts lines. Aircraft always precede rotations that have no aircraft.
 * @param {Line[]} lines @param {Schedule} schedule @param {Sorting} sorting @param {boolean} isGrouped by type
 */
export function sortLines(lines, schedule, sorting, isGrouped) {
    /** @type {Map<Line, number>} */
    const values = new Map();
    for (const line of lines) {
        const sum = sumOf(line, schedule);
        const value = { name: 0, type: 0, departure: sum.first, violations: -sum.violations, hours: -sum.minutes };
        values.set(line, value[sorting]);
    }
    const isByType = isGrouped || sorting === 'type';
    /** @param {Line} line */
    const name = line => line.registration ?? line.rotations[0]?.name ?? '';
    return [...lines].sort((a, b) => Number(a.registration === null) - Number(b.registration === null)
        || (isByType ? names.compare(a.type ?? '~', b.type ?? '~') : 0)
        || (values.get(a) ?? 0) - (values.get(b) ?? 0)
        || names.compare(name(a), name(b)));
}

// Overlapping rotations of an aircraft share the height of its line. Each uses a separate track during the overlap.

/**
 * The index of a leg's track and the number of tracks.
 * @typedef {{ at: number, count: number }} Track
 */

/** @type {Track} */
export const WHOLE = { at: 0, count: 1 };

/**
 * Cached tracks by line. Null means that no rotations overlap, which is the usual case.
 * @type {WeakMap<Line, Map<string, number>|null>}
 */
const known = new WeakMap();

/**
 * Assigns each rotation to the first track that is free when it starts.
 * @param {Line} line
 */
function tracksOf(line) {
    const there = known.get(line);
    if (there !== undefined) return there;
    /** @type {number[]} */
    const ends = [];
    /** @type {Map<string, number>} */
    const tracks = new Map();
    for (const { id, first, last } of line.rotations) {
        if (first === null || last === null) continue;
        const free = ends.findIndex(end => end <= first);
        const track = free < 0 ? ends.length : free;
        ends[track] = last;
        tracks.set(id, track);
    }
    const found = ends.length > 1 ? tracks : null;
    known.set(line, found);
    return found;
}

/**
 * Returns the track of a leg within its line.
 * @param {Line|null} line @param {Leg} leg
 * @returns {Track}
 */
export function trackOf(line, leg) {
    const tracks = line && tracksOf(line);
    if (!tracks) return WHOLE;
    const own = tracks.get(leg.rotation ?? '') ?? 0;
    const others = rotationsBeside(line, leg).map(it => tracks.get(it.id) ?? 0);
    return others.length ? { at: own, count: Math.max(own, ...others) + 1 } : WHOLE;
}

/**
 * Returns the other rotations of a line that overlap a leg in time.
 * @param {Line} line @param {Leg} leg
 */
export const rotationsBeside = (line, leg) => line.rotations.filter(({ id, first, last }) =>
    id !== leg.rotation && first !== null && last !== null && first < leg.arrival && last > leg.departure);

/**
 * Returns whether two rotations of a line overlap each other within a time range.
 * @param {Line} line @param {number} from @param {number} to
 */
export function overlapsIn(line, from, to) {
    if (!tracksOf(line)) return false;
    let end = -Infinity;
    for (const { first, last } of line.rotations) {
        if (first === null || last === null) continue;
        if (Math.max(first, from) < Math.min(last, end, to)) return true;
        end = Math.max(end, last);
    }
    return false;
}

/**
 * Returns the ids of the legs that fly at the same time as a leg of another rotation.
 * @param {readonly Leg[]} legs of one line, by departure
 */
export function simultaneous(legs) {
    /** @type {Set<string>} */
    const ids = new Set();
    /** @type {Leg[]} */
    let flying = [];
    for (const leg of legs) {
        flying = flying.filter(it => it.arrival > leg.departure);
        for (const other of flying) if (other.rotation !== leg.rotation) ids.add(leg.id).add(other.id);
        flying.push(leg);
    }
    return ids;
}

/**
 * Maps each leg to its successor: the next leg of its rotation or, after the last leg, the first leg of the aircraft's
 * next rotation, unless the two overlap.
 * @param {Line} line @param {readonly Leg[]} legs by departure
 * @returns {Map<string, Leg>}
 */
export function followers(line, legs) {
    const flown = Map.groupBy(legs, leg => leg.rotation ?? '');
    /** @type {Map<string, Leg>} */
    const next = new Map();
    for (const own of flown.values()) own.forEach((leg, at) => own[at + 1] && next.set(leg.id, /** @type {Leg} */ (own[at + 1])));
    if (line.registration === null) return next;
    line.rotations.forEach(({ id, last }, at) => {
        const leg = flown.get(id)?.at(-1);
        const first = flown.get(line.rotations[at + 1]?.id ?? '')?.[0];
        if (leg && first && (last ?? 0) <= leg.arrival && first.departure >= leg.arrival) next.set(leg.id, first);
    });
    return next;
}

/**
 * Returns the aircraft type and the periods needed to draw a line, and the tracks, successors and simultaneous legs if its rotations
 * overlap or have no aircraft.
 * @param {Line} line @param {readonly Leg[]} legs by departure
 * @returns {Partial<import('./draw.js').Content>}
 */
export const tracksOn = (line, legs) => (line.rotations.length > 1 && (line.registration === null || tracksOf(line))
    ? { type: line.type, periods: line.periods, track: leg => trackOf(line, leg), next: followers(line, legs), simultaneous: simultaneous(legs) }
    : { type: line.type, periods: line.periods });
