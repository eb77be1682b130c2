// Time formatting and time zones. Timestamps are microseconds since 1970, and days are counted from 1970.

export const MINUTE = 60e6;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

const WEEKDAYS = ['Thu', 'Fri', 'Sat', 'Sun', 'Mon', 'Tue', 'Wed'];
const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const LONG_MONTHS = ['January', 'February', 'March', 'April', 'May', 'June', 'July', 'August', 'September',
    'October', 'November', 'December'];

/** @param {number} number */
const two = number => String(number).padStart(2, '0');

/**
 * Formats the time of day: `05:45`.
 * @param {number} time @param {number} [offset] minutes ahead of UTC
 */
export function clock(time, offset = 0) {
    const minutes = Math.floor(time / MINUTE + offset);
    const ofDay = ((minutes % 1440) + 1440) % 1440;
    return `${two(Math.floor(ofDay / 60))}:${two(ofDay % 60)}`;
}

/**
 * Returns the day of a timestamp at a UTC offset in minutes.
 * @param {number} time @param {number} [offset]
 */
export const dayOf = (time, offset = 0) => Math.floor((time + offset * MINUTE) / DAY);

/**
 * Returns the year, the zero-based month and the day of the month.
 * @param {number} day @returns {[number, number, number]}
 */
export function dateOf(day) {
    const date = new Date(day * 86400e3);
    return [date.getUTCFullYear(), date.getUTCMonth(), date.getUTCDate()];
}

/**
 * Returns the first day of a day's month, and that of the next month.
 * @param {number} day
 */
export function monthOf(day) {
    const [year, month] = dateOf(day);
    return [month, month + 1].map(it => Date.UTC(year, it, 1) / 86400e3);
}

/**
 * Returns the weekday, from 0 for Monday to 6 for Sunday.
 * @param {number} day
 */
export const weekday = day => (((day + 3) % 7) + 7) % 7;

/**
 * Formats the weekday: `Tue`.
 * @param {number} day
 */
export const weekdayName = day => WEEKDAYS[((day % 7) + 7) % 7] ?? '';

/**
 * Formats a day as `Tue 3 Nov`, optionally with the year.
 * @param {number} day @param {boolean} [hasYear]
 */
export function dayName(day, hasYear = false) {
    const [year, month, date] = dateOf(day);
    return `${weekdayName(day)} ${date} ${MONTHS[month]}${hasYear ? ` ${year}` : ''}`;
}

/**
 * Formats a range of days, or a single day once. The first day has a year only if it differs from the last day's.
 * @param {number} first @param {number} last
 */
export const daysName = (first, last) =>
    `${first === last ? '' : `${dayName(first, dateOf(first)[0] !== dateOf(last)[0])} – `}${dayName(last, true)}`;

/**
 * Formats the time of a user's action in the browser's time zone: `Tue 3 Nov 2026 14:05`.
 * @param {Date} date
 */
export function timestampName(date) {
    const [time, offset] = [date.getTime() * 1000, -date.getTimezoneOffset()];
    return `${dayName(dayOf(time, offset), true)} ${clock(time, offset)}`;
}

/**
 * Formats the month of a day: `November 2026`.
 * @param {number} day
 */
export function monthName(day) {
    const [year, month] = dateOf(day);
    return `${LONG_MONTHS[month]} ${year}`;
}

/**
 * Formats a day as `2026-11-03`.
 * @param {number} day
 */
export const isoDay = day => new Date(day * 86400e3).toISOString().slice(0, 10);

/**
 * Formats a timestamp in ISO 8601 with microsecond precision, for the database.
 * @param {number} time
 */
export function isoTime(time) {
    const rounded = Math.round(time);
    const whole = Math.floor(rounded / 1e6);
    const rest = String(rounded - whole * 1e6).padStart(6, '0');
    return `${new Date(whole * 1000).toISOString().slice(0, 19)}.${rest}Z`;
}

/**
 * Formats a duration in minutes as `2:05`.
 * @param {number} minutes
 */
export function duration(minutes) {
    const size = Math.abs(Math.round(minutes));
    return `${minutes < 0 ? '−' : ''}${Math.floor(size / 60)}:${two(size % 60)}`;
}

/** A time zone with cached UTC offsets. */
export class Zone {
    /** @type {Map<number, number>} */
    #offsets = new Map();
    /** @type {Map<number, number>} */
    #changes = new Map();
    /** @type {Intl.DateTimeFormat | null} */
    #format;

