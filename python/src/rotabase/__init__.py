"""Rotabase in a Python program: a private server as a child process, and psycopg connections to it."""

from __future__ import annotations

import atexit
import json
import os
import re
import threading
from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any, final

from ._connection import ScheduleWarning, open_connection
from ._load import LoadResult, as_text, load
from ._project import ReadModel, project
from ._server import OUTPUT, DirectoryInUseError, Server, ServerError, uri_of
from ._source import Source
from ._subscription import Event, LegChange

if TYPE_CHECKING:  # The command `rotabase` imports this module too, and starts faster without psycopg.
    import psycopg

__all__ = [
    "Database",
    "DirectoryInUseError",
    "Event",
    "LegChange",
    "LoadResult",
    "ReadModel",
    "ScheduleWarning",
    "ServerError",
    "connect",
    "project",
    "start",
]

_started: dict[Path, Server] = {}
_lock = threading.Lock()


@final
class Database:
    """A data directory and its server, which runs until `stop()`, the end of a `with` block, or the process's end."""

    def __init__(self, server: Server, is_new: bool) -> None:
        self._server, self._is_new, self.uri = server, is_new, uri_of(server.private)

    @property
    def console_url(self) -> str | None:
        """The address of the console, with the key that logs in. It is None if the setting `console` is off."""
        self._server.check()
        # A server that restarts to repair its data prints another line.
        url: str | None = json.loads((self._server.private / OUTPUT).read_text().splitlines()[-1])["console_url"]
        return url

    def connect(self, **options: Any) -> psycopg.Connection[Any]:
        """Opens a connection in autocommit mode. The options are those of `psycopg.connect`, such as `user`."""
        self._server.check()
        return open_connection(self.uri, options)

    def load(self, path: Source, *, connection: psycopg.Connection[Any] | None = None, **options: object) -> LoadResult:
        """Loads a path, a file object or a data frame with `COPY schedule` and its options.

        A `connection` selects a role, a transaction or a scenario.
        """
        with nullcontext(connection) if connection else self.connect() as chosen:
            return load(chosen, path, options)

    def stop(self) -> None:
        """Stops the server and waits for it. Open transactions roll back. In a forked process, this does nothing."""
        with _lock:
            self._server.stop()

    def __enter__(self) -> Database:
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_new:
            self.stop()


def __getattr__(name: str) -> str:
    """Looks `__version__` up on demand, because reading the package's metadata would slow every import."""
    if name != "__version__":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from importlib import metadata

    try:
        return metadata.version(__name__)
    except metadata.PackageNotFoundError:
        return "0+source"


def _names_server(target: object) -> bool:
    """Returns whether the argument is a URI or a connection string of libpq, and so no directory."""
    return isinstance(target, str) and bool(re.match(r"[\w+]+://|(\w+=\S* +)*(host|hostaddr|port|dbname)=", target))


def start(directory: str | os.PathLike[str] | None = None, **settings: object) -> Database:
    """Returns this process's server of a directory, and starts it or creates the database if necessary.

    Without a directory, each call starts a new database, which is removed when it stops.
    """
    if _names_server(directory):
        raise ValueError("start() takes a directory. Pass the address of a running server to connect().")
    path = None if directory is None else Path(directory).expanduser().resolve()
    wanted = {name: as_text(value) for name, value in settings.items()}
    with _lock:
        earlier = _started.get(path) if path else None
        if earlier and earlier.is_running():
            if wanted and wanted != earlier.settings:
                raise ServerError(f'the server of "{path}" runs with other settings. Stop it first.')
            return Database(earlier, is_new=False)
        if earlier:
            earlier.stop()
        server = Server(path, wanted)
        _started[server.directory] = server
        return Database(server, is_new=True)


def connect(directory: str | os.PathLike[str], **options: Any) -> psycopg.Connection[Any]:
    """Connects to the server at a URI, or to the database in a directory, whose server it starts if necessary."""
    if _names_server(directory):
        return open_connection(str(directory), options)
    return start(directory).connect(**options)


@atexit.register
def _stop_all() -> None:
    for server in list(_started.values()):
        server.stop()


def _after_fork() -> None:
    """Lets a forked process use its parent's servers without keeping them alive."""
    _lock.release()
    for server in _started.values():
        server.release()


# A fork waits for a start in another thread, whose pipe and lock it would otherwise inherit unnoticed.
os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_after_fork)
