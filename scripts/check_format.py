"""Finds the Rust code that `cargo fmt` skips in the workspace at the current directory.

If a part of a statement does not fit into a line, rustfmt leaves the whole statement as it is, and `--check` passes.
This script marks a copy of the code with unusual whitespace, and reports the marks that rustfmt removes only without
a limit on the width. It therefore accepts `#[rustfmt::skip]`, and macros whose arguments are not Rust.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

# A form feed is whitespace in Rust. A run of N form feeds stands for line N of a file.
MARK = "\f"

STRING = r"""(?:\b[bc]?r\#\#"(?:(?!"\#\#).)*"\#\#|\b[bc]?r\#"(?:(?!"\#).)*"\#|\b[bc]?r"[^"]*"|"(?:\\.|[^"\\])*")"""
TOKEN = re.compile(
    rf"""
      //[^\n]* | /\*.*?\*/ | {STRING} | '(?:\\.|[^'\\])'
    # A declaration that holds only a string has no code to format.
    | \b(?:pub\S*[ ])?(?:const|let)[ ]\w+(?::[ ]&str)?[ ]=\s+(?:format!\(\s*)?{STRING}\s*\)?;
    | (?P<space>(?<=\S)[ ](?=[^\s/]))
    # A call in a chain may have no space outside its argument.
    | (?P<dot>(?<=[ ])\.(?=\w+\([^)]))
    """,
    re.DOTALL | re.VERBOSE,
)


def main() -> int:
    with tempfile.TemporaryDirectory() as directory:
        findings = skipped_lines(Path(directory))
    if not findings:
        return 0

    print("\n".join(findings))
    print("rustfmt skips these lines. Break their long strings with `\\`, or move them into variables.")
    return 1


def skipped_lines(copy: Path) -> list[str]:
    sources = copy_workspace(copy)
    for path in sources:
        path.write_text(TOKEN.sub(mark, path.read_text()))
    subprocess.run(["cargo", "fmt", "--all"], cwd=copy, check=True)

    # The wide format joins lines, so each remaining mark has to carry its line number.
    formatted = {path: list(enumerate(path.read_text().split("\n"), start=1)) for path in sources}
    for path, lines in formatted.items():
        path.write_text("\n".join(line.replace(MARK, MARK * number) for number, line in lines))
    subprocess.run(["cargo", "fmt", "--all", "--", "--config", "max_width=1000000"], cwd=copy, check=True)

    findings = []
    for path, lines in formatted.items():
        never_formatted = {len(run) for run in re.findall(f"{MARK}+", path.read_text())}
        for number, line in lines:
            if MARK in line and number not in never_formatted:
                code = line.replace(f" .{MARK}", " .").replace(MARK, " ").strip()
                findings.append(f"{path.relative_to(copy)}:{number}: {code}")
    return findings


def copy_workspace(copy: Path) -> list[Path]:
    """Copies the files that `cargo fmt` reads, and returns the copied Rust files."""
    for directory, children, names in os.walk("."):
        children[:] = [it for it in children if it not in ("target", "node_modules") and not it.startswith(".")]
        (copy / directory).mkdir(exist_ok=True)
        for name in names:
            if name.endswith((".rs", ".toml")):
                shutil.copyfile(Path(directory, name), copy / directory / name)

    return sorted(copy.rglob("*.rs"))


def mark(token: re.Match[str]) -> str:
    if token["space"]:
        return MARK
    if token["dot"]:
        return f".{MARK}"
    return token[0]


if __name__ == "__main__":
    sys.exit(main())
