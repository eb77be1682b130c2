//! A consumer of the leg feed that mirrors `legs` and checks every row against its mirror.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;

use futures::TryStreamExt as _;
use rotabase_tests::server::{DEADLINE, Server};
use serde_json::Value;
use tokio_postgres::{Client, CopyOutStream, Error};

/// A row of the feed. A null text column is empty.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) op: String,
    pub(super) leg_id: String,
    /// `before` and `after` are in the text form of `jsonb`.
    pub(super) before: String,
    pub(super) after: String,
    pub(super) change_id: String,
    pub(super) changed_at: String,
    pub(super) changed_by: String,
    pub(super) position: String,
}

/// An open subscription in text format. Dropping it closes the connection.
pub(super) struct Feed {
    pub(super) client: Client,
    rows: Pin<Box<CopyOutStream>>,
}

impl Feed {
    pub(super) async fn open(server: &Server, clauses: &str) -> Self {
        Self::try_open(server.connect().await, clauses).await.unwrap()
    }

    pub(super) async fn try_open(client: Client, clauses: &str) -> Result<Self, Error> {
        let sql = format!("COPY (SUBSCRIBE TO leg_changes {clauses}) TO STDOUT (NULL '')");
        let rows = Box::pin(client.copy_out(&sql).await?);
        Ok(Self { client, rows })
    }

    pub(super) async fn next(&mut self) -> Result<Row, Error> {
        let line = tokio::time::timeout(DEADLINE, self.rows.try_next()).await.expect("a row")?;
        let line = String::from_utf8(line.expect("the feed has no end").to_vec()).unwrap();
        let fields: Vec<String> = line.trim_end_matches('\n').split('\t').map(Into::into).collect();
        let [op, leg_id, before, after, change_id, changed_at, changed_by, position] =
            fields.try_into().unwrap();
        Ok(Row { op, leg_id, before, after, change_id, changed_at, changed_by, position })
    }

    /// Returns the rows of the next transaction, including its `commit` row.
    pub(super) async fn transaction(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        loop {
            let row = self.next().await.unwrap();
            match row.op.as_str() {
                "heartbeat" => assert!(rows.is_empty(), "a heartbeat interrupts {rows:?}"),
                "commit" => return [rows, vec![row]].concat(),
                _ => rows.push(row),
            }
        }
    }
}

/// The id of a change, and the leg before and after it.
type Step = (String, String, String);

/// The durable state of a consumer. It changes only at `commit` and `heartbeat` rows.
#[derive(Clone, Default)]
pub(super) struct Mirror {
    pub(super) position: Option<String>,
    /// Whether the last row that was read was a heartbeat.
    pub(super) is_at_heartbeat: bool,
    legs: BTreeMap<String, String>,
    steps: BTreeMap<String, Vec<Step>>,
}

impl Mirror {
    /// Returns the clause that resumes after the saved position, or else `start`.
    pub(super) fn resume_clause(&self, start: &str) -> String {
        self.position.as_ref().map_or(start.to_owned(), |position| format!("AFTER '{position}'"))
    }

    /// Consumes rows up to the next heartbeat, or until `rows_max` rows have been read. Discards an incomplete
    /// transaction.
    pub(super) async fn consume(&mut self, feed: &mut Feed, rows_max: u64) {
        let mut transaction = Vec::new();
        for _ in 0..rows_max {
            let row = feed.next().await.unwrap();
            self.is_at_heartbeat = row.op == "heartbeat";
            if self.is_at_heartbeat {
                assert!(transaction.is_empty(), "a heartbeat interrupts a transaction");
                self.position = Some(row.position);
                return;
            }
            if row.op == "commit" {
                self.commit(std::mem::take(&mut transaction), row);
            } else {
                transaction.push(row);
            }
        }
    }

