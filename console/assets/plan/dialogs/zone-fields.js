// Asks for the time zones of airports that have neither a stored nor a known one.

import { zoneAt } from '../../board/time.js';
import { chosenZones, knownZone } from '../zones.js';
import { field, fieldRow, selectInput } from './fields.js';

/**
 * Creates the list of time zones for an airport. Each entry starts with its city, so that typing finds it.
 * @param {string} code
 */
function zoneField(code) {
    const options = [...new Set([...Intl.supportedValuesOf('timeZone'), 'UTC'])]
        .map(name => /** @type {const} */ ([name, name.split('/').reverse().join(', ').replaceAll('_', ' ')]))
        .sort((a, b) => a[1].localeCompare(b[1]));
    const select = selectInput(`zone_${code}`, [['', 'Choose a city…'], ...options], chosenZones.get(code)?.zone ?? '');
    for (const name of ['input', 'change'])
        select.addEventListener(name, () => chosenZones.set(code, { zone: select.value }));
    return field(`Time zone of ${code}`, select, 'To keep it for all users, enter it under Data, Airports.');
}

export class ZoneFields {
    element = fieldRow();
    /** The codes that have a field, separated by commas. */
    #shown = '';

    /** @param {import('../../board/board.js').Board} board */
    constructor(board) {
        this.board = board;
        this.element.hidden = true;
    }

    /**
     * Shows a field for each airport that needs one. Returns the prompt for the first empty field, or an empty string.
     * @param {readonly string[]} codes
     */
    ask(codes) {
        const unknown = [...new Set(codes)].filter(code => !zoneAt(this.board.airports, code) && !knownZone(code));
        if (unknown.join() !== this.#shown) this.element.replaceChildren(...unknown.map(zoneField));
        this.#shown = unknown.join();
        this.element.hidden = !unknown.length;
        const unanswered = unknown.find(code => !zoneAt(chosenZones, code));
        return unanswered ? `Choose the time zone of ${unanswered}.` : '';
    }
}
