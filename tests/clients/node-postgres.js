// npm: pg@8.23.1 pg-copy-streams@7.0.0
// @ts-check
// node-postgres as a web service uses it: a pool, parameters of all kinds, arrays, COPY, notifications, a transaction.
const { once } = require('node:events')
const { pipeline } = require('node:stream/promises')
const { Readable } = require('node:stream')
const pg = require('pg')
const { from: copyFrom } = require('pg-copy-streams')

/** @typedef {{id: string, flight_number: number, departure_time: Date, rotation_id: string | null}} Leg */
const ROTATION = '0192a000-0000-7000-8000-000000000001'
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 4 })

/** Runs statements as one transaction.
 * @template T @param {(client: pg.PoolClient) => Promise<T>} work @returns {Promise<T>} */
async function transaction(work) {
  const client = await pool.connect()
  try {
    await client.query('BEGIN')
    const result = await work(client)
    await client.query('COMMIT')
    return result
  } catch (error) {
    await client.query('ROLLBACK')
    throw error
  } finally {
    client.release()
  }
}

async function main() {
  await pool.query('INSERT INTO airports (code, minimum_ground_time) VALUES ($1, $2), ($3, $4)', 
    ['FRA', '45 minutes', 'JFK', '2 hours'])
  await transaction(async (client) => {
    await client.query('INSERT INTO rotations (id, name) VALUES ($1, $2)', [ROTATION, 'New York 1'])
    const numbers = [401, 402, 403, 404]
    const departures = numbers.map((number) => new Date(Date.UTC(2026, 6, number - 400, 8, 25)))
    const inserted = await client.query(
      `INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
         departure_time, arrival_time)
       SELECT $1, 'LH', number, departure::date, 'FRA', 'JFK', departure, departure + interval '8 hours'
       FROM unnest($2::int[], $3::timestamptz[]) AS flights (number, departure) RETURNING flight_number`,
      [ROTATION, numbers, departures])
    console.log(inserted.command, inserted.rowCount, inserted.rows)
  })

  /** @type {pg.QueryResult<Leg>} */
  const legs = await pool.query({
    name: 'departures',
    text: `SELECT id, flight_number, departure_time, rotation_id FROM legs
           WHERE departure_airport = $1 AND departure_time >= $2 AND flight_number = ANY($3) ORDER BY flight_number`,
    values: ['FRA', new Date('2026-07-02T00:00:00Z'), [401, 402, 403]],
  })
  for (const leg of legs.rows) console.log(leg.flight_number, leg.departure_time.toISOString(), leg.rotation_id)
  const kinds = await pool.query(
    `SELECT minimum_ground_time, revision, $1::jsonb AS json, $2::bool AS yes, $3::bytea AS raw, $4::text AS none
     FROM airports WHERE code = $5`, [{ gates: ['A1', 'B2'] }, true, Buffer.from([0, 255]), null, 'JFK'])
  console.log(kinds.rows[0])
  const text = 'SELECT count(*), max(flight_number) FROM legs WHERE day_of_origin = $1'
  const days = [1, 2, 3, 4, 5, 6].map((day) => `2026-07-0${day}`)
  const together = await Promise.all(days.map((day) => pool.query({ text, values: [day], rowMode: 'array' })))
  console.log(together.map((it) => it.rows[0]))

  const client = await pool.connect()
  const copy = client.query(copyFrom('COPY airplanes (registration, aircraft_type) FROM STDIN WITH (FORMAT csv)'))
  await pipeline(Readable.from(['D-AIZA,320\nD-AI', 'ZB,\n']), copy)
  const copied = await client.query('SELECT registration, aircraft_type FROM airplanes ORDER BY 1')
  console.log(copy.rowCount, copied.rows)
  await client.query('LISTEN planning')
  const told = once(client, 'notification')
  await pool.query("SELECT pg_notify('planning', $1)", ['published'])
  console.log((await told)[0].channel, (await told)[0].payload)
  client.release()

  const changed = await pool.query('UPDATE legs SET aircraft_type = $1 WHERE id = $2 AND revision = $3 RETURNING revision',
    ['359', legs.rows[0].id, 1])
  console.log(changed.rows)
  const refused = transaction(async (client) => {
    console.log('deleted', (await client.query('DELETE FROM legs')).rowCount)
    await client.query('INSERT INTO airports (code) VALUES ($1)', ['FRA'])
  })
  await refused.catch((error) => console.log(error instanceof pg.DatabaseError, error.code, error.constraint, error.table))
  const { fields } = await pool.query('SELECT * FROM legs WHERE false')
  console.log(fields.map((field) => `${field.name} ${field.dataTypeID}`).join(', '))
  for (const table of ['legs', 'airplanes', 'rotations', 'airports']) {
    console.log(table, (await pool.query(`DELETE FROM ${table}`)).rowCount)
  }
  await pool.end()
}

main()
