// The fields that describe a leg: flight number, stations, times, aircraft type and service type.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { look } from '../../board/theme.js';
import { MINUTE, dayOf, duration } from '../../board/time.js';
import { movedDeparture } from '../moments.js';
import { field, fieldRow, selectInput, textInput } from './fields.js';
import { Stations, arrivalOf, instantOf, offsetAt, readTime, shifted, shownDay, timeText } from './timing.js';
import { ZoneFields } from './zone-fields.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./timing.js').Time} Time */
/** @typedef {Pick<Leg, 'carrier'|'number'|'suffix'|'from'|'to'|'type'|'service'> & { std: Time, sta: Time, sequence: number|null }} Values */

/** An airline code of two letters or digits, or of three letters, then the number and the suffix. */
const FLIGHT = /^([A-Z]{3}|[A-Z0-9]{2}|[A-Z0-9]{3}(?=\s))\s*(\d{1,4})\s*([A-Z]?)$/;

/** The service types of SSIM, with the most common ones first. */
const SERVICE_TYPES = new Map([
    ['J', 'Scheduled passenger'],
    ['P', 'Positioning (ferry)'],
    ['F', 'Scheduled cargo'],
    ['C', 'Passenger charter'],
    ['G', 'Additional passenger'],
    ['A', 'Additional cargo'],
    ['B', 'Additional shuttle'],
    ['D', 'General aviation'],
    ['E', 'Government'],
    ['H', 'Cargo charter'],
    ['K', 'Training'],
    ['L', 'Passenger and cargo charter'],
    ['M', 'Mail'],
    ['I', 'Diplomatic'],
    ['N', 'Business aviation'],
    ['O', 'Special charter'],
    ['Q', 'Passenger and cargo'],
    ['R', 'Additional passenger and cargo'],
    ['S', 'Shuttle'],
    ['T', 'Technical test'],
    ['U', 'Surface, passenger'],
    ['V', 'Surface, cargo'],
    ['W', 'Military'],
    ['X', 'Technical stop'],
]);

/**
 * Creates the list of service types.
 * @param {string} value a letter, or an empty string for "Unchanged"
 */
export function serviceInput(value) {
    const options = [...SERVICE_TYPES].map(([letter, name]) => /** @type {const} */ ([letter, `${letter} · ${name}`]));
    return selectInput(
        'service_type',
        SERVICE_TYPES.has(value) ? options : [[value, value || 'Unchanged'], ...options],
        value,
    );
}

/**
 * Returns the prompt for an invalid aircraft type, or an empty string.
 * @param {string} type
 */
export const typePrompt = type =>
    /^[A-Z0-9]{0,4}$/.test(type) ? '' : 'An aircraft type has up to four letters and digits, such as 320.';

/** @param {HTMLInputElement} input */
export const codeOf = input => input.value.trim().toUpperCase();

/**
 * Parses a flight such as `RB154A`. Returns null for invalid input.
 * @param {HTMLInputElement} input
 */
export function readFlight(input) {
    const [, carrier, number, suffix = ''] = FLIGHT.exec(codeOf(input)) ?? [];
    return carrier && Number(number) ? { carrier, number: Number(number), suffix } : null;
}

/** @param {Partial<Leg>} leg */
export function flightText({ carrier = '', number, suffix = '' }) {
    // Without a space, the last digit of a three-character code would belong to the number.
    return `${carrier}${/^..\d$|^\d..$|^.\d.$/.test(carrier) ? ' ' : ''}${number ?? ''}${suffix}`;
}

/** @param {{ departure: number, arrival: number }} leg */
const blockOf = ({ departure, arrival }) => arrival - departure;

export class LegFields {
    /** The block time that the STA follows until the user edits it, or null. */
    #block;
    /** The STA that last followed from the STD. */
    #followed = '';
    #hasTypedStd = false;

