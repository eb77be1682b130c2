// Filters, shown as removable chips. Filters of one kind are combined with OR, and different kinds with AND.

import { copyButton } from './history.js';
import { KINDS } from './marks.js';
import { choice, menu } from './menu.js';
import { button, make } from './page.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./board.js').Word} Word */

/**
 * The kinds of filter, each with an example value.
 * @type {Record<string, string>}
 */
const WORDS = {
    airport: 'FRA', registration: 'D-RBAA', type: '359', carrier: 'RB', service: 'J', violations: 'any',
    'changed since': '2026-11-02 18:00', 'changed by': 'anna',
};

/** @param {Word} word */
const nameOf = ({ kind, value }) => {
    if (kind !== 'violations') return `${kind} ${value}`;
    return value === 'any' ? 'with violations' : `with violations: ${KINDS[/** @type {import('./marks.js').Kind} */ (value)]?.name ?? value}`;
};

/**
 * Adds a condition to the filter unless it is already present.
 * @param {Board} board @param {Word} word
 */
export function addWord(board, word) {
    if (board.filter.some(it => it.kind === word.kind && it.value === word.value)) return;
    void board.setFilter([...board.filter, word]);
}

/** @param {Board} board */
export function attachFilters(board) {
    const words = make('span', { class: 'words' });
    const adder = menu('+ Filter', 'Filter the rows (F)', close => form(board, close));
    const show = () => words.replaceChildren(...board.filter.map(word => {
        const remove = button(`${nameOf(word)} ×`, () => void board.setFilter(board.filter.filter(it => it !== word)), 'Remove');
        remove.className = 'word';
        return remove;
    }));
    board.addEventListener('lines', show);
    board.key('F', 'filter', adder.open);
    return [adder.place, words];
}

/** @param {Board} board @param {() => void} close */
function form(board, close) {
    const value = make('input', { list: 'filter-values', placeholder: WORDS.airport ?? '', 'aria-label': 'Value', autocomplete: 'off', autofocus: '' });
    const values = make('datalist', { id: 'filter-values' });
    let kind = 'airport';
    const suggest = () => {
        value.placeholder = WORDS[kind] ?? '';
        values.replaceChildren(...valuesOf(board, kind).map(([it, name]) => make('option', { value: it }, name)));
    };
    const chooser = choice('', Object.keys(WORDS).map(it => [it, it]), kind, chosen => {
        kind = chosen;
        value.value = '';
        suggest();
        value.focus();
    });
    suggest();
    const element = make('form', { class: 'row' }, chooser, value, values, make('button', { type: 'submit', class: 'main' }, 'Add'));
    element.addEventListener('submit', event => {
        event.preventDefault();
        const text = value.value.trim() || (kind === 'violations' ? 'any' : '');
        if (!text) return;
        const isCode = !['changed since', 'changed by', 'violations'].includes(kind);
        addWord(board, { kind, value: isCode ? text.toUpperCase() : text });
        close();
        board.surface.focus();
    });
    const { condition } = board.schedule;
    if (!condition) return [element];
    const sql = `SELECT * FROM legs WHERE ${condition};`;
    const shown = make('pre', { tabindex: '0' }, sql);
    return [element, shown, copyButton(sql, shown)];
}

/**
 * Returns the suggested values for a kind of filter, with their descriptions.
 * @param {Board} board @param {string} kind
 * @returns {[string, string][]}
 */
function valuesOf(board, kind) {
    if (kind === 'airport') return [...board.airports.keys()].sort().map(it => [it, '']);
    if (kind === 'registration') return [...board.airplanes].map(([it, { type }]) => [it, type ?? '']);
    if (kind === 'type') return [...new Set([...board.airplanes.values()].flatMap(it => it.type ?? []))].sort().map(it => [it, '']);
    if (kind === 'violations') return [['any', 'any kind'], ...Object.entries(KINDS).map(([it, { title }]) => /** @type {[string, string]} */ ([it, title]))];
    if (kind === 'service') return [['J', 'passenger'], ['F', 'cargo'], ['P', 'positioning'], ['C', 'charter']];
    return [];
}
