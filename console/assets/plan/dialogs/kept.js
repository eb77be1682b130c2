// The part of a form that makes planning and repairs keep the legs that planners have assigned by hand.

import { ApiError } from '../../board/fetch.js';
import { make } from '../../board/page.js';
import { formZone } from '../../board/theme.js';
import { clock, dayName, dayOf, isoTime } from '../../board/time.js';
import { mayBeSaved } from '../changes.js';
import { timeOf } from '../effects.js';
import { quoted } from '../statements.js';
import { counted } from '../words.js';
import { tick } from './fields.js';
import { table } from './preview.js';

/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../statements.js').Statement} Statement */
/** @typedef {Record<'id'|'registration'|'flight'|'route', string> & Record<'departure'|'arrival', number>} KeptLeg */
/** @typedef {KeptLeg & { aircraft: string|null }} ReversedLeg A kept leg with its new aircraft. */
/**
 * The response of `/api/by-hand`.
 * @typedef {{ legs: string[][], days: number, is_partial: boolean }} Found
 */

/** The maximum number of reversed assignments that a preview lists. */
const REVERSED_MAX = 200;

const headings = () => ['Flight', 'Route', `STD (${formZone().name})`, 'Aircraft'];

/** @param {KeptLeg} leg */
function departureOf({ departure }) {
    const offset = formZone().offset(departure);
    return `${dayName(dayOf(departure, offset))} ${clock(departure, offset)}`;
}

/** @param {KeptLeg} leg @param {Statement} statement */
const isPlannedBy = (leg, { plans }) => plans !== undefined && leg.arrival > plans.from && leg.departure < plans.to;

/** @param {string[]} values ids or registrations, which contain no quotes */
const arrayOf = values => quoted(`{${values.map(it => `"${it}"`).join(',')}}`);

