//! Tests of protocol details: stable result types of prepared statements, timeouts, cancel requests and error fields.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use postgres_protocol::message::frontend;
use rotabase_test_size::sized;
use rotabase_tests::client;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tokio_postgres::error::DbError;
use tokio_postgres::{Client, Error};

async fn value<T: for<'a> tokio_postgres::types::FromSql<'a>>(client: &Client, sql: &str) -> T {
    client.query_one(sql, &[]).await.unwrap().get(0)
}

fn told(error: &Error) -> (&str, &str, Option<&str>) {
    let error = error.as_db_error().expect("the server's");
    (error.code().code(), error.message(), error.routine())
}

/// The error that makes drivers prepare a statement again.
const CHANGED: (&str, &str, Option<&str>) =
    ("0A000", "cached plan must not change result type", Some("RevalidateCachedQuery"));

#[tokio::test]
async fn prepared_statement_keeps_its_result_type() {
    let server = Server::start();
    let (client, owner) = (server.connect().await, server.connect().await);
    owner.batch_execute("CREATE VIEW shape AS SELECT 1 AS x").await.unwrap();
    let all = client.prepare("SELECT * FROM shape").await.unwrap();
    let one = client.prepare("SELECT count(*) FROM shape WHERE x = $1").await.unwrap();
    client.batch_execute("PREPARE named AS SELECT * FROM shape").await.unwrap();
    assert_eq!(client.query_one(&all, &[]).await.unwrap().get::<_, i32>(0), 1);

    // Replacing the view with one of the same row type keeps the statements valid.
    owner.batch_execute("CREATE OR REPLACE VIEW shape AS SELECT 2 AS x").await.unwrap();
    for _ in 0..2 {
        assert_eq!(client.query_one(&all, &[]).await.unwrap().get::<_, i32>(0), 2);
        assert_eq!(client.query_one(&one, &[&2]).await.unwrap().get::<_, i64>(0), 1);
        let rows = client.simple_query("EXECUTE named").await.unwrap();
        let tokio_postgres::SimpleQueryMessage::Row(row) = &rows[1] else { panic!("{rows:?}") };
        assert_eq!(row.get(0), Some("2"));
    }

    for other in ["'abcd' AS x", "2 AS y", "2 AS x, 3 AS y"] {
        let replace = format!("DROP VIEW shape; CREATE VIEW shape AS SELECT {other}");
        owner.batch_execute(&replace).await.unwrap();
        assert_eq!(told(&client.query(&all, &[]).await.unwrap_err()), CHANGED, "{other}");
        let named = client.batch_execute("EXECUTE named").await.unwrap_err();
        assert_eq!(told(&named), CHANGED, "{other}");
        assert!(client.prepare("SELECT * FROM shape").await.is_ok());
    }
    // A parameter keeps its prepared type, so comparing it with a text column fails.
    owner.batch_execute("DROP VIEW shape; CREATE VIEW shape AS SELECT 'a' AS x").await.unwrap();
    let error = client.query(&one, &[&2]).await.unwrap_err();
    assert_eq!(
        error.as_db_error().map(DbError::code).map(tokio_postgres::error::SqlState::code),
        Some("42883")
    );
}

