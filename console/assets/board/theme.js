// The board's colours. Fills, outlines and markers were calculated to be distinguishable with every type of colour
// blindness and to contrast with their backgrounds. Check both properties again after changing a colour.

import { WORST_FIRST } from './marks.js';
import { UTC } from './time.js';

/**
 * @typedef {{ fill: string, edge: string, isDashed?: boolean }} Colours
 * @typedef {{ passenger: Colours, cargo: Colours, positioning: Colours, other: Colours, surface: Colours, maintenance: Colours, warning: Colours,
 *    picked: { fill: string, text: string }, marks: Record<string, string>, ground: string, text: string, quiet: string,
 *    cell: string, row: string, hour: string, day: string, weekend: string, night: string, now: string, focus: string }} Theme
 * @typedef {{ theme: Theme, hour: number, em: number, zone: import('./time.js').Zone, isLocal: boolean,
 *    airports: ReadonlyMap<string, { zone: string|null }>, fleetType?: string|null,
 *    colour: (leg: import('./store.js').Leg, theme: Theme) => keyof Theme & string | Colours, legend: () => Entry[] }} Look
 *    Rendering settings: colours, the width of an hour, the font scale relative to 16 px, and the time zone of the axis.
 *    With `isLocal`, legs and forms show the local time at each station. `fleetType` is the type that all aircraft share.
 * @typedef {['passenger'|'cargo'|'positioning'|'other', string]} Entry
 *    A legend entry: a colour and its label.
 */

/**
 * Returns the colour of each kind of violation in a theme.
 * @param {Record<import('./marks.js').Kind['colour'], string>} shades
 */
const marksOf = shades => Object.fromEntries(WORST_FIRST.map(it => [it.kind, shades[it.colour]]));

/** @type {Theme} */
export const LIGHT = {
    passenger: { fill: '#C5DDF7', edge: '#2B6CA6' },
    cargo: { fill: '#F6DC9E', edge: '#8A5A00' },
    positioning: { fill: '#FFFFFF', edge: '#6B7580', isDashed: true },
    other: { fill: '#B8BEC6', edge: '#2E353D' },
    surface: { fill: '#E3F1E7', edge: '#4F7A5C', isDashed: true },
    maintenance: { fill: '#E9E4DA', edge: '#6B5B3E' },
    warning: { fill: '#FFC21A', edge: '#5C3D00' },
    picked: { fill: '#0B3A63', text: '#FFFFFF' },
    marks: marksOf({ red: '#850028', orange: '#B83A00', purple: '#7A3E9D' }),
    ground: '#FFFFFF', cell: '#C5DDF7', text: '#14202B', quiet: '#55616D', row: '#E6EAEE', hour: '#EEF1F4', day: '#B9C2CB',
    weekend: '#F4F6F9', night: 'rgba(20, 50, 90, 0.045)', now: '#C0182B', focus: '#0B5CAD',
};

/** @type {Theme} */
export const DARK = {
    passenger: { fill: '#1B4A75', edge: '#7DB7EA' },
    cargo: { fill: '#604708', edge: '#E3B24C' },
    positioning: { fill: '#12181E', edge: '#8B97A3', isDashed: true },
    other: { fill: '#4A545E', edge: '#DDE3E9' },
    surface: { fill: '#1B2E22', edge: '#7FAE8D', isDashed: true },
    maintenance: { fill: '#332E24', edge: '#B9A888' },
    warning: { fill: '#FFC21A', edge: '#12181E' },
    picked: { fill: '#CFE6FF', text: '#0B1B2B' },
    marks: marksOf({ red: '#FF3D71', orange: '#FF8A4C', purple: '#C99AE8' }),
    ground: '#12181E', cell: '#1B4A75', text: '#F2F6FA', quiet: '#A3AFBB', row: '#232C35', hour: '#1C242C', day: '#46525E',
    weekend: '#192129', night: 'rgba(0, 0, 0, 0.22)', now: '#FF6B7A', focus: '#7DB7EA',
};

/**
 * The theme for forced-colours mode, which uses system colours and relies on markers and outlines.
 * @type {Theme}
 */
