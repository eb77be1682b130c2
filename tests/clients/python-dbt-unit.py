# pip: dbt-postgres==1.11.0 dbt-core==1.11.17
"""Runs a passing and a failing unit test. dbt reads a model's column types from a temporary table."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

MODEL = """
    SELECT departure_airport::varchar(3) AS airport, (count(*) / 7.0)::numeric(5, 2) AS per_day
    FROM {{ source('public', 'legs') }} GROUP BY 1
"""


def unit_test(name: str, per_day: float) -> dict[str, object]:
    return {
        "name": name,
        "model": "departures",
        "given": [{"input": "source('public', 'legs')", "rows": [{"departure_airport": "FRA"}] * 2}],
        "expect": {"rows": [{"airport": "FRA", "per_day": per_day}]},
    }


def write_project(directory: Path) -> None:
    server = {"type": "postgres", "host": os.environ["PGHOST"], "port": int(os.environ["PGPORT"])}
    output = {**server, "dbname": "rotabase", "schema": "public", "user": "rotabase", "password": ""}
    documents = {
        "profiles.yml": {"airline": {"target": "node", "outputs": {"node": output}}},
        "dbt_project.yml": {"name": "airline", "profile": "airline", "flags": {"send_anonymous_usage_stats": False}},
        "models/schema.yml": {
            "sources": [{"name": "public", "tables": [{"name": "legs"}]}],
            "unit_tests": [unit_test("right", 0.29), unit_test("wrong", 0.28)],
        },
    }
    (directory / "models").mkdir()
    (directory / "models/departures.sql").write_text(MODEL)
    for name, document in documents.items():
        # JSON is a subset of YAML.
        (directory / name).write_text(json.dumps(document))


def main() -> None:
    with tempfile.TemporaryDirectory() as name:
        write_project(Path(name))
        program, environment = Path(sys.executable).with_name("dbt"), {**os.environ, "DO_NOT_TRACK": "1"}
        subprocess.run([program, "test"], cwd=name, env=environment, stdout=sys.stderr, check=False)
        results = json.loads(Path(name, "target/run_results.json").read_text())["results"]
        print(sorted((result["unique_id"], result["status"]) for result in results))


main()
