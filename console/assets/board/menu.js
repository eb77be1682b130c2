// Buttons that open something below them.

import { button, make } from './page.js';

/** @typedef {HTMLElement & { showPopover(): void, hidePopover(): void }} Popover */

/**
 * A button with what it opens. The browser closes it when something else is clicked, or by Escape.
 * @param {string} name @param {string} title @param {(close: () => void) => (Node|string)[]} content made when it opens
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
    // The press that opens it would close it first otherwise, and the click open it again.
    opener.addEventListener('pointerdown', event => {
        if (box.matches(':popover-open')) event.preventDefault();
    });
    const place = make('span', { class: 'opener' }, opener, box);
    return { place, opener, open: () => opener.click() };
}

/**
 * A choice of one of several.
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
 * Something that is on or off.
 * @param {string} label @param {boolean} isOn @param {(isOn: boolean) => void} set
 */
export function toggle(label, isOn, set) {
    const box = make('input', { type: 'checkbox' });
    box.checked = isOn;
    box.addEventListener('change', () => set(box.checked));
    return make('label', { class: 'toggle' }, box, label);
}
