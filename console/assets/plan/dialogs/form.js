// A dialog that edits the schedule. During input, it runs its change in a transaction that is rolled back and shows
// the effects. It saves the change only if the effects are still those of the preview.

import { ApiError } from '../../board/fetch.js';
import { button, make } from '../../board/page.js';
import { isChange, outcomeOf } from '../effects.js';
import { asText, readChecksum, requireChecksum } from '../statements.js';
import { showDialog } from './dialog.js';
import { changesOf, warningsOf } from './preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../changes.js').Answer} Answer */
/** @typedef {import('../effects.js').Effects} Effects */
/**
 * `save` is the label of the button. A destructive change cannot be confirmed before its preview is
 * shown. `details` replaces the table of changed legs and, with `listsViolations`, the new violations above it. `remedies`
 * returns controls that help after an error.
 * @typedef {{ save?: string, isDestructive?: boolean, details?: (effects: Effects, answer: Answer) => Node[],
 *    listsViolations?: boolean, remedies?: (error: ApiError) => Node[] }} Options
 */

/** The delay between the last input and the preview, in milliseconds. */
const RESTS_AFTER = 120;

/** The interval at which a running preview shows its elapsed time, in milliseconds. */
const TICKS_EVERY = 1000;

/** @param {string} text */
const capitalised = text => text.charAt(0).toUpperCase() + text.slice(1);

export class Form {
    #rest = 0;
    #ticking = 0;
    #asking = new AbortController();
    /**
     * The change that the current preview describes.
     * @type {Change|null}
     */
    #previewed = null;
    /** Whether the user has confirmed while the preview was running. */
    #isWanted = false;
    /** @type {HTMLDialogElement|null} */
    #dialog = null;
    #notice = make('p', { class: 'notice', role: 'alert', hidden: '' });
    #summary = make('output', {});
    #details = make('div', { class: 'details' });
    #preview = make('section', { class: 'preview', 'aria-label': 'Preview' }, this.#summary, this.#details);
    #sql = make('pre', { tabindex: '0' });

