// What a change brings, by what the database has answered.

import { difference } from './rules.js';

/** @typedef {import('./hand.js').Change} Change */
/** @typedef {import('./changes.js').Answer} Answer */
/** @typedef {import('./words.js').Told} Told */

/**
 * The violations that a change brings and ends. Legs keep their designators wherever they are; so those count only where
 * the change asks for them.
 * @param {Change} change
 * @param {Answer} answer
 */
export function effectsOf(change, answer) {
    /** @param {Told} it */
    const counts = it => it.kind !== 'designator' || change.legs?.includes(it.leg) === true;
    return difference(answer.before.filter(counts), answer.after.filter(counts));
}
