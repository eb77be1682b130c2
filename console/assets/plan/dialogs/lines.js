// Forms for assigning legs or their series to an aircraft, and for swapping the legs of two aircraft.

import { flightOf } from '../../board/bar.js';
import { allLines } from '../../board/lines.js';
import { button, make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { dayName, isoDay } from '../../board/time.js';
import { minimumsOf } from '../draft.js';
import { fittingLines } from '../fits.js';
import { Hand, laterRotations, nameOf, rotationFor, wholeFlights } from '../hand.js';
import { report } from '../messages.js';
import { difference, violationsOf } from '../rules.js';
import { instant, moveFrom, newId, newRotation, place, quoted, swap } from '../statements.js';
import { nameOfLeg } from '../words.js';
import { dateInput, field, readDay, textInput, tick } from './fields.js';
import { Form } from './form.js';
import { flightKey, selectionName } from './leg.js';
import { Overlaps } from './overlaps.js';
import { Scope } from './series.js';
import { READ_MAX, readLegs } from './stored.js';
import { shownDay } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../../board/board.js').Line} Line */
/** @typedef {import('../changes.js').Changes} Changes */
/** @typedef {import('../rules.js').Leg} Leg */

/** The maximum number of suggested aircraft. */
const OFFERED_MAX = 8;

/**
 * Finds a line by registration or rotation name. A partial match must be unique.
 * @param {readonly Line[]} lines
 * @param {string} text
 */
function find(lines, text) {
    const wanted = text.trim().toLowerCase();
    if (!wanted) return null;
    const names = lines.map(line =>
        [line.registration, ...line.rotations.map(it => it.name)].map(it => it?.toLowerCase()),
    );
    const at = names.findIndex(it => it.includes(wanted));
    const near = at < 0 ? names.flatMap((it, index) => (it.some(name => name?.includes(wanted)) ? [index] : [])) : [at];
    return near.length === 1 ? (lines[near[0] ?? -1] ?? null) : null;
}

/**
 * Gives each move without a rotation the one that the line flies at that time. `creation` returns the statements that
 * create a rotation for the moves that precede all of the line's.
 * @template {{ leg: Leg, departure: number, rotation: string|null }} T
 * @param {Line|null} line null leaves the moves unassigned
 * @param {readonly T[]} moves
 */
export function placeOn(line, moves) {
    const created = newId();
    return {
        moves: moves.map(it => ({
            ...it,
            line,
            rotation: line && (it.rotation ?? rotationFor(line, it.departure)?.id ?? created),
        })),
        /** @param {readonly { leg: Leg, rotation: string|null }[]} stored */
        creation: stored => {
            const first = stored.find(it => it.rotation === created)?.leg;
            // Use the same naming scheme as `chain_open_legs`.
            return first
                ? newRotation(
                      created,
                      `${flightOf(first)} ${first.from} ${isoDay(first.day)}`,
                      line?.registration ?? null,
                  )
                : [];
        },
    };
}

/**
 * Builds the change that assigns the legs of a scope's series to a line.
 * @param {Scope} scope @param {Overlaps} overlaps @param {Line} line
 */
async function seriesOn(scope, overlaps, line) {
    const selection = await scope.read();
    if (typeof selection === 'string') return selection;
    const others = selection.legs.filter(leg => line.rotations.every(it => it.id !== leg.rotation));
    const { moves, creation } = placeOn(
        line,
        others.map(leg => ({ ...leg, leg, rotation: null })),
    );
    const placed = await overlaps.resolve(moves);
    if (typeof placed === 'string') return placed;
    const statements = [...creation(placed.moves), ...place(placed.moves), ...placed.after];
    const title = `${selectionName(selection.selected)} assigned to ${nameOf(line)}${selection.days}`;
    return statements.length ? { title, statements, moves: [] } : 'No leg would change its aircraft.';
}

/**
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
export function openMove(board, changes, legs) {
    const whole = wholeFlights(board, legs);
    const [first] = whole;
    if (!first) return null;
    const lines = allLines(board.schedule);
    const hand = new Hand(board, whole, first);
    const names = make(
        'datalist',
        { id: 'planning-lines' },
        ...lines.map(line => make('option', { value: nameOf(line) })),
    );
    const input = textInput('aircraft', '', { list: 'planning-lines', autofocus: '' });
    const offers = make('p', { class: 'offers' }, 'Looking for available aircraft…');
    fittingLines(board, hand, lines).then(
        ({ fitting, free }) => {
            const found = fitting.length ? fitting : free;
            const buttons = found.slice(0, OFFERED_MAX).map(line =>
                button(nameOf(line), () => {
                    input.value = nameOf(line);
                    input.focus();
                    form.changed();
                }),
            );
            const more = found.length > OFFERED_MAX ? [`and ${found.length - OFFERED_MAX} more`] : [];
            const said = fitting.length
                ? 'Available:'
                : free.length
                  ? 'Available, but with a violation:'
                  : 'No aircraft of this type is available.';
            offers.replaceChildren(said, ...buttons, ...more);
        },
        () => offers.remove(),
    );
    const behind = tick('and all following legs of this aircraft');
    const [scope, overlaps] = [new Scope(board, whole), new Overlaps(board)];
    /** @type {Node[]} */
    const fields = [scope.subject, field('Aircraft', input, 'A registration or a rotation name'), names];
    fields.push(offers, ...scope.elements, overlaps.element);
    if (first.rotation !== null) fields.push(behind.label);
    const form = new Form(board, changes, 'Assign to aircraft', fields, () => {
        behind.label.hidden = scope.isSeries;
        if (!scope.isSeries) overlaps.element.hidden = true;
        const line = find(lines, input.value);
        if (!line)
            return input.value.trim()
                ? 'This name does not identify exactly one aircraft or rotation.'
                : 'Choose an aircraft.';
        const shown = board.lines.find(it => it.id === line.id) ?? line;
        if (scope.isSeries) return seriesOn(scope, overlaps, shown);

        // Another user may have changed the legs since the form opened.
        const current = whole.map(leg => board.leg(leg.id) ?? leg);
        const [leading = first] = current;
        if (behind.input.checked && leading.rotation !== null) return fromHere(board, leading, shown);
        const moved = new Hand(board, current, leading);
        moved.aim(0, shown);
        return moved.isMoved ? moved.change : 'The legs are already assigned there.';
    });
    return form.open();
}

