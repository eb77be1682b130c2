// Printing and PNG export. Each page shows a range of lines and days with a title, legend and date. The browser
// produces the PDF.

import { drawAxis } from './axis.js';
import { font, widthOf } from './bar.js';
import { drawGround, drawLegs } from './draw.js';
import { localDay } from './go.js';
import { drawHead } from './heads.js';
import { tracksOn } from './lines.js';
import { KINDS, WORST_FIRST, drawMark } from './marks.js';
import { choice } from './menu.js';
import { button, make } from './page.js';
import { SvgContext } from './svg.js';
import { LIGHT, look as screen } from './theme.js';
import { DAY, HOUR, dayName } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {{ lines: Line[], from: number, to: number, title: string, foot: string }} Page */

/** The size of an A4 landscape page, in units smaller than screen pixels. */
const [WIDTH, HEIGHT] = [1780, 1214];
const HEAD = 52;
const AXIS = 38;
const LINE = 32;
const NAMES = 172;
const FOOT = 26;
const LINES_MAX = Math.floor((HEIGHT - HEAD - AXIS - FOOT) / LINE);

/** The maximum number of pages per print job. */
const PAGES_MAX = 60;

/**
 * Draws a page.
 * @param {CanvasRenderingContext2D} context @param {Board} board @param {Page} page @param {number} width
 * @param {number} height
 */
function drawPage(context, board, page, width, height) {
    const perPixel = (page.to - page.from) / (width - NAMES);
    const look = { ...screen, theme: LIGHT, em: 1, hour: HOUR / perPixel };
    const part = { left: Math.round(page.from / perPixel), width: width - NAMES, perPixel };
    context.fillStyle = LIGHT.ground;
    context.fillRect(0, 0, width, height);
    context.fillStyle = LIGHT.text;
    context.font = font(look, true, 18);
    context.textAlign = 'left';
    context.textBaseline = 'middle';
    context.fillText(page.title, 0, 20);
    drawAxis(context, part, NAMES, HEAD, AXIS, look);
    for (const [index, line] of page.lines.entries()) {
        const y = HEAD + AXIS + index * LINE;
        const head = board.layout.headOf(line, page.from, page.to);
        drawHead(context, head, 0, y, NAMES, LINE, look);
        context.save();
        context.translate(NAMES, 0);
        context.beginPath();
        context.rect(0, y, part.width, LINE);
        context.clip();
        drawGround(context, part, y, LINE, look);
        const legs = board.legsOf(line, page.from - DAY, page.to + DAY);
        drawLegs(context, part, { legs, ...tracksOn(line, legs), after: leg => board.store.after(leg), hidden: new Set() }, y, LINE, look);
        context.restore();
    }
    drawLegend(context, look, HEAD + AXIS + page.lines.length * LINE + FOOT / 2 + 3, width, page.foot);
}

/** @param {CanvasRenderingContext2D} context @param {import('./theme.js').Look} look @param {number} y
 * @param {number} width @param {string} foot */
