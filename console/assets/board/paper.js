// Printing and PNG export. Each page shows a range of rows and days, as a chart or a timetable, with a title, legend and
// date. The browser produces the PDF. This module is loaded after the board has been drawn.

import { drawAxis } from './axis.js';
import { clip, fillBox, font, setText, widthOf } from './bar.js';
import { drawDays, drawGround, drawLegs } from './draw.js';
import { SCENARIO } from './early.js';
import { nameOf } from './filters.js';
import { localDay } from './go.js';
import { drawHead } from './heads.js';
import { legendOf } from './legend.js';
import { drawMark } from './marks.js';
import { choice } from './menu.js';
import { button, download, make } from './page.js';
import { SvgContext } from './svg.js';
import { LIGHT, look as screen } from './theme.js';
import { DAY, HOUR, daysName, timestampName } from './time.js';
import { byAircraft, byStation, drawSwatch, paintersOf } from './timetable.js';
import { daysInView } from './tools.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {{ title: string, legs: import('./store.js').Leg[] }} Lane A lane of the pool. */
/**
 * @typedef {{ rows: (Line|Lane)[], from: number, to: number, title: string, isFar?: boolean }} Page
 *    isFar: the page shows daily totals instead of legs.
 * @typedef {{ title: string, paint: (context: CanvasRenderingContext2D) => void, load?: () => Promise<void> }} Printout
 *    One sheet of paper. load: fetches the legs that `paint` draws.
 * @typedef {{ layout: string, station: string, days: number, daysAPage: number, isAll: boolean }} Options
 */

/** The size of an A4 landscape page, in units smaller than screen pixels. */
const [WIDTH, HEIGHT] = [1780, 1214];
const HEAD = 52;
const AXIS = 38;
const LINE = 32;
const NAMES = 180;
const FOOT = 26;
const LINES_MAX = Math.floor((HEIGHT - HEAD - AXIS - FOOT) / LINE);
const BODY = { top: HEAD, width: WIDTH, height: HEIGHT - HEAD - FOOT };

/** The greatest height to which the rows of a chart grow to fill the page. */
const LINE_MAX = 120;

/** The most days for which a chart shows times, and the most days on a page of a timetable. */
const CHART_DAYS_MAX = 2;
const TIMETABLE_DAYS_MAX = 7;

/** The most days on a page of a station's timetable, whose lines are longer. */
const STATION_DAYS_MAX = 3;

/** The number of lines whose legs a timetable loads at once. */
const BATCH = 100;

/** The maximum number of days and of pages per print job. */
const DAYS_MAX = 400;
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
 * Draws a sheet with its title and legend.
 * @param {CanvasRenderingContext2D} context @param {Board} board @param {Printout} page @param {string} foot
 * @param {number} width @param {number} height
 */
function drawPage(context, board, page, foot, width, height) {
    const look = { ...screen, theme: LIGHT, em: 1 };
    fillBox(context, LIGHT.ground, 0, 0, width, height);
    const size = Math.min(width < WIDTH ? 18 : 24, 10 * width / widthOf(page.title, font(look, true, 10)));
    setText(context, font(look, true, size), LIGHT.text);
    context.fillText(page.title, 0, 20);
    setText(context, font(look, false, 11), LIGHT.text, 'right');
    context.fillText(foot, width, HEAD - 10);
    page.paint(context);
    drawLegend(context, board, look, height - FOOT / 2 + 3);
}

/**
 * Draws the axis and the rows of a chart.
 * @param {CanvasRenderingContext2D} context @param {Board} board @param {Page} page @param {number} width
 * @param {number} line the height of a row
 */
function drawChart(context, board, page, width, line) {
    const { perPixel, look } = scaleOf(page.from, page.to, width);
    const part = { left: Math.round(page.from / perPixel), width: width - NAMES, perPixel };
    drawAxis(context, part, NAMES, HEAD, AXIS, look);
    for (const [index, row] of page.rows.entries()) {
        const y = HEAD + AXIS + index * line;
        const isLane = 'legs' in row;
        const head = isLane ? { title: row.title, type: '', rotation: '', hours: '', worst: null, isTitle: true } : board.layout.headOf(row, page.from, page.to);
        drawHead(context, head, 0, y, NAMES, line, look);
        context.save();
        context.translate(NAMES, 0);
        clip(context, 0, y, part.width, line);
        drawGround(context, part, y, line, look);
        const content = isLane ? { legs: row.legs, after: () => [], isPool: true }
            : board.layout.contentOf(row, page.isFar ? [] : board.legsOf(row, page.from - DAY, page.to + DAY));
        (page.isFar ? drawDays : drawLegs)(context, part, { ...content, hidden: new Set() }, y, line, look);
        context.restore();
    }
}