    /**
     * @param {Board} board
     * @param {Partial<Leg> & { day: number }} leg the initial values
     * @param {() => number} firstDate returns the first day to which the times apply
     * @param {boolean} [isEdit] whether the leg itself changes, so that a new STD stays near the old one
     */
    constructor(board, leg, firstDate, isEdit = false) {
        this.isEdit = isEdit;
        this.leg = leg;
        this.firstDate = firstDate;
        this.stations = new Stations(board, leg);
        this.zones = new ZoneFields(board);
        this.#block = leg.departure && leg.arrival ? leg.arrival - leg.departure : null;
        this.flight = textInput('flight', flightText(leg), { autofocus: '', class: 'code', placeholder: 'RB154' });
        this.from = textInput('from', leg.from ?? '', { class: 'code', maxlength: '3' });
        this.to = textInput('to', leg.to ?? '', { class: 'code', maxlength: '3' });
        this.std = textInput('std', this.#initial('departure'), { placeholder: '09:45' });
        this.sta = textInput('sta', this.#initial('arrival'), { placeholder: '01:30 +1' });
        this.#followed = this.sta.value;
        this.type = textInput('aircraft_type', leg.type ?? '', { class: 'code', maxlength: '4' });
        this.service = serviceInput(leg.service ?? 'J');
        this.sequence = textInput('leg_sequence', '', { maxlength: '2', placeholder: leg.number ? 'Unchanged' : '1' });
        this.blockTime = make('b', { 'data-block-time': '' });
        this.hint = make('p', { class: 'hint' });
        this.elements = [
            fieldRow(
                field('Flight', this.flight),
                field('From', this.from),
                field('To', this.to),
                field('STD', this.std),
                field('STA', this.sta),
            ),
            this.zones.element,
            fieldRow(
                field('Aircraft type', this.type),
                field('Service type', this.service),
                field('Leg of the flight', this.sequence),
                field('Block time', this.blockTime),
            ),
        ];
        this.#nameMode();
        this.std.addEventListener('input', () => {
            this.#hasTypedStd = true;
            this.#keepBlockTime();
        });
        // The suggested STD of a new leg is a point in time, whose local time depends on the chosen zone.
        this.zones.element.addEventListener('change', () => {
            if (!isEdit && !this.#hasTypedStd) this.std.value = this.#initial('departure');
        });
        this.sta.addEventListener('input', () => {
            this.#block = null;
        });
    }

    get isUtc() {
        return !look.isLocal;
    }

    /** Whether the input has another meaning than the initial STD. */
    get hasNewStd() {
        return (
            this.std.value.trim() !== this.#initial('departure') || (!this.isUtc && codeOf(this.from) !== this.leg.from)
        );
    }

    /** Whether the user has edited the STA, or the STD that it follows. */
    get hasNewSta() {
        return this.hasNewStd || !this.keepsBlockTime;
    }

    /** Whether the STA follows the STD, because the user has not edited it. */
    get keepsBlockTime() {
        return this.#block !== null;
    }

    /**
     * Returns the departure and the arrival on a date. All days share one block time, also across a clock change.
     * @param {Values} values
     * @param {number} day
     * @param {Leg} [leg] a leg that keeps its own STD and block time, unless the user has changed them
     */
    times({ from, to, std, sta }, day, leg) {
        const origin = this.stations.of(from, leg);
        const departure = leg && day === shownDay(leg) && !this.hasNewStd ? leg.departure : instantOf(std, day, origin);
        if (this.keepsBlockTime)
            return { departure, arrival: departure + (leg ? leg.arrival - leg.departure : (this.#block ?? 0)) };
        const first = instantOf(std, this.firstDate(), this.stations.of(from));
        return {
            departure,
            arrival: departure + arrivalOf(sta, this.firstDate(), this.stations.of(to), first) - first,
        };
    }

    /**
     * Returns the new times of a leg of a series. Its STD and block time change by as much as those of its model, so a
     * clock change between the two legs adds no hour. Another user's change stays only if the form has not changed that time.
     * @param {Values} values
     * @param {Leg & { initial: Leg, model: Leg|null }} leg
     */
    timesInSeries(values, leg) {
        const { departure, arrival } = this.#planned(values, leg.initial, leg.model);
        return {
            departure: this.hasNewStd ? departure : leg.departure,
            arrival: this.hasNewSta ? arrival : leg.arrival,
        };
    }

    /** @param {Values} values @param {Leg} initial the leg when the form opened @param {Leg|null} model */
    #planned(values, initial, model) {
        if (!model || (!this.isUtc && values.from !== model.from))
            return this.times(values, shownDay(initial), initial);
        const station = values.std.isUtc ? 0 : this.stations.of(model.from);
        const shift = instantOf(values.std, shownDay(model), offsetAt(station, model.departure)) - model.departure;
        const departure = this.hasNewStd ? shifted(initial.departure, shift, station) : initial.departure;
        const block = this.keepsBlockTime
            ? blockOf(initial)
            : blockOf(initial) + blockOf(this.times(values, shownDay(model))) - blockOf(model);
        return { departure, arrival: departure + block };
    }

    /**
     * Parses the STD. An edited leg moves to the nearer of two days.
     * @param {boolean} [isUtc] the time mode in which it was entered
     */
    #readStd(isUtc = this.isUtc) {
        const std = readTime(this.std.value, isUtc);
        const [{ departure }, day] = [this.leg, shownDay(this.leg, !isUtc)];
        if (!std || std.days !== null || !this.isEdit || departure === undefined) return std;
        const station = std.isUtc ? 0 : this.stations.of(codeOf(this.from));
        const moved = movedDeparture(
            { departure, departureOffset: offsetAt(station, departure) },
            { at: std.minutes, isUtc: false },
            null,
        );
        return { ...std, days: dayOf(moved, offsetAt(station, departure)) - day };
    }

    /**
     * Returns the values, or a prompt for the first invalid field.
     * @returns {Values|string}
     */
    read() {
        const flight = readFlight(this.flight);
        const [from, to, type] = [codeOf(this.from), codeOf(this.to), codeOf(this.type)];
        if (!flight) return 'Enter the airline code and the flight number, such as RB154.';
        if (![from, to].every(code => /^[A-Z]{3}$/.test(code))) return 'Enter both stations as three-letter codes.';
        // An edited leg has UTC offsets at its own airports.
        const missingZone = this.zones.ask(
            [from, to].filter(code => !this.isEdit || (code !== this.leg.from && code !== this.leg.to)),
        );
        if (missingZone) return missingZone;
        this.#keepBlockTime();
        const [std, sta] = [this.#readStd(), readTime(this.sta.value, this.isUtc)];
        if (!std || !sta) return `Enter the ${std ? 'STA' : 'STD'} as 09:45. Add +1 for the next day.`;
        if (typePrompt(type)) return typePrompt(type);
        if (!/^\d{0,2}$/.test(this.sequence.value.trim())) return 'The legs of a flight are numbered from 1.';
        const assumed = [...new Set([from, to])].flatMap(code => {
            const offset = this.stations.of(code);
            return typeof offset === 'number'
                ? [`UTC${offset > 0 ? '+' : ''}${offset ? duration(offset) : ''} at ${code}`]
                : [];
        });
        this.hint.textContent =
            assumed.length && !this.isUtc
                ? `No time zone is registered, so local time is the leg's own: ${assumed.join(' and ')}.`
                : '';
        if (std.days && readTime(this.std.value, this.isUtc)?.days === null) {
            this.hint.append(
                ` The STD is on the day ${std.days > 0 ? 'after' : 'before'} the date shown. For the same day, enter ${this.std.value.trim()} +0.`,
            );
        }
        const values = {
            ...flight,
            from,
            to,
            type,
            service: this.service.value,
            std,
            sta,
            sequence: Number(this.sequence.value) || null,
        };
        const { departure, arrival } = this.times(values, this.firstDate());
        this.blockTime.textContent = duration((arrival - departure) / MINUTE);
        return values;
    }

    /** @param {'departure'|'arrival'} end */
    #initial(end) {
        const time = this.leg[end];
        const code = end === 'departure' ? this.leg.from : this.leg.to;
        return time === undefined
            ? ''
            : timeText(time, shownDay(this.leg), this.isUtc ? 0 : this.stations.of(code ?? ''));
    }

    /**
     * Formats a timestamp at the airport in a field.
     * @param {HTMLInputElement} airport
     * @param {number} time
     */
    #text(airport, time) {
        return timeText(time, this.firstDate(), this.isUtc ? 0 : this.stations.of(codeOf(airport)));
    }

    #keepBlockTime() {
        const std = this.#readStd();
        if (!std || this.#block === null) return;
        const text = this.#text(
            this.to,
            instantOf(std, this.firstDate(), this.stations.of(codeOf(this.from))) + this.#block,
        );
        // A preview can run just before the user types here, and must neither refill the field nor drop its selection.
        if (text === this.#followed) return;
        this.sta.value = this.#followed = text;
        if (document.activeElement === this.sta) this.sta.select();
    }

    /** Returns the prompt for an STA that is not after the STD, with its likely cause. */
    get reversed() {
        return `The STA must be later than the STD. ${this.hint.textContent}`.trim();
    }

    #nameMode() {
        for (const input of [this.std, this.sta])
            input.previousElementSibling?.replaceChildren(
                `${input.name.toUpperCase()} (${this.isUtc ? 'UTC' : 'local'})`,
            );
    }

    /**
     * Rewrites the times after the time mode has changed, so that they keep their meaning.
     * @param {number} days the number of days by which the form's dates have moved
     */
    convert(days) {
        this.#nameMode();
        const day = this.firstDate() - days;
        const [std, sta] = [this.#readStd(!this.isUtc), readTime(this.sta.value, !this.isUtc)];
        if (!std || !this.leg.departure) return;
        const departure = instantOf(std, day, this.stations.of(codeOf(this.from)));
        this.std.value = this.#text(this.from, departure);
        if (sta)
            this.sta.value = this.#followed = this.#text(
                this.to,
                arrivalOf(sta, day, this.stations.of(codeOf(this.to)), departure),
            );
    }
}

/**
 * Formats the flight number and route: `RB154 FRA–DXB`.
 * @param {Pick<Leg, 'carrier'|'number'|'suffix'|'from'|'to'>} leg
 */
export const routeName = leg => `${flightOf(/** @type {Leg} */ (leg))} ${leg.from}–${leg.to}`;

/**
 * Returns a key that the legs of one flight on one day of origin share.
 * @param {Leg} leg
 */
export const flightKey = leg => `${flightOf(leg)} ${leg.day}`;

/**
 * Names selected legs in a title: `RB154 FRA–DXB`, `RB154, RB155` or `12 legs`.
 * @param {readonly Leg[]} legs
 */
export function selectionName(legs) {
    if (legs.length > 1 && new Set(legs.map(leg => routeName(leg))).size === 1)
        return `${legs.length.toLocaleString('en')} legs of ${routeName(legs[0])}`;
    if (legs.length > 4) return `${legs.length.toLocaleString('en')} legs`;
    return legs.map(leg => (legs.length > 1 ? flightOf(leg) : routeName(leg))).join(', ');
}
