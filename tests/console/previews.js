// Tests of the preview of a change: its drawing on the board, its tables and its summary.

import { make } from '../board/page.js';
import { SvgContext } from '../board/svg.js';
import { DAY, HOUR } from '../board/time.js';
import { table } from '../plan/dialogs/preview.js';
import { PreviewLayer } from '../plan/preview-layer.js';
import { seasonFacts } from '../plan/season-facts.js';
import { same } from './server.js';

const leg = (number, hour, from, to) => ({
    id: String(number),
    number,
    row: 'N1',
    rotation: 'week',
    departure: hour * HOUR,
    arrival: (hour + 2) * HOUR,
    carrier: 'RB',
    suffix: '',
    service: 'P',
    type: '',
    day: 0,
    from,
    to,
});

/** Draws the first day of one aircraft with a preview of changes, and returns the SVG element. */
function draw(stored, changes) {
    const svg = new SvgContext(2400, 60);
    const line = { id: 'N1', registration: 'N1', type: null, rotations: [], periods: [] };
    const painters = [];
    const layer = new PreviewLayer({
        span: [0, DAY],
        lines: [line],
        lineHeight: 60,
        headWidth: 0,
        scale: { left: 0, perPixel: HOUR / 100, hour: 100 },
        sheet: { headWidth: 0, axisHeight: 0, planWidth: 2400, planHeight: 60, poolHeight: 0 },
        schedule: { rules: new Map(), airports: new Map() },
        airplanes: new Map(),
        layout: { place: it => (it.departure < DAY ? { x: 600, y: 0, width: 200, height: 40 } : null) },
        y: () => 0,
        legsOf: (_, from, to) => stored.filter(it => it.departure < to && it.arrival > from),
        layer: paint => painters.push(paint),
    });

    layer.legs = changes;
    for (const paint of painters) paint(svg.context);
    return svg.element;
}

const cancelled = before => ({ before, after: null });

function distantLegIsNotJoinedWithoutItsChanges() {
    const hasMismatch = hour => {
        const legs = [leg(1, 6, 'BZO', 'BGY'), leg(2, 80, 'BGY', 'HAJ'), leg(3, hour, 'HAJ', 'BZO')];
        const ferry = { before: null, after: leg(4, 120, 'BGY', 'HAJ') };
        return draw(legs, [cancelled(legs[1]), ferry]).textContent.includes('HAJ');
    };
    same([hasMismatch(90), hasMismatch(130)], [true, false], 'the next leg before and after the ferry flight');
}

function onlyACancelledLegIsStruckThrough() {
    const ferry = leg(1, 6, 'BZO', 'BGY');
    const paths = change => draw([ferry], [change]).querySelectorAll('path').length;
    same(paths(cancelled(ferry)) - paths({ before: ferry, after: { ...ferry, row: 'N2' } }), 1, 'strikes');
}

async function tableSaysThatItHasMoreRows() {
    const box = table('Legs', ['Flight'], Array(30).fill(['RB1']));
    Object.assign(box.style, { maxHeight: '5rem', overflow: 'auto' });
    const dialog = document.body.appendChild(make('dialog', { class: 'planning', open: '' }, box));
    const hasMore = async () => {
        await new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)));
        return box.classList.contains('has-more');
    };

    same(await hasMore(), true, 'at the top');
    box.scrollTop = box.scrollHeight;
    same(await hasMore(), false, 'at the end');
    dialog.remove();
}

function missedCheckIsOneWarning() {
    const none = { count: 0 };
    const warnings = (remaining_violations, later) => {
        const outcome = {
            kind: 'season',
            left: 0,
            ferry_minutes: 0,
            remaining_violations,
            missed_checks: { count: 1 },
            missed_periods: { count: later },
            opened: none,
            grounded_legs: none,
            added_ferries: none,
            deleted_ferries: none,
            unregistered_airports: none,
        };
        const counts = { legs: { total: 1 }, rotations: {}, violations: { new: { maintenance: 1 }, resolved: {} } };
        const facts = seasonFacts({ counts, departed: {}, hand_built: none }, { notices: [{ outcome }] });
        return facts.filter(it => it.is_loss).map(it => it.text);
    };

    same(warnings(1, 0), ['1 check is missed']);
    same(warnings(2, 1), ['1 check is missed', '1 new violation', '1 other violation remains in the period']);
}

export async function run() {
    distantLegIsNotJoinedWithoutItsChanges();
    onlyACancelledLegIsStruckThrough();
    await tableSaysThatItHasMoreRows();
    missedCheckIsOneWarning();
}
