// Generates the SQL for planning actions. Statements match legs on the values that the user saw, to detect concurrent
// changes. They contain literals instead of parameters, so they can be copied into psql.

import { SCENARIO } from '../board/early.js';
import { MINUTE, isoTime } from '../board/time.js';

/** @typedef {import('./rules.js').Leg} Leg */
/**
 * The legs that a planning procedure may move: those of a period, and of some aircraft types or else all.
 * @typedef {{ from: number, to: number, types: string[] }} Window
 */
/**
 * A statement and the number of rows that it must match. A call that plans legs has its window in `plans`.
 * @typedef {{ sql: string, rows?: number, plans?: Window }} Statement
 */
/**
 * A leg as the user saw it, with its new times and rotation. `line` is the line of a new rotation.
 * @typedef {{ leg: Leg, departure: number, arrival: number, rotation: string|null, line?: { registration: string|null }|null }} Move
 */

/** Planning a large season can take longer than the console's usual statement timeout. */
export const LONGER_TIMEOUT = { sql: "SET LOCAL statement_timeout = '10min'" };

/**
 * The cost of a ferry flight, where an unassigned leg costs 100. With different costs, "Plan season" would reverse a repair.
 */
export const FERRY_COST = 40;

export const HAS_CLOSURES = `SELECT 1 FROM pg_views WHERE schemaname = 'public' AND viewname = 'planning_closures'`;

/** @param {string} value */
export const quoted = value => `'${value.replaceAll("'", "''")}'`;

/**
 * Formats a timestamp as a SQL literal, omitting zero seconds and fractions.
 * @param {number} time
 */
export const instant = time => quoted(isoTime(time).replace('T', ' ').replace(/(?::00)?\.000000Z$/, 'Z'));

/** @param {string|null} id */
export const idOrNull = id => (id === null ? 'NULL' : quoted(id));

/** @param {number} microseconds */
const interval = microseconds => {
    const minutes = microseconds / MINUTE;
    return `interval ${quoted(Number.isInteger(minutes) ? `${minutes} minutes` : `${microseconds} microseconds`)}`;
};

/**
 * Returns a condition that matches a leg only if its rotation and times are unchanged.
 * @param {Leg} leg
 */
function asSeen(leg) {
    const rotation = leg.rotation === null ? 'rotation_id IS NULL' : `rotation_id = ${quoted(leg.rotation)}`;
    return `id = ${quoted(leg.id)} AND ${rotation}
    AND departure_time = ${instant(leg.departure)} AND arrival_time = ${instant(leg.arrival)}`;
}

/**
 * Returns a `VALUES` list of the legs as the user saw them.
 * @param {readonly Leg[]} legs
 */
const seen = legs => {
    const rows = legs.map((leg, at) => {
        const [id, rotation] = [quoted(leg.id), idOrNull(leg.rotation)];
        const [departure, arrival] = [instant(leg.departure), instant(leg.arrival)];
        // The first row determines the column types.
        return at ? `(${id}, ${rotation}, ${departure}, ${arrival})`
            : `(uuid ${id}, ${rotation}::uuid, timestamptz ${departure}, timestamptz ${arrival})`;
    });
    return `(VALUES\n    ${rows.join(',\n    ')}) AS seen (leg, rotation, departure, arrival)`;
};

const IS_AS_SEEN = `id = seen.leg AND rotation_id IS NOT DISTINCT FROM seen.rotation
    AND departure_time = seen.departure AND arrival_time = seen.arrival`;

/**
 * Returns the pin of the legs that a planner gives to an aircraft, or to none. An automatic ferry flight gets no pin,
 * because it served the checks of its former aircraft.
 * @param {string|null|undefined} registration
 */
const pinOn = registration => (registration ? 'NOT is_automatic_ferry(legs)' : 'false');

/**
 * Returns the pin of a leg after its move.
 * @param {Move} move
 */
function pinAfter({ leg, departure, rotation, line }) {
    if (rotation === leg.rotation) return 'is_pinned';
    const registration = rotation && line?.registration;
    // Only an unedited positioning flight can be automatic.
    return registration && (leg.service !== 'P' || departure !== leg.departure) ? 'true' : pinOn(registration);
}

