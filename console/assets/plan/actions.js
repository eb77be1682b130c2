// The editing actions, which the keyboard, the leg's card, the context menu and links all run.

import { flightOf } from '../board/bar.js';
import { DAY } from '../board/time.js';
import { Hand, wholeFlights } from './hand.js';
import { withDialogs } from './lazy.js';
import { report } from './messages.js';
import { pin } from './statements.js';
import { roundTrip } from './trips.js';
import { counted } from './words.js';

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {import('./rules.js').Leg} Leg */
/**
 * The object of an action besides the selected legs: the row and time of a click, a rotation, the arriving leg of a
 * station mismatch, a series, or a maintenance period. `legs` replaces the selection.
 * With `isSeries`, a new flight starts as a series. With `asks`, an action that would save at once opens its dialog instead.
 * @typedef {{ line?: import('../board/lines.js').Line|null, time?: number, rotation?: string|null, arrival?: string,
 *    period?: import('./dialogs/series.js').Period|null, maintenance?: import('../board/periods.js').Period, asks?: boolean,
 *    legs?: Leg[], isSeries?: boolean }} Context
 */
/** @typedef {'new'|'edit'|'copy'|'retime'|'move'|'swap'|'unassign'|'assign'|'ferry'|'cancel'|'season'|'maintenance'|'ground'|'trip'|'back'|'release'|'pin'|'unpin'} Name */
/** @typedef {{ label: string, key: string, hint: string, isAllowed: () => boolean, run: (context?: Context) => void }} Action */
/** @typedef {Record<Name, Action>} Actions */

/** How far to search along a line for the leg before a station mismatch. */
const FAR = 21 * DAY;

/** The privileges that actions need besides updating legs, as `/api/me` names them, and their descriptions. */
const GRANTS = {
    insert: 'add legs',
    delete: 'cancel legs',
    assign: 'assign rotations',
    maintain: 'add maintenance periods',
};

/**
 * Returns the selected legs, ordered by departure.
 * @param {Board} board
 */
export const pickedLegs = board =>
    [...board.picked].flatMap(id => board.leg(id) ?? []).sort((a, b) => a.departure - b.departure);

/**
 * Returns the station mismatches on a line that satisfy a condition: the arriving leg and the route of a ferry flight.
 * @param {Board} board
 * @param {import('../board/lines.js').Line|null} line
 * @param {number} time
 * @param {(arrival: Leg, next: Leg) => boolean} isWanted
 */
export function mismatchesAround(board, line, time, isWanted) {
    const legs = line ? board.legsOf(line, time - FAR, time + FAR) : [];
    return legs.flatMap(arrival => {
        const violation = board.store.after(arrival).find(it => it.kind === 'continuity');
        const next = violation && legs.find(it => it.id === violation.other);
        return next && isWanted(arrival, next) ? [{ arrival: arrival.id, route: `${arrival.to}–${next.from}` }] : [];
    });
}

/**
 * Returns the station mismatches before and after a leg.
 * @param {Board} board
 * @param {Leg} leg
 */
export const mismatchesOf = (board, leg) =>
    mismatchesAround(board, board.lineOf(leg), leg.departure, (...pair) => pair.some(it => it.id === leg.id));

/**
 * Unassigns legs together with the other legs of their through flights.
 * @param {import('./changes.js').Changes} changes
 * @param {Leg[]} legs
 */
function unassign(changes, legs) {
    const whole = wholeFlights(
        changes.board,
        legs.filter(leg => leg.rotation !== null),
    );
    const [first] = whole;
    if (!first) return changes.board.say('The selected legs are already unassigned.');
    const hand = new Hand(changes.board, whole, first);
    hand.aim(0, null);
    void changes.make(hand.change);
}

/**
 * Returns the legs that can get a pin because they have an aircraft, or those that can lose it.
 * @param {Board} board @param {Leg[]} legs @param {boolean} isPinned the new value
 */
export const pinnable = (board, legs, isPinned) =>
    legs.filter(leg => (isPinned ? !leg.isPinned && board.lineOf(leg)?.registration : leg.isPinned));

/** @param {import('./changes.js').Changes} changes @param {Leg[]} selected @param {boolean} isPinned */
function setPins(changes, selected, isPinned) {
    const { board } = changes;
    // A pinned leg holds its whole through flight.
    const legs = pinnable(board, wholeFlights(board, selected), isPinned);
    if (!legs.length)
        return board.say(
            isPinned ? 'Only unpinned legs with an aircraft can be pinned.' : 'No selected leg is pinned.',
        );
    const title = `${legs.length === 1 ? flightOf(legs[0]) : counted(legs.length, 'leg')} ${isPinned ? 'pinned' : 'unpinned'}`;
    void changes.make({ title, statements: pin(legs, isPinned), moves: [], facts: () => [] });
}

/** @param {Board} board */
function selectTrip(board) {
    const [leg] = pickedLegs(board);
    const trip = leg && roundTrip(board, leg);
    board.surface.focus({ preventScroll: true });
    if (trip) board.pick(trip.map(it => it.id));
    else
        report(board, 'warning', leg ? 'No connecting legs return to the station of this leg.' : 'Select a leg first.');
}

