# pip: adbc-driver-postgresql==1.13.0 pyarrow==27.0.0
"""Ingests Arrow tables as temporary tables in each mode, and copies their rows into the schedule."""

import datetime as dt
import os
from decimal import Decimal

import pyarrow as pa
from adbc_driver_postgresql import dbapi

STATIONS = pa.table(
    {
        "code": ["FRA", "MUC"],
        "ground_time": [dt.timedelta(minutes=45), dt.timedelta(minutes=30)],
        "Gates": pa.array([145, None], pa.int16()),
        "share": [0.75, 0.25],
        "fee": [Decimal("12.50"), Decimal("-0.05")],
        "is_hub": [True, False],
        "opened": [dt.date(1936, 7, 8), None],
        "checked": [dt.datetime(2027, 3, 1, 8, tzinfo=dt.UTC), None],
        "terminals": [[1, 2], [1]],
        "logo": [b"\x00\xff", b""],
    }
)


def show(cursor: dbapi.Cursor, query: str) -> None:
    cursor.execute(query)
    for row in cursor.fetchall():
        print(*row)


def main() -> None:
    with dbapi.connect(os.environ["DATABASE_URL"]) as connection, connection.cursor() as cursor:
        for mode in ("create", "append", "create_append", "replace"):
            print(mode, cursor.adbc_ingest("stations", STATIONS, mode=mode, temporary=True))
            show(cursor, "SELECT count(*) FROM stations")
            connection.commit()
        print(connection.adbc_get_table_schema("stations").types)
        show(cursor, "SELECT * FROM stations ORDER BY code")
        cursor.execute("INSERT INTO airports (code, minimum_ground_time) SELECT code, ground_time FROM stations")
        connection.commit()
        cursor.adbc_ingest("airports", pa.table({"code": ["JFK"]}), mode="replace", temporary=True)
        show(cursor, "SELECT code FROM airports")
        connection.rollback()
        show(cursor, "SELECT code, minimum_ground_time::text FROM airports ORDER BY code")


main()
