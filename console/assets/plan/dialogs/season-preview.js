// Renders the outcome of `plan_season` in a form's preview, with the worst news first.

import { make } from '../../board/page.js';
import { formZone } from '../../board/theme.js';
import { clock, dayName, dayOf, daysName, duration } from '../../board/time.js';
import { linesOf, outcomesOf } from '../outcomes.js';
import { counted, worded } from '../words.js';
import { bansOf, breachesOf, legSection, list, section, table, warningsOf } from './preview.js';

/** @typedef {import('../outcomes.js').Outcomes['season']} Season */
/** @typedef {import('../outcomes.js').SeasonLeg} SeasonLeg */
/** @typedef {import('../effects.js').Effects} Effects */
/** @typedef {import('../../board/board.js').Board} Board */

/** The maximum number of reasons in a table, and of the names listed for one reason. */
const REASONS_MAX = 100;
const NAMES_MAX = 3;

/** An aircraft is an outlier if its block hours differ from the median of its type by more than this share. */
const OUTLIER_SHARE = 0.25;

/**
 * A rotation or a series of links with its obstacle, and the number of rotations or links that it represents.
 * @typedef {{ name: string, reason: string, count: number }} Subject
 */
/** @typedef {import('../outcomes.js').LinkSeries} LinkSeries */

/**
 * Describes a series of links, which has one link a day.
 * @param {LinkSeries} series
 * @returns {Subject}
 */
function linksOf({ flight, next_flight, airport, days, first_day, last_day, reason }) {
    const period = daysName(Date.parse(first_day) / 86400e3, Date.parse(last_day) / 86400e3);
    return {
        name: `${flight} to ${next_flight} at ${airport}, ${period}${days > 1 ? ` (${counted(days, 'link')})` : ''}`,
        reason,
        count: days,
    };
}

/**
 * Returns a heading and a table of the reasons, most frequent first.
 * @param {string} title
 * @param {string[]} headings of the counts and of the subjects
 * @param {Subject[]} subjects
 */
function reasonsOf(title, headings, subjects) {
    const reasons = [...Map.groupBy(subjects, it => it.reason)].map(([reason, group]) => ({
        reason,
        names: group.map(it => it.name),
        count: group.reduce((sum, it) => sum + it.count, 0),
    }));
    reasons.sort((a, b) => b.count - a.count);
    const rows = reasons.slice(0, REASONS_MAX).map(({ reason, names, count }) => {
        const listed = names.slice(0, NAMES_MAX);
        if (names.length > NAMES_MAX) listed.push(`and ${(names.length - NAMES_MAX).toLocaleString('en')} more`);
        return [
            make('span', { class: 'wraps' }, worded(reason)),
            count.toLocaleString('en'),
            make('span', { class: 'wraps' }, listed.join('\n')),
        ];
    });
    return section(title, ['Reason', ...headings], rows, { total: reasons.length, isWarning: true });
}

/**
 * Returns a table with one column, or nothing if the list is empty.
 * @param {string} title
 * @param {import('../outcomes.js').Listed<string>} list
 */
const listOf = (title, { items, count }) => list(title, items, count);

/** @param {string} timestamp in ISO 8601 */
function timeName(timestamp) {
    const time = Date.parse(timestamp) * 1000;
    if (Number.isNaN(time)) return timestamp;

    const offset = formZone().offset(time);
    return `${dayName(dayOf(time, offset))} ${clock(time, offset)}`;
}

const legHeadings = () => ['Flight', 'Route', `STD (${formZone().name})`, 'Aircraft'];

/** @param {SeasonLeg} leg */
const legCells = leg => [leg.flight, `${leg.from}–${leg.to}`, timeName(leg.departure), leg.registration ?? ''];

/**
 * Returns a section that opens on a click, or nothing if it has no content.
 * @param {string} title @param {Node[]} content
 */
const folded = (title, content) =>
    content.length ? [make('details', {}, make('summary', {}, title), ...content)] : [];

/**
 * Lists the legs that depart before the period, and overlap maintenance that reaches into it.
 * @param {Season} season
 */
