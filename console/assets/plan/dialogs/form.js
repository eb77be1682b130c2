// A dialog that edits the schedule. During input, it runs its change in a transaction that is rolled back and shows
// the effects, also on the board. It saves the change only if the effects are still those of the preview, and stays open
// until then. When it ends, the board dispatches `form-closed` with the id of the saved change, or null.

import { ApiError, CANCELLED } from '../../board/fetch.js';
import { button, make } from '../../board/page.js';
import { mayBeSaved } from '../changes.js';
import { isChange } from '../effects.js';
import { legsLeft } from '../outcomes.js';
import { asText, newId } from '../statements.js';
import { worded } from '../words.js';
import { showBeside } from './dialog.js';
import { PinnedLegs, releasedBy } from './pins.js';
import { breachesOf, changesOf, factsOf, warningsOf } from './preview.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../hand.js').Change} Change */
/** @typedef {import('../changes.js').Answer} Answer */
/** @typedef {import('../effects.js').Effects} Effects */
/**
 * `save` is the label of the button. A change cannot be confirmed before its preview is shown if it is destructive, or
 * if the server chooses its legs and aircraft (`isComputed`).
 * `hints` follow the summary at once. `details` replaces the tables of changed legs, and with `hasOwnWarnings` also the new violations and breaches.
 * `refusals` replaces the messages of errors, by SQLSTATE. `remedies`
 * returns controls that help after an error. A long change also needs its preview first. It shows its progress while it is
 * saved, and can be cancelled until it commits.
 * @typedef {{ save?: string, isDestructive?: boolean, isLong?: boolean, hints?: (answer: Answer) => Node[],
 *    details?: (effects: Effects, answer: Answer) => Node[],
 *    hasOwnWarnings?: boolean, isComputed?: boolean, refusals?: Record<string, string>, remedies?: (error: ApiError) => Node[] }} Options
 */

/** The delay between the last input and the preview, in milliseconds. */
const RESTS_AFTER = 120;

/** The delay before a preview is repeated because the database was unavailable, in milliseconds. */
const RETRIES_AFTER = 2000;

/** The number of attempts to preview legs that other users change. Some forms read their legs only once. */
const PREVIEWS_MAX = 4;

/** The interval at which a running preview or save shows its elapsed time, in milliseconds. */
const TICKS_EVERY = 1000;

