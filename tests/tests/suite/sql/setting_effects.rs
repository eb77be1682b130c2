//! Every session setting takes effect, or warns that it does not.

use rotabase_tests::client::TestClient;
use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;

/// A valid value other than the current one, for each setting that has one.
const OTHER_VALUES: &str = "SELECT * FROM (
    SELECT name, CASE vartype
        WHEN 'bool' THEN (NOT setting::bool)::text
        WHEN 'enum' THEN (array_remove(enumvals, setting))[cardinality(enumvals) - 1]
        WHEN 'string' THEN 'other'
        ELSE (setting::numeric + 1)::text END AS other
    FROM pg_settings WHERE context IN ('user', 'superuser')) s WHERE other IS NOT NULL";

#[tokio::test]
async fn every_setting_is_in_the_manual_or_warns() {
    let manual = std::fs::read_to_string(in_repository("docs/reference/settings.md")).unwrap();
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let rows = client.rows(OTHER_VALUES).await;
    assert!(rows.len() > 80, "{rows:?}");
    for row in rows {
        let (name, value) = row.split_once('|').unwrap();
        let quoted = format!("`{name}`");
        if !manual.lines().any(|line| line.starts_with('|') && line.contains(&quoted)) {
            client.run(&format!("SET {name} = '{value}'")).await;
            let notices = client.notices();
            assert!(notices.iter().any(|it| it.message().contains(name)), "{name} is ignored");
        }
    }
}

#[tokio::test]
async fn initial_values_without_effect_warn() {
    let server = Server::start_with(&["--set", "session_defaults={ geqo = false }"]);
    let options = "options='-c Work_Mem=1024 -c jit=false -c transaction_read_only=on'";
    let client = TestClient::open(&format!("{} {options}", server.conninfo())).await;
    client.run("SELECT").await;
    let messages: Vec<_> = client.notices().iter().map(|it| it.message().to_owned()).collect();
    let expected = [
        "setting \"work_mem\" to \"1MB\" has no effect",
        "setting \"transaction_read_only\" to \"on\" has no effect",
    ];
    assert_eq!(messages, expected);
    server.wait_for_log("setting \"geqo\" to \"off\" has no effect");
}
