// Offers a minimum ground time for the airports of a new leg that have none. Planning creates no turn without one.

import { airportMinimum } from '../../board/lines.js';
import { MINUTE, duration } from '../../board/time.js';
import { quoted } from '../statements.js';
import { field, fieldRow, selectInput } from './fields.js';

/** The minimum ground times that forms offer, in minutes. */
const MINIMUMS = [15, 20, 25, 30, 35, 40, 45, 60, 90, 120];

/** @param {string} name */
export const minimumInput = name =>
    selectInput(name, [['', 'None'], ...MINIMUMS.map(it => /** @type {const} */ ([String(it), duration(it)]))], '');

export class MinimumFields {
    element = fieldRow();
    /** @type {Map<string, HTMLSelectElement>} */
    #inputs = new Map();

    /** @param {import('../../board/board.js').Board} board */
    constructor(board) {
        this.board = board;
        this.element.hidden = true;
    }

    /**
     * Shows a field for each airport that needs one. Returns the statements that store the chosen minimums, and the one
     * at the destination in microseconds.
     * @param {{ from: string, to: string, type: string }} leg
     */
    read({ from, to, type }) {
        const { schedule, airplanes } = this.board;
        const isNeeded = [...airplanes.values()].some(it => (!type || it.type === type) && !it.minutes);
        /** @param {string} code */
        const lacks = code => !schedule.rules.has(`${code} ${type}`) && !airportMinimum(schedule, { to: code, type });
        const codes = isNeeded ? [...new Set([from, to])].filter(lacks) : [];
        if (codes.join() !== [...this.#inputs.keys()].join()) {
            this.#inputs = new Map(codes.map(code => [code, minimumInput(`minimum_${code}`)]));
            const fields = [...this.#inputs].map(([code, input]) => field(`Minimum ground time at ${code}`, input));
            this.element.replaceChildren(...fields);
        }
        this.element.hidden = !codes.length;

        const chosen = [...this.#inputs].filter(([, input]) => input.value);
        const statements = chosen.map(([code, { value }]) => ({
            sql: `INSERT INTO airports (code, minimum_ground_time, time_zone)
  VALUES (${quoted(code)}, '${value} minutes', (SELECT time_zone FROM known_airports WHERE code = ${quoted(code)}))
  ON CONFLICT (code) DO UPDATE SET minimum_ground_time = excluded.minimum_ground_time`,
        }));
        return { statements, atDestination: Number(this.#inputs.get(to)?.value ?? 0) * MINUTE };
    }
}
