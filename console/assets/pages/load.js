// Imports a file in two steps: a preview shows the changes, then the user confirms or cancels.

import { isEdited, listTimeZones, register } from './airports.js';
import { Choices, VERSION_FIELDS, filledIn } from './choices.js';
import { Decisions } from './conflicts.js';
import { HEAD_BYTES, objection } from './file-type.js';
import { BASE, countAgain, find, part, savedPart } from './parts.js';
import { KEY_FIELD, UnknownOutcome, newKey } from './resend.js';

/** The file types that are not CSV tables. */
const FORMATS = ['auto', 'ssim', 'messages', 'xlsx'];

class ImportForm {
    /** @type {File | null} */
    file = null;
    /** @type {AbortController | null} */
    running = null;
    /** The file type that the user has selected. The field also shows the detected one. */
    selectedType = 'auto';
    /** Identifies the import of the chosen file in all attempts. */
    key = '';
    decisions = new Decisions();

    options = find('#choices', HTMLFieldSetElement);
    type = find('#load [name=type]', HTMLSelectElement);
    decision = find('#decision', HTMLElement);
    progress = find('#progress', HTMLElement);
    outcome = find('#outcome', HTMLElement);
    registered = find('#registered', HTMLElement);
    remembered = find('#remembered', HTMLElement);
    label = find('#load .drop b', HTMLElement);
    invitation = this.label.textContent;

    /** @param {HTMLFormElement} form */
    constructor(form) {
        this.form = form;
        this.choices = new Choices(form);
    }

    reset() {
        this.running?.abort();
        this.running = null;
        this.options.disabled = false;
        this.file = null;
        this.selectedType = 'auto';
        this.choices = new Choices(this.form);
        this.decisions = new Decisions();
        this.form.reset();
        this.label.textContent = this.invitation;
        for (const element of [this.options, this.decision, this.progress, this.remembered]) element.hidden = true;
        for (const element of [this.outcome, this.registered]) element.replaceChildren();
    }

    /** @param {File} file */
    async choose(file) {
        this.reset();
        this.label.textContent = `${file.name}, ${sizeOf(file.size)}`;
        const reason = objection(new Uint8Array(await file.slice(0, HEAD_BYTES).arrayBuffer()));
        if (reason) {
            this.outcome.replaceChildren(banner('error', reason));
            return;
        }
        this.file = file;
        this.key = newKey();
        await this.send(true);
        const earlier = this.choices.earlierFile();
        this.remembered.querySelector('b')?.replaceChildren(earlier ?? '');
        this.remembered.hidden = earlier === undefined;
    }

    /**
     * Uploads the file and shows the result.
     * @param {boolean} isPreview
     * @param {string} [scenario] the name of a new scenario that receives the file
     */
    async send(isPreview, scenario = '') {
        const { file } = this;
        if (!file || this.options.disabled) return;
        this.running?.abort();
        const request = new AbortController();
        this.running = request;
        const clock = showProgress(this.progress, isPreview ? 'Preparing the preview' : 'Importing');
        this.decision.hidden = true;
        find('#stop', HTMLElement).hidden = !isPreview;
        // Leaving the page would interrupt the upload.
        const askBeforeLeaving = (/** @type {Event} */ event) =>
            isPreview || this.file !== file || event.preventDefault();
        addEventListener('beforeunload', askBeforeLeaving);
        // Read the form first, because `FormData` omits disabled fields.
        const fields = new FormData(this.form);
        fields.set('type', this.selectedType);
        this.options.disabled = !isPreview;
        if (!isPreview) this.remembered.hidden = true;
        this.outcome.toggleAttribute('inert', true);
        try {
            const query = queryOf(fields, {
                ...this.decisions.parameters(),
                layout: JSON.stringify(this.choices.layout()),
                preview: String(isPreview),
                new_scenario: scenario,
                file: file.name,
                [KEY_FIELD]: isPreview ? '' : this.key,
            });
            const [address, { signal }] = [`${this.form.action}?${query}`, request];
            // Reading fails at once if the file has changed on disk, whereas its upload would be retried.
            await file.slice(0, 1).arrayBuffer();
            const post = { method: 'POST', body: file, signal };
            this.show(await (isPreview ? part(address, post) : savedPart(address, file, signal)));
        } catch (error) {
            if (this.running !== request) return;
            if (error instanceof UnknownOutcome) {
                this.outcome.prepend(banner('error', error.message));
                this.decision.hidden = false;
            } else await this.showFailure(file, isPreview, request.signal.aborted ? '' : String(error));
        } finally {
            clearInterval(clock);
            removeEventListener('beforeunload', askBeforeLeaving);
            if (this.running === request || !this.running) {
                this.progress.hidden = true;
                this.options.disabled = false;
                this.outcome.removeAttribute('inert');
            }
        }
    }

