#!/usr/bin/env python3
"""Generates the inputs that follow the marker line in jsonpath.txt and formatting.txt. Run record.py afterwards.

The inputs in differences.list are omitted, because Rotabase's result for them differs from PostgreSQL's.
"""

from pathlib import Path
from random import Random

from generate_formatting import formatting_lines
from generate_jsonpath import jsonpath_lines

DIRECTORY = Path(__file__).parent
MARKER = "# generate.py writes the rest of this file\n"
SEED = 1


def main() -> None:
    listed = (DIRECTORY / "differences.list").read_text().splitlines()
    omitted = {line.split("\t")[0] for line in listed if not line.startswith("#")}

    for name, generate in [("jsonpath.txt", jsonpath_lines), ("formatting.txt", formatting_lines)]:
        path = DIRECTORY / name
        kept, _ = path.read_text().split(MARKER)
        lines = dict.fromkeys(line for line in generate(Random(SEED)) if line not in omitted)
        path.write_text(kept + MARKER + "".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    main()