/**
 * Builds the change that moves a leg and all following legs to another line.
 * @param {Board} board
 * @param {Leg} leg
 * @param {Line} line
 */
function fromHere(board, leg, line) {
    const target = rotationFor(line, leg.departure);
    if (!target) return `${nameOf(line)} has no rotation at this time: move a leg there first.`;
    if (target.id === leg.rotation) return 'The legs are already assigned there.';
    const later = line.registration ? laterRotations(board, leg) : [];
    const from = board.lineOf(leg)?.registration ?? null;
    const title = `${flightOf(leg)} on ${dayName(shownDay(leg))} and following legs assigned to ${nameOf(line)}`;
    const statements = moveFrom({ leg, registration: from, later }, target.id, line.registration);
    return { title, statements, moves: [] };
}

/** @typedef {{ line: Line, leg: Leg, later: string[] }} Side The first swapped leg of an aircraft, and its later rotations. */

/**
 * Returns the condition for the legs of a side.
 * @param {Side} side
 */
const legsFrom = ({ leg, later }) =>
    `rotation_id IN (${[leg.rotation ?? '', ...later].map(quoted).join(', ')}) AND departure_time >= ${instant(leg.departure)}`;

/**
 * Returns the first last day of a swap that causes no violation, or else the fewest. Returns null if the aircraft end no
 * day at the same station, or if swapping all later legs causes fewer violations.
 * @param {Board} board @param {Side[]} sides
 */
