// The user's choices for the reading of a file: tables, columns and the answers to questions. The browser remembers them
// after an import, for a later file with the same headings.

/** The `localStorage` key of the remembered choices. */
const REMEMBERED = 'rotabase.import-choices';

/** The maximum number of remembered sets of headings. The least recently imported one is dropped first. */
const REMEMBERED_MAX = 20;

/** The form's fields that are remembered. The others, such as the date, differ from file to file. */
const FIELDS = ['time_mode', 'date_order', 'carrier'];

/** The fields that answer whether a file is a whole schedule. */
export const VERSION_FIELDS = ['complete', 'replace', 'partial', 'update'];

/**
 * @typedef {{ table?: string, columns?: Record<string, any>, sheets?: Record<string, any> }} Layout the value of the option `LAYOUT`, or a part of it
 * @typedef {{ headings: string, file: string, sheets: string[], layout: Layout, fields: Record<string, string> }} Entry
 */

/** @param {unknown} value */
const isObject = value => typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Returns `base` with the choices of `patch`, which take precedence, as `Layout::merge` does on the server.
 * @param {any} base @param {any} patch
 * @returns {any}
 */
function merged(base, patch) {
    if (base === undefined) return patch;
    if (Array.isArray(base) && Array.isArray(patch)) return [...new Set([...base, ...patch])];
    if (!isObject(base) && !isObject(patch)) return patch;
    // Only the choices for a column have a short form.
    const [all, added] = [base, patch].map(it => (isObject(it) ? it : { column: it }));
    const result = new Map(Object.entries(all));
    for (const [key, value] of Object.entries(added)) result.set(key, merged(result.get(key), value));
    return Object.fromEntries(result);
}

/** @returns {Entry[]} */
function entries() {
    try {
        return [...JSON.parse(localStorage.getItem(REMEMBERED) ?? '[]')];
    } catch {
        return [];
    }
}

/** @param {Entry[]} list */
function store(list) {
    try {
        localStorage.setItem(REMEMBERED, JSON.stringify(list.slice(0, REMEMBERED_MAX)));
    } catch {
        // An import also works in a browser whose storage is full or disabled.
    }
}

/**
 * Puts the values that the user has typed into the layout of an answer. Returns its radio button, which is then selected.
 * @param {Element} blanks
 */
export function filledIn(blanks) {
    const layout = JSON.parse(blanks.getAttribute('data-layout') ?? '{}');
    const inputs = [...blanks.querySelectorAll('input')];
    const radio = /** @type {HTMLInputElement} */ (inputs.pop());
    for (const input of inputs) {
        /** @type {string[]} */
        const path = JSON.parse(input.getAttribute('data-path') ?? '[]');
        const last = path.pop() ?? '';
        path.reduce((part, key) => part[key], layout)[last] = input.value.trim();
    }
    return Object.assign(radio, { value: JSON.stringify(layout), checked: true });
}

/** The choices for one file. */
export class Choices {
    /**
     * The remembered layout, once the user has accepted it.
     * @type {Layout}
     */
    #reused = {};
    /**
     * The parts of the layout, oldest first, by question or by the key in `data-maps`.
     * @type {Map<string, Layout>}
     */
    #patches = new Map();
    /**
     * The questions that the form shows.
     * @type {HTMLFieldSetElement[]}
     */
    #questions = [];
    /** The sorted headings of all sheets as JSON, and the sheets' names. They come from the first preview that has any. */
    #headings = '';
    /** @type {string[]} */
    #sheets = [];

    /** @param {HTMLFormElement} form */
    constructor(form) {
        this.form = form;
    }

