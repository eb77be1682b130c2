// Derives the effects of a change from the database's response.

import { difference } from './rules.js';

/** @typedef {import('./hand.js').Change} Change */
/** @typedef {import('./changes.js').Answer} Answer */
/** @typedef {import('./words.js').ViolationRow} ViolationRow */

/**
 * Returns the violations that a change creates and resolves. Moving a leg does not change its designator, so duplicate
 * designators count only for the legs in `change.legs`.
 * @param {Change} change
 * @param {Answer} answer
 */
export function effectsOf(change, answer) {
    /** @param {ViolationRow} it */
    const counts = it => it.kind !== 'designator' || change.legs?.includes(it.leg) === true;
    return difference(answer.before.filter(counts), answer.after.filter(counts));
}
