// Tests of the board's markers and labels, of dates in Find, and of the tables of "Plan season".

import { widthOf } from '../board/bar.js';
import { drawLegs } from '../board/draw.js';
import { readDay } from '../board/find.js';
import { Findings } from '../board/findings.js';
import { BoardLayout } from '../board/layout.js';
import { tracksOn } from '../board/lines.js';
import { SvgContext } from '../board/svg.js';
import { LIGHT, look } from '../board/theme.js';
import { DAY, HOUR, daysName, isoDay } from '../board/time.js';
import { paginate, paintersOf } from '../board/timetable.js';
import { brokenLinksOf, hoursOf } from '../plan/dialogs/season-preview.js';
import { same } from './server.js';

const day = date => Date.parse(date) / 86400e3;

const leg = (number, rotation, hour, from = 'BZO', to = 'BZO') => ({
    id: String(number),
    number,
    rotation,
    departure: hour * HOUR,
    arrival: (hour + 1.5) * HOUR,
    carrier: 'BQ',
    suffix: '',
    service: 'J',
    type: '',
    day: 0,
    from,
    to,
});

/** Returns the line of one aircraft that flies the legs. */
function lineOf(legs) {
    const rotations = [...new Set(legs.map(it => it.rotation))].map(id => {
        const own = legs.filter(it => it.rotation === id);
        return { id, name: id, first: own[0].departure, last: own.at(-1).arrival };
    });
    return { id: 'I-BQA1', registration: 'I-BQA1', type: null, rotations };
}

/** Draws legs of a line with `hour` pixels per hour, and returns the SVG element. */
function draw(line, legs, hour, after = () => [], height = 32) {
    const svg = new SvgContext(4000, height);
    const content = { legs, ...tracksOn(line, legs), after, hidden: new Set() };
    const style = { ...look, theme: LIGHT, em: 1, hour };
    drawLegs(svg.context, { left: 0, width: 4000, perPixel: HOUR / hour }, content, 0, height, style);
    return svg.element;
}

const textsOf = element => [...element.querySelectorAll('text')].map(it => it.textContent);

function overlapIsMarkedOnEveryDay() {
    const legs = [
        leg(1, 'a', 6),
        leg(2, 'b', 30),
        leg(3, 'a', 54),
        leg(4, 'b', 55),
        leg(5, 'a', 60),
        leg(6, 'b', 78),
        leg(7, 'a', 102),
    ];
    const line = lineOf(legs);
    const findings = new Findings();
    for (const method of ['kinds', 'kindsOn']) {
        const marked = [0, 1, 2, 3, 4].filter(it => findings[method](line, it * DAY, (it + 1) * DAY).has('airplane'));
        same(marked, [1, 2, 3], method);
    }
    const thirdDay = draw(line, legs.slice(2, 5), 30);
    const count = attribute => thirdDay.querySelectorAll(`rect[${attribute}="${LIGHT.marks.airplane}"]`).length;
    same([count('stroke'), count('fill')], [3, 2], 'outlines and markers');
    const consecutive = lineOf([leg(1, 'a', 6), leg(2, 'b', 7.5)]);
    same(findings.kinds(consecutive, 0, DAY).size, 0, 'consecutive rotations');
}

function weekShowsStations() {
    const legs = [leg(1956, 'a', 6), leg(2382, 'a', 25.5, 'CAG')];
    const after = it => (it === legs[0] ? [{ kind: 'continuity', detail: 'BZO CAG' }] : []);
    const words = height => textsOf(draw(lineOf(legs), legs, 6.5, after, height)).filter(it => !/^\d+$/.test(it));
    same(words(32), ['BZO ≠ CAG', 'BZO', 'BZO']);
    same(words(20), ['BZO', 'CAG'], 'dense rows');
    const pair = [leg(1950, 'a', 6, 'BZO', 'OLB'), leg(1951, 'a', 8.5, 'OLB')];
    same(textsOf(draw(lineOf(pair), pair, 6.5)), ['OLB', 'BZO'], 'only destinations in a week');
    same(textsOf(draw(lineOf(pair), pair, 18)), ['OLB', '1950', 'BZO', '1951'], 'numbers below wider bars');
}

function tileIncludesTheDistantLegOfAMismatch() {
    const legs = [leg(1, 'a', 6), leg(2, 'a', 80, 'CAG')];
    const layout = new BoardLayout({
        rows: { rows: [{ line: lineOf(legs) }] },
        reading: {},
        legsOf: (_, from, to) => legs.filter(it => it.arrival > from && it.departure < to),
        leg: id => legs.find(it => it.id === id),
        store: { after: () => [{ kind: 'continuity', other: '2' }] },
    });
    same(layout.content(0, { left: 0, width: 24, perPixel: HOUR }, false).legs, legs);
}