    /** @param {string} name */
    #field(name) {
        return /** @type {HTMLInputElement | HTMLSelectElement} */ (this.form.elements.namedItem(name));
    }

    /** @param {string} key @param {Layout} patch */
    #add(key, patch) {
        this.#patches.delete(key);
        this.#patches.set(key, patch);
    }

    /** @returns {Layout} */
    layout() {
        return [...this.#patches.values()].reduce(merged, this.#reused);
    }

    /** Discards the layout and the answers, which do not fit another file type. */
    clear() {
        this.#reused = {};
        this.#patches.clear();
        this.#questions = [];
        for (const name of VERSION_FIELDS) this.#field(name).value = '';
    }

    /**
     * Records the table of a sheet, or the column under a heading.
     * @param {HTMLSelectElement} select
     */
    select(select) {
        const { maps = '', sheet, heading } = select.dataset;
        const column = select.value;
        const own = (/** @type {Layout} */ layout) => (sheet === undefined ? layout : layout.sheets?.[sheet]) ?? {};
        const inSheet = (/** @type {Layout} */ layout) =>
            sheet === undefined ? layout : { sheets: { [sheet]: layout } };
        if (heading === undefined) {
            // The other choices for the sheet concern its previous table.
            for (const layout of [this.#reused, ...this.#patches.values()]) delete layout.sheets?.[sheet ?? ''];
            this.#questions = this.#questions.filter(it => it.getAttribute('data-sheet') !== sheet);
            this.#add(maps, inSheet({ table: select.value }));
            return;
        }
        // The heading that the user chose for this column before loses it.
        const others = Object.entries(own(this.layout()).columns ?? {}).filter(
            ([, it]) => column && (it?.column ?? it) === column,
        );
        this.#add(
            maps,
            inSheet({ columns: { ...Object.fromEntries(others.map(([key]) => [key, null])), [heading]: column } }),
        );
    }

    /**
     * Records the answer to a question, in place of an earlier one.
     * @param {HTMLInputElement} radio
     */
    answer(radio) {
        const question = radio.closest('fieldset');
        const [earlier, parameter] = [
            question?.getAttribute('data-answered'),
            radio.getAttribute('data-parameter') ?? '',
        ];
        if (earlier === 'layout') this.#patches.delete(radio.name);
        else if (earlier) this.#field(earlier).value = '';
        if (parameter === 'layout') this.#add(radio.name, JSON.parse(radio.value));
        else {
            this.#field(parameter).value = radio.value;
            // Another question must not keep showing the value that this answer replaces.
            question?.removeAttribute('data-answered');
            this.dropAnswers(parameter);
        }
        question?.setAttribute('data-answered', parameter);
    }

    /**
     * Stops showing the answers that a field held before the user changed it.
     * @param {string} name
     */
    dropAnswers(name) {
        this.#questions = this.#questions.filter(it => it.getAttribute('data-answered') !== name);
    }

    /**
     * Adds the answered questions to a preview, which no longer asks them, so that the user can still change the answers.
     * @param {Element} result
     */
    complete(result) {
        const list = result.querySelector('.questions');
        if (!list) return;
        const asked = [...list.querySelectorAll('fieldset')];
        const retained = (/** @type {HTMLFieldSetElement} */ it) => (it.hasAttribute('data-answered') ? [it] : []);
        list.prepend(...this.#questions.flatMap(old => asked.find(it => it.name === old.name) ?? retained(old)));
        this.#questions = [...list.querySelectorAll('fieldset')];
        /** @type {{ name: string, headings: string[] }[]} */
        const sheets = JSON.parse(result.querySelector('[data-headings]')?.getAttribute('data-headings') ?? '[]');
        if (this.#headings || !sheets.some(it => it.headings.length)) return;
        this.#headings = JSON.stringify(sheets.map(it => it.headings.sort()));
        this.#sheets = sheets.map(it => it.name);
    }

    #entry() {
        return entries().find(it => it?.headings === this.#headings);
    }

    /** Returns the name of the last file with the same headings for which the user made choices. */
    earlierFile() {
        return this.#entry()?.file;
    }

    /** Applies the remembered choices. The sheets may have other names now, such as that of the next week. */
    reuse() {
        const entry = this.#entry();
        if (!entry) return;
        this.clear();
        const renamed = Object.entries(entry.layout.sheets ?? {}).map(([name, it]) => [
            this.#sheets[entry.sheets.indexOf(name)] ?? name,
            it,
        ]);
        this.#reused = { ...entry.layout, sheets: Object.fromEntries(renamed) };
        for (const name of FIELDS) this.#field(name).value = entry.fields[name] ?? '';
    }

    forget() {
        store(entries().filter(it => it?.headings !== this.#headings));
    }

    /**
     * Remembers the choices of a finished import, if there are any.
     * @param {string} file
     */
    remember(file) {
        const fields = Object.fromEntries(
            FIELDS.map(name => [name, this.#field(name).value]).filter(([, value]) => value),
        );
        const layout = this.layout();
        if (!this.#headings || !Object.keys({ ...layout, ...fields }).length) return;
        this.forget();
        store([{ headings: this.#headings, file, sheets: this.#sheets, layout, fields }, ...entries()]);
    }
}