#[tokio::test]
async fn statement_timeout_excludes_time_between_fetches() {
    const ROWS: &str = "SELECT g FROM generate_series(1, 100000) g";
    let server = Server::start();
    let mut client = server.connect().await;
    client.batch_execute("SET statement_timeout = '300ms'").await.unwrap();
    let block = client.transaction().await.unwrap();
    block.batch_execute(&format!("DECLARE c CURSOR FOR {ROWS}")).await.unwrap();
    let portal = block.bind(ROWS, &[]).await.unwrap();
    let cancel = block.cancel_token();
    for fetched in 0..3 {
        assert_eq!(block.query("FETCH 2000 FROM c", &[]).await.unwrap().len(), 2000, "{fetched}");
        assert_eq!(block.query_portal(&portal, 2000).await.unwrap().len(), 2000, "{fetched}");
        // This cancel request has no effect, because both statements have completed.
        cancel.cancel_query(tokio_postgres::NoTls).await.unwrap();
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
    let error = block.query("SELECT pg_sleep(5)", &[]).await.unwrap_err();
    assert_eq!(told(&error).1, "canceling statement due to statement timeout");
}

/// Sends a cancel request immediately after its statement.
#[test]
fn immediate_cancel_request_reaches_its_statement() {
    let server = Server::start();
    let connect = || TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    let mut client = connect();
    client.set_nodelay(true).unwrap();
    let mut startup = bytes::BytesMut::new();
    let who = [("user", "rotabase"), ("database", "rotabase")];
    frontend::startup_message(who, &mut startup).unwrap();
    client.write_all(&startup).unwrap();
    let mut key = Vec::new();
    until_ready(&mut client, |letter, body| {
        if letter == b'K' {
            key = body.to_vec();
        }
    });
    let number = |bytes: &[u8]| i32::from_be_bytes(bytes.try_into().unwrap());
    let mut request = bytes::BytesMut::new();
    frontend::cancel_request(number(&key[..4]), number(&key[4..]), &mut request);
    for round in 0..40 {
        let mut query = bytes::BytesMut::new();
        frontend::query("SELECT pg_sleep(3)", &mut query).unwrap();
        let mut canceller = connect();
        let begun = Instant::now();
        client.write_all(&query).unwrap();
        canceller.write_all(&request).unwrap();
        let mut error = String::new();
        until_ready(&mut client, |letter, body| {
            if letter == b'E' {
                error = String::from_utf8_lossy(body).into_owned();
            }
        });
        assert!(
            error.contains("57014"),
            "round {round}: not cancelled after {:?}",
            begun.elapsed()
        );
        // Once the server has closed the cancel connection, the request cannot affect a later statement.
        assert_eq!(canceller.read(&mut [0]).unwrap(), 0);
        let mut next = bytes::BytesMut::new();
        frontend::query("SELECT pg_sleep(0.001)", &mut next).unwrap();
        client.write_all(&next).unwrap();
        until_ready(&mut client, |letter, _| {
            assert_ne!(letter, b'E', "round {round}: the next one");
        });
    }
}

fn until_ready(client: &mut TcpStream, mut look: impl FnMut(u8, &[u8])) {
    loop {
        let mut header = [0; 5];
        client.read_exact(&mut header).unwrap();
        let length = u32::from_be_bytes(header[1..].try_into().unwrap()) - 4;
        let mut body = vec![0; usize::try_from(length).unwrap()];
        client.read_exact(&mut body).unwrap();
        look(header[0], &body);
        if header[0] == b'Z' {
            return;
        }
    }
}

/// SQLSTATE 57014 means that nothing was stored. A write that has reached the log returns its real outcome.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timed_out_write_stores_nothing() {
    const WRITERS: usize = 8;
    let server = Server::start();
    let write = async |writer: usize| {
        let client = server.connect().await;
        client.batch_execute("SET statement_timeout = '1ms'").await.unwrap();
        let (mut stored, mut refused) = (Vec::new(), Vec::new());
        for round in 0..sized(40, 150) {
            let name = format!("{writer}-{round}");
            let sql = format!("INSERT INTO rotations (name) VALUES ('{name}')");
            let block = format!("BEGIN; {sql}; COMMIT");
            match client.batch_execute(if round % 2 == 0 { &sql } else { &block }).await {
                Ok(()) => stored.push(name),
                Err(error) => {
                    assert_eq!(told(&error).0, "57014", "{error:?}");
                    refused.push(name);
                    client.batch_execute("ROLLBACK").await.unwrap();
                }
            }
        }
        (stored, refused)
    };
    let told = futures::future::join_all((0..WRITERS).map(write)).await;
    let client = server.connect().await;
    let there: Vec<String> =
        value(&client, "SELECT coalesce(array_agg(name), '{}') FROM rotations").await;
    for (stored, refused) in told {
        assert!(stored.iter().all(|name| there.contains(name)), "acknowledged and lost");
        assert!(refused.iter().all(|name| !there.contains(name)), "refused and stored");
    }
}

/// Returns the SQLSTATE, schema, table, column and constraint of a statement's error.
async fn named(client: &Client, sql: &str) -> [Option<String>; 5] {
    let error = client.batch_execute(sql).await.unwrap_err();
    let error = error.as_db_error().expect("the server's");
    let state = Some(error.code().code());
    [state, error.schema(), error.table(), error.column(), error.constraint()]
        .map(|it| it.map(str::to_owned))
}

#[tokio::test]
async fn constraint_error_fields_match_postgresql() {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run(include_str!("../../../slt/postgres/schema.sql"));
    let theirs = client::connect(&postgres.conninfo()).await;
    let ours = server.connect().await;
    let leg = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
               departure_time, arrival_time, rotation_id) VALUES";
    let times = "'2026-03-29', 'FRA', 'JFK', '2026-03-29 08:00Z', '2026-03-29 17:00Z'";
    let missing = "'00000000-0000-4000-8000-00000000000f'";
    for sql in [
        "INSERT INTO airports (code) VALUES ('FRA'), ('FRA')",
        "INSERT INTO airports (code) VALUES (NULL)",
        "INSERT INTO legs (carrier) VALUES ('LH')",
        &format!("{leg} ('LH', 0, {times}, NULL)"),
        &format!("{leg} ('LH', 400, {times}, {missing})"),
        &format!("INSERT INTO airplanes (registration, rotation_id) VALUES ('D-AIZA', {missing})"),
        "SELECT nothing FROM legs",
        "SELECT * FROM nothing",
    ] {
        assert_eq!(named(&ours, sql).await, named(&theirs, sql).await, "{sql}");
    }
}
