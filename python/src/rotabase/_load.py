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


def copy_statement(options: dict[str, object]) -> psycopg.sql.Composed:
    from psycopg import sql

    items = [sql.SQL(name + " {}").format(as_text(value)) for name, value in options.items()]
    clause = sql.SQL("({})").format(sql.SQL(", ").join(items)) if items else sql.SQL("")
    return sql.SQL("COPY schedule FROM STDIN {}").format(clause)


def load(connection: psycopg.Connection[Any], source: Source, options: dict[str, object]) -> LoadResult:
    if not all(name.isidentifier() for name in options):
        raise TypeError(f"invalid name among the options {list(options)}")
    options = {name.lower(): value for name, value in options.items() if value is not None}
    warnings: list[str] = []
    notices: list[str] = []

    def collect(notice: psycopg.errors.Diagnostic) -> None:
        (warnings if is_warning(notice) else notices).append(text_of(notice))

    source_name, contents = open_source(source)
    with connection.cursor() as cursor, ExitStack() as stack:
        file = stack.enter_context(contents)

        # The server would assume the connection's encoding. Text is always sent as UTF-8.
        if isinstance(file.read(0), str) or "encoding" not in options:
            options["encoding"] = "UTF8"

        with suppress(ValueError):  # A connection from elsewhere lacks this handler.
            connection.remove_notice_handler(forward_warning)
            stack.callback(connection.add_notice_handler, forward_warning)
        connection.add_notice_handler(collect)
        stack.callback(connection.remove_notice_handler, collect)
        with cursor.copy(copy_statement(options)) as copy:
            for chunk in chunks(file):
                copy.write(chunk)
        rows = cursor.rowcount
    for text in warnings:
        warn(f"{source_name}: {text}")
    return LoadResult(rows, notices)
