//! Keys with COPY, empty writes, concurrent attempts and pipelines.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::command::verify;
use rotabase_tests::schedule::{R2, leg, two_clients};
use rotabase_tests::server::Server;
use rotabase_tests::ssim;

use super::{assert_duplicate, is_duplicate, set_key, shown_key};

const EVENTS: &str = "SELECT count(*) FROM events";

fn airport(code: &str) -> String {
    format!("INSERT INTO airports (code) VALUES ('{code}')")
}

#[tokio::test]
async fn copy_applies_once() {
    let (_server, client, _) = two_clients().await;
    let record = ssim::Record::daily(1, ("02NOV26", "08NOV26"), (480, 540));
    let file = ssim::file("XX", "01NOV26", "30NOV26", &[record]);
    for (key, sql, input) in [
        ("names", "COPY rotations (name) FROM STDIN", "A\nB\n"),
        ("upsert", "COPY airports (code) FROM STDIN WITH (ON_CONFLICT update)", "HAM\n"),
        ("ssim", "COPY ssim FROM STDIN", &file),
    ] {
        client.run(&set_key(key)).await;
        client.copy(sql, input).await.unwrap();
        assert_eq!(shown_key(&client).await, "", "{sql}");
        let events = client.one(EVENTS).await;
        client.run(&set_key(key)).await;
        let error = client.copy(sql, input).await.unwrap_err();
        assert!(is_duplicate(&error), "{sql}: {error:?}");
        assert_eq!((shown_key(&client).await, client.one(EVENTS).await), (String::new(), events));
    }
}

#[tokio::test]
async fn write_that_changes_nothing_uses_its_key() {
    let (server, client, other) = two_clients().await;
    let before = client.one("SELECT now()").await;
    let delete = "DELETE FROM airports WHERE code = 'HAM'";
    let writes = [
        delete.to_owned(),
        format!("BEGIN; {delete}; COMMIT"),
        format!("BEGIN; CREATE ROLE anna; DROP ROLE anna; {delete}; COMMIT"),
        "UPDATE rotations SET name = name".to_owned(),
        "CALL chain_open_legs('XX')".to_owned(),
    ];
    other.run_all(&["BEGIN ISOLATION LEVEL SERIALIZABLE", "TABLE schedule_violations"]).await;
    for (key, sql) in writes.iter().enumerate() {
        client.run_all(&[&set_key(&key.to_string()), sql]).await;
        assert_eq!(shown_key(&client).await, "", "{sql}");
    }
    other.run_all(&[&airport("HAM"), "COMMIT"]).await;
    for key in 0..writes.len() {
        client.run(&set_key(&key.to_string())).await;
        let error = client.refused(delete, "55000").await;
        assert_eq!(error.constraint(), Some("idempotency_key_without_change"));
        let detail = error.detail().unwrap();
        let change =
            client.one(&format!("SELECT id FROM changes WHERE idempotency_key = '{key}'")).await;
        assert!(detail.contains(&change), "{detail}");
        client
            .run_all(&[
                &format!("CALL undo('{change}')"),
                &format!("SELECT * FROM violations_of_change('{change}')"),
            ])
            .await;
    }
    let hamburg = |time: &str| {
        format!("SELECT count(*) FROM airports FOR SYSTEM_TIME AS OF {time} WHERE code = 'HAM'")
    };
    assert_eq!(client.one(&hamburg("now()")).await, "1");
    assert_eq!(client.one(&hamburg(&format!("'{before}'"))).await, "0");
    let mut server = server;
    server.terminate();
    verify(server.data());
}

#[tokio::test]
async fn one_of_several_concurrent_attempts_commits() {
    let (server, client, _) = two_clients().await;
    let clients = join_all((0..6).map(|_| TestClient::to(&server))).await;
    for round in 0..10 {
        // The losers would succeed, overlap the winner's leg, and find no row.
        for (kind, sql) in [
            ("add", "INSERT INTO rotations (name) VALUES ('new')".to_owned()),
            ("overlap", leg(Some(R2), 2, 9, "FRA", "MUC")),
            ("delete", "DELETE FROM legs WHERE flight_number = 2".to_owned()),
        ] {
            let sql = format!("{}; {sql}", set_key(&format!("{kind}-{round}")));
            let results = join_all(clients.iter().map(|it| it.0.batch_execute(&sql))).await;
            let errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
            assert!(errors.len() == 5 && errors.iter().all(is_duplicate), "{sql}: {errors:?}");
        }
    }
    assert_eq!(client.one("SELECT count(*) FROM rotations WHERE name = 'new'").await, "10");
}

#[tokio::test]
async fn set_config_applies_to_prepared_and_pipelined_statements() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let insert = client.0.prepare("INSERT INTO rotations (name) VALUES ($1)").await.unwrap();
    let set = "SELECT set_config('rotabase.idempotency_key', $1, false)";
    for duplicates in [0, 1] {
        client.0.execute(set, &[&"pipelined"]).await.unwrap();
        let results = join_all((0..4).map(|_| client.0.execute(&insert, &[&"A"]))).await;
        assert_eq!(
            results.iter().filter(|it| it.as_ref().is_err_and(is_duplicate)).count(),
            duplicates
        );
    }
    assert_eq!(client.one("SELECT count(*) FROM rotations").await, "7");
    for (key, returning) in [("plain", ""), ("computed", "RETURNING length(name)")] {
        let sql = format!(
            "INSERT INTO rotations (name) SELECT set_config('rotabase.idempotency_key', '{key}', false) {returning}"
        );
        client.run(&sql).await;
        assert_eq!(shown_key(&client).await, "");
        assert_duplicate(&client, &sql).await;
        assert_eq!(shown_key(&client).await, "");
    }
}
