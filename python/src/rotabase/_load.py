"""Loads a file with `COPY schedule`."""

from __future__ import annotations

import json
import os
import warnings
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    import psycopg

CHUNK_BYTES = 1 << 20


class ScheduleWarning(UserWarning):
    """A warning of an import. The file was loaded."""


class LoadResult(NamedTuple):
    """The row count of an import, and its notices, which say how the file was read and what was ignored."""

    rows: int
    notices: list[str]


def as_text(value: object) -> str:
    """Formats the value of an option or a setting."""
    return json.dumps(value) if isinstance(value, bool | dict | list) else str(value)


def load(connection: psycopg.Connection[Any], path: str | os.PathLike[str], options: dict[str, object]) -> LoadResult:
    from psycopg import sql

    if not all(name.isidentifier() for name in options):
        raise TypeError(f"invalid name among the options {list(options)}")
    items = [sql.SQL(name + " {}").format(as_text(value)) for name, value in options.items() if value is not None]
    clause = sql.SQL("({})").format(sql.SQL(", ").join(items)) if items else sql.SQL("")
    messages: list[tuple[bool, str]] = []

    def collect(notice: psycopg.errors.Diagnostic) -> None:
        parts = [notice.message_primary, notice.message_detail, notice.message_hint]
        messages.append((notice.severity_nonlocalized == "WARNING", "\n".join(filter(None, parts))))

    connection.add_notice_handler(collect)
    try:
        with open(path, "rb") as file, connection.cursor() as cursor:
            with cursor.copy(sql.SQL("COPY schedule FROM STDIN {}").format(clause)) as copy:
                while chunk := file.read(CHUNK_BYTES):
                    copy.write(chunk)
            rows = cursor.rowcount
    finally:
        connection.remove_notice_handler(collect)
    for text in [text for is_warning, text in messages if is_warning]:
        warnings.warn(f"{os.fspath(path)}: {text}", ScheduleWarning, stacklevel=3)
    return LoadResult(rows, [text for is_warning, text in messages if not is_warning])
