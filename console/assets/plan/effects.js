// Describes the effects that the server measured for a previewed or saved change.

import { counted } from './words.js';

/**
 * The exact numbers of changed objects. Violations are counted by kind. `digest` covers the values of the changed rows.
 * @typedef {{ legs: Record<'total'|'added'|'cancelled'|'retimed'|'reassigned'|'moved'|'edited'|'mismatched'|'pinned'|'unpinned'|'released', number>,
 *    rotations: Record<'added'|'deleted'|'renamed'|'assigned'|'unassigned', number>,
 *    violations: { new: Record<string, number>, resolved: Record<string, number> },
 *    airplanes: number, airports: number, periods: number, digest: string }} Counts
 */
/** @typedef {{ registration: string, aircraft_type: string }} Aircraft */
/**
 * A leg before or after a change. The values are SQL text, with an empty string for NULL.
 * @typedef {Record<'rotation'|'flight'|'day'|'from'|'to'|'departure'|'arrival'|'aircraft_type'|'service_type', string>
 *    & { aircraft: Aircraft[], offsets: [string, string], flight_parts: [string, string, string], has_departed: boolean }} LegState
 */
/** @typedef {{ planned_type: string, registration: string, aircraft_type: string, legs: number }} Mismatch */
/** @typedef {{ id: string, before: LegState|null, after: LegState|null, loss: 'cancelled'|'unassigned'|null }} ChangedLeg */
/**
 * A new violation. All violations of a series share the `pattern`: the flight, origin and destination of both legs, and
 * the actual and minimum ground time in minutes. `days` are the legs' days of origin.
 * @typedef {{ kind: string, leg: string, other: string|null, days: [string, string],
 *    pattern: Record<'leg'|'other'|'ground', string[]> }} Violation
 */
/**
 * A rotation as it was before a change, with the numbers of its legs for each kind of change.
 * @typedef {{ name: string, aircraft: Aircraft[], legs: Record<'cancelled'|'unassigned'|'reassigned'|'moved'|'added', number> }} ChangedRotation
 */
/**
 * The effects of a change. `facts` describe it, with the losses first. The lists hold only the first entries, and `drawn`
 * those nearest to the view. `reload` lists the rotations to reload, and is null if the board must reload everything.
 * @typedef {{ counts: Counts, facts: { text: string, is_loss: boolean }[], assigned: number, unassigned: number, legs: ChangedLeg[], drawn: ChangedLeg[],
 *    moved: ChangedLeg[], hand_built: import('./outcomes.js').Listed<ChangedRotation>,
 *    departed: Record<'cancelled'|'unassigned'|'others', number>,
 *    violations: Violation[], mismatches: Mismatch[], reload: string[]|null }} Effects
 */

/**
 * Converts a SQL timestamp in UTC to microseconds since 1970.
 * @param {string} text
 */
export const timeOf = text => Date.parse(`${text.replace(' ', 'T').replace(/\+00$/, '')}Z`) * 1000;

/**
 * Converts one state of a changed leg to a leg of the board.
 * @param {string} id
 * @param {LegState} state
 * @returns {import('./rules.js').Leg}
 */
export const legOf = (id, { flight_parts: [carrier, number, suffix], from, to, offsets, ...state }) => ({
    id, rotation: state.rotation || null, carrier, number: Number(number), suffix, service: state.service_type, type: state.aircraft_type,
    from, to, day: Date.parse(state.day) / 86400e3, departure: timeOf(state.departure), arrival: timeOf(state.arrival),
    departureOffset: Number(offsets[0]), arrivalOffset: Number(offsets[1]), isShared: false,
});

/**
 * Adds up counts by kind.
 * @param {Record<string, number>} counts
 */
export const sumOf = counts => Object.values(counts).reduce((sum, count) => sum + count, 0);

/**
 * Returns whether a change affects anything.
 * @param {Counts} counts
 */
export const isChange = ({ legs, rotations, airplanes, airports, periods }) =>
    legs.total + legs.pinned + legs.unpinned + sumOf(rotations) + airplanes + airports + periods > 0;

/**
 * Describes a type mismatch, which is a warning and not a violation.
 * @param {Mismatch} mismatch
 */
export const mismatchOf = ({ planned_type, registration, aircraft_type, legs }) =>
    `Type mismatch: ${counted(legs, 'leg')} planned for ${planned_type} on ${registration} (${aircraft_type})`;

/**
 * Returns the parts of a message about a change: the losses, the other changes and the type mismatches.
 * @param {Effects} effects
 */
export function outcomeOf({ counts, facts, mismatches }) {
    const [first] = mismatches;
    const mismatch = first && mismatches.length === 1 ? mismatchOf(first) : `Type mismatch: ${counted(counts.legs.mismatched, 'leg')}`;
    return [...facts.map(it => it.text), ...first ? [mismatch] : []];
}

/**
 * Returns whether a change adds violations or type mismatches.
 * @param {Counts} counts
 */
export const hasWarnings = ({ legs, violations }) => legs.mismatched + sumOf(violations.new) > 0;
