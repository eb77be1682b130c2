#!/usr/bin/env python3
"""Prints the licence notices of the third-party code and data in the server: packaging/notices.py [LIBRARY...]

The crates are those of Cargo.lock, and their sources include the C libraries. Each LIBRARY is a shared library of this
host that is distributed with the server.
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)(?!.*\.(rs|py|c|h|sh)$)", re.IGNORECASE)
# Directories of a crate that are not compiled into the server.
UNUSED_DIRECTORIES = {"test", "tests", "testdata", "examples", "benches", "third-party", "programs", "contrib", "fuzz"}
# RocksDB and Zstandard offer these licences only as alternatives.
GPL = re.compile(r"\s*GNU (AFFERO )?GENERAL PUBLIC LICENSE")

INTRODUCTION = """\
Third-party notices for Rotabase

Rotabase contains the code and data below. Where a component offers a choice of licences, Rotabase uses a permissive
one. The unchanged source of each crate, including that of the C and C++ libraries in the crates whose names end in
-sys, is at https://crates.io/crates/NAME/VERSION. librocksdb-sys has RocksDB and Snappy, lz4-sys has LZ4, zstd-sys has
Zstandard, and libmimalloc-sys has mimalloc.

The portable build also contains zlib (Zlib licence, (C) Jean-loup Gailly and Mark Adler), and GCC's libstdc++ and
libgcc (GPL-3.0 with the GCC Runtime Library Exception 3.1). The time zone database is in the public domain."""

POSTGRESQL = """\
PostgreSQL (PostgreSQL License): the texts of many messages, and the contents of the system catalog, such as the names
and OIDs of types, functions, operators and settings. Rotabase's releases up to 0.1.6 also contain Rust ports of some of
its functions"""

SPENCER = """\
Henry Spencer's regular expression package, as included in PostgreSQL: Rotabase's releases up to 0.1.6 contain a
modified Rust port of its rules for dividing a match among subexpressions"""


class Notice(NamedTuple):
    component: str
    text: str


def run(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def read(path: Path) -> str:
    return path.read_text(errors="replace").strip("\n")


def crates() -> list[dict[str, Any]]:
    """Returns the metadata of the third-party crates that are linked into the server."""
    host = run("rustc", "--print", "host-tuple").strip()
    tree = run("cargo", "tree", "--locked", "-p", "rotabase", "--edges", "normal,no-proc-macro", "--prefix", "none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(run("cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", host))
    return [it for it in metadata["packages"] if it["source"] and (it["name"], f"v{it['version']}") in linked]


def standard_text(licence: str, holders: str) -> str:
    """Returns the text of a licence for a component that names it but has no copy."""
    choices = re.split(r" OR |/", licence)
    if "Apache-2.0" in choices:
        return read(ROOT / "LICENSE")
    if "MIT" in choices:
        _, start, rest = read(ROOT / "queries/airports/data/LICENSE").partition("Permission is hereby granted")
        return f"Copyright (c) {holders}\n\n{start}{rest}"
    sys.exit(f"error: {holders} use the licence {licence}, whose text is missing. Add it to packaging/notices.py.")


def crate_notices(crate: dict[str, Any]) -> Iterator[Notice]:
    directory = Path(crate["manifest_path"]).parent
    name = f"{crate['name']} {crate['version']} ({crate['license']})"
    files = [path.relative_to(directory) for path in sorted(directory.rglob("*")) if path.is_file()]
    files = [path for path in files if LICENCE_FILE.match(path.name) and not UNUSED_DIRECTORIES & set(path.parts)]
    if not any(len(path.parts) == 1 for path in files):
        holders = ", ".join(crate["authors"]) or f"the authors of {crate['name']}"
        yield Notice(name, standard_text(crate["license"], holders))
    for path in files:
        if not GPL.match(text := read(directory / path)):
            yield Notice(f"{name}: {path}", text)


def library_notice(library: Path) -> Notice:
    """Returns the copyright file of the Debian package that installed a shared library."""
    try:
        package = run("dpkg-query", "--search", f"*/{library.resolve().name}").split(":")[0]
        return Notice(f"{library.name}, from the package {package}", read(Path("/usr/share/doc", package, "copyright")))
    except (OSError, subprocess.CalledProcessError):
        sys.exit(f"error: the licence of {library} is unknown. Package the result of packaging/build-portable.")


def main() -> None:
    notices = [
        Notice("The list of airports, from airportsdata (MIT)", read(ROOT / "queries/airports/data/LICENSE")),
        Notice(POSTGRESQL, read(ROOT / "packaging/LICENSE.postgresql")),
        Notice(SPENCER, read(ROOT / "packaging/LICENSE.spencer")),
        Notice("The Rust standard library (MIT OR Apache-2.0)", read(ROOT / "LICENSE")),
        *(notice for crate in crates() for notice in crate_notices(crate)),
        *(library_notice(Path(library)) for library in sys.argv[1:]),
    ]
    by_words: dict[str, list[Notice]] = {}
    for notice in notices:
        by_words.setdefault(" ".join(notice.text.split()), []).append(notice)
    print(INTRODUCTION)
    for same in by_words.values():
        print("", "=" * 120, *(notice.component for notice in same), "-" * 120, same[0].text, sep="\n")


if __name__ == "__main__":
    main()
