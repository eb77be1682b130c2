# pip: ssim==0.3.0 rustyssim==0.6.2 psycopg2-binary==2.9.13
# postgres: no
"""Edits and exports schedules, and compares the legs that two other SSIM readers find with the stored ones."""

import datetime as dt
import os
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import psycopg2
import rustyssim
import ssim
from psycopg2.extensions import cursor as Cursor

ROOT = Path(__file__).parents[2]

# The flight number, the departure date, both airports, both times and the aircraft type.
Leg = tuple[int, str, str, str, str, str, str]

# A daily flight over midnight and a clock change, which no file has specified.
NIGHT_FLIGHT = """
    INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('DEL', 'Asia/Kolkata')
    ON CONFLICT DO NOTHING;
    INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, aircraft_type)
    SELECT 'RB', 9000, day::date, 'FRA', 'DEL', day + '21:00', day + '29:00', '359'
    FROM generate_series(timestamptz '2027-03-01Z', '2027-04-30Z', '1 day') day"""

# The retiming covers every second Friday and the Monday after it. Readers count such fortnights differently.
EDITS = """
    UPDATE legs SET departure_time = departure_time + '5 minutes', arrival_time = arrival_time + '5 minutes'
    WHERE (day_of_origin - date '2026-06-05' + 14000) % 14 IN (0, 3);
    UPDATE legs SET aircraft_type = '320' WHERE extract(day FROM day_of_origin) = 10;
    DELETE FROM legs WHERE extract(day FROM day_of_origin) = 17"""

STORED = """
    SELECT flight_number, departure::date::text, departure_airport, arrival_airport,
        to_char(departure, 'HH24MI'), to_char(arrival, 'HH24MI'), aircraft_type
    FROM (SELECT *, departure_time + departure_utc_offset * %(unit)s AS departure,
        arrival_time + arrival_utc_offset * %(unit)s AS arrival FROM legs) shifted"""


def leg_of(record: dict[str, str], date: str) -> Leg:
    """Returns the leg of a record on one date. Both readers give these fields the same names."""
    return (
        int(record["flight_number"]),
        date,
        record["departure_station"],
        record["arrival_station"],
        record["scheduled_time_of_aircraft_departure"][:4],
        record["scheduled_time_of_aircraft_arrival"][:4].replace("2400", "0000"),
        record["aircraft_type"],
    )


def read_with_ssim(path: str) -> Iterator[Leg]:
    for slot in ssim.expand_slots(ssim.read(path)):
        if slot["ad"] == "D":
            yield leg_of(slot, slot["date"])


def read_with_rustyssim(path: str) -> Iterator[Leg]:
    """Expands the parsed periods, which this reader leaves to its caller, with fortnights from their first day."""
    _, records, _ = rustyssim.split_ssim_to_dataframes(path)
    for record in records.to_dicts():
        first, last = (parse_date(record[f"period_of_operation_{end}"]) for end in ("from", "to"))
        for elapsed in range((last - first).days + 1):
            date = first + dt.timedelta(days=elapsed)
            is_skipped = record["frequency_rate"] == "2" and elapsed // 7 % 2 == 1
            if str(date.isoweekday()) in record["days_of_operation"] and not is_skipped:
                yield leg_of(record, date.isoformat())


def parse_date(text: str) -> dt.date:
    return dt.datetime.strptime(text, "%d%b%y").replace(tzinfo=dt.UTC).date()


def compare(cursor: Cursor, season: Path) -> int:
    """Prints the legs that a reader misses or invents, and returns the number of stored legs."""
    cursor.execute("TRUNCATE legs")
    with season.open() as source:
        cursor.copy_expert("COPY ssim FROM STDIN", source)
    cursor.execute(NIGHT_FLIGHT)
    cursor.execute(EDITS)

    for mode, unit in (("utc", dt.timedelta()), ("local", dt.timedelta(minutes=1))):
        cursor.execute(STORED, {"unit": unit})
        stored = Counter(cursor.fetchall())
        with tempfile.NamedTemporaryFile(suffix=".ssim") as export:
            cursor.copy_expert(f"COPY ssim TO STDOUT (TIME_MODE {mode})", export)
            export.flush()
            for read in (read_with_ssim, read_with_rustyssim):
                found = Counter(read(export.name))
                for leg in (stored - found) + (found - stored):
                    print(season.name, mode, read.__name__, leg, "stored:", stored[leg], "read:", found[leg])
    return stored.total()


def main() -> None:
    connection = psycopg2.connect(os.environ["DATABASE_URL"])
    connection.autocommit = True
    cursor = connection.cursor()

    print(compare(cursor, ROOT / "docs/examples/season.ssim"), "legs of the example compared")

    samples = os.environ.get("SAMPLE_FILES")
    seasons = sorted((ROOT / samples / "data/seasons").glob("*.ssim")) if samples else []
    if not seasons:
        print("skipped: the real seasons, which need $SAMPLE_FILES/data/seasons", file=sys.stderr)
    for season in seasons:
        compare(cursor, season)


main()