    /**
     * Repeats the preview with another table or column.
     * @param {HTMLSelectElement} select
     */
    async map(select) {
        this.choices.select(select);
        await this.send(true);
        this.outcome.querySelector('.mapping')?.toggleAttribute('open', true);
        const choice = this.outcome.querySelector(`[data-maps="${select.getAttribute('data-maps')}"]`);
        if (choice instanceof HTMLElement) choice.focus();
    }

    /**
     * Repeats the preview with the answer to a question or a conflict.
     * @param {HTMLInputElement} radio
     */
    async answer(radio) {
        if (radio.closest('.conflicts')) this.decisions.decide(radio);
        else this.choices.answer(radio);
        await this.send(true);
        [...this.outcome.querySelectorAll('input')].find(it => it.name === radio.name && it.checked)?.focus();
    }

    /** Repeats the preview without the columns that have a question. */
    ignoreMarked() {
        for (const select of this.outcome.querySelectorAll('select')) {
            if (select.closest('.asked')) this.choices.select(select);
        }
        return this.send(true);
    }

    /**
     * Shows the options for a file's kinds. The field for an answer appears only if a question leads to it, or if no
     * question lets the user change its value.
     * @param {string[]} kinds
     */
    showOptions(kinds) {
        for (const option of this.options.querySelectorAll('[data-for]')) {
            option.toggleAttribute('hidden', !kinds.some(it => option.matches(`[data-for~="${it}"]`)));
        }
        for (const label of this.options.querySelectorAll('[data-answer]')) {
            const { name, value } = /** @type {HTMLInputElement | HTMLSelectElement} */ (label.querySelector('[name]'));
            const isAsked = this.outcome.querySelector(`button[data-parameter=${name}]`);
            const isInQuestion = name !== 'complete' && this.outcome.querySelector(`[data-answered=${name}]`);
            label.toggleAttribute('hidden', !isAsked && (!value || Boolean(isInQuestion)));
        }
    }

    /** @param {Element} result */
    show(result) {
        const [state, type, board] = ['state', 'type', 'board'].map(name => result.getAttribute(`data-${name}`));
        if (type && this.selectedType === 'auto') this.type.value = type;
        this.choices.complete(result);
        this.outcome.replaceChildren(result);
        this.showOptions((result.getAttribute('data-kinds') ?? 'list').split(' '));
        const hasQuestions = result.hasAttribute('data-asks');
        this.decision.hidden = state !== 'tried' && !hasQuestions;
        for (const button of this.decision.querySelectorAll('#accept, #try'))
            button.toggleAttribute('disabled', state !== 'tried');
        find('#unanswered', HTMLElement).hidden = !hasQuestions;
        this.options.hidden = state === 'loaded';
        if (state === 'tried' && !this.options.contains(document.activeElement))
            find('#accept', HTMLElement).focus({ preventScroll: true });
        if (state !== 'loaded') return;
        this.choices.remember(this.file?.name ?? '');
        this.file = null;
        this.label.textContent = 'Drop the next file here, or choose one';
        if (board) location.assign(board);
        else countAgain().catch(() => {});
    }

