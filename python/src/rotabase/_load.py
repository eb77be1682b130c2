"""Loads a file with `COPY schedule`."""

from __future__ import annotations

import json
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, Any, NamedTuple

from ._connection import forward_warning, is_warning, text_of, warn
from ._source import Source, chunks, open_source

if TYPE_CHECKING:
    import psycopg


class LoadResult(NamedTuple):
    """The row count of an import, and its notices, which say how the file was read and what was ignored."""

    rows: int
    notices: list[str]


def as_text(value: object) -> str:
    """Formats the value of an option or a setting."""
    return json.dumps(value) if isinstance(value, bool | dict | list) else str(value)


def load(connection: psycopg.Connection[Any], source: Source, options: dict[str, object]) -> LoadResult:
    from psycopg import sql

    if not all(name.isidentifier() for name in options):
        raise TypeError(f"invalid name among the options {list(options)}")
    items = [sql.SQL(name + " {}").format(as_text(value)) for name, value in options.items() if value is not None]
    clause = sql.SQL("({})").format(sql.SQL(", ").join(items)) if items else sql.SQL("")
    warnings: list[str] = []
    notices: list[str] = []

    def collect(notice: psycopg.errors.Diagnostic) -> None:
        (warnings if is_warning(notice) else notices).append(text_of(notice))

    source_name, contents = open_source(source)
    with contents as file, connection.cursor() as cursor, ExitStack() as handlers:
        with suppress(ValueError):  # A connection from elsewhere lacks this handler.
            connection.remove_notice_handler(forward_warning)
            handlers.callback(connection.add_notice_handler, forward_warning)
        connection.add_notice_handler(collect)
        handlers.callback(connection.remove_notice_handler, collect)
        with cursor.copy(sql.SQL("COPY schedule FROM STDIN {}").format(clause)) as copy:
            for chunk in chunks(file):
                copy.write(chunk)
        rows = cursor.rowcount
    for text in warnings:
        warn(f"{source_name}: {text}")
    return LoadResult(rows, notices)
