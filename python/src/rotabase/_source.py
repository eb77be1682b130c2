"""Reads the input of `load`: a path, a file object or a data frame."""

from __future__ import annotations

import io
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Protocol, TypeAlias, runtime_checkable

CHUNK_BYTES = 1 << 20


@runtime_checkable
class Readable(Protocol):
    def read(self, size: int, /) -> bytes | str: ...


@runtime_checkable
class PandasFrame(Protocol):
    @property
    def index(self) -> Any: ...
    def convert_dtypes(self) -> Any: ...


@runtime_checkable
class PolarsFrame(Protocol):
    def write_csv(self) -> str: ...


Source: TypeAlias = str | os.PathLike[str] | Readable | PandasFrame | PolarsFrame


def open_source(source: Source) -> tuple[str, AbstractContextManager[Readable]]:
    """Returns the name of a source for warnings, and its contents. A file object of the caller stays open."""
    if isinstance(source, str | os.PathLike):
        return os.fspath(source), open(source, "rb")
    if isinstance(source, PandasFrame):
        return "data frame", io.StringIO(csv_of_pandas(source))
    if isinstance(source, PolarsFrame):
        return "data frame", io.StringIO(csv_of_polars(source))
    if isinstance(source, Readable):
        return str(getattr(source, "name", "file")), nullcontext(source)
    raise TypeError(f"expected a path, a file object, or a pandas or polars DataFrame, not {type(source).__name__}")


def chunks(file: Readable) -> Iterator[bytes]:
    while chunk := file.read(CHUNK_BYTES):
        yield chunk.encode() if isinstance(chunk, str) else chunk


def csv_of_pandas(source: PandasFrame) -> str:
    # A column of integers with a gap has the type float, which would be written as "1.0".
    frame = source.convert_dtypes()
    if named_levels := [name for name in source.index.names if name is not None and name not in frame.columns]:
        frame = frame.reset_index(named_levels)
    for name in frame.select_dtypes("timedelta"):
        frame[name] = frame[name].dt.total_seconds().map(duration_text, na_action="ignore")
    return str(frame.to_csv(index=False))


def csv_of_polars(frame: Any) -> str:
    for name, dtype in frame.schema.items():
        if str(dtype.base_type()) == "Duration":
            frame = frame.with_columns(frame[name].dt.total_seconds().map_elements(duration_text, return_dtype=str))
    return str(frame.write_csv(time_format="%H:%M:%S%.f"))


def duration_text(seconds: float) -> str:
    """Formats a duration as a spreadsheet shows it, such as 1:05:00."""
    minutes, rest = divmod(round(abs(seconds)), 60)
    return f"{'-' if seconds < 0 else ''}{minutes // 60}:{minutes % 60:02}:{rest:02}"
