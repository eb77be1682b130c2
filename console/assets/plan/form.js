// Dialogs for editing without dragging. Each previews its change in the database during input, shows the effects and
// the SQL, and saves on Enter.

import { button, make } from '../board/page.js';
import { ApiError } from '../board/fetch.js';
import { effectsOf } from './effects.js';
import { asText } from './statements.js';
import { effectOf, signOf } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./hand.js').Change} Change */
/** @typedef {import('./changes.js').Answer} Answer */
/**
 * A change to preview. `summary` describes it from the response. A form returns a string instead if its input is
 * incomplete.
 * @typedef {{ change: Change, summary?: (answer: Answer) => string }} Try
 */

/** The delay between the last input and the preview, in milliseconds. */
const RESTS_AFTER = 120;

/** The maximum number of violations that a form lists. */
const NAMED_MAX = 6;

/**
 * A labelled field.
 * @param {string} name
 * @param {HTMLElement} input
 * @param {string} [hint]
 */
export function field(name, input, hint = '') {
    const label = make('label', {}, make('span', {}, name), input);
    if (hint) label.append(make('small', {}, hint));
    return label;
}

/**
 * @param {string} name
 * @param {boolean} [isChecked]
 */
export function tick(name, isChecked = false) {
    const input = make('input', { type: 'checkbox' });
    input.checked = isChecked;
    return { input, label: make('label', { class: 'tick' }, input, name) };
}

/**
 * Shows the SQL of a change in a dialog with a Copy button.
 * @param {Board} board
 * @param {Change} change
 */
export function showStatements(board, change) {
    const text = asText(change.statements);
    const dialog = make('dialog', { class: 'planning', 'aria-label': 'SQL' }, make('h2', {}, change.title), make('pre', { tabindex: '0' }, text));
    const copy = button('Copy', () => void navigator.clipboard?.writeText(text).then(() => dialog.close()));
    // The clipboard API is available only on localhost and over TLS.
    copy.hidden = !navigator.clipboard;
    dialog.append(make('menu', {}, copy, button('Close', () => dialog.close())));
    dialog.addEventListener('keydown', event => event.stopPropagation());
    dialog.addEventListener('close', () => {
        dialog.remove();
        board.surface.focus({ preventScroll: true });
    });
    document.body.append(dialog);
    dialog.showModal();
}

export class Form {
    #rest = 0;
    #asking = new AbortController();
    /** @type {Try|null} */
    #tried = null;
    /**
     * The number of rows that each statement affected in the preview.
     * @type {(number|undefined)[]}
     */
    #rows = [];
    #isWanted = false;
    #isTrying = false;

    /**
     * @param {Board} board
     * @param {import('./changes.js').Changes} changes
     * @param {string} title
     * @param {(Node|string)[]} fields
     * @param {() => Try|string|Promise<Try|string>} read
     */
    constructor(board, changes, title, fields, read) {
        this.board = board;
        this.changes = changes;
        this.read = read;
        this.said = make('output', {});
        this.details = make('ul', {});
        this.sql = make('pre', {});
        this.store = make('button', { type: 'submit', class: 'main' }, 'Save');
        const statements = make('details', {}, make('summary', {}, 'SQL'), this.sql);
        const form = make('form', {}, make('h2', {}, title), ...fields, this.said, this.details, statements,
            make('menu', {}, button('Cancel', () => this.close()), this.store));
        this.dialog = make('dialog', { class: 'planning', 'aria-label': title }, form);
        form.addEventListener('submit', event => {
            event.preventDefault();
            void this.#submit();
        });
        form.addEventListener('input', () => this.changed());
        // Keep key presses in the dialog from triggering shortcuts.
        this.dialog.addEventListener('keydown', event => event.stopPropagation());
        this.dialog.addEventListener('close', () => this.#closed());
    }

    open() {
        document.body.append(this.dialog);
        this.dialog.showModal();
        // If the form has no input, focus the submit button so that Enter saves.
        if (!this.dialog.querySelector('input')) this.store.focus();
        this.changed();
        return this;
    }

    close() {
        this.dialog.close();
    }

    #closed() {
        clearTimeout(this.#rest);
        this.#asking.abort();
        this.dialog.remove();
        this.board.surface.focus({ preventScroll: true });
    }

    /** Schedules a preview for when input pauses. */
    changed() {
        clearTimeout(this.#rest);
        this.#asking.abort();
        this.#tried = null;
        this.#isTrying = true;
        this.#isWanted = false;
        this.#rest = setTimeout(() => void this.#try(), RESTS_AFTER);
    }

    async #try() {
        const asking = new AbortController();
        this.#asking = asking;
        const { signal } = asking;
        try {
            const tried = await this.read();
            if (signal.aborted) return;
            if (typeof tried === 'string') return this.#say(tried, [], '');
            const answer = await this.changes.preview(tried.change, signal);
            if (signal.aborted) return;
            this.#show(tried, answer);
            if (this.#isWanted && this.#tried) await this.#submit();
        } catch (error) {
            if (signal.aborted || !(error instanceof ApiError)) return;
            this.#say(error.message, [error.detail, error.hint].flatMap(it => it ?? []), null, true);
        }
    }

    /**
     * @param {Try} tried
     * @param {Answer} answer
     */
    #show(tried, answer) {
        const sql = asText(tried.change.statements);
        if (answer.outdated !== null) {
            return this.#say('Another user has changed these legs since they were loaded.', [], sql, true);
        }
        const { appeared, ended } = effectsOf(tried.change, answer);
        const named = appeared.slice(0, NAMED_MAX).map(it => `${signOf(it.kind)} ${it.detail}`);
        if (appeared.length > NAMED_MAX) named.push(`and ${appeared.length - NAMED_MAX} more`);
        const effect = effectOf(appeared, ended);
        this.#say([tried.summary?.(answer), effect].filter(Boolean).join(', '), named, sql);
        // The saved change must affect the same number of rows as the preview.
        this.#rows = answer.results.map(({ tag }) => (/^(?:UPDATE|DELETE) \d+$/.test(tag) ? Number(tag.split(' ')[1]) : undefined));
        this.#tried = tried;
    }

    /**
     * @param {string} text
     * @param {readonly string[]} details
     * @param {string|null} sql
     * @param {boolean} [isRefusal]
     */
    #say(text, details, sql, isRefusal = false) {
        this.said.textContent = text;
        this.said.classList.toggle('refused', isRefusal);
        this.details.replaceChildren(...details.map(it => make('li', {}, it)));
        if (sql !== null) this.sql.textContent = sql;
        this.#isTrying = false;
    }

    /** Saves the previewed change. If the input has changed since, waits for the new preview. */
    async #submit() {
        const tried = this.#tried;
        if (!tried) {
            this.#isWanted = this.#isTrying;
            return;
        }
        this.close();
        const { change } = tried;
        const statements = change.statements.map((it, at) => {
            const rows = it.rows ?? this.#rows[at];
            return rows === undefined ? it : { ...it, rows };
        });
        await this.changes.make({ ...change, statements });
    }
}