function groundedLegsOf({ grounded_legs: { items, count } }) {
    if (!count) return [];

    const title = 'Legs before the period that overlap maintenance';
    const advice = 'The plan assumes that these legs fly. If they have not departed, start the period earlier.';
    return [
        make('h3', { class: 'warned' }, title),
        make('p', { class: 'notice' }, advice),
        table(title, legHeadings(), items.map(legCells), count),
    ];
}

/** @param {Season} season */
const lostLegsOf = ({ opened: { items, count } }) =>
    section('Legs that lose their aircraft', legHeadings(), items.map(legCells), { total: count, isWarning: true });

/**
 * Counts the legs that stay unassigned by reason. Each reason expands to its first legs.
 * @param {Season} season
 */
function leftLegsOf({ left, left_by_reason, replan, allows_ferries }) {
    if (!left) return [];

    const rows = left_by_reason.map(({ reason, flights }) => {
        const [first = '', ...others] = linesOf(flights, leg => legCells(leg).slice(0, 3).join(' '));
        const rest = make('span', { class: 'wraps' }, others.join('\n'));
        const examples = others.length ? make('details', {}, make('summary', {}, first), rest) : first;
        return [make('span', { class: 'wraps' }, worded(reason)), flights.count.toLocaleString('en'), examples];
    });
    const options = replan && allows_ferries ? '' : 'Selecting both options above may leave fewer legs unassigned. ';
    return [
        make('h3', { class: 'warned' }, 'Legs that stay unassigned'),
        table('Unassigned legs', ['Reason', '#Legs', 'First legs'], rows),
        make('p', { class: 'hint' }, `${options}Once saved, “Unassigned” lists them with remedies.`),
    ];
}

/**
 * Lists the first legs that change aircraft.
 * @param {Board} board @param {Effects} effects @param {Season} season
 */
function movedLegsOf(board, { moved }, season) {
    const title = 'Legs that change aircraft';
    return folded(title, legSection(board, title, moved, Math.max(moved.length, season.moved)).slice(1));
}

/** @param {Season} season */
function ferriesOf({ added_ferries: added, deleted_ferries: deleted }) {
    const rows = added.items.map(it => [
        ...legCells(it),
        `${it.estimated ? 'estimated ' : ''}${duration(it.block_minutes)}`,
    ]);
    const parts = section('New ferry flights', [...legHeadings(), '#Block time'], rows, { total: added.count });
    if (added.items.some(it => it.estimated)) {
        parts.push(make('p', { class: 'hint' }, 'Check the estimated block times. The schedule lacks those routes.'));
    }
    if (deleted.count) {
        const title = 'Removed ferry flights';
        parts.push(...folded(title, [table(title, legHeadings(), deleted.items.map(legCells), deleted.count)]));
    }
    return parts;
}

/**
 * Lists the checks that the plan misses, and the aircraft that stay on the ground.
 * @param {Season} season
 */
function checksOf({ missed_checks, parking_checks, stranded_airplanes, unreachable_periods, missed_periods }) {
    /** @param {Season['missed_checks']} checks */
    const described = ({ items, count }) => ({
        items: items.map(it => `${it.registration} at ${it.airport}, ${timeName(it.starts)}`),
        count,
    });
    const stranded = stranded_airplanes.items.map(it => ({ ...it, starts: it.since }));
    return [
        ...listOf('Missed checks: change their time or station', described(missed_checks)),
        ...listOf('Grounded by maintenance out of reach: add ferry flights', unreachable_periods),
        ...listOf('Checks and positions that keep an aircraft on the ground', described(parking_checks)),
        ...listOf('Stranded aircraft', described({ ...stranded_airplanes, items: stranded })),
        ...listOf('Later maintenance that needs a ferry flight', missed_periods),
    ];
}

/** @param {import('../effects.js').ChangedRotation} rotation */
function rotationCells({ name, aircraft, legs }) {
    /** @type {[count: number, change: string][]} */
    const changes = [
        [legs.cancelled, 'cancelled'],
        [legs.unassigned, 'unassigned'],
        [legs.reassigned, 'moved to another aircraft'],
        [legs.moved, 'moved to another rotation'],
        [legs.added, 'added'],
    ];
    const lines = changes.filter(([count]) => count).map(([count, change]) => `${counted(count, 'leg')} ${change}`);

    const registrations = aircraft.map(it => it.registration).join(', ');
    return [name || 'Unnamed', registrations || 'None', make('span', { class: 'wraps' }, lines.join('\n'))];
}

