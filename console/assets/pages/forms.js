// Submits the forms that write. A form keeps its input and its key until the server has responded.

import { fill, showCountsOf } from './parts.js';
import { KEY_FIELD, UNKNOWN, UnknownOutcome, fieldsOf, newKey, post, resend } from './resend.js';
import { tellTimes } from './times.js';

/** Matches the error with which the server has rejected a form. */
const REJECTION = 'main div.error:not(.unsaved)';

/**
 * Shows the state of a submission near its form.
 * @param {HTMLFormElement} form @param {'notice'|'error'} className @param {string} textContent
 */
function showState(form, className, textContent) {
    document.getElementById('submitted')?.remove();
    const message = Object.assign(document.createElement('p'), { id: 'submitted', className, textContent });
    message.setAttribute('role', 'alert');
    (form.closest('.frame') ?? form).before(message);
    message.scrollIntoView({ block: 'nearest' });
}

/**
 * Replaces the content around a form with the page that `address` has returned for it.
 * @param {HTMLFormElement} form @param {Document} page @param {string} address
 */
function showPage(form, page, address) {
    const [current, next] = [form.closest('main'), page.querySelector('main')];
    if (!current || !next) return showState(form, 'error', (next ?? page.body).textContent ?? '');

    for (const it of next.querySelectorAll('form[method=post]:not([action])')) it.setAttribute('action', address);
    current.replaceWith(next);
    document.title = page.title;
    showCountsOf(page);
    tellTimes(next);
    fill(next);

    const field = next.querySelector('[autofocus]');
    if (field instanceof HTMLElement) field.focus({ preventScroll: true });
    scrollTo(0, 0);

    const [error, row] = [next.querySelector(REJECTION), field?.closest('tr')];
    if (error && row && form.querySelector('[name=revision]')) showAbove(row, error);
}

/**
 * Moves an error to the edited row, which can be far down its table, and scrolls to both.
 * @param {HTMLTableRowElement} row @param {Element} error
 */
function showAbove(row, error) {
    const added = Object.assign(document.createElement('tr'), { className: 'rejection' });
    Object.assign(added.insertCell(), { colSpan: row.cells.length }).append(error);
    row.before(added);
    row.scrollIntoView({ block: 'center' });
}

/** @param {HTMLFormElement} form @param {HTMLElement | null} submitter */
async function submit(form, submitter) {
    const [address, fields] = [form.action, fieldsOf(form, submitter)];
    let wasUnknown = false;
    const isUnknown = (/** @type {unknown} */ error) => {
        if (!(error instanceof UnknownOutcome)) return false;
        wasUnknown = true;
        for (const it of document.querySelectorAll(`tr.rejection, ${REJECTION}`)) it.remove();
        showState(form, 'notice', 'The server has not confirmed the change yet. Asking again…');
        return true;
    };

    form.setAttribute('aria-busy', 'true');
    try {
        const { response, page } = await resend(() => post(address, fields), isUnknown);

        // After an automatic retry, the user has submitted only once, and need not read about a repeat.
        const earlier = wasUnknown && page.querySelector('[data-destination]')?.getAttribute('data-destination');
        const destination = response.headers.get('Location') || earlier;
        if (destination) {
            form.querySelector(`[name=${KEY_FIELD}]`)?.setAttribute('value', newKey());
            return location.assign(destination);
        }
        showPage(form, page, address);
    } catch (error) {
        const cause = error instanceof Error && !(error instanceof UnknownOutcome) ? error.message : '';
        showState(form, 'error', wasUnknown ? `${UNKNOWN} ${cause}` : cause);
    }
    form.removeAttribute('aria-busy');
}

export function attachForms() {
    document.addEventListener('submit', event => {
        const { target: form, submitter } = event;
        if (!(form instanceof HTMLFormElement) || !form.elements.namedItem(KEY_FIELD)) return;
        if (event.defaultPrevented || submitter?.matches('[formmethod=get], [value=csv]')) return;

        event.preventDefault();
        if (!form.hasAttribute('aria-busy')) void submit(form, submitter);
    });

    // A fast server responds between the two clicks of a double click, and the form then has a new key.
    const ignoreSecondClick = (/** @type {MouseEvent} */ event) => {
        const button = event.target instanceof Element && event.target.closest('[type=submit], #try, .register');
        if (!button || event.detail < 2) return;
        event.preventDefault();
        event.stopPropagation();
    };
    document.addEventListener('click', ignoreSecondClick, { capture: true });

    // The Back button can restore a page whose form has been saved.
    addEventListener('pageshow', ({ persisted }) => {
        if (persisted) for (const form of document.forms) form.removeAttribute('aria-busy');
    });
}
