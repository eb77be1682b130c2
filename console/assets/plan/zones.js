// The time zones that forms use for airports without a stored one: those of `known_airports`, as in an import, and those
// that the user has chosen on this page.

import { ApiError } from '../board/fetch.js';
import { zoneAt } from '../board/time.js';

const KNOWN = "SELECT time_zone, string_agg(code, ' ') FROM known_airports GROUP BY 1";

/** @type {Map<string, { zone: string|null }>} */
const known = new Map();

/** @type {Map<string, { zone: string|null }>} */
export const chosenZones = new Map();

/** @type {Promise<void>|null} */
let loading = null;

/**
 * Loads the known time zones once. After a failure, the next call tries again.
 * @param {import('../board/board.js').Board} board
 */
export function loadKnownZones(board) {
    loading ??= board.remote.rows(KNOWN).then(
        rows => {
            for (const [zone = null, codes] of rows) {
                for (const code of codes?.split(' ') ?? []) known.set(code, { zone });
            }
        },
        error => {
            // A user's view of the same name can hide the list. Forms then ask for each time zone.
            if (error instanceof ApiError && error.sqlstate.startsWith('42')) return;
            loading = null;
            throw error;
        },
    );
    return loading;
}

/**
 * Returns an airport's time zone in `known_airports`, unless it has none or that zone is newer than the browser.
 * @param {string} code
 */
export function knownZone(code) {
    try {
        return zoneAt(known, code);
    } catch (error) {
        if (error instanceof RangeError) return null;
        throw error;
    }
}
