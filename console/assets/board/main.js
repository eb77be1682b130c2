// The entry point of the board page. Sets up the board and planning.

import { attachAddress, takePlace, takeSettings } from './address.js';
import { Board } from './board.js';
import { BreachLoader } from './breaches.js';
import { Card } from './card.js';
import { asked } from './early.js';
import { attachEmpty } from './empty.js';
import { attachGrid } from './grid.js';
import { attachHover } from './hover.js';
import { Input } from './input.js';
import { attachKeys } from './keys.js';
import { attachLegend } from './legend.js';
import { proposeMode } from './mode.js';
import { Overlay } from './overlay.js';
import { Season } from './season.js';
import { look } from './theme.js';
import { DAY, dayOf } from './time.js';
import { attachTools } from './tools.js';
import { attachScrollbars, attachWheel } from './wheel.js';
import { attach } from '../plan/main.js';

/** The narrowest hour at which the board opens with three days instead of one, in pixels. */
const THREE_DAYS_HOUR_MIN = 20;

const element = document.getElementById('board');
if (element) {
    const board = new Board(element);
    // Expose the board so that tests can inspect the drawing.
    Object.assign(element, { board });
    attachTools(board);
    attachWheel(board);
    attachScrollbars(board);
    attachLegend(board);
    new BreachLoader(board);
    new Season(board);
    const card = new Card(board);
    attachHover(board);
    attachEmpty(board);
    new Input(board, new Overlay(board));
    attachKeys(board);
    attachGrid(board);
    attachCommands(board);
    board.key('H', 'leg history', () => card.history.toggle());
    attach(board);
    board.surface.focus({ preventScroll: true });
    begin(board).catch(error => board.fail(error));
}

/**
 * Adds the table view, printing and PNG export. Their modules are not needed for the first bar, so they load later.
 * @param {Board} board
 */
function attachCommands(board) {
    /** @param {() => Promise<void>} run */
    const command = run => () => void run().catch(error => board.fail(error));
    /** @type {import('./table.js').Table|undefined} */
    let table;
    const toggleTable = command(async () => {
        const { Table } = await import('./table.js');
        (table ??= new Table(board)).toggle();
    });
    board.key('L', 'show as a table', toggleTable);
    board.commands.push({ name: 'Show as a table', title: 'Show as a table (L)', run: toggleTable },
        { name: 'Print…', title: 'Print a timetable or the chart', run: command(async () => (await import('./paper.js')).askToPrint(board)) },
        { name: 'Export PNG', title: 'Image of the board at twice the screen size', run: command(async () => (await import('./paper.js')).savePicture(board)) });
    board.addEventListener('ready', command(async () => {
        await board.reading.reader.settled();
        (await import('./paper.js')).attachPrinting(board);
        board.canPrint = true;
    }), { once: true });
}

/**
 * Opens the view that the URL specifies.
 * @param {Board} board
 */
async function begin(board) {
    const query = asked();
    takeSettings(board, query);
    if (!['from', 'hour', 'leg'].some(name => query.has(name))) {
        const { scale, sheet } = board;
        scale.fit(scale.from, scale.from + (sheet.planWidth / 72 >= THREE_DAYS_HOUR_MIN ? 3 : 1) * DAY, sheet.planWidth);
    }
    await start(board, query.has('from'));
    await takePlace(board, query);
    attachAddress(board);
    board.dispatchEvent(new Event('ready'));
}

/**
 * Loads the initial data. Unless the URL specifies a time, shows today or, outside the season, the first day.
 * @param {Board} board @param {boolean} isPlaced
 */
async function start(board, isPlaced) {
    const { reading } = board;
    board.me = await board.api('me');
    await board.readLines().catch(error => {
        // The URL may contain an invalid filter.
        if (!board.filter.length || error.status !== 400) throw error;
        board.say(`Showing all rows: ${error.message}`);
        board.filter = [];
        return board.readLines();
    });
    const { hasMore, rotations } = board.schedule;
    if (hasMore) board.say(`Only the first ${rotations.size.toLocaleString('en')} rotations by name are shown.${board.me.superuser ? ' Use psql to see all.' : ''}`);
    // Without rotations, only the unassigned legs determine the schedule's period.
    const hasSeason = board.schedule.season !== null;
    if (!hasSeason) await reading.findings();
    await proposeMode(board);
    const [first, last] = board.season;
    const now = Date.now() * 1000;
    if (!isPlaced && (now < first || now > last)) {
        board.scale.from = look.zone.start(dayOf(first, look.zone.offset(first)));
        board.arrange();
    }
    // Load the visible legs before the season-wide violations and counts.
    reading.look();
    if (hasSeason) void reading.reader.settled().then(() => reading.findings());
}
