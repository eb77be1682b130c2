// What planners want, as statements: each is tried in the database, and moves what it has to.

import { change, same } from './server.js';
import { asText, assignRotation, changeDate, moveFrom, newId, newRotation, pin, place, push, retimeFrom, swap } from '../plan/statements.js';
import { DAY, MINUTE, isoTime } from '../board/time.js';

const [ONE, TWO, NEXT] = [newId(), newId(), newId()];
// The clocks of New York change between the second and the third day.
const FIRST_DAY = Date.parse('2026-10-31') / 86400e3;

/** A leg of a day, from 12:00 on. */
const leg = (rotation, number, day, hour, from, to) => {
    const departure = (FIRST_DAY + day) * DAY + (12 + hour) * 60 * MINUTE;
    return {
        id: newId(), rotation, carrier: 'QQ', number, suffix: '', from, to, day: FIRST_DAY + day,
        departure, arrival: departure + 60 * MINUTE, departureOffset: 0, arrivalOffset: 0,
    };
};

const LEGS = [
    leg(ONE, 1, 0, 0, 'QJF', 'QAB'), leg(ONE, 2, 0, 2, 'QAB', 'QJF'), leg(ONE, 1, 1, 0, 'QJF', 'QAB'), leg(ONE, 1, 2, 0, 'QJF', 'QAB'),
    leg(TWO, 5, 0, 4, 'QJF', 'QAB'), leg(TWO, 6, 1, 4, 'QAB', 'QJF'), leg(NEXT, 7, 3, 0, 'QAB', 'QJF'), leg(null, 9, 0, 8, 'QJF', 'QAB'),
];
const [A, B, C, D, E, F, , OPEN] = LEGS;

const quote = value => (value === null ? 'NULL' : `'${value}'`);

const SCHEDULE = [
    `INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('QJF', '45 minutes', 'America/New_York')`,
    `INSERT INTO airplanes (registration) VALUES ('Q-ONE'), ('Q-TWO')`,
    `INSERT INTO rotations (id, name) VALUES ('${ONE}', 'one'), ('${TWO}', 'two'), ('${NEXT}', 'next')`,
    `INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('Q-ONE', '${ONE}'), ('Q-ONE', '${NEXT}'), ('Q-TWO', '${TWO}')`,
    `INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time,
        arrival_time, departure_utc_offset, arrival_utc_offset) VALUES ${LEGS.map(it => `(${quote(it.id)}, ${quote(it.rotation)}, 'QQ',
        ${it.number}, date '1970-01-01' + ${it.day}, '${it.from}', '${it.to}', '${isoTime(it.departure)}', '${isoTime(it.arrival)}', 0, 0)`)}`,
].map(sql => ({ sql }));

/** Legs that are not as they were: flight and day, airplane, departure. */
const READ = `SELECT flight_number || '/' || extract(day FROM departure_time) || ' ' || coalesce(a.registration, r.name, 'open') || ' '
    || to_char(departure_time AT TIME ZONE 'UTC', 'HH24:MI') FROM legs LEFT JOIN airplane_rotations a USING (rotation_id)
    LEFT JOIN rotations r ON r.id = rotation_id WHERE carrier = 'QQ' ORDER BY legs.id`;

const to = (it, minutes, rotation = it.rotation) =>
    ({ leg: it, departure: it.departure + minutes * MINUTE, arrival: it.arrival + minutes * MINUTE, rotation });
const made = newId();

