// The form for re-timing selected legs, a leg and all following legs, or a flight on chosen weekdays of a period.

import { make } from '../board/page.js';
import { flightOf } from '../board/bar.js';
import { DAY, MINUTE, Zone, clock, dayName, dayOf, isoDay } from '../board/time.js';
import { dateActions } from './dates.js';
import { Form, field, tick } from './form.js';
import { rotationsAround } from './hand.js';
import { movedDeparture, readMoment, shiftName } from './moments.js';
import { ofSeason, place, push, retimeFrom, retimeSeason } from './statements.js';
import { counted, nameOfLeg } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./rules.js').Leg} Leg */
/** @typedef {import('./moments.js').Moment} Moment */
/** @typedef {import('./form.js').Try} Try */
/** @typedef {import('./hand.js').Change} Change */

const WEEKDAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];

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
 * Returns the ids of the aircraft's rotations that follow the leg's rotation.
 * @param {Board} board
 * @param {Leg} leg
 */
export function laterRotations(board, leg) {
    const line = board.lineOf(leg);
    const own = line?.rotations.findIndex(it => it.id === leg.rotation) ?? -1;
    return line?.registration && own >= 0 ? line.rotations.slice(own + 1).map(it => it.id) : [];
}

/** Builds the weekday checkboxes. Typing a digit toggles a day, and typing `1-5` selects a range. */
function weekdayTicks() {
    const ticks = WEEKDAYS.map(name => tick(name));
    const element = make('fieldset', { class: 'weekdays' }, make('legend', {}, 'Days of operation'), ...ticks.map(it => it.label));
    let [last, isRange] = [0, false];
    element.addEventListener('keydown', event => {
        if (event.key === '-') isRange = last > 0;
        const number = Number(event.key);
        const chosen = ticks[number - 1];
        if (!chosen || event.ctrlKey || event.altKey || event.metaKey) return;
        event.preventDefault();
        if (isRange) for (let at = Math.min(last, number); at <= Math.max(last, number); at++) tickAt(at);
        else chosen.input.checked = !chosen.input.checked;
        [last, isRange] = [number, false];
        element.dispatchEvent(new Event('input', { bubbles: true }));
    });
    /** @param {number} number */
    const tickAt = number => {
        const { input } = ticks[number - 1] ?? {};
        if (input) input.checked = true;
    };
    return { element, get days() { return ticks.flatMap((it, at) => (it.input.checked ? [at + 1] : [])); } };
}

/**
 * Opens the re-timing form.
 * @param {Board} board
 * @param {import('./changes.js').Changes} changes
 * @param {Leg[]} legs by departure
 */
export function openRetime(board, changes, legs) {
    const [first] = legs;
    if (!first) return null;
    const time = make('input', { type: 'text', autofocus: '', autocomplete: 'off', spellcheck: 'false', size: '8', value: '' });
    const days = weekdayTicks();
    const until = make('input', { type: 'date', value: isoDay(dayOf(board.season[1])), min: isoDay(first.day) });
    const behind = tick('and all following legs of this aircraft');
    const giveWay = tick('Propagate the delay');
    const isOne = legs.length === 1;
    /** @type {Node[]} */
    const fields = [
        make('p', {}, isOne ? nameOfLeg(first) : counted(legs.length, 'leg')),
        field('STD', time, '+10, -1h, 0945 (local) or 0945Z'),
    ];
    if (isOne) fields.push(days.element, field('Period to', until));
    if (isOne && first.rotation !== null) fields.push(behind.label, giveWay.label);
    const title = isOne ? `Re-time ${flightOf(first)}` : `Re-time ${counted(legs.length, 'leg')}`;
    return new Form(board, changes, title, fields, () => {
        // These options are mutually exclusive because each determines which legs move.
        const isSeason = days.days.length > 0;
        behind.input.disabled = isSeason || giveWay.input.checked;
        giveWay.input.disabled = isSeason || behind.input.checked;
        const moment = readMoment(time.value);
        if (!moment) return time.value.trim() ? `“${time.value}” is neither a time nor a number of minutes with + or -.` : 'Enter a time.';
        if ('by' in moment && moment.by === 0) return 'No legs would move.';
        if (isOne && isSeason) return season(board, first, moment, days.days, until.value);
        if (isOne && behind.input.checked) return fromHere(board, first, moment);
        if (isOne && giveWay.input.checked) return pushed(board, first, moment);
        return those(board, changes, legs, moment);
    }).open();
}