    /// Resumes on a new connection and consumes rows up to the first heartbeat.
    pub(super) async fn catch_up(&mut self, server: &Server, start: &str, condition: &str) {
        let clauses = format!("{} WHERE {condition}", self.resume_clause(start));
        let client = server.connect().await;
        client.batch_execute("SET rotabase.consistency = strong").await.unwrap();
        self.consume(&mut Feed::try_open(client, &clauses).await.unwrap(), u64::MAX).await;
    }

    fn commit(&mut self, rows: Vec<Row>, commit: Row) {
        let mut seen = BTreeSet::new();
        for row in rows {
            assert!(seen.insert(row.leg_id.clone()), "a transaction has two rows for {row:?}");
            assert!(row.change_id == commit.change_id && row.position.is_empty(), "{row:?}");
            let expected = match (row.before.is_empty(), row.after.is_empty()) {
                (true, false) if row.changed_at.is_empty() => "snapshot",
                (true, false) => "insert",
                (false, true) => "delete",
                _ => "update",
            };
            assert!(row.op == expected && row.before != row.after, "{row:?}");
            let known = self.legs.remove(&row.leg_id).unwrap_or_default();
            assert_eq!(row.before, known, "a change was skipped or repeated before {row:?}");
            if !row.after.is_empty() {
                self.legs.insert(row.leg_id.clone(), row.after.clone());
            }
            let (before, after) = (as_in_history(&row.before), as_in_history(&row.after));
            if before != after {
                self.steps.entry(row.leg_id).or_default().push((row.change_id, before, after));
            }
        }
        self.position = Some(commit.position);
    }

    /// Asserts that the mirror holds exactly the legs that satisfy `condition`.
    pub(super) fn assert_equals_legs(&self, server: &Server, condition: &str) {
        let query = format!(
            "SELECT id, rotation_id, flight_number, arrival_airport, \
               to_char(departure_time AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI'), revision \
             FROM legs WHERE {condition} ORDER BY id;"
        );
        let stored = server.run(&query);
        assert_eq!(self.legs.len(), stored.lines().count());
        for (leg, stored) in self.legs.values().zip(stored.lines()) {
            let leg: Value = serde_json::from_str(leg).unwrap();
            let text = |key: &str| leg[key].as_str().unwrap_or_default();
            let (id, rotation, airport) =
                (text("id"), text("rotation_id"), text("arrival_airport"));
            let (number, departure) = (&leg["flight_number"], &text("departure_time")[..16]);
            assert_eq!(
                format!("{id}|{rotation}|{number}|{airport}|{departure}|{}", leg["revision"]),
                stored
            );
        }
    }

    /// Asserts that the consumer received each transaction's net effect in `leg_history` once, and in that order.
    pub(super) fn assert_equals_history(&self, server: &Server) {
        let query = "SELECT leg_id, transaction_id, before, after FROM leg_history;";
        let mut history: BTreeMap<String, Vec<Step>> = BTreeMap::new();
        for line in server.run(query).lines() {
            let fields: Vec<String> = line.split('|').map(Into::into).collect();
            let [leg, change, before, after] = fields.try_into().unwrap();
            let (before, after) = (as_in_history(&before), as_in_history(&after));
            let steps = history.entry(leg).or_default();
            match steps.last_mut().filter(|last| last.0 == change) {
                Some(last) => last.2 = after,
                None => steps.push((change, before, after)),
            }
        }
        for (leg, mut steps) in history {
            steps.retain(|(_, before, after)| before != after);
            assert_eq!(self.steps.get(&leg).cloned().unwrap_or_default(), steps, "leg {leg}");
        }
    }
}

/// Removes the fields of a leg that `leg_history` omits.
fn as_in_history(leg: &str) -> String {
    let Ok(Value::Object(mut fields)) = serde_json::from_str(leg) else { return String::new() };
    fields
        .retain(|key, value| key != "revision" && !(key == "operating_carrier" && value.is_null()));
    Value::Object(fields).to_string()
}