/**
 * Returns the statement that pins or unpins legs.
 * @param {readonly Leg[]} legs
 * @param {boolean} isPinned
 * @returns {Statement[]}
 */
export const pin = (legs, isPinned) => [
    { sql: `UPDATE legs SET is_pinned = ${isPinned}\n  FROM ${seen(legs)}\n  WHERE ${IS_AS_SEEN}`, rows: legs.length },
];

/**
 * Returns the statement that sets the pins of rotations that a planner gives to an aircraft, or to none.
 * @param {readonly string[]} rotations
 * @param {string|null} registration
 * @returns {Statement}
 */
const pinRotations = (rotations, registration) =>
    ({ sql: `UPDATE legs SET is_pinned = ${pinOn(registration)} WHERE rotation_id IN (${rotations.map(quoted).join(', ')})` });

/**
 * Returns the assignments of the columns that a move changes.
 * @param {Move} move
 */
export function assignmentsOf(move) {
    const { leg, departure, arrival, rotation } = move;
    return [
        ...rotation === leg.rotation ? [] : [`rotation_id = ${idOrNull(rotation)}`, `is_pinned = ${pinAfter(move)}`],
        ...departure === leg.departure ? [] : [`departure_time = ${instant(departure)}`],
        ...arrival === leg.arrival ? [] : [`arrival_time = ${instant(arrival)}`],
    ];
}

/**
 * Returns the assignment of the pins of several moves, unless all keep their rotations.
 * @param {readonly Move[]} moves
 */
function pinsOf(moves) {
    const groups = [...Map.groupBy(moves, pinAfter)].sort((a, b) => b[1].length - a[1].length);
    const [[usual], ...others] = groups;
    const cases = others.map(([value, own]) => `WHEN id IN (${own.map(it => quoted(it.leg.id)).join(', ')}) THEN ${value}`);
    if (!cases.length) return usual === 'is_pinned' ? [] : [`is_pinned = ${usual}`];
    return [`is_pinned = CASE ${cases.join(' ')} ELSE ${usual} END`];
}

/**
 * Returns the statements that apply the moves.
 * @param {readonly Move[]} moves
 * @returns {Statement[]}
 */
export function place(moves) {
    const changed = moves.filter(it => assignmentsOf(it).length);
    const [first] = changed;
    if (!first) return [];
    if (changed.length === 1) return [{ sql: `UPDATE legs SET ${assignmentsOf(first).join(', ')}\n  WHERE ${asSeen(first.leg)}`, rows: 1 }];
    return [together(changed) ?? each(changed)];
}

/**
 * Returns one statement for moves that share a time shift and either keep their rotations or share a target. Returns
 * null for other moves.
 * @param {readonly Move[]} moves
 * @returns {Statement|null}
 */
function together(moves) {
    const [first] = moves;
    if (!first) return null;
    const shift = first.departure - first.leg.departure;
    const hasShift = moves.every(({ leg, departure, arrival }) => departure - leg.departure === shift
        && arrival - leg.arrival === shift);
    const staysThere = moves.every(it => it.rotation === it.leg.rotation);
    if (!hasShift || !(staysThere || moves.every(it => it.rotation === first.rotation))) return null;
    const set = [];
    if (!staysThere) set.push(`rotation_id = ${idOrNull(first.rotation)}`, ...pinsOf(moves));
    if (shift) {
        set.push(`departure_time = departure_time + ${interval(shift)}`, `arrival_time = arrival_time + ${interval(shift)}`);
    }
    const legs = moves.map(it => it.leg);
    return { sql: `UPDATE legs SET ${set.join(', ')}\n  FROM ${seen(legs)}\n  WHERE ${IS_AS_SEEN}`, rows: moves.length };
}

/**
 * Returns one statement for moves with individual times and rotations.
 * @param {readonly Move[]} moves
 * @returns {Statement}
 */
