// Drop-down menus and their controls.

import { button, make } from './page.js';

/**
 * Creates a button with a popover. The browser closes the popover on an outside click or Escape.
 * @param {string} name @param {string} title
 * @param {(close: () => void) => (Node|string)[]} content called each time the menu opens
 */
export function menu(name, title, content) {
    const box = make('div', { class: 'menu', popover: 'auto' });
    const opener = button(name, () => {
        if (box.matches(':popover-open')) return box.hidePopover();
        box.replaceChildren(...content(() => box.hidePopover()));
        box.showPopover();
        const { left, top, bottom } = opener.getBoundingClientRect();
        box.style.left = `${Math.max(4, Math.min(left, innerWidth - box.offsetWidth - 8))}px`;
        box.style.top = `${top > innerHeight / 2 ? Math.max(4, top - box.offsetHeight - 3) : bottom + 3}px`;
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

/** @typedef {{ label: string, key: string, run: () => void, isDestructive?: boolean, isHidden?: boolean }} Item */

/**
 * Opens a menu of commands at a point of the window. The arrow keys move through it, and an item's key runs the item.
 * @param {Item[][]} groups
 * @param {number} x
 * @param {number} y
 * @param {HTMLElement} owner the element that gets the focus back
 */
export function contextMenu(groups, x, y, owner) {
    // An automatic popover would close when the mouse button that opened it is released.
    const box = make('div', { class: 'context-menu', role: 'menu', 'aria-label': 'Edit', popover: 'manual' });
    const listening = new AbortController();
    const close = () => {
        listening.abort();
        owner.focus({ preventScroll: true });
        box.remove();
    };
    /** @type {HTMLButtonElement[]} */
    const buttons = [];
    for (const group of groups.map(items => items.filter(it => !it.isHidden)).filter(it => it.length)) {
        if (buttons.length) box.append(make('hr'));
        for (const { label, key, run, isDestructive } of group) {
            const item = make('button', { type: 'button', role: 'menuitem', class: isDestructive ? 'danger' : '', 'data-key': key }, make('span', {}, label));
            item.addEventListener('click', () => {
                close();
                run();
            });
            item.addEventListener('pointermove', () => item.focus());
            buttons.push(item);
            box.append(item);
        }
    }
    if (!buttons.length) return;
    box.addEventListener('contextmenu', event => event.preventDefault());
    box.addEventListener('keydown', event => {
        event.stopPropagation();
        if (event.key === 'Enter' || event.key === ' ' || event.ctrlKey || event.metaKey) return;
        event.preventDefault();
        const at = buttons.indexOf(/** @type {HTMLButtonElement} */ (document.activeElement));
        const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
        if (next !== undefined) buttons.at(next % buttons.length)?.focus();
        else if (event.key === 'Escape' || event.key === 'Tab') close();
        else buttons.find(it => it.dataset.key?.toUpperCase() === event.key.replace('Delete', 'Del').toUpperCase())?.click();
    });
    for (const name of ['pointerdown', 'wheel', 'contextmenu', 'resize']) {
        addEventListener(name, event => {
            if (!(event.target instanceof Node && box.contains(event.target))) close();
        }, { capture: true, passive: true, signal: listening.signal });
    }
    document.body.append(box);
    box.showPopover();
    box.style.left = `${Math.max(4, Math.min(x + 2, innerWidth - box.offsetWidth - 8))}px`;
    box.style.top = `${Math.max(4, Math.min(y + 2, innerHeight - box.offsetHeight - 8))}px`;
    buttons[0]?.focus();
}