/** @param {number} started in milliseconds since 1970 */
const elapsedSince = started => `${Math.round((Date.now() - started) / 1000)} s`;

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
    /** Whether a save was refused and no preview has been shown since. The same input can now have another outcome. */
    #isOutdated = false;
    #isSaving = false;
    /** Whether the user has asked to cancel the running save. */
    #isCancelling = false;
    /** Whether an earlier save has an unknown outcome. */
    #isUnconfirmed = false;
    /** The idempotency key of the previewed change, so that saving it again after a lost response stores it once. */
    #key = '';
    /** The board's scroll position when the form opened. */
    #view = { from: 0, top: 0 };
    /** @type {HTMLDialogElement|null} */
    #dialog = null;
    #notice = make('p', { class: 'notice', role: 'alert', hidden: '' });
    #summary = make('output', {});
    #details = make('div', { class: 'details' });
    #preview = make('section', { class: 'preview', 'aria-label': 'Preview' }, this.#summary, this.#details);
    #saving = make('p', { class: 'saving', hidden: '' });
    #sql = make('pre', { tabindex: '0' });
    #pins;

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
        this.#pins = new PinnedLegs(board);
        this.save = make(
            'button',
            { type: 'submit', class: options.isDestructive ? 'main danger' : 'main' },
            options.save ?? 'Save',
        );
        const statements = make('details', {}, make('summary', {}, 'SQL'), this.#sql);
        statements.hidden = !board.me?.superuser;
        const buttons = make(
            'div',
            { class: 'buttons' },
            button(options.isLong ? 'Cancel' : 'Close', () => (this.#isSaving ? this.#cancelSave() : this.close())),
            this.save,
        );
        this.form = make(
            'form',
            { novalidate: '' },
            make('div', { class: 'body' }, this.#notice, ...fields, this.#pins.element, this.#preview, statements),
            this.#saving,
            buttons,
        );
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
        this.#warn(notice);
        // The outcome of the previous save would read as part of this preview.
        if (!this.changes.inFlight && this.board.parts.status.dataset.tone !== 'error') this.board.say('');
        this.#view = { from: this.board.scale.from, top: this.board.sheet.top };
        const dialog = showBeside(this.board, this.title, [this.form]);
        this.#dialog = dialog;
        dialog.addEventListener('close', () => this.#dialog && this.close());
        // A browser lets a page prevent `cancel` only once in a row.
        dialog.addEventListener('keydown', event => this.#isSaving && event.key === 'Escape' && event.preventDefault());
        this.changed();
        const first = this.form.querySelector('[autofocus]');
        if (first instanceof HTMLInputElement) first.select();
        // Without a first field, focus the submit button so that Enter saves.
        if (!first) this.save.focus();
        return this;
    }

    /** @param {string|null} [saved] the id of the saved change */
    close(saved = null) {
        const { board } = this;
        if (!this.#dialog) return;
        this.#stop();
        this.#dialog.close();
        this.#dialog = null;
        // A saved change stays drawn until the board has reloaded it.
        if (!this.#isSaving) this.changes.layer.hide(this);
        [board.scale.from, board.sheet.top] = [this.#view.from, this.#view.top];
        board.sheet.resize();
        board.moved();
        // The `close` event comes later, possibly after the next key.
        board.surface.focus({ preventScroll: true });
        board.dispatchEvent(new CustomEvent('form-closed', { detail: saved }));
    }

    /** @param {string} notice */
    #warn(notice) {
        this.#notice.textContent = notice;
        this.#notice.hidden = !notice;
        if (notice) this.#notice.scrollIntoView({ block: 'nearest' });
    }

    #stop() {
        clearTimeout(this.#rest);
        clearInterval(this.#ticking);
        this.#asking.abort();
    }

    /** Schedules a preview for when input pauses. */
    changed() {
        if (this.#isSaving || !this.#dialog) return;
        this.#stop();
        this.#previewed = null;
        this.#isWanted = false;
        this.save.disabled = this.options.isLong === true;
        this.#preview.ariaBusy = 'true';
        if (!this.#summary.textContent) this.#summary.textContent = 'Checking…';
        this.#rest = setTimeout(() => void this.#run(), RESTS_AFTER);
    }

    /** @param {number} [attempt] */
    async #run(attempt = 1) {
        this.#asking = new AbortController();
        const { signal } = this.#asking;
        const started = Date.now();
        const remedy = this.options.isLong ? 'Cancel stops it.' : 'Closing the dialog stops it.';
        let subject = 'the preview';
        this.#ticking = setInterval(() => {
            this.#summary.textContent = `Computing ${subject}: ${elapsedSince(started)}. ${remedy}`;
            if (!this.#details.querySelector('progress'))
                this.#details.replaceChildren(make('progress', { 'aria-label': 'Computing' }));
        }, TICKS_EVERY);
        try {
            const entered = await this.read();
            const change = typeof entered === 'string' ? entered : await this.#pins.applyTo(entered, signal);
            if (signal.aborted) return;
            this.#sql.textContent = typeof change === 'string' ? '' : asText(change.statements);
            if (typeof change === 'string') return this.#show('prompt', change);
            subject = change.subject ?? subject;
            const answer = await this.changes.preview(change, signal, true);
            if (signal.aborted) return;
            const { effects } = answer;
            if (!effects) return this.#previewAgain(attempt);
            if (isChange(effects.counts)) this.#previewed = { ...change, previewed: effects.counts };
            this.#key = newId();
            const details = this.options.details?.(effects, answer) ?? changesOf(this.board, effects);
            const warnings = answer.notices
                .filter(it => it.needs_review)
                .map(it => make('p', { class: 'notice' }, `${worded(it.message)}. ${it.detail?.split('\n')[0] ?? ''}`));
            if (change.warning) warnings.unshift(make('p', { class: 'notice' }, change.warning));
            const { drawn, counts } = effects;
            const limit = this.changes.layer.limitOf(effects);
            if (limit) details.push(make('p', { class: 'quiet' }, limit));
            const findings = this.options.hasOwnWarnings ? [] : [...warningsOf(effects), ...breachesOf(answer)];
            const released = releasedBy(change, effects);
            const facts = [...released, ...(change.facts?.(effects, answer) ?? effects.facts)];
            const hints = this.options.hints?.(answer) ?? [];
            this.#show('', factsOf({ facts }), [...hints, ...warnings, ...findings, ...details], drawn);
            void this.#offerAlternatives(change, legsLeft(answer.notices), signal);
            // The user must see cancellations, new breaches and unchecked rules before confirming them.
            const mayBreach = answer.breaches?.added.count || answer.breaches?.unchecked.length;
            const needsReview = change.warning || counts.legs.cancelled || mayBreach || released.length;
            if (this.#isWanted && !needsReview) this.#submit();
        } catch (error) {
            if (signal.aborted) return;
            if (!(error instanceof ApiError)) throw error;
            const remedies = this.options.remedies?.(error) ?? [];
            const lines = [error.detail, remedies.length ? null : error.hint].flatMap(text =>
                text ? [make('p', {}, text)] : [],
            );
            this.#show('refused', this.options.refusals?.[error.sqlstate] ?? worded(error.message), [
                ...lines,
                ...remedies,
            ]);
            if (mayBeSaved(error)) {
                // An earlier Enter must not save after an outage of unknown length.
                this.#isWanted = false;
                this.#rest = setTimeout(() => void this.#run(), RETRIES_AFTER);
            }
        }
    }

    /**
     * Previews the alternatives of a change that leaves legs unassigned, and offers those with which more would fly.
     * @param {Change} change @param {number} left @param {AbortSignal} signal
     */
    async #offerAlternatives({ alternatives = [] }, left, signal) {
        for (const { statements, hint } of left ? alternatives : []) {
            // An alternative that fails, such as one that is too large, is no help.
            const fewer = left - (await this.changes.legsLeftBy(statements, signal).catch(() => left));
            if (signal.aborted) return;
            if (fewer > 0) this.#details.prepend(make('p', { class: 'hint' }, ...hint(fewer)));
        }
    }

    /**
     * Repeats a preview whose legs changed after the form had read them. An earlier Enter no longer confirms it.
     * @param {number} attempt the number of the failed attempt
     */
    #previewAgain(attempt) {
        this.#isWanted = false;
        this.#isOutdated = true;
        if (attempt >= PREVIEWS_MAX) {
            this.#warn('');
            return this.#show('refused', 'Another user has changed these legs. Close this dialog and start again.');
        }

        this.#stop();
        this.#warn('Another user has changed these legs. Review the new preview.');
        this.#rest = setTimeout(() => void this.#run(attempt + 1), RESTS_AFTER);
    }

    /**
     * @param {''|'prompt'|'refused'} style
     * @param {Node|string} summary
     * @param {Node[]} [details]
     * @param {Effects['drawn']} [drawn]
     */
    #show(style, summary, details = [], drawn = []) {
        clearInterval(this.#ticking);
        this.#preview.className = `preview ${style}`;
        this.#preview.ariaBusy = 'false';
        this.#summary.replaceChildren(summary);
        this.#details.replaceChildren(...details);
        this.#isOutdated &&= this.#previewed === null;
        this.save.ariaDisabled = 'false';
        this.save.disabled = this.#previewed === null;
        this.changes.layer.show(this, drawn, this.#previewed?.period);
        if (this.#previewed?.shownFrom === undefined) this.changes.layer.reveal();
        else this.changes.layer.revealFirst();
    }

    /** Saves the previewed change. If the input has changed since, waits for the new preview. */
    #submit() {
        const change = this.#previewed;
        const needsPreview = this.options.isDestructive || this.options.isComputed || this.#isOutdated;
        this.#isWanted = !change && !needsPreview;
        if (change && !this.#isSaving) void this.#store(change);
    }

    /** @param {Change} change */
    async #store(change) {
        let [notice, isRetried] = ['', false];
        const onOutdated = () => {
            notice = 'Nothing was saved, because the schedule changed after the preview. Review the new preview.';
        };
        /** @param {ApiError} error */
        const onRefused = error => {
            if (this.#isCancelling && error.sqlstate === CANCELLED) {
                isRetried = true;
                notice = this.#isUnconfirmed
                    ? 'Cancelled, but the earlier attempt may still be saved. Check the Changes page.'
                    : 'Cancelled. Nothing was saved.';
                this.board.say(notice);
                return true;
            }

            isRetried = mayBeSaved(error);
            this.#isUnconfirmed ||= isRetried;
            notice = isRetried
                ? 'The server has not confirmed the change. Save it again: it is stored only once.'
                : `Nothing was saved: ${error.message}`;
            return false;
        };
        this.#asking.abort();
        this.#setSaving(true);
        if (this.options.isLong) this.#showSaving(change);
        const onCommitted = (/** @type {Answer} */ answer) => this.close(answer.change);
        await this.changes
            .make({ ...change, onOutdated, onRefused, onCommitted }, this.#key)
            .finally(() => this.#setSaving(false));
        if (!this.#dialog) return this.changes.layer.hide(this);
        if (!notice) return this.close();
        this.#warn(notice);
        if (!isRetried) this.#replacePreview();
    }

    /** Removes the preview of a refused change, and accepts no confirmation until the next one is shown. */
    #replacePreview() {
        this.#isOutdated = true;
        // Unlike `disabled`, this keeps the focus on the button.
        this.save.ariaDisabled = 'true';
        this.#summary.replaceChildren();
        this.#details.replaceChildren();
        this.changed();
    }

    /**
     * Shows the elapsed time of a save, and repeats a cancellation, which can reach the server before its save.
     * @param {Change} change
     */
    #showSaving({ subject = 'the change' }) {
        const started = Date.now();
        const text = make('span');
        const update = () => {
            const step = this.#isCancelling ? 'Cancelling, unless the commit has begun' : `Saving ${subject}`;
            text.textContent = `${step}: ${elapsedSince(started)}`;
            if (this.#isCancelling) this.#cancelSave();
        };

        this.#warn('');
        this.#saving.replaceChildren(text, make('progress', { 'aria-label': 'Saving' }));
        this.#saving.hidden = false;
        update();
        this.#ticking = setInterval(update, TICKS_EVERY);
    }

    #cancelSave() {
        this.#isCancelling = true;
        // The response to the save reports the outcome, and also a lost connection.
        this.board.remote.ask('change/cancel', { key: this.#key }).catch(() => {});
    }

    /**
     * Locks or unlocks all controls except Cancel and the submit button, which keeps the focus in the dialog.
     * @param {boolean} isSaving
     */
    #setSaving(isSaving) {
        this.#isSaving = isSaving;
        this.#isCancelling = false;
        this.#saving.hidden = true;
        clearInterval(this.#ticking);

        this.save.textContent = isSaving ? 'Saving…' : (this.options.save ?? 'Save');
        this.save.ariaDisabled = String(isSaving);
        if (isSaving) this.save.focus();
        const locked = this.options.isLong ? '.body' : '.body, .buttons > :not([type=submit])';
        for (const it of this.form.querySelectorAll(locked)) it.toggleAttribute('inert', isSaving);
    }
}
