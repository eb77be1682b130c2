// The toolbar above the board: date, zoom, time zone, comparison, filters, search and views.

import { SCENARIO } from './early.js';
import { attachFilters } from './filters.js';
import { attachFind } from './find.js';
import { PRESETS, activePreset, goToDay, goToNow, localDay, zoom } from './go.js';
import { menu } from './menu.js';
import { fallbackZones, loadFallbackZones, localZone, setMode } from './mode.js';
import { button, make } from './page.js';
import { look } from './theme.js';
import { DAY, HOUR, dayOf, daysName, isoDay } from './time.js';
import { attachViews } from './views.js';

/** @typedef {import('./board.js').Board} Board */

/** The width of the card in pixels, as board.css sets it. */
const CARD_WIDTH = 288;

/**
 * Formats the visible date range.
 * @param {Board} board
 */
export function daysInView(board) {
    const [from, to] = board.span;
    // The left edge is rounded to a pixel and may fall just before midnight.
    const edge = 2 * board.scale.perPixel;
    return daysName(localDay(from + edge), localDay(to - edge));
}

/** @param {Board} board */
export function attachTools(board) {
    board.parts.tools.append(button('Today', () => goToNow(board), 'Go to today (Home)'), attachDays(board), attachZoom(board), attachMode(board),
        ...attachFilters(board), ...SCENARIO ? [] : [board.past.menu()], attachViews(board), make('span', { class: 'space' }), attachFind(board));
    board.parts.tools.after(board.past.place);
    // The selector sits in the corner of the axis that it controls.
    board.parts.sheet.before(attachZone(board));
}

/**
 * Creates a button that shows a symbol and has a name for screen readers.
 * @param {string} symbol @param {string} name @param {() => void} run
 */
function symbolButton(symbol, name, run) {
    const element = button(symbol, run, name);
    element.setAttribute('aria-label', name);
    return element;
}

/**
 * Builds the zoom buttons. The preset that matches the zoom is shown as pressed.
 * @param {Board} board
 */
function attachZoom(board) {
    const buttons = PRESETS.map((preset, at) => button(preset.name, () => preset.show(board), `${preset.name} (${at + 1})`));
    const mark = () => {
        // The card narrows the view without changing the zoom.
        const { planWidth } = board.sheet;
        const active = activePreset(board, [planWidth, planWidth + CARD_WIDTH * look.em * (board.panel.hidden ? -1 : 1)]);
        for (const [at, element] of buttons.entries()) {
            const isPressed = String(PRESETS[at] === active);
            if (element.getAttribute('aria-pressed') !== isPressed) element.setAttribute('aria-pressed', isPressed);
        }
    };
    for (const name of ['view', 'findings']) board.addEventListener(name, mark);
    return make('span', { class: 'steps', role: 'group', 'aria-label': 'Zoom' }, symbolButton('−', 'Zoom out', () => zoom(board, 1 / 1.4)),
        ...buttons, symbolButton('+', 'Zoom in', () => zoom(board, 1.4)));
}

/** @param {Board} board */
function attachDays(board) {
    const back = symbolButton('‹', 'Earlier', () => step(-1));
    const next = symbolButton('›', 'Later', () => step(1));
    /** @param {1|-1} by */
    const step = by => {
        const [from, to] = board.span;
        // Step by whole days if the view is wide enough.
        const width = to - from;
        board.scale.from += by * (width > 1.5 * DAY ? Math.floor(width / DAY + 0.1) * DAY : Math.min(width, DAY));
        board.moved();
    };
    const chooser = menu('', 'Go to a day (G)', close => {
        const input = make('input', { type: 'date', 'aria-label': 'Day', value: isoDay(localDay(board.span[0] + HOUR)) });
        input.addEventListener('change', () => {
            const time = Date.parse(`${input.value}T00:00:00Z`);
            if (!Number.isNaN(time)) goToDay(board, time / 86400e3);
        });
        input.addEventListener('keydown', event => {
            if (event.key !== 'Enter') return;
            close();
            board.surface.focus();
        });
        const [first, last] = board.season;
        return [
            input,
            button('First day', () => (goToDay(board, dayOf(first)), close())),
            button('Last day', () => (goToDay(board, dayOf(last)), close())),
        ];
    });
    chooser.opener.classList.add('days');
    board.addEventListener('view', () => {
        const text = daysInView(board);
        if (chooser.opener.textContent !== text) chooser.opener.textContent = text;
    });
    board.key('G', 'go to a day', chooser.open);
    return make('span', { class: 'steps' }, back, chooser.place, next);
}

/**
 * Builds the switch to local times.
 * @param {Board} board
 */
function attachMode(board) {
    const element = button('Local time', () => setMode(board, !look.isLocal), 'Show and enter the local time at each station instead of UTC, on all pages');
    board.addEventListener('lines', () => {
        element.setAttribute('aria-pressed', String(look.isLocal));
        if (look.isLocal && board.isRead) void loadFallbackZones(board);
        // An open form has labelled its times with the current zone.
        if (document.querySelector('dialog[open]')) return;
        // The airports are loaded after the mode is set.
        if (look.isLocal && look.zone.name === 'UTC' && localZone(board) !== 'UTC') setMode(board, true);
    });
    return element;
}

/**
 * Builds the selector for the time zone of the axis: UTC, the browser's zone or an airport's zone. It also sets the mode.
 * @param {Board} board
 */
function attachZone(board) {
    const select = make('select', { class: 'zone', 'aria-label': 'Time zone', title: 'Time zone (Z)' });
    const fill = () => {
        /** @type {Map<string, string[]>} */
        const zones = new Map([['UTC', []]]);
        for (const [code, { zone }] of [...board.airports, ...fallbackZones]) {
            if (zone) zones.set(zone, [...zones.get(zone) ?? [], code]);
        }
        const own = Intl.DateTimeFormat().resolvedOptions().timeZone;
        for (const name of [own, look.zone.name]) if (!zones.has(name)) zones.set(name, []);
        select.replaceChildren(...[...zones].map(([name, codes]) => {
            const city = name.split('/').at(-1)?.replaceAll('_', ' ');
            return make('option', { value: name, title: [name, ...codes].join(' ') }, name === 'UTC' ? name : `${city} time`);
        }));
        select.value = look.zone.name;
    };
    select.addEventListener('change', () => setMode(board, select.value !== 'UTC', select.value));
    // After a choice with the mouse, the list would take the letters of shortcuts.
    let isClicked = false;
    for (const name of ['pointerdown', 'keydown']) select.addEventListener(name, () => (isClicked = name === 'pointerdown'));
    select.addEventListener('change', () => isClicked && board.surface.focus({ preventScroll: true }));
    for (const name of ['pointerenter', 'focus']) select.addEventListener(name, () => void loadFallbackZones(board));
    board.addEventListener('lines', fill);
    board.key('Z', 'time zone', () => select.focus());
    fill();
    return select;
}
