# pip: dbt-postgres==1.11.0 dbt-core==1.11.17
# postgres: no
"""Loads a seed with the manual's macro, and replaces it beneath a model that is a house rule."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg2

RECIPE = Path(__file__).parents[2] / "docs/examples/dbt_seed.sql"
RULE = """
    SELECT NULL::uuid AS leg_id, concat_ws(' ', airport, closes, slots + 1, remark) AS message
    FROM {{ ref('curfews') }}
"""
HEADER = "airport,closes,slots,remark\n"
STEPS = [("build", "ZRH,23:30,4,Zürich's 100% \\\nFRA,23:00,,\n"), ("seed", "SYD,22:00,9,none\n")]


def write_project(directory: Path) -> None:
    server = {"type": "postgres", "host": os.environ["PGHOST"], "port": int(os.environ["PGPORT"])}
    output = {**server, "dbname": "rotabase", "schema": "public", "user": "rotabase", "password": ""}
    seeds = {"+column_types": {"closes": "time"}, "+grants": {"select": ["planner"]}}
    files = {
        "profiles.yml": json.dumps({"airline": {"target": "node", "outputs": {"node": output}}}),
        "dbt_project.yml": json.dumps({"name": "airline", "profile": "airline", "seeds": seeds}),
        "macros/seed.sql": RECIPE.read_text(),
        "models/house_rule_curfew.sql": RULE,
        "seeds/curfews.csv": HEADER,
    }
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text)


def main() -> None:
    connection = psycopg2.connect("")
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("CREATE ROLE planner")

    with tempfile.TemporaryDirectory() as directory:
        write_project(Path(directory))
        program, environment = Path(sys.executable).with_name("dbt"), {**os.environ, "DO_NOT_TRACK": "1"}
        for command, rows in STEPS:
            Path(directory, "seeds/curfews.csv").write_text(HEADER + rows)
            subprocess.run([program, command], cwd=directory, env=environment, stdout=sys.stderr, check=True)
            cursor.execute("SELECT rule, message FROM rule_breaches ORDER BY message")
            for row in cursor:
                print(command, *row)

    cursor.execute("SET ROLE planner; SELECT airport FROM curfews")
    print(cursor.fetchall())


main()
