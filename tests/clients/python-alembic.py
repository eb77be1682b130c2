# pip: alembic==1.21.0 sqlalchemy==2.1.11 psycopg==3.3.11 psycopg-binary==3.3.11
# postgres: no
"""Migrates views up and down with the manual's env.py. A failed migration must change nothing."""

import os
import shutil
import tempfile
from pathlib import Path

import sqlalchemy as sa
from alembic import command
from alembic.config import Config

RECIPE = Path(__file__).parents[2] / "docs/examples/alembic_env.py"

# Each revision creates the view of its name.
QUERIES = {"hubs": "SELECT 'FRA' AS code", "hub_count": "SELECT count(*) FROM hubs", "broken": "SELECT nothing"}

REVISION = """
from alembic import op
revision, down_revision = {name!r}, {previous!r}
def upgrade(): op.execute("CREATE VIEW {name} AS {query}")
def downgrade(): op.execute("DROP VIEW {name}")
"""

STATE = """
    SELECT ARRAY(SELECT version_num FROM alembic_heads),
           ARRAY(SELECT viewname::text FROM pg_views WHERE viewname ~ '^hub' ORDER BY 1)
"""


def write_project(directory: Path) -> Config:
    shutil.copy(RECIPE, directory / "env.py")
    (directory / "versions").mkdir()
    previous = None
    for name, query in QUERIES.items():
        (directory / f"versions/{name}.py").write_text(REVISION.format(name=name, previous=previous, query=query))
        previous = name

    config = Config()
    config.set_main_option("script_location", str(directory))
    return config


def main() -> None:
    engine = sa.create_engine(os.environ["DATABASE_URL"])
    up, down = command.upgrade, command.downgrade
    steps = [(up, "hubs"), (up, "broken"), (up, "hub_count"), (up, "hub_count"), (down, "-1"), (down, "base")]

    with tempfile.TemporaryDirectory() as directory:
        config = write_project(Path(directory))
        for migrate, target in steps:
            try:
                migrate(config, target)
            except sa.exc.ProgrammingError as error:
                print("failed with", error.orig.sqlstate)
            with engine.connect() as connection:
                print(migrate.__name__, target, *connection.exec_driver_sql(STATE).one())


main()