    /**
     * Reports a request without a response. `cause` is empty if the user cancelled it.
     * @param {File} file @param {boolean} isPreview @param {string} cause
     */
    async showFailure(file, isPreview, cause) {
        const isChanged = await file
            .slice(0, 1)
            .arrayBuffer()
            .then(
                () => false,
                () => true,
            );
        const effect = isPreview
            ? 'Nothing was imported.'
            : 'An import that had already finished is listed under Changes.';
        const text = isChanged
            ? 'The file has changed since you chose it. Choose it again.'
            : `${cause || 'Stopped'}. ${effect}`;
        this.outcome.replaceChildren(banner(cause ? 'error' : 'notice', text));
    }

    /**
     * Saves the airports of a form, and then repeats the preview or imports the file. If their ground times or time
     * zones change the outcome, the server returns the new preview instead of importing.
     * @param {Element} airports
     * @param {() => Promise<void>} send
     */
    async saveAirports(airports, send = () => this.send(true)) {
        if (airports.hasAttribute('inert')) return;
        const { running } = this;
        airports.querySelector('[data-part]')?.remove();
        airports.toggleAttribute('inert', true);
        const result = await register(airports).catch(error => banner('error', String(error)));
        airports.removeAttribute('inert');
        if (typeof result !== 'number') {
            result.setAttribute('data-part', '');
            airports.append(result);
            result.scrollIntoView({ block: 'nearest' });
            return;
        }
        this.registered.replaceChildren(banner('success', `${result} ${result === 1 ? 'airport' : 'airports'} saved.`));
        airports.remove();
        countAgain().catch(() => {});
        // The user has not confirmed a file or an option that was chosen in the meantime.
        if (this.file) await (this.running === running ? send() : this.send(true));
        else this.outcome.replaceChildren(await part(`${BASE}/data/airports/missing`));
    }

    /**
     * Imports the file, after the airports that the user has edited.
     * @param {string} [scenario] the name of a new scenario that receives the file
     */
    submit(scenario) {
        const airports = [...this.outcome.querySelectorAll('.missing-airports')].find(isEdited);
        return airports ? this.saveAirports(airports, () => this.send(false, scenario)) : this.send(false, scenario);
    }
}

/**
 * Repeats the preview whenever the user changes how the file is read.
 * @param {ImportForm} upload
 */
function attachChoices(upload) {
    upload.options.addEventListener('change', ({ target }) => {
        if (target === upload.type) {
            upload.selectedType = upload.type.value;
            upload.choices.clear();
        } else if (target instanceof HTMLSelectElement) upload.choices.dropAnswers(target.name);
        upload.send(true);
    });
    upload.outcome.addEventListener('change', ({ target }) => {
        if (target instanceof HTMLSelectElement) upload.map(target);
        else if (target instanceof HTMLInputElement && target.type === 'radio') upload.answer(target);
    });
    upload.outcome.addEventListener('click', ({ target }) => {
        const name = target instanceof HTMLButtonElement && target.getAttribute('data-parameter');
        if (name) find(`#choices [name=${name}]`, HTMLElement).focus();
        const blanks = target instanceof Element && target.closest('.fill')?.closest('.blanks');
        if (blanks) upload.answer(filledIn(blanks));
        if (target instanceof Element && target.id === 'ignore') upload.ignoreMarked();
    });
    find('#reuse', HTMLElement).addEventListener('click', () => {
        upload.remembered.hidden = true;
        upload.choices.reuse();
        upload.send(true);
    });
    find('#forget', HTMLElement).addEventListener('click', () => {
        upload.remembered.hidden = true;
        upload.choices.forget();
    });
}