async function proposedEnd(board, sides) {
    const legs = await Promise.all(sides.map(it => readLegs(board, legsFrom(it))));
    /** @param {Leg[][]} flown the legs of both aircraft */
    const violations = flown =>
        sides.flatMap(({ line, leg }, at) => {
            const periods = line.periods.filter(it => it.end > leg.departure);
            const chain = { registration: line.registration, rotations: [{ id: '', legs: flown[at] }], periods };
            return violationsOf(chain, minimumsOf(board, line));
        });
    const current = violations(legs);
    /** @param {Leg[][]} flown */
    const countNew = flown => difference(current, violations(flown)).appeared.length;

    const start = Math.max(...sides.map(it => shownDay(it.leg)));
    const days = [...new Set(legs.flat().map(it => shownDay(it)))].filter(it => it >= start).sort((a, b) => a - b);
    let [best, limit] = [/** @type {number|null} */ (null), countNew(legs.toReversed()) + 1];
    for (const day of days) {
        const [one, two] = legs.map(own => {
            const flights = new Set(own.filter(leg => shownDay(leg) <= day).map(flightKey));
            const end = own.findLastIndex(leg => flights.has(flightKey(leg))) + 1;
            return { swapped: own.slice(0, end), later: own.slice(end) };
        });
        if (one.swapped.at(-1)?.to !== two.swapped.at(-1)?.to) continue;

        const count = countNew([two.swapped.concat(one.later), one.swapped.concat(two.later)]);
        if (!count) return day;
        if (count < limit) [best, limit] = [day, count];
    }
    return best;
}

/**
 * @param {Board} board
 * @param {Changes} changes
 * @param {Leg[]} legs
 */
export function openSwap(board, changes, legs) {
    /**
     * The first selected leg of each line.
     * @type {Map<Line, Leg>}
     */
    const firsts = new Map();
    for (const leg of legs) {
        const line = board.lineOf(leg);
        if (line && !firsts.has(line)) firsts.set(line, leg);
    }
    const [one, two] = [...firsts].map(([line, leg]) => ({
        line,
        leg,
        registration: line.registration,
        later: laterRotations(board, leg),
    }));
    if (!one || !two || firsts.size !== 2) {
        report(
            board,
            'warning',
            'Select one leg in each of two rows (Ctrl+click). The aircraft swap from those legs onward.',
        );
        return null;
    }
    // Later rotations are swapped only if both lines have an aircraft.
    if (one.registration === null || two.registration === null) [one.later, two.later] = [[], []];
    const from = [one, two].map(it => `${nameOf(it.line)} starting with ${nameOfLeg(it.leg)}`);
    const title = `${nameOf(one.line)} and ${nameOf(two.line)} swapped from ${dayName(shownDay(one.leg))}`;
    const until = dateInput('until', '');
    let isProposing = true;
    until.addEventListener('input', () => (isProposing = false));
    const fields = [
        ...from.map(it => make('p', { class: 'subject' }, it)),
        field(
            'Last day (optional)',
            until,
            `The aircraft return to their own legs after the flights that start on this ${look.isLocal ? 'local' : 'UTC'} date. Without one, all later legs are swapped. The first day that causes no violation is proposed, if there is one.`,
        ),
    ];
    return new Form(board, changes, 'Swap aircraft', fields, async () => {
        const common = isProposing ? await proposedEnd(board, [one, two]) : null;
        if (isProposing && common !== null) until.value = isoDay(common);
        isProposing = false;

        if (!until.value && !until.validity.badInput) return { title, statements: swap(one, two), moves: [] };
        const last = readDay(until.value);
        if (last === null) return 'Complete the last day, or clear it.';
        if (last < Math.max(shownDay(one.leg), shownDay(two.leg))) return 'The swap ends before it starts.';
        const moves = [];
        for (const [side, other] of /** @type {const} */ ([
            [one, two],
            [two, one],
        ])) {
            const read = await readLegs(board, `${legsFrom(side)} AND day_of_origin <= ${quoted(isoDay(last + 1))}`);
            if (read.length >= READ_MAX) return 'The swap has too many legs. Choose an earlier last day.';
            const rotationAt = (/** @type {number} */ time) =>
                (other.later.length ? rotationFor(other.line, Math.max(time, other.leg.departure))?.id : null) ??
                other.leg.rotation;
            // The legs of a through flight stay together.
            const flights = new Set(read.filter(leg => shownDay(leg) <= last).map(flightKey));
            moves.push(
                ...read
                    .filter(leg => flights.has(flightKey(leg)))
                    .map(leg => ({ ...leg, leg, line: other.line, rotation: rotationAt(leg.departure) })),
            );
        }
        return { title: `${title} to ${dayName(last)}`, statements: place(moves), moves: [] };
    }).open();
}
