// The form that plans a season, and keeps it flyable, with `plan_season`.

import { BASE } from '../../board/early.js';
import { airportMinimum } from '../../board/lines.js';
import { button, make } from '../../board/page.js';
import { report } from '../messages.js';
import { seasonFacts } from '../season-facts.js';
import { FERRY_COST, LONGER_TIMEOUT, instant, quoted } from '../statements.js';
import { field, fieldRow, textInput, tick } from './fields.js';
import { Form } from './form.js';
import { minimumInput } from './minimum-fields.js';
import { SeasonPeriod, proposedPeriod, readEarliestStart } from './season-period.js';
import { seasonPreview } from './season-preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../changes.js').Changes} Changes */

/** The title and the note of the change. The Changes page recognises this note. */
const TITLE = 'Season planned';

/** Adds the aircraft that the schedule needs. The manual shows the same statement. */
const PLACEHOLDER_FLEET = `INSERT INTO airplanes (registration, aircraft_type)
SELECT 'TBD-' || row_number() OVER (ORDER BY aircraft_type), aircraft_type
FROM fleet_requirements, generate_series(1, coalesce(airplanes_needed, busy_at_peak))
WHERE aircraft_type IS NOT NULL`;

/** Selects the stations at which each aircraft type arrives. */
const STATIONS = `SELECT DISTINCT coalesce(aircraft_type, ''), arrival_airport FROM legs
    WHERE operating_carrier IS NULL AND service_type NOT IN ('U', 'V') ORDER BY 1`;

/** The most stations without a minimum ground time that the form names. */
const STATIONS_NAMED = 10;

/**
 * Creates the choices for `replan` and `ferry_cost`. `read` returns the selected arguments.
 * @param {Board} board
 */
function optionFields({ me }) {
    const mayFerry = me.grants.insert && me.grants.delete;
    const replan = tick('Move or unassign legs that have an aircraft', true, { name: 'replan' });
    const ferries = tick('Add ferry flights', mayFerry, { name: 'ferries' });
    ferries.input.disabled = !mayFerry;

    const hint = mayFerry
        ? 'No times change. The plan obeys the closures under Data. Ferry flights ignore range and slots.'
        : `No times change. Ferry flights need the right to add and cancel legs, which ${me.user} lacks.`;
    const read = () => [
        ...(replan.input.checked ? ['replan => true'] : []),
        ...(ferries.input.checked ? [`ferry_cost => ${FERRY_COST}`] : []),
    ];
    return { element: make('div', {}, replan.label, ferries.label, make('p', { class: 'quiet' }, hint)), read };
}

/**
 * Creates the offer of placeholder aircraft, which is visible and selected only while the fleet is empty.
 * @param {Board} board
 */
function placeholderOffer(board) {
    const lacksFleet = !board.airplanes.size;
    const { input, label } = tick('Add the needed aircraft as placeholders: TBD-1, TBD-2, …', lacksFleet, {
        name: 'placeholders',
    });
    const link = make('a', { href: `${BASE}/data` }, 'Import a fleet list');
    const element = make(
        'div',
        { class: 'notice' },
        make('p', {}, 'The fleet has no aircraft yet. ', link, ', or:'),
        label,
    );
    element.hidden = !lacksFleet;
    return { input, element };
}

/**
 * Creates the offer of a minimum ground time for the aircraft that have none, and that fly to a station without one.
 * `read` takes the planned types, or none for all, and returns the statements that set the chosen minimum.
 * @param {Board} board @param {(string|null)[][]} stations the rows of `STATIONS`
 */
