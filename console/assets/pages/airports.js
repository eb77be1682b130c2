// The form that registers missing airports, and its time zone picker.

import { BASE, part, savedPart } from './parts.js';
import { KEY_FIELD, newKey } from './resend.js';

/** @type {Map<string, Intl.DateTimeFormat>} */
const formats = new Map();

/**
 * Returns a zone's offset at a point in time, such as `UTC+01:00`.
 * @param {string} zone @param {Date} at
 */
function offsetOf(zone, at) {
    const format = formats.get(zone) ?? new Intl.DateTimeFormat('en', { timeZone: zone, timeZoneName: 'longOffset' });
    formats.set(zone, format);
    const name = format.formatToParts(at).find(it => it.type === 'timeZoneName')?.value ?? '';
    return name === 'GMT' ? 'UTC+00:00' : name.replace('GMT', 'UTC');
}

/** @param {number} minutes */
function formatOffset(minutes) {
    const parts = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60].map(it => String(it).padStart(2, '0'));
    return `UTC${minutes < 0 ? '-' : '+'}${parts.join(':')}`;
}

/**
 * Lists all time zones for an airport, starting with those that have the UTC offsets of its legs.
 * @param {HTMLInputElement} input
 */
export function listTimeZones(input) {
    const samples = (input.getAttribute('data-offsets') ?? '')
        .split(' ')
        .filter(Boolean)
        .map(sample => {
            const [minutes, at] = sample.split('@');
            return { offset: formatOffset(Number(minutes)), at: new Date(at ?? '') };
        })
        .filter(it => !Number.isNaN(it.at.getTime()));
    const options = Intl.supportedValuesOf('timeZone').map(zone => {
        const isMatch = samples.length > 0 && samples.every(({ offset, at }) => offsetOf(zone, at) === offset);
        const offset = isMatch
            ? `${samples
                  .map(it => it.offset)
                  .sort()
                  .join(' and ')}, as in the schedule`
            : offsetOf(zone, new Date());
        return { isMatch, option: new Option(`${zone.split('/').at(-1)?.replaceAll('_', ' ')}, ${offset}`, zone) };
    });
    options.sort((one, other) => Number(other.isMatch) - Number(one.isMatch));
    input.list?.replaceChildren(...options.map(it => it.option));
}

/** @param {Element} within @param {string} selector */
const typed = (within, selector) =>
    /** @type {HTMLInputElement | null} */ (within.querySelector(selector))?.value.trim() ?? '';

/**
 * Returns whether the user has changed anything in the form.
 * @param {Element} form
 */
export const isEdited = form =>
    [...form.querySelectorAll('input')].some(input => input.value.trim() !== input.defaultValue);

/**
 * Saves the airports of a form. Returns their number, or the element that shows the error.
 * @param {Element} form
 */
export async function register(form) {
    // Airports that only lack a time zone may exist already, and keep their minimum ground time.
    const updates = form.hasAttribute('data-updates');
    const airports = [...form.querySelectorAll('[data-code]')].map(row => ({
        row,
        code: row.getAttribute('data-code') ?? '',
    }));
    // A picker can hold a city instead of the name of its time zone.
    const entered = airports
        .flatMap(({ row, code }) => [
            [code, typed(row, '.zone')],
            [`${code}.minimum`, typed(row, '.minutes') || typed(form, '.default-minutes')],
        ])
        .filter(([, text]) => text);
    const zones = await part(`${BASE}/data/airports/zones`, { method: 'POST', body: new URLSearchParams(entered) });
    if (zones.getAttribute('data-state') !== 'resolved') return zones;
    const rows = airports
        .map(({ code }) => [
            code,
            typed(zones, `[name="${CSS.escape(code)}"]`),
            ...(updates ? [] : [typed(zones, `[name="${CSS.escape(code)}.minimum"]`) || '0']),
        ])
        .filter(([, zone]) => zone || !updates);
    const quoted = (/** @type {string} */ text) => text && `"${text.replaceAll('"', '""')}"`;
    const lines = [
        `code,time_zone${updates ? '' : ',minimum_ground_time'}`,
        ...rows.map(row => row.map(quoted).join(',')),
    ];
    const query = `format=csv&table=airports&update=${updates}&${KEY_FIELD}=${newKey()}`;
    const result = await savedPart(`${BASE}/data/load?${query}`, lines.join('\n'));
    return result.getAttribute('data-state') === 'loaded' ? rows.length : result;
}
