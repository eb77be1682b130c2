//! `pg_stat_statements` and the latency histogram.

use std::fmt::Write as _;
use std::process::Command;

use rotabase_tests::server::Server;
use rotabase_tests::tool::{postgres_program, run};

#[tokio::test]
async fn executions_are_grouped_without_their_literals() {
    let server = Server::start();
    let client = server.connect().await;
    let insert = client.prepare("INSERT INTO airports (code) VALUES ($1)").await.unwrap();
    let inserts = ["FRA", "MUC", "HAM"].map(|code| client.execute_raw(&insert, [code]));
    futures::future::try_join_all(inserts).await.unwrap();

    server.run(&"SELECT code FROM airports WHERE code = 'FRA' /* secret */;".repeat(5));
    server.run(
        "select CODE from airports\n where code=$$none$$;
         PREPARE one AS SELECT code FROM airports WHERE code = $1; EXECUTE one('MUC');
         SELECT n, E'secret' FROM generate_series(1, 5000) n ORDER BY 1;
         COPY airports (code) TO STDOUT;
         COPY airports (code) FROM STDIN;\nCGN\n\\.\n",
    );
    assert!(!server.psql("SELECT 1 / 0;").success);
    assert_eq!(server.metric("rotabase_statement_seconds_count").to_string(), "15");

    assert_eq!(
        server.run("SELECT query, calls, rows FROM pg_stat_statements ORDER BY query;"),
        "COPY airports (code) FROM STDIN|1|1\n\
         COPY airports (code) TO STDOUT|1|3\n\
         INSERT INTO airports (code) VALUES ($1)|3|3\n\
         PREPARE one AS SELECT code FROM airports WHERE code = $1|1|0\n\
         SELECT code FROM airports WHERE code = $1|7|6\n\
         SELECT n, $1 FROM generate_series($2, $3) n ORDER BY 1|1|5000\n"
    );

    server.run("SELECT pg_sleep(0.01); SELECT pg_sleep(0.03);");
    let times = "SELECT min_exec_time >= 10, max_exec_time >= 30,
            abs(total_exec_time - min_exec_time - max_exec_time) < 0.001,
            abs(mean_exec_time + stddev_exec_time - max_exec_time) < 0.001
        FROM pg_stat_statements WHERE query = 'SELECT pg_sleep($1)';";
    assert_eq!(server.run(times), "t|t|t|t\n");
}

#[test]
fn numbered_savepoints_and_cursors_share_their_entries() {
    let server = Server::start();
    for n in 1..=3 {
        server.run(&format!(
            r#"BEGIN; SAVEPOINT "s14_x{n}"; ROLLBACK TO s14_x{n}; RELEASE s14_x{n};
            DECLARE c{n} CURSOR FOR SELECT 1 AS a1; FETCH FORWARD 9 FROM c{n}; CLOSE c{n};"#
        ));
    }

    assert_eq!(
        server.run("SELECT query FROM pg_stat_statements WHERE calls = 3 ORDER BY query;"),
        "BEGIN\nCLOSE $1\nDECLARE $1 CURSOR FOR SELECT $2 AS a1\nFETCH FORWARD $1 FROM $2\n\
         RELEASE $1\nROLLBACK TO $1\nSAVEPOINT $1\n"
    );
}

#[test]
fn monitoring_tools_find_the_function_and_the_unmeasured_columns() {
    let server = Server::start();
    assert_eq!(server.rows("SHOW autovacuum_max_workers;"), "0");

    for (source, has_texts) in [("", "t"), ("(true)", "t"), ("(false)", "f")] {
        let query = format!(
            "SELECT max(calls), sum(blk_read_time + total_plan_time + wal_bytes), count(query) > 0
            FROM pg_stat_statements{source};"
        );
        assert_eq!(server.rows(&query), format!("1|0|{has_texts}"));
    }
}

#[test]
#[ignore = "slow"]
fn the_extension_is_listed_but_not_dumped() {
    let server = Server::start();
    let created = server.psql("CREATE EXTENSION IF NOT EXISTS pg_stat_statements;");
    assert!(created.err.contains("already exists, skipping"), "{created:?}");
    let listed = server.rows("\\dx");
    assert!(listed.contains("pg_stat_statements|1.10|pg_catalog|track execution"), "{listed}");
    let members = server.rows("\\dx+");
    assert!(members.contains("view pg_stat_statements"), "{members}");
    let available = "SELECT name, installed_version, installed
        FROM pg_available_extensions JOIN pg_available_extension_versions USING (name);";
    assert_eq!(server.rows(available), "pg_stat_statements|1.10|t");

    let mut pg_dump = Command::new(postgres_program("pg_dump"));
    let dump = run(pg_dump.args(["--dbname", &server.conninfo()]), "").expect_success();
    assert!(!dump.contains("EXTENSION") && !dump.contains("pg_stat_statements"), "{dump}");
}

#[test]
fn only_superusers_see_and_reset_the_statements_of_others() {
    let server = Server::start();
    server.run("CREATE EXTENSION IF NOT EXISTS pg_stat_statements; CREATE ROLE anna;");
    let shown = "SET ROLE anna; VALUES (1);
        SELECT DISTINCT query, queryid IS NULL FROM pg_stat_statements ORDER BY 2;";
    assert_eq!(server.rows(shown), "1\nVALUES ($1)|f\n<insufficient privilege>|t");
    let refused = server.psql("SET ROLE anna; SELECT pg_stat_statements_reset();");
    assert!(refused.err.contains("permission denied"), "{refused:?}");

    let remaining = "SELECT count(*) FROM pg_stat_statements
        WHERE userid = 'anna'::regrole OR query LIKE 'CREATE%';";
    for (reset, expected) in [
        ("(0, 0, queryid) FROM pg_stat_statements WHERE query = 'VALUES ($1)'", "3\n"),
        ("('anna'::regrole)", "2\n"),
        ("()", "0\n"),
    ] {
        server.run(&format!("SELECT pg_stat_statements_reset{reset};"));
        assert_eq!(server.run(remaining), expected, "{reset}");
    }
}

#[test]
#[ignore = "slow"]
fn rare_statements_make_room_for_new_ones() {
    let server = Server::start();
    let mut script = "VALUES (1);".repeat(3);
    (0..1100).for_each(|number| write!(script, "SELECT 1 AS c{number};").unwrap());
    server.run(&script);

    let kept = "SELECT count(*) BETWEEN 950 AND 1000, max(calls), bool_or(query LIKE '%c1099')
        FROM pg_stat_statements;";
    assert_eq!(server.run(kept), "t|3|t\n");
}

#[test]
fn any_role_can_turn_its_tracking_off() {
    let server = Server::start();
    server.run(
        "CREATE ROLE anna; SET ROLE anna; VALUES (1);
         SET pg_stat_statements.track = 'none'; VALUES (2);",
    );
    let calls = "SELECT calls FROM pg_stat_statements WHERE query = 'VALUES ($1)';";
    assert_eq!(server.run(calls), "1\n");
}

#[test]
fn the_view_has_the_column_order_of_postgresql() {
    let columns = "SELECT string_agg(attname, ' ' ORDER BY attnum) FROM pg_attribute
        WHERE attrelid = 'pg_stat_statements'::regclass AND attnum IN (5, 6, 11, 12, 18, 19);";
    assert_eq!(
        Server::start().run(columns),
        "query plans stddev_plan_time calls rows shared_blks_hit\n"
    );
}