export class KeptLegs {
    #all = tick(' ', true, { name: 'keep' });
    #summary = make('summary');
    #list = make('div');
    #details = make('details', {}, this.#summary, this.#list);
    element = make('div', { class: 'kept', hidden: '' }, this.#all.label, this.#details);
    /**
     * The legs that the latest change can move.
     * @type {KeptLeg[]}
     */
    #legs = [];
    /**
     * The ids of the legs whose checkboxes the planner has cleared.
     * @type {Set<string>}
     */
    #released = new Set();
    /** Whether the latest change also keeps legs of its own, whose loss only a warning reports. */
    #keepsUnlisted = false;

    /** @param {import('../../board/board.js').Board} board */
    constructor(board) {
        this.board = board;
        this.element.addEventListener('input', () => this.#update());
    }

    /**
     * Lists the legs that a change can move, and returns the change with the selected ones as `keep`. It reads them for
     * each preview, because a colleague can assign legs while the form is open.
     * @param {Change} change @param {AbortSignal} signal
     * @returns {Promise<Change>}
     */
    async applyTo(change, signal) {
        const { legs, days, warning } = await this.#read(change.statements, signal);
        if (signal.aborted) return change;
        this.#show(legs, days);
        this.#keepsUnlisted = change.statements.some(it => it.keeps?.length);

        const kept = this.#all.input.checked ? legs.filter(it => !this.#released.has(it.id)) : [];
        const statements = change.statements.map(statement => {
            const earlier = kept.filter(it => isPlannedBy(it, statement)).map(it => it.id);
            const ids = [...earlier, ...(statement.keeps ?? [])];
            return ids.length ? { sql: `${statement.sql.slice(0, -1)}, keep => '{${ids}}')` } : statement;
        });
        return { ...change, statements, warning: [warning, change.warning].filter(Boolean).join(' ') };
    }

    /** @param {Statement[]} statements @param {AbortSignal} signal */
    async #read(statements, signal) {
        const windows = statements.flatMap(it => it.plans ?? []);
        if (!windows.length) return { legs: [], days: 0, warning: '' };

        const [from, to] = [Math.min(...windows.map(it => it.from)), Math.max(...windows.map(it => it.to))];
        const query = new URLSearchParams({ from: isoTime(from), to: to < Infinity ? isoTime(to) : 'infinity' });
        try {
            /** @type {Found} */
            const { legs: rows, days, is_partial } = await this.board.remote.json(`by-hand?${query}`, null, signal);
            const legs = rows.map(([id, registration, flight, route, departure, arrival]) => {
                return { id, registration, flight, route, departure: timeOf(departure), arrival: timeOf(arrival) };
            });
            const warning = is_partial
                ? 'There are too many changes to find all assignments made by hand. Only the listed ones are kept.'
                : '';
            return { legs: legs.filter(leg => statements.some(it => isPlannedBy(leg, it))), days, warning };
        } catch (error) {
            if (!(error instanceof ApiError) || mayBeSaved(error)) throw error;
            const warning = `Assignments made by hand are not kept, because they cannot be read: ${error.message}.`;
            return { legs: [], days: 0, warning };
        }
    }

    /** @param {KeptLeg[]} legs @param {number} days */
    #show(legs, days) {
        // A new list would lose the focus and the scroll position.
        if (JSON.stringify(legs) === JSON.stringify(this.#legs)) return;
        this.#legs = legs;

        const rows = legs.map(leg => {
            const { input, label } = tick(leg.flight, !this.#released.has(leg.id), { value: leg.id });
            input.addEventListener('input', () => this.#released[input.checked ? 'delete' : 'add'](leg.id));
            return [label, leg.route, departureOf(leg), leg.registration];
        });
        this.#list.replaceChildren(table('Assignments made by hand', headings(), rows));
        this.#summary.textContent = `Choose among the legs that were moved in the last ${days} days`;
        this.element.hidden = !legs.length;
        this.#update();
    }

    #update() {
        const count = this.#legs.filter(it => !this.#released.has(it.id)).length;
        const share = count < this.#legs.length ? `${count.toLocaleString('en')} of ` : '';
        this.#all.label.lastChild?.replaceWith(`Keep ${share}${counted(this.#legs.length, 'assignment')} made by hand`);
        for (const input of this.#list.querySelectorAll('input')) input.disabled = !this.#all.input.checked;
    }

    /**
     * Returns the statements of a preview: those of the change, and a query for the listed legs that lose their aircraft.
     * @param {Change} change
     * @returns {Statement[]}
     */
    withCheck({ statements }) {
        if (!this.#legs.length) return statements;

        const [ids, registrations] = [this.#legs.map(it => it.id), this.#legs.map(it => it.registration)].map(arrayOf);
        const sql = `SELECT id, string_agg(registration, ', '), count(*) OVER ()
            FROM unnest(${ids}::uuid[], ${registrations}::text[]) AS kept (id, aircraft)
            JOIN legs USING (id) LEFT JOIN airplane_rotations USING (rotation_id)
            GROUP BY id, departure_time HAVING bool_and(registration IS DISTINCT FROM aircraft)
            ORDER BY departure_time LIMIT ${REVERSED_MAX}`;
        return [...statements, { sql }];
    }

    /**
     * Describes the assignments that a preview of `withCheck` reverses. `notices` omits the warnings that repeat them.
     * @param {import('../changes.js').Answer} answer
     * @returns {{ facts: import('../effects.js').Effects['facts'], details: Node[], legs: ReversedLeg[],
     *    notices: import('../outcomes.js').Notice[] }}
     */
    reversedBy({ results, notices }) {
        const found = (this.#legs.length && results.at(-1)?.rows) || [];
        const count = Number(found[0]?.[2] ?? 0);
        if (!count) return { facts: [], details: [], legs: [], notices };

        const legs = found.flatMap(([id, aircraft]) =>
            this.#legs.filter(it => it.id === id).map(it => ({ ...it, aircraft })),
        );
        const rows = legs.map(({ aircraft, ...leg }) => {
            const [before, after] = [make('del', {}, leg.registration), make('ins', {}, aircraft ?? 'unassigned')];
            return [leg.flight, leg.route, departureOf(leg), make('span', {}, before, ' ', after)];
        });
        const title = 'Assignments made by hand that are reversed';
        const text = counted(count, 'assignment made by hand is reversed', 'assignments made by hand are reversed');
        return {
            facts: [{ text, is_loss: true }],
            details: [make('h3', { class: 'warned' }, title), table(title, headings(), rows, count)],
            legs,
            notices: this.#keepsUnlisted ? notices : notices.filter(it => it.constraint !== 'keep'),
        };
    }
}