function minimumOffer({ schedule, airplanes }, stations) {
    const fleet = [...airplanes.values()];
    // A ferry flight to a check creates a turn at a station that the schedule may lack.
    const checks = [...airplanes].flatMap(([registration, { type }]) =>
        (schedule.periods.get(registration) ?? []).flatMap(({ airport }) => (airport ? [[type, airport]] : [])),
    );
    const lacking = [...stations, ...checks]
        .map(([type, to]) => ({ type: type ?? '', to: to ?? '' }))
        .filter(it => !schedule.rules.has(`${it.to} ${it.type}`) && !airportMinimum(schedule, it))
        .filter(({ type }) => !fleet.length || fleet.some(it => (it.type ?? '') === type && !it.minutes));

    const select = minimumInput('minimum');
    const text = make('p');
    const element = make(
        'div',
        { class: 'notice', hidden: '' },
        text,
        field('Set a minimum for these aircraft', select),
    );

    /** @param {string[]} planned */
    const read = planned => {
        const turns = lacking.filter(it => !planned.length || planned.includes(it.type));
        const types = [...new Set(turns.map(it => it.type))];
        const names = types.map(it => (it ? `type ${it}` : 'aircraft without a type')).join(', ');
        const codes = [...new Set(turns.map(it => it.to))].sort();
        const places = codes.length > STATIONS_NAMED ? `${codes.length} stations` : codes.join(', ');
        text.textContent = `There is no minimum ground time for ${names} at ${places}. New turns there need one.`;
        element.hidden = !types.length;

        const sql = `UPDATE airplanes SET minimum_ground_time = '${select.value} minutes'
WHERE coalesce(aircraft_type, '') IN (${types.map(quoted).join(', ')}) AND minimum_ground_time = '0'`;
        return types.length && select.value ? [{ sql }] : [];
    };
    return { element, read };
}

/**
 * @param {Board} board
 * @param {Changes} changes
 * @param {import('./series.js').Period|null} [linked]
 */
export async function openSeason(board, changes, linked) {
    const facts = await Promise.all([readEarliestStart(board), board.remote.rows(STATIONS)]).catch(error => {
        report(board, 'error', `The schedule's period could not be loaded: ${error.message}`);
        return null;
    });
    if (facts === null || document.querySelector('dialog.planning[open]')) return;

    const [earliest, stations] = facts;
    const period = new SeasonPeriod(board, earliest, proposedPeriod(earliest, linked));
    openForm(board, changes, period, minimumOffer(board, stations));
}

/**
 * @param {Board} board @param {Changes} changes @param {SeasonPeriod} period
 * @param {ReturnType<typeof minimumOffer>} minimum
 */
function openForm(board, changes, period, minimum) {
    const types = textInput('types', '', { class: 'code', placeholder: 'All', autofocus: '' });
    const options = optionFields(board);
    const placeholders = placeholderOffer(board);

    // The choice appears once the planner has accepted the preview's offer, so that it can be reverted.
    const whole = tick('Assign whole rotations first, of any type and period', false, { name: 'whole' });
    whole.label.hidden = true;
    const offer = button('Assign them whole first', () => {
        whole.label.hidden = false;
        whole.input.focus();
        whole.input.click();
    });

    const read = async () => {
        const codes = types.value.toUpperCase().match(/[^\s,]+/g) ?? [];
        if (codes.some(it => !/^[A-Z0-9]{1,4}$/.test(it))) return 'Enter aircraft types such as 320, 321.';
        const span = period.read();
        if (typeof span === 'string') return span;
        await period.check(span);

        // The times are literals, so that the save plans the same legs as the preview.
        const callArguments = [
            `from_time => ${instant(span.from)}`,
            ...(Number.isFinite(span.to) ? [`to_time => ${instant(span.to)}`] : []),
            ...(codes.length ? [`aircraft_types => ARRAY[${codes.map(quoted).join(', ')}]`] : []),
            ...options.read(),
        ];
        const statements = [
            LONGER_TIMEOUT,
            ...(placeholders.input.checked ? [{ sql: PLACEHOLDER_FLEET }] : []),
            ...minimum.read(codes),
            ...(whole.input.checked ? [{ sql: 'CALL assign_open_rotations()' }] : []),
            {
                sql: `CALL plan_season(${callArguments.join(', ')})`,
                plans: { from: span.from, to: span.to, types: codes },
            },
        ];
        return {
            title: TITLE,
            note: TITLE,
            shownFrom: span.from,
            subject: 'the plan',
            statements,
            moves: [],
            facts: seasonFacts,
        };
    };

    const fields = [
        fieldRow(...period.fields, field('Aircraft types', types)),
        ...period.notices,
        options.element,
        placeholders.element,
        minimum.element,
        whole.label,
    ];
    new Form(board, changes, 'Plan season', fields, read, {
        isLong: true,
        hasOwnWarnings: true,
        details: (effects, answer) =>
            seasonPreview(
                board,
                effects,
                answer,
                whole.input.checked ? [] : [make('p', {}, 'Rotations without an aircraft are dissolved. ', offer)],
            ),
    }).open();
}