function each(moves) {
    const rows = moves.map(({ leg, departure, arrival, rotation }, at) => {
        const values = [quoted(leg.id), idOrNull(leg.rotation), instant(leg.departure), instant(leg.arrival),
            idOrNull(rotation), instant(departure), instant(arrival)];
        const types = ['uuid', 'uuid', 'timestamptz', 'timestamptz', 'uuid', 'timestamptz', 'timestamptz'];
        return `(${values.map((value, column) => (at ? value : `${value}::${types[column]}`)).join(', ')})`;
    });
    const set = ['rotation_id = to_rotation', 'departure_time = to_departure', 'arrival_time = to_arrival', ...pinsOf(moves)];
    const sql = `UPDATE legs SET ${set.join(', ')}
  FROM (VALUES\n    ${rows.join(',\n    ')})
    AS seen (leg, rotation, departure, arrival, to_rotation, to_departure, to_arrival)\n  WHERE ${IS_AS_SEEN}`;
    return { sql, rows: moves.length };
}

/**
 * Returns the statements that create a rotation and assign it to an aircraft, if one is given.
 * @param {string} id
 * @param {string} name
 * @param {string|null} registration
 * @returns {Statement[]}
 */
export function newRotation(id, name, registration) {
    const made = [{ sql: `INSERT INTO rotations (id, name) VALUES (${quoted(id)}, ${quoted(name)})`, rows: 1 }];
    if (registration === null) return made;
    const flown = `INSERT INTO airplane_rotations (registration, rotation_id) VALUES (${quoted(registration)}, ${quoted(id)})`;
    return [...made, { sql: flown, rows: 1 }];
}

/**
 * Returns the statements that assign a rotation to an aircraft in place of its current ones, or unassign it.
 * @param {string} rotation
 * @param {readonly string[]} current the registrations that the user saw
 * @param {string|null} registration
 * @returns {Statement[]}
 */
export function assignRotation(rotation, current, registration) {
    const removed = { sql: `DELETE FROM airplane_rotations WHERE rotation_id = ${quoted(rotation)}`, rows: current.length };
    if (registration === null) return [removed, pinRotations([rotation], null)];
    const sql = `INSERT INTO airplane_rotations (registration, rotation_id) VALUES (${quoted(registration)}, ${quoted(rotation)})`;
    return [removed, { sql, rows: 1 }, pinRotations([rotation], registration)];
}

/**
 * The remainder of a line: its first leg, its aircraft and the aircraft's later rotations.
 * @typedef {{ leg: Leg, registration: string|null, later: readonly string[] }} Side
 */

/**
 * Returns the statements that swap two lines, starting with one leg of each.
 * @param {Side} one
 * @param {Side} two
 * @returns {Statement[]}
 */
export function swap(one, two) {
    const [first, second] = [one.leg.rotation ?? '', two.leg.rotation ?? ''].map(quoted);
    const legs = `UPDATE legs SET rotation_id = CASE rotation_id WHEN ${first} THEN ${second}::uuid ELSE ${first} END,
    is_pinned = CASE rotation_id WHEN ${first} THEN ${pinOn(two.registration)} ELSE ${pinOn(one.registration)} END
  WHERE rotation_id = ${first} AND departure_time >= ${instant(one.leg.departure)}
    OR rotation_id = ${second} AND departure_time >= ${instant(two.leg.departure)}`;
    return [hold(one.leg), hold(two.leg), { sql: legs }, ...handOver(one, two.registration), ...handOver(two, one.registration)];
}

/**
 * Returns the statements that assign the later rotations to another aircraft, or unassign them.
 * @param {Side} from
 * @param {string|null} registration
 * @returns {Statement[]}
 */
function handOver(from, registration) {
    if (!from.later.length || from.registration === null) return [];
    const ids = from.later.map(quoted).join(', ');
    const gone = {
        sql: `DELETE FROM airplane_rotations WHERE registration = ${quoted(from.registration)} AND rotation_id IN (${ids})`,
        rows: from.later.length,
    };
    const pins = pinRotations(from.later, registration);
    if (registration === null) return [gone, pins];
    const rows = from.later.map(id => `(${quoted(registration)}, ${quoted(id)})`).join(', ');
    return [gone, { sql: `INSERT INTO airplane_rotations (registration, rotation_id) VALUES ${rows}`, rows: from.later.length }, pins];
}

