// The input fields of dialogs.

import { setMode } from '../../board/mode.js';
import { button, make } from '../../board/page.js';
import { formZone, look } from '../../board/theme.js';
import { DATE_TIME_FIELD, MINUTE, dateTimeText, readDateTime } from '../../board/time.js';
import { localInstant } from '../moments.js';

const WEEKDAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];

/**
 * Creates a labelled field.
 * @param {string} name
 * @param {HTMLElement} input
 * @param {string} [hint]
 */
export function field(name, input, hint = '') {
    const label = make('label', { class: 'field' }, make('span', {}, name), input);
    if (hint) label.append(make('small', {}, hint));
    return label;
}

/**
 * Places fields side by side.
 * @param {...HTMLElement} fields
 */
export const fieldRow = (...fields) => make('div', { class: 'field-row' }, ...fields);

/**
 * @param {string} name
 * @param {string} value
 * @param {Record<string, string>} [attributes]
 */
export const textInput = (name, value, attributes = {}) =>
    make('input', { type: 'text', name, value, autocomplete: 'off', spellcheck: 'false', ...attributes });

/**
 * @param {string} name
 * @param {string} value an ISO date
 */
export const dateInput = (name, value) => make('input', { type: 'date', name, value, max: '9999-12-31' });

/**
 * Returns the day of a date input's value, counted from 1970, or null. A year is incomplete while it is being typed.
 * @param {string} value
 */
export const readDay = value =>
    /^[1-9]\d{3}-\d\d-\d\d$/.test(value) && !Number.isNaN(Date.parse(value)) ? Date.parse(value) / 86400e3 : null;

/**
 * Creates an input for a date with a time in `formZone`.
 * @param {string} name
 * @param {number} time
 */
export function timeInput(name, time) {
    return make('input', { ...DATE_TIME_FIELD, name, value: timeValue(time) });
}

/** @param {number} time */
export const timeValue = time => (Number.isFinite(time) ? dateTimeText(time + formZone().offset(time) * MINUTE) : '');

/** A warning with a button that enters better values into fields. */
export class Suggestion {
    #text = make('span');
    #button = make('button', { type: 'button' });
    element = make('p', { class: 'notice', hidden: '' }, this.#text, ' ', this.#button);

    /** @param {string} text @param {string} label @param {[HTMLInputElement, string][]} values */
    show(text, label, values) {
        this.element.hidden = false;
        this.#text.textContent = text;
        this.#button.textContent = label;
        this.#button.hidden = !values.length;
        this.#button.onclick = () => {
            for (const [input, value] of values) {
                input.value = value;
                input.focus();
                input.dispatchEvent(new Event('input', { bubbles: true }));
            }
        };
    }

    hide() {
        this.element.hidden = true;
    }
}

/**
 * Returns the timestamp in a `timeInput`, or null if it is incomplete. An unchanged input returns `initial`, which can have
 * seconds or be infinite.
 * @param {HTMLInputElement} input
 * @param {number} initial
 */
export function readTime({ value, defaultValue }, initial) {
    if (value === defaultValue) return initial;
    const iso = readDateTime(value) ?? '';
    const day = readDay(iso.slice(0, 10));
    return day === null ? null : localInstant(day, Date.parse(`1970-01-01${iso.slice(10)}Z`) / 60e3, formZone());
}

/**
 * Creates a drop-down list.
 * @param {string} name
 * @param {readonly (readonly [string, string])[]} options values and labels
 * @param {string} value
 */
export function selectInput(name, options, value) {
    const select = make('select', { name });
    for (const [option, label] of options) select.append(make('option', { value: option }, label));
    select.value = value;
    return select;
}

/**
 * Creates the choice between local times and UTC. It sets the time mode of the whole console.
 * @param {import('../../board/board.js').Board} board
 * @param {() => void} convert rewrites the form's fields in the new mode
 */
export function modeInput(board, convert) {
    const select = selectInput(
        'time_mode',
        [
            ['local', 'Local time'],
            ['utc', 'UTC'],
        ],
        look.isLocal ? 'local' : 'utc',
    );
    const follow = () => {
        if (look.isLocal === (select.value === 'local')) return;
        setMode(board, !look.isLocal);
        convert();
    };
    for (const name of ['input', 'change']) select.addEventListener(name, follow);
    return select;
}

/**
 * Creates a labelled checkbox or radio button.
 * @param {string} label
 * @param {boolean} [isChecked]
 * @param {Record<string, string>} [attributes]
 */
export function tick(label, isChecked = false, attributes = {}) {
    const input = make('input', { type: 'checkbox', ...attributes });
    input.checked = isChecked;
    return { input, label: make('label', { class: 'tick' }, input, label) };
}

/**
 * Creates the weekday checkboxes. Typing a digit toggles a day, and typing `1-5` selects a range.
 * @param {readonly number[]} initial ISO weekdays
 */
export function weekdayTicks(initial) {
    const ticks = WEEKDAYS.map((name, at) => tick(name, initial.includes(at + 1), { name: `day${at + 1}` }));
    const element = make(
        'fieldset',
        { class: 'weekdays' },
        make('legend', {}, 'Days of operation'),
        ...ticks.map(it => it.label),
    );
    element.append(
        button('Daily', () => {
            for (const { input } of ticks) input.checked = true;
            element.dispatchEvent(new Event('input', { bubbles: true }));
        }),
    );
    let [last, isRange] = [0, false];
    element.addEventListener('keydown', event => {
        if (event.key === '-') isRange = last > 0;
        const number = Number(event.key);
        const chosen = ticks[number - 1];
        if (!chosen || event.ctrlKey || event.altKey || event.metaKey) return;
        event.preventDefault();
        if (isRange)
            for (const { input } of ticks.slice(Math.min(last, number) - 1, Math.max(last, number)))
                input.checked = true;
        else chosen.input.checked = !chosen.input.checked;
        [last, isRange] = [number, false];
        element.dispatchEvent(new Event('input', { bubbles: true }));
    });
    return {
        element,
        get days() {
            return ticks.flatMap((it, at) => (it.input.checked ? [at + 1] : []));
        },
        set days(days) {
            for (const [at, { input }] of ticks.entries()) input.checked = days.includes(at + 1);
        },
    };
}
