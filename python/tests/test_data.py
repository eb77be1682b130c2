"""Loading files, and reading results through other drivers."""

import datetime
import io
from pathlib import Path

import adbc_driver_postgresql.dbapi
import connectorx
import pandas
import polars
import psycopg
import pytest

import rotabase

UNDATED = "Flight,From,To,Off,STA\nRB1,FRA,MUC,08:00,09:00\n"
OPTIONS = {
    "time_mode": "utc",
    "date": datetime.date(2027, 1, 14),
    "layout": {"columns": {"Off": "departure_time"}},
    "carrier": None,
}


def count_legs(connection):
    return connection.execute("SELECT count(*) FROM legs").fetchone()[0]


def test_options_answer_the_questions_of_a_file(db):
    Path("legs.csv").write_text(UNDATED)
    with pytest.raises(psycopg.Error, match="TIME_MODE"):
        db.load("legs.csv", **OPTIONS | {"time_mode": None})
    with pytest.raises(psycopg.Error, match="time_mod"):
        db.load("legs.csv", time_mod="utc")
    with pytest.raises(FileNotFoundError):
        db.load("absent.csv")
    result = db.load("legs.csv", **OPTIONS)
    assert (result.rows, "read 1 row of a CSV file" in result.notices[0]) == (1, True)
    db.load("legs.csv", **OPTIONS, on_conflict="update", overwrite=True)
    with db.connect() as connection:
        departure = datetime.datetime(2027, 1, 14, 8, tzinfo=datetime.timezone.utc)
        assert connection.execute("SELECT departure_time FROM legs").fetchall() == [(departure,)]


def test_complete_sheet_cancels_omitted_flights(db):
    for rows in ["RB2,MUC,FRA,10:00,11:00\n", ""]:
        Path("legs.csv").write_text(UNDATED + rows)
        db.load("legs.csv", **OPTIONS, complete="2027-01-11/2027-01-17", cancel_limit=1)
    with db.connect() as connection:
        assert count_legs(connection) == 1


def test_warnings_of_an_import_name_the_file_and_the_caller(db):
    Path("legs.csv").write_text(UNDATED + "RB2,MUC,FRA,10:00,never\n")
    with pytest.warns(rotabase.ScheduleWarning, match=r"(?s)^legs\.csv: .*never") as caught:
        assert db.load("legs.csv", **OPTIONS, on_error="ignore").rows == 1
    assert caught[0].filename == __file__


def test_each_warning_of_a_connection_is_issued_once(db):
    skipped = io.StringIO(UNDATED + "RB2,MUC,FRA,10:00,never\n")
    with db.connect() as connection:
        with pytest.warns(rotabase.ScheduleWarning) as caught:
            db.load(skipped, connection=connection, **OPTIONS, on_error="ignore")
        assert all(str(warning.message).startswith("file: ") for warning in caught)
        with pytest.warns(rotabase.ScheduleWarning, match="no transaction in progress") as caught:
            connection.execute("COMMIT")
        assert [warning.filename for warning in caught] == [__file__]


def test_file_object_is_loaded_and_stays_open(db, checkout):
    with open(checkout / "tests/data/ssim/example_local.ssim", "rb") as file:
        assert (db.load(file).rows, file.closed) == (17, False)
    with pytest.raises(TypeError, match="not LazyFrame"):
        db.load(polars.LazyFrame())


@pytest.mark.parametrize("frame", [polars.DataFrame, lambda data: pandas.DataFrame(data).set_index(next(iter(data)))])
def test_frames_keep_their_times_durations_and_gaps(db, frame):
    departure = datetime.datetime(2027, 1, 14, 8, tzinfo=datetime.timezone.utc)
    airports = {"code": ["FRA", "MUC"], "minimum_ground_time": [datetime.timedelta(minutes=95), None]}
    legs = {
        "flight_number": [1, 2],
        "carrier": ["RB", "RB"],
        "departure_airport": ["FRA", "MUC"],
        "arrival_airport": ["MUC", "FRA"],
        "departure_time": [departure] * 2,
        "arrival_time": [departure + datetime.timedelta(hours=1)] * 2,
        "aircraft_type": [320, None],
    }
    db.load(frame(airports))
    db.load(frame(legs))
    with db.connect() as connection:
        stored = connection.execute(f"SELECT {', '.join(legs)} FROM legs ORDER BY 1").fetchall()
        assert stored == list(zip(*(legs | {"aircraft_type": ["320", None]}).values(), strict=True))
        minimums = connection.execute("SELECT minimum_ground_time FROM airports ORDER BY code").fetchall()
        assert minimums == [(datetime.timedelta(minutes=95),), (datetime.timedelta(0),)]


def test_text_and_files_keep_their_letters_on_a_latin1_connection(db, checkout):
    text = "Rotation\nZürich\n"
    Path("rotations.csv").write_text(text, encoding="utf-8")
    with db.connect() as connection:
        connection.execute("SET client_encoding = 'LATIN1'")
        for source, encoding in [
            (io.StringIO(text), None),
            (io.StringIO(text), "LATIN1"),
            (pandas.DataFrame({"Rotation": ["Zürich"]}), None),
            ("rotations.csv", None),
            (io.BytesIO(text.encode("latin1")), "LATIN1"),
        ]:
            with connection.transaction(force_rollback=True):
                db.load(source, connection=connection, encoding=encoding)
                assert connection.execute("SELECT name FROM rotations").fetchall() == [("Zürich",)]
        ssim = checkout / "tests/data/ssim/example_local.ssim"
        assert db.load(ssim, connection=connection, format="ssim").rows == 17


def test_load_uses_the_transaction_of_a_connection(db, checkout):
    with db.connect() as connection:
        with connection.transaction(force_rollback=True):
            db.load(checkout / "tests/data/ssim/example_local.ssim", connection=connection)
            assert count_legs(connection) == 17
        assert count_legs(connection) == 0


def test_other_drivers_accept_the_uri(db, checkout):
    db.load(checkout / "tests/data/ssim/example_local.ssim")
    query = "SELECT * FROM legs"
    assert len(connectorx.read_sql(db.uri, query)) == 17
    assert len(polars.read_database_uri(query, db.uri)) == 17
    with adbc_driver_postgresql.dbapi.connect(db.uri) as connection, connection.cursor() as cursor:
        cursor.execute(query)
        assert cursor.fetch_arrow_table().num_rows == 17
