// The typed outcomes of procedures, which the server adds to their notices.

/**
 * The first items of a list, and its full length.
 * @template T
 * @typedef {{ items: T[], count: number }} Listed
 */
/**
 * The days on which one flight could not be linked to another for one reason.
 * @typedef {Record<'flight'|'next_flight'|'airport'|'first_day'|'last_day'|'reason', string> & { days: number }} LinkSeries
 */
/**
 * A flight that an aircraft needs after a repair. `free` is the start and the end of its free time, if it has any.
 * `times` is its earliest departure and arrival.
 * @typedef {Record<'registration'|'from'|'to', string>
 *     & { free: [string, string]|null, times: [string, string], estimated: boolean }} FerryFlight
 */
/**
 * A check or a leg for which an aircraft cannot be at the station `to`.
 * @typedef {Record<'registration'|'from'|'to'|'due', string> & { is_check: boolean }} Unreachable
 */
/**
 * An aircraft that a ferry flight could bring to a leg.
 * @typedef {Record<'registration'|'airport'|'leg', string>} IdleAirplane
 */
/**
 * The aircraft that a routing leaves unchanged, and those whose station it has assumed.
 * @typedef {{ skipped_airplanes: string[], assumed_positions: Record<'registration'|'airport', string>[] }} FleetNotes
 */
/**
 * A leg in the outcome of a season, with the aircraft that it had before.
 * @typedef {Record<'flight'|'from'|'to'|'departure', string> & { registration: string|null }} SeasonLeg
 */
/** @typedef {Record<'registration'|'airport'|'starts', string>} SeasonCheck */
/**
 * The fields that forms read, by the kind of outcome.
 * @typedef {{
 *    season: Record<'left'|'moved'|'ferry_minutes'|'remaining_violations'|'taken_from_other_types', number>
 *        & { ban_breaches: number }
 *        & Record<'replan'|'allows_ferries', boolean> & Record<'opened'|'deleted_ferries'|'grounded_legs', Listed<SeasonLeg>>
 *        & Record<'missed_checks'|'parking_checks', Listed<SeasonCheck>>
 *        & Record<'dissolved_rotations'|'skipped_airplanes', Listed<string>>
 *        & Record<'missed_periods'|'unreachable_periods', Listed<string>>
 *        & { left_by_reason: { reason: string, flights: Listed<SeasonLeg> }[], unknown_types: string[],
 *            added_ferries: Listed<SeasonLeg & { block_minutes: number, estimated: boolean }>,
 *            stranded_airplanes: Listed<Record<'registration'|'airport'|'since', string>>,
 *            broken_links: { count: number, series: Listed<LinkSeries> },
 *            assumed_positions: Listed<Record<'registration'|'airport', string>>,
 *            airplanes: { registration: string, aircraft_type: string|null, legs: number, block_minutes: number }[] },
 *    assign: { unassigned: Listed<{ name: string, reason: string }> },
 *    fit: { still_open: number },
 *    repair: Record<'moved'|'delay_minutes'|'ban_breaches'|'still_open', number> & Record<'opened'|'remaining', Listed<string>>
 *        & { delayed: Listed<unknown>, ferry_flights: Listed<FerryFlight>, unreachable: Listed<Unreachable>,
 *            idle_airplanes: Listed<IdleAirplane>, can_raise_max_delay: boolean } & FleetNotes }} Outcomes
 */
/**
 * `figures` has the numbers and words of the message of an outcome.
 * @typedef {{ severity: string, needs_review?: boolean, message: string, detail: string|null, outcome?: { kind: string },
 *    figures?: { field: string, count: number, label: string }[] }} Notice
 */

/**
 * Returns the outcomes of one kind, in the order of the calls.
 * @template {keyof Outcomes} Kind
 * @param {readonly Notice[]} notices
 * @param {Kind} kind
 * @returns {Outcomes[Kind][]}
 */
export const outcomesOf = (notices, kind) =>
    notices.flatMap(it => (it.outcome?.kind === kind ? [/** @type {any} */ (it.outcome)] : []));

/**
 * Returns the number of legs that the calls of a change leave unassigned in their windows.
 * @param {readonly Notice[]} notices
 */
export const legsLeft = notices =>
    [
        ...outcomesOf(notices, 'season').map(it => it.left),
        ...outcomesOf(notices, 'repair').map(it => it.opened.count + it.still_open),
        ...outcomesOf(notices, 'fit').map(it => it.still_open),
    ].reduce((sum, count) => sum + count, 0);

/**
 * Returns a line for each item of a list, followed by one with the number of omitted items.
 * @template T
 * @param {Listed<T>} list
 * @param {(item: T) => string} line
 */
export const linesOf = ({ items, count }, line) => [
    ...items.map(line),
    ...(count > items.length ? [`and ${count - items.length} more`] : []),
];
