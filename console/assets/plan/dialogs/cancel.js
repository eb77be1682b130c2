// The form that cancels a leg, its series or a selection.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { dayName } from '../../board/time.js';
import { cancel, ofSeason } from '../statements.js';
import { counted, nameOfLeg } from '../words.js';
import { tick } from './fields.js';
import { Form } from './form.js';
import { routeName } from './leg.js';
import { DAILY, Scope, periodName } from './series.js';

/**
 * @param {import('../../board/board.js').Board} board
 * @param {import('../changes.js').Changes} changes
 * @param {import('../rules.js').Leg[]} legs
 * @param {import('./series.js').Period|null} [preset]
 */
export function openCancel(board, changes, legs, preset) {
    const [leg] = legs;
    if (!leg) return null;
    const options = { save: 'Confirm cancellation', dismiss: 'Close', isDestructive: true };
    /** @type {(title: string, statements: import('../statements.js').Statement[]) => import('../hand.js').Change} */
    const change = (title, statements) => ({ title, statements, moves: [], onSaved: () => board.pick([...board.picked].filter(id => board.leg(id))) });
    if (legs.length > 1) {
        const name = counted(legs.length, 'leg');
        return new Form(board, changes, `Cancel ${name}`, [], () => change(`${name} cancelled`, cancel(legs)), options).open();
    }
    const scope = new Scope(board, leg.day, leg, preset);
    const whole = tick(`Include the other legs of ${flightOf(leg)} on the same days`, false, { name: 'whole_flight' });
    const fields = [make('p', { class: 'subject' }, nameOfLeg(leg)), ...scope.elements, whole.label];
    return new Form(board, changes, 'Cancel leg or series', fields, async () => {
        const isWhole = whole.input.checked;
        if (!scope.isSeries && !isWhole) return change(`${nameOfLeg(leg)} cancelled`, cancel(legs));
        const period = scope.isSeries ? await scope.period() : { firstDay: leg.day, lastDay: leg.day, weekdays: DAILY };
        if (typeof period === 'string') return period;
        const days = scope.isSeries ? `, ${periodName(period)}` : ` on ${dayName(leg.day)}`;
        const sql = `DELETE FROM legs\n  WHERE ${ofSeason({ ...leg, ...period, to: isWhole ? null : leg.to })}`;
        return change(`${isWhole ? flightOf(leg) : routeName(leg)} cancelled${days}`, [{ sql }]);
    }, options).open();
}
