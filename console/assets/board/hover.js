// The tooltip for legs, row headers and, in season views, days. It appears below or above the line so that it does not
// cover adjacent legs.

import { averagedDays } from './block-hours.js';
import { localDay } from './go.js';
import { KINDS } from './marks.js';
import { make } from './page.js';
import { periodTimes, periodTitle, periodsIn } from './periods.js';
import { look } from './theme.js';
import { dayName, daysName, duration, MINUTE } from './time.js';
import { problemsOf, timeOf, titleOf } from './words.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */

/** The hover delay before the tooltip appears, in milliseconds. */
const RESTS_FOR = 300;

/** The maximum number of rotations listed in a row header's tooltip. */
const NAMED_MAX = 6;

/** @param {Board} board */
export function attachHover(board) {
    const card = make('div', { class: 'hover', hidden: '', 'aria-hidden': 'true' });
    board.surface.append(card);
    /** @type {string|null} */
    let over = null;
    let timer = 0;
    const hide = () => {
        clearTimeout(timer);
        card.hidden = true;
        over = null;
    };
    board.surface.addEventListener('pointermove', event => {
        if (event.buttons || event.pointerType === 'touch' || event.target instanceof HTMLElement && event.target.closest('.scrollbar')) {
            return hide();
        }
        const { leg, line, time, x, y } = board.hit(event);
        const cell = board.isFar && line && x >= board.headWidth ? { line, day: localDay(time) } : null;
        board.surface.style.cursor = y < board.sheet.axisHeight ? 'ew-resize' : cell ? 'zoom-in' : '';
        const head = line && x < board.headWidth ? line : null;
        const period = line && !leg && !head ? periodsIn(line, time, time).at(-1) : undefined;
        const what = leg ? leg.id : period ? period.id : cell ? `${cell.line.id} ${cell.day}` : head ? head.id : null;
        if (what === over) return;
        hide();
        over = what;
        if (leg) timer = setTimeout(() => show(board, card, leg), RESTS_FOR);
        else if (period) timer = setTimeout(() => put(board, card, x, board.y(line) ?? y, [periodTitle(period), periodTimes(period)]), RESTS_FOR);
        else if (cell) timer = setTimeout(() => showDay(board, card, cell.line, cell.day), RESTS_FOR);
        else if (head) timer = setTimeout(() => showHead(board, card, head), RESTS_FOR);
    });
    for (const name of ['pointerleave', 'pointerdown', 'wheel']) board.surface.addEventListener(name, hide, { passive: true });
    board.addEventListener('view', () => card.hidden || hide());
}

/** @param {Board} board @param {HTMLElement} card @param {Leg} leg */
function show(board, card, leg) {
    const place = board.layout.place(leg);
    if (!place) return;
    const { departure, arrival, departureOffset, arrivalOffset } = leg;
    const lines = [
        `${timeOf(leg, departure)} – ${timeOf(leg, arrival)} UTC · ${duration((arrival - departure) / MINUTE)}${leg.type ? ` · ${leg.type}` : ''}`,
        `${timeOf(leg, departure, departureOffset)} – ${timeOf(leg, arrival, arrivalOffset)} local`,
    ];
    put(board, card, place.x, place.y, [titleOf(leg), ...lines, ...problemsOf(board, leg).map(it => `${it.sign} ${it.text}`)]);
}

/** @param {Board} board @param {HTMLElement} card @param {Line} line @param {number} day */
function showDay(board, card, line, day) {
    const top = board.y(line);
    if (top === null) return;
    const minutes = board.reading.days.minutes(line.rotations, day);
    const name = line.registration ?? line.rotations[0]?.name ?? 'No aircraft';
    put(board, card, board.x(look.zone.start(day)), top, [`${name} · ${dayName(day, true)}`, minutes ? `Block time ${duration(minutes)}` : 'No legs',
        ...titlesOf(board.findings.kindsOn(line, look.zone.start(day), look.zone.start(day + 1)))]);
}

/** @param {Board} board @param {HTMLElement} card @param {Line} line */
function showHead(board, card, line) {
    const top = board.y(line);
    if (top === null) return;
    const [from, to] = board.layout.averaged;
    const { title, type, hours } = board.layout.headOf(line, from, to);
    const flown = line.rotations.filter(it => it.first !== null && it.last !== null && it.first < to && it.last > from);
    const names = flown.slice(0, NAMED_MAX).map(it => it.name ?? 'Unnamed');
    if (flown.length > NAMED_MAX) names.push(`and ${flown.length - NAMED_MAX} more`);
    const { first, last } = averagedDays(board, from, to);
    const average = `${hours || '0:00'} block hours per day, ${daysName(first, last)} (UTC)`;
    put(board, card, board.headWidth + 4, top - board.lineHeight, [[title, type].filter(Boolean).join(' · '), ...names, ...last < first ? [] : [average],
        ...titlesOf(board.findings.kinds(line, from, to))]);
}

/**
 * Returns the symbol and description of each kind of violation.
 * @param {Set<string>} kinds
 */
const titlesOf = kinds => [...kinds].map(it => `${KINDS[it].sign} ${KINDS[it].title}`);

/** @param {Board} board @param {HTMLElement} card @param {number} x @param {number} top @param {string[]} texts */
function put(board, card, x, top, [title = '', ...texts]) {
    card.replaceChildren(make('b', {}, title), ...texts.map(it => make('span', {}, it)));
    card.hidden = false;
    const { width, height } = board.sheet;
    const [wide, high] = [card.offsetWidth, card.offsetHeight];
    const below = top + board.lineHeight;
    const y = below + high < height ? below : top - high - 6;
    card.style.transform = `translate(${Math.round(Math.max(4, Math.min(x, width - wide - 14)))}px, ${Math.round(y)}px)`;
}
