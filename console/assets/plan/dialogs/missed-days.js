// Suggestions to extend the period of a series whose weekdays change.

import { dayName, isoDay } from '../../board/time.js';
import { missedDay } from './calendar.js';
import { Suggestion } from './fields.js';

/** @typedef {import('./calendar.js').Period} Period */

export class MissedDays {
    #missed = { firstDay: new Suggestion(), lastDay: new Suggestion() };
    elements = Object.values(this.#missed).map(it => it.element);

    /** @param {HTMLInputElement} from @param {HTMLInputElement} to the fields of the period */
    constructor(from, to) {
        this.from = from;
        this.to = to;
    }

    /**
     * A period starts and ends on the old weekdays, so a new weekday can miss the first or the last week.
     * @param {Period} before @param {Period} after @param {number|null} today the earliest day to offer
     */
    offer(before, after, today) {
        for (const [end, input, verb] of /** @type {const} */ ([
            ['firstDay', this.from, 'starts after'],
            ['lastDay', this.to, 'ends before'],
        ])) {
            const day = missedDay(before, after, end);
            if (day === undefined || day < (today ?? -Infinity)) this.#missed[end].hide();
            else
                this.#missed[end].show(`The period ${verb} ${dayName(day)}.`, `Include ${dayName(day)}`, [
                    [input, isoDay(day)],
                ]);
        }
    }
}
