# pip: psycopg2-binary==2.9.13
"""What a script of the operations department does: parameters of all kinds, bulk loads, a named cursor, errors."""
import datetime as dt
import io
import os
import uuid

import psycopg2
from psycopg2 import errors, extras

extras.register_uuid()
UTC = dt.timezone.utc
ROTATION = uuid.UUID("0192a000-0000-7000-8000-000000000001")


def at(day: int, hour: int, minute: int = 0) -> dt.datetime:
    return dt.datetime(2026, 7, day, hour, minute, tzinfo=UTC)


connection = psycopg2.connect(os.environ["DATABASE_URL"])
connection.set_session(isolation_level="REPEATABLE READ")
cursor = connection.cursor(cursor_factory=extras.RealDictCursor)

with connection:
    airports: list[tuple[str, dt.timedelta]] = [("FRA", dt.timedelta(minutes=45)), ("JFK", dt.timedelta(hours=2))]
    cursor.executemany("INSERT INTO airports (code, minimum_ground_time) VALUES (%s, %s)", airports)
    cursor.execute("INSERT INTO rotations (id, name) VALUES (%s, %s) RETURNING *", (ROTATION, "It's \\ a name: é %"))
    [row] = cursor.fetchall()
    print(row["id"], row["name"], row["revision"])
    legs = [(uuid.UUID(int=ROTATION.int + n), ROTATION if n % 2 else None, "LH", 400 + n, dt.date(2026, 7, n),
             "FRA", "JFK", at(n, 8, 25), at(n, 17, 5)) for n in range(1, 8)]
    insert = """INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                                  departure_time, arrival_time) VALUES %s RETURNING flight_number"""
    inserted = extras.execute_values(cursor, insert, legs, fetch=True)
    print([row["flight_number"] for row in inserted])

cursor.execute("""SELECT id, day_of_origin, departure_time, suffix FROM legs WHERE flight_number = ANY(%s)
                  AND departure_time BETWEEN %s AND %s AND rotation_id IS NOT DISTINCT FROM %s ORDER BY id""",
               ([401, 402, 403], at(1, 0), at(3, 0), ROTATION))
for row in cursor:
    print(row["id"], row["day_of_origin"], row["departure_time"].astimezone(UTC), repr(row["suffix"]))
cursor.execute("""SELECT minimum_ground_time, %(yes)s AS yes, %(half)s::float8 AS half, %(raw)s AS raw
                  FROM airports WHERE code LIKE %(like)s""", {"yes": True, "half": 0.5, "raw": b"\x00\xff", "like": "J%"})
[row] = cursor.fetchall()
print(repr(row["minimum_ground_time"]), row["yes"], row["half"], bytes(row["raw"]))
connection.commit()

with connection:
    cursor.execute("UPDATE legs SET aircraft_type = %s WHERE rotation_id = %s", ("359", ROTATION))
    print("updated", cursor.rowcount)
for statement in ("INSERT INTO airports (code) VALUES ('FRA')", "INSERT INTO legs (carrier) VALUES ('LH')",
                  "INSERT INTO airplanes (registration, rotation_id) VALUES ('D-AIXA', gen_random_uuid())",
                  "SELECT * FROM flights"):
    try:
        with connection:
            cursor.execute("DELETE FROM legs")
            cursor.execute(statement)
    except errors.DatabaseError as error:
        print(type(error).__name__, error.pgcode, error.diag.constraint_name, error.diag.column_name)

with connection:
    cursor.copy_from(io.StringIO("MUC\t00:30:00\nEWR\t01:00:00\n"), "airports", columns=("code", "minimum_ground_time"))
    out = io.StringIO()
    cursor.copy_expert("COPY (SELECT code, minimum_ground_time FROM airports ORDER BY code) TO STDOUT", out)
    print(out.getvalue(), end="")
with connection, connection.cursor("departures") as named:
    named.itersize = 2
    named.execute("SELECT flight_number FROM legs ORDER BY flight_number DESC")
    print([number for (number,) in named])

with connection:
    cursor.execute("SELECT * FROM legs LIMIT 0")
    print([(column.name, column.type_code) for column in cursor.description or ()])
    for table in ("legs", "airplanes", "rotations", "airports"):
        cursor.execute(f"DELETE FROM {table}")
        print(cursor.statusmessage)
connection.close()
