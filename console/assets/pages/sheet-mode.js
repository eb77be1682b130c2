// The import form's choice between an update of rows, a complete schedule and its previous version.

/**
 * Returns the word by which `data-for` selects the options of a file.
 * @param {HTMLFormElement} form
 * @param {string} type the file type
 */
function kindOf(form, type) {
    if (['ssim', 'messages'].includes(type)) return type;
    const mode = /** @type {HTMLSelectElement} */ (form.querySelector('[name=mode]'));
    return mode.value || 'table';
}

/**
 * Shows the options that apply to the file, and the dates of its flights.
 * @param {HTMLFormElement} form @param {string} type @param {Element} result
 */
export function showOptions(form, type, result) {
    const kind = kindOf(form, type);
    for (const option of form.querySelectorAll('#choices [data-for]')) {
        option.toggleAttribute('hidden', !option.getAttribute('data-for')?.includes(kind));
    }
    const dates = result.getAttribute('data-dates');
    form.querySelector('#flight-dates')?.replaceChildren(dates ? `The file has flights from ${dates}.` : '');
}

/**
 * Removes the options that do not apply to the file from a request, and adds the period of a complete schedule.
 * @param {HTMLFormElement} form @param {string} type @param {FormData} fields @param {URLSearchParams} query
 */
export function applyMode(form, type, fields, query) {
    const kind = kindOf(form, type);
    if (kind !== 'ssim' && kind !== 'complete') query.delete('revert');
    if (kind !== 'complete' && kind !== 'baseline') return;

    for (const name of ['skip', 'overwrite']) query.delete(name);
    const days = [fields.get('first_day'), fields.get('last_day')];
    // The server answers an empty period with the file's dates, and imports nothing.
    query.set(kind, days.every(Boolean) ? days.join('/') : '');
}
