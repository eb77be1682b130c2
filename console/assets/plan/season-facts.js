// Summarises a planned season in terms of aircraft and flights. The generated rotations are of no interest to a planner.

import { breaches as marked } from '../board/marks.js';
import { duration } from '../board/time.js';
import { isChange, sumOf } from './effects.js';
import { outcomesOf } from './outcomes.js';
import { counted } from './words.js';

/** @typedef {import('./effects.js').Effects} Effects */

/** @type {(count: number, one: string, many: string, isLoss?: boolean) => Effects['facts']} */
const fact = (count, one, many, isLoss = false) =>
    count ? [{ text: counted(count, one, many), is_loss: isLoss }] : [];

/** @type {(count: number, one: string, many: string) => Effects['facts']} */
const loss = (count, one, many) => fact(count, one, many, true);

/**
 * Returns the lines of the preview and of the message after the save.
 * @param {Effects} effects
 * @param {import('./changes.js').Answer} answer
 */
export function seasonFacts({ counts, departed, assigned, hand_built }, { notices, breaches }) {
    return outcomesOf(notices, 'season').flatMap(season => {
        const added = `added (${duration(season.ferry_minutes)} block hours)`;
        const left = 'unassigned in the period';

        // A missed check is also a violation, but gets only its own line.
        const missed = season.missed_checks.count;
        const newInPeriod = Math.max(0, (counts.violations.new.maintenance ?? 0) - season.missed_periods.count);
        const otherNew = sumOf(counts.violations.new) - Math.min(missed, newInPeriod);
        const remaining = season.remaining_violations;
        const violation = missed ? 'other violation' : 'violation';
        // A save runs no house rule.
        const hasBreaches = (breaches?.total ?? marked.size) > 0;
        const oldBreaches = breaches ? breaches.total - breaches.added.count : 0;

        return [
            ...loss(season.grounded_legs.count, 'earlier leg overlaps maintenance', 'earlier legs overlap maintenance'),
            ...(isChange(counts) ? [] : [{ text: 'Nothing changes', is_loss: false }]),
            ...loss(sumOf(departed), 'departed leg affected', 'departed legs affected'),
            ...loss(season.opened.count, 'leg loses its aircraft', 'legs lose their aircraft'),
            ...loss(hand_built.count, 'hand-built rotation changes', 'hand-built rotations change'),
            ...loss(season.left, `leg stays ${left}`, `legs stay ${left}`),
            ...fact(assigned, 'leg assigned', 'legs assigned'),
            ...fact(season.moved, 'leg changes aircraft', 'legs change aircraft'),
            ...fact(counts.legs.unpinned, 'leg unpinned', 'legs unpinned'),
            ...fact(season.taken_from_other_types, 'leg taken from another type', 'legs taken from another type'),
            ...fact(season.added_ferries.count, `ferry flight ${added}`, `ferry flights ${added}`),
            ...fact(season.deleted_ferries.count, 'ferry flight removed', 'ferry flights removed'),
            ...loss(breaches?.added.count ?? 0, 'new breach of a house rule', 'new breaches of house rules'),
            ...loss(oldBreaches, 'breach of a house rule remains', 'breaches of house rules remain'),
            ...loss(breaches?.unchecked.length ?? 0, 'house rule not checked', 'house rules not checked'),
            ...loss(missed, 'check is missed', 'checks are missed'),
            ...fact(sumOf(counts.violations.resolved), 'violation resolved', 'violations resolved'),
            ...loss(otherNew, 'new violation', 'new violations'),
            ...loss(remaining - missed, `${violation} remains in the period`, `${violation}s remain in the period`),
            ...(remaining || hasBreaches ? [] : [{ text: 'no violation in the period', is_loss: false }]),
        ];
    });
}
