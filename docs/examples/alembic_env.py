"""An env.py for Alembic that keeps the revision in a view. Run one migration at a time."""

import os

import sqlalchemy as sa
from alembic import context

with sa.create_engine(os.environ["DATABASE_URL"]).begin() as connection:
    run = connection.exec_driver_sql

    # Alembic writes to a table, so it gets a temporary copy of the view.
    run("CREATE TEMP TABLE alembic_version (version_num varchar(32) NOT NULL) ON COMMIT DROP")
    if run("SELECT to_regclass('alembic_heads')").scalar():
        run("INSERT INTO alembic_version SELECT version_num FROM alembic_heads")

    heads_query = "SELECT quote_literal(ARRAY(SELECT version_num FROM alembic_version ORDER BY 1)::text)"
    before = run(heads_query).scalar()
    context.configure(connection=connection)
    context.run_migrations()

    # A command that only reads, such as "alembic current", must not overwrite a concurrent migration's revision.
    after = run(heads_query).scalar()
    if after != before:
        run(f"CREATE OR REPLACE VIEW alembic_heads AS SELECT unnest({after}::text[]) AS version_num")
