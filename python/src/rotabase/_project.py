"""Keeps a read model current, across lost connections and failovers."""

from __future__ import annotations

import itertools
import logging
import time
from collections.abc import Generator
from contextlib import closing
from typing import Any, Literal, Protocol

from ._connection import open_connection
from ._hosts import is_failed_login, split_hosts, watch_host
from ._subscription import COLUMN_TYPES, START, Batch, batches

UNAVAILABLE_STATES = {None, "57P01", "57P03"}  # A lost connection has no SQLSTATE.
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.05, 2.0  # The pause before the next host doubles until a batch arrives.


class ReadModel(Protocol):
    """An object with a store of its own, which `project` keeps current."""

    def position(self) -> str | None:
        """Returns the stored token, or None if the model is new."""

    def apply(self, rows: list[Any], position: str, /) -> object:
        """Stores the effect of the rows and the token in one transaction."""


def project(
    conninfo: str,
    model: ReadModel,
    *,
    source: Literal["events", "leg_changes"] = "events",
    where: str | None = None,
    until_current: bool = False,
) -> None:
    """Passes each row of `source` that satisfies the SQL condition `where` to the model, exactly once.

    After a lost connection, 57P01 or 57P03, it continues on the next host of `conninfo`. It raises all other errors,
    including the model's, and 55000 for a token from another history. With `until_current`, it returns once the model
    has every write that was acknowledged before the call.
    """
    if source not in COLUMN_TYPES:
        raise ValueError(f'source must be "events" or "leg_changes", not {source!r}')
    if where is not None and not (isinstance(where, str) and where.strip()):
        raise ValueError(f"where must be None or a string with an SQL condition, not {where!r}")

    # The model runs outside the generator, so its errors are never taken for those of the subscription.
    token = model.position() or START
    with closing(resumed_batches(conninfo, source, token, where, until_current)) as stream:
        for batch in stream:
            model.apply(batch.rows, batch.token)


def resumed_batches(
    conninfo: str, source: str, token: str, where: str | None, until_current: bool
) -> Generator[Batch, None, None]:
    """Yields the batches that have rows or a new token. Each host resumes after the last batch of the previous one."""
    import psycopg  # This precedes the import of any submodule, which fails while another thread imports the package.

    pause = PAUSE_SECONDS_MIN
    for host in itertools.cycle(split_hosts(conninfo)):
        connection = None
        try:
            connection = open_connection(host, {})
            with (
                watch_host(host, connection.fileno()) as received,
                closing(batches(connection, source, token, where, until_current)) as stream,
            ):
                for batch in stream:
                    received.set()
                    if batch.rows or batch.token != token:
                        yield batch
                    token, pause = batch.token, PAUSE_SECONDS_MIN
            return
        except psycopg.OperationalError as error:
            if error.sqlstate not in UNAVAILABLE_STATES or (connection is None and is_failed_login(host, error)):
                raise
            logging.getLogger("rotabase").warning("the subscription failed, trying the next host: %s", error)

        time.sleep(pause)
        pause = min(2 * pause, PAUSE_SECONDS_MAX)
