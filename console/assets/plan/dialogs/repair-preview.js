// Renders the outcome of `repair_routing` in a form's preview, with the worst news first.

import { button, make } from '../../board/page.js';
import { periodTimes } from '../../board/periods.js';
import { formZone } from '../../board/theme.js';
import { dayName, dayOf, duration } from '../../board/time.js';
import { linesOf, outcomesOf } from '../outcomes.js';
import { worded } from '../words.js';
import { freeTimeOf } from './ferry.js';
import { bansOf, legSection, list, lossesOf, section } from './preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Answer} Answer */
/** @typedef {import('../effects.js').Effects} Effects */
/** @typedef {import('../outcomes.js').FerryFlight} FerryFlight */
/** @typedef {import('../outcomes.js').IdleAirplane} IdleAirplane */

/**
 * Returns a table with one column, or nothing if there are no lines.
 * @param {string} title
 * @param {string[]} lines
 */
const listOf = (title, lines) => list(title, lines.map(worded));

/** @param {{ skipped_airplanes: string[] }} outcome */
const skippedOf = outcome =>
    listOf(
        'Aircraft that stay unchanged',
        outcome.skipped_airplanes.map(it => `${it} has overlapping or shared rotations`),
    );

/** @param {import('../outcomes.js').FleetNotes} outcome */
const positionsOf = outcome =>
    outcome.assumed_positions.map(({ registration, airport }) =>
        make(
            'p',
            { class: 'notice' },
            `${registration} has no legs, and is assumed to be at ${airport}. If it is elsewhere, add a past maintenance period at its station.`,
        ),
    );

/** @param {import('../outcomes.js').Listed<IdleAirplane>} airplanes */
const idleOf = airplanes =>
    listOf(
        'Idle aircraft that a ferry flight could bring',
        linesOf(airplanes, it => `${it.registration} is at ${it.airport}, and could fly ${it.leg}`),
    );

/**
 * @param {FerryFlight[]} flights
 * @param {(flight: FerryFlight) => void} add
 */
function ferryFlightsOf(flights, add) {
    const rows = flights.map(flight => {
        const free = freeTimeOf(flight);
        const action = free
            ? button('Save and add', () => add(flight), 'Saves the repair, and opens the form for this ferry flight')
            : '';
        return [flight.registration, `${flight.from}–${flight.to}`, free ? periodTimes(free) : 'Never', action];
    });
    return section('Needed ferry flights', ['Aircraft', 'Route', 'Aircraft is free', 'Ferry flight'], rows);
}

/**
 * Describes a check or a departure that no ferry flight reaches, with the remedy.
 * @param {import('../outcomes.js').Unreachable} unreachable
 */
function unreachableText({ registration, to, due, is_check }) {
    const time = Date.parse(due) * 1000;
    const where = `at ${to}${Number.isNaN(time) ? '' : ` on ${dayName(dayOf(time, formZone().offset(time)))}`}`;
    return is_check
        ? `${registration} has no time for the ferry flights of its check ${where}. Move the check to another station or time.`
        : `${registration} cannot reach its departure ${where}. Repair until a later day, or unassign that leg.`;
}

/**
 * Suggests a longer delay if legs become unassigned.
 * @param {Answer} answer
 */
export function repairHints({ notices }) {
    const mayHelp = outcomesOf(notices, 'repair').some(it => it.opened.count && it.can_raise_max_delay);
    return mayHelp ? [make('p', { class: 'hint' }, 'A longer delay may leave fewer legs unassigned.')] : [];
}

/**
 * Lists the lost flights of a repair, then its ferry flights, delays and changes of aircraft.
 * @param {Board} board
 * @param {Effects} effects
 * @param {Answer} answer
 * @param {(flight: FerryFlight) => void} addFerry called when the planner chooses a needed ferry flight
 */
export function repairPreview(board, effects, { notices }, addFerry) {
    const flown = effects.legs.filter(it => !it.loss);
    return outcomesOf(notices, 'repair').flatMap(outcome => {
        const { moved, delayed, delay_minutes, ferry_flights, unreachable, remaining } = outcome;
        return [
            ...lossesOf(board, effects),
            ...idleOf(outcome.idle_airplanes),
            ...linesOf(unreachable, unreachableText).map(text => make('p', { class: 'notice' }, text)),
            ...positionsOf(outcome),
            ...ferryFlightsOf(ferry_flights.items, addFerry),
            ...legSection(
                board,
                `Delays of ${duration(delay_minutes)} in total`,
                flown.filter(it => it.before?.departure !== it.after?.departure),
                delayed.count,
            ),
            ...legSection(
                board,
                'Changes of aircraft',
                flown.filter(it => it.before?.aircraft[0]?.registration !== it.after?.aircraft[0]?.registration),
                moved,
            ),
            ...listOf(
                'Remaining violations',
                linesOf(remaining, it => it),
            ),
            ...bansOf(outcome),
            ...skippedOf(outcome),
        ];
    });
}