function printedPagesAreEvenlyFull() {
    const row = length => ({ title: '', note: '', cells: [Array.from({ length })] });
    const pages = lengths => paginate(lengths.map(row), 20).map(rows => rows.map(it => it.cells[0].length));
    same(pages([6, 6, 6, 6]), [
        [6, 6],
        [6, 6],
    ]);
    same(pages([3, 41]), [[3, 14], [14], [13]], 'a row longer than a page');
    same(pages([]), [[]]);
}

function dateWithoutYearPrefersTheSchedule() {
    for (const [text, view, first, last, expected] of [
        ['6jun', '2025-12-02', '2025-12-02', '2026-10-24', '2026-06-06'],
        ['3.12.', '2026-10-20', '2025-12-02', '2026-10-24', '2025-12-03'],
        ['6jun', '2031-01-01', '2025-12-02', '2026-10-24', '2026-06-06'],
        ['6jun', '2027-03-01', '2025-12-02', '2027-10-24', '2027-06-06'],
        ['26oct', '2025-12-02', '2025-12-02', '2026-10-24', '2026-10-26'],
        ['29feb', '2027-03-01', '2027-01-01', '2028-10-24', '2028-02-29'],
        ['6jun25', '2025-12-02', '2025-12-02', '2026-10-24', '2025-06-06'],
    ])
        same(isoDay(readDay(text, day(view), [day(first), day(last)])), expected, `${text} from ${view}`);
}

function periodsAndLinksAreExact() {
    same(daysName(day('2025-12-02'), day('2026-08-31')), 'Tue 2 Dec 2025 – Mon 31 Aug 2026');
    same(daysName(day('2026-01-10'), day('2026-10-24')), 'Sat 10 Jan – Sat 24 Oct 2026');
    const reason = 'the next leg departs before the arrival';
    const items = [
        {
            flight: 'X120',
            next_flight: 'X120',
            airport: 'FRA',
            days: 12,
            first_day: '2005-10-03',
            last_day: '2005-10-28',
            reason,
        },
        {
            flight: 'X130',
            next_flight: 'X131',
            airport: 'MUC',
            days: 1,
            first_day: '2005-10-29',
            last_day: '2005-10-29',
            reason,
        },
    ];
    const [, table, rest] = brokenLinksOf({ broken_links: { count: 20, series: { items, count: 3 } } });
    same(rest.textContent, 'and 7 more links');
    same(
        [...table.querySelectorAll('th, td')].map(it => it.textContent),
        [
            'Reason',
            'Links',
            'Series',
            'The next leg departs before the arrival',
            '13',
            'X120 to X120 at FRA, Mon 3 Oct – Fri 28 Oct 2005 (12 links)\nX130 to X131 at MUC, Sat 29 Oct 2005',
        ],
    );
}

function hoursShowTheRangeAndTheOutliersOfEachType() {
    const airplanes = [100, 0, 110, 95, 160, 300].map((hours, at) => ({
        registration: `N${at}`,
        aircraft_type: at < 5 ? '320' : '359',
        legs: hours,
        block_minutes: hours * 60,
    }));
    const [, table] = hoursOf({ airplanes });
    same(
        [...table.querySelectorAll('td')].map(it => it.textContent),
        ['320', '5', '0:00 – 160:00', 'N1 no legs\nN4 160:00', '359', '1', '300:00', 'None'],
    );
}

/** Checks that each heading of a station's sheet ends before the next begins, with one to seven days on a page. */
function checkHeadings() {
    const names = ['Aircraft', 'Arrival', 'From', 'STA', 'Ground', 'STD', 'Departure', 'To'];
    const fields = ['D-RBAA', 'RB1', 'FRA', '08:00', '0:45', '08:45', 'RB2', 'MUC'];
    for (const count of [1, 3, 7]) {
        const days = Array.from({ length: count }, (_, at) => at);
        const cells = days.map(() => [{ fields, colours: LIGHT.passenger, mark: null }]);
        const timetable = { days, columns: names.map(name => ({ name })), rows: [{ title: 'FRA', note: '', cells }] };
        const context = new SvgContext(1600, 1000);
        let end = 0;
        context.fillText = (text, x) => {
            if (!names.includes(text)) return;
            same(x >= end, true, `${text} with ${count} days`);
            end = x + widthOf(text, context.font);
        };
        paintersOf(timetable, { top: 0, width: 1600, height: 1000 })[0](context);
        same(end > 0, true, 'the headings are drawn');
    }
}

export function run() {
    checkHeadings();
    overlapIsMarkedOnEveryDay();
    weekShowsStations();
    tileIncludesTheDistantLegOfAMismatch();
    printedPagesAreEvenlyFull();
    dateWithoutYearPrefersTheSchedule();
    periodsAndLinksAreExact();
    hoursShowTheRangeAndTheOutliersOfEachType();
}
