// Markers of violations and warnings. They are drawn as paths because the size of these characters varies between fonts.

/** @typedef {import('./theme.js').Look} Look */

/**
 * A kind of violation. The server's `ViolationKind` describes the fields.
 * @typedef {{ kind: string, title: string, name: string, sign: string, colour: typeof COLOURS[number],
 *    is_turn: boolean, has_fixes: boolean }} Kind
 */

/** The colours of markers, from the most to the least severe. */
export const COLOURS = /** @type {const} */ (['red', 'orange', 'purple']);

/** @type {Kind[]} */
const listed = JSON.parse(document.getElementById('board')?.dataset.kinds ?? '[]');

/** All kinds of violations. */
export const WORST_FIRST = COLOURS.flatMap(colour => listed.filter(it => it.colour === colour));

/** The kinds of violations by their names in SQL. */
export const KINDS = Object.fromEntries(WORST_FIRST.map(it => [it.kind, it]));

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

/**
 * Returns the most severe of the given kinds.
 * @param {Iterable<string>} kinds @returns {string|null}
 */
export function worst(kinds) {
    const there = new Set(kinds);
    return WORST_FIRST.find(it => there.has(it.kind))?.kind ?? null;
}

/**
 * Draws a marker centred on a point. `kind` is a kind of violation, `type` for a warning, or `pin`.
 * @param {CanvasRenderingContext2D} context @param {string} kind @param {number} x @param {number} y
 * @param {number} size @param {Look} look
 */
export function drawMark(context, kind, x, y, size, look) {
    const colour = look.theme.marks[kind] ?? look.theme.text;
    const sign = KINDS[kind]?.sign;
    const half = size / 2;
    context.beginPath();
    if (sign === '▲') {
        context.fillStyle = colour;
        context.moveTo(x, y - half);
        context.lineTo(x + half + 0.5, y + half);
        context.lineTo(x - half - 0.5, y + half);
        context.closePath();
        context.fill();
    } else if (kind === 'pin') {
        // The head, the collar and the needle of a pushpin, as shares of the size. An outline sets it off from dark bars.
        for (const [fill, margin] of /** @type {const} */ ([[look.theme.ground, 1], [colour, 0]])) {
            context.fillStyle = fill;
            for (const [wide, top, high] of [[0.5, 0, 0.4], [0.85, 0.4, 0.25], [0.15, 0.65, 0.35]]) {
                context.fillRect(x - wide * half - margin, y - half + top * size - margin, wide * size + 2 * margin, high * size + 2 * margin);
            }
        }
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
    } else if (sign === '=') {
        drawSign(context, sign, x, y, size, colour);
    } else {
        const side = Math.round(size + 3);
        const [left, top] = [Math.round(x - side / 2), Math.round(y - side / 2)];
        context.fillStyle = colour;
        context.fillRect(left, top, side, side);
        drawSign(context, sign, left + side / 2, top + side / 2, size - 1, look.theme.ground);
    }
}

/**
 * Draws `=`, `≠`, `‖` or `×` with strokes, and any other sign as text.
 * @param {CanvasRenderingContext2D} context @param {string} sign @param {number} x @param {number} y
 * @param {number} size @param {string} colour
 */
function drawSign(context, sign, x, y, size, colour) {
    if (!'=≠‖×'.includes(sign)) {
        context.save();
        Object.assign(context, { font: `700 ${size + 3}px sans-serif`, fillStyle: colour, textAlign: 'center', textBaseline: 'middle' });
        context.fillText(sign, x, y + 0.5);
        context.restore();
        return;
    }
    const [half, third] = [size / 2, size / 4.5];
    for (const side of [-third, third]) {
        if (sign === '‖') {
            context.moveTo(x + side, y - half);
            context.lineTo(x + side, y + half);
        } else if (sign === '×') {
            context.moveTo(x - half + 1, y + Math.sign(side) * (half - 1));
            context.lineTo(x + half - 1, y - Math.sign(side) * (half - 1));
        } else {
            context.moveTo(x - half, y + side);
            context.lineTo(x + half, y + side);
        }
    }
    if (sign === '≠') {
        context.moveTo(x - third, y + half + 0.5);
        context.lineTo(x + third, y - half - 0.5);
    }
    context.strokeStyle = colour;
    context.lineWidth = Math.max(1.1, size / 5.5);
    context.stroke();
}
