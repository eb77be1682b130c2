// The browser's rules against the database's: random lines are stored, and both have to find the same.

import { change, rows, random } from './server.js';
import { firstOverlap, subject, violationsOf } from '../plan/rules.js';
import { newId } from '../plan/statements.js';
import { MINUTE, isoTime } from '../board/time.js';

const AIRPORTS = { QAA: 45, QAB: 120, QAC: 0 };
/** The minimum of every airport after a leg of type 320. */
const RULE = 70;
const PLACES = [...Object.keys(AIRPORTS), 'QAD'];
const START = 20_800 * 1440 * MINUTE;

const quote = value => (value === null ? 'NULL' : `'${value}'`);

/** Legs one after the other; some stand too short, some go on elsewhere. */
function randomLegs(pick, rotation, start) {
    const legs = [];
    let at = start;
    let from = PLACES[pick(4)];
    for (let count = 1 + pick(8); count > 0; count--) {
        const to = PLACES[pick(4)];
        const departure = at + pick(30) * 5 * MINUTE;
        const arrival = departure + (10 + pick(200)) * MINUTE;
        const leg = { id: newId(), rotation, carrier: 'QQ', number: 1 + pick(40), suffix: '', from, to, departure, arrival, type: ['320', '359'][pick(2)] };
        legs.push({ ...leg, day: Math.floor(departure / 1440 / MINUTE) });
        [at, from] = [arrival, pick(5) ? to : PLACES[pick(4)]];
    }
    return legs;
}

function randomLine(pick, number) {
    const registration = `Q-${String(number).padStart(3, '0')}`;
    const rotations = [];
    let start = START + pick(10) * 1440 * MINUTE;
    for (let count = 1 + pick(4); count > 0; count--) {
        const id = newId();
        const legs = randomLegs(pick, id, start);
        rotations.push({ id, legs, isTaken: false });
        // Some begin before the last one ends.
        start = legs.at(-1).arrival + (pick(4) - 1) * 60 * MINUTE;
    }
    const periods = Array.from({ length: pick(3) }, () => {
        const from = start - pick(200) * 10 * MINUTE;
        return { start: from, end: from + (1 + pick(12)) * 10 * MINUTE, airport: PLACES[pick(5)] ?? null };
    });
    return { registration, rotations, periods, minimum: pick(2) * 50 };
}

const insertLegs = legs => {
    const values = legs.map(leg => `(${[leg.id, leg.rotation, leg.carrier].map(quote)}, ${leg.number}, date '1970-01-01' + ${leg.day},
        ${[leg.from, leg.to, isoTime(leg.departure), isoTime(leg.arrival), leg.type].map(quote)})`);
    return { sql: `INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, aircraft_type) VALUES ${values}` };
};

function store(lines) {
    const rotations = lines.flatMap(line => line.rotations.map(({ id }) => [id, line.registration]));
    const airports = Object.entries(AIRPORTS).map(([code, minutes]) => `('${code}', interval '${minutes} minutes')`);
    const periods = lines.flatMap(line => line.periods.map(it => `(${[line.registration, it.airport, isoTime(it.start), isoTime(it.end)].map(quote)})`));
    return [
        { sql: `INSERT INTO airports (code, minimum_ground_time) VALUES ${airports}` },
        { sql: `INSERT INTO airplanes (registration, minimum_ground_time) VALUES ${lines.map(it => `('${it.registration}', interval '${it.minimum} minutes')`)}` },
        { sql: `INSERT INTO rotations (id) VALUES ${rotations.map(([id]) => `('${id}')`)}` },
        { sql: `INSERT INTO airplane_rotations (rotation_id, registration) VALUES ${rotations.map(it => `('${it[0]}', '${it[1]}')`)}` },
        { sql: `INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at) VALUES ${periods}` },
        { sql: `INSERT INTO ground_time_rules SELECT code, '320', interval '${RULE} minutes' FROM airports WHERE code LIKE 'QA_'` },
        insertLegs(lines.flatMap(line => line.rotations.flatMap(it => it.legs))),
    ];
}

/** Whether legs that overlap are refused, and no others. */
async function overlapsAreTheSame(pick, count) {
    for (let round = 0; round < count; round++) {
        const rotation = newId();
        const legs = randomLegs(pick, rotation, START);
        const moved = legs[pick(legs.length)];
        const by = (pick(25) - 12) * 15 * MINUTE;
        [moved.departure, moved.arrival] = [moved.departure + by, moved.arrival + by];
        const statements = [{ sql: `INSERT INTO rotations (id) VALUES ('${rotation}')` }, insertLegs(legs)];
        const isRefused = await change({ statements, preview: true }).then(() => false, error => {
            if (error.sqlstate === '23P01') return true;
            throw new Error(error.message);
        });
        if (isRefused !== (firstOverlap(legs) !== null)) throw new Error(`overlap: ${JSON.stringify(legs)}`);
    }
}

const found = list => list.map(it => [subject(it), it.other, it.rotation, it.stood, it.needed, it.neededBy].join(' ')).sort();

const FOUND = `SELECT v.kind, v.leg_id, v.other_leg_id, v.rotation_id, extract(epoch FROM g.ground_time)::float8 / 60,
    extract(epoch FROM g.required)::float8 / 60, replace(g.required_by, 'aircraft_type', 'airport')
  FROM schedule_violations v LEFT JOIN ground_time_violations g
    ON v.kind = 'ground_time' AND g.leg_id = v.leg_id AND g.next_leg_id = v.other_leg_id
  WHERE v.leg_id IN (SELECT id FROM legs WHERE carrier = 'QQ') AND v.kind <> 'designator'`;

/** @returns what was compared */
export async function run({ seed = 1, count = 60 } = {}) {
    const pick = random(seed);
    const lines = Array.from({ length: count }, (_, number) => randomLine(pick, number));
    const stored = await change({ statements: store(lines) });
    try {
        const expected = found((await rows(FOUND)).map(([kind, leg, other, rotation, stood, needed, neededBy]) => ({
            kind, leg, other, rotation, stood: stood && Number(stood), needed: needed && Number(needed), neededBy,
        })));
        const airport = (code, type) => (type === '320' && code in AIRPORTS ? RULE : AIRPORTS[code] ?? 0);
        const own = lines.flatMap(line => violationsOf(line, { airport, airplane: line.minimum }));
        const legs = lines.flatMap(line => line.rotations.flatMap(it => it.legs));
        const actual = found(own);
        const missing = expected.filter(it => !actual.includes(it));
        const wrong = actual.filter(it => !expected.includes(it));
        if (missing.length + wrong.length) throw new Error(JSON.stringify({ missing, wrong }, null, 1));
        await overlapsAreTheSame(pick, count);
        return { lines: count, legs: legs.length, violations: expected.length };
    } finally {
        await change({ statements: [{ sql: `CALL undo('${stored.change}')` }] });
    }
}
