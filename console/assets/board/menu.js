// Drop-down menus and their controls.

import { button, make } from './page.js';

/** @typedef {HTMLElement & { showPopover(): void, hidePopover(): void }} Popover */

/**
 * Creates a button with a popover. The browser closes the popover on an outside click or Escape.
 * @param {string} name @param {string} title
 * @param {(close: () => void) => (Node|string)[]} content called each time the menu opens
 */
export function menu(name, title, content) {
    const box = /** @type {Popover} */ (/** @type {HTMLElement} */ (make('div', { class: 'menu', popover: 'auto' })));
    const opener = button(name, () => {
        if (box.matches(':popover-open')) return box.hidePopover();
        box.replaceChildren(...content(() => box.hidePopover()));
        box.showPopover();
        const { left, bottom } = opener.getBoundingClientRect();
        box.style.left = `${Math.max(4, Math.min(left, innerWidth - box.offsetWidth - 8))}px`;
        box.style.top = `${bottom + 3}px`;
        const first = box.querySelector('[autofocus]') ?? box.querySelector('input, select, button');
        if (first instanceof HTMLElement) first.focus();
    }, title);
    opener.setAttribute('aria-haspopup', 'true');
    // Otherwise, pressing the button would close an open popover and the click would reopen it.
    opener.addEventListener('pointerdown', event => {
        if (box.matches(':popover-open')) event.preventDefault();
    });
    const place = make('span', { class: 'opener' }, opener, box);
    return { place, opener, open: () => opener.click() };
}

/**
 * Creates a labelled drop-down list.
 * @param {string} label @param {[string, string][]} options values and names @param {string} chosen
 * @param {(value: string) => void} choose
 */
export function choice(label, options, chosen, choose) {
    const select = make('select', {}, ...options.map(([value, name]) => make('option', { value }, name)));
    select.value = chosen;
    select.addEventListener('change', () => choose(select.value));
    return make('label', {}, label, select);
}

/**
 * Creates a labelled checkbox.
 * @param {string} label @param {boolean} isOn @param {(isOn: boolean) => void} set
 */
export function toggle(label, isOn, set) {
    const box = make('input', { type: 'checkbox' });
    box.checked = isOn;
    box.addEventListener('change', () => set(box.checked));
    return make('label', { class: 'toggle' }, box, label);
}
