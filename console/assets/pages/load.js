// Imports a file in two steps: a preview shows the changes, then the user confirms or cancels.

import { countAgain, part } from './parts.js';

/** The number of leading bytes used to detect the file type. */
const LOOKED_AT = 4096;

/** The maximum number of bytes scanned for carriers and the encoding. */
const READ_MAX = 64 << 20;

/**
 * The magic numbers of unsupported file types, each with advice for the user.
 * @type {[number[], string][]}
 */
const OTHERS = [
    [[0x50, 0x4B], 'This is a workbook or a compressed file. Save the sheet as CSV, or extract the file.'],
    [[0x1F, 0x8B], 'This file is compressed. Extract it first.'],
    [[0xD0, 0xCF], 'This is a workbook. Save the sheet as CSV.'],
    [[0x25, 0x50, 0x44, 0x46], 'This is a PDF. Ask for the schedule as an SSIM file.'],
];

/** @template {HTMLElement} T @param {string} id @param {new () => T} kind */
function find(id, kind) {
    const found = document.getElementById(id);
    if (!(found instanceof kind)) throw new Error(`the page has no #${id}`);
    return found;
}

/**
 * Returns the reason that a file's first bytes rule out an import, or an empty string.
 * @param {Uint8Array} bytes
 */
function objection(bytes) {
    if (!bytes.length) return 'This file is empty.';
    const [, advice] = OTHERS.find(([first]) => first.every((byte, at) => bytes[at] === byte)) ?? [];
    // UTF-16 text also contains zero bytes, but starts with a byte order mark.
    const isWide = (bytes[0] === 0xFF && bytes[1] === 0xFE) || (bytes[0] === 0xFE && bytes[1] === 0xFF);
    return advice ?? (bytes.includes(0) && !isWide ? 'This is not a text file. Choose an SSIM or CSV file.' : '');
}

/**
 * Detects the file type: SSIM, or CSV with the table and delimiter that best match its header.
 * @param {string} beginning
 * @param {{ table: string, columns: string[] }[]} tables
 */
function kindOf(beginning, tables) {
    if (/^[0-5]/.test(beginning)) return { table: 'ssim', delimiter: '', fits: 1 };
    let best = { table: 'legs', delimiter: ',', fits: 0 };
    const heading = (beginning.split(/\r?\n/, 1)[0] ?? '').toLowerCase();
    for (const delimiter of [',', ';', '\t', '|']) {
        const names = heading.split(delimiter).map(name => name.trim().replace(/^"|"$/g, '').replace(/ /g, '_'));
        for (const { table, columns } of tables) {
            const fits = columns.filter(column => names.includes(column)).length / columns.length;
            if (fits > best.fits) best = { table, delimiter, fits };
        }
    }
    return best;
}

/**
 * Detects the carriers of an SSIM file and the encoding of a CSV file, for the import request.
 * @param {File} file
 */
async function seenIn(file) {
    const bytes = await file.slice(0, READ_MAX).arrayBuffer();
    try {
        const text = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true });
        return { carriers: [...new Set([...text.matchAll(/^2.([A-Z0-9]{2,3})/gm)].map(it => it[1]))].join(','), encoding: '' };
    } catch {
        // Spreadsheets export Windows-1252 unless a byte order mark indicates UTF-16.
        return { carriers: '', encoding: new Uint8Array(bytes, 0, 1)[0] === 0xFF ? '' : 'WIN1252' };
    }
}