/** @param {CanvasRenderingContext2D} context @param {Board} board @param {import('./theme.js').Look} look @param {number} y */
function drawLegend(context, board, look, y) {
    const { colours, marks } = legendOf(board);
    const small = font(look, false, 11);
    let x = 0;
    /** @param {string} name */
    const say = name => {
        setText(context, small, LIGHT.text);
        context.fillText(name, x, y);
        x += widthOf(name, small) + 16;
    };
    for (const [colour, name] of colours) {
        drawSwatch(context, LIGHT[colour], x + 0.5, y - 5.5, 17, 11);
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

/** @param {Page} page */
const chartTitle = ({ title }) => (screen.isLocal ? `${title} · axis ${screen.zone.name}` : title);

/**
 * Distributes a chart's rows evenly over sheets. An empty chart is kept, because its title shows the selection.
 * @param {Board} board @param {Page} page
 * @returns {Printout[]}
 */
function chartPages(board, page) {
    const length = Math.max(1, Math.ceil(page.rows.length / LINES_MAX));
    const step = Math.ceil(page.rows.length / length);
    const line = Math.min(LINE_MAX, Math.floor((BODY.height - AXIS) / step));
    return Array.from({ length }, (_, at) => page.rows.slice(at * step, (at + 1) * step)).map(rows => ({
        title: chartTitle(page),
        load: () => board.reading.load(rows.flatMap(row => ('legs' in row ? [] : [row])), page.from, page.to),
        paint: context => drawChart(context, board, { ...page, rows }, WIDTH, line),
    }));
}

/**
 * Divides days, from the first in view, into the periods of pages.
 * @param {Board} board @param {number} count @param {number} daysAPage
 */
function periodsOf(board, count, daysAPage) {
    const start = localDay(board.span[0] + 2 * board.scale.perPixel);
    return Array.from({ length: Math.ceil(count / daysAPage) }, (_, page) => {
        const [first, length] = [start + page * daysAPage, Math.min(daysAPage, count - page * daysAPage)];
        return {
            days: Array.from({ length }, (_, at) => first + at), from: screen.zone.start(first), to: screen.zone.start(first + length),
            title: titleOf(board, daysName(first, first + length - 1)),
        };
    });
}

/** @typedef {ReturnType<typeof periodsOf>[0]} Period */

/** @param {Board} board */
const daysOnScreen = ({ span: [from, to] }) => Math.max(1, Math.round((to - from) / DAY));

/**
 * Returns the timetable of the rows on the screen. Its title notes if there are other rows.
 * @param {Board} board @param {Period} period
 * @returns {Printout[]}
 */
function timetableInView(board, { days, from, to, title }) {
    const { layout, sheet } = board;
    const lines = linesInView(board);
    const hasWholePool = sheet.lanes === layout.pool.lanes.length && board.reading.readsOpen(from - DAY, to + DAY);
    const sources = [...lines, null].map(line => ({ line, legs: line || hasWholePool ? board.legsOf(line, from - DAY, to + DAY) : layout.visiblePool }));
    const isComplete = hasWholePool && board.rows.flying(from, to).every(it => lines.includes(it));
    return paintersOf(byAircraft(board, sources, days), BODY).map(paint => ({ title: isComplete ? title : `${title} · only the rows in view`, paint }));
}

/**
 * Loads the legs of all rows, and returns their timetable.
 * @param {Board} board @param {Period} period @param {string} station an empty string for a timetable by aircraft
 * @returns {Promise<Printout[]>}
 */
async function wholeTimetable(board, { days, title, ...period }, station) {
    // A station's local day can start before that of the axis, or end after it.
    const [from, to] = [period.from - DAY, period.to + DAY];
    if (!board.reading.fitsOpen(from, to)) throw new Error('There are too many unassigned legs to print. Filter them first.');
    const lines = [...board.rows.flying(from, to), null];
    const sources = [];
    for (let at = 0; at < lines.length; at += BATCH) {
        const batch = lines.slice(at, at + BATCH);
        await board.reading.load(batch.flatMap(it => it ?? []), from, to);
        sources.push(...batch.map(line => ({ line, legs: board.legsOf(line, from, to).filter(it => !station || it.from === station || it.to === station) })));
    }
    const timetable = station ? await byStation(board, sources, days, station) : byAircraft(board, sources, days);
    if (!timetable.rows.some(row => row.cells.some(it => it.length))) return [];
    return paintersOf(timetable, BODY).map(paint => ({ title: station ? `${station} · ${title}` : title, paint }));
}

/** @param {Board} board @param {Period} period @param {Options} options */
async function pagesOf(board, period, { layout, station, isAll }) {
    if (layout === 'station') return wholeTimetable(board, period, station);
    if (layout === 'aircraft' && isAll) return wholeTimetable(board, period, '');
    const { from, to, title } = period;
    await board.reading.load(linesInView(board), from - DAY, to + DAY);
    if (layout === 'aircraft') return timetableInView(board, period);
    const lanes = lanesIn(board, from, to, WIDTH);
    const rows = isAll ? [...board.rows.flying(from, to), ...lanes] : [...linesInView(board), ...lanes.slice(0, board.sheet.lanes)];
    return chartPages(board, { rows, from, to, title });
}

/** @param {Board} board @param {string} days */
function titleOf(board, days) {
    const { asOf } = board.remote;
    return [days, ...SCENARIO ? [`Scenario ${SCENARIO}`] : [], ...asOf ? [`Plan as of ${timestampName(new Date(asOf))}`] : [], ...board.filter.map(nameOf), screen.isLocal ? 'local times' : screen.zone.name].join(' · ');
}

/** @param {Board} board @param {number} number @param {number} count */
const footOf = (board, number, count) => `Rotabase · ${board.me?.user ?? ''} · ${timestampName(new Date())} · Page ${number} of ${count}`;

/** @param {Board} board @param {Printout} page @param {number} index @param {number} count */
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
        const days = daysOnScreen(board);
        const pages = board.isFar || days <= CHART_DAYS_MAX ? chartPages(board, screenPage(board))
            : periodsOf(board, days, TIMETABLE_DAYS_MAX).flatMap(period => timetableInView(board, period));
        offer(pages.map((page, index) => render(board, page, index, pages.length)));
    });
}

