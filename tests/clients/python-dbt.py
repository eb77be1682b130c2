# pip: dbt-postgres==1.11.0 dbt-core==1.11.17
# nodes: 3
"""Builds dependent views with four threads, through each node in turn, as a role that is no superuser."""

import json
import os
import sys
import tempfile
from contextlib import closing, redirect_stdout
from pathlib import Path

import psycopg2
from dbt.cli.main import dbtRunner

PORTS = [int(port) for port in os.environ["NODE_PORTS"].split()]
CODES = ["FRA", "JFK", "LAX", "MUC"]
SETUP = """
    INSERT INTO airports (code) VALUES ('FRA'), ('JFK'), ('LAX'), ('MUC') ON CONFLICT DO NOTHING;
    CREATE ROLE modeller LOGIN;
    CREATE ROLE analyst LOGIN;
    CREATE ROLE auditor LOGIN;
    GRANT CREATE ON SCHEMA public TO modeller;
    GRANT SELECT ON airports TO modeller;
"""
CLEANUP = """
    REVOKE CREATE ON SCHEMA public FROM modeller;
    REVOKE SELECT ON airports FROM modeller;
    DROP ROLE modeller, analyst, auditor;
"""
VIEWS = """
    SELECT viewname, obj_description(viewname::regclass, 'pg_class'), col_description(viewname::regclass, 1),
        has_table_privilege('analyst', viewname, 'SELECT'), has_table_privilege('auditor', viewname, 'SELECT')
    FROM pg_views WHERE viewowner = 'modeller' ORDER BY 1
"""


def show(port: int, user: str, sql: str) -> None:
    """Prints the rows of a statement, or its SQLSTATE."""
    with closing(psycopg2.connect(port=port, user=user)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        try:
            cursor.execute(sql)
        except psycopg2.Error as error:
            print(user, error.pgcode)
            return
        for row in cursor if cursor.description else []:
            print(user, row)


def write_project(directory: Path, port: int, run: int, reader: str) -> None:
    """Writes the models and their configuration. The order of the columns alternates between runs."""
    columns = f"code, {run} AS run" if run % 2 else f"{run} AS run, code"
    branches = [f"airport_{code.lower()}" for code in CODES]
    models = {
        "staged": f"SELECT {columns} FROM airports",
        **{f"airport_{it.lower()}": f"SELECT * FROM {{{{ ref('staged') }}}} WHERE code = '{it}'" for it in CODES},
        "network": " UNION ALL ".join(f"SELECT code, run FROM {{{{ ref('{it}') }}}}" for it in branches),
        "forbidden": "SELECT name FROM rotations",
    }
    (directory / "models").mkdir(exist_ok=True)
    for name, query in models.items():
        (directory / "models" / f"{name}.sql").write_text(query)
    server = {"type": "postgres", "host": os.environ["PGHOST"], "port": port, "dbname": "rotabase", "schema": "public"}
    output = {**server, "user": "modeller", "password": "", "threads": 4}
    column = {"name": "code", "description": "IATA code", "data_tests": ["unique", "not_null"]}
    documents = {
        "profiles.yml": {"airline": {"target": "node", "outputs": {"node": output}}},
        "dbt_project.yml": {
            "name": "airline",
            "profile": "airline",
            "flags": {"send_anonymous_usage_stats": False},
            "models": {"+grants": {"select": [reader]}, "+persist_docs": {"relation": True, "columns": True}},
        },
        "models/schema.yml": {"models": [{"name": "network", "description": "All airports", "columns": [column]}]},
    }
    for name, document in documents.items():
        # JSON is a subset of YAML.
        (directory / name).write_text(json.dumps(document))


def dbt(directory: Path, command: str) -> None:
    """Runs a command of dbt in this process, which saves seconds of imports."""
    directories = ["--project-dir", str(directory), "--profiles-dir", str(directory)]
    with redirect_stdout(sys.stderr):
        outcome = dbtRunner().invoke([command, "--no-send-anonymous-usage-stats", *directories])
    if outcome.exception:
        raise outcome.exception
    results = json.loads((directory / "target/run_results.json").read_text())["results"]
    print("dbt", command, sorted(result["status"] for result in results))


def main() -> None:
    show(PORTS[0], "rotabase", SETUP)
    with tempfile.TemporaryDirectory() as name:
        for run, (command, reader) in enumerate([("run", "analyst"), ("run", "analyst"), ("build", "auditor")]):
            write_project(Path(name), PORTS[run % len(PORTS)], run, reader)
            dbt(Path(name), command)
            other = PORTS[(run + 1) % len(PORTS)]
            show(other, "modeller", VIEWS)
            for user in ["analyst", "auditor"]:
                show(other, user, "SELECT * FROM network ORDER BY code")
            show(other, "modeller", "SELECT * FROM forbidden")
    show(PORTS[0], "modeller", "DROP VIEW staged, forbidden CASCADE")
    show(PORTS[0], "modeller", VIEWS)
    show(PORTS[0], "rotabase", CLEANUP)


main()