/** @param {HTMLFormElement} form */
function attach(form) {
    const [choices, decision, leave, stop, progress, outcome] = [
        find('choices', HTMLFieldSetElement), find('decision', HTMLElement), find('leave', HTMLButtonElement),
        find('stop', HTMLButtonElement), find('progress', HTMLElement), find('outcome', HTMLElement),
    ];
    const accept = find('accept', HTMLButtonElement);
    const input = /** @type {HTMLInputElement} */ (form.elements.namedItem('file'));
    const table = /** @type {HTMLSelectElement} */ (form.elements.namedItem('table'));
    const label = /** @type {HTMLElement} */ (form.querySelector('.drop b'));
    const invitation = label.textContent;
    form.querySelector('.drop')?.removeAttribute('hidden');
    const tables = [...table.options].filter(it => it.dataset['columns'])
        .map(it => ({ table: it.value, columns: (it.dataset['columns'] ?? '').split(',') }));
    /** @type {File | null} */
    let file = null;
    let delimiter = '';
    /** @type {AbortController | null} */
    let running = null;

    const begin = () => {
        running?.abort();
        running = null;
        file = null;
        form.reset();
        label.textContent = invitation;
        for (const element of [choices, decision, progress]) element.hidden = true;
        outcome.replaceChildren();
    };

    /** @param {File} chosen */
    const choose = async chosen => {
        begin();
        label.textContent = `${chosen.name}, ${sizeOf(chosen.size)}`;
        const bytes = new Uint8Array(await chosen.slice(0, LOOKED_AT).arrayBuffer());
        const wrong = objection(bytes);
        if (wrong) return outcome.replaceChildren(box('error', wrong));
        file = chosen;
        const kind = kindOf(new TextDecoder(bytes[0] === 0xFF ? 'utf-16le' : 'utf-8').decode(bytes), tables);
        table.value = kind.table;
        delimiter = kind.delimiter;
        choices.hidden = false;
        await send(true);
    };

    /**
     * Uploads the file and shows the result.
     * @param {boolean} preview
     */
    const send = async preview => {
        if (!file) return;
        running?.abort();
        const mine = running = new AbortController();
        const clock = tick(progress, preview ? 'Preparing the preview' : 'Importing');
        const isSchedule = table.value === 'ssim';
        form.querySelector('.for-ssim')?.toggleAttribute('hidden', !isSchedule);
        form.querySelector('.for-csv')?.toggleAttribute('hidden', isSchedule);
        decision.hidden = true;
        // Read the form first, because `FormData` omits disabled fields.
        const chosen = new FormData(form);
        choices.disabled = !preview;
        try {
            const query = queryOf(chosen, { ...await seenIn(file), delimiter, preview: String(preview) });
            const answer = await part(`${form.action}?${query}`, { method: 'POST', body: file, signal: mine.signal });
            const state = answer instanceof HTMLElement ? answer.dataset['state'] : '';
            outcome.replaceChildren(answer);
            decision.hidden = state !== 'tried';
            if (state === 'tried') accept.focus({ preventScroll: true });
            if (state === 'loaded') {
                choices.hidden = true;
                countAgain().catch(() => {});
            }
        } catch (error) {
            if (running !== mine) return;
            const isChanged = await file?.slice(0, 1).arrayBuffer().then(() => false, () => true);
            if (mine.signal.aborted) outcome.replaceChildren(box('notice', 'Nothing was imported.'));
            else outcome.replaceChildren(box('error', isChanged ? 'The file has changed since you chose it. Choose it again.' : String(error)));
        } finally {
            clearInterval(clock);
            if (running === mine) progress.hidden = true;
            choices.disabled = false;
        }
    };

    form.addEventListener('submit', event => { event.preventDefault(); send(false); });
    leave.addEventListener('click', begin);
    stop.addEventListener('click', () => running?.abort());
    choices.addEventListener('change', () => send(true));
    input.addEventListener('change', () => { const chosen = input.files?.[0]; if (chosen) choose(chosen); });
    // A file may be dropped anywhere on the page.
    document.addEventListener('dragover', event => { event.preventDefault(); form.classList.add('over'); });
    document.addEventListener('dragleave', event => { if (!event.relatedTarget) form.classList.remove('over'); });
    document.addEventListener('drop', event => {
        event.preventDefault();
        form.classList.remove('over');
        const dropped = event.dataTransfer?.files[0];
        if (dropped) choose(dropped);
    });
}

/**
 * Builds the query parameters of the import request.
 * @param {FormData} choices
 * @param {Record<string, string>} more
 */
function queryOf(choices, more) {
    const table = String(choices.get('table'));
    const query = new URLSearchParams(table === 'ssim' ? { format: 'ssim' } : { format: 'csv', table });
    query.set('replace', String(choices.has(table === 'ssim' ? 'replace' : 'update')));
    const note = String(choices.get('note') ?? '').trim();
    for (const [name, value] of Object.entries({ note, ...more })) if (value) query.set(name, value);
    return query;
}

/**
 * Shows the current activity and its elapsed time. Returns the timer's id.
 * @param {HTMLElement} progress
 * @param {string} what
 */
function tick(progress, what) {
    const begun = performance.now();
    const text = progress.querySelector('span');
    const say = () => { if (text) text.textContent = `${what}: ${Math.floor((performance.now() - begun) / 1000)} s`; };
    say();
    progress.hidden = false;
    return setInterval(say, 250);
}

/**
 * @param {string} kind
 * @param {string} text
 */
function box(kind, text) {
    const element = document.createElement('p');
    element.className = kind;
    element.textContent = text;
    return element;
}

/** @param {number} bytes */
const sizeOf = bytes => bytes < 1e6 ? `${Math.ceil(bytes / 1000)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;

const form = document.getElementById('load');
if (form instanceof HTMLFormElement) attach(form);
