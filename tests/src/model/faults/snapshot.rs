//! The requests between rounds, which are repeated until the cluster has recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use super::FAULTS;
use super::definition::{Object, State, Verb, ZONE_CARRIER};
use super::operation::{Level, conninfo, define, is_unavailable, timestamp};
use super::servers::Address;
use super::workload::select_all;
use crate::model::Failure;
use crate::model::client::Client;
use crate::model::schedule::Schedule;
use crate::model::schema::Table;
use crate::model::sql::Ids;
use crate::model::statement::{Label, Reply, ServerError, agree};

/// The time within which a quorum must answer a repeated request. It allows for an overloaded host.
pub(super) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The state after a round. The rows and the labels belong to one point in time.
#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) rows: Schedule,
    pub(super) labels: BTreeSet<Label>,
    pub(super) definitions: BTreeMap<Object, State>,
}

fn impossible(message: String) -> ServerError {
    ServerError { sqlstate: "XX000".to_owned(), message }
}

impl Snapshot {
    /// Reads the rows, the objects of `round`, and the labels of the changes after `since`.
    pub(super) async fn read(
        server: &Address,
        ids: &Ids,
        round: u32,
        since: SystemTime,
    ) -> Result<Self, Failure> {
        retry(server, async |client| {
            let mut snapshot = Self::default();
            client.simple_query("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;
            snapshot.read_rows(client, ids, since).await?;
            client.simple_query("COMMIT").await?;
            for object in Object::ALL {
                let outcome =
                    define(client, Verb::Select, &object.sql(Verb::Select, round, 0)).await;
                let fits = |it: &State| agree(&object.execute(Verb::Select, *it).0, &outcome);
                let Some(state) = [None, Some(false), Some(true)].into_iter().find(fits) else {
                    return Err(impossible(format!("{object:?} is {:?}", outcome?)));
                };
                snapshot.definitions.insert(object, state);
            }
            Ok(snapshot)
        })
        .await
    }

    async fn read_rows(
        &mut self,
        client: &Client,
        ids: &Ids,
        since: SystemTime,
    ) -> Result<(), ServerError> {
        for table in Table::ALL {
            if let Reply::Rows(rows) = client.execute(&select_all(table), ids, false).await? {
                for row in rows.into_iter().map(|values| table.row(values)) {
                    if let Some(other) = self.rows.rows.insert(table.key(&row), row) {
                        return Err(impossible(format!("two rows have the key of {other:?}")));
                    }
                }
            }
        }
        let since = timestamp(since);
        let sql = format!("SELECT note FROM changes WHERE changed_at >= {since} AND note <> ''");
        for note in client.simple_query(&sql).await?.0.into_iter().flatten().flatten() {
            if !self.labels.insert(note.parse().expect("every note is a label")) {
                return Err(impossible(format!("#{note} was stored twice")));
            }
        }
        Ok(())
    }
}

/// Removes the objects of the last rounds before `round`, and the rows outside the model.
pub(super) async fn remove_unmodelled(server: &Address, round: u32) -> Result<(), Failure> {
    if round == 0 {
        return Ok(());
    }
    let [zones, roles, views] = Object::ALL.map(|object| {
        (0..round).rev().take(FAULTS.len()).map(|it| object.name(it)).collect::<Vec<_>>()
    });
    for sql in [
        format!("DELETE FROM legs WHERE carrier = '{ZONE_CARRIER}'"),
        format!("DELETE FROM airports WHERE code >= 'UAA' OR code IN ('{}')", zones.join("', '")),
        format!("DROP ROLE IF EXISTS {}", roles.join(", ")),
        format!("DROP VIEW IF EXISTS {}", views.join(", ")),
    ] {
        retry(server, async |client| client.simple_query(&sql).await).await?;
    }
    Ok(())
}

/// Returns the leader of a shard, if the server knows one.
pub(super) async fn leader(server: &Address, shard: u64) -> Result<Option<usize>, Failure> {
    let sql = format!("SELECT leader FROM rotabase.shards WHERE shard = {shard}");
    let (rows, _) = retry(server, async |client| client.simple_query(&sql).await).await?;
    Ok(rows.into_iter().flatten().flatten().find_map(|it| it.parse().ok()))
}

/// Runs requests in a new `strong` session until they succeed.
async fn retry<T>(
    server: &Address,
    requests: impl AsyncFn(&Client) -> Result<T, ServerError>,
) -> Result<T, Failure> {
    let (began, conninfo) = (Instant::now(), conninfo(server, Level::Strong, ""));
    loop {
        let attempt = async { requests(&Client::open(&conninfo).await?).await };
        match attempt.await {
            Err(error) if is_unavailable(&error) && began.elapsed() < RECOVERY_TIMEOUT => {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
            result => return result.map_err(|it| format!("server {}: {it:?}", server.number)),
        }
    }
}
