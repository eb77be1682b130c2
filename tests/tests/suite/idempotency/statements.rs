//! Keys with each kind of write, and the lifetime of the setting.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::command::verify;
use rotabase_tests::schedule::{R1, R2, leg, two_clients};
use rotabase_tests::server::Server;
use rotabase_tests::ssim;

use super::{assert_duplicate, is_duplicate, set_key, shown_key};

const EVENTS: &str = "SELECT count(*) FROM events";

fn airport(code: &str) -> String {
    format!("INSERT INTO airports (code) VALUES ('{code}')")
}

/// Runs `sql` with a new key, and then retries it on another connection, by itself and in a transaction.
async fn assert_applies_once(first: &TestClient, second: &TestClient, key: &str, sql: &str) {
    first.run_all(&[&set_key(key), sql]).await;
    assert_eq!(shown_key(first).await, "", "{sql}");
    let change = format!("SELECT id, changed_at FROM changes WHERE idempotency_key = '{key}'");
    let (change, events) = (first.one(&change).await, first.one(EVENTS).await);
    let (id, time) = change.split_once('|').unwrap_or_else(|| panic!("{sql} stored no key"));
    second.run(&set_key(key)).await;
    let detail = assert_duplicate(second, sql).await;
    assert!(detail.contains(id) && detail.contains(time), "{detail}");
    second.run("ROLLBACK").await;
    assert_eq!(shown_key(second).await, "", "{sql}");
    assert_duplicate(second, &format!("BEGIN; {}; {sql}; COMMIT", set_key(key))).await;
    second.run("ROLLBACK").await;
    assert_eq!(shown_key(second).await, "", "{sql}");
    assert_eq!(second.one(EVENTS).await, events, "{sql}");
}

#[tokio::test]
async fn every_kind_of_statement_applies_once() {
    let (_server, first, second) = two_clients().await;
    let id = first.one("SELECT id FROM legs").await;
    let statements = [
        leg(Some(R2), 2, 9, "FRA", "MUC"),
        "INSERT INTO rotations (name) SELECT 'N' || generate_series(1, 40)".to_owned(),
        format!(
            "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) VALUES ('{R1}', 'LH', 3, '2026-03-01', 'FRA', 'MUC', '2026-03-01 08:00Z', '2026-03-01 09:00Z')"
        ),
        format!("{} ON CONFLICT DO NOTHING", airport("HAM")),
        format!("{} RETURNING lower(code)", airport("CGN")),
        format!("WITH first AS ({}) {}", airport("JFK"), airport("LAX")),
        format!("EXPLAIN ANALYZE {}", airport("SFO")),
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + '1 minute'".to_owned(),
        "DELETE FROM airports WHERE code = 'HAM'".to_owned(),
        format!("CALL delay_leg('{id}', '10 minutes')"),
        format!(
            "BEGIN; {}; SAVEPOINT s; {}; ROLLBACK TO s; COMMIT",
            airport("ZRH"),
            airport("GVA")
        ),
        format!(
            "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM legs; {}; COMMIT",
            airport("VIE")
        ),
        format!("CREATE VIEW codes AS SELECT code FROM airports; {}", airport("OSL")),
        format!("DELETE FROM rotations WHERE id = '{R2}'"),
        "TRUNCATE airplanes".to_owned(),
    ];
    for (number, sql) in statements.iter().enumerate() {
        assert_applies_once(&first, &second, &format!("key-{number}"), sql).await;
    }
    first.run(&airport("BER")).await;
    let last = first.one("SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1").await;
    assert_applies_once(&first, &second, "undo", &format!("CALL undo('{last}')")).await;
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
        let detail = assert_duplicate(&client, delete).await;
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
