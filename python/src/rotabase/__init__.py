"""Rotabase in a Python program: a private server as a child process, and psycopg connections to it."""

from __future__ import annotations

import atexit
import os
import threading
from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any, final

from ._load import LoadResult, ScheduleWarning, as_text, load
from ._server import DirectoryInUseError, Server, ServerError, uri_of

# The command `rotabase` imports this module too, and starts faster without psycopg.
if TYPE_CHECKING:
    import psycopg

__all__ = ["Database", "DirectoryInUseError", "LoadResult", "ScheduleWarning", "ServerError", "connect", "start"]

_started: dict[Path, Database] = {}
_lock = threading.Lock()


@final
class Database:
    """A data directory and its server, which runs until `stop()`, the end of a `with` block, or the process's end."""

    def __init__(self, server: Server) -> None:
        self._server, self.uri = server, uri_of(server.private)

    @property
    def console_url(self) -> str | None:
        """The address of the console, with the key that logs in. It is None if the setting `console` is off."""
        return self._server.console_url()

    def connect(self, **options: Any) -> psycopg.Connection[Any]:
        """Opens a connection in autocommit mode. The options are those of `psycopg.connect`, such as `user`."""
        import psycopg

        self._server.check()
        return psycopg.connect(self.uri, **{"autocommit": True, **options})

    def load(
        self, path: str | os.PathLike[str], *, connection: psycopg.Connection[Any] | None = None, **options: object
    ) -> LoadResult:
        """Loads a file with `COPY schedule` and its options. A `connection` selects a role, transaction or scenario."""
        with nullcontext(connection) if connection else self.connect() as chosen:
            return load(chosen, path, options)

    def stop(self) -> None:
        """Stops the server and waits for it. Open transactions roll back. In a forked process, this does nothing."""
        with _lock:
            self._server.stop()

    def __enter__(self) -> Database:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def start(directory: str | os.PathLike[str], **settings: object) -> Database:
    """Returns this process's server of a directory, and starts it or creates the database if necessary."""
    path = Path(directory).expanduser().resolve()
    wanted = {name: as_text(value) for name, value in settings.items()}
    with _lock:
        if (earlier := _started.get(path)) and earlier._server.is_running():
            if wanted and wanted != earlier._server.settings:
                raise ServerError(f'the server of "{path}" runs with other settings. Stop it first.')
            return earlier
        _started[path] = Database(Server(path, wanted))
        return _started[path]


def connect(directory: str | os.PathLike[str], **options: Any) -> psycopg.Connection[Any]:
    """Connects to the database in a directory, and starts its server if this process has not."""
    return start(directory).connect(**options)


@atexit.register
def _stop_all() -> None:
    for database in list(_started.values()):
        database.stop()


def _after_fork() -> None:
    """Lets a forked process use its parent's servers without keeping them alive."""
    _lock.release()
    for database in _started.values():
        database._server.release()


# A fork waits for a start in another thread, whose pipe and lock it would otherwise inherit unnoticed.
os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_after_fork)
