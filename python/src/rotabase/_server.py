"""Runs the server of one data directory as a child process."""

import fcntl
import json
import os
import re
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

BUNDLED = Path(__file__).parent / "bin" / "rotabase"
EXECUTABLE = str(BUNDLED) if BUNDLED.exists() else "rotabase"
PORT = 7432  # Only the socket's name contains it.
SOCKET, OUTPUT, LOG = f".s.PGSQL.{PORT}", "server.out", "server.log"  # The files of a server's private directory
HANDOVER_SECONDS = 120  # The longest wait for another process's server to start or stop
POLL_SECONDS = 0.01


class ServerError(RuntimeError):
    """The server did not start, or has stopped."""


class DirectoryInUseError(ServerError):
    """Another process serves the directory. `uri` connects to its server."""

    uri: str


def uri_of(private: Path) -> str:
    return f"postgresql:///rotabase?host={private}&port={PORT}&user=rotabase"


def is_listening(private: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(private / SOCKET)) == 0


def remove(private: Path) -> None:
    """Removes the private directory of a server that has ended."""
    with suppress(OSError):
        for name in (SOCKET, OUTPUT, LOG):
            (private / name).unlink(missing_ok=True)
        private.rmdir()


class Server:
    """A server that listens in a private directory, and stops when this process closes its standard input."""

    def __init__(self, directory: Path, settings: dict[str, str]) -> None:
        self.directory, self.settings, self.parent = directory, settings, os.getpid()
        self.link = directory / "python-server"  # Other processes find the private directory through this link.
        self.process: subprocess.Popen[bytes] | None = None
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        # A socket's path has about 100 bytes at most, and drivers differ in how they decode a URI.
        is_plain = re.fullmatch(r"[\w/.-]{1,50}", tempfile.gettempdir(), re.ASCII)
        self.private = Path(tempfile.mkdtemp(prefix="rotabase-", dir=None if is_plain else "/tmp"))
        with ExitStack() as on_failure:
            on_failure.callback(self.stop)
            self._spawn()
            while not (self.private / OUTPUT).read_text().endswith("\n"):
                self.check()
                time.sleep(POLL_SECONDS)
            self.link.symlink_to(self.private)
            on_failure.pop_all()

    def _spawn(self) -> None:
        fixed = {"listen": str(PORT), "unix_socket_directory": str(self.private)}
        settings = {"http": "127.0.0.1:0", "log_level": "warn"} | self.settings | fixed
        command = [EXECUTABLE, "start", f"--data={self.directory}", "--no-tcp", "--stop-on-stdin-close", "--json"]
        with ExitStack() as files:
            lock = os.open(self.directory, os.O_RDONLY)
            files.callback(os.close, lock)
            self._acquire(lock)
            self.process = subprocess.Popen(
                command + [f"--set={name}={value}" for name, value in settings.items()],
                stdin=subprocess.PIPE,
                stdout=files.enter_context(open(self.private / OUTPUT, "wb")),
                stderr=files.enter_context(open(self.private / LOG, "wb")),
                env=os.environ | {"NOTIFY_SOCKET": ""},  # systemd would take the server's state for this process's.
                pass_fds=[lock],  # The server holds the lock for exactly as long as it runs.
                start_new_session=True,  # The terminal's Ctrl-C does not reach it.
            )

    def _acquire(self, lock: int) -> None:
        """Locks the directory. Waits for a server that is starting, or that is stopping after its parent's end."""
        deadline = time.monotonic() + HANDOVER_SECONDS
        while time.monotonic() < deadline:
            with suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                # The link in a copy of a directory can belong to a running server.
                if self.link.is_symlink() and not is_listening(self.link.resolve()):
                    remove(self.link.resolve())
                return self.link.unlink(missing_ok=True)
            if is_listening(private := self.link.resolve()):
                error = DirectoryInUseError(f'"{self.directory}" is in use by another process, at {uri_of(private)}')
                error.uri = uri_of(private)
                raise error
            time.sleep(POLL_SECONDS)
        raise ServerError(f'"{self.directory}" is in use by a server that accepts no connections')

    def console_url(self) -> str | None:
        self.check()
        # A server that restarts to repair its data prints another line.
        url: str | None = json.loads((self.private / OUTPUT).read_text().splitlines()[-1])["console_url"]
        return url

    def is_running(self) -> bool:
        return self.process.poll() is None if self.process else is_listening(self.private)

    def check(self) -> None:
        if not self.is_running():
            log = (self.private / LOG).read_text(errors="replace") if self.private.exists() else ""
            raise ServerError(f'the server of "{self.directory}" is not running\n{log}'.strip())

    def release(self) -> None:
        """Closes this process's end of the server's standard input."""
        if self.process and self.process.stdin:
            self.process.stdin.close()
        self.process = None

    def stop(self) -> None:
        if os.getpid() == self.parent:
            if self.link.resolve() == self.private.resolve():
                self.link.unlink()
            if self.process:
                self.process.terminate()
                self.process.wait()
            self.release()
            remove(self.private)
