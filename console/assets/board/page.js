// Builds the DOM elements of the board page.

/**
 * Creates an element. String children become text nodes and are never parsed as HTML.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag @param {Record<string, string>} [attributes] @param {...(Node|string)} children
 * @returns {HTMLElementTagNameMap[T]}
 */
export function make(tag, attributes = {}, ...children) {
    const element = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
    element.append(...children);
    return element;
}

/**
 * Creates a button with a label and a click handler.
 * @param {string} name @param {() => void} run @param {string} [title] @param {string} [style] its classes
 */
export function button(name, run, title = '', style = '') {
    const element = make('button', { type: 'button' }, name);
    if (title) element.title = title;
    if (style) element.className = style;
    element.addEventListener('click', run);
    return element;
}

/** @param {Blob} content @param {string} name of the file */
export function download(content, name) {
    const link = make('a', { href: URL.createObjectURL(content), download: name });
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

/**
 * Creates the board's top-level elements inside `main`.
 * @param {HTMLElement} main
 */
export function makeParts(main) {
    const parts = {
        tools: make('div', { class: 'tools', role: 'toolbar', 'aria-label': 'Board tools' }),
        season: make('div', { class: 'season' }),
        sheet: make('div', { class: 'sheet', tabindex: '0', 'aria-label': 'Board' }),
        panel: make('aside', { class: 'panel', 'aria-label': 'Selected legs', hidden: '' }),
        card: make('div', { class: 'card' }),
        commands: make('div', { class: 'commands', role: 'group', 'aria-label': 'Commands' }),
        actions: make('div', { class: 'actions' }),
        status: make('div', { class: 'status' }),
        said: make('span', { class: 'said', role: 'status', 'aria-live': 'polite' }),
        saidActions: make('span', { class: 'said-actions' }),
        waiting: make('span', { class: 'quiet overdue', hidden: '' }, 'Waiting for the database…'),
        state: make('span', { class: 'state' }),
        outdated: make('span', { class: 'outdated', role: 'alert' }),
    };
    parts.card.append(parts.commands);
    parts.panel.append(parts.card, parts.actions);
    parts.status.append(parts.said, parts.saidActions, parts.waiting, parts.state, parts.outdated);
    main.replaceChildren(make('h1', { class: 'unseen' }, 'Board'), parts.tools, parts.season, parts.sheet, parts.panel, parts.status);
    return parts;
}

/** @typedef {ReturnType<typeof makeParts>} Parts */
