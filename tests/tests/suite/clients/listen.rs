//! Tests of `LISTEN` and `NOTIFY` between sessions, and of notifications for new violations.

use std::process::Command;

use rotabase_tests::client::connect_with;
use rotabase_tests::files::in_repository;
use rotabase_tests::server::{DEADLINE, Server};
use rotabase_tests::tool;
use serde_json::Value;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio_postgres::{AsyncMessage, Client, Notification};

const ROTATION: &str = "00000000-0000-4000-8000-000000000001";

/// A connection and the notifications that it receives.
struct Session {
    client: Client,
    notifications: UnboundedReceiver<Notification>,
}

impl Session {
    async fn of(server: &Server) -> Self {
        let (send, notifications) = unbounded_channel();
        let receive = move |message| {
            if let AsyncMessage::Notification(notification) = message {
                let _ = send.send(notification);
            }
        };
        Self { client: connect_with(&server.conninfo(), receive).await, notifications }
    }

    async fn run(&self, sql: &str) {
        self.client.batch_execute(sql).await.unwrap_or_else(|error| panic!("{sql}: {error:?}"));
    }

    async fn refused(&self, sql: &str) -> String {
        let error = self.client.batch_execute(sql).await.expect_err(sql);
        error.code().unwrap().code().to_owned()
    }

    async fn next(&mut self) -> (String, String) {
        let next = tokio::time::timeout(DEADLINE, self.notifications.recv()).await;
        let next = next.expect("a notification").expect("an open connection");
        (next.channel().to_owned(), next.payload().to_owned())
    }

    /// Returns the payloads received so far. Notifications arrive in order, so it sends itself a marker and reads up to
    /// that.
    async fn so_far(&mut self) -> Vec<String> {
        self.run("LISTEN mark; NOTIFY mark; UNLISTEN mark").await;
        let mut payloads = Vec::new();
        loop {
            match self.next().await {
                (channel, _) if channel == "mark" => return payloads,
                (_, payload) => payloads.push(payload),
            }
        }
    }

    async fn violation(&mut self) -> Value {
        let (channel, payload) = self.next().await;
        assert_eq!(channel, "schedule_violations");
        serde_json::from_str(&payload).unwrap()
    }
}

fn insert_leg(number: i32, from: &str, to: &str, departure: &str, arrival: &str) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) VALUES ('{ROTATION}', 'LH', {number}, '2026-03-29', '{from}', '{to}', \
         '2026-03-29 {departure}Z', '2026-03-29 {arrival}Z')"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listener_is_notified_of_new_violations_only() {
    let server = Server::start();
    let (mut listener, planner) = (Session::of(&server).await, Session::of(&server).await);
    listener.run("LISTEN schedule_violations").await;
    planner
        .run("INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '40 minutes')")
        .await;
    planner.run(&format!("INSERT INTO rotations (id) VALUES ('{ROTATION}')")).await;
    planner.run(&insert_leg(400, "FRA", "MUC", "08:00", "09:00")).await;
    planner.run(&insert_leg(401, "MUC", "FRA", "09:10", "10:10")).await;
    let told = listener.violation().await;
    let shown = planner
        .client
        .query_one(
            "SELECT kind, rotation_id::text, leg_id::text, other_leg_id::text, detail \
             FROM schedule_violations",
            &[],
        )
        .await
        .unwrap();
    for (at, name) in ["kind", "rotation_id", "leg_id", "other_leg_id", "detail"].iter().enumerate()
    {
        assert_eq!(told[name], shown.get::<_, &str>(at), "{told}");
    }
    assert_eq!((&told["kind"], &told["rotation_id"]), (&"ground_time".into(), &ROTATION.into()));

    // Changing an existing violation sends no notification: the ground time differs but is still too short.
    planner
        .run(
            "UPDATE legs SET departure_time = departure_time - interval '5 minutes', \
              arrival_time = arrival_time - interval '5 minutes' WHERE flight_number = 400",
        )
        .await;
    planner.run("UPDATE airports SET minimum_ground_time = '50 minutes' WHERE code = 'MUC'").await;
    // A new violation: the previous leg does not arrive in JFK.
    planner.run(&insert_leg(402, "JFK", "MUC", "12:00", "13:00")).await;
    let told = listener.violation().await;
    assert_eq!(told["kind"], "continuity", "{told}");
    // Both legs of a shared designator are in violation.
    planner.run("INSERT INTO rotations (name) VALUES ('other')").await;
    planner
        .run(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
             arrival_airport, departure_time, arrival_time) VALUES ('LH', 402, '2026-03-29', \
             'JFK', 'MUC', '2026-03-29 14:00Z', '2026-03-29 15:00Z')",
        )
        .await;
    let mut rotations = [listener.violation().await, listener.violation().await].map(|told| {
        assert_eq!(told["kind"], "designator", "{told}");
        told["rotation_id"].to_string()
    });
    rotations.sort();
    assert_eq!(rotations, [format!("\"{ROTATION}\""), "null".to_owned()]);
    assert!(listener.so_far().await.is_empty());
    // Assigning one rotation to two airplanes is a violation of the second airplane.
    planner.run("INSERT INTO airplanes (registration) VALUES ('D-AIZA'), ('D-AIZB')").await;
    let both =
        format!("INSERT INTO airplane_rotations SELECT registration, '{ROTATION}' FROM airplanes");
    planner.run(&both).await;
    // The short turn gets a row for each airplane, but remains the same violation.
    let of_airplane = listener.violation().await;
    assert_eq!(of_airplane["kind"], "airplane", "{of_airplane}");
    assert_eq!(of_airplane["registration"], "D-AIZB");
    assert!(of_airplane["other_leg_id"].is_null());
    listener.run("UNLISTEN schedule_violations").await;
    planner.run(&insert_leg(403, "LHR", "MUC", "14:00", "15:00")).await;
    planner
        .run("SET rotabase.consistency = strong; SELECT count(*) FROM schedule_violations")
        .await;
    assert!(listener.so_far().await.is_empty());
}

