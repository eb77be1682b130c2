"""The server's privacy and lifetime."""

import os
import pickle
import shutil
import signal
import stat
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

import rotabase

INSERT = "INSERT INTO airports (code) VALUES ('FRA')"
SELECT = "SELECT code FROM airports"


def query(uri, sql):
    assert "host=" in uri  # An empty URI would select the host's PostgreSQL.
    with psycopg.connect(uri, autocommit=True) as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else None


def socket_directory(uri):
    return Path(psycopg.conninfo.conninfo_to_dict(uri)["host"])


def wait_until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def tcp_ports(pid):
    """Returns the ports on which a process listens."""
    sockets = {os.readlink(fd) for fd in Path(f"/proc/{pid}/fd").iterdir() if fd.is_socket()}
    rows = [line.split() for table in Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
    return [int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]


def test_data_survives_a_restart_and_the_private_directory_is_removed():
    with rotabase.start("plan") as db, db.connect() as connection:
        assert type(connection) is psycopg.Connection
        connection.execute(INSERT)
        assert query(db.uri, SELECT) == [("FRA",)]
    assert not socket_directory(db.uri).exists()
    with pytest.raises(rotabase.ServerError, match="was closed"):
        db.connect()
    with rotabase.connect("plan") as connection:
        # A block stops only a server that it has started.
        with rotabase.start(Path("plan").absolute()) as again:
            assert connection.info.host == str(socket_directory(again.uri))
        assert connection.execute(SELECT).fetchall() == [("FRA",)]
    again.stop()


def test_address_of_a_server_is_not_taken_for_a_directory(db):
    query(db.uri, INSERT)
    for address in (db.uri, psycopg.conninfo.make_conninfo(db.uri, user="rotabase")):
        with rotabase.connect(address) as connection:
            assert connection.execute(SELECT).fetchall() == [("FRA",)]
        with pytest.raises(ValueError, match="takes a directory"):
            rotabase.start(address)
    assert os.listdir() == ["plan"]


def test_database_without_a_directory_is_temporary():
    with rotabase.start() as one, rotabase.start() as other:
        query(one.uri, INSERT)
        assert query(other.uri, SELECT) == []
        assert one._server.directory.exists()
    assert not one._server.directory.exists()


def test_missing_server_is_explained(monkeypatch):
    monkeypatch.setattr(rotabase._server, "EXECUTABLE", "no-such-program")
    with pytest.raises(rotabase.ServerError, match="Install the wheel") as raised:
        rotabase.start("plan")
    assert isinstance(raised.value, FileNotFoundError)
    assert not Path("plan").exists()


def test_version_is_that_of_the_installed_package(tmp_path, monkeypatch):
    (metadata := tmp_path / "rotabase-9.8.7.dist-info").mkdir()
    (metadata / "METADATA").write_text("Name: rotabase\nVersion: 9.8.7\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert rotabase.__version__ == "9.8.7"


def test_deleted_directory_gets_a_new_server(db):
    query(db.uri, INSERT)
    shutil.rmtree("plan")
    with pytest.raises(rotabase.ServerError, match="deleted"):
        db.connect()
    with rotabase.start("plan") as new:
        assert query(new.uri, SELECT) == []
        query(new.uri, INSERT)
    with rotabase.start("plan") as new:
        assert query(new.uri, SELECT) == [("FRA",)]


def test_server_of_a_deleted_directory_spares_its_successor(program):
    owner = program(f"""
        import rotabase
        rotabase.connect("plan").execute("{INSERT.replace("FRA", "MUC")}")
        input("started\\n")""")
    owner.stdout.readline()
    shutil.rmtree("plan")
    with rotabase.start("plan") as db:
        query(db.uri, INSERT)
    owner.communicate("\n")
    with rotabase.start("plan") as db:
        assert query(db.uri, SELECT) == [("FRA",)]


def test_start_waits_for_the_server_of_a_killed_parent(program):
    parent = program("import rotabase; print(rotabase.start('plan')._server.process.pid); input()")
    server = int(parent.stdout.readline())
    os.kill(server, signal.SIGSTOP)
    parent.kill()
    parent.wait()
    threading.Timer(0.5, os.kill, [server, signal.SIGCONT]).start()
    with rotabase.start("plan") as db:
        assert query(db.uri, SELECT) == []


def test_only_the_owner_can_log_in(db):
    assert stat.S_IMODE(socket_directory(db.uri).stat().st_mode) == 0o700
    console = urllib.parse.urlsplit(db.console_url)
    assert tcp_ports(db._server.process.pid) == [console.port]
    assert query(db.uri, "SHOW listen_addresses") == [("",)]

    def log_in(form):
        origin = f"http://{console.netloc}"
        request = urllib.request.Request(f"{origin}/login", form.encode(), {"Origin": origin})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
                return response.status
        except urllib.error.HTTPError as error:
            error.close()
            return error.code

    assert [log_in("user=rotabase"), log_in(f"user=rotabase&{console.query}")] == [401, 200]


def test_socket_avoids_a_long_temporary_directory(tmp_path, monkeypatch):
    (long := tmp_path / ("a b" * 40)).mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(long))
    with rotabase.start(long / "plan") as db:
        assert query(db.uri, SELECT) == []


def test_settings_apply_and_failures_show_the_reason():
    with pytest.raises(rotabase.ServerError, match="no_such_setting"):
        rotabase.start("plan", no_such_setting=1)
    with pytest.raises(rotabase.ServerError, match="cluster node"):
        rotabase.start("plan", peer="127.0.0.1:0")
    with rotabase.start("plan", connections_max=7, console=False) as db:
        assert (query(db.uri, "SHOW max_connections"), db.console_url) == ([("7",)], None)
        with pytest.raises(rotabase.ServerError, match="other settings"):
            rotabase.start("plan", connections_max=8)


def test_threads_share_one_server_that_outlives_them():
    with ThreadPoolExecutor(4) as threads:
        db, *others = threads.map(rotabase.start, ["plan"] * 4)
    assert {other.uri for other in others} == {db.uri}
    assert query(db.uri, SELECT) == []
    db.stop()


def test_second_process_gets_the_uri(program):
    owner = program("import rotabase; print(rotabase.start('plan').uri); input()")
    uri = owner.stdout.readline().strip()
    with pytest.raises(rotabase.DirectoryInUseError, match="in use by another process") as raised:
        rotabase.connect("plan")
    assert pickle.loads(pickle.dumps(raised.value)).uri == uri
    assert query(uri, SELECT) == []
    owner.communicate("\n")
    assert not socket_directory(uri).exists()


def test_copy_of_a_directory_leaves_the_server_of_the_original_alone(db):
    shutil.copytree(
        "plan", "copy", symlinks=True, ignore=lambda _, names: set(names) - {".python-server", "rotabase.toml"}
    )
    with rotabase.start("copy") as copy:
        query(copy.uri, INSERT)
    assert query(db.uri, SELECT) == []


def test_server_ends_with_a_killed_parent_although_a_forked_worker_lives(program):
    parent = program(f"""
        import os, rotabase, time
        db = rotabase.start("plan")
        if os.fork() == 0:
            with rotabase.start("plan"):
                rotabase.connect("plan").execute("{INSERT}")
            print(db.uri)
        time.sleep(600)""")
    uri = parent.stdout.readline().strip()
    assert query(uri, SELECT) == [("FRA",)]
    parent.kill()
    wait_until(lambda: not any(socket_directory(uri).glob(".s.PGSQL.*")))
    with rotabase.start("plan") as db:
        assert query(db.uri, SELECT) == [("FRA",)]
    assert not socket_directory(uri).exists()


def test_server_survives_ctrl_c(program):
    parent = program("""
        import rotabase, time
        db = rotabase.start("plan")
        try:
            print("started")
            time.sleep(600)
        except KeyboardInterrupt:
            time.sleep(0.5)
            print(db.connect().execute("SELECT 1").fetchone())""")
    parent.stdout.readline()
    os.killpg(parent.pid, signal.SIGINT)
    assert parent.stdout.readline() == "(1,)\n"


def test_killed_server_is_reported_and_restarted(db):
    query(db.uri, INSERT)
    db._server.process.kill()
    db._server.process.wait()
    with pytest.raises(rotabase.ServerError, match="was closed"):
        db.connect()
    with rotabase.start("plan") as again:
        db.stop()
        assert query(again.uri, SELECT) == [("FRA",)]


def test_no_tcp_requires_a_socket():
    command = [rotabase._server.EXECUTABLE, "start", "--data", "plan", "--no-tcp"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, "unix_socket_directory" in result.stderr) == (1, True)
    assert not Path("plan").exists()
