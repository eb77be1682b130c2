// Printing and PNG export. Each page shows a range of rows and days with a title, legend and date. The browser produces
// the PDF. This module is loaded after the board has been drawn.

import { drawAxis } from './axis.js';
import { font, widthOf } from './bar.js';
import { drawDays, drawGround, drawLegs } from './draw.js';
import { SCENARIO } from './early.js';
import { nameOf } from './filters.js';
import { localDay } from './go.js';
import { drawHead } from './heads.js';
import { legendOf } from './legend.js';
import { drawMark } from './marks.js';
import { choice } from './menu.js';
import { button, make } from './page.js';
import { SvgContext } from './svg.js';
import { LIGHT, look as screen } from './theme.js';
import { DAY, HOUR, daysName, timestampName } from './time.js';
import { daysInView } from './tools.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {{ title: string, legs: import('./store.js').Leg[] }} Lane A lane of the pool. */
/**
 * @typedef {{ rows: (Line|Lane)[], from: number, to: number, title: string, isFar?: boolean }} Page
 *    isFar: the page shows daily totals instead of legs.
 */

/** The size of an A4 landscape page, in units smaller than screen pixels. */
const [WIDTH, HEIGHT] = [1780, 1214];
const HEAD = 52;
const AXIS = 38;
const LINE = 32;
const NAMES = 180;
const FOOT = 26;
const LINES_MAX = Math.floor((HEIGHT - HEAD - AXIS - FOOT) / LINE);

/** The maximum number of pages per print job. */
const PAGES_MAX = 60;

/**
 * Returns the scale and rendering settings for a time range on a page.
 * @param {number} from @param {number} to @param {number} width
 */
function scaleOf(from, to, width) {
    const perPixel = (to - from) / (width - NAMES);
    return { perPixel, look: { ...screen, theme: LIGHT, em: 1, hour: HOUR / perPixel } };
}

/**
 * Draws a page.
 * @param {CanvasRenderingContext2D} context @param {Board} board @param {Page} page @param {string} foot
 * @param {number} width @param {number} height
 */
function drawPage(context, board, page, foot, width, height) {
    const { perPixel, look } = scaleOf(page.from, page.to, width);
    const part = { left: Math.round(page.from / perPixel), width: width - NAMES, perPixel };
    context.fillStyle = LIGHT.ground;
    context.fillRect(0, 0, width, height);
    context.fillStyle = LIGHT.text;
    context.font = font(look, true, 18);
    context.textAlign = 'left';
    context.textBaseline = 'middle';
    context.fillText(page.title, 0, 20);
    context.font = font(look, false, 11);
    context.textAlign = 'right';
    context.fillText(foot, width, HEAD - 10);
    drawAxis(context, part, NAMES, HEAD, AXIS, look);
    for (const [index, row] of page.rows.entries()) {
        const y = HEAD + AXIS + index * LINE;
        const isLane = 'legs' in row;
        const head = isLane ? { title: row.title, type: '', rotation: '', hours: '', worst: null, isTitle: true } : board.layout.headOf(row, page.from, page.to);
        drawHead(context, head, 0, y, NAMES, LINE, look);
        context.save();
        context.translate(NAMES, 0);
        context.beginPath();
        context.rect(0, y, part.width, LINE);
        context.clip();
        drawGround(context, part, y, LINE, look);
        const content = isLane ? { legs: row.legs, after: () => [], isPool: true }
            : board.layout.contentOf(row, page.isFar ? [] : board.legsOf(row, page.from - DAY, page.to + DAY));
        (page.isFar ? drawDays : drawLegs)(context, part, { ...content, hidden: new Set() }, y, LINE, look);
        context.restore();
    }
    drawLegend(context, board, look, HEAD + AXIS + page.rows.length * LINE + FOOT / 2 + 3);
}

