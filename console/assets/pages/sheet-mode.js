// The import form's choice between an update of rows, a complete or partial schedule and its previous version.

/** The modes that need a period. */
const WITH_PERIOD = ['complete', 'baseline'];

/** @typedef {(query: URLSearchParams) => Promise<Element>} Preview requests a preview of the file */

/**
 * Returns a request without the options that do not apply to a kind of file, and with its period.
 * @param {URLSearchParams} options @param {string} kind @param {string} period
 */
function queryFor(options, kind, period) {
    const query = new URLSearchParams(options);
    if (!['ssim', 'complete', 'partial'].includes(kind)) query.delete('revert');
    if (kind !== 'partial' && !WITH_PERIOD.includes(kind)) return query;

    for (const name of ['skip', 'overwrite']) query.delete(name);
    query.set(kind, kind === 'partial' ? 'true' : period);
    return query;
}

/**
 * Describes the cancellations in the preview of a complete schedule.
 * @param {Element} result
 */
function cancellations(result) {
    const count = result.getAttribute('data-cancelled');
    if (count === null) return 'needs a correction first. Select it to see the cause.';
    if (count === '0') return 'cancels no leg.';
    return `cancels ${Number(count).toLocaleString('en')} ${count === '1' ? 'leg' : 'legs'} that the file omits.`;
}

/** The fields "Import as", "Period from" and "Period to" for one file. They follow the file until the user sets them. */
export class SheetMode {
    #isChosen = false;
    #isPeriodTyped = false;
    /** Whether the default adds the rows, and also files them as a baseline. */
    #isFirstVersion = false;

    /** @param {HTMLFormElement} form */
    constructor(form) {
        const input = (/** @type {string} */ name) => /** @type {HTMLInputElement} */ (form.elements.namedItem(name));
        this.form = form;
        this.field = /** @type {HTMLSelectElement} */ (form.elements.namedItem('mode'));
        this.days = [input('first_day'), input('last_day')];
    }

    /**
     * Returns the word by which `data-for` selects the options of a file.
     * @param {string} type the file type
     */
    #kind(type) {
        return ['ssim', 'messages'].includes(type) ? type : this.field.value || 'table';
    }

    /** The server answers an empty period with the file's dates, and imports nothing. */
    #period() {
        return this.days.every(it => it.value) ? this.days.map(it => it.value).join('/') : '';
    }

    /**
     * Fills in the file's first and last date. Returns whether the period has changed.
     * @param {Element} result
     */
    #fillPeriod(result) {
        const period = result.getAttribute('data-period');
        if (this.#isPeriodTyped || !period || period === this.#period()) return false;
        for (const [at, day] of this.days.entries()) day.value = period.split('/')[at] ?? '';
        return true;
    }

    /**
     * Records that the user has changed an option.
     * @param {EventTarget | null} option
     */
    noteChange(option) {
        const isAnswer = option instanceof HTMLInputElement && option.name === 'mode_answer';
        if (isAnswer) this.field.value = option.value;
        this.#isPeriodTyped ||= this.days.some(it => it === option);
        this.#isChosen ||= isAnswer || option === this.field || this.#isPeriodTyped;
    }

    /**
     * Returns the request that imports the file in the current mode.
     * @param {string} type @param {URLSearchParams} options
     */
    query(type, options) {
        const kind = this.#kind(type);
        const query = queryFor(options, kind, this.#period());
        if (kind === 'table' && this.#isFirstVersion && !this.#isChosen) query.set('first_version', this.#period());
        return query;
    }

    /**
     * Returns the preview in the user's mode, or else selects the default mode and returns the preview in that.
     * @param {string} type @param {URLSearchParams} options @param {Preview} request
     */
    async preview(type, options, request) {
        const kind = this.#kind(type);
        if (!this.#isChosen && kind !== type) return this.#previewDefault(options, request);

        const result = await request(this.query(type, options));
        return this.#fillPeriod(result) && WITH_PERIOD.includes(kind) ? request(this.query(type, options)) : result;
    }

    /** @param {URLSearchParams} options @param {Preview} request */
    async #previewDefault(options, request) {
        const query = queryFor(options, 'table', '');
        query.set('default_mode', 'true');
        const ordinary = await request(query);
        this.#fillPeriod(ordinary);

        const mode = ordinary.getAttribute('data-mode');
        this.#isFirstVersion = false;
        if (mode === 'first_version') {
            const filed = await request(
                new URLSearchParams([...queryFor(options, 'table', ''), [mode, this.#period()]]),
            );
            this.#isFirstVersion = filed.matches('[data-state=tried]');
            this.field.value = '';
            return this.#isFirstVersion ? filed : ordinary;
        }

        const complete = mode ? await request(queryFor(options, 'complete', this.#period())) : null;
        if (mode === 'complete' && complete?.getAttribute('data-cancelled') === '0') {
            this.field.value = mode;
            return complete;
        }

        this.field.value = mode === 'ask' ? mode : '';
        if (complete) this.form.querySelector('#cancellations')?.replaceChildren(cancellations(complete));
        return ordinary;
    }

    /**
     * Returns whether a preselected mode would cancel legs, which another user has imported since the first preview.
     * @param {string} type @param {Element} result
     */
    cancelsUnasked(type, result) {
        const cancels = result.matches('[data-state=tried]') && Number(result.getAttribute('data-cancelled')) > 0;
        return cancels && !this.#isChosen && this.#kind(type) === 'complete';
    }

    /**
     * Shows the options that apply to the file, and the dates of its flights.
     * @param {string} type @param {Element} result
     */
    showOptions(type, result) {
        const own = this.#kind(type);
        const kind = (own === 'table' && result.getAttribute('data-list')) || own;
        const isInQuestion = document.activeElement?.closest('#mode-question');
        for (const option of this.form.querySelectorAll('#choices [data-for]')) {
            option.toggleAttribute('hidden', !option.matches(`[data-for~="${kind}"]`));
        }
        if (isInQuestion && kind !== 'ask') this.field.focus();

        const dates = result.getAttribute('data-dates');
        for (const place of this.form.querySelectorAll('.flight-dates')) {
            place.replaceChildren(dates ? `The file covers ${dates}.` : '');
        }
    }
}
