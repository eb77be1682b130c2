// Times as they are typed, and local times as the database understands them.

import { rows, same } from './server.js';
import { localInstant, movedDeparture, readMoment, shiftName } from '../plan/moments.js';
import { DAY, MINUTE, Zone, isoTime } from '../board/time.js';

const TYPED = {
    '+10': { by: 10 }, '-1h': { by: -60 }, '−1h': { by: -60 }, '+1h30': { by: 90 }, '+ 2:05': { by: 125 }, '+90m': { by: 90 },
    '0945': { at: 585, isUtc: false }, '09:45': { at: 585, isUtc: false }, ' 9:45 ': { at: 585, isUtc: false },
    '0945Z': { at: 585, isUtc: true }, '0945 lt': { at: 585, isUtc: false },
    "+45'": { by: 45 }, '+1:75': null, '+1h75': null, '+1.5': null,
    '+0130': { by: 90 }, '-0100': { by: -60 }, '+045': { by: 45 }, '+05': { by: 5 }, '+130': { by: 130 }, '+0175': null,
    '2400': null, '0960': null, '10': null, '': null, '+': null, 'noon': null, '+1h75x': null,
};

const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Kolkata', 'Australia/Lord_Howe', 'UTC'];

/** Days around all changes of clocks of 2026, at times around the change. */
async function localTimesAreTheDatabases() {
    const days = ['2026-03-08', '2026-03-28', '2026-03-29', '2026-03-30', '2026-04-05', '2026-10-04', '2026-10-24', '2026-10-25', '2026-10-26', '2026-11-01'];
    const local = days.flatMap(day => ['00:00', '01:30', '01:59', '02:00', '02:30', '03:00', '12:00', '23:59'].map(time => [day, time]));
    for (const name of ZONES) {
        const zone = new Zone(name);
        const sql = `SELECT extract(epoch FROM local::timestamp AT TIME ZONE $2)::float8
            FROM unnest($1::text[]) WITH ORDINALITY AS it (local, at) ORDER BY at`;
        const expected = await rows(sql, [local.map(it => it.join(' ')), name]);
        local.forEach(([day, time], at) => {
            const [hour, minute] = time.split(':').map(Number);
            const instant = localInstant(Date.parse(day) / 86400e3, hour * 60 + minute, zone);
            same(instant / 1e6, Number(expected[at][0]), `${name} ${day} ${time}`);
        });
    }
}

export async function run() {
    for (const [text, moment] of Object.entries(TYPED)) same(readMoment(text), moment, text);
    const names = [[10, '+0:10'], [-1, '−0:01'], [60, '+1:00'], [-90, '−1:30'], [120, '+2:00']];
    for (const [minutes, name] of names) same(shiftName(minutes), name);
    const leg = { departure: 20_750 * DAY + 23 * 60 * MINUTE, departureOffset: 120 };
    // Without a zone, a leg's own offset says its day.
    same(movedDeparture(leg, { at: 60, isUtc: false }, null), 20_750 * DAY + 23 * 60 * MINUTE, 'own offset');
    same(movedDeparture(leg, { at: 60, isUtc: true }, null), 20_751 * DAY + 60 * MINUTE, 'across midnight');
    same(movedDeparture(leg, { at: 8 * 60, isUtc: true }, null), 20_750 * DAY + 8 * 60 * MINUTE, 'UTC');
    same(isoTime(DAY - 0.25), '1970-01-02T00:00:00.000000Z', 'rounding carries into the second');
    await localTimesAreTheDatabases();
    return { zones: ZONES.length };
}