/** @param {HTMLFormElement} form */
function attach(form) {
    const upload = new ImportForm(form);
    const input = find('#load [name=file]', HTMLInputElement);
    form.addEventListener('submit', event => {
        event.preventDefault();
        upload.submit();
    });
    // Enter in a field would otherwise confirm a preview that does not reflect that field yet.
    form.addEventListener('keydown', event => {
        const field = event.target;
        if (event.key !== 'Enter' || !(field instanceof HTMLInputElement) || field === input) return;
        if (field.name !== 'note' || upload.decision.hidden) event.preventDefault();
        // Leaving an option applies it.
        if (upload.options.contains(field)) field.blur();
    });
    find('#leave', HTMLElement).addEventListener('click', () => upload.reset());
    document
        .getElementById('try')
        ?.addEventListener('click', () => upload.submit(scenarioName(upload.file?.name ?? '')));
    find('#stop', HTMLElement).addEventListener('click', () => upload.running?.abort());
    attachChoices(upload);
    upload.outcome.addEventListener('focusin', ({ target }) => {
        if (target instanceof HTMLInputElement && target.list) listTimeZones(target);
    });
    upload.outcome.addEventListener('click', ({ target }) => {
        const airports = target instanceof Element && target.closest('.register')?.closest('.missing-airports');
        if (airports) upload.saveAirports(airports);
    });
    input.addEventListener('change', () => input.files?.[0] && upload.choose(input.files[0]));
    // A file may be dropped anywhere on the page.
    document.addEventListener('dragover', event => {
        event.preventDefault();
        form.classList.add('over');
    });
    document.addEventListener('dragleave', event => event.relatedTarget || form.classList.remove('over'));
    document.addEventListener('drop', event => {
        event.preventDefault();
        form.classList.remove('over');
        const dropped = event.dataTransfer?.files[0];
        if (dropped) upload.choose(dropped);
    });
    form.querySelector('.drop')?.removeAttribute('hidden');
}

/**
 * Builds the query parameters of the import request.
 * @param {FormData} fields
 * @param {Record<string, string>} more
 */
function queryOf(fields, more) {
    const text = (/** @type {string} */ name) => String(fields.get(name) ?? '').trim();
    const type = text('type');
    const query = new URLSearchParams(FORMATS.includes(type) ? { format: type } : { format: 'csv', table: type });
    for (const name of ['update_rows', 'overwrite', 'revert', 'skip']) query.set(name, String(fields.has(name)));
    const names = ['note', 'encoding', 'horizon', 'sent_on', 'seen', 'time_mode', 'date_order', 'carrier', 'date'];
    for (const name of [...names, ...VERSION_FIELDS]) if (text(name)) query.set(name, text(name));
    for (const [name, value] of Object.entries(more)) if (value) query.set(name, value);
    return query;
}

/**
 * Shows the current activity and its elapsed time. Returns the timer's id.
 * @param {HTMLElement} progress
 * @param {string} activity
 */
function showProgress(progress, activity) {
    const begun = performance.now();
    const update = () =>
        progress
            .querySelector('span')
            ?.replaceChildren(`${activity}: ${Math.floor((performance.now() - begun) / 1000)} s`);
    update();
    progress.hidden = false;
    return setInterval(update, 250);
}

/**
 * @param {string} className
 * @param {string} textContent
 */
const banner = (className, textContent) => Object.assign(document.createElement('p'), { className, textContent });

/**
 * Names a scenario after a file and the current time in UTC, within the limit of 63 bytes.
 * @param {string} file
 */
const scenarioName = file =>
    `${file
        .replace(/\.\w+$/, '')
        .replace(/[^\w.-]+/g, '-')
        .slice(0, 40)}-${new Date().toISOString().slice(5, 19).replace(/\D/g, '')}`;

/** @param {number} bytes */
const sizeOf = bytes => (bytes < 1e6 ? `${Math.ceil(bytes / 1000)} kB` : `${(bytes / 1e6).toFixed(1)} MB`);

const form = document.getElementById('load');
if (form instanceof HTMLFormElement) attach(form);
