//! A consumer of the leg feed that mirrors `legs` and checks every row against its mirror.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;

use futures::TryStreamExt as _;
use rotabase_tests::schedule::FEED_LEGS;
use rotabase_tests::server::{DEADLINE, Server};
use serde_json::Value;
use tokio_postgres::{Client, CopyOutStream, Error, NoTls};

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
    pub(super) cause: String,
}

/// An open subscription in text format.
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
        let [op, leg_id, before, after, change_id, changed_at, changed_by, position, .., cause] =
            <[String; 13]>::try_from(fields).unwrap();
        Ok(Row { op, leg_id, before, after, change_id, changed_at, changed_by, position, cause })
    }

    /// Ends the subscription. The driver keeps reading a dropped one.
    pub(super) async fn cancel(self) {
        self.client.cancel_token().cancel_query(NoTls).await.unwrap();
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
        let mut feed = Feed::try_open(client, &clauses).await.unwrap();
        self.consume(&mut feed, u64::MAX).await;
        feed.cancel().await;
    }

    pub(super) fn commit(&mut self, rows: Vec<Row>, commit: Row) {
        let mut seen = BTreeSet::new();
        for row in rows {
            assert!(seen.insert(row.leg_id.clone()), "a transaction has two rows for {row:?}");
            assert!(row.change_id == commit.change_id && row.cause == commit.cause, "{row:?}");
            assert!(row.position.is_empty(), "{row:?}");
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
            self.steps.entry(row.leg_id).or_default().push((row.change_id, row.before, row.after));
        }
        self.position = Some(commit.position);
    }

    /// Asserts that the mirror holds exactly the legs that satisfy `condition`.
    pub(super) fn assert_equals_legs(&self, server: &Server, condition: &str) {
        self.assert_equals_legs_as_of(server, condition, "");
    }

    /// Like [`Self::assert_equals_legs`], for a value of `rotabase.as_of`.
    pub(super) fn assert_equals_legs_as_of(&self, server: &Server, condition: &str, time: &str) {
        let query = format!(
            "SET rotabase.as_of = '{time}'; \
             SELECT id, rotation_id, flight_number, arrival_airport, \
               to_char(departure_time AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI'), revision, \
               to_json(registrations), coalesce(filed_seats::text, 'null') \
             FROM ({FEED_LEGS}) legs WHERE {condition} ORDER BY id;"
        );
        let stored = server.rows(&query);
        assert_eq!(self.legs.len(), stored.lines().count());
        for (leg, stored) in self.legs.values().zip(stored.lines()) {
            let leg: Value = serde_json::from_str(leg).unwrap();
            let text = |key: &str| leg[key].as_str().unwrap_or_default();
            let (id, rotation, airport) =
                (text("id"), text("rotation_id"), text("arrival_airport"));
            let (number, departure) = (&leg["flight_number"], &text("departure_time")[..16]);
            let rest = ["revision", "registrations", "filed_seats"].map(|it| leg[it].to_string());
            let mirrored =
                format!("{id}|{rotation}|{number}|{airport}|{departure}|{}", rest.join("|"));
            assert_eq!(mirrored, stored);
        }
    }

    /// Asserts that the consumer received each transaction's net effect in `leg_history` once, and in that order. It
    /// skips the many legs of the carrier ZZ.
    pub(super) fn assert_equals_history(&self, server: &Server) {
        let query = "SELECT leg_id, transaction_id, before, after FROM leg_history \
                     WHERE coalesce(after, before) ->> 'carrier' <> 'ZZ';";
        let mut history: BTreeMap<String, Vec<Step>> = BTreeMap::new();
        for line in server.run(query).lines() {
            let fields: Vec<String> = line.split('|').map(Into::into).collect();
            let [leg, change, before, after] = fields.try_into().unwrap();
            let steps = history.entry(leg).or_default();
            match steps.last_mut().filter(|last| last.0 == change) {
                Some(last) => last.2 = after,
                None => steps.push((change, before, after)),
            }
        }

        let net_steps = |steps: &[Step]| -> Vec<Step> {
            let shown =
                steps.iter().map(|it| (it.0.clone(), as_in_history(&it.1), as_in_history(&it.2)));
            shown.filter(|(_, before, after)| before != after).collect()
        };
        for (leg, steps) in history {
            let received = self.steps.get(&leg).map_or(&[][..], Vec::as_slice);
            assert_eq!(net_steps(received), net_steps(&steps), "leg {leg}");
        }
    }
}

/// Removes the fields of a leg that `leg_history` omits.
fn as_in_history(leg: &str) -> String {
    let Ok(Value::Object(mut fields)) = serde_json::from_str(leg) else { return String::new() };
    fields.retain(|key, _| !["revision", "registrations", "filed_seats"].contains(&key.as_str()));
    Value::Object(fields).to_string()
}
