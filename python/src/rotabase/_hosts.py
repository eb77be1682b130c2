"""Splits a connection string into its hosts, and determines whether a host is available."""

from __future__ import annotations

import logging
import os
import random
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

# A stream only receives, so without keepalives it would wait forever for a host that has lost its power or network.
DEFAULTS = {"connect_timeout": "10", "keepalives_idle": "5", "keepalives_interval": "2", "keepalives_count": "3"}

SILENCE_SECONDS_MAX = 3.0  # After this time without a batch, the host must respond to a new connection.


def split_hosts(conninfo: str) -> list[str]:
    """Returns a connection string for each host of `conninfo`, or of libpq's variables."""
    from psycopg.conninfo import conninfo_to_dict, make_conninfo

    options = {name: str(value) for name, value in conninfo_to_dict(conninfo).items()}
    for name in ("host", "hostaddr", "port", "connect_timeout"):
        if "service" not in options and (value := os.environ.get(f"PG{name.upper()}")):
            options.setdefault(name, value)
    options = DEFAULTS | options

    lists = {name: options[name].split(",") for name in ("host", "hostaddr", "port") if options.get(name)}
    if len(lists.get("port", [])) == 1:  # One port applies to every host.
        del lists["port"]
    if len({len(values) for values in lists.values()}) != 1:  # libpq uses its default host, or reports the mismatch.
        return [make_conninfo("", **options)]

    addresses = [dict(zip(lists, values, strict=True)) for values in zip(*lists.values(), strict=True)]
    if options.get("load_balance_hosts") == "random":
        random.shuffle(addresses)
    return [make_conninfo("", **options | address) for address in addresses]


def is_failed_login(host: str, error: Exception) -> bool:
    """Returns whether a connection failed although its server is available. libpq reports no SQLSTATE for it."""
    import psycopg
    from psycopg.conninfo import make_conninfo
    from psycopg.pq import PGconn, Ping

    def is_available() -> bool:
        if PGconn.ping(host.encode()) not in (Ping.NO_RESPONSE, Ping.REJECT):
            return True

        # A failed TLS handshake counts as no response. A ping sends no password, and this one no real name either.
        unencrypted = make_conninfo(host, sslmode="disable", user="ping", dbname="ping", options="")
        return PGconn.ping(unencrypted.encode()) == Ping.OK

    if isinstance(error, psycopg.errors.ConnectionTimeout) or not is_available():
        return False

    # The server may have started since the failure, or may only be of another kind than the caller wants.
    try:
        psycopg.connect(host, target_session_attrs="any").close()
    except psycopg.OperationalError:
        return is_available()
    return False


def is_frozen(host: str) -> bool:
    """Returns whether a new connection times out. A ping would stop all of the process's threads while it waits."""
    import psycopg

    try:
        psycopg.connect(host, target_session_attrs="any").close()
    except psycopg.OperationalError as error:
        return isinstance(error, psycopg.errors.ConnectionTimeout)
    return False


@contextmanager
def watch_host(host: str, descriptor: int) -> Iterator[threading.Event]:
    """Breaks the connection with this descriptor if its server freezes. The caller sets the event whenever it receives.

    The kernel of a frozen server still answers keepalives. Silence alone proves nothing either, because a subscription
    can scan for a long time without a matching row.
    """
    received, ended = threading.Event(), threading.Event()

    def watch(connection: socket.socket) -> None:
        with connection, suppress(OSError):
            while not ended.wait(SILENCE_SECONDS_MAX):
                if not received.is_set() and is_frozen(host):
                    logging.getLogger("rotabase").warning("the server no longer responds, closing its connection")
                    connection.shutdown(socket.SHUT_RDWR)
                    return
                received.clear()

    # With a duplicate, the thread cannot reach another connection that reuses the descriptor's number.
    threading.Thread(target=watch, args=[socket.socket(fileno=os.dup(descriptor))], daemon=True).start()
    try:
        yield received
    finally:
        ended.set()
