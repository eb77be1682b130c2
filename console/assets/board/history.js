// Shows the change history of a leg, the causes of its violations, and the SQL that queries both.

import { said } from '../pages/times.js';
import { SCENARIO } from './early.js';
import { KINDS } from './marks.js';
import { button, make } from './page.js';
import { dayName } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */

const HISTORY = `SELECT h.changed_at, h.changed_by, h.event_type, h.change, h.transaction_id, c.note, c.undone_by, c.legs
FROM leg_history h LEFT JOIN changes c ON c.id = h.transaction_id
WHERE h.leg_id = $1 ORDER BY h.changed_at DESC LIMIT 50`;

const CAUSES = `SELECT kind, detail, changed_at, changed_by, note FROM violation_causes($1)
WHERE $2 IN (leg_id, other_leg_id)`;

/**
 * Display names of the fields in a history entry.
 * @type {Record<string, string>}
 */
const FIELDS = {
    departure_time: 'STD', arrival_time: 'STA', rotation_id: 'Rotation', aircraft_type: 'Aircraft type',
    service_type: 'Service type', departure_airport: 'From', arrival_airport: 'To', day_of_origin: 'Day of origin',
    carrier: 'Carrier', flight_number: 'Flight number', suffix: 'Suffix', is_pinned: 'Pinned',
};

/** @param {string} sql @param {string[]} parameters */
const filled = (sql, parameters) => `${sql.replace(/\$(\d)/g, (_, at) => `'${parameters[Number(at) - 1]}'`)};`;

export class History {
    /**
     * The expanded section. It stays expanded when another leg is selected.
     * @type {'history'|'sql'|null}
     */
    #section = null;
    /** @type {Leg|null} */
    #leg = null;
    #place = make('div', { class: 'history' });

