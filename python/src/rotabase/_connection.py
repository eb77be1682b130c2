"""Opens connections that turn the server's warnings into Python warnings."""

from __future__ import annotations

import inspect
import warnings
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import psycopg

# The packages between a program and its notice handler
INTERMEDIARIES = {"contextlib", "psycopg", "rotabase"}


class ScheduleWarning(UserWarning):
    """A warning of the server. It does not fail the statement or the import."""


def open_connection(uri: str, options: dict[str, Any]) -> psycopg.Connection[Any]:
    import psycopg

    connection = psycopg.connect(uri, **{"autocommit": True, **options})
    connection.add_notice_handler(forward_warning)
    return connection


def is_warning(notice: psycopg.errors.Diagnostic) -> bool:
    return notice.severity_nonlocalized == "WARNING"


def text_of(notice: psycopg.errors.Diagnostic) -> str:
    return "\n".join(filter(None, [notice.message_primary, notice.message_detail, notice.message_hint]))


def forward_warning(notice: psycopg.errors.Diagnostic) -> None:
    if is_warning(notice):
        warn(text_of(notice))


def warn(text: str) -> None:
    """Issues a warning at the line of the program that ran the statement."""
    frame, level = inspect.currentframe(), 1
    while frame and frame.f_globals.get("__name__", "").partition(".")[0] in INTERMEDIARIES:
        frame, level = frame.f_back, level + 1
    warnings.warn(text, ScheduleWarning, stacklevel=level)
