"""Runs the server of one data directory as a child process.

A PyO3 extension would need a second driver interface, and RocksDB's threads do not survive a fork.

The server stops when its standard input closes, which also happens after `kill -9`. `PR_SET_PDEATHSIG` exists only
on Linux, and fires when the starting thread ends. The server holds a lock that the package has taken, so a
restarted program can wait for its predecessor's server.
"""

import fcntl
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import IO, cast

BUNDLED = Path(__file__).parent / "bin" / "rotabase"
EXECUTABLE = str(BUNDLED) if BUNDLED.exists() else "rotabase"
PORT = 7432  # Only the socket's name contains it.
SOCKET, OUTPUT, LOG = f".s.PGSQL.{PORT}", "server.out", "server.log"  # The files of a server's private directory
HANDOVER_SECONDS = 120  # The longest wait for another process's server to start or stop
POLL_SECONDS = 0.01


class ServerError(RuntimeError):
    """The server did not start, or has stopped."""


class ServerNotFoundError(ServerError, FileNotFoundError):
    """Neither the package nor PATH has the server."""


class DirectoryInUseError(ServerError):
    """Another process serves the directory. `uri` connects to its server."""

    uri: str


def uri_of(private: Path) -> str:
    return f"postgresql:///rotabase?host={private}&port={PORT}&user=rotabase"


def try_lock(directory: Path, mode: int, files: ExitStack) -> int | None:
    """Returns a descriptor that locks a directory until `files` closes, or None if another lock conflicts."""
    files.callback(os.close, descriptor := os.open(directory, os.O_RDONLY))
    with suppress(BlockingIOError):
        fcntl.flock(descriptor, mode | fcntl.LOCK_NB)
        return descriptor
    return None


def is_serving(private: Path) -> bool:
    """Returns whether a server has started in a private directory, and the process that started it is alive."""
    with suppress(OSError), ExitStack() as files:
        return (private / OUTPUT).read_text().endswith("\n") and try_lock(private, fcntl.LOCK_SH, files) is None
    return False


def run_command() -> None:
    """Replaces this process with the server's executable. This is the command `rotabase`."""
    os.execv(EXECUTABLE, ["rotabase", *sys.argv[1:]])


def remove(private: Path) -> None:
    """Removes the private directory of a server that has ended."""
    with suppress(OSError):
        for name in (SOCKET, OUTPUT, LOG):
            (private / name).unlink(missing_ok=True)
        private.rmdir()


class Server:
    """A server that listens in a private directory, and stops when this process closes its standard input."""

    def __init__(self, directory: Path | None, settings: dict[str, str]) -> None:
        """Starts the server of a directory, or of a temporary one that `stop` removes."""
        if shutil.which(EXECUTABLE) is None:
            raise ServerNotFoundError(
                'this package was installed without the server, and PATH has no program "rotabase". '
                "Install the wheel that packaging/release builds, or build the server and add it to PATH. "
                "docs/operations/installing.md describes both."
            )
        self.is_temporary = directory is None
        directory = directory or Path(tempfile.mkdtemp(prefix="rotabase-data-")).resolve()
        self.directory, self.settings, self.parent = directory, settings, os.getpid()
        self.link = directory / ".python-server"  # Other processes find the private directory through this link.
        self.process: subprocess.Popen[bytes] | None = None
        self.owned = ExitStack()  # The lock of the private directory and the server's input, which a fork must close
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        # A socket's path has about 100 bytes at most, and drivers differ in how they decode a URI.
        is_plain = re.fullmatch(r"[\w/.-]{1,50}", tempfile.gettempdir(), re.ASCII)
        self.private = Path(tempfile.mkdtemp(prefix="rotabase-", dir=None if is_plain else "/tmp")).resolve()
        with ExitStack() as on_failure:
            on_failure.callback(self.stop)
            try_lock(self.private, fcntl.LOCK_EX, self.owned)
            self.process = self._spawn()
            self.owned.enter_context(cast(IO[bytes], self.process.stdin))
            while not is_serving(self.private):
                self.check("could not be opened")
                time.sleep(POLL_SECONDS)
            on_failure.pop_all()

    def _spawn(self) -> subprocess.Popen[bytes]:
        fixed = {"listen": str(PORT), "unix_socket_directory": str(self.private)}
        settings = {"http": "127.0.0.1:0", "log_level": "warn"} | self.settings | fixed
        command = [EXECUTABLE, "start", f"--data={self.directory}", "--no-tcp", "--stop-on-stdin-close", "--json"]
        with ExitStack() as files:
            return subprocess.Popen(
                command + [f"--set={name}={value}" for name, value in settings.items()],
                pass_fds=[self._claim(files)],  # The server holds the lock for exactly as long as it runs.
                stdin=subprocess.PIPE,
                stdout=files.enter_context(open(self.private / OUTPUT, "wb")),
                stderr=files.enter_context(open(self.private / LOG, "wb")),
                env=os.environ | {"NOTIFY_SOCKET": ""},  # systemd would take the server's state for this process's.
                start_new_session=True,  # The terminal's Ctrl-C does not reach it.
            )

    def _claim(self, files: ExitStack) -> int:
        """Locks the directory. Waits for a server that is starting, or that is stopping after its parent's end."""
        deadline = time.monotonic() + HANDOVER_SECONDS
        while (lock := try_lock(self.directory, fcntl.LOCK_EX, files)) is None:
            files.close()
            if is_serving(private := self.link.resolve()):
                error = DirectoryInUseError(f'"{self.directory}" is in use by another process, at {uri_of(private)}')
                error.uri = uri_of(private)
                raise error
            if time.monotonic() > deadline:
                raise ServerError(f'"{self.directory}" is in use by a server that accepts no connections')
            time.sleep(POLL_SECONDS)
        if not is_serving(self.link.resolve()):  # The link in a copy of a directory can belong to a running server.
            remove(self.link.resolve())
        self.link.unlink(missing_ok=True)
        self.link.symlink_to(self.private)
        return lock

    def is_running(self) -> bool:
        """Returns whether the server runs, and its directory has not been deleted or replaced."""
        is_alive = self.process.poll() is None if self.process else is_serving(self.private)
        return is_alive and self.link.resolve() == self.private

    def check(self, failure: str = "was closed or deleted") -> None:
        if not self.is_running():
            log = (self.private / LOG).read_text(errors="replace") if self.private.exists() else ""
            raise ServerError(f'database "{self.directory}" {failure}\n{log}'.strip())

    def release(self) -> None:
        self.owned.close()
        self.process = None

    def stop(self) -> None:
        if os.getpid() == self.parent:
            if is_own := self.link.resolve() == self.private:
                self.link.unlink()
            if self.process:  # A clean stop would write its files into a directory that has replaced its own.
                self.process.terminate() if is_own else self.process.kill()
                self.process.wait()
            self.release()
            remove(self.private)
            if self.is_temporary:
                shutil.rmtree(self.directory, ignore_errors=True)
