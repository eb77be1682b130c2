// Filters, shown as removable chips. Filters of one kind are combined with OR, and different kinds with AND.

import { copyButton } from './history.js';
import { KINDS } from './marks.js';
import { choice, menu } from './menu.js';
import { button, make } from './page.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./board.js').Word} Word */

/**
 * The kinds of filter, each with its label and an example value.
 * @type {Record<string, [string, string]>}
 */
const WORDS = {
    airport: ['Airport', 'FRA'], registration: ['Registration', 'D-RBAA'], type: ['Aircraft type', '359'], carrier: ['Carrier', 'RB'],
    service: ['Service type', 'J'], violations: ['Violations', 'any'], 'changed since': ['Changed since', '2026-11-02 18:00'],
    'changed by': ['Changed by', 'anna'],
};

/**
 * Returns the label of a filter term.
 * @param {Word} word
 */
export const nameOf = ({ kind, value }) => {
    if (kind !== 'violations') return `${WORDS[kind]?.[0] ?? kind} ${value}`;
    return value === 'any' ? 'With violations' : `With violations: ${KINDS[value]?.name ?? value}`;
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
    const adder = menu('Filter', 'Filter aircraft and unassigned legs (F)', close => form(board, close));
    /** @param {Word} word */
    const remove = word => void board.setFilter(board.filter.filter(it => it !== word));
    const show = () => words.replaceChildren(...board.filter.map(word =>
        button(`${nameOf(word)} ×`, () => remove(word), 'Remove this filter', 'word')));
    board.addEventListener('lines', show);
    board.key('F', 'filter', adder.open);
    return [adder.place, words];
}

/** @param {Board} board @param {() => void} close */
function form(board, close) {
    const value = make('input', { list: 'filter-values', 'aria-label': 'Value', autocomplete: 'off', autofocus: '' });
    const values = make('datalist', { id: 'filter-values' });
    let kind = 'airport';
    const suggest = () => {
        value.placeholder = WORDS[kind]?.[1] ?? '';
        values.replaceChildren(...valuesOf(board, kind).map(([it, name]) => make('option', { value: it }, name)));
    };
    const chooser = choice('', Object.entries(WORDS).map(([it, [label]]) => [it, label]), kind, chosen => {
        kind = chosen;
        value.value = '';
        suggest();
        value.focus();
    });
    chooser.querySelector('select')?.setAttribute('aria-label', 'Filter by');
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
    if (kind === 'violations') return [['any', 'Any kind'], ...Object.entries(KINDS).map(([it, { title }]) => /** @type {[string, string]} */ ([it, title]))];
    if (kind === 'service') return [['J', 'Passenger'], ['F', 'Cargo'], ['P', 'Positioning'], ['C', 'Charter'], ['U', 'Surface, passenger'], ['V', 'Surface, cargo']];
    return [];
}
