"""Reads one subscription on one connection, and divides its rows into batches that end at a position token."""

from __future__ import annotations

import time
from collections.abc import Generator, Iterable, Iterator
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from datetime import datetime
    from uuid import UUID

    import psycopg

BATCH_ROWS_MAX = 1000
BATCH_SECONDS_MAX = 0.1
CATALOG_SHARD = "65535"  # This pair of a token is a revision of the roles and views, which no subscription reaches.
START = "0"  # The token before the first event

# A role's defaults must neither end the stream nor change its text.
SETTINGS = "SET statement_timeout = 0; SET client_encoding = 'UTF8'; SET DateStyle = 'ISO'"
COLUMN_TYPES = {
    "events": ["int4", "int8", "text", "text", "int8", "text", "int4", "jsonb", "jsonb", "timestamptz"],
    "leg_changes": ["text", "uuid", "jsonb", "jsonb", "uuid", "timestamptz", "text", "text"],
}

Positions = dict[int, int]


class Event(NamedTuple):
    """A row of the table `events`."""

    shard: int
    position: int
    aggregate_type: str
    aggregate_id: str
    version: int
    event_type: str
    schema_version: int
    payload: dict[str, Any]
    metadata: dict[str, Any]
    recorded_at: datetime


class LegChange(NamedTuple):
    """An `insert`, `update` or `delete` of the leg feed. Its `position` is None, because only commits have one."""

    op: str
    leg_id: UUID
    before: dict[str, Any] | None
    after: dict[str, Any] | None
    change_id: UUID
    changed_at: datetime
    changed_by: str
    position: str | None


class Batch(NamedTuple):
    """Rows, and the token that resumes after them."""

    rows: list[Any]
    token: str


class PendingRows:
    """The rows of the next batch."""

    def __init__(self) -> None:
        self.rows: list[Any] = []
        self.due = 0.0

    def add(self, row: Event | LegChange) -> None:
        if not self.rows:
            self.due = time.monotonic() + BATCH_SECONDS_MAX
        self.rows.append(row)

    def is_full(self) -> bool:
        return len(self.rows) >= BATCH_ROWS_MAX or time.monotonic() >= self.due

    def take(self, token: str) -> Batch:
        rows, self.rows = self.rows, []
        return Batch(rows, token)


def positions_of(token: str) -> Positions:
    """Returns the position up to which a token covers each shard. The leg feed's ranges lie beyond that position."""
    pairs = (item.strip().partition(":") for item in token.split(","))
    return {int(shard): int(at) for shard, _, at in pairs if at.isdigit() and shard != CATALOG_SHARD}


def token_of(positions: Positions) -> str:
    return ",".join(f"{shard}:{at}" for shard, at in sorted(positions.items()) if at) or START


def covers(token: str, barrier: Positions) -> bool:
    positions = positions_of(token)
    return all(positions.get(shard, 0) >= at for shard, at in barrier.items())


def event_batches(records: Iterable[tuple[Any, ...]], token: str, barrier: Positions | None) -> Iterator[Batch]:
    """Builds tokens from the events' positions, because constant writes make heartbeats rare."""
    positions, pending = positions_of(token), PendingRows()
    for event in map(Event._make, records):
        if event.shard >= 0:
            positions[event.shard] = event.position
            pending.add(event)
            if pending.is_full():
                yield pending.take(token_of(positions))
            continue

        for shard, at in positions_of(event.metadata["position"]).items():
            # The statement omits the events beyond the barrier, so the token must not cover them.
            reached = at if barrier is None else min(at, barrier.get(shard, 0))
            positions[shard] = max(positions.get(shard, 0), reached)
        yield pending.take(token_of(positions))


def leg_batches(records: Iterable[tuple[Any, ...]]) -> Iterator[Batch]:
    pending = PendingRows()
    for change in map(LegChange._make, records):
        if change.position is None:
            pending.add(change)
        elif change.op == "heartbeat" or pending.is_full():
            yield pending.take(change.position)


def copy_statement(source: str, token: str, where: str | None, barrier: Positions | None) -> psycopg.sql.Composed:
    from psycopg import sql

    conditions = [] if where is None else [f"({where}\n)"]  # The line break ends a comment.
    if source == "events" and barrier:
        # Only a heartbeat shows that an idle shard has reached the barrier, and later events would postpone it forever.
        limits = " ".join(f"WHEN {shard} THEN {at}" for shard, at in barrier.items())
        conditions.append(f"position <= CASE shard {limits} END")

    clause = sql.SQL("WHERE " + " AND ".join(conditions) if conditions else "")
    return sql.SQL("COPY (SUBSCRIBE TO {} AFTER {} {}) TO STDOUT").format(sql.SQL(source), token, clause)


def batches(
    connection: psycopg.Connection[Any], source: str, token: str, where: str | None, until_current: bool
) -> Generator[Batch, None, None]:
    """Yields the batches after a token, and closes the connection. A batch can be empty, and can repeat its token."""
    import psycopg

    copy = ExitStack()
    try:
        connection.execute(SETTINGS)
        barrier = positions_of(connection.execute("SHOW rotabase.barrier").fetchall()[0][0]) if until_current else None
        stream = copy.enter_context(connection.cursor().copy(copy_statement(source, token, where, barrier)))
        stream.set_types(COLUMN_TYPES[source])

        for batch in event_batches(stream.rows(), token, barrier) if source == "events" else leg_batches(stream.rows()):
            yield batch
            if barrier is not None and covers(batch.token, barrier):
                return
        raise psycopg.OperationalError("the server ended the subscription")
    except psycopg.Error as error:
        if error.sqlstate is None and connection.broken:  # The class of this error depends on the moment of the loss.
            raise psycopg.OperationalError(str(error)) from error
        raise
    finally:
        # On an open connection, psycopg would cancel the COPY and wait for a server that may not respond.
        connection.close()
        with suppress(psycopg.Error):
            copy.close()
