// The forms that cancel or unassign the selected legs or their series.

import { flightOf } from '../../board/bar.js';
import { isoDay } from '../../board/time.js';
import { wholeFlights } from '../hand.js';
import { cancel, place, quoted } from '../statements.js';
import { tick } from './fields.js';
import { Form } from './form.js';
import { selectionName } from './leg.js';
import { NO_LEGS, Scope } from './series.js';

/**
 * @param {import('../../board/board.js').Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {import('../rules.js').Leg[]} legs
 * @param {import('./series.js').Period|null} [preset]
 */
export function openCancel(board, changes, legs, preset) {
    const [leg] = legs;
    if (!leg) return null;
    const scope = new Scope(board, legs, { preset });
    const whole = tick(`Include the other legs of ${flightOf(leg)} on the same days`, false, { name: 'whole_flight' });
    const isOne = legs.length === 1;
    const fields = [scope.subject, ...scope.elements, ...(isOne ? [whole.label] : [])];
    return new Form(
        board,
        changes,
        isOne ? 'Cancel leg or series' : `Cancel ${selectionName(legs)}`,
        fields,
        async () => {
            const selection = await scope.read();
            if (typeof selection === 'string') return selection;
            const [first] = selection.legs;
            if (!first) return NO_LEGS;
            const statements = cancel(selection.legs);
            if (whole.input.checked) {
                statements.push({
                    sql: `DELETE FROM legs WHERE carrier = ${quoted(first.carrier)} AND flight_number = ${first.number} AND suffix = ${quoted(first.suffix)}
    AND day_of_origin IN (${selection.legs.map(it => quoted(isoDay(it.day))).join(', ')})`,
                });
            }
            const title = `${whole.input.checked ? flightOf(leg) : selectionName(legs)} cancelled${selection.days}`;
            return {
                title,
                statements,
                moves: [],
                onSaved: () => board.pick([...board.picked].filter(id => board.leg(id))),
            };
        },
        { save: 'Confirm cancellation', isDestructive: true },
    ).open();
}

/**
 * @param {import('../../board/board.js').Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {import('../rules.js').Leg[]} legs
 */
export function openUnassign(board, changes, legs) {
    const whole = wholeFlights(board, legs);
    const scope = new Scope(board, whole);
    if (scope.hasSeries) scope.choose('series');
    return new Form(
        board,
        changes,
        `Unassign ${selectionName(whole)}`,
        scope.elements,
        async () => {
            const selection = await scope.read();
            if (typeof selection === 'string') return selection;
            const statements = place(selection.legs.map(leg => ({ ...leg, leg, rotation: null })));
            return statements.length
                ? { title: `${selectionName(whole)} unassigned${selection.days}`, statements, moves: [] }
                : 'None of these legs is assigned.';
        },
        { save: 'Unassign' },
    ).open();
}
