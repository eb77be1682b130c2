// Brings a leg or a rotation into view, clear of the card.

import { markerTime } from './draw.js';
import { showDays } from './go.js';
import { fliesIn } from './lines.js';
import { staysOf } from './words.js';

/** @typedef {import('./board.js').Board} Board */
/** @typedef {import('./store.js').Leg} Leg */
/** @typedef {{ leg?: Leg|string|null, rotation?: string|null, time?: number|null }} Target */

const LOCATE =
    'SELECT rotation_id, extract(epoch FROM departure_time)::float8, operating_carrier FROM legs WHERE id = $1';

/** The space to keep free on both sides of a leg, and the space for a violation's label, in pixels. */
const MARGIN = 24;
const LABEL = 80;

/**
 * Scrolls to a leg, a rotation or a timestamp, and selects the leg if one is given.
 * @param {Board} board @param {Target} target
 */
export async function show(board, { leg, rotation = null, time = null }) {
    const id = typeof leg === 'string' ? leg : leg?.id;
    if (!id) return showRotation(board, rotation, time);
    const known = board.leg(id);
    const [row] = known ? [] : await board.remote.rows(LOCATE, [id]);
    if (!known && !row) return board.say('This leg no longer exists.');
    if (row?.[2] && !row[0]) return board.say(`${row[2]} operates this leg, so it is not on the board.`);
    const place = { rotation: known ? known.rotation : row[0], time: known?.departure ?? Number(row[1]) * 1e6 };
    if (board.isFar) showDays(board, 3);
    if (place.rotation === null) board.layout.isPoolFolded = false;
    const load = async () => {
        board.goTo(place.rotation, place.time);
        // The filter selects rows by their legs in view, so apply it to the new days first.
        if (board.filter.length && place.rotation !== null && !board.rows.lineOf(place.rotation))
            await board.readLines(false);
        board.reading.look();
        await board.reading.reader.settled();
    };
    const isShown = () => board.leg(id) && (place.rotation === null || board.rows.lineOf(place.rotation));
    if (!isShown()) await load();
    if (!isShown() && board.filter.length) {
        await clearFilter(board);
        await load();
    }
    // Selecting the leg opens the card, which narrows the view. The final position must therefore be computed last.
    board.pick([id]);
    const found = board.leg(id);
    if (found) frame(board, found);
}

/** @param {Board} board */
async function clearFilter(board) {
    await board.setFilter([]);
    board.say('The filter was cleared to show your selection.');
}

/** @param {Board} board @param {string|null} id @param {number|null} time */
async function showRotation(board, id, time) {
    const rotation = board.schedule.rotations.get(id ?? '');
    if (rotation && board.filter.length && !board.rows.lineOf(id)) await clearFilter(board);
    const isElsewhere = rotation && !fliesIn({ rotations: [rotation] }, ...board.span);
    board.goTo(id, time ?? (isElsewhere ? rotation.first : null));
}

/**
 * Scrolls so that a leg is in view together with the violations of its turns. If they do not all fit, the violation
 * after the leg has priority.
 * @param {Board} board @param {Leg} leg
 */
function frame(board, leg) {
    const { scale, sheet, store } = board;
    board.fold();
    const { before, after } = staysOf(board, leg);
    /** @param {Leg} inbound @param {Leg} outbound */
    const marker = (inbound, outbound) => {
        const violation = store.after(inbound).find(it => it.kind !== 'airplane');
        return violation && markerTime(violation, inbound, outbound);
    };
    const [previous, next] = [before && marker(before.leg, leg), after && marker(leg, after.leg)];
    const label = LABEL * scale.perPixel;
    const start = previous ? Math.min(leg.departure, previous - label / 2) : leg.departure;
    const end = next && after ? next + label : leg.arrival;
    const room = (sheet.planWidth - 2 * MARGIN) * scale.perPixel;
    /** @type {[number, number][]} */
    const ranges = [
        [start, next && after ? Math.max(end, after.leg.arrival) : end],
        [start, end],
        [leg.departure, end],
    ];
    const [from, to] =
        ranges.find(([first, last]) => last - first <= room) ??
        (next ? [end - room, end] : [leg.departure, leg.departure + room]);
    if (scale.x(from) < MARGIN || scale.x(to) > sheet.planWidth - MARGIN) {
        scale.scroll(Math.round(scale.x((from + to) / 2) - sheet.planWidth / 2));
        board.fold();
    }
    board.goTo(leg.rotation, null);
    revealLane(board, leg);
}

/**
 * Scrolls the pool to the lane of a leg without a rotation.
 * @param {Board} board @param {Leg} leg
 */
export function revealLane(board, leg) {
    if (leg.rotation !== null) return;
    const { layout, sheet } = board;
    layout.arrangePool(false);
    const lane = layout.laneOf(leg);
    if (lane < 0) return;
    sheet.poolTop = Math.max(Math.min(sheet.firstLane, lane), lane - sheet.lanes + 1) * sheet.laneHeight;
    board.moved();
}

/**
 * Scrolls just enough to keep a clicked leg visible when the card opens.
 * @param {Board} board @param {Leg} leg
 */
export function keepVisible(board, leg) {
    const [x, end] = [board.scale.x(leg.departure), board.scale.x(leg.arrival)];
    const { planWidth } = board.sheet;
    if (board.isFar || x < 40 || end < planWidth - 16) return;
    const { from } = board.scale;
    board.scale.scroll(Math.round(Math.min(x - 40, end - planWidth + 16)));
    board.layout.beforeCard = { from, scrolled: board.scale.from };
    board.moved();
}