/**
 * Returns a statement that checks that a leg is unchanged and locks it until the commit. A scenario has no locks,
 * because any concurrent change to it fails the commit.
 * @param {Leg} leg
 * @returns {Statement}
 */
export const hold = leg => ({ sql: `SELECT id FROM legs WHERE ${asSeen(leg)}${SCENARIO ? '' : ' FOR UPDATE'}`, rows: 1 });

/**
 * Returns the statements that move a leg and all following legs to another rotation, and the later rotations to its
 * aircraft.
 * @param {Side} from
 * @param {string} rotation
 * @param {string|null} registration
 * @returns {Statement[]}
 */
export const moveFrom = (from, rotation, registration) => [
    hold(from.leg),
    {
        sql: `UPDATE legs SET rotation_id = ${quoted(rotation)}, is_pinned = ${pinOn(registration)}
  WHERE rotation_id = ${idOrNull(from.leg.rotation)} AND departure_time >= ${instant(from.leg.departure)}`,
    },
    ...handOver(from, registration),
];

/**
 * Returns the statements that retime a leg and all following legs in the given rotations.
 * @param {Leg} leg
 * @param {readonly string[]} rotations
 * @param {number} minutes
 * @returns {Statement[]}
 */
export function retimeFrom(leg, rotations, minutes) {
    const by = interval(minutes * MINUTE);
    return [hold(leg), {
        sql: `UPDATE legs SET departure_time = departure_time + ${by}, arrival_time = arrival_time + ${by}
  WHERE rotation_id IN (${rotations.map(quoted).join(', ')}) AND departure_time >= ${instant(leg.departure)}`,
    }];
}

/**
 * Returns the statements that delay a leg and propagate the delay.
 * @param {Leg} leg
 * @param {number} minutes
 * @returns {Statement[]}
 */
export const push = (leg, minutes) => [hold(leg), delay(leg.id, minutes)];

/**
 * @param {string} id
 * @param {number} minutes
 * @returns {Statement}
 */
export const delay = (id, minutes) => ({ sql: `CALL delay_leg(${quoted(id)}, interval ${quoted(`${minutes} minutes`)})` });

/**
 * Returns the statement that shifts the day of origin of legs.
 * @param {readonly Leg[]} legs
 * @param {number} days later
 * @returns {Statement[]}
 */
export const changeDate = (legs, days) => [{
    sql: `UPDATE legs SET day_of_origin = day_of_origin + ${days}\n  FROM ${seen(legs)}\n  WHERE ${IS_AS_SEEN}`,
    rows: legs.length,
}];

/**
 * Returns the statement that cancels legs.
 * @param {readonly Leg[]} legs
 * @returns {Statement[]}
 */
export const cancel = legs => [{ sql: `DELETE FROM legs USING ${seen(legs)}\n  WHERE ${IS_AS_SEEN}`, rows: legs.length }];

/**
 * Returns the statement that undoes several changes in one transaction.
 * @param {...string} changes
 * @returns {Statement[]}
 */
export const undo = (...changes) => [{ sql: `CALL undo(${changes.map(quoted).join(', ')})` }];

/**
 * Formats statements as a script for psql.
 * @param {readonly Statement[]} statements
 */
export const asText = statements => (SCENARIO ? `SET rotabase.scenario = ${quoted(SCENARIO)};\n` : '') + (statements.length === 1 ? `${statements[0]?.sql};`
    : ['BEGIN', ...statements.map(it => it.sql), 'COMMIT'].map(it => `${it};`).join('\n'));

/** Generates a time-ordered UUID (version 7), as the database does. */
export function newId() {
    const bytes = crypto.getRandomValues(new Uint8Array(16));
    const now = Date.now().toString(16).padStart(12, '0');
    const rest = [...bytes.subarray(6)].map(byte => byte.toString(16).padStart(2, '0')).join('');
    const variant = '89ab'[(bytes[0] ?? 0) & 3];
    return `${now.slice(0, 8)}-${now.slice(8)}-7${rest.slice(1, 4)}-${variant}${rest.slice(5, 8)}-${rest.slice(8, 20)}`;
}