    /** @param {string} name of the IANA database */
    constructor(name = 'UTC') {
        this.name = name;
        this.#format = name === 'UTC' ? null : new Intl.DateTimeFormat('en-GB', {
            timeZone: name, hourCycle: 'h23', year: 'numeric', month: 'numeric', day: 'numeric',
            hour: 'numeric', minute: 'numeric',
        });
    }

    /**
     * Returns the UTC offset at a timestamp, in minutes.
     * @param {number} time
     */
    offset(time) {
        if (!this.#format) return 0;
        const day = Math.floor(time / DAY);
        const before = this.#ofDay(day);
        const after = this.#ofDay(day + 1);
        if (before === after) return before;
        return time < this.#change(day, before) ? before : after;
    }

    /**
     * Returns the timestamp at which a local day starts.
     * @param {number} day
     */
    start(day) {
        const guess = day * DAY - this.offset(day * DAY) * MINUTE;
        return day * DAY - this.offset(guess) * MINUTE;
    }

    /**
     * Returns the timestamps in a day at which the local hour is a multiple of `step`.
     * @param {number} day @param {number} step
     */
    hours(day, step) {
        const [from, to] = [this.start(day), this.start(day + 1)];
        const found = [from];
        for (let at = from + HOUR, last = 0; at < to; at += HOUR) {
            const hour = to - from === DAY ? (at - from) / HOUR : Math.floor((at - day * DAY) / HOUR + this.offset(at) / 60);
            // An hour repeats when daylight saving time ends.
            if (hour % step === 0 && hour !== last) found.push(at);
            last = hour;
        }
        return found;
    }

    /**
     * Returns the timestamp at which the UTC offset changes during a local day, or null.
     * @param {number} day
     */
    changes(day) {
        if (!this.#format) return null;
        const [from, to] = [this.start(day), this.start(day + 1)];
        if (to - from === DAY) return null;
        for (const utcDay of [Math.floor(from / DAY), Math.floor(to / DAY)]) {
            const before = this.#ofDay(utcDay);
            if (before === this.#ofDay(utcDay + 1)) continue;
            const at = this.#change(utcDay, before);
            if (at >= from && at < to) return at;
        }
        return null;
    }

    /** @param {number} day */
    #ofDay(day) {
        let offset = this.#offsets.get(day);
        if (offset === undefined) {
            offset = this.#read(day * DAY);
            this.#offsets.set(day, offset);
        }
        return offset;
    }

    /**
     * Finds the timestamp within a UTC day at which the offset changes from `before`.
     * @param {number} day @param {number} before
     */
    #change(day, before) {
        let at = this.#changes.get(day);
        if (at === undefined) {
            let [low, high] = [0, 1440];
            while (high - low > 1) {
                const middle = (low + high) >> 1;
                if (this.#read(day * DAY + middle * MINUTE) === before) low = middle;
                else high = middle;
            }
            at = day * DAY + high * MINUTE;
            this.#changes.set(day, at);
        }
        return at;
    }

    /** @param {number} time */
    #read(time) {
        const parts = this.#format?.formatToParts(time / 1000) ?? [];
        /** @param {string} type */
        const part = type => Number(parts.find(it => it.type === type)?.value ?? 0);
        const local = Date.UTC(part('year'), part('month') - 1, part('day'), part('hour'), part('minute'));
        return Math.round(local / 60e3 - Math.floor(time / MINUTE));
    }
}

export const UTC = new Zone();

/** @type {Map<string, Zone>} */
const zones = new Map();

/**
 * Returns the time zone of an airport, if it is known.
 * @param {ReadonlyMap<string, { zone: string|null }>} airports @param {string} code
 */
export function zoneAt(airports, code) {
    const name = airports.get(code)?.zone;
    if (name && !zones.has(name)) zones.set(name, new Zone(name));
    return zones.get(name ?? '') ?? null;
}

/** The attributes of a field for a date with a time. The browser's own field has a 12-hour clock in some locales. */
export const DATE_TIME_FIELD = { type: 'text', placeholder: 'YYYY-MM-DD HH:MM', title: 'YYYY-MM-DD HH:MM', autocomplete: 'off' };

/**
 * Formats a timestamp as `2026-11-02 14:05`.
 * @param {number} time
 */
export const dateTimeText = time => isoTime(time).slice(0, 16).replace('T', ' ');

/**
 * Converts a text such as `2026-11-02 14:05` to ISO 8601 without a zone. Returns null if no such time exists.
 * @param {string} text
 */
export function readDateTime(text) {
    const [, date, hours = '', minutes] = /^([1-9]\d{3}-\d\d-\d\d)[ T]+(\d\d|\d(?=:)):?(\d\d)$/.exec(text.trim()) ?? [];
    const iso = `${date}T${hours.padStart(2, '0')}:${minutes}`;
    return new Date(`${iso}Z`).toJSON()?.startsWith(iso) ? iso : null;
}
