// The context menu of a leg, a maintenance period, a row header, a gap between legs or the empty board.

import { contextMenu } from '../../board/menu.js';
import { mismatchesAround, mismatchesOf, pickedLegs, pinnable } from '../actions.js';
import { rotationFor } from '../hand.js';
import { periodAt, periodChange } from '../periods.js';
import { rotationInView } from '../rotations.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../actions.js').Actions} Actions */
/** @typedef {import('../../board/menu.js').Item} Item */

/**
 * @param {import('../actions.js').Action} action
 * @param {import('../actions.js').Context} [context]
 * @param {string} [label]
 * @returns {Item}
 */
const item = (action, context = {}, label = `${action.label}…`) => ({
    label,
    key: action.key.replace('Delete', 'Del'),
    isHidden: !action.isAllowed(),
    run: () => action.run(context),
});

/**
 * @param {Actions} actions
 * @param {{ arrival: string, route: string }[]} mismatches
 */
const ferries = ({ ferry }, mismatches) =>
    mismatches.map(({ arrival, route }) => item(ferry, { arrival }, `${ferry.label} ${route}`));

/**
 * Returns the groups of items for the selected legs.
 * @param {Board} board
 * @param {Actions} actions
 */
export function forLegs(board, actions) {
    const legs = pickedLegs(board);
    const isAssigned = legs.some(leg => leg.rotation !== null);
    const cancel = {
        ...item(actions.cancel, {}, legs.length > 1 ? 'Cancel legs…' : 'Cancel leg or series…'),
        isDestructive: true,
    };
    return [
        ferries(actions, legs[0] && legs.length === 1 ? mismatchesOf(board, legs[0]) : []),
        legs.length === 1 ? [item(actions.trip, {}, actions.trip.label)] : [],
        [item(actions.edit), item(actions.retime), item(actions.copy), item(actions.new), item(actions.back)],
        [
            item(actions.move),
            ...(isAssigned ? [item(actions.swap)] : board.airplanes.size ? [item(actions.season)] : []),
            ...(isAssigned
                ? [item(actions.assign), item(actions.unassign, {}, actions.unassign.label), item(actions.release)]
                : []),
        ],
        [actions.pin, actions.unpin]
            .filter(it => pinnable(board, legs, it === actions.pin).length)
            .map(it => item(it, {}, it.label)),
        legs[0] && board.lineOf(legs[0])?.registration ? [item(actions.ground)] : [],
        [cancel],
    ];
}

/**
 * Returns the groups of items for a point without a leg.
 * @param {Board} board
 * @param {Actions} actions
 * @param {import('../../board/layout.js').Hit|null} hit
 */
function forBackground(board, actions, hit) {
    const line = hit?.line ?? null;
    const time = hit && hit.x >= board.headWidth ? hit.time : null;
    const rotation = line && ((time !== null && rotationFor(line, time)) || rotationInView(board, line));
    const mismatches =
        time === null
            ? []
            : mismatchesAround(board, line, time, (arrival, next) => arrival.departure <= time && time <= next.arrival);
    const assign = rotation
        ? item(actions.assign, { rotation: rotation.id }, `Assign rotation ${rotation.name ?? ''}…`)
        : item(actions.assign);
    return [
        ferries(actions, mismatches),
        [item(actions.new, { line, time: time ?? board.span[0] + 2 * board.scale.perPixel }, 'New leg or series…')],
        line?.registration
            ? [actions.maintenance, actions.ground].map(it => item(it, time === null ? { line } : { line, time }))
            : [],
        [...(board.schedule.rotations.size ? [assign] : []), ...(board.hasLegs ? [item(actions.season)] : [])],
    ];
}

/**
 * Opens the menu at the pointer or, for the keyboard, at the selected leg.
 * @param {Board} board
 * @param {Actions} actions
 * @param {import('../changes.js').Changes} changes
 * @param {MouseEvent|null} event
 */
export function openContextMenu(board, actions, changes, event) {
    const hit = event && board.hit(event);
    const maintenance = hit && periodAt(board, hit);
    if (event && maintenance && actions.maintenance.isAllowed()) {
        const edit = {
            label: 'Edit maintenance period…',
            key: '',
            run: () => actions.maintenance.run({ maintenance }),
        };
        const remove = {
            label: 'Delete maintenance period',
            key: '',
            isDestructive: true,
            run: () => void changes.make(periodChange(maintenance, null)),
        };
        return contextMenu([[edit], [remove]], event.clientX, event.clientY, board.surface);
    }
    if (hit?.leg && !board.picked.has(hit.leg.id)) board.pick([hit.leg.id]);
    const leg = hit ? hit.leg : pickedLegs(board).at(-1);
    const frame = board.surface.getBoundingClientRect();
    const bar = leg && board.layout.place(leg);
    const x = event?.clientX ?? frame.x + Math.max(board.headWidth, bar?.x ?? 0);
    const y = event?.clientY ?? frame.y + (bar ? bar.y + bar.height : board.sheet.axisHeight);
    contextMenu(leg ? forLegs(board, actions) : forBackground(board, actions, hit), x, y, board.surface);
}
