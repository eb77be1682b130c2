// npm: drizzle-orm@0.45.4 pg@8.23.1
// @ts-check
// Drizzle: typed tables, relational queries, upserts, a transaction that is rolled back.
const { and, asc, count, eq, gte, inArray, isNull, relations, sql } = require('drizzle-orm')
const { drizzle } = require('drizzle-orm/node-postgres')
const { bigint, date, integer, interval, pgTable, text, timestamp, uuid } = require('drizzle-orm/pg-core')
const { Pool } = require('pg')

const airports = pgTable('airports', {
  code: text().primaryKey(),
  minimumGroundTime: interval('minimum_ground_time').notNull().default('0'),
  revision: bigint({ mode: 'number' }).notNull().default(1),
})
const rotations = pgTable('rotations', { id: uuid().primaryKey().defaultRandom(), name: text() })
const legs = pgTable('legs', {
  id: uuid().primaryKey().defaultRandom(),
  rotationId: uuid('rotation_id').references(() => rotations.id),
  carrier: text().notNull(),
  flightNumber: integer('flight_number').notNull(),
  dayOfOrigin: date('day_of_origin').notNull(),
  departureAirport: text('departure_airport').notNull(),
  arrivalAirport: text('arrival_airport').notNull(),
  departureTime: timestamp('departure_time', { withTimezone: true }).notNull(),
  arrivalTime: timestamp('arrival_time', { withTimezone: true }).notNull(),
  aircraftType: text('aircraft_type'),
})
const rotationsRelations = relations(rotations, ({ many }) => ({ legs: many(legs) }))
const legsRelations = relations(legs, ({ one }) => ({
  rotation: one(rotations, { fields: [legs.rotationId], references: [rotations.id] }),
}))
const pool = new Pool({ connectionString: process.env.DATABASE_URL })
const db = drizzle(pool, { schema: { airports, rotations, legs, rotationsRelations, legsRelations } })

/** @param {number} day @param {string | null} rotationId @returns {typeof legs.$inferInsert} */
function leg(day, rotationId) {
  const departureTime = new Date(Date.UTC(2026, 6, day, 8, 25))
  const arrivalTime = new Date(departureTime.getTime() + 8 * 3600 * 1000)
  const dayOfOrigin = departureTime.toISOString().slice(0, 10)
  const route = { departureAirport: 'FRA', arrivalAirport: 'JFK' }
  return { rotationId, carrier: 'LH', flightNumber: 400 + day, dayOfOrigin, ...route, departureTime, arrivalTime }
}

async function main() {
  await db.insert(airports).values([{ code: 'FRA', minimumGroundTime: '45 minutes' }, { code: 'JFK' }])
  const upsert = db.insert(airports).values({ code: 'JFK', minimumGroundTime: '2 hours' })
  const given = { minimumGroundTime: sql`excluded.minimum_ground_time` }
  console.log(await upsert.onConflictDoUpdate({ target: airports.code, set: given }).returning())
  const [rotation] = await db.insert(rotations).values({ name: 'New York 1' }).returning()
  await db.insert(legs).values([leg(1, rotation.id), leg(2, rotation.id), leg(3, null), leg(4, null)])

  const found = await db.query.rotations.findMany({
    columns: { name: true },
    with: { legs: { columns: { flightNumber: true, departureTime: true }, orderBy: asc(legs.departureTime) } },
  })
  console.dir(found, { depth: null })
  const withName = { rotation: { columns: { name: /** @type {const} */ (true) } } }
  const second = { where: eq(legs.flightNumber, 402), columns: { flightNumber: true, aircraftType: true }, with: withName }
  console.log(await db.query.legs.findFirst(second))
  const july4 = gte(legs.departureTime, new Date('2026-07-04T00:00:00Z'))
  const open = and(isNull(legs.rotationId), july4, inArray(legs.departureAirport, ['FRA', 'MUC']))
  console.log(await db.select({ number: legs.flightNumber, day: legs.dayOfOrigin }).from(legs).where(open))
  const counts = db.select({ name: rotations.name, legs: count(legs.id) }).from(legs)
  const joined = counts.leftJoin(rotations, eq(rotations.id, legs.rotationId))
  console.log(await joined.groupBy(rotations.name).orderBy(rotations.name))
  const changed = db.update(legs).set({ aircraftType: '359' }).where(eq(legs.rotationId, rotation.id))
  console.log(await changed.returning({ type: legs.aircraftType }))

  await db.transaction(async (tx) => {
    console.log((await tx.delete(legs)).rowCount, await tx.$count(legs))
    await tx.insert(airports).values({ code: 'FRA' })
  }).catch(({ cause }) => console.log(cause.code, cause.constraint))
  console.log(await db.$count(legs))
  for (const table of [legs, rotations, airports]) console.log((await db.delete(table)).rowCount)
  await pool.end()
}

main()