/** @param {Board} board @param {Options} options */
async function print(board, options) {
    /** @type {Printout[]} */
    const pages = [];
    board.say('Preparing the pages…');
    const daysAPage = { chart: options.daysAPage, station: STATION_DAYS_MAX }[options.layout] ?? TIMETABLE_DAYS_MAX;
    const periods = periodsOf(board, options.days, daysAPage);
    // A filter selects rows by their legs around the view, and the printed days can extend beyond it.
    if (board.filter.length) await board.reading.lines(false, periods.at(-1)?.to);
    for (const period of periods) {
        if (pages.length <= PAGES_MAX) pages.push(...await pagesOf(board, period, options));
    }
    if (!pages.length || pages.length > PAGES_MAX) {
        board.moved();
        if (!pages.length) return board.say(`No legs to print${options.layout === 'station' ? ` at ${options.station}` : ''} on these days.`);
        return board.say(`This exceeds the limit of ${PAGES_MAX} pages. Filter the rows or choose fewer days.`);
    }
    const drawn = [];
    for (const [index, page] of pages.entries()) {
        await page.load?.();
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
    const days = Math.min(daysOnScreen(board), DAYS_MAX);
    const airport = board.filter.find(it => it.kind === 'airport')?.value ?? '';
    const options = { layout: days <= CHART_DAYS_MAX ? 'chart' : 'aircraft', daysAPage: days <= 3 ? days : 7, isAll: board.lines.length <= LINES_MAX * 4 };
    const count = make('input', { type: 'number', min: '1', max: String(DAYS_MAX), value: String(days), required: '' });
    const code = make('input', { name: 'station', value: airport, size: '6', pattern: '[A-Za-z0-9]{3}', title: 'Airport code, such as FRA', required: '' });
    const station = make('label', {}, 'Station', code);
    const perPage = choice('Days per page', ['1', '2', '3', '7', '14'].map(it => [it, it]), String(options.daysAPage), it => (options.daysAPage = Number(it)));
    const rows = choice('Rows', [['all', 'All'], ['view', 'In view']], options.isAll ? 'all' : 'view', it => (options.isAll = it === 'all'));
    /** @param {string} layout */
    const choose = layout => {
        options.layout = layout;
        station.hidden = code.disabled = layout !== 'station';
        rows.hidden = layout === 'station';
        perPage.hidden = layout !== 'chart';
    };
    choose(options.layout);
    const dialog = make('dialog', { class: 'printing', 'aria-label': 'Print' });
    const form = make('form', { method: 'dialog' }, make('h2', {}, 'Print'),
        choice('Layout', [['aircraft', 'Timetable by aircraft'], ['station', 'Timetable of a station'], ['chart', 'Chart']], options.layout, choose),
        station, make('label', {}, 'Days to print, from the first in view', count), perPage, rows,
        make('div', { class: 'row' }, button('Close', () => dialog.close()), make('button', { type: 'submit', class: 'main' }, 'Print')));
    form.addEventListener('submit', () => print(board, { ...options, days: Number(count.value), station: code.value.toUpperCase() }).catch(error => board.fail(error)));
    dialog.append(form);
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
    drawPage(context, board, { title: chartTitle(page), paint: () => drawChart(context, board, page, width, LINE) }, footOf(board, 1, 1), width, height);
    canvas.toBlob(blob => blob && download(blob, 'board.png'));
}
