// The printed timetable: a column for each day, and a line of text for each leg. The bars of a week are too narrow for
// stations and times, so paper lists the legs, either by aircraft or as the turns at one station.

import { coloursOf, fillBox, flightOf, font, outline, setText, widthOf } from './bar.js';
import { shortened } from './heads.js';
import { offsetsOf } from './labels.js';
import { drawMark, hasWarning, isSurface, worst } from './marks.js';
import { LIGHT, look } from './theme.js';
import { clock, dayName, dayOf, weekday, zoneAt } from './time.js';
import { readTurns } from './turns.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {import('./lines.js').Line} Line */
/** @typedef {{ line: Line|null, legs: Leg[] }} Source The legs of a line, or those without a rotation. */
/**
 * A line of text. The fields of all entries are aligned in columns.
 * @typedef {{ day: number, time: number, fields: string[], colours: import('./theme.js').Colours, mark: string|null }} Entry
 */
/** @typedef {{ title: string, note: string, cells: Entry[][] }} Row A cell for each day. */
/** @typedef {{ name: string, isStrong?: boolean, scale?: number }} Column */
/** @typedef {{ days: number[], columns: Column[], rows: Row[] }} Timetable */
/** @typedef {{ top: number, width: number, height: number }} Area */

/** The width of the row titles, the height of the column titles, and the largest font, in the units of a page. */
const TITLES = 124;
const HEADER = 46;
const FONT_MAX = 22;

/** Distances as multiples of the font size: between lines, before the first field, and after each field. */
const PITCH = 1.2;
const INDENT = 1;
const GAP = 0.4;

/** The largest font of the column headings, and their largest size relative to the entries. */
const HEADING_MAX = 11;
const HEADING_SCALE = 0.7;

/** The space around the entries of a row, in lines. */
const PADDING = 0.5;

const onPaper = () => ({ ...look, theme: LIGHT, em: 1 });

/**
 * Returns the colours of a leg and its worst violation or warning. Both legs of a turn have its mark, because a sheet
 * may list only one of them.
 * @param {Board} board @param {Line|null} line @param {Leg} leg
 */
function styleOf(board, line, leg) {
    const kinds = new Set([
        ...[...board.store.before(leg), ...board.store.after(leg)].map(it => it.kind),
        ...(leg.isShared ? ['designator'] : []),
    ]);
    return { colours: coloursOf(leg, onPaper()), mark: worst(kinds) ?? (hasWarning(leg, line?.type) ? 'type' : null) };
}

/**
 * @param {string} title @param {string} note @param {number[]} days @param {Entry[]} entries
 * @returns {Row}
 */
const rowOf = (title, note, days, entries) => ({
    title,
    note,
    cells: days.map(day => entries.filter(it => it.day === day).sort((a, b) => a.time - b.time)),
});

/**
 * Returns the parts of an aircraft's maintenance periods on a day. A period without an airport uses the zone of the axis.
 * @param {Line} line @param {number} day
 * @returns {Entry[]}
 */
function maintenanceOn(line, day) {
    return line.periods.flatMap(({ start, end, airport }) => {
        const zone = (look.isLocal && zoneAt(look.airports, airport ?? '')) || look.zone;
        const [from, to] = [zone.start(day), zone.start(day + 1)];
        if (start >= to || end <= from) return [];
        const times = [Math.max(start, from), end].map(it => (it >= to ? '24:00' : clock(it, zone.offset(it))));
        return { day, time: start, fields: ['MX', airport ?? '', ...times], colours: LIGHT.maintenance, mark: null };
    });
}

/**
 * Lists the legs of each aircraft on the days of their departures.
 * @param {Board} board @param {Source[]} sources @param {number[]} days
 * @returns {Timetable}
 */
