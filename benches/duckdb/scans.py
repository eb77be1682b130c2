"""Times the queries of the `scans` part in DuckDB, in this process and with one thread per core.

The argument is a directory with legs.csv, airports.csv and airplanes.csv. Each input line is a JSON object with a list
of equivalent `queries`, and the flag `tuned`. Without it, the first query runs on one table with default settings. With
it, each query is first tried on each layout of the data, with each kind of aggregation, and the fastest candidate runs.

Each output line has the milliseconds of one execution, and its rows as text.
"""

import datetime
import json
import math
import sys
import time
from pathlib import Path
from typing import NamedTuple

import duckdb

TABLES = {
    "legs": "rotation_id {rotation}, carrier {carrier}, flight_number SMALLINT, suffix {suffix}, day_of_origin DATE, "
    "departure_airport {airport}, arrival_airport {airport}, departure_time TIMESTAMP, arrival_time TIMESTAMP",
    "airports": "code {airport}, minimum_ground_time INTERVAL",
    "airplanes": "rotation_id {rotation}, minimum_ground_time INTERVAL",
}

# Rotabase encodes its columns with dictionaries, so DuckDB gets ENUM types. These queries select their values.
ENUMS = {
    "rotation": "SELECT rotation_id FROM raw_legs UNION SELECT rotation_id FROM raw_airplanes",
    "carrier": "SELECT DISTINCT carrier FROM raw_legs",
    "suffix": "SELECT DISTINCT suffix FROM raw_legs",
    "airport": "SELECT unnest([departure_airport, arrival_airport]) FROM raw_legs UNION SELECT code FROM raw_airports",
}

ORDERS = {
    "by_rotation": "rotation_id, departure_time",
    "by_flight": "carrier, flight_number, day_of_origin, suffix, departure_airport",
    "by_time": "carrier, departure_time",
    "by_carrier": "carrier, departure_airport, arrival_airport",
    "by_origin": "departure_airport, arrival_airport",
    "by_destination": "arrival_airport, departure_airport",
}

# A checkpoint compresses only the tables of a database file.
LAYOUTS = [f"{storage}.{order}" for storage in ("memory", "compressed") for order in ORDERS]

# A user's only table is checkpointed, and has the order of an SSIM file.
PLAIN_LAYOUT = "compressed.by_flight"

# Values of `perfect_ht_threshold`. The first groups by carrier and flight number without hashing. The second always
# hashes, which is faster on long runs of one compressed value.
PERFECT_HASH_BITS = (18, 0)

# Each candidate gets a short trial, and the fastest few get a long one.
SHORT_TRIAL_MILLISECONDS = 20
LONG_TRIAL_MILLISECONDS = 150
FINALISTS = 5


class Candidate(NamedTuple):
    query: str
    layout: str
    perfect_hash_bits: int


def load(directory: Path) -> duckdb.DuckDBPyConnection:
    database = duckdb.connect()
    database.execute("SET enable_progress_bar = false")
    database.execute(f"ATTACH '{directory / 'compressed.duckdb'}'")
    for table, columns in TABLES.items():
        database.execute(f"CREATE TEMP TABLE raw_{table} ({columns.format_map(dict.fromkeys(ENUMS, 'VARCHAR'))})")
        database.execute(f"COPY raw_{table} FROM '{directory / table}.csv' (HEADER false, ALLOW_QUOTED_NULLS false)")

    for layout in LAYOUTS:
        create_layout(database, layout)

    database.execute("CHECKPOINT compressed")
    return database


def create_layout(database: duckdb.DuckDBPyConnection, layout: str) -> None:
    database.execute(f"CREATE SCHEMA {layout}; USE {layout}")
    types = {name: f"{name}_code" for name in ENUMS}
    for name, values in ENUMS.items():
        database.execute(f"CREATE TYPE {types[name]} AS ENUM (FROM ({values}) t (v) WHERE v IS NOT NULL ORDER BY v)")

    for table, columns in TABLES.items():
        order = ORDERS[layout.partition(".")[2]] if table == "legs" else "ALL"
        database.execute(f"CREATE TABLE {table} ({columns.format_map(types)})")
        database.execute(f"INSERT INTO {table} FROM raw_{table} ORDER BY {order}")


def prepare(database: duckdb.DuckDBPyConnection, candidate: Candidate) -> None:
    database.execute(f"SET perfect_ht_threshold = {candidate.perfect_hash_bits}")
    database.execute(f"USE {candidate.layout}; PREPARE scan AS {candidate.query}")


def execute(database: duckdb.DuckDBPyConnection) -> tuple[float, list[list[str]]]:
    start = time.perf_counter()
    rows = database.execute("EXECUTE scan").fetchall()
    milliseconds = (time.perf_counter() - start) * 1000

    return milliseconds, [[text(value) for value in row] for row in rows]


def text(value: object) -> str:
    return f"{value:%Y-%m-%d %H:%M:%S}+00" if isinstance(value, datetime.datetime) else str(value)


def trial(database: duckdb.DuckDBPyConnection, candidate: Candidate, milliseconds: float) -> float:
    """Repeats a query for some time. Returns its shortest time, or infinity if it rejects the layout."""
    prepare(database, candidate)

    times: list[float] = []
    try:
        while sum(times) < milliseconds:
            times.append(execute(database)[0])
    except duckdb.InvalidInputException as error:
        if "legs are not sorted" not in str(error):
            raise
        return math.inf
    return min(times)


def fastest(database: duckdb.DuckDBPyConnection, queries: list[str]) -> Candidate:
    candidates = [
        Candidate(query, layout, bits)
        for query in queries
        for layout in LAYOUTS
        for bits in PERFECT_HASH_BITS
        if bits or ("GROUP BY" in query and layout.startswith("compressed"))
    ]
    candidates.sort(key=lambda it: trial(database, it, SHORT_TRIAL_MILLISECONDS))
    return min(candidates[:FINALISTS], key=lambda it: trial(database, it, LONG_TRIAL_MILLISECONDS))


def main() -> None:
    database = load(Path(sys.argv[1]))
    [(default_bits,)] = database.execute("SELECT current_setting('perfect_ht_threshold')").fetchall()
    chosen: dict[str, Candidate] = {}
    prepared = None

    for line in sys.stdin:
        if line not in chosen:
            request = json.loads(line)
            plain = Candidate(request["queries"][0], PLAIN_LAYOUT, default_bits)
            chosen[line] = fastest(database, request["queries"]) if request["tuned"] else plain

        if line != prepared:
            prepare(database, chosen[line])
            prepared = line

        milliseconds, rows = execute(database)
        print(json.dumps({"milliseconds": milliseconds, "rows": rows}), flush=True)


if __name__ == "__main__":
    main()
