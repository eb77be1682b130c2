"""The manual's page on the package. `.ci/wheel` runs this file before it installs the other drivers."""

import re
import runpy
import webbrowser
from pathlib import Path


def test_guide_runs_in_an_empty_directory_and_prints_what_it_shows(checkout, capsys, monkeypatch):
    guide = (checkout / "docs/guide/python.md").read_text()
    blocks = re.findall(r"(?ms)^```(\w+)\n(.*?)^```", guide)
    assert not any(Path.cwd().iterdir())
    opened = []
    monkeypatch.setattr(webbrowser, "open", opened.append)
    Path("guide.py").write_text("".join(text for language, text in blocks if language == "python"))
    runpy.run_path("guide.py", {"input": str})
    assert capsys.readouterr().out == "".join(text for language, text in blocks if language == "text")
    assert re.fullmatch(r"http://127\.0\.0\.1:\d+/\?key=\w+", *opened)
