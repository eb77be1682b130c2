// The time mode: UTC, or the local time at each station. It applies to the axis, the legs, the forms and the other pages.

import { ApiError } from './fetch.js';
import { localDay } from './go.js';
import { look } from './theme.js';
import { DAY, Zone } from './time.js';

/** @typedef {import('./board.js').Board} Board */

/** The cookie that the server's pages share, and its lifetime in seconds. */
const COOKIE = 'rotabase_times';
const LIFETIME = 365 * 24 * 60 * 60;

/** The cookie with the time zone of the axis in local mode, in which the Data page shows its times. */
const ZONE_COOKIE = 'rotabase_zone';

/** The days after the schedule's start on which two time zones must agree to count as one. */
const COMPARED_DAYS = [0, 91, 182, 273];

/** The `localStorage` key of the time zone that the user has chosen for the axis in local mode. */
const ZONE = 'rotabase.zone';

/** Selects the known time zones of the schedule's airports that have no stored one, with the busiest first. */
const FALLBACK_ZONES = `SELECT code, time_zone FROM (SELECT code, legs FROM unregistered_airports
    UNION ALL SELECT code, 0 FROM airports WHERE time_zone IS NULL) a JOIN known_airports USING (code) ORDER BY legs DESC, code`;

/** @type {Map<string, { zone: string|null }>} */
export const fallbackZones = new Map();

/** @type {Promise<void>|null} */
let loading = null;

/**
 * Loads `fallbackZones` once. The query reads all legs, so it waits until local times are wanted. After a failure, the
 * axis keeps its zone, and the next call tries again unless the role lacks a privilege.
 * @param {Board} board
 */
export function loadFallbackZones(board) {
    loading ??= board.remote.rows(FALLBACK_ZONES).then(
        rows => {
            for (const [code, zone] of rows) if (code && zone) fallbackZones.set(code, { zone });
            if (fallbackZones.size) board.dispatchEvent(new Event('lines'));
        },
        error => {
            if (!(error instanceof ApiError && error.sqlstate.startsWith('42'))) loading = null;
        },
    );
    return loading;
}

/** Returns whether the user last chose local times, on any page. */
export const prefersLocal = () => document.cookie.split('; ').includes(`${COOKIE}=local`);

/** Returns whether this browser has a time mode. */
export const hasMode = () => document.cookie.split('; ').some(it => it.startsWith(`${COOKIE}=`));

/** @param {string} name @param {string} value */
function setCookie(name, value) {
    // biome-ignore lint/suspicious/noDocumentCookie: The Cookie Store API is not available over plain HTTP.
    document.cookie = `${name}=${value}; Path=/; Max-Age=${LIFETIME}; SameSite=Lax`;
}

/**
 * Selects local times if the browser has no time mode yet, and all stations have the same clock.
 * @param {Board} board
 */
export async function proposeMode(board) {
    const clocks = () => {
        const names = new Set([...board.airports.values(), ...fallbackZones.values()].flatMap(it => it.zone ?? []));
        const times = COMPARED_DAYS.map(it => board.season[0] + it * DAY);
        return new Set([...names].map(name => new Zone(name)).map(zone => times.map(it => zone.offset(it)).join()));
    };
    try {
        if (hasMode() || !board.hasLegs || clocks().size > 1) return;
        await loadFallbackZones(board);
        if (!hasMode() && clocks().size === 1 && localZone(board) !== 'UTC') setMode(board, true);
    } catch (error) {
        // The browser does not know one of the zones.
        if (!(error instanceof RangeError)) throw error;
    }
}

/**
 * Returns the time zone of the airport with the most departures, or of the first among equals. Counting airports
 * instead would prefer a country with many destinations to the airline's home.
 * @param {ReadonlyMap<string, { zone: string|null, departures?: number }>} airports
 */
function busiestZone(airports) {
    const zoned = [...airports.values()].filter(it => it.zone);
    return zoned.sort((a, b) => (b.departures ?? 0) - (a.departures ?? 0))[0]?.zone;
}

/**
 * Returns the time zone of the axis in local mode: the chosen one, or else the stored or known one of the hub.
 * @param {Board} board
 */
export const localZone = board =>
    localStorage.getItem(ZONE) ?? busiestZone(board.airports) ?? busiestZone(fallbackZones) ?? 'UTC';

/**
 * Sets and stores the time mode.
 * @param {Board} board
 * @param {boolean} isLocal
 * @param {string|null} [zone] the time zone of the axis in local mode
 */
export function setMode(board, isLocal, zone = null) {
    const day = localDay(board.scale.from + 2 * board.scale.perPixel);
    const isMidnight = Math.abs(look.zone.start(day) - board.scale.from) < 2 * board.scale.perPixel;
    const name = isLocal ? (zone ?? localZone(board)) : 'UTC';
    look.isLocal = isLocal;
    setCookie(COOKIE, isLocal ? 'local' : 'utc');
    try {
        look.zone = new Zone(name);
    } catch {
        return board.say(`Unknown time zone "${name}".`);
    }
    if (isLocal && zone) localStorage.setItem(ZONE, zone);
    if (isLocal) setCookie(ZONE_COOKIE, name);
    // The daily counts follow the days of the axis.
    if (board.isRead) void board.reading.findings();
    if (isMidnight) board.scale.from = look.zone.start(day);
    board.sheet.clear();
    board.dispatchEvent(new Event('lines'));
    board.moved();
}
