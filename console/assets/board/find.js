// The search box, which finds flights, airports, aircraft, rotations, dates and ids.

import { SCENARIO } from './early.js';
import { ApiError } from './fetch.js';
import { addWord } from './filters.js';
import { goToDay, localDay } from './go.js';
import { isSurface } from './marks.js';
import { make } from './page.js';
import { DAY, dateOf, dayName, dayOf, isoDay } from './time.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {{ name: string, note: string, run: () => unknown }} Hit */

/** The delay between the last keystroke and the search, in milliseconds. */
const RESTS_FOR = 150;
const HITS_MAX = 12;
const INSUFFICIENT_PRIVILEGE = '42501';

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');

/**
 * Parses a date such as `2nov`, `2 nov 2026`, `2026-11-02`, `02.11.` or `today`. If the year is omitted, returns the
 * matching day within the schedule, or else closest to it. Among several, returns the one closest to `near`.
 * @param {string} text @param {number} near a day @param {number[]} schedule its first and last day
 * @returns {number|null}
 */
export function readDay(text, near, [first = near, last = near]) {
    const said = text.trim().toLowerCase();
    if (said === 'today') return Math.floor(Date.now() / 86400e3);
    if (said === 'tomorrow') return Math.floor(Date.now() / 86400e3) + 1;
    const iso = /^(\d{4})-(\d\d?)-(\d\d?)$/.exec(said);
    if (iso) return Date.UTC(Number(iso[1]), Number(iso[2]) - 1, Number(iso[3])) / 86400e3;
    const named = /^(\d\d?)\s*([a-z]{3})[a-z]*\s*(\d{4}|\d\d)?$/.exec(said);
    const dotted = /^(\d\d?)\.(\d\d?)\.(\d{4}|\d\d)?$/.exec(said);
    const month = named ? MONTHS.indexOf(named[2] ?? '') : dotted ? Number(dotted[2]) - 1 : -1;
    const found = named ?? dotted;
    if (!found || month < 0 || month > 11) return null;
    const date = Number(found[1]);
    if (found[3]) return Date.UTC(Number(found[3]) + (found[3].length === 2 ? 2000 : 0), month, date) / 86400e3;
    const days = [];
    // Two more years on each side always include a 29 February.
    for (let year = dateOf(first)[0] - 2; year <= dateOf(last)[0] + 2; year++) days.push(Date.UTC(year, month, date) / 86400e3);
    /** @param {number} day */
    const outside = day => Math.max(0, first - day, day - last);
    return days.filter(day => dateOf(day)[2] === date)
        .sort((a, b) => outside(a) - outside(b) || Math.abs(a - near) - Math.abs(b - near))[0] ?? null;
}

/**
 * Parses a date relative to the board's view and schedule.
 * @param {Board} board @param {string} text
 */
const dayIn = (board, text) => readDay(text, localDay(board.span[0]), board.season.map(localDay));

/** @param {Board} board */
export function attachFind(board) {
    const input = make('input', {
        type: 'search', placeholder: 'Find', title: 'Find a flight (RB145 2nov), airport, aircraft, rotation or day (/)', 'aria-label': 'Find', autocomplete: 'off',
        role: 'combobox', 'aria-expanded': 'false', 'aria-controls': 'found',
    });
    const list = make('ul', { class: 'found', id: 'found', role: 'listbox', 'aria-label': 'Matches', hidden: '' });
    /** @type {Hit[]} */
    let hits = [];
    /** The line below the matches. */
    let remark = '';
    let at = 0;
    let timer = 0;
    let asking = new AbortController();
    const show = () => {
        list.hidden = !input.value.trim() || document.activeElement !== input;
        input.setAttribute('aria-expanded', String(!list.hidden));
        list.replaceChildren(...hits.map((hit, index) => {
            const item = make('li', { role: 'option', id: `found-${index}`, 'aria-selected': String(index === at) }, make('b', {}, hit.name), ` ${hit.note}`);
            item.addEventListener('pointerdown', event => {
                event.preventDefault();
                void take(async () => hit);
            });
            return item;
        }), ...remark ? [make('li', { role: 'option', 'aria-disabled': 'true', class: 'quiet' }, remark)] : []);
        if (hits.length) input.setAttribute('aria-activedescendant', `found-${at}`);
        else input.removeAttribute('aria-activedescendant');
    };
    /**
     * Goes to a match. A shortcut that is pressed meanwhile waits, because it is meant for the leg that is found.
     * @param {() => Promise<Hit|undefined>} choose
     */
    const take = async choose => {
        /** @type {(() => void)[]} */
        const keys = board.deferredKeys = [];
        board.surface.focus();
        try {
            const hit = await choose();
            if (!hit) {
                input.focus();
                return show();
            }
            await hit.run();
        } finally {
            if (board.deferredKeys === keys) board.deferredKeys = null;
        }
        keys[0]?.();
    };
    const read = async () => {
        asking.abort();
        asking = new AbortController();
        const { signal } = asking;
        at = 0;
        hits = known(board, input.value.trim());
        const more = await flights(board, input.value.trim(), signal).catch(() => null);
        if (signal.aborted) return;
        hits = [...more ?? [], ...hits].slice(0, HITS_MAX);
        remark = hits.length ? '' : 'No matches.';
        if (!more) remark = 'The search for flights failed. Try again.';
        show();
    };
    input.addEventListener('input', () => {
        at = 0;
        clearTimeout(timer);
        timer = setTimeout(read, RESTS_FOR);
    });
    input.addEventListener('keydown', event => {
        if (event.key === 'Enter') {
            clearTimeout(timer);
            void take(async () => {
                // Searching again would discard the match that the arrow keys have chosen.
                if (!event.isComposing && at === 0) await read();
                return hits[at];
            });
        } else if (event.key === 'Escape') {
            input.value = '';
            board.surface.focus();
        } else if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
            at = Math.max(0, Math.min(hits.length - 1, at + (event.key === 'ArrowDown' ? 1 : -1)));
            show();
        } else return;
        event.preventDefault();
    });
    input.addEventListener('focus', () => input.select());
    input.addEventListener('blur', () => {
        list.hidden = true;
        input.setAttribute('aria-expanded', 'false');
        input.removeAttribute('aria-activedescendant');
    });
    board.key('/', 'find', () => input.focus());
    return make('span', { class: 'find' }, input, list);
}

