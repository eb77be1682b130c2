// The part of a planning form that counts the pinned legs of its period, and unpins them on request.

import { button, make } from '../../board/page.js';
import { LONGER_TIMEOUT, instant, quoted } from '../statements.js';
import { counted } from '../words.js';
import { tick } from './fields.js';

/** @typedef {import('../hand.js').Change} Change */

/**
 * Returns the condition for the legs of a window. A fleet includes the legs of other types that its aircraft fly.
 * @param {import('../statements.js').Window} window
 */
function conditionOf({ from, to, types }) {
    const conditions = [`departure_time >= ${instant(from)}`];
    if (to < Infinity) conditions.push(`departure_time < ${instant(to)}`);
    if (types.length) {
        const list = types.map(quoted).join(', ');
        conditions.push(`(aircraft_type IN (${list}) OR rotation_id IN (SELECT rotation_id FROM airplane_rotations
    WHERE registration IN (SELECT registration FROM airplanes WHERE aircraft_type IN (${list}))))`);
    }
    return conditions.join(' AND ');
}

/**
 * Returns the fact that leads the preview of a plan if it takes pinned legs from their aircraft.
 * @param {Change} change @param {import('../effects.js').Effects} effects
 */
export function releasedBy({ statements }, { counts: { legs } }) {
    const text = counted(legs.released, 'pinned leg leaves its aircraft', 'pinned legs leave their aircraft');
    return legs.released && statements.some(it => it.plans) ? [{ text, is_loss: true }] : [];
}

export class PinnedLegs {
    #unpin = tick(' ', false, { name: 'unpin' });
    element = make('div', { hidden: '' }, this.#unpin.label);

    /** @param {import('../../board/board.js').Board} board */
    constructor(board) {
        this.board = board;
    }

    /**
     * Counts the pinned legs that a change plans. Returns the change that unpins them first if the planner has chosen
     * that, and otherwise has it as an alternative. It counts for each preview, because a colleague can pin legs while
     * the form is open.
     * @param {Change} change @param {AbortSignal} signal
     * @returns {Promise<Change>}
     */
    async applyTo(change, signal) {
        const windows = change.statements.flatMap(it => it.plans ?? []);
        const condition = `is_pinned AND (${windows.map(conditionOf).join('\n    OR ')})`;
        const sql = `SELECT count(*) FROM legs WHERE ${condition}`;
        const count = windows.length ? Number((await this.board.remote.rows(sql, [], signal))[0]?.[0]) : 0;
        if (signal.aborted) return change;
        this.element.hidden = !count;
        if (!count) return change;
        this.#unpin.label.lastChild?.replaceWith(`Unpin the ${counted(count, 'pinned leg')} in this period`);

        // The legs that the change itself assigns get their pins afterwards.
        /** @param {Change['statements']} statements */
        const unpinned = statements => [
            LONGER_TIMEOUT,
            { sql: `UPDATE legs SET is_pinned = false WHERE ${condition}` },
            ...statements.filter(it => it !== LONGER_TIMEOUT),
        ];
        const { statements, alternatives = [] } = change;
        if (this.#unpin.input.checked) {
            const others = alternatives.map(it => ({ ...it, statements: unpinned(it.statements) }));
            return { ...change, statements: unpinned(statements), alternatives: others };
        }

        /** @param {number} legs */
        const hint = legs => [
            `Without the ${counted(count, 'pin')}, ${counted(legs, 'more leg')} would fly. `,
            button('Unpin', () => {
                this.#unpin.input.focus();
                this.#unpin.input.click();
            }),
        ];
        return { ...change, alternatives: [{ statements: unpinned(statements), hint }, ...alternatives] };
    }
}
