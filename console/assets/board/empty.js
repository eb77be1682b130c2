// The board's empty states, which explain how to import a schedule or where to find its legs.

import { goToDay } from './go.js';
import { copyButton } from './history.js';
import { button, make } from './page.js';
import { dayName, dayOf } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/** @param {Board} board */
export function attachEmpty(board) {
    const place = make('div', { class: 'empty', hidden: '' });
    board.surface.append(place);
    let shown = '';
    const show = async () => {
        const what = whatIsMissing(board);
        if (what === shown) return;
        shown = what;
        place.hidden = what === '';
        const content = what === 'legs' ? await loading(board) : what === 'filtered' ? filtered(board)
            : what === 'rotations' ? unbuilt(board) : what === 'past' ? [make('h2', {}, 'The schedule had no legs at that time.')]
                : what ? elsewhere(board) : [];
        if (shown === what) place.replaceChildren(...content);
    };
    for (const name of ['findings', 'lines', 'rest']) board.addEventListener(name, () => void show());
}

/**
 * Returns a key for the reason that the board is empty, or an empty string if no notice is needed.
 * @param {Board} board
 */
function whatIsMissing(board) {
    const { rows, schedule, sheet } = board;
    if (!board.isRead || !board.findings.isRead || rows.lines.length) return '';
    if (board.filter.length) return 'filtered';
    if (!board.hasLegs) return board.remote.asOf ? 'past' : 'legs';
    const [from, to] = board.span;
    const [first, last] = board.season;
    if (to < first || from > last) return `${first} ${last}`;
    if (!schedule.season) return 'rotations';
    return sheet.lanes || !board.reading.readsOpen(from, to) ? '' : `${first} ${last}`;
}

/** @param {Board} board */
function filtered(board) {
    return [make('h2', {}, 'No legs match the filter on these days.'), button('Clear filters', () => void board.setFilter([]))];
}

/**
 * Builds the notice for a view outside the schedule's period.
 * @param {Board} board
 */
function elsewhere(board) {
    const [first, last] = board.season.map(it => dayOf(it));
    /** @param {number} [day] */
    const go = (day = 0) => button(dayName(day, true), () => goToDay(board, day));
    const where = first === last ? ['All legs fly on ', go(first)] : ['The schedule runs from ', go(first), ' to ', go(last)];
    return [make('h2', {}, 'No legs on these days.'), make('p', {}, ...where)];
}

/**
 * Builds the notice for a schedule in which all legs are unassigned, as after an SSIM import.
 * @param {Board} board
 */
function unbuilt(board) {
    const build = board.keys.get('B')?.[0];
    return [make('h2', {}, 'No leg has a rotation yet. The unassigned legs are shown below.'),
        ...build ? [button('Build rotations', () => void build.run(), 'B')] : []];
}

/**
 * Builds the notice for a database without legs.
 * @param {Board} board
 */
async function loading(board) {
    // Remove the equivalent notice for browsers without JavaScript.
    document.querySelector('body > .note')?.remove();
    const [row] = await board.remote.rows("SELECT current_setting('port', true)").catch(() => []);
    const port = row?.[0] ? ` port=${row[0]}` : '';
    const command = `psql "host=${location.hostname}${port} user=${board.me?.user ?? 'rotabase'} dbname=rotabase" `
        + "-c \"\\copy ssim FROM 'schedule.ssim'\"";
    const code = make('pre', { tabindex: '0' }, command);
    return [make('h2', {}, 'No legs yet.'),
        make('p', {}, make('a', { href: '/data', class: 'button main' }, 'Import an SSIM file')),
        make('p', {}, 'or from a shell:'), code, copyButton(command, code)];
}