/** What is wanted, its statements, and the legs that are otherwise afterwards. */
const WANTED = [
    ['a leg later', place([to(A, 10)]), ['1/31 Q-ONE 12:10']],
    ['two legs later', place([to(A, 10), to(F, 10)]), ['1/31 Q-ONE 12:10', '6/1 Q-TWO 16:10']],
    ['two legs each their way', place([to(A, 10), to(F, 20, null)]), ['1/31 Q-ONE 12:10', '6/1 open 16:20']],
    ['an open leg to a line', place([to(OPEN, 0, TWO)]), ['9/31 Q-TWO 20:00']],
    ['to the open legs', place([to(A, 0, null), to(E, 0, null)]), ['1/31 open 12:00', '5/31 open 16:00']],
    ['a new rotation', [...newRotation(made, "Q'", null), ...place([to(OPEN, 0, made)])], ["9/31 Q' 20:00"]],
    ['pushed', push(A, 90), ['1/31 Q-ONE 13:30', '2/31 Q-ONE 14:30']],
    ['from here', retimeFrom(C, [ONE, NEXT], 5), ['1/1 Q-ONE 12:05', '1/2 Q-ONE 12:05', '7/3 Q-ONE 12:05']],
    ['moved from here', moveFrom({ leg: C, registration: 'Q-ONE', later: [NEXT] }, TWO, 'Q-TWO'), ['1/1 Q-TWO 12:00', '1/2 Q-TWO 12:00', '7/3 Q-TWO 12:00']],
    ['swapped', swap({ leg: D, registration: 'Q-ONE', later: [NEXT] }, { leg: F, registration: 'Q-TWO', later: [] }), ['1/2 Q-TWO 12:00', '6/1 Q-ONE 16:00', '7/3 Q-TWO 12:00']],
];

export async function run() {
    const before = (await change({ preview: true, statements: [...SCHEDULE, { sql: READ }] })).results.at(-1).rows.flat();
    for (const [name, statements, expected] of WANTED) {
        const answer = await change({ preview: true, statements: [...SCHEDULE, ...statements, { sql: READ }] });
        if (answer.outdated !== null) throw new Error(`${name}: statement ${answer.outdated - SCHEDULE.length} found other rows`);
        const after = answer.results.at(-1).rows.flat();
        same(after.filter((it, at) => it !== before[at]).sort(), [...expected].sort(), name);
    }
    const pinned = { sql: `SELECT string_agg(flight_number || '/' || extract(day FROM departure_time), ' ' ORDER BY departure_time)
        FROM legs WHERE carrier = 'QQ' AND is_pinned` };
    const onTwo = it => ({ ...to(it, 0, TWO), line: { registration: 'Q-TWO' } });
    for (const [name, statements, expected] of [
        ['a retiming', place([to(A, 10), to(F, 20)]), '1/31'],
        ['a move', place([onTwo(OPEN), to(F, 10), to(A, 0, null)]), '9/31'],
        ['no aircraft', [...newRotation(made, '', null), ...place([{ ...to(A, 0, made), line: { registration: null } }])], null],
        ['from here', moveFrom({ leg: C, registration: 'Q-ONE', later: [NEXT] }, TWO, 'Q-TWO'), '1/31 1/1 1/2 7/3'],
        ['a swap', swap({ leg: D, registration: 'Q-ONE', later: [NEXT] }, { leg: F, registration: 'Q-TWO', later: [] }), '1/31 6/1 1/2 7/3'],
        ['a rotation', assignRotation(NEXT, ['Q-ONE'], 'Q-TWO'), '1/31 7/3'],
        ['an unassigned rotation', assignRotation(ONE, ['Q-ONE'], null), null],
    ]) {
        const answer = await change({ preview: true, statements: [...SCHEDULE, ...pin([A], true), ...statements, pinned] });
        same(answer.results.at(-1).rows, [[expected]], `the pins after ${name}`);
    }
    const dated = await change({ preview: true, statements: [...SCHEDULE, ...changeDate([B], 1), { sql: `SELECT day_of_origin FROM legs WHERE id = '${B.id}'` }] });
    same(dated.results.at(-1).rows, [['2026-11-01']], 'the date');
    // Others have moved a leg since it was seen.
    const seen = { ...A, departure: A.departure - MINUTE };
    for (const statements of [place([to(seen, 10)]), place([to(seen, 10), to(F, 10)]), push(seen, 10)]) {
        const answer = await change({ preview: true, statements: [...SCHEDULE, ...statements] });
        same(answer.outdated, SCHEDULE.length, 'as it was seen');
    }
    same(asText([{ sql: 'SELECT 1' }, { sql: 'SELECT 2' }]), 'BEGIN;\nSELECT 1;\nSELECT 2;\nCOMMIT;', 'a text');
    return { wanted: WANTED.length };
}
