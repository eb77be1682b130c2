// The fields that describe a leg: flight number, stations, times, aircraft type and service type.

import { flightOf } from '../../board/bar.js';
import { make } from '../../board/page.js';
import { duration } from '../../board/time.js';
import { field, fieldRow, selectInput, textInput } from './fields.js';
import { Stations, arrivalOf, instantOf, readTime, timeText } from './timing.js';

/** @typedef {import('../../board/board.js').Board} Board */
/** @typedef {import('../rules.js').Leg} Leg */
/** @typedef {import('./timing.js').Time} Time */
/** @typedef {Pick<Leg, 'carrier'|'number'|'suffix'|'from'|'to'|'type'|'service'> & { std: Time, sta: Time }} Values */

/** An airline code of two letters or digits, or of three letters, then the number and the suffix. */
const FLIGHT = /^([A-Z]{3}|[A-Z0-9]{2}|[A-Z0-9]{3}(?=\s))\s*(\d{1,4})\s*([A-Z]?)$/;

/** The service types of SSIM, with the most common ones first. */
const SERVICE_TYPES = new Map([
    ['J', 'Scheduled passenger'], ['P', 'Positioning (ferry)'], ['F', 'Scheduled cargo'], ['C', 'Passenger charter'],
    ['G', 'Additional passenger'], ['A', 'Additional cargo'], ['B', 'Additional shuttle'], ['D', 'General aviation'],
    ['E', 'Government'], ['H', 'Cargo charter'], ['K', 'Training'], ['L', 'Passenger and cargo charter'], ['M', 'Mail'],
    ['I', 'Diplomatic'], ['N', 'Business aviation'],
    ['O', 'Special charter'], ['Q', 'Passenger and cargo'], ['R', 'Additional passenger and cargo'], ['S', 'Shuttle'],
    ['T', 'Technical test'], ['U', 'Surface, passenger'], ['V', 'Surface, cargo'], ['W', 'Military'], ['X', 'Technical stop'],
]);

/**
 * Creates the list of service types.
 * @param {string} value a letter, or an empty string for "Unchanged"
 */
export function serviceInput(value) {
    const options = [...SERVICE_TYPES].map(([letter, name]) => /** @type {const} */ ([letter, `${letter} · ${name}`]));
    return selectInput('service_type', SERVICE_TYPES.has(value) ? options : [[value, value || 'Unchanged'], ...options], value);
}

/**
 * Returns the prompt for an invalid aircraft type, or an empty string.
 * @param {string} type
 */
export const typePrompt = type => (/^[A-Z0-9]{0,4}$/.test(type) ? '' : 'An aircraft type has up to four letters and digits, such as 320.');

/** @param {HTMLInputElement} input */
export const codeOf = input => input.value.trim().toUpperCase();

/** @param {Partial<Leg>} leg */
function flightText({ carrier = '', number, suffix = '' }) {
    // Without a space, the last digit of a three-character code would belong to the number.
    return `${carrier}${/^..\d$|^\d..$|^.\d.$/.test(carrier) ? ' ' : ''}${number ?? ''}${suffix}`;
}

export class LegFields {
    /** The block time that the STA follows until the user edits it, or null. */
    #block;