/**
 * Returns the matches that need no request: dates, airports, aircraft and rotations.
 * @param {Board} board @param {string} text
 * @returns {Hit[]}
 */
function known(board, text) {
    if (!text) return [];
    const wanted = text.toUpperCase();
    /** @type {Hit[]} */
    const hits = [];
    const day = dayIn(board, text);
    if (day !== null) hits.push({ name: dayName(day, true), note: 'day', run: () => goToDay(board, day) });
    if (board.airports.has(wanted)) {
        hits.push({ name: wanted, note: 'filter by this airport', run: () => addWord(board, { kind: 'airport', value: wanted }) });
    }
    for (const [registration, { type }] of board.airplanes) {
        if (hits.length >= HITS_MAX) break;
        if (!registration.replace('-', '').startsWith(wanted.replace('-', ''))) continue;
        const line = board.rows.lineOf(board.schedule.flown.get(registration)?.[0] ?? null);
        const note = `aircraft ${type ?? ''}${line ? '' : ', no rotations'}`;
        hits.push({ name: registration, note, run: () => board.goToLine(registration) });
    }
    const named = [...board.schedule.rotations.values()]
        .filter(({ id, name }) => id === text.toLowerCase() || name?.toUpperCase().includes(wanted))
        .map(it => ({ ...it, distance: timeOf(board, it.id, it.first) === null ? 0 : Math.abs((it.first ?? 0) - board.span[0]) }));
    // Rotations in or near the view are the most likely matches, so list them first.
    for (const { id, name, first } of named.sort((a, b) => a.distance - b.distance).slice(0, Math.max(0, HITS_MAX - hits.length))) {
        hits.push({ name: name ?? 'Unnamed', note: 'rotation', run: () => void board.show({ rotation: id, time: timeOf(board, id, first) }) });
    }
    return hits;
}

/**
 * Returns the time to scroll to for a rotation, or null if it is already within the visible period.
 * @param {Board} board @param {string} id @param {number|null} first
 */
function timeOf(board, id, first) {
    const last = board.schedule.rotations.get(id)?.last ?? 0;
    const [from, to] = board.span;
    return first !== null && (first > to || last < from) ? first : null;
}

/**
 * Queries the database for matching legs, nearest first.
 * @param {Board} board @param {string} text @param {AbortSignal} signal
 * @returns {Promise<Hit[]>}
 */
