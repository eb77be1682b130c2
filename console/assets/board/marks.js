// Markers of violations and warnings. They are drawn as paths because the size of these characters varies between fonts.

/** @typedef {import('./theme.js').Look} Look */

/** The text symbol of each kind of violation, and its names in sentences and in headings. */
export const KINDS = {
    continuity: { sign: '≠', name: 'station mismatch', title: 'Station mismatch' },
    airplane: { sign: '‖', name: 'overlap', title: 'Overlapping rotations' },
    ground_time: { sign: '▲', name: 'ground time', title: 'Below minimum ground time' },
    maintenance: { sign: '×', name: 'maintenance conflict', title: 'Maintenance conflict' },
    designator: { sign: '=', name: 'duplicate flight number', title: 'Duplicate flight number' },
};

/** The warning for a leg that is planned for another aircraft type. It is not a violation. */
export const MISMATCH = { sign: '◆', title: 'Aircraft type mismatch' };

/** The IATA service types of surface transport, which needs no aircraft. */
const SURFACE_SERVICES = ['U', 'V'];

/** The aircraft types of buses, trains and trucks. */
const SURFACE_TYPES = ['BUS', 'TRN', 'RFS'];

/** @param {{ service: string, type: string }} leg */
export const isSurface = leg => SURFACE_SERVICES.includes(leg.service) || SURFACE_TYPES.includes(leg.type);

/**
 * Returns whether a leg's aircraft type differs from an aircraft's, as in the view `type_mismatches`.
 * @param {{ type: string, service: string }} leg @param {string|null|undefined} type
 */
export const isMismatch = (leg, type) => Boolean(leg.type && type) && leg.type !== type && !SURFACE_SERVICES.includes(leg.service);

/**
 * The rule and the message of each breach of a house rule, by the id of its leg.
 * @type {Map<string, [rule: string, message: string][]>}
 */
export const breaches = new Map();

/**
 * Returns whether a leg has the marker of a warning, for a type mismatch or a breach.
 * @param {{ id: string, type: string, service: string }} leg @param {string|null|undefined} type the aircraft's type
 */
export const hasWarning = (leg, type) => isMismatch(leg, type) || breaches.has(leg.id);

/** @typedef {keyof typeof KINDS} Kind */

/** @type {Kind[]} */
export const WORST_FIRST = ['continuity', 'airplane', 'maintenance', 'ground_time', 'designator'];

/**
 * Returns the most severe of the given kinds.
 * @param {Iterable<string>} kinds @returns {Kind|null}
 */
export function worst(kinds) {
    const there = new Set(kinds);
    return WORST_FIRST.find(kind => there.has(kind)) ?? null;
}

/**
 * Draws a marker centred on a point. `kind` is a kind of violation, or `type` for a warning.
 * @param {CanvasRenderingContext2D} context @param {string} kind @param {number} x @param {number} y
 * @param {number} size @param {Look} look
 */
export function drawMark(context, kind, x, y, size, look) {
    const colour = look.theme.marks[kind] ?? look.theme.text;
    const half = size / 2;
    context.beginPath();
    if (kind === 'ground_time') {
        context.fillStyle = colour;
        context.moveTo(x, y - half);
        context.lineTo(x + half + 0.5, y + half);
        context.lineTo(x - half - 0.5, y + half);
        context.closePath();
        context.fill();
    } else if (kind === 'type') {
        context.moveTo(x, y - half);
        context.lineTo(x + half, y);
        context.lineTo(x, y + half);
        context.lineTo(x - half, y);
        context.closePath();
        context.fillStyle = look.theme.warning.fill;
        context.fill();
        context.strokeStyle = look.theme.warning.edge;
        context.lineWidth = 1;
        context.stroke();
    } else if (kind === 'designator') {
        drawSign(context, kind, x, y, size, colour);
    } else {
        // These violations make a rotation impossible to fly, so they get a filled badge.
        const side = Math.round(size + 3);
        const [left, top] = [Math.round(x - side / 2), Math.round(y - side / 2)];
        context.fillStyle = colour;
        context.fillRect(left, top, side, side);
        drawSign(context, kind, left + side / 2, top + side / 2, size - 1, look.theme.ground);
    }
}

/**
 * Draws `=`, `≠`, `‖` or `×`.
 * @param {CanvasRenderingContext2D} context @param {string} kind @param {number} x @param {number} y
 * @param {number} size @param {string} colour
 */
function drawSign(context, kind, x, y, size, colour) {
    const [half, third] = [size / 2, size / 4.5];
    for (const side of [-third, third]) {
        if (kind === 'airplane') {
            context.moveTo(x + side, y - half);
            context.lineTo(x + side, y + half);
        } else if (kind === 'maintenance') {
            context.moveTo(x - half + 1, y + Math.sign(side) * (half - 1));
            context.lineTo(x + half - 1, y - Math.sign(side) * (half - 1));
        } else {
            context.moveTo(x - half, y + side);
            context.lineTo(x + half, y + side);
        }
    }
    if (kind === 'continuity') {
        context.moveTo(x - third, y + half + 0.5);
        context.lineTo(x + third, y - half - 0.5);
    }
    context.strokeStyle = colour;
    context.lineWidth = Math.max(1.1, size / 5.5);
    context.stroke();
}
