// The fields that add a return flight to a new leg.

import { MINUTE, dayOf, duration } from '../../board/time.js';
import { readDuration } from '../moments.js';
import { field, fieldRow, textInput, tick } from './fields.js';
import { flightText, readFlight } from './leg.js';

/** @typedef {import('./stored.js').NewLeg} NewLeg */
/** @typedef {import('./timing.js').Stations} Stations */

/** The optional return flight of a new leg. Its fields follow that leg until the user edits them. */
export class ReturnFlight {
    tick = tick('Add return flight', false, { name: 'return' });
    flight = textInput('return_flight', '', { class: 'code' });
    turn = textInput('return_turn', '');
    block = textInput('return_block', '');
    fields = fieldRow(
        field('Return flight', this.flight),
        field('Ground time before it', this.turn),
        field('Its block time', this.block),
    );
    /** @type {Set<EventTarget|null>} */
    #edited = new Set();

    constructor() {
        this.fields.hidden = true;
        this.fields.addEventListener('input', ({ target }) => this.#edited.add(target));
        this.tick.input.addEventListener('input', () => (this.fields.hidden = !this.tick.input.checked));
    }

    /**
     * Returns the return flights of legs, or a prompt.
     * @template {NewLeg} T
     * @param {T[]} legs @param {Stations} stations @param {number} minimum the ground time
     */
    of(legs, stations, minimum) {
        const [first] = legs;
        if (!first || !this.tick.input.checked) return [];
        const defaults = [
            flightText({ carrier: first.carrier, number: first.number + 1 }),
            duration(minimum / MINUTE),
            duration((first.arrival - first.departure) / MINUTE),
        ];
        for (const [at, input] of [this.flight, this.turn, this.block].entries())
            if (!this.#edited.has(input)) input.value = defaults[at] ?? '';
        const flight = readFlight(this.flight);
        const [turn, block] = [readDuration(this.turn.value), readDuration(this.block.value)];
        if (!flight) return 'Enter the number of the return flight, such as RB155.';
        if (turn === null || !block) return 'Enter the ground time and the block time as 1:30, or in minutes.';
        return legs.map(leg => {
            const [departure, arrival] = [leg.arrival + turn * MINUTE, leg.arrival + (turn + block) * MINUTE];
            const back = { ...leg, ...flight, from: leg.to, to: leg.from, departure, arrival, sequence: 1 };
            const offsets = stations.offsets(back);
            return { ...back, ...offsets, day: dayOf(departure, offsets.departureOffset) };
        });
    }
}