/**
 * Builds the change that re-times the given legs, each relative to its own day.
 * @param {Board} board
 * @param {import('./changes.js').Changes} changes
 * @param {Leg[]} legs
 * @param {Moment} moment
 * @returns {Try}
 */
function those(board, changes, legs, moment) {
    const moves = legs.map(leg => {
        const departure = movedDeparture(leg, moment, zoneOf(board, leg.from));
        return { leg, departure, arrival: departure + leg.arrival - leg.departure, rotation: leg.rotation, line: board.lineOf(leg) };
    });
    const [first] = legs;
    const what = legs.length === 1 && first ? flightOf(first) : counted(legs.length, 'leg');
    const title = `${what} ${momentName(moment, first?.from ?? '')}`;
    const statements = place(moves);
    return {
        change: { title, statements, rotations: rotationsAround(board, moves), moves, actions: dateActions(board, changes, moves) },
        summary: () => (statements.length ? times(moves[0]) : 'no legs would move'),
    };
}

/** @param {{ leg: Leg, departure: number }|undefined} move */
const times = move => (move ? `departs ${dayName(dayOf(move.departure))} ${clock(move.departure)} UTC` : '');

/**
 * Returns the minutes by which a moment shifts a leg's departure.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 */
const minutesTo = (board, leg, moment) =>
    Math.round((movedDeparture(leg, moment, zoneOf(board, leg.from)) - leg.departure) / MINUTE);

/**
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @returns {Try|string}
 */
function pushed(board, leg, moment) {
    const minutes = minutesTo(board, leg, moment);
    const title = `${flightOf(leg)} ${shiftName(minutes)}, delay propagated`;
    const rotations = [leg.rotation ?? '', ...laterRotations(board, leg)];
    return {
        change: { title, statements: push(leg, minutes), rotations, moves: [] },
        summary: answer => answer.notices[0]?.message ?? '',
    };
}

/**
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @returns {Try|string}
 */
function fromHere(board, leg, moment) {
    const minutes = minutesTo(board, leg, moment);
    const rotations = [leg.rotation ?? '', ...laterRotations(board, leg)];
    const title = `${flightOf(leg)} on ${dayName(leg.day)} and following legs ${shiftName(minutes)}`;
    return {
        change: { title, statements: retimeFrom(leg, rotations, minutes), rotations, moves: [] },
        summary: legsOfAnswer,
    };
}

/**
 * Formats the number of legs that a change updated: `105 legs`.
 * @param {import('./changes.js').Answer} answer
 */
export const legsOfAnswer = answer => {
    const tag = answer.results.map(it => it.tag).find(it => it.startsWith('UPDATE'));
    return counted(Number(tag?.split(' ')[1] ?? 0), 'leg');
};

/**
 * Builds the change that re-times a flight on the given weekdays, from the leg's day to `until`.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Moment} moment
 * @param {number[]} weekdays
 * @param {string} until
 * @returns {Promise<Try|string>}
 */
async function season(board, leg, moment, weekdays, until) {
    const lastDay = Math.round(Date.parse(until) / (DAY / 1000));
    if (Number.isNaN(lastDay)) return 'Enter the last day of the period.';
    if (lastDay < leg.day) return `${until} is before ${isoDay(leg.day)}.`;
    const { carrier, number, suffix, from, to, day: firstDay } = leg;
    const days = { carrier, number, suffix, from, to, firstDay, lastDay, weekdays };
    const found = await board.remote.rows(`SELECT DISTINCT rotation_id FROM legs\n  WHERE ${ofSeason(days)}`);
    if (!found.length) return 'The flight has no legs on these days.';
    const rotations = found.flatMap(([rotation]) => rotation ?? []);
    const names = weekdays.length === 7 ? 'daily' : weekdays.map(it => WEEKDAYS[it - 1]).join(' ');
    const title = `${flightOf(leg)} ${momentName(moment, from)}, ${names} until ${dayName(lastDay, true)}`;
    const statements = retimeSeason(days, moment, zoneOf(board, from) !== null);
    return { change: { title, statements, rotations, moves: [] }, summary: legsOfAnswer };
}