/**
 * @param {import('./changes.js').Changes} changes
 * @param {import('./hold.js').Hold} hold
 * @param {import('./access.js').Access} access
 * @returns {Actions}
 */
export function makeActions(changes, hold, access) {
    const { board, draft } = changes;
    /**
     * @param {[string, string, string, (keyof typeof GRANTS)?]} names the label, the key, the hint and a further privilege
     * @param {boolean} needsLegs
     * @param {(dialogs: import('./lazy.js').Dialogs, legs: Leg[], context: Context) => unknown} run
     * @returns {Action}
     */
    const action = ([label, key, hint, grant], needsLegs, run) => ({
        label,
        key,
        hint,
        isAllowed: () => !access.refusal && (!grant || board.me.grants[grant]),
        // Wait until saved legs have been reloaded, so that fast input does not act on stale data.
        run: (context = {}) =>
            draft.whenRead(() => {
                board.surface.focus({ preventScroll: true });
                if (!access.check()) return;
                if (grant && !board.me.grants[grant])
                    return report(board, 'warning', `${board.me.user} cannot ${GRANTS[grant]}.`);
                if (needsLegs && !(context.legs ?? pickedLegs(board)).length)
                    return report(board, 'warning', 'Select a leg first.');
                hold.release();
                withDialogs(
                    board,
                    dialogs =>
                        document.querySelector('dialog.planning[open]') ??
                        run(dialogs, context.legs ?? pickedLegs(board), context),
                );
            }),
    });
    return {
        new: action(['New leg', 'I', 'Add a leg or a series', 'insert'], false, (dialogs, legs, context) =>
            dialogs.openNew(board, changes, legs, context),
        ),
        trip: {
            label: 'Select round trip',
            key: 'W',
            hint: 'Select the legs until the aircraft is back',
            isAllowed: () => true,
            run: () => selectTrip(board),
        },
        back: action(['Add return flight', 'V', 'Add a flight on the reverse route', 'insert'], true, (dialogs, legs) =>
            dialogs.openReturn(board, changes, legs),
        ),
        release: action(['Unassign series', 'Shift+O', 'Unassign the legs for a period'], true, (dialogs, legs) =>
            dialogs.openUnassign(board, changes, legs),
        ),
        edit: action(['Edit', 'E', 'Edit the leg or its series'], true, (dialogs, legs, { period }) =>
            dialogs.openEdit(board, changes, legs, period),
        ),
        copy: action(['Copy', 'C', 'Copy the leg or its series', 'insert'], true, (dialogs, legs, { period }) =>
            dialogs.openCopy(board, changes, legs, period),
        ),
        retime: action(['Retime', 'T', 'Change the time for one day or a period'], true, (dialogs, legs, { period }) =>
            dialogs.openRetime(board, changes, legs, period),
        ),
        move: action(['Assign to aircraft', 'M', 'Assign the legs to another aircraft'], true, (dialogs, legs) =>
            dialogs.openMove(board, changes, legs),
        ),
        swap: action(
            ['Swap aircraft', 'X', 'Swap two aircraft, starting with the selected legs'],
            true,
            (dialogs, legs) => dialogs.openSwap(board, changes, legs),
        ),
        unassign: action(['Unassign', 'O', 'Move to the unassigned legs'], true, (_, legs) => unassign(changes, legs)),
        pin: action(['Pin', 'Shift+P', 'Keep the legs on their aircraft in every plan'], true, (_, legs) =>
            setPins(changes, legs, true),
        ),
        unpin: action(['Unpin', 'Shift+U', 'Let planning move the legs'], true, (_, legs) =>
            setPins(changes, legs, false),
        ),
        assign: action(
            ['Assign rotation', 'R', 'Assign a whole rotation to an aircraft', 'assign'],
            false,
            (dialogs, [leg], { rotation }) => dialogs.openAssign(board, changes, rotation ?? leg?.rotation ?? null),
        ),
        ferry: action(
            ['Insert ferry flight', 'Y', 'Position the aircraft for its next leg', 'insert'],
            false,
            (dialogs, [leg], { arrival, asks }) => {
                const id = arrival ?? (leg && mismatchesOf(board, leg).at(-1)?.arrival);
                return id
                    ? dialogs.insertFerry(board, changes, id, asks === true)
                    : report(board, 'warning', 'Select a leg beside a station mismatch first.');
            },
        ),
        cancel: action(
            ['Cancel leg', 'Delete', 'Cancel the leg or its series', 'delete'],
            true,
            (dialogs, legs, { period }) => dialogs.openCancel(board, changes, legs, period),
        ),
        season: action(
            ['Plan season', 'B', 'Assign legs to the fleet and resolve violations', 'assign'],
            false,
            (dialogs, _, { period }) => dialogs.openSeason(board, changes, period),
        ),
        maintenance: action(
            ['New maintenance period', 'K', 'Add a maintenance period', 'maintain'],
            false,
            (dialogs, [leg], context) => dialogs.openPeriod(board, changes, leg, context),
        ),
        ground: action(
            ['Take out of service', 'A', 'Take an aircraft out of service and reassign its legs', 'maintain'],
            false,
            (dialogs, [leg], context) => dialogs.openOutOfService(board, changes, leg, context),
        ),
    };
}
