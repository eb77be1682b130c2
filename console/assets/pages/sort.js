// Sorts a `table.sortable` in the browser by a cell's `data-sort` attribute, or else by its text.

const collator = new Intl.Collator('en', { numeric: true });

/**
 * Returns the value by which a row is sorted.
 * @param {HTMLTableRowElement} row
 * @param {number} column
 */
function sortKey(row, column) {
    const cell = row.cells[column];
    return cell?.dataset.sort ?? cell?.textContent?.trim() ?? '';
}

/**
 * Compares two values as numbers if both are numbers, and otherwise as text.
 * @param {string} one
 * @param {string} other
 */
function compare(one, other) {
    const difference = Number(one.replaceAll(',', '')) - Number(other.replaceAll(',', ''));
    return Number.isNaN(difference) ? collator.compare(one, other) : difference;
}

/**
 * Sorts the table of a heading by that column, or reverses the order.
 * @param {HTMLTableCellElement} heading
 */
function sortBy(heading) {
    const table = heading.closest('table');
    const sign = heading.getAttribute('aria-sort') === 'ascending' ? -1 : 1;
    for (const other of table?.querySelectorAll('th[aria-sort]') ?? []) other.removeAttribute('aria-sort');
    heading.setAttribute('aria-sort', sign > 0 ? 'ascending' : 'descending');
    for (const body of table?.tBodies ?? []) {
        const rows = [...body.rows].map(row => ({ row, key: sortKey(row, heading.cellIndex) }));
        rows.sort((one, other) => sign * compare(one.key, other.key));
        body.append(...rows.map(({ row }) => row));
    }
}

/** Turns the headings of new sortable tables into buttons. */
function addButtons() {
    for (const heading of document.querySelectorAll('table.sortable > thead th:not(:has(button, .unseen))')) {
        if (!(heading instanceof HTMLTableCellElement && heading.textContent)) continue;
        const button = document.createElement('button');
        button.type = 'button';
        button.append(...heading.childNodes);
        button.addEventListener('click', () => sortBy(heading));
        heading.append(button);
    }
}

/** Makes the page's tables sortable, including those in fragments that scripts load later. */
export function makeSortable() {
    addButtons();
    new MutationObserver(addButtons).observe(document.body, { childList: true, subtree: true });
}