const FORCED = {
    passenger: { fill: 'Canvas', edge: 'CanvasText' },
    cargo: { fill: 'Canvas', edge: 'LinkText' },
    positioning: { fill: 'Canvas', edge: 'GrayText', isDashed: true },
    other: { fill: 'Canvas', edge: 'ButtonText' },
    surface: { fill: 'Canvas', edge: 'LinkText', isDashed: true },
    maintenance: { fill: 'Canvas', edge: 'GrayText' },
    warning: { fill: 'CanvasText', edge: 'Canvas' },
    picked: { fill: 'Highlight', text: 'HighlightText' },
    marks: marksOf({ red: 'CanvasText', orange: 'CanvasText', purple: 'CanvasText' }),
    ground: 'Canvas', cell: 'GrayText', text: 'CanvasText', quiet: 'CanvasText', row: 'GrayText', hour: 'Canvas', day: 'CanvasText',
    weekend: 'Canvas', night: 'Canvas', now: 'Highlight', focus: 'Highlight',
};

const isForced = matchMedia('(forced-colors: active)');
const isDark = matchMedia('(prefers-color-scheme: dark)');

/** Returns the theme that matches the system preferences. */
export function systemTheme() {
    if (isForced.matches) return FORCED;
    return isDark.matches ? DARK : LIGHT;
}

/** @param {() => void} changed */
export function onThemeChange(changed) {
    isForced.addEventListener('change', changed);
    isDark.addEventListener('change', changed);
}

/** IATA service types (SSIM, appendix C) by colour group. All remaining types belong to `other`. */
const SERVICES = { passenger: 'JSUQGBR', cargo: 'FVMAH', positioning: 'PTKX' };

/** @param {{ service: string }} leg @returns {'passenger'|'cargo'|'positioning'|'other'} */
function byService({ service }) {
    if (SERVICES.passenger.includes(service)) return 'passenger';
    if (SERVICES.cargo.includes(service)) return 'cargo';
    return SERVICES.positioning.includes(service) ? 'positioning' : 'other';
}

/** @type {Entry[]} */
const SERVICE_NAMES = [['passenger', 'Passenger'], ['cargo', 'Cargo'], ['positioning', 'Positioning'], ['other', 'Charter, other']];

/**
 * The current rendering settings.
 * @type {Look}
 */
export const look = { theme: systemTheme(), hour: 30, em: 1, zone: UTC, isLocal: false, airports: new Map(), colour: byService, legend: () => SERVICE_NAMES };

/** Returns the time zone of the times that belong to no station. In local mode, it is that of the axis. */
export const formZone = () => (look.isLocal ? look.zone : UTC);

/**
 * The colours of the carriers encountered while drawing. The schedule has no list of carriers.
 * @type {Map<string, Entry[0]>}
 */
const carriers = new Map();

/**
 * Returns the colours of a route, which are the same in both directions and on every visit. Routes can share a hue, so
 * the stations on the bars remain the reliable label.
 * @param {import('./store.js').Leg} leg @param {Theme} theme
 */
function byRoute({ from, to }, theme) {
    if (theme === FORCED) return theme.passenger;
    const hash = [...[from, to].sort().join('')].reduce((sum, it) => (sum * 31 + it.charCodeAt(0)) % 9973, 0);
    const [hue, step] = [(hash % 18) * 20, (hash >> 5) % 2 * 10];
    const [fill, edge] = theme === DARK ? [20 + step, 70] : [89 - step, 32];
    return { fill: `hsl(${hue} 60% ${fill}%)`, edge: `hsl(${hue} 60% ${edge}%)` };
}

/**
 * Selects the attribute that colours the bars. The three most common types, or the first three carriers drawn, get
 * distinct colours.
 * @param {string} what `service`, `type`, `route` or `carrier`
 * @param {{ schedule: { airplanes: Map<string, { type: string|null }> } }} board
 */
export function colourBy(what, { schedule }) {
    if (what === 'service' || what === 'route') {
        look.colour = what === 'route' ? byRoute : byService;
        look.legend = () => (what === 'route' ? [] : SERVICE_NAMES);
        return;
    }
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const { type } of schedule.airplanes.values()) counts.set(type ?? '', (counts.get(type ?? '') ?? 0) + 1);
    const most = [...counts].sort((a, b) => b[1] - a[1]).map(([type]) => type);
    const colours = /** @type {const} */ (['passenger', 'cargo', 'other']);
    /** @type {Map<string, Entry[0]>} */
    const known = what === 'type' ? new Map(most.slice(0, 3).map((type, at) => [type, colours[at] ?? 'passenger'])) : carriers;
    look.legend = () => [...[...known].map(([value, key]) => /** @type {Entry} */ ([key, value || 'No type'])), ['positioning', 'Others']];
    look.colour = leg => {
        const value = what === 'type' ? leg.type : leg.carrier;
        if (what === 'carrier' && !known.has(value) && known.size < 3) known.set(value, colours[known.size] ?? 'passenger');
        return known.get(value) ?? 'positioning';
    };
}
