"""Splits a connection string into its hosts, and distinguishes an unavailable host from a failed login."""

from __future__ import annotations

import os
import random

# A stream only receives, so without keepalives it would wait forever for a host that has lost its power or network.
DEFAULTS = {"connect_timeout": "10", "keepalives_idle": "5", "keepalives_interval": "2", "keepalives_count": "3"}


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
    from psycopg.pq import PGconn, Ping

    def is_available() -> bool:
        return PGconn.ping(host.encode()) not in (Ping.NO_RESPONSE, Ping.REJECT)

    if isinstance(error, psycopg.errors.ConnectionTimeout) or not is_available():
        return False

    # The server may have started since the failure, or may only be of another kind than the caller wants.
    try:
        psycopg.connect(host, target_session_attrs="any").close()
    except psycopg.OperationalError:
        return is_available()
    return False