async function flights(board, text, signal) {
    const [from, to] = board.span;
    const columns = 'id, rotation_id, extract(epoch FROM departure_time)::float8, carrier, flight_number, suffix, departure_airport, arrival_airport, day_of_origin, service_type, operating_carrier, aircraft_type';
    /** @type {(string|null)[][]} */
    let rows;
    if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) {
        rows = await board.remote.rows(`SELECT ${columns} FROM legs WHERE id = $1`, [text], signal);
    } else {
        const flight = /^([A-Z][A-Z0-9]|[0-9][A-Z])?\s*(\d{1,4})([A-Z]?)(?:\s+(.+))?$/i.exec(text);
        if (!flight) return airport(board, text, columns, signal);
        const day = flight[4] ? dayIn(board, flight[4]) : null;
        if (flight[4] && day === null) return [];
        // The date may be the day of origin or the day of a later leg, so include the surrounding days.
        const [first, last] = day === null ? [dayOf(from), dayOf(from) + 28] : [day - 3, day + 3];
        const conditions = ['flight_number = $1', 'day_of_origin BETWEEN $2 AND $3'];
        const parameters = [flight[2], isoDay(first), isoDay(last)];
        for (const [name, value] of [['carrier', flight[1]], ['suffix', flight[3]]]) {
            if (value) conditions.push(`${name} = $${parameters.push(value.toUpperCase())}`);
        }
        const sql = `SELECT ${columns} FROM legs WHERE ${conditions.join(' AND ')} ORDER BY departure_time LIMIT ${day === null ? HITS_MAX - 4 : 40}`;
        rows = await board.remote.rows(sql, parameters, signal);
        if (day !== null) {
            /** @param {(string|null)[]} row */
            const distance = row => row[8] === isoDay(day) ? -1 : Math.abs(dayOf(Number(row[2]) * 1e6) - day);
            rows.sort((a, b) => distance(a) - distance(b));
            if (!rows.some(row => distance(row) < 0)) {
                const name = `${flight[1] ?? rows[0]?.[3] ?? ''}${flight[2]}${flight[3]}`.toUpperCase();
                const inPlan = { sql, parameters: [flight[2], isoDay(day), isoDay(day), ...parameters.slice(3)], scenario: '' };
                const cause = await cancellation(board, name, day, inPlan, signal);
                const others = rows.map(row => hit(board, row));
                if (!cause && (!rows.length || rows.some(row => distance(row) === 0))) return others;
                return [absence(board, name, day, cause ?? { text: 'does not operate' }), ...others];
            }
        }
        // The flight may operate outside this period, so retry without the date range.
        if (!rows.length && day === null && to) {
            const anywhere = sql.replace(' AND day_of_origin BETWEEN $2 AND $3', '').replaceAll('$4', '$2').replaceAll('$5', '$3');
            rows = await board.remote.rows(anywhere, [parameters[0], ...parameters.slice(3)], signal);
        }
    }
    return rows.map(row => hit(board, row));
}

/**
 * Describes the cancellation of a flight's day of origin, or returns null if none is known.
 * @param {Board} board @param {string} flight @param {number} day
 * @param {object} inPlan the request for that day's legs in the plan
 * @param {AbortSignal} signal
 * @returns {Promise<{ text: string, change?: string }|null>}
 */
async function cancellation({ remote }, flight, day, inPlan, signal) {
    if (remote.asOf) return null;
    if (SCENARIO && (await remote.json('sql', inPlan, signal)).rows.length) return { text: 'cancelled in this scenario' };

    const found = await remote.json(`cancellation?flight=${flight}&day=${isoDay(day)}`, null, signal).catch(error => {
        // The role may be unable to read the history.
        if (error instanceof ApiError && error.sqlstate === INSUFFICIENT_PRIVILEGE) return null;
        throw error;
    });
    return found && { text: `cancelled by ${found.by}`, change: found.change };
}

/**
 * Returns the match that explains why a flight has no leg on a day. It selects no leg.
 * @param {Board} board @param {string} name @param {number} day @param {{ text: string, change?: string }} cause
 * @returns {Hit}
 */
function absence(board, name, day, { text, change }) {
    const note = `on ${dayName(day, true)}: ${text}`;
    const actions = change ? [{ name: 'View change', run: () => location.assign(`/changes/${change}`) }] : [];
    const run = () => {
        board.pick([]);
        board.say(`${name} ${note}`, actions);
    };
    return { name, note, run };
}

/** @param {Board} board @param {(string|null)[]} row @returns {Hit} */
function hit(board, [id, rotation, seconds, carrier, number, suffix, from, to, day, service, operator, type]) {
    const time = Number(seconds) * 1e6;
    return {
        name: `${carrier}${number}${suffix} ${from}–${to}`,
        note: dayName(Date.parse(day ?? '') / 86400e3, true) + (rotation ? '' : operator ? `, operated by ${operator}` : isSurface({ service: service ?? '', type: type ?? '' }) ? ', surface transport' : ', unassigned'),
        run: async () => {
            await board.show({ leg: id ?? null, rotation: rotation ?? null, time });
            // The board cannot show every leg, and the previous one must not seem to be the match.
            if (!board.picked.has(id ?? '')) board.pick([]);
        },
    };
}

/**
 * Returns the next legs that depart from or arrive at an airport.
 * @param {Board} board @param {string} text @param {string} columns @param {AbortSignal} signal
 */
async function airport(board, text, columns, signal) {
    const code = text.toUpperCase();
    if (!board.airports.has(code)) return [];
    const [from] = board.span;
    const sql = `SELECT ${columns} FROM legs WHERE $1 IN (departure_airport, arrival_airport)
        AND departure_time >= $2 AND departure_time < $3 ORDER BY departure_time LIMIT 6`;
    const day = Math.floor(from / DAY);
    const rows = await board.remote.rows(sql, [code, isoDay(day), isoDay(day + 3)], signal);
    return rows.map(row => hit(board, row));
}
