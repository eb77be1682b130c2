// Finds all legs that a change would overlap in their rotations, and offers the ways to make room.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { MINUTE, clock, dayName } from '../../board/time.js';
import { delay, instant, quoted } from '../statements.js';
import { counted } from '../words.js';
import { tick } from './fields.js';
import { table } from './preview.js';
import { fitting } from './repair.js';
import { shownDay, shownOffset } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('../statements.js').Statement} Statement */
/**
 * A leg with its new place. A new leg has an empty id. The moves of one `occurrence` give way together.
 * @typedef {import('../statements.js').Move & { occurrence: number }} Move
 */

/**
 * Returns each move that overlaps a leg which stays, with a description of that leg.
 * @template {Move} T
 * @param {Board} board @param {readonly T[]} moves
 */
async function find(board, moves) {
    const rows = moves.flatMap(({ rotation, departure, arrival }, at) =>
        rotation
            ? [`(${at}, uuid ${quoted(rotation)}, timestamptz ${instant(departure)}, timestamptz ${instant(arrival)})`]
            : [],
    );
    const found = rows.length
        ? await board.remote.rows(
              `SELECT move, carrier || flight_number || suffix, departure_airport || '–' || arrival_airport
        FROM (VALUES ${rows.join(', ')}) AS moved (move, rotation, departure, arrival)
        JOIN legs ON rotation_id = rotation AND departure_time < arrival AND arrival_time > departure
        WHERE id <> ALL ($1::uuid[]) ORDER BY move, departure_time`,
              [moves.flatMap(it => it.leg.id || [])],
          )
        : [];
    return found.flatMap(([at, flight, route]) =>
        [moves[Number(at)] ?? []].flat().map(move => ({ move, other: `${flight} ${route}` })),
    );
}

export class Overlaps {
    #list = make('div');
    #unassign = tick('Leave these dates unassigned', false, { type: 'radio', name: 'overlaps', value: 'unassign' });
    #delay = tick('Propagate the delay', false, { type: 'radio', name: 'overlaps', value: 'delay' });
    #refit = tick('Move them to available aircraft', false, { type: 'radio', name: 'overlaps', value: 'refit' });
    element = make(
        'div',
        { class: 'overlaps', hidden: '' },
        this.#list,
        make('fieldset', { 'aria-label': 'Overlaps' }, this.#unassign.label, this.#delay.label, this.#refit.label),
    );

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
    }

    /**
     * Returns the moves that can be stored and the statements that must follow them, or a prompt for the user's choice.
     * @template {Move} T
     * @param {readonly T[]} moves by departure
     * @returns {Promise<{ moves: T[], after: Statement[] }|string>}
     */
    async resolve(moves) {
        const isUtc = !look.isLocal;
        const found = await find(this.board, moves);
        this.element.hidden = !found.length;
        if (!found.length) return { moves: [...moves], after: [] };
        this.#list.replaceChildren(
            table(
                'Overlaps',
                ['Date', 'Flight', `New STD (${isUtc ? 'UTC' : 'local'})`, 'Overlaps'],
                found.map(({ move: { leg, departure }, other }) => [
                    dayName(shownDay({ ...leg, departure })),
                    flightOf(leg),
                    clock(departure, shownOffset(this.board, isUtc, leg.from, departure, leg.departureOffset)),
                    other,
                ]),
            ),
        );
        const dates = new Set(found.map(it => it.move.occurrence));
        const blocked = moves.filter(it => dates.has(it.occurrence));
        const isDelay = blocked.every(
            ({ leg, departure, arrival, rotation }) =>
                leg.id &&
                rotation === leg.rotation &&
                departure > leg.departure &&
                departure - leg.departure === arrival - leg.arrival,
        );
        this.#delay.input.disabled = !isDelay;
        if (isDelay && this.#delay.input.checked) {
            // Later legs go first, so that a leg does not push one that is about to move anyway.
            const after = [...blocked]
                .reverse()
                .map(({ leg, departure }) => delay(leg.id, (departure - leg.departure) / MINUTE));
            return { moves: moves.filter(it => !dates.has(it.occurrence)), after };
        }
        if (!this.#unassign.input.checked && !this.#refit.input.checked)
            return `Legs would overlap on ${counted(dates.size, 'date')}. Choose how to resolve the overlaps.`;
        const after = this.#refit.input.checked ? fitting(blocked) : [];
        return { moves: moves.map(it => (dates.has(it.occurrence) ? { ...it, rotation: null } : it)), after };
    }
}
