#!/usr/bin/env python3
"""Renders the manual as HTML in a new directory: packaging/manual.py DIRECTORY

The table of contents follows docs/README.md. Files outside docs/ to which a page links become an appendix, so the result
needs neither a checkout nor a network. The script fails if the result has a dead link.

It runs `mdbook` from PATH, or else installs it with micromamba into the target directory.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

ROOT = Path(__file__).resolve().parents[1]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"
# This page lists the chapters, which the index omits.
ARCHITECTURE = DOCS / "internals/architecture.md"

MDBOOK_VERSION = "0.5.2"
CONFIGURATION = """
[book]
title = "Rotabase"

[build]
create-missing = false
use-default-preprocessors = false

[output.html]
no-section-label = true
smart-punctuation = false
input-404 = ""
print.enable = false
playground.runnable = false
# The linked source files would make up most of the search index.
search.chapter.repository.enable = false
"""

# Matches a relative link. It also matches code, without the groups, so that brackets in code are left unchanged.
LINK = re.compile(
    r"```.*?```|`[^`\n]*`|(?P<image>!?)\[(?P<text>[^]\n]*)\]\((?P<file>[^):#\s]+)(?P<anchor>#[^)]*)?\)", re.DOTALL
)


def find_mdbook() -> str:
    prefix = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / f"tools/mdbook-{MDBOOK_VERSION}"
    installed = str(prefix / "bin/mdbook")
    if found := shutil.which("mdbook") or shutil.which(installed):
        return found

    if not shutil.which("micromamba"):
        sys.exit(f"error: mdbook was not found. Install it with `cargo install --locked mdbook@{MDBOOK_VERSION}`.")
    create = ["micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
    subprocess.run([*create, "--prefix", str(prefix), f"mdbook={MDBOOK_VERSION}"], check=True, stdout=sys.stderr)
    return installed


def read(file: Path) -> str:
    return file.read_text(encoding="utf-8")


def linked_files(page: Path, text: str) -> list[Path]:
    """Returns the distinct files to which a part of a page links, in order."""
    targets = ((page.parent / link["file"]).resolve() for link in LINK.finditer(text) if link["file"])
    return [target for target in dict.fromkeys(targets) if target.is_file()]


def location(file: Path) -> Path:
    """Returns the path that a file of the repository has in the book's source."""
    if file == INDEX:
        return Path("index.md")
    if file.is_relative_to(DOCS):
        return file.relative_to(DOCS)
    return Path("repository", str(file.relative_to(ROOT)).removesuffix(".md") + ".md")


def table_of_contents(pages: list[Path], appendix: list[Path]) -> str:
    titles = {page: read(page).partition("\n")[0].removeprefix("# ") for page in pages}
    unlisted = set(pages) - {INDEX}
    chapters = sorted(unlisted - set(linked_files(INDEX, read(INDEX))), key=lambda page: titles[page])
    if orphans := set(chapters) - set(linked_files(ARCHITECTURE, read(ARCHITECTURE))):
        sys.exit(f"error: docs/README.md does not list {', '.join(map(str, sorted(orphans)))}")

    lines = ["# Summary", f"- [{titles[INDEX]}]({location(INDEX)})"]
    for line in read(INDEX).splitlines():
        if line.startswith("## "):
            lines.append(line.removeprefix("#"))
        for page in linked_files(INDEX, line):
            if page in unlisted:
                unlisted.remove(page)
                lines.append(f"- [{titles[page]}]({location(page)})")
                if page == ARCHITECTURE:
                    lines += [f"  - [{titles[chapter]}]({location(chapter)})" for chapter in chapters]

    lines.append("# Files from the repository")
    lines += [f"- [{file.relative_to(ROOT)}]({location(file)})" for file in appendix]
    return "\n".join(lines) + "\n"


def book_page(file: Path, appendix: list[Path]) -> str:
    """Returns a file as Markdown. A link to a directory, or to a file that the book omits, becomes plain text."""
    if file.suffix != ".md":
        return f"# {file.relative_to(ROOT)}\n\n````{file.suffix.removeprefix('.')}\n{read(file)}````\n"

    def rewrite(link: re.Match[str]) -> str:
        if not link["file"]:
            return link[0]

        target = (file.parent / link["file"]).resolve()
        if not target.exists():
            sys.exit(f"error: {file} links to {link['file']}, which does not exist")
        if target in appendix or (target.is_file() and target.is_relative_to(DOCS)):
            path = os.path.relpath(location(target), location(file).parent)
            return f"{link['image']}[{link['text']}]({path}{link['anchor'] or ''})"

        name = str(target.relative_to(ROOT))
        return link["text"] if name in link["text"] else f"{link['text']} (`{name}` in the repository)"

    return LINK.sub(rewrite, read(file))


def write_source(source: Path) -> None:
    pages = sorted(DOCS.rglob("*.md"))
    linked = {file for page in pages for file in linked_files(page, read(page))}
    appendix = sorted(file for file in linked if not file.is_relative_to(DOCS))

    shutil.copytree(DOCS, source, ignore=shutil.ignore_patterns("*.md", "__pycache__"))
    (source / "SUMMARY.md").write_text(table_of_contents(pages, appendix), encoding="utf-8")
    for file in pages + appendix:
        target = source / location(file)
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(book_page(file, appendix), encoding="utf-8")


class RenderedPage(HTMLParser):
    """The anchors and links of an HTML file."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        self.feed(read(file))

    def handle_starttag(self, _tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.anchors.update(value for name, value in attrs if value and name == "id")
        self.links.update(value for name, value in attrs if value and name in ("href", "src"))


def dead_links(book: Path) -> list[str]:
    pages = {file: RenderedPage(file) for file in book.rglob("*.html")}
    dead = []
    for file, page in pages.items():
        for url in map(urlsplit, page.links):
            if url.scheme:
                continue

            target = (file.parent / unquote(url.path)).resolve() if url.path else file
            has_anchor = not url.fragment or (target in pages and unquote(url.fragment) in pages[target].anchors)
            if not (target.is_file() and target.is_relative_to(book) and has_anchor):
                dead.append(f"{file.relative_to(book)}: {url.geturl()}")
    return sorted(dead)


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit("usage: packaging/manual.py DIRECTORY")
    output = Path(sys.argv[1])
    if output.exists():
        sys.exit(f'error: "{output}" already exists')

    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory).resolve()
        (work / "book.toml").write_text(CONFIGURATION)
        write_source(work / "src")
        subprocess.run([find_mdbook(), "build", str(work)], check=True, env={**os.environ, "MDBOOK_LOG": "warn"})

        if dead := dead_links(work / "book"):
            sys.exit("error: the manual has dead links:\n" + "\n".join(dead))
        shutil.copytree(work / "book", output, ignore=shutil.ignore_patterns(".nojekyll"))


if __name__ == "__main__":
    main()
