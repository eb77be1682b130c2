"""Loading files, reading results through other drivers, and the guide."""

import datetime
import re
import runpy
import webbrowser
from pathlib import Path

import adbc_driver_postgresql.dbapi
import connectorx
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


def test_warnings_of_an_import_name_the_file_and_the_caller(db):
    Path("legs.csv").write_text(UNDATED + "RB2,MUC,FRA,10:00,never\n")
    with pytest.warns(rotabase.ScheduleWarning, match=r"(?s)^legs\.csv: .*never") as caught:
        assert db.load("legs.csv", **OPTIONS, on_error="ignore").rows == 1
    assert caught[0].filename == __file__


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


def test_guide_prints_what_it_shows(checkout, capsys, monkeypatch):
    guide = (checkout / "docs/guide/python.md").read_text()
    blocks = re.findall(r"(?ms)^```(\w+)\n(.*?)^```", guide)
    Path("tests").symlink_to(checkout / "tests")
    opened = []
    monkeypatch.setattr(webbrowser, "open", opened.append)
    Path("guide.py").write_text("".join(text for language, text in blocks if language == "python"))
    runpy.run_path("guide.py", {"input": str})
    assert capsys.readouterr().out == "".join(text for language, text in blocks if language == "text")
    assert re.fullmatch(r"http://127\.0\.0\.1:\d+/\?key=\w+", *opened)
