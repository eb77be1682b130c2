// The form for retiming selected legs, a leg and all following legs, or a flight on chosen weekdays of a period.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { MINUTE, Zone, clock, dayName, dayOf, isoDay } from '../../board/time.js';
import { dateActions } from '../dates.js';
import { laterRotations } from '../hand.js';
import { movedDeparture, readMoment, shiftName } from '../moments.js';
import { instant, ofSeason, place, push, quoted, retimeFrom, retimeSeason } from '../statements.js';
import { counted, nameOfLeg } from '../words.js';
import { dateInput, field, fieldRow, textInput, tick, weekdayTicks } from './fields.js';
import { Form } from './form.js';
import { periodName, readPeriod } from './series.js';
import { READ_MAX, readLegs, withIds } from './stored.js';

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
const momentName = (moment, airport) => ('by' in moment ? shiftName(moment.by)
    : `to ${clock(moment.at * MINUTE)} ${moment.isUtc ? 'UTC' : `at ${airport}`}`);

/**
 * The time zone of an airport, if it is known.
 * @param {Board} board
 * @param {string} airport
 */
function zoneOf(board, airport) {
    const name = board.airports.get(airport)?.zone;
    return name ? new Zone(name) : null;
}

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
    const time = textInput('time', '', { autofocus: '', placeholder: '+10' });
    const days = weekdayTicks(preset?.weekdays ?? []);
    const from = dateInput('period_from', isoDay(preset?.firstDay ?? first.day));
    const until = dateInput('period_to', isoDay(preset?.lastDay ?? Math.max(first.day, dayOf(board.season[1]))));
    const behind = tick('and all following legs of this aircraft');
    const giveWay = tick('Propagate the delay');
    const isOne = legs.length === 1;
    /** @type {Node[]} */
    const fields = [
        make('p', { class: 'subject' }, isOne ? nameOfLeg(first) : counted(legs.length, 'leg')),
        field('STD', time, 'A shift (+10, -1h) or a time (0945 local, 0945Z)'),
    ];
    if (isOne) fields.push(days.element, fieldRow(field('Period from', from), field('Period to', until)));
    if (isOne && first.rotation !== null) fields.push(behind.label, giveWay.label);
    const title = isOne ? `Retime ${flightOf(first)}` : `Retime ${counted(legs.length, 'leg')}`;
    return new Form(board, changes, title, fields, async () => {
        // These options are mutually exclusive because each determines which legs move.
        const isSeason = days.days.length > 0;
        from.disabled = !isSeason;
        until.disabled = !isSeason;
        behind.input.disabled = isSeason || giveWay.input.checked;
        giveWay.input.disabled = isSeason || behind.input.checked;
        const moment = readMoment(time.value);
        if (!moment) return time.value.trim() ? `“${time.value}” is neither a time nor a number of minutes with + or -.` : 'Enter a time.';
        if ('by' in moment && moment.by === 0) return 'No legs would move.';
        if (legs.length > READ_MAX) return `Select at most ${counted(READ_MAX, 'leg')}.`;
        // Another user may have changed the legs since the form opened.
        const current = await readLegs(board, withIds(legs.map(it => it.id)));
        const [leg] = current;
        if (!leg || current.length < legs.length) return isOne ? 'This leg no longer exists.' : 'Some of these legs no longer exist.';
        if (isOne && isSeason) return season(board, leg, moment, readPeriod(from.value, until.value, days.days));
        if (!behind.input.checked && !giveWay.input.checked) return those(board, changes, current, moment);
        if (leg.rotation === null) return 'This leg is now unassigned, so no legs follow it.';
        return (behind.input.checked ? fromHere : pushed)(board, leg, moment);
    }).open();
}

/**
 * Builds the change that retimes the given legs, each relative to its own day.
 * @param {Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {Leg[]} legs
 * @param {Moment} moment
 * @returns {Change}
 */
function those(board, changes, legs, moment) {
    const moves = legs.map(leg => {
        const departure = movedDeparture(leg, moment, zoneOf(board, leg.from));
        return { leg, departure, arrival: departure + leg.arrival - leg.departure, rotation: leg.rotation, line: board.lineOf(leg) };
    });
    const [first] = legs;
    const what = legs.length === 1 && first ? flightOf(first) : counted(legs.length, 'leg');
    const title = `${what} retimed ${momentName(moment, first?.from ?? '')}`;
    return { title, statements: place(moves), moves, scope: withIds(legs.map(leg => leg.id)), actions: dateActions(board, changes, moves) };
}

/**
 * Returns the minutes by which a moment shifts a leg's departure.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 */
const minutesTo = (board, leg, moment) =>
    Math.round((movedDeparture(leg, moment, zoneOf(board, leg.from)) - leg.departure) / MINUTE);

/**
 * Returns a condition that matches a leg and the following legs of its aircraft after a shift.
 * @param {Board} board
 * @param {Leg} leg
 * @param {number} minutes
 */
function following(board, leg, minutes) {
    const rotations = [leg.rotation ?? '', ...laterRotations(board, leg)].map(quoted);
    return `rotation_id IN (${rotations.join(', ')}) AND departure_time >= ${instant(leg.departure + Math.min(0, minutes) * MINUTE)}`;
}

/**
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @returns {Change}
 */
function pushed(board, leg, moment) {
    const minutes = minutesTo(board, leg, moment);
    const title = `${flightOf(leg)} retimed ${shiftName(minutes)}, delay propagated`;
    return { title, statements: push(leg, minutes), moves: [], scope: following(board, leg, minutes) };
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
    const title = `${flightOf(leg)} on ${dayName(leg.day)} and following legs retimed ${shiftName(minutes)}`;
    return { title, statements: retimeFrom(leg, rotations, minutes), moves: [], scope: following(board, leg, minutes) };
}

/**
 * Builds the change that retimes a flight on the days of a period.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @param {Period|string} period the period, or the reason that it is invalid
 * @returns {Change|string}
 */
function season(board, leg, moment, period) {
    if (typeof period === 'string') return period;
    const title = `${flightOf(leg)} retimed ${momentName(moment, leg.from)}, ${periodName(period)}`;
    const series = { ...leg, ...period };
    return { title, statements: retimeSeason(series, moment, zoneOf(board, leg.from) !== null), moves: [], scope: ofSeason(series) };
}