#[tokio::test]
async fn violation_is_not_announced_again_for_another_airplane_or_rotation() {
    let server = Server::start_sharded();
    let (mut listener, planner) = (Session::of(&server).await, Session::of(&server).await);
    listener.run("LISTEN schedule_violations").await;
    let setup = format!(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '40 minutes');
         INSERT INTO rotations (id, name) VALUES ('{ROTATION}', 'first'), (DEFAULT, 'second')"
    );
    planner.run(&setup).await;
    planner.run(&insert_leg(400, "FRA", "MUC", "08:00", "09:00")).await;
    planner.run(&insert_leg(401, "MUC", "FRA", "09:10", "10:10")).await;
    assert_eq!(listener.violation().await["kind"], "ground_time");

    let assign = |it| {
        format!("INSERT INTO airplanes (registration, rotation_id) VALUES ('{it}', '{ROTATION}')")
    };
    planner.run(&assign("D-AIZA")).await;
    planner.run("SELECT * FROM schedule_violations").await;
    planner.run(&assign("D-AIZB")).await;
    assert_eq!(listener.violation().await["kind"], "airplane");

    planner
        .run("UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = 'second')")
        .await;
    planner.run("UPDATE legs SET departure_airport = 'HAM' WHERE flight_number = 401").await;
    assert_eq!(listener.violation().await["kind"], "continuity");
    assert!(listener.so_far().await.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notifications_are_sent_when_their_transaction_commits() {
    let server = Server::start();
    let (mut listener, sender) = (Session::of(&server).await, Session::of(&server).await);
    listener.run("BEGIN; LISTEN a; ROLLBACK; BEGIN; LISTEN b; LISTEN \"C d\"; COMMIT").await;
    let listening =
        "SELECT string_agg(channel, ',' ORDER BY channel) FROM pg_listening_channels() AS channel";
    let row = listener.client.query_one(listening, &[]).await.unwrap();
    assert_eq!(row.get::<_, &str>(0), "C d,b");
    sender.run("NOTIFY a, 'nobody'; NOTIFY b; NOTIFY \"C d\", 'it''s'").await;
    assert_eq!(listener.next().await, ("b".to_owned(), String::new()));
    assert_eq!(listener.next().await, ("C d".to_owned(), "it's".to_owned()));

    sender
        .run("BEGIN; NOTIFY b, '1'; SAVEPOINT s; NOTIFY b, '2'; ROLLBACK TO s; NOTIFY b, '1'")
        .await;
    sender.run("SELECT pg_notify('b', '3')").await;
    assert!(listener.so_far().await.is_empty());
    sender.run("COMMIT; BEGIN; NOTIFY b, '4'; ROLLBACK").await;
    sender.run("SELECT pg_notify('b', '5.' || i) FROM generate_series(1, 3000) i").await;
    let expected = ["1".to_owned(), "3".to_owned()].into_iter();
    let expected: Vec<String> = expected.chain((1..=3000).map(|i| format!("5.{i}"))).collect();
    for payload in expected {
        assert_eq!(listener.next().await, ("b".to_owned(), payload));
    }
    // A session in a transaction receives notifications only after it ends.
    listener.run("BEGIN").await;
    sender.run("NOTIFY b, '6'").await;
    listener.run("SELECT 1").await;
    assert!(listener.notifications.try_recv().is_err());
    listener.run("COMMIT").await;
    assert_eq!(listener.next().await.1, "6");
    listener.run("UNLISTEN *").await;
    sender.run("NOTIFY b, '7'").await;
    assert!(listener.so_far().await.is_empty());

    let long = "x".repeat(8000);
    assert_eq!(sender.refused(&format!("NOTIFY b, '{long}'")).await, "22023");
    assert_eq!(sender.refused("SELECT pg_notify('', 'x')").await, "22023");
    assert_eq!(sender.refused("SELECT pg_notify(NULL, 'x')").await, "22023");
    sender.run(&format!("NOTIFY b, '{}'", &long[1..])).await;
    let pid: i32 = sender.client.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);
    listener.run("LISTEN b").await;
    sender.run("NOTIFY b").await;
    let last = listener.notifications.recv().await.unwrap();
    assert_eq!((last.channel(), last.process_id()), ("b", pid));
}

#[test]
fn psycopg_and_psql_listen() {
    let server = Server::start();
    let script = in_repository("tests/drivers/listen.py");
    let mut python = Command::new(tool::python_with_drivers());
    tool::run(python.arg(script).arg(server.conninfo()), "").expect_success();
    let printed = server.psql_with(&[], "LISTEN c;\nNOTIFY c, 'hello';\n");
    assert!(
        printed.out.contains("Asynchronous notification \"c\" with payload \"hello\""),
        "{printed:?}"
    );
}
