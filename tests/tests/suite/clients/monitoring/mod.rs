//! Tests of monitoring: Prometheus metrics and the relations of the `rotabase` schema.

mod certificates;
mod failed_statements;
mod members;
mod statement_statistics;

use rotabase_tests::server::Server;

/// Returns the statement counter of a command as text, to avoid comparing floats.
fn statements(server: &Server, command: &str) -> String {
    server.metric(&format!("rotabase_statements_total{{command=\"{command}\"}}")).to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn statements_are_counted_by_command_in_both_protocols() {
    let server = Server::start();
    server.run(
        "SELECT 1; INSERT INTO airports (code) VALUES ('AAA'); UPDATE airports \
             SET minimum_ground_time = '1 hour';
             PREPARE one AS SELECT 1; EXECUTE one; EXECUTE one; SHOW work_mem; \
             SET work_mem = '1MB';
             BEGIN; DECLARE c CURSOR FOR SELECT 1; FETCH c; COMMIT; START TRANSACTION; ROLLBACK;
             COPY (SELECT 1) TO STDOUT; EXPLAIN SELECT 1; DELETE FROM airports;",
    );
    let simple = [
        ("SELECT", "3"),
        ("INSERT", "1"),
        ("UPDATE", "1"),
        ("DELETE", "1"),
        ("BEGIN", "2"),
        ("COMMIT", "1"),
        ("ROLLBACK", "1"),
        ("COPY", "1"),
        ("EXPLAIN", "1"),
        ("FETCH", "1"),
        ("SET", "1"),
        ("SHOW", "1"),
        // PREPARE and DECLARE.
        ("other", "2"),
    ];
    for (command, count) in simple {
        assert_eq!(statements(&server, command), count, "{command} as a text");
    }
    let client = server.connect().await;
    let insert = client.prepare("INSERT INTO airports (code) VALUES ($1)").await.expect("bound");
    let codes = ["BBB", "CCC", "DDD", "EEE"];
    let inserts = codes.iter().map(|code| client.execute_raw(&insert, [code]));
    for stored in futures::future::join_all(inserts).await {
        assert_eq!(stored.expect("stored"), 1);
    }
    client.query("SELECT code FROM airports", &[]).await.expect("rows");
    assert_eq!(statements(&server, "INSERT"), "5", "in a pipeline");
    assert_eq!(statements(&server, "SELECT"), "4", "prepared");
}

#[test]
fn process_disk_and_storage_metrics_are_exported() {
    let server = Server::start();
    server.run("INSERT INTO airports (code) VALUES ('AAA');");
    assert!(server.metric("process_resident_memory_bytes") > 1e6);
    let (open, most) = (server.metric("process_open_fds"), server.metric("process_max_fds"));
    assert!(open > 5.0 && open < most, "{open} of {most}");
    let (free, size) =
        (server.metric("rotabase_disk_free_bytes"), server.metric("rotabase_disk_size_bytes"));
    assert!(free > 0.0 && free <= size, "{free} of {size}");
    let parts = "SELECT part FROM rotabase.storage ORDER BY part;
        SELECT bytes > 0 AND rows > 0 FROM rotabase.storage WHERE part = 'log'";
    let parts = server.run(parts);
    assert_eq!(parts, "index\nlog\npast\nprojections\nsnapshots\nt\n");
    assert!(server.metric("rotabase_storage_bytes{part=\"log\"}") > 0.0);
}

#[test]
fn the_settings_of_the_server_are_shown() {
    let server = Server::start_with(&["--set", "connections_max=77"]);
    let shown = "SELECT name, setting, default_setting, unit, needs_restart FROM rotabase.settings
        WHERE name IN ('connections_max', 'http', 'keepalive_seconds', 'work_mem') ORDER BY name;
        SELECT count(*) FROM rotabase.settings WHERE description = '';";
    let shown = server.run(shown);
    let lines: Vec<&str> = shown.lines().collect();
    assert_eq!(lines[0], "connections_max|77|200|sessions|f");
    assert!(lines[1].starts_with("http|127.0.0.1:") && lines[1].ends_with("|127.0.0.1:7480||t"));
    assert_eq!(lines[2..], ["keepalive_seconds|60|60|s|f", "work_mem|64MB|64MB|kB|f", "0"]);
}
