"""Shared fixtures. The tests run the server in the installed wheel, or else `rotabase` from PATH."""

import os
import signal
import subprocess
import sys
import textwrap
from contextlib import suppress
from pathlib import Path

import pytest

import rotabase


@pytest.fixture
def checkout():
    return Path(__file__).resolve().parents[2]


@pytest.fixture(autouse=True)
def working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def db():
    with rotabase.start("plan") as database:
        yield database


@pytest.fixture
def program():
    """Returns a function that starts Python source in a process group of its own, as a shell would."""
    started = []

    def start(source):
        command = [sys.executable, "-u", "-c", textwrap.dedent(source)]
        pipe = subprocess.PIPE
        started.append(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, start_new_session=True))
        return started[-1]

    yield start
    for process in started:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.communicate()