export function byAircraft(board, sources, days) {
    const carriers = [...new Set(sources.flatMap(it => it.legs.map(leg => leg.carrier)))];
    const rows = sources.flatMap(({ line, legs }) => {
        /** @param {Leg} leg */
        const entryOf = leg => {
            const [out, back] = offsetsOf(leg, look);
            const day = dayOf(leg.departure, out);
            const later = dayOf(leg.arrival, back) - day;
            const fields = [
                flightOf(leg, carriers.length > 1),
                leg.from,
                clock(leg.departure, out),
                clock(leg.arrival, back),
                leg.to,
            ];
            if (later) fields.push(`${later > 0 ? '+' : '−'}${Math.abs(later)}`);
            return { day, time: leg.departure, fields, ...styleOf(board, line, leg) };
        };
        if (!line) {
            return [
                rowOf('Unassigned', '', days, legs.filter(it => !isSurface(it)).map(entryOf)),
                rowOf('Surface', '', days, legs.filter(isSurface).map(entryOf)),
            ];
        }
        const note = line.type ?? [...new Set(legs.map(it => it.type))].join(' ');
        return [
            rowOf(line.registration ?? 'No aircraft', note, days, [
                ...legs.map(entryOf),
                ...days.flatMap(day => maintenanceOn(line, day)),
            ]),
        ];
    });
    const columns = [
        { name: carriers.length === 1 ? carriers[0] : 'Flight' },
        { name: 'From', isStrong: true },
        { name: 'STD' },
        { name: 'STA' },
        { name: 'To', isStrong: true },
        { name: '', scale: 0.7 },
    ];
    return { days, columns, rows: rows.filter(row => row.cells.some(it => it.length)) };
}

/**
 * Lists the turns of a station on the days of their arrivals. A departure has its own line unless its aircraft has
 * arrived on the same day.
 * @param {Board} board @param {Source[]} sources @param {number[]} days @param {string} station
 * @returns {Promise<Timetable>}
 */
export async function byStation(board, sources, days, station) {
    const arriving = sources.flatMap(it => it.legs).filter(leg => leg.to === station && leg.rotation !== null);
    const turns = await readTurns(board, arriving);

    const entries = sources.flatMap(({ line, legs }) => {
        /** @param {0|1} end 0 for departures, 1 for arrivals */
        const movements = end =>
            legs
                .filter(leg => (end ? leg.to : leg.from) === station)
                .map(leg => {
                    const [time, offset] = [end ? leg.arrival : leg.departure, offsetsOf(leg, look)[end]];
                    const turn = end ? turns(leg, line?.registration ?? null) : null;
                    const fields = end
                        ? [flightOf(leg), leg.from, clock(time, offset), ...(turn?.fields ?? [])]
                        : ['', '', '', '', clock(time, offset), flightOf(leg), leg.to];
                    fields.unshift(line?.registration ?? leg.type);
                    const id = turn?.next ?? leg.id;
                    return { id, day: dayOf(time, offset), time, fields, ...styleOf(board, line, leg) };
                });
        const arrivals = movements(1);
        const departures = movements(0).filter(departure => {
            const arrival = arrivals.find(it => it.id === departure.id && it.day === departure.day);
            if (arrival) arrival.mark ??= departure.mark;
            return !arrival;
        });
        return [...arrivals, ...departures];
    });
    const names = ['Aircraft', 'Arrival', 'From', 'STA', 'Ground', 'STD', 'Departure', 'To'];
    const columns = names.map(name => ({ name, isStrong: name === 'STA' || name === 'STD' }));
    return { days, columns, rows: [rowOf(station, 'NS: night stop', days, entries)] };
}

/**
 * Returns the height of a row in lines. Its title and note take two.
 * @param {Row} row
 */
const linesOf = row => Math.max(2, ...row.cells.map(it => it.length)) + PADDING;

/**
 * Distributes rows over pages of `capacity` lines. Only a row that is longer than a page is divided.
 * @param {Row[]} rows @param {number} capacity
 */
export function paginate(rows, capacity) {
    const parts = rows.flatMap(row => {
        const entries = Math.max(1, ...row.cells.map(it => it.length));
        const count = Math.ceil(entries / Math.floor(capacity - PADDING));
        const step = Math.ceil(entries / count);
        return Array.from({ length: count }, (_, at) => ({
            ...row,
            cells: row.cells.map(it => it.slice(at * step, (at + 1) * step)),
        }));
    });
    /** @param {number} limit */
    const pack = limit => {
        /** @type {Row[][]} */
        const pages = [[]];
        let used = 0;
        for (const row of parts) {
            if (used && used + linesOf(row) > limit) {
                pages.push([]);
                used = 0;
            }
            pages.at(-1)?.push(row);
            used += linesOf(row);
        }
        return pages;
    };
    // Lower the limit as far as it adds no page, so that the last page is about as full as the others.
    const count = pack(capacity).length;
    let limit = capacity;
    while (limit > 1 && pack(limit - 1).length === count) limit -= 1;
    return pack(limit);
}

