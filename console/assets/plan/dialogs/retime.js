// The form for retiming the selected legs, their series, or a leg and all following legs.

import { flightOf } from '../../board/bar.js';
import { look } from '../../board/theme.js';
import { MINUTE, clock, dayName } from '../../board/time.js';
import { dateActions } from '../dates.js';
import { laterRotations } from '../hand.js';
import { movedDeparture, readMoment, shiftName } from '../moments.js';
import { place, push, retimeFrom } from '../statements.js';
import { field, textInput, tick } from './fields.js';
import { Form } from './form.js';
import { selectionName } from './leg.js';
import { Overlaps } from './overlaps.js';
import { NO_LEGS, Scope } from './series.js';
import { Stations, shifted, shownDay, shownOffset } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('../moments.js').Moment} Moment */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('./series.js').Period} Period */

/**
 * Describes a shift or a time of day.
 * @param {Moment} moment
 * @param {string} airport
 */
const momentName = (moment, airport) =>
    'by' in moment ? shiftName(moment.by) : `to ${clock(moment.at * MINUTE)} ${moment.isUtc ? 'UTC' : `at ${airport}`}`;

/**
 * Opens the retiming form.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {Leg[]} legs by departure
 * @param {Period|null} [preset] the series to retime
 */
export function openRetime(board, changes, legs, preset = null) {
    const [first] = legs;
    if (!first) return null;
    const time = textInput('time', '', { autofocus: '', placeholder: '+0:10' });
    const [scope, overlaps] = [new Scope(board, legs, { preset }), new Overlaps(board)];
    const behind = tick('and all following legs of this aircraft');
    const giveWay = tick('Propagate the delay');
    const isOne = legs.length === 1;
    const fields = [
        scope.subject,
        field(isOne ? 'STD' : 'STD of the first leg', time, 'A shift (+0:10, -1:00) or a time (09:45)'),
        ...scope.elements,
        overlaps.element,
        ...(isOne && first.rotation !== null ? [behind.label, giveWay.label] : []),
    ];
    return new Form(board, changes, `Retime ${isOne ? flightOf(first) : selectionName(legs)}`, fields, async () => {
        // These options are mutually exclusive because each determines which legs move.
        behind.label.hidden = giveWay.label.hidden = scope.isSeries;
        behind.input.disabled = giveWay.input.checked;
        giveWay.input.disabled = behind.input.checked;
        const typed = readMoment(time.value, !look.isLocal);
        if (!typed)
            return time.value.trim()
                ? `“${time.value}” is neither a time nor a number of minutes with + or -.`
                : 'Enter a time.';
        const selection = await scope.read();
        if (typeof selection === 'string') return selection;
        const [leg = first] = selection.selected;
        if (!scope.isSeries && (behind.input.checked || giveWay.input.checked)) {
            overlaps.element.hidden = true;
            return leg.rotation === null
                ? 'This leg is now unassigned, so no legs follow it.'
                : (behind.input.checked ? fromHere : pushed)(board, leg, typed);
        }
        // Several flights keep their distances.
        const moment = isOne ? typed : { by: minutesTo(board, leg, typed) };
        const moves = selection.legs.map(it => {
            const departure = departureInSeries(board, it, moment);
            return {
                leg: it,
                departure,
                arrival: departure + it.arrival - it.departure,
                rotation: it.rotation,
                occurrence: it.occurrence,
                line: board.lineOf(it),
            };
        });
        const placed = await overlaps.resolve(moves);
        if (typeof placed === 'string') return placed;
        const statements = [...place(placed.moves), ...placed.after, ...new Stations(board).offsetUpdates(moves)];
        if (!statements.length) return selection.legs.length ? 'No legs would move.' : NO_LEGS;
        const title = `${isOne ? flightOf(leg) : selectionName(legs)} retimed ${momentName(moment, leg.from)}`;
        if (scope.isSeries || !overlaps.element.hidden) return { title: title + selection.days, statements, moves: [] };
        return {
            title,
            statements,
            moves: placed.moves,
            actions: dateActions(board, changes, placed.moves),
        };
    }).open();
}

/**
 * Returns the time zone of a leg's departure, or null if the leg has only its UTC offset.
 * @param {Board} board @param {Leg} leg
 */
function departureZone(board, leg) {
    const station = new Stations(board).of(leg.from, leg);
    return typeof station === 'number' ? null : station;
}

/**
 * Returns a leg's new departure. It moves as far as its model, so a clock change between the two legs adds no hour.
 * @param {Board} board @param {import('./series-legs.js').Member} leg @param {Moment} moment
 */
function departureInSeries(board, leg, moment) {
    const [{ model }, zone] = [leg, departureZone(board, leg)];
    if ('by' in moment || !model) return movedDeparture(leg, moment, zone);
    const departureOffset = shownOffset(board, moment.isUtc, model.from, model.departure, model.departureOffset);
    return shifted(
        leg.initial.departure,
        movedDeparture({ ...model, departureOffset }, moment, null) - model.departure,
        moment.isUtc ? 0 : (zone ?? 0),
    );
}

/**
 * Returns the minutes by which a moment shifts a leg's departure.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 */
const minutesTo = (board, leg, moment) =>
    Math.round((movedDeparture(leg, moment, departureZone(board, leg)) - leg.departure) / MINUTE);

/**
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @returns {Change}
 */
function pushed(board, leg, moment) {
    const minutes = minutesTo(board, leg, moment);
    const title = `${flightOf(leg)} retimed ${shiftName(minutes)}, delay propagated`;
    return { title, statements: push(leg, minutes), moves: [] };
}

/**
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @returns {Change}
 */
function fromHere(board, leg, moment) {
    const minutes = minutesTo(board, leg, moment);
    const rotations = [leg.rotation ?? '', ...laterRotations(board, leg)];
    const title = `${flightOf(leg)} on ${dayName(shownDay(leg))} and following legs retimed ${shiftName(minutes)}`;
    return { title, statements: retimeFrom(leg, rotations, minutes), moves: [] };
}
