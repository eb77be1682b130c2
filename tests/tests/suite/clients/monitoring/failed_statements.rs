//! The log entries of failed statements.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// Returns the only log line that contains `text`.
fn entry(server: &Server, text: &str) -> String {
    let log = server.wait_for_log(text);
    let lines: Vec<_> = log.lines().filter(|line| line.contains(text)).collect();
    assert_eq!(lines.len(), 1, "{log}");
    lines[0].to_owned()
}

#[tokio::test]
async fn a_failure_at_any_stage_is_logged_once_with_its_comment() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    for (sql, state) in [
        ("SELEC 1 /* parsing */", "42601"),
        ("SELECT * FROM missing; -- binding", "42P01"),
        ("SELECT 1 / (9000 - n) FROM generate_series(1, 9000) n /* streaming */", "22012"),
    ] {
        client.refused(sql, state).await;
        let line = entry(&server, &format!("statement failed: {sql}"));
        assert!(line.contains(state) && line.contains("user=\"rotabase\""), "{line}");
    }

    server.psql("SET statement_timeout = 500; SELECT pg_sleep(100);");
    assert!(entry(&server, "pg_sleep(100)").contains("statement timeout"));
    client.copy("COPY airports (code) FROM STDIN", "FRA\textra\n").await.unwrap_err();
    assert!(entry(&server, "COPY airports").contains("22P04"));
    server.psql("COPY (SELECT 1 / (9 - n) FROM generate_series(1, 9) n) TO STDOUT;");
    assert!(entry(&server, "TO STDOUT").contains("22012"));
}

#[tokio::test]
async fn parameters_are_logged_only_on_request_and_passwords_never() {
    let server = Server::start();
    let client = server.connect().await;
    let failing = "SELECT 1 / (length($1) - 9)";

    client.query(failing, &[&"swordfish"]).await.unwrap_err();
    client.batch_execute("CREATE ROLE anna PASWORD 'swordfish'").await.unwrap_err();
    client.batch_execute("SELECT 'swordfish', 'password', 'swordfish'::int").await.unwrap_err();
    client.batch_execute("SET log_min_error_statement = panic").await.unwrap();
    client.batch_execute("SELECT swordfish").await.unwrap_err();

    client.batch_execute("RESET ALL; SET log_parameter_max_length_on_error = 5").await.unwrap();
    client.query(failing, &[&"Frankfurt"]).await.unwrap_err();
    let log = server.wait_for_log("$1 = 'Frank...'");
    assert!(log.matches("statement failed").count() == 4 && !log.contains("swordfish"), "{log}");
}
