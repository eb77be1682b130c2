// The board's empty states, which explain how to import a schedule or where to find its legs.

import { BASE, SCENARIO } from './early.js';
import { goToDay } from './go.js';
import { copyButton } from './history.js';
import { button, make } from './page.js';
import { dayName, dayOf } from './time.js';
import { sumIn } from './unassigned.js';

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
        const isUnplanned = what === 'rotations' || what === 'fleet';
        place.classList.toggle('above-pool', isUnplanned);
        const content = what === 'legs' ? await loading(board) : what === 'filtered' ? filtered(board)
            : isUnplanned ? unplanned(board) : what === 'past' ? [make('h2', {}, 'The schedule had no legs at that time.')]
                : what ? elsewhere(board) : [];
        if (shown === what) place.replaceChildren(...content);
    };
    for (const name of ['findings', 'lines', 'rest', 'pool']) board.addEventListener(name, () => void show());
}

/**
 * Returns a key for the reason that the board is empty, or an empty string if no notice is needed.
 * @param {Board} board
 */
function whatIsMissing(board) {
    const { rows, schedule, reading, layout } = board;
    if (!board.isRead || !board.findings.isRead || rows.lines.length) return '';
    if (!board.hasLegs) return board.remote.asOf ? 'past' : 'legs';
    // The edges are rounded to pixels and may reach into the adjacent days.
    const edge = 2 * board.scale.perPixel;
    const [from, to] = [board.span[0] + edge, board.span[1] - edge];
    const hasUnassigned = sumIn(reading.openDays, from, to) > 0 || layout.pool.firstSurface > 0;
    if (hasUnassigned) return schedule.season || board.remote.asOf ? '' : board.airplanes.size ? 'rotations' : 'fleet';
    if (layout.pool.lanes.length || reading.countPool(from, to)) return '';
    return board.filter.length ? 'filtered' : board.season.join(' ');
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
    const where = first === last ? ['All legs operate on ', go(first)] : ['The schedule runs from ', go(first), ' to ', go(last)];
    return [make('h2', {}, 'No legs on these days.'), make('p', {}, ...where)];
}

/**
 * Builds the notice for a schedule in which all legs are unassigned, as after an SSIM import.
 * @param {Board} board
 */
function unplanned(board) {
    const hasFleet = board.airplanes.size > 0;
    const plan = hasFleet ? action(board, 'B', 'Plan season', 'main') : action(board, 'B', 'Plan with placeholder aircraft');
    const notice = make('p', {}, 'No leg has an aircraft yet.');
    if (!plan.length || !board.me?.grants.assign) return [notice];
    return [notice, ...hasFleet ? [] : [make('a', { href: `${BASE}/data`, class: 'button main' }, 'Import a fleet list')], ...plan];
}

/**
 * Returns a button that runs an editing shortcut, or nothing if the user cannot edit.
 * @param {Board} board @param {string} key @param {string} name @param {string} [style]
 */
function action(board, key, name, style = '') {
    const shortcut = board.keys.get(key)?.[0];
    if (!shortcut || !board.me?.grants?.update || board.me.read_only) return [];
    return [button(name, () => void shortcut.run(), `${name} (${key})`, style)];
}

/**
 * Builds the notice for a database without legs.
 * @param {Board} board
 */
async function loading(board) {
    // Remove the equivalent notice for browsers without JavaScript.
    document.querySelector('body > .note')?.remove();
    if (!board.me?.grants.insert || board.me.read_only) {
        return [make('h2', {}, 'No legs yet.'), make('p', {}, 'The schedule appears here as soon as a planner imports it.')];
    }
    const [row] = await board.remote.rows("SELECT current_setting('port', true)").catch(() => []);
    const port = row?.[0] ? ` port=${row[0]}` : '';
    const command = `psql "host=${location.hostname}${port} user=${board.me?.user ?? 'rotabase'} dbname=rotabase" `
        + "-c \"\\copy schedule FROM 'schedule.ssim'\"";
    const code = make('pre', { tabindex: '0' }, command);
    return [make('h2', {}, 'No legs yet.'),
        make('p', {}, 'Import an SSIM file or a spreadsheet, or create the first flight.'),
        make('div', { class: 'row' }, make('a', { href: `${BASE}/data`, class: 'button main' }, 'Import a schedule'), ...action(board, 'I', 'New leg')),
        ...SCENARIO || !board.me.superuser ? [] : [make('p', {}, 'For very large files use psql:'), code, copyButton(command, code)]];
}