/** @param {CanvasRenderingContext2D} context @param {Board} board @param {import('./theme.js').Look} look @param {number} y */
function drawLegend(context, board, look, y) {
    const { colours, marks } = legendOf(board);
    const small = font(look, false, 11);
    context.font = small;
    context.textBaseline = 'middle';
    context.textAlign = 'left';
    let x = 0;
    /** @param {string} name */
    const say = name => {
        context.font = small;
        context.fillStyle = LIGHT.text;
        context.textAlign = 'left';
        context.fillText(name, x, y);
        x += widthOf(name, small) + 16;
    };
    for (const [colour, name] of colours) {
        const { fill, edge, isDashed } = LIGHT[colour];
        context.fillStyle = fill;
        context.fillRect(x, y - 6, 18, 12);
        context.strokeStyle = edge;
        context.lineWidth = 1;
        context.setLineDash(isDashed ? [4, 3] : []);
        context.strokeRect(x + 0.5, y - 5.5, 17, 11);
        context.setLineDash([]);
        x += 23;
        say(name);
    }
    for (const { kind, name } of marks) {
        drawMark(context, kind, x + 6, y, 9, look);
        x += 16;
        say(name);
    }
}

/**
 * Returns the lanes of the cached unassigned legs in a time range.
 * @param {Board} board @param {number} from @param {number} to @param {number} width of the page
 * @returns {Lane[]}
 */
function lanesIn(board, from, to, width) {
    if (board.layout.isPoolFolded || !board.reading.fitsOpen(from, to)) return [];
    const { perPixel, look } = scaleOf(from, to, width);
    const { lanes, firstSurface } = board.layout.poolIn([from, to], 0, perPixel, look);
    return lanes.map((legs, at) => ({ title: at < firstSurface ? 'Unassigned' : 'Surface transport', legs }));
}

/** @param {Board} board */
const linesInView = board => board.lines.filter(it => board.y(it) !== null);

/**
 * Returns the lines and lanes on the screen as one page.
 * @param {Board} board
 * @returns {Page}
 */
function screenPage(board) {
    const { span: [from, to], sheet: { firstLane, lanes }, layout: { pool } } = board;
    const visible = pool.lanes.slice(firstLane, firstLane + lanes)
        .map((legs, at) => ({ title: firstLane + at < pool.firstSurface ? 'Unassigned' : 'Surface transport', legs }));
    return { rows: [...linesInView(board), ...visible], from, to, title: titleOf(board, daysInView(board)), isFar: board.isFar };
}

/**
 * Splits a page into pages that fit on paper. An empty page is kept, because its title shows the selection.
 * @param {Page} page
 * @returns {Page[]}
 */
const split = page => Array.from({ length: Math.max(1, Math.ceil(page.rows.length / LINES_MAX)) },
    (_, at) => ({ ...page, rows: page.rows.slice(at * LINES_MAX, (at + 1) * LINES_MAX) }));

/** @param {Board} board @param {string} days */
function titleOf(board, days) {
    const { asOf } = board.remote;
    return [days, ...SCENARIO ? [`Scenario ${SCENARIO}`] : [], ...asOf ? [`Plan as of ${timestampName(new Date(asOf))}`] : [], ...board.filter.map(nameOf), screen.zone.name, ...screen.isLocal ? ['local times'] : []].join(' · ');
}

/** @param {Board} board @param {number} number @param {number} count */
const footOf = (board, number, count) => `Rotabase · ${board.me?.user ?? ''} · ${timestampName(new Date())} · Page ${number} of ${count}`;

/** @param {Board} board @param {Page} page @param {number} index @param {number} count */
function render(board, page, index, count) {
    const svg = new SvgContext(WIDTH, HEIGHT);
    drawPage(svg.context, board, page, footOf(board, index + 1, count), WIDTH, HEIGHT);
    return svg.element;
}

/**
 * Makes the browser print these pages instead of the screen, once.
 * @param {Element[]} pages
 */
function offer(pages) {
    document.querySelector('.paper')?.remove();
    const paper = make('div', { class: 'paper' }, ...pages);
    document.body.append(paper);
    addEventListener('afterprint', () => paper.remove(), { once: true });
}