    /**
     * @param {Board} board
     * @param {import('../changes.js').Changes} changes
     * @param {string} title
     * @param {(Node|string)[]} fields
     * @param {() => Change|string|Promise<Change|string>} read returns the change, or a prompt if the input is incomplete
     * @param {Options} [options]
     */
    constructor(board, changes, title, fields, read, options = {}) {
        this.board = board;
        this.changes = changes;
        this.title = title;
        this.read = read;
        this.options = options;
        this.save = make('button', { type: 'submit', class: options.isDestructive ? 'main danger' : 'main' }, options.save ?? 'Save');
        const statements = make('details', {}, make('summary', {}, 'SQL'), this.#sql);
        const buttons = make('div', { class: 'buttons' }, button('Close', () => this.close()), this.save);
        this.form = make('form', { novalidate: '' }, make('div', { class: 'body' }, this.#notice, ...fields, this.#preview, statements), buttons);
        this.form.addEventListener('submit', event => {
            event.preventDefault();
            this.#submit();
        });
        this.form.addEventListener('input', () => this.changed());
        // A choice in a list that is made without the mouse or the keyboard can fire only `change`.
        this.form.addEventListener('change', event => event.target instanceof HTMLSelectElement && this.changed());
        // Unlike text fields, lists do not submit their form on Enter.
        this.form.addEventListener('keydown', event => {
            if (event.key !== 'Enter' || !(event.target instanceof HTMLSelectElement) || event.target.size < 2) return;
            event.preventDefault();
            this.#submit();
        });
    }

    /** @param {string} [notice] a warning above the fields */
    open(notice = '') {
        this.#notice.textContent = notice;
        this.#notice.hidden = !notice;
        const dialog = showDialog(this.board, this.title, [this.form]);
        this.#dialog = dialog;
        dialog.addEventListener('close', () => this.#dialog === dialog && this.#stop());
        this.changed();
        const first = this.form.querySelector('[autofocus]');
        if (first instanceof HTMLInputElement) first.select();
        // Without a first field, focus the submit button so that Enter saves.
        if (!first) this.save.focus();
        return this;
    }

    close() {
        this.#stop();
        this.#dialog?.close();
        // The `close` event comes later, possibly after the next key.
        this.board.surface.focus({ preventScroll: true });
    }

    #stop() {
        clearTimeout(this.#rest);
        clearInterval(this.#ticking);
        this.#asking.abort();
    }

    /** Schedules a preview for when input pauses. */
    changed() {
        this.#stop();
        this.#previewed = null;
        this.#isWanted = false;
        this.save.disabled = false;
        this.#preview.ariaBusy = 'true';
        if (!this.#summary.textContent) this.#summary.textContent = 'Checking…';
        this.#rest = setTimeout(() => void this.#run(), RESTS_AFTER);
    }

    async #run() {
        this.#asking = new AbortController();
        const { signal } = this.#asking;
        const started = Date.now();
        this.#ticking = setInterval(() => {
            this.#summary.textContent = `Computing for ${Math.round((Date.now() - started) / 1000)} s. Closing the dialog stops it.`;
            if (!this.#details.querySelector('progress')) this.#details.replaceChildren(make('progress', { 'aria-label': 'Computing' }));
        }, TICKS_EVERY);
        try {
            const change = await this.read();
            if (signal.aborted) return;
            this.#sql.textContent = typeof change === 'string' ? '' : asText(change.statements);
            if (typeof change === 'string') return this.#show('prompt', change);
            const { scope, statements } = change;
            const answer = await this.changes.preview({ ...change, statements: scope ? [...statements, readChecksum(scope)] : statements }, signal);
            if (signal.aborted) return;
            const { effects } = answer;
            if (!effects) return this.#show('refused', 'Another user has changed these legs. Close this dialog and start again.');
            // Equal counts do not imply equal times, because a shift also applies to a leg that another user has moved.
            const checks = scope ? [requireChecksum(scope, answer.results.at(-1)?.rows?.[0]?.[0] ?? '')] : [];
            if (isChange(effects.counts)) this.#previewed = { ...change, statements: [...statements, ...checks], previewed: effects.counts };
            const mode = this.form.querySelector('[name=time_mode]');
            const details = this.options.details?.(effects, answer) ?? changesOf(this.board, effects, mode instanceof HTMLSelectElement ? mode.value === 'utc' : undefined);
            const warnings = answer.notices.filter(it => it.severity === 'WARNING')
                .map(it => make('p', { class: 'notice' }, `${capitalised(it.message)}. ${it.detail?.split('\n')[0] ?? ''}`));
            if (change.warning) warnings.unshift(make('p', { class: 'notice' }, change.warning));
            this.#show('', outcomeOf(effects).slice(0, this.#previewed ? 2 : 1).join(' · '), [...warnings, ...this.options.listsViolations ? [] : warningsOf(effects), ...details]);
            if (this.#isWanted && !change.warning) this.#submit();
        } catch (error) {
            if (signal.aborted) return;
            if (!(error instanceof ApiError)) throw error;
            const remedies = this.options.remedies?.(error) ?? [];
            const lines = [error.detail, remedies.length ? null : error.hint].flatMap(text => (text ? [make('p', {}, text)] : []));
            // A change's id means nothing to a planner.
            const message = error.message.replace(/^change [0-9a-f-]{36}/, 'this change');
            this.#show('refused', capitalised(message), [...lines, ...remedies]);
        }
    }

    /**
     * @param {''|'prompt'|'refused'} style
     * @param {string} summary
     * @param {Node[]} [details]
     */
    #show(style, summary, details = []) {
        clearInterval(this.#ticking);
        this.#preview.className = `preview ${style}`;
        this.#preview.ariaBusy = 'false';
        this.#summary.textContent = summary;
        this.#details.replaceChildren(...details);
        this.save.disabled = this.#previewed === null;
    }

    /** Saves the previewed change. If the input has changed since, waits for the new preview. */
    #submit() {
        const change = this.#previewed;
        this.#isWanted = !change && !this.options.isDestructive;
        if (!change) return;
        this.#previewed = null;
        this.close();
        const onOutdated = () => this.open('Nothing was saved, because the schedule changed after the preview. Review the new preview.');
        void this.changes.make({ ...change, onOutdated });
    }
}