/** @param {Effects} effects @param {Season} season @param {Node[]} offer */
function rotationsOf({ hand_built: changed }, { dissolved_rotations: dissolved }, offer) {
    if (!changed.count) return [];

    const title = 'Hand-built rotations that change';
    return [
        make('h3', { class: 'warned' }, title),
        table(title, ['Rotation', 'Aircraft', 'Change'], changed.items.map(rotationCells), changed.count),
        ...(dissolved.count ? offer : []),
    ];
}

/**
 * Shows the range of the block hours of each type, and its outliers.
 * @param {Pick<Season, 'airplanes'>} season
 */
export function hoursOf({ airplanes }) {
    const types = [...new Set(airplanes.map(it => it.aircraft_type))].sort();
    const rows = types.map(type => {
        const fleet = airplanes
            .filter(it => it.aircraft_type === type)
            .sort((a, b) => a.block_minutes - b.block_minutes);
        const minutes = fleet.map(it => it.block_minutes);
        const range = new Set([minutes[0], minutes[minutes.length - 1]]);

        const median = minutes[Math.floor(minutes.length / 2)];
        const outliers = fleet.filter(it => Math.abs(it.block_minutes - median) > median * OUTLIER_SHARE);
        const names = outliers.map(it => `${it.registration} ${it.legs ? duration(it.block_minutes) : 'no legs'}`);
        const text = make('span', { class: 'wraps' }, names.join('\n') || 'None');
        const cell = names.length > NAMES_MAX ? folded(`${names.length} aircraft`, [text])[0] : text;

        return [type ?? 'None', fleet.length.toLocaleString('en'), [...range].map(duration).join(' – '), cell];
    });

    return section('Block hours per aircraft in the period', ['Type', '#Aircraft', '#Range', 'Outliers'], rows);
}

/**
 * Lists the through stops and onward flights that change aircraft.
 * @param {Pick<Season, 'broken_links'>} season
 */
export function brokenLinksOf({ broken_links: { count, series } }) {
    const listed = series.items.map(linksOf);
    const omitted = count - listed.reduce((sum, it) => sum + it.count, 0);
    return [
        ...reasonsOf(omitted > 0 ? 'Examples of links not kept' : 'Links not kept', ['#Links', 'Series'], listed),
        ...(omitted > 0 ? [make('p', { class: 'quiet' }, `and ${counted(omitted, 'more link')}`)] : []),
    ];
}

/**
 * @param {Board} board
 * @param {Effects} effects
 * @param {import('../changes.js').Answer} answer
 * @param {Node[]} offer the controls that follow the rotations, if some without an aircraft would be dissolved
 */
export function seasonPreview(board, effects, answer, offer) {
    const unplaced = outcomesOf(answer.notices, 'assign')
        .flatMap(it => it.unassigned.items)
        .map(it => ({ ...it, count: 1 }));

    return outcomesOf(answer.notices, 'season').flatMap(season => [
        ...groundedLegsOf(season),
        ...lostLegsOf(season),
        ...rotationsOf(effects, season, offer),
        ...reasonsOf('Rotations that cannot be assigned whole', ['#Count', 'Rotations'], unplaced),
        ...season.unknown_types.map(it => make('p', { class: 'notice' }, `The fleet has no aircraft of type ${it}.`)),
        ...leftLegsOf(season),
        ...movedLegsOf(board, effects, season),
        ...ferriesOf(season),
        ...bansOf(season),
        ...breachesOf(answer),
        ...warningsOf(effects),
        ...checksOf(season),
        ...listOf('Aircraft skipped for overlapping or shared rotations', season.skipped_airplanes),
        ...hoursOf(season),
        ...brokenLinksOf(season),
        ...positionsOf(season),
    ]);
}

/** @param {Season} season */
function positionsOf({ assumed_positions: { items, count } }) {
    const stations = items.map(it => `${it.registration} at ${it.airport}`);
    const title = `The first station of ${counted(count, 'aircraft', 'aircraft')} is assumed`;
    return folded(title, list('Assumed first stations', stations, count));
}