/**
 * Makes the browser's own print command print the current view. The browser does not wait for requests, so only the
 * rows on the screen can be included.
 * @param {Board} board
 */
export function attachPrinting(board) {
    addEventListener('beforeprint', () => {
        if (document.querySelector('.paper, #board > .table:not([hidden])')) return;
        const pages = split(screenPage(board));
        offer(pages.map((page, index) => render(board, page, index, pages.length)));
    });
}

/** @param {Board} board @param {number} days @param {number} daysAPage @param {boolean} isAll */
async function print(board, days, daysAPage, isAll) {
    const first = localDay(board.span[0] + 2 * board.scale.perPixel);
    /** @type {Page[]} */
    const pages = [];
    board.say('Preparing the pages…');
    for (let day = first; day < first + days && pages.length <= PAGES_MAX; day += daysAPage) {
        const last = Math.min(day + daysAPage, first + days) - 1;
        const [from, to] = [screen.zone.start(day), screen.zone.start(last + 1)];
        await board.reading.load([], from, to);
        const lines = isAll ? board.rows.flying(from, to) : linesInView(board);
        const title = titleOf(board, daysName(day, last));
        const lanes = lanesIn(board, from, to, WIDTH);
        pages.push(...split({ rows: [...lines, ...isAll ? lanes : lanes.slice(0, board.sheet.lanes)], from, to, title }));
    }
    if (pages.length > PAGES_MAX) {
        board.moved();
        return board.say(`This exceeds the limit of ${PAGES_MAX} pages. Filter the rows or choose fewer days.`);
    }
    const drawn = [];
    for (const [index, page] of pages.entries()) {
        await board.reading.load(page.rows.flatMap(row => ('legs' in row ? [] : [row])), page.from, page.to);
        drawn.push(render(board, page, index, pages.length));
    }
    offer(drawn);
    board.say('');
    window.print();
    board.moved();
}

/**
 * Opens the print options dialog.
 * @param {Board} board
 */
export function askToPrint(board) {
    const [from, to] = board.span;
    const inView = Math.max(1, Math.round((to - from) / DAY));
    let [days, daysAPage, isAll] = [inView, inView <= 3 ? inView : 7, board.lines.length <= LINES_MAX * 4];
    const dialog = make('dialog', { class: 'printing', 'aria-label': 'Print' });
    const count = make('input', { type: 'number', min: '1', max: '60', value: String(days) });
    count.addEventListener('input', () => (days = Math.max(1, Math.floor(Number(count.value)))));
    const go = button('Print', () => {
        dialog.close();
        print(board, days, Math.min(days, daysAPage), isAll).catch(error => board.fail(error));
    });
    go.className = 'main';
    dialog.append(make('h2', {}, 'Print'), make('label', {}, 'Days to print, from the first in view', count),
        choice('Days per page', ['1', '2', '3', '7', '14'].map(it => [it, it]), String(daysAPage), it => (daysAPage = Number(it))),
        choice('Rows', [['all', 'All'], ['view', 'In view']], isAll ? 'all' : 'view', it => (isAll = it === 'all')),
        make('div', { class: 'row' }, button('Close', () => dialog.close()), go));
    dialog.addEventListener('close', () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}

/**
 * Downloads the current view as a PNG at twice its size.
 * @param {Board} board
 */
export function savePicture(board) {
    const page = screenPage(board);
    const [width, height] = [board.sheet.planWidth + NAMES, HEAD + AXIS + page.rows.length * LINE + FOOT];
    const canvas = make('canvas');
    [canvas.width, canvas.height] = [width * 2, height * 2];
    const context = canvas.getContext('2d');
    if (!context) return;
    context.scale(2, 2);
    drawPage(context, board, page, footOf(board, 1, 1), width, height);
    canvas.toBlob(blob => {
        if (!blob) return;
        const link = make('a', { href: URL.createObjectURL(blob), download: 'board.png' });
        link.click();
        setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
    });
}