function drawLegend(context, look, y, width, foot) {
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
    for (const [colour, name] of look.legend()) {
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
    for (const kind of WORST_FIRST) {
        drawMark(context, kind, x + 5, y, 9, look);
        x += 14;
        say(KINDS[kind].name);
    }
    context.textAlign = 'right';
    context.fillText(foot, width, y);
}

/**
 * Loads the legs of the given lines in a time range.
 * @param {Board} board @param {Line[]} lines @param {number} from @param {number} to
 */
async function read(board, lines, from, to) {
    const { reader } = board.reading;
    reader.want([{ keys: lines.flatMap(it => it.rotations.map(rotation => rotation.id)), from, to }], []);
    await reader.settled();
}

/** @param {Board} board */
function titleOf(board) {
    const words = board.filter.map(it => `${it.kind} ${it.value}`);
    return [board.remote.asOf ? `Plan as of ${board.remote.asOf.slice(0, 16)}` : 'Plan', ...words, screen.zone.name].join(' · ');
}

/** @param {Board} board @param {number} number @param {number} count */
function footOf(board, number, count) {
    const now = new Date().toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' });
    return `${board.me?.user ?? ''} · ${now} · ${number} / ${count}`;
}

/** @param {Board} board @param {number} days @param {number} daysAPage @param {boolean} isAll */
async function print(board, days, daysAPage, isAll) {
    const first = localDay(board.span[0] + 2 * board.scale.perPixel);
    const start = board.lines.findIndex(it => board.y(it) !== null);
    const shown = board.lines.filter(it => board.y(it) !== null);
    const lines = isAll ? board.lines : board.lines.slice(Math.max(0, start), start + shown.length);
    /** @type {Page[]} */
    const pages = [];
    for (let at = 0; at < lines.length; at += LINES_MAX) {
        for (let day = first; day < first + days; day += daysAPage) {
            const [from, to] = [screen.zone.start(day), screen.zone.start(day + daysAPage)];
            const title = `${dayName(day)} – ${dayName(day + daysAPage - 1, true)} · ${titleOf(board)}`;
            pages.push({ lines: lines.slice(at, at + LINES_MAX), from, to, title, foot: '' });
        }
    }
    if (pages.length > PAGES_MAX) {
        return board.say(`${pages.length} pages exceed the limit of ${PAGES_MAX}. Filter the rows or choose fewer days.`);
    }
    board.say(`${pages.length} ${pages.length === 1 ? 'page' : 'pages'} …`);
    const paper = make('div', { class: 'paper' });
    for (const [index, page] of pages.entries()) {
        await read(board, page.lines, page.from, page.to);
        const svg = new SvgContext(WIDTH, HEIGHT);
        drawPage(svg.context, board, { ...page, foot: footOf(board, index + 1, pages.length) }, WIDTH, HEIGHT);
        paper.append(svg.element);
    }
    document.querySelector('.paper')?.remove();
    document.body.append(paper);
    addEventListener('afterprint', () => paper.remove(), { once: true });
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
    let [days, daysAPage, isAll] = [inView, Math.min(7, inView), board.lines.length <= LINES_MAX * 4];
    const dialog = make('dialog', { class: 'printing' });
    const count = make('input', { type: 'number', min: '1', max: '60', value: String(days) });
    count.addEventListener('input', () => (days = Math.max(1, Number(count.value))));
    const go = button('Print', () => {
        dialog.close();
        print(board, days, Math.min(days, daysAPage), isAll).catch(error => board.fail(error));
    });
    go.className = 'main';
    dialog.append(make('h2', {}, 'Print'), make('label', {}, 'Days to print, from the first in view', count),
        choice('Days per page', ['1', '2', '3', '7', '14'].map(it => [it, it]), String(daysAPage <= 3 ? daysAPage : 7), it => (daysAPage = Number(it))),
        choice('Rows', [['all', `all ${board.lines.length.toLocaleString('en')}`], ['view', 'in view']], isAll ? 'all' : 'view', it => (isAll = it === 'all')),
        make('div', { class: 'row' }, go, button('Cancel', () => dialog.close())));
    dialog.addEventListener('close', () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}

/**
 * Downloads the current view as a PNG at twice its size.
 * @param {Board} board
 */
export function savePicture(board) {
    const lines = board.lines.filter(it => board.y(it) !== null);
    const [from, to] = board.span;
    const [width, height] = [board.sheet.width, HEAD + AXIS + lines.length * LINE + FOOT];
    const canvas = make('canvas');
    [canvas.width, canvas.height] = [width * 2, height * 2];
    const context = canvas.getContext('2d');
    if (!context) return;
    context.scale(2, 2);
    const days = `${dayName(localDay(from))} – ${dayName(localDay(to), true)}`;
    drawPage(context, board, { lines, from, to, title: `${days} · ${titleOf(board)}`, foot: footOf(board, 1, 1) }, width, height);
    canvas.toBlob(blob => {
        if (!blob) return;
        const link = make('a', { href: URL.createObjectURL(blob), download: 'board.png' });
        link.click();
        setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
    });
}
