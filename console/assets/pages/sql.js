// The SQL page. Runs statements without a page reload and stores saved statements in the browser.

import { BASE, find, partOf } from './parts.js';
import { KEY_FIELD, UNKNOWN, UnknownOutcome, fieldsOf, newKey, post } from './resend.js';

const SAVED = 'rotabase.sql.saved';
const DRAFT = 'rotabase.sql.draft';

const form = find('#statement', HTMLFormElement);
const text = find('#statement textarea', HTMLTextAreaElement);
const run = find('#statement button.main', HTMLButtonElement);
const cancel = find('#cancel', HTMLButtonElement);
const save = find('#save', HTMLButtonElement);
const state = find('#state', HTMLElement);
const key = find(`#statement [name=${KEY_FIELD}]`, HTMLInputElement);

/**
 * Truncates a text after the first `password`, as the server's log does. Browser storage outlives the login.
 * @param {string} sql
 */
const withoutPassword = sql => sql.replace(/(password).*/is, '$1 ***');

/** @type {AbortController | null} */
let running = null;

/** The text and the key of the last write, as long as its outcome is unknown. */
let unconfirmed = { sql: '', key: '' };
let isWriting = false;

/**
 * Runs the SQL and replaces the previous result.
 * @param {HTMLElement | null} submitter
 */
async function submit(submitter) {
    if (running && isWriting) return;
    running?.abort();
    const mine = running = new AbortController();

    const body = fieldsOf(form, submitter);
    const mayWrite = isWriting = body.has('write') && body.get('give') !== 'plan';
    if (mayWrite && unconfirmed.sql !== text.value) unconfirmed = { sql: text.value, key: newKey() };
    body.set(KEY_FIELD, mayWrite ? unconfirmed.key : '');

    localStorage.setItem(DRAFT, withoutPassword(text.value));
    const begun = performance.now();
    const clock = setInterval(() => { state.textContent = `${((performance.now() - begun) / 1000).toFixed(1)} s`; }, 100);
    cancel.hidden = false;
    try {
        const answer = partOf((await post(form.action, body, mine.signal)).page);
        if (mayWrite) unconfirmed = { sql: '', key: '' };
        answer.id = 'answer';
        find('#answer', HTMLElement).replaceWith(answer);
        state.textContent = '';
        const place = answer instanceof HTMLElement ? answer.dataset['place'] : undefined;
        if (place !== undefined) mark(Number(place));
    } catch (error) {
        const cause = mine.signal.aborted ? 'Stopped' : 'The server is not responding';
        if (error instanceof UnknownOutcome) state.textContent = mayWrite ? `${cause}. ${UNKNOWN}` : cause;
        else state.textContent = error instanceof Error ? error.message : String(error);
        // The previous result would read as the outcome of this write.
        if (mayWrite) find('#answer', HTMLElement).replaceChildren();
    } finally {
        clearInterval(clock);
        if (running === mine) {
            running = null;
            cancel.hidden = true;
        }
    }
}

/**
 * Selects the text at an error position. The database counts code points, and the browser UTF-16 code units.
 * @param {number} place
 */
function mark(place) {
    const characters = [...text.value];
    const from = characters.slice(0, place).join('').length;
    const word = /^\w+|^./su.exec(text.value.slice(from));
    text.focus();
    text.setSelectionRange(from, from + (word ? word[0].length : 0));
}

/** @returns {Record<string, string>} */
function saved() {
    try {
        return JSON.parse(localStorage.getItem(SAVED) ?? '{}');
    } catch {
        return {};
    }
}

function showSaved() {
    const group = find('#saved', HTMLElement);
    const list = find('#saved ul', HTMLUListElement);
    const all = Object.entries(saved()).sort(([one], [other]) => one.localeCompare(other));
    group.hidden = all.length === 0;
    list.replaceChildren(...all.map(([name, sql]) => {
        const item = document.createElement('li');
        const link = document.createElement('a');
        link.textContent = name;
        link.href = `${BASE}/sql?sql=${encodeURIComponent(sql)}`;
        const remove = document.createElement('button');
        remove.type = 'button';
        remove.className = 'plain';
        remove.textContent = '×';
        remove.title = `Delete "${name}"`;
        remove.addEventListener('click', () => keep(name, null));
        item.append(link, remove);
        return item;
    }));
}

/**
 * Saves a statement under a name, or deletes it if `sql` is null.
 * @param {string} name
 * @param {string | null} sql
 */
function keep(name, sql) {
    const all = saved();
    if (sql === null) delete all[name];
    else all[name] = withoutPassword(sql);
    localStorage.setItem(SAVED, JSON.stringify(all));
    showSaved();
}

form.addEventListener('submit', event => {
    key.value = newKey();
    // Let the browser handle the CSV download.
    if (event.submitter instanceof HTMLButtonElement && event.submitter.value === 'csv') return;
    event.preventDefault();
    submit(event.submitter);
});
text.addEventListener('keydown', event => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) {
        event.preventDefault();
        if (!event.repeat) form.requestSubmit(run);
    }
});
cancel.addEventListener('click', () => running?.abort());
save.addEventListener('click', () => {
    const name = prompt('Statement name')?.trim();
    if (name) keep(name, text.value);
});
// Sidebar links fill in the editor and keep the previous result.
find('.sql aside', HTMLElement).addEventListener('click', event => {
    const link = event.target instanceof Element ? event.target.closest('a') : null;
    if (!link || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    text.value = new URL(link.href).searchParams.get('sql') ?? '';
    text.focus();
});

save.hidden = false;
if (text.value === '') text.value = localStorage.getItem(DRAFT) ?? '';
showSaved();