/**
 * Returns the largest font size at which all entries fit into a day, with the font and position of each column.
 * @param {Timetable} timetable @param {number} dayWidth
 */
function typeset({ columns, rows }, dayWidth) {
    const entries = rows.flatMap(row => row.cells.flat());
    /** @type {(column: Column, size: number) => string} */
    const fontOf = ({ isStrong, scale = 1 }, size) => font(onPaper(), isStrong, size * scale);
    let end = INDENT;
    const starts = columns.map((column, at) => {
        const [start, largest] = [end, fontOf(column, FONT_MAX)];
        const width = entries.reduce(
            (most, it) => Math.max(most, widthOf(it.fields[at] ?? '', largest)),
            widthOf(column.name, largest) * HEADING_SCALE,
        );
        if (width) end += width / FONT_MAX + GAP;
        return start;
    });
    const size = Math.min(FONT_MAX, dayWidth / end);
    return {
        size,
        dayWidth,
        columns: columns.map((it, at) => ({ name: it.name, font: fontOf(it, size), x: starts[at] * size })),
    };
}

/**
 * @param {CanvasRenderingContext2D} context @param {string} text @param {string} ofFont @param {number} x @param {number} y
 * @param {string} [colour]
 */
function write(context, text, ofFont, x, y, colour = LIGHT.text) {
    setText(context, ofFont, colour);
    if (text) context.fillText(text, x, y);
}

/**
 * Draws rows, stretched to fill an area.
 * @param {CanvasRenderingContext2D} context @param {number[]} days @param {Row[]} rows
 * @param {ReturnType<typeof typeset>} type @param {Area} area
 */
function drawRows(context, days, rows, type, { top, width, height }) {
    const { size, dayWidth, columns } = type;
    const paper = onPaper();
    const heading = font(paper, false, Math.min(HEADING_MAX, size * HEADING_SCALE));
    for (const [at, day] of days.entries()) {
        const x = TITLES + at * dayWidth;
        if (weekday(day) > 4) fillBox(context, LIGHT.weekend, x, top, dayWidth, height);
        fillBox(context, LIGHT.quiet, x, top, 1, height);
        write(context, dayName(day), font(paper, true, 18), x + INDENT * size, top + 14);
        for (const column of columns) write(context, column.name, heading, x + column.x, top + 36, LIGHT.quiet);
    }
    const line = (height - HEADER) / rows.reduce((sum, it) => sum + linesOf(it), 0);
    const pitch = Math.min(line, 2 * PITCH * size);
    let y = top + HEADER;
    for (const row of rows) {
        const first = y + (pitch * (1 + PADDING)) / 2;
        fillBox(context, LIGHT.quiet, 0, y, width, 1);
        write(context, row.title, font(paper, true, 17), 0, first);
        const plain = font(paper, false, 14);
        write(context, shortened(row.note, plain, TITLES - 4), plain, 0, first + 18, LIGHT.quiet);
        for (const [at, cell] of row.cells.entries()) {
            for (const [index, { fields, colours, mark }] of cell.entries()) {
                const [x, middle] = [TITLES + at * dayWidth, first + index * pitch];
                if (mark) drawMark(context, mark, x + size / 2 + 1, middle, size * 0.6, paper);
                else drawSwatch(context, colours, x + size * 0.35, middle - size * 0.4, size * 0.4, size * 0.8);
                for (const [field, column] of columns.entries())
                    write(context, fields[field] ?? '', column.font, x + column.x, middle);
            }
        }
        y += linesOf(row) * line;
    }
    fillBox(context, LIGHT.quiet, 0, top + height, width, 1);
}

/**
 * Draws a sample of a bar's colours.
 * @param {CanvasRenderingContext2D} context @param {import('./theme.js').Colours} colours
 * @param {[number, number, number, number]} box
 */
export function drawSwatch(context, { fill, edge, isDashed }, ...box) {
    fillBox(context, fill, ...box);
    outline(context, edge, ...box, isDashed);
}

/**
 * Returns a function for each page of a timetable that draws it into an area.
 * @param {Timetable} timetable @param {Area} area
 * @returns {((context: CanvasRenderingContext2D) => void)[]}
 */
export function paintersOf(timetable, area) {
    const type = typeset(timetable, (area.width - TITLES) / timetable.days.length);
    return paginate(timetable.rows, (area.height - HEADER) / (type.size * PITCH)).map(
        rows => context => drawRows(context, timetable.days, rows, type, area),
    );
}
