"""psycopg 3 with its default settings: the reference write scenario on a write node. Prints the position token.

Usage: write_scenario.py CONNECTION_STRING REGISTRATION
"""
import sys
from datetime import datetime, timedelta

import psycopg

LEGS = 200
START = datetime.fromisoformat("2027-01-01T00:00+00:00")
INSERT_LEG = ("INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,"
              " departure_time, arrival_time) VALUES (%s, 'PY', %s, %s, 'FRA', 'FRA', %s, %s)")


def leg(rotation, number):
    departure = START + timedelta(hours=2 * number)
    return rotation, number, departure.date(), departure, departure + timedelta(hours=1)


with psycopg.connect(sys.argv[1]) as connection:
    (rotation,) = connection.execute("INSERT INTO rotations (name) VALUES (%s) RETURNING id", ("psycopg",)).fetchone()
    # psycopg prepares a statement after five executions, and pipelines those of executemany.
    for number in range(1, 11):
        connection.execute(INSERT_LEG, leg(rotation, number))
        connection.commit()
    connection.cursor().executemany(INSERT_LEG, [leg(rotation, number) for number in range(11, LEGS + 1)])
    connection.execute("INSERT INTO airplanes (registration) VALUES (%s)", (sys.argv[2],))
    connection.execute("INSERT INTO airplane_rotations (registration, rotation_id) VALUES (%s, %s)", (sys.argv[2], rotation))
    connection.commit()

    connection.execute(INSERT_LEG, leg(rotation, 1))
    try:
        connection.commit()
        sys.exit("an overlapping leg was committed")
    except psycopg.errors.ExclusionViolation:
        pass
    print(connection.execute("SHOW rotabase.position").fetchone()[0])