    /**
     * @param {Board} board
     * @param {Partial<Leg> & { day: number }} leg the initial values
     * @param {() => number} dayOfOrigin returns the first day to which the times apply
     */
    constructor(board, leg, dayOfOrigin) {
        this.leg = leg;
        this.dayOfOrigin = dayOfOrigin;
        const ends = /** @type {const} */ ([[leg.from, leg.departureOffset], [leg.to, leg.arrivalOffset]]);
        this.stations = new Stations(board, ends.flatMap(([code, offset]) => (code && offset !== undefined ? [[code, offset]] : [])));
        this.#block = leg.departure && leg.arrival ? leg.arrival - leg.departure : null;
        this.flight = textInput('flight', flightText(leg), { autofocus: '', class: 'code', placeholder: 'RB154' });
        this.from = textInput('from', leg.from ?? '', { class: 'code', maxlength: '3' });
        this.to = textInput('to', leg.to ?? '', { class: 'code', maxlength: '3' });
        this.mode = selectInput('time_mode', [['local', 'Local time'], ['utc', 'UTC']], 'local');
        this.std = textInput('std', this.#initial('departure'), { placeholder: '09:45' });
        this.sta = textInput('sta', this.#initial('arrival'), { placeholder: '01:30 +1' });
        this.type = textInput('aircraft_type', leg.type ?? '', { class: 'code', maxlength: '4' });
        this.service = serviceInput(leg.service ?? 'J');
        this.hint = make('p', { class: 'hint' });
        this.elements = [
            fieldRow(field('Flight', this.flight), field('From', this.from), field('To', this.to),
                field('STD', this.std), field('STA', this.sta), field('Times in', this.mode)),
            fieldRow(field('Aircraft type', this.type), field('Service type', this.service)),
        ];
        this.std.addEventListener('input', () => this.#keepBlockTime());
        this.sta.addEventListener('input', () => {
            this.#block = null;
        });
        this.mode.addEventListener('input', () => this.#convert());
    }

    get isUtc() {
        return this.mode.value === 'utc';
    }

    /**
     * Returns whether the input has another meaning than the initial time.
     * @param {'departure'|'arrival'} end
     */
    isChanged(end) {
        const [time, airport, initial] = end === 'departure' ? [this.std, this.from, this.leg.from] : [this.sta, this.to, this.leg.to];
        return time.value.trim() !== this.#initial(end) || (!this.isUtc && codeOf(airport) !== initial);
    }

    /**
     * Returns the values, or a prompt for the first invalid field.
     * @returns {Promise<Values|string>}
     */
    async read() {
        const [, carrier, number, suffix = ''] = FLIGHT.exec(codeOf(this.flight)) ?? [];
        const [from, to, type] = [codeOf(this.from), codeOf(this.to), codeOf(this.type)];
        const [std, sta] = [readTime(this.std.value, this.isUtc), readTime(this.sta.value, this.isUtc)];
        if (!carrier || !Number(number)) return 'Enter the airline code and the flight number, such as RB154.';
        if (![from, to].every(code => /^[A-Z]{3}$/.test(code))) return 'Enter both stations as three-letter codes.';
        if (!std || !sta) return `Enter the ${std ? 'STA' : 'STD'} as 09:45. Add +1 for the day after the day of origin.`;
        if (typePrompt(type)) return typePrompt(type);
        await this.stations.load([from, to], this.dayOfOrigin());
        const assumed = [...new Set([from, to])].flatMap(code => {
            const offset = this.stations.of(code);
            return typeof offset === 'number' ? [`UTC${offset > 0 ? '+' : ''}${offset ? duration(offset) : ''} at ${code}`] : [];
        });
        this.hint.textContent = assumed.length && !this.isUtc ? `No time zone is registered, so local time is ${assumed.join(' and ')}.` : '';
        return { carrier, number: Number(number), suffix, from, to, type, service: this.service.value, std, sta };
    }

    /** @param {'departure'|'arrival'} end */
    #initial(end) {
        const time = this.leg[end];
        const code = end === 'departure' ? this.leg.from : this.leg.to;
        return time === undefined ? '' : timeText(time, this.leg.day, this.isUtc ? 0 : this.stations.of(code ?? ''));
    }

    /**
     * Writes a timestamp into a field.
     * @param {HTMLInputElement} input
     * @param {HTMLInputElement} airport
     * @param {number} time
     */
    #write(input, airport, time) {
        input.value = timeText(time, this.dayOfOrigin(), this.isUtc ? 0 : this.stations.of(codeOf(airport)));
    }

    #keepBlockTime() {
        const std = readTime(this.std.value, this.isUtc);
        if (!std || this.#block === null) return;
        this.#write(this.sta, this.to, instantOf(std, this.dayOfOrigin(), this.stations.of(codeOf(this.from))) + this.#block);
    }

    /** Rewrites the times after the time mode has changed, so that they keep their meaning. */
    #convert() {
        const day = this.dayOfOrigin();
        const [std, sta] = [readTime(this.std.value, !this.isUtc), readTime(this.sta.value, !this.isUtc)];
        if (!std || !this.leg.arrival) return;
        const departure = instantOf(std, day, this.stations.of(codeOf(this.from)));
        this.#write(this.std, this.from, departure);
        if (sta) this.#write(this.sta, this.to, arrivalOf(sta, day, this.stations.of(codeOf(this.to)), departure));
    }
}

/**
 * Formats the flight number and route: `RB154 FRA–DXB`.
 * @param {Pick<Leg, 'carrier'|'number'|'suffix'|'from'|'to'>} leg
 */
export const routeName = leg => `${flightOf(/** @type {Leg} */ (leg))} ${leg.from}–${leg.to}`;
