// The View menu: order, height and colours of rows, and saved views.

import { currentView, openView } from './address.js';
import { choice, menu, toggle } from './menu.js';
import { button, download, make } from './page.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./lines.js').Sorting} Sorting */

/** The `localStorage` key of the saved views. */
const KEPT = 'rotabase.views';

/** @type {[Sorting, string][]} */
const SORTINGS = [['name', 'Registration'], ['type', 'Aircraft type'], ['departure', 'First departure in view'], ['violations', 'Violations in the season'], ['hours', 'Block hours in view']];

/** @returns {Record<string, string>} */
function kept() {
    try {
        return JSON.parse(localStorage.getItem(KEPT) ?? '{}');
    } catch {
        return {};
    }
}

/** @param {Board} board */
export function attachViews(board) {
    const { place } = menu('View', 'Sorting, colours, saved views and printing', close => [
        choice('Sort by', SORTINGS, board.sorting, value => {
            board.sorting = /** @type {Sorting} */ (value);
            void board.readLines();
        }),
        toggle('Group by aircraft type', board.isGrouped, isOn => {
            board.isGrouped = isOn;
            board.arrange();
        }),
        choice('Row height', [['auto', 'Fit to the window'], ['narrow', 'Compact'], ['normal', 'Normal'], ['large', 'Large'], ['tall', 'Extra large']], board.rowSize, value => {
            board.rowSize = value;
            board.sheet.clear();
            board.moved();
        }),
        choice('Colour by', [['service', 'Service type'], ['type', 'Aircraft type'], ['route', 'Route'], ['carrier', 'Carrier']], board.colours, value => {
            board.colours = value;
            board.sheet.clear();
            board.arrange(false);
        }),
        make('hr'),
        ...named(board, close),
        make('hr'),
        ...board.commands.map(({ name, title, run }) => button(name, () => {
            close();
            run();
        }, title)),
    ]);
    return place;
}

/** @param {Record<string, string>} views */
const keep = views => localStorage.setItem(KEPT, JSON.stringify(views));

/** Exports all saved views to a file, for use in another browser. */
const unload = () => download(new Blob([JSON.stringify(kept(), null, 2)], { type: 'application/json' }), 'views.json');

/**
 * Imports the views in a file and merges them with the saved ones.
 * @param {Board} board @param {File|undefined} file
 */
async function load(board, file) {
    if (!file) return;
    /** @type {[string, unknown][]} */
    let found = [];
    try {
        found = Object.entries(JSON.parse(await file.text())).filter(([, view]) => typeof view === 'string');
    } catch {
        // An invalid file is reported below as containing no views.
    }
    if (!found.length) return board.say(`There are no views in ${file.name}.`);
    keep({ ...kept(), ...Object.fromEntries(/** @type {[string, string][]} */ (found)) });
    board.say(`${found.length} ${found.length === 1 ? 'view' : 'views'} imported: ${found.map(it => it[0]).join(', ')}`);
}

/** @param {Board} board @param {() => void} close */
function named(board, close) {
    const views = kept();
    const name = make('input', { placeholder: 'View name', 'aria-label': 'View name', maxlength: '60' });
    const form = make('form', { class: 'row' }, name, make('button', { type: 'submit' }, 'Save view'));
    form.addEventListener('submit', event => {
        event.preventDefault();
        if (!name.value.trim()) return;
        keep({ ...kept(), [name.value.trim()]: currentView(board) });
        board.say(`View saved as "${name.value.trim()}" in this browser.`);
        close();
    });
    const items = Object.entries(views).map(([title, view]) => make('span', { class: 'row' },
        button(title, () => (close(), void openView(board, view))),
        button('×', () => {
            const { [title]: _, ...rest } = kept();
            keep(rest);
            close();
        }, `Delete "${title}"`)));
    const chosen = make('input', { type: 'file', accept: '.json,application/json', hidden: '' });
    chosen.addEventListener('change', () => {
        close();
        void load(board, chosen.files?.[0]);
    });
    const files = make('span', { class: 'row' }, button('Import views', () => chosen.click(), 'Import views from a file'),
        ...items.length ? [button('Export views', unload, 'Export views to a file for another browser')] : [], chosen);
    return [...items, form, files];
}
