// Describes the effects that the server measured for a previewed or saved change.

import { counted, effectOf } from './words.js';

/**
 * The exact numbers of changed objects. Violations are counted by kind.
 * @typedef {{ legs: Record<'total'|'added'|'cancelled'|'retimed'|'reassigned'|'moved'|'edited'|'mismatched', number>,
 *    rotations: Record<'added'|'deleted'|'renamed'|'assigned'|'unassigned', number>,
 *    violations: { new: Record<string, number>, resolved: Record<string, number> },
 *    airplanes: number, airports: number, periods: number }} Counts
 */
/** @typedef {{ registration: string, aircraft_type: string }} Aircraft */
/**
 * A leg or a rotation before or after a change. The values are SQL text, with an empty string for NULL.
 * @typedef {Record<'rotation'|'flight'|'day'|'from'|'to'|'departure'|'arrival'|'aircraft_type'|'service_type', string>
 *    & { aircraft: Aircraft[] }} LegState
 * @typedef {Record<'name'|'legs'|'first_departure'|'last_arrival', string> & { aircraft: Aircraft[] }} RotationState
 */
/** @typedef {{ planned_type: string, registration: string, aircraft_type: string, legs: number }} Mismatch */
/**
 * The effects of a change. The lists hold only the first entries. `reload` lists the rotations to reload, and is null
 * if the board must reload everything.
 * @typedef {{ counts: Counts, legs: { id: string, before: LegState|null, after: LegState|null }[],
 *    rotations: { before: RotationState|null, after: RotationState|null }[],
 *    violations: { kind: string, leg: string, other: string|null, detail: string }[],
 *    mismatches: Mismatch[], reload: string[]|null }} Effects
 */

/**
 * Converts a SQL timestamp in UTC to microseconds since 1970.
 * @param {string} text
 */
export const timeOf = text => Date.parse(`${text.replace(' ', 'T').replace(/\+00$/, '')}Z`) * 1000;

/**
 * Adds up counts by kind.
 * @param {Record<string, number>} counts
 */
export const sumOf = counts => Object.values(counts).reduce((sum, count) => sum + count, 0);

/**
 * Returns whether a change affects anything.
 * @param {Counts} counts
 */
export const isChange = ({ legs, rotations, airplanes, airports, periods }) => legs.total + sumOf(rotations) + airplanes + airports + periods > 0;

/**
 * Summarises the changed legs: `52 legs change aircraft`, or `9 legs: 9 retimed, 2 edited`.
 * @param {Counts} counts
 */
function legsOf({ legs }) {
    const kinds = /** @type {const} */ ([
        ['added', 'added', 'added'], ['cancelled', 'cancelled', 'cancelled'], ['retimed', 'retimed', 'retimed'],
        ['reassigned', 'changes aircraft', 'change aircraft'], ['moved', 'changes rotation', 'change rotation'],
        ['edited', 'edited', 'edited'],
    ]).filter(([kind]) => legs[kind] > 0);
    const total = counted(legs.total, 'leg');
    const [first] = kinds;
    if (!first) return '';
    if (kinds.length === 1) return `${total} ${first[legs.total === 1 ? 1 : 2]}`;
    return `${total}: ${kinds.map(([kind, one, many]) => counted(legs[kind], one, many)).join(', ')}`;
}

/**
 * Summarises everything that a change affects, except violations.
 * @param {Counts} counts
 */
export function summaryOf(counts) {
    const rotations = Object.entries(counts.rotations).filter(([, count]) => count > 0);
    return [
        legsOf(counts),
        ...rotations.map(([kind, count]) => `${counted(count, 'rotation')} ${kind}`),
        counts.airplanes ? `${counted(counts.airplanes, 'aircraft', 'aircraft')} changed in the fleet` : '',
        counts.airports ? `${counted(counts.airports, 'airport')} changed` : '',
        counts.periods ? `${counted(counts.periods, 'maintenance period')} changed` : '',
    ].filter(Boolean).join(' · ') || 'Nothing changes';
}

/**
 * Describes a type mismatch, which is a warning and not a violation.
 * @param {Mismatch} mismatch
 */
export const mismatchOf = ({ planned_type, registration, aircraft_type, legs }) =>
    `Type mismatch: ${counted(legs, 'leg')} planned for ${planned_type} on ${registration} (${aircraft_type})`;

/**
 * Returns the parts of a message about a change: the changed objects, the violations and the type mismatches.
 * @param {Effects} effects
 */
export function outcomeOf({ counts, mismatches }) {
    const [first] = mismatches;
    const mismatch = first && mismatches.length === 1 ? mismatchOf(first) : `Type mismatch: ${counted(counts.legs.mismatched, 'leg')}`;
    return [summaryOf(counts), effectOf(counts.violations), ...first ? [mismatch] : []];
}

/**
 * Returns whether a change adds violations or type mismatches.
 * @param {Counts} counts
 */
export const hasWarnings = ({ legs, violations }) => legs.mismatched + sumOf(violations.new) > 0;
