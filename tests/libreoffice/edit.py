"""Opens a file in headless LibreOffice Calc, types into cells of its first sheet, and saves it.

usage: edit.py LOCALE SOURCE TARGET [HEADING ROW TEXT]...

The target's extension selects its format. CSV is read with commas, and saved with semicolons and the cells' text as shown.
Row 1 is the first below the headings.
"""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import uno
from com.sun.star.beans import PropertyValue
from com.sun.star.connection import NoConnectException

START_SECONDS_MAX = 120
COLUMNS_MAX = 100

FILTERS = {
    ".csv": "Text - txt - csv (StarCalc)",
    ".ods": "calc8",
    ".xls": "MS Excel 97",
    ".xlsx": "Calc MS Excel 2007 XML",
}
# The options are the separator, the quote, the encoding (76 is UTF-8) and the first line. The eighth converts dates.
READ_CSV = "44,34,76,1,,0,false,true"
WRITE_CSV = "59,34,76,1"

LOCALE_SETTING = """<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Setup/L10N"><prop oor:name="ooSetupSystemLocale"><value>{}</value></prop></item>
</oor:items>"""


def properties(**values: object) -> tuple[Any, ...]:
    return tuple(PropertyValue(Name=name, Value=value) for name, value in values.items())


def connect(connection: str) -> Any:
    """Returns the desktop of a program that is starting."""
    local = uno.getComponentContext()
    resolver = local.ServiceManager.createInstanceWithContext("com.sun.star.bridge.UnoUrlResolver", local)
    deadline = time.monotonic() + START_SECONDS_MAX
    while True:
        try:
            remote = resolver.resolve(f"uno:{connection}StarOffice.ComponentContext")
            return remote.ServiceManager.createInstanceWithContext("com.sun.star.frame.Desktop", remote)
        except NoConnectException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def edit(desktop: Any, source: Path, target: Path, entries: list[str]) -> None:
    reading = {"FilterName": FILTERS[".csv"], "FilterOptions": READ_CSV} if source.suffix == ".csv" else {}
    document = desktop.loadComponentFromURL(source.as_uri(), "_blank", 0, properties(Hidden=True, **reading))
    sheet = document.Sheets.getByIndex(0)

    headings = sheet.getCellRangeByPosition(0, 0, COLUMNS_MAX, 0).getDataArray()[0]
    for heading, row, text in zip(entries[0::3], entries[1::3], entries[2::3], strict=True):
        # This property interprets its text as the keyboard's input is interpreted.
        sheet.getCellByPosition(headings.index(heading), int(row)).FormulaLocal = text

    writing = {"FilterOptions": WRITE_CSV} if target.suffix == ".csv" else {}
    document.storeToURL(target.as_uri(), properties(FilterName=FILTERS[target.suffix], **writing))
    document.close(True)


def main(locale: str, source: str, target: str, *entries: str) -> None:
    connection = f"pipe,name=rotabase-test-{os.getpid()};urp;"
    with tempfile.TemporaryDirectory() as profile:
        settings = Path(profile, "user", "registrymodifications.xcu")
        settings.parent.mkdir()
        settings.write_text(LOCALE_SETTING.format(locale))

        options = ["--headless", "--norestore", f"-env:UserInstallation={Path(profile).as_uri()}"]
        with subprocess.Popen(["soffice", *options, f"--accept={connection}"]) as program:
            try:
                desktop = connect(connection)
            except NoConnectException:
                program.terminate()
                raise
            try:
                edit(desktop, Path(source).resolve(), Path(target).resolve(), list(entries))
            finally:
                desktop.terminate()


if __name__ == "__main__":
    main(*sys.argv[1:])
