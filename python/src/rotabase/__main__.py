"""The `rotabase` command, which replaces this process with the server's executable."""

import os
import sys

from ._server import EXECUTABLE


def main() -> None:
    os.execvp(EXECUTABLE, ["rotabase", *sys.argv[1:]])


if __name__ == "__main__":
    main()