    /** @param {Board} board */
    constructor(board) {
        this.board = board;
        board.addEventListener('saved', () => this.#section === 'history' && this.#leg && this.#read(this.#leg));
    }

    /**
     * Builds the history section below a leg's details.
     * @param {Leg} leg
     */
    of(leg) {
        this.#leg = leg;
        this.#place = make('div', { class: 'history' });
        const causes = make('div', { class: 'causes' });
        const history = button(SCENARIO ? 'History in the plan' : 'History', () => this.toggle(), 'H');
        history.hidden = !this.board.me?.grants.history;
        const buttons = make('div', { class: 'row links' }, history, ...this.board.me?.superuser ? [button('SQL', () => this.toggle('sql'))] : []);
        if (leg.rotation && (leg.isShared || this.#isWrong(leg))) this.#readCauses(leg, causes).catch(error => showFailure(causes, 'The causes of the violations', error));
        this.#fill(leg);
        return make('div', {}, causes, buttons, this.#place);
    }

    /** @param {Leg} leg */
    #isWrong(leg) {
        const { store } = this.board;
        const line = this.board.lineOf(leg);
        const before = line && this.board.legsOf(line, leg.departure - 4 * 864e8, leg.departure).at(-1);
        return store.after(leg).length > 0 || (before && store.after(before).length > 0);
    }

    /**
     * Expands or collapses a section of the selected leg.
     * @param {'history'|'sql'} section
     */
    toggle(section = 'history') {
        if (!this.#leg) return;
        this.#section = this.#section === section ? null : section;
        this.#place.replaceChildren();
        this.#fill(this.#leg);
    }

    /** @param {Leg} leg */
    #fill(leg) {
        if (this.#section === 'history') this.#read(leg);
        else if (this.#section === 'sql') this.#showSql(leg);
    }

    /** @param {Leg} leg @param {HTMLElement} place */
    async #readCauses(leg, place) {
        const rows = await this.board.remote.rows(CAUSES, [leg.rotation, leg.id]);
        place.replaceChildren(...rows.map(([kind, detail, at, by, note]) => {
            const sign = KINDS[kind ?? '']?.sign ?? '';
            const since = at === null ? `in ${SCENARIO ? 'this scenario' : 'an unknown change'}` : `by ${by}, ${said(new Date(at ?? ''))}${note ? `: ${note}` : ''}`;
            return make('p', { title: detail ?? '' }, `${sign} ${since}`);
        }));
    }

    /** @param {Leg} leg */
    async #read(leg) {
        const place = this.#place;
        try {
            const rows = await this.board.remote.rows(HISTORY, [leg.id]);
            place.replaceChildren(make('ol', {}, ...rows.map(row => this.#entry(row))));
        } catch (error) {
            showFailure(place, 'The history', /** @type {Error} */ (error));
        }
    }

    /** @param {(string|null)[]} row */
    #entry([at, by, event, change, id, note, undoneBy, legs]) {
        const time = make('time', { datetime: at ?? '', title: at ?? '' }, said(new Date(at ?? '')));
        const item = make('li', {}, make('p', {}, time, ` · ${by}`));
        const names = Object.keys(FIELDS);
        const fields = Object.entries(JSON.parse(change ?? '{}') ?? {}).sort(([a], [b]) => names.indexOf(a) - names.indexOf(b));
        if (!fields.length) item.append(make('p', {}, event?.endsWith('Removed') ? 'Leg cancelled' : 'Leg added'));
        for (const [name, value] of fields) item.append(make('p', {}, this.#field(name, /** @type {any} */ (value))));
        if (note) item.append(make('p', { class: 'quiet' }, note));
        if (Number(legs) > 1) item.append(make('p', { class: 'quiet' }, `Part of a change of ${Number(legs).toLocaleString('en')} legs`));
        if (undoneBy) item.append(make('p', { class: 'quiet' }, 'Undone'));
        else if (id && this.board.me?.grants?.update && !this.board.me.read_only && !this.board.remote.asOf && !SCENARIO) {
            // Planning handles the event: it previews the undo and asks for confirmation.
            const undo = button('Undo this change…', () => this.board.dispatchEvent(new CustomEvent('undo', { detail: id })), '', 'undo');
            item.append(make('p', {}, undo));
        }
        return item;
    }

    /** @param {string} name @param {{ from: unknown, to: unknown }} value */
    #field(name, { from, to }) {
        const isOneDay = String(from).slice(0, 10) === String(to).slice(0, 10);
        /** @param {unknown} it */
        const text = it => {
            if (it === null || it === undefined || it === '') return 'none';
            if (typeof it === 'boolean') return it ? 'yes' : 'no';
            if (name === 'rotation_id') return this.board.schedule.rotations.get(String(it))?.name ?? 'another rotation';
            const [, day, time] = /^(\d{4}-\d\d-\d\d)(?:T(\d\d:\d\d))?/.exec(String(it)) ?? [];
            if (!day) return String(it);
            return time && isOneDay ? time : `${dayName(Date.parse(day) / 86400e3)} ${time ?? ''}`.trim();
        };
        return `${FIELDS[name] ?? name.replaceAll('_', ' ')} ${text(from)} → ${text(to)}`;
    }

    /** @param {Leg} leg */
    #showSql(leg) {
        const texts = [filled('SELECT * FROM legs WHERE id = $1', [leg.id]), filled(HISTORY, [leg.id])];
        if (leg.rotation) texts.push(filled(CAUSES, [leg.rotation, leg.id]));
        const text = texts.join('\n\n');
        const code = make('pre', { tabindex: '0' }, text);
        this.#place.replaceChildren(code, copyButton(text, code));
    }
}

/**
 * Creates a button that copies a text, or selects it if the browser denies clipboard access.
 * @param {string} text @param {HTMLElement} shown
 */
export function copyButton(text, shown) {
    const copy = button('Copy', async () => {
        try {
            await navigator.clipboard.writeText(text);
            copy.textContent = 'Copied';
        } catch {
            getSelection()?.selectAllChildren(shown);
        }
    });
    return copy;
}

/**
 * Shows an error in place of the missing content. A save reloads the card, and its outcome needs the status bar.
 * @param {HTMLElement} place @param {string} subject @param {Error} error
 */
function showFailure(place, subject, error) {
    place.replaceChildren(make('p', { class: 'quiet' }, `${subject} could not be loaded: ${error.message}`));
}
