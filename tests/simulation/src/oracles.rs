//! The final checks of a run: all hosts agree with each other, and each is internally consistent.
//!
//! # All checks of the command mode
//!
//! During a run:
//!
//! - Reads satisfy their consistency level and never show part of a statement.
//! - A checker (`tests/src/isolation.rs`) finds a serial order that explains the transactions' results.
//! - No append of a current leader contradicts a committed entry of its receiver.
//! - No component exceeds its limits.
//! - No write passes the reservations and then meets a claim. With reservations disabled, this must be the only failing
//!   check.
//! - A stream of log entries resumes exactly after the requested position.
//! - A restarted node remembers its votes and prepares, and its log has gained no entries.
//! - A node with a flipped bit may stop serving, but it detects the corruption and returns no wrong data.
//!
//! After the faults, a minority of the members fails, and every shard must accept a write without it
//! (`tests/simulation/src/majority.rs`). The seed can add slow disks and changes of the membership.
//!
//! Once all nodes run again:
//!
//! - The nodes agree, all transactions have ended, votes are placed correctly, and every aggregate accepts a write.
//! - Acknowledged writes are in the log exactly once, refused writes are absent, and writes with an unknown outcome are
//!   atomic.
//! - Each empty result, refusal and version mismatch matches a state between its call and its response. The
//!   transactions of the serializability check and the inserts with leg ids are exempt.
//! - At most one of the writes that compete for a key is in the log.
//! - Versions have no gaps, timestamps never decrease within an aggregate, and every log passes `verify`.
//! - Each node's projections equal a full replay byte for byte, and its violations equal recomputed ones.
//! - A database restored from the backup, and one recovered from a node's disk, contain the expected whole transactions
//!   and serve requests.
//!
//! The modules of `tests/simulation/src/` describe the further checks, such as those of write nodes, deadlocks and
//! restarts.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::{DbOptions, MemoryDisk};
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify::verify as verify_log;
use rotabase_queries::projection::{
    PROJECTION_VERSION, ProjectionOptions, Projections, Retention, verify,
};
use rotabase_raft::cluster::control::ClusterState;
use rotabase_raft::type_config::NodeId;

use crate::clients::World;
use crate::following::ReceivedEvents;
use crate::history::{check_versions, happened};
use crate::host::{Host, Process, Role};
use crate::{key_races, write_nodes};

/// Returns the reason why the hosts have not converged, if any. The `exempt` host is corrupt or lags on purpose.
pub(crate) fn apart(world: &World, exempt: Option<NodeId>) -> Option<String> {
    let hosts = world.hosts();
    let sound = |host: &&Arc<Host>| exempt != Some(host.id);
    let mut newest: Option<Vec<LogIndex>> = None;
    let mut state: Option<Arc<ClusterState>> = None;
    for host in hosts.iter().filter(sound) {
        let id = host.id;
        let Some(process) = host.process() else { return Some(format!("node {id} is down")) };
        let status = process.node.status();
        let applied: Vec<LogIndex> = status.iter().map(|status| status.applied).collect();
        if newest.get_or_insert_with(|| applied.clone()) != &applied {
            let written = process.node.newest();
            return Some(format!(
                "node {id} has {written:?} and has applied {applied:?}, another {newest:?}"
            ));
        }
        if host.role.is_member()
            && let Some(status) =
                status.iter().find(|it| it.leader.is_none() || it.last_index != it.applied)
        {
            return Some(format!("node {id}: {status:?}"));
        }
        if let Some(cluster) = &process.cluster {
            let known = cluster.state();
            if *state.get_or_insert_with(|| Arc::clone(&known)) != known {
                let system = cluster.status().system;
                return Some(format!(
                    "node {id} knows another cluster: {known:?}, not {state:?}; {system:?}"
                ));
            }
            if exempt.is_none() && !cluster.status().is_settled() {
                return Some(format!("node {id} is not settled: {:?}", cluster.status()));
            }
        }
        if let Some(unfinished) = process.node.unfinished().first() {
            return Some(format!("node {id} holds {unfinished}"));
        }
        if host.role == Role::WriteNode {
            if let Some(shard) = write_nodes::misplaced(&process).filter(|_| exempt.is_none()) {
                return Some(format!(
                    "node {id} has not followed the move of shard {shard}: {status:?}"
                ));
            }
        } else if !process.projections().reached(&process.node.applied()) {
            return Some(format!("the projections of host {id} are behind"));
        }
    }
    let members = hosts.iter().filter(|host| host.role.is_member());
    let members: Vec<NodeId> = members.map(|host| host.id).collect();
    let known: Vec<NodeId> = state?.members.keys().copied().collect();
    (members != known).then(|| format!("there are {members:?}, and members are {known:?}"))
}

/// Keys and values of projections, as they are stored.
type StoredRows = Vec<(Vec<u8>, Vec<u8>)>;

/// Compares the hosts' logs and projections with each other and with a fresh rebuild. Returns the committed entries.
fn compare_hosts(world: &World, corrupt: Option<NodeId>) -> Option<Vec<CommittedEntry>> {
    let history = &world.history;
    let mut first: Option<(NodeId, Vec<CommittedEntry>, StoredRows)> = None;
    let mut system: Option<Vec<CommittedEntry>> = None;
    let hosts = world.hosts();
    for host in hosts.iter().filter(|host| corrupt != Some(host.id)) {
        let (id, Some(process)) = (host.id, host.process()) else { continue };
        if let Some(cluster) = &process.cluster {
            match self::entries(&*cluster.feed()) {
                Ok(told) if *system.get_or_insert_with(|| told.clone()) == told => {}
                Ok(_) => history.wrong(format!("node {id} reports different cluster events")),
                Err(error) => history.wrong(format!("node {id} cannot read them: {error}")),
            }
        }
        if host.role == Role::WriteNode {
            for full in world.processes(Role::Member) {
                write_nodes::check(world, host, &process, &full);
            }
            check_log(world, &process);
            continue;
        }
        let entries = match entries(&*process.node.feed()) {
            Ok(entries) => entries,
            Err(error) => {
                history.wrong(format!("node {id} cannot read its log: {error}"));
                continue;
            }
        };
        if let Err(error) = process.projections().flush() {
            history.wrong(format!("node {id} cannot flush its projections: {error}"));
        }
        let rows = rows(&host.disk);
        match &first {
            None => first = Some((id, entries, rows)),
            Some((other, expected, expected_rows)) => {
                if *expected != entries {
                    history.wrong(format!("hosts {id} and {other} report different events"));
                }
                if *expected_rows != rows {
                    let differs = difference(expected_rows, &rows);
                    history.wrong(format!("hosts {id} and {other} show different rows: {differs}"));
                }
            }
        }
        check_alone(world, &process);
    }
    let (id, entries, rows) = first?;
    for host in hosts.iter().filter(|host| corrupt == Some(host.id)) {
        check_damaged(world, host, &entries);
    }
    check_rebuild(world, id, &rows);
    Some(entries)
}

/// Runs the checks that need no history of commands.
pub(crate) fn check_replicas(world: &World) {
    let events = happened(&compare_hosts(world, None).unwrap_or_default());
    for wrong in check_versions(&events) {
        world.history.wrong(wrong);
    }
}

/// Compares the hosts with each other, the client history and the subscribers.
pub(crate) fn check(world: &World, shown: &[Arc<ReceivedEvents>], corrupt: Option<NodeId>) {
    let Some(entries) = compare_hosts(world, corrupt) else { return };
    let (history, events) = (&world.history, happened(&entries));
    history.check(&events);
    for duplicate in key_races::duplicates(&entries) {
        history.wrong(duplicate);
    }
    // This check replays the aggregates, which needs a sound log.
    if !history.has_wrong() {
        history.check_unlogged(&entries);
    }
    for shown in shown {
        for shard in (0..world.shape.shards).map(ShardId) {
            if let Some(differs) = shown.compare(shard, &events) {
                history.wrong(differs);
            }
        }
    }
}

/// Checks that rebuilding the projections from a host's log yields `rows`.
fn check_rebuild(world: &World, id: NodeId, rows: &StoredRows) {
    let (history, hosts) = (&world.history, world.hosts());
    let source = hosts.iter().find(|host| host.id == id);
    if let Some(process) = source.and_then(|host| host.process()) {
        match rebuild_projections(process.node.feed()) {
            Ok(folded) if folded == *rows => {}
            Ok(folded) => {
                let differs = difference(&folded, rows);
                history.wrong(format!("the rows are not the fold of the log: {differs}"));
            }
            Err(error) => history.wrong(format!("the log cannot be folded: {error}")),
        }
    }
}

/// Checks the internal consistency of one host's log and projections.
fn check_alone(world: &World, process: &Process) {
    let (history, id) = (&world.history, process.life.node_id);
    match verify(&process.projections().snapshot()) {
        Ok(report) if report.is_clean() => {}
        Ok(report) => {
            history.wrong(format!("the projections of host {id}: {:?}", report.findings));
        }
        Err(error) => history.wrong(format!("the projections of host {id}: {error}")),
    }
    let lists = &world.workload.lists;
    if let Err(why) = world.transactions.check(lists, &process.projections().snapshot()) {
        history.wrong(format!("node {id}, transactions: {why}"));
    }
    check_log(world, process);
}

/// Closes a host's log and verifies it against its index and snapshots.
fn check_log(world: &World, process: &Process) {
    let (history, id) = (&world.history, process.life.node_id);
    process.store.writer().shutdown();
    match verify_log::<Schedule>(process.store.log_store(), 5) {
        Ok(report) if report.is_sound() => {}
        Ok(report) => {
            history.wrong(format!("the log of host {id}: {:?}", report.first_problems));
        }
        Err(error) => history.wrong(format!("the log of host {id}: {error}")),
    }
}

/// Checks that a corrupt host serves no wrong entry, and that verification detects the corruption.
fn check_damaged(world: &World, host: &Host, entries: &[CommittedEntry]) {
    let (history, id) = (&world.history, host.id);
    // A host that fails to start has detected the corruption.
    let Some(process) = host.process() else { return };
    let feed = process.node.feed();
    for shard in (0..world.shape.shards).map(ShardId) {
        let (mut after, mut told) = (LogIndex(0), Vec::new());
        while after < feed.committed(shard) {
            let Ok(looked_at) = feed.read(shard, after, &mut told) else { break };
            after = looked_at;
        }
        if let Some(entry) = told.iter().find(|entry| !entries.contains(entry)) {
            history.wrong(format!(
                "the corrupt host {id} reports an entry that was never committed: {entry:?}"
            ));
        }
    }
    if !host.is_corrupt() {
        return;
    }
    process.store.writer().shutdown();
    if verify_log::<Schedule>(process.store.log_store(), 5).is_ok_and(|report| report.is_sound()) {
        history
            .wrong(format!("the log of host {id} is corrupt, but the corruption was not detected"));
    }
}

pub(super) fn entries(feed: &dyn Feed) -> Result<Vec<CommittedEntry>, String> {
    let mut entries = Vec::new();
    for shard in (0..feed.shards()).map(ShardId) {
        let mut after = LogIndex(0);
        while after < feed.committed(shard) {
            after = feed.read(shard, after, &mut entries).map_err(|error| error.to_string())?;
        }
    }
    Ok(entries)
}

/// The rows of a host's projections.
fn rows(disk: &MemoryDisk) -> Vec<(Vec<u8>, Vec<u8>)> {
    let rows = disk.rows(&format!("projections/{PROJECTION_VERSION}.1"), "rows");
    rows.into_iter().map(|(key, value)| (key, value.to_vec())).collect()
}

fn difference(one: &[(Vec<u8>, Vec<u8>)], other: &[(Vec<u8>, Vec<u8>)]) -> String {
    let missing = |of: &[(Vec<u8>, Vec<u8>)], from: &[(Vec<u8>, Vec<u8>)]| {
        let missing = of.iter().filter(|row| !from.contains(row));
        missing.take(3).map(|row| format!("{row:02x?}")).collect::<Vec<_>>()
    };
    format!(
        "{} and {} rows, {:?} and {:?}",
        one.len(),
        other.len(),
        missing(one, other),
        missing(other, one)
    )
}

/// Rebuilds the projections from the whole feed and returns their rows.
fn rebuild_projections(feed: Arc<dyn Feed>) -> Result<StoredRows, String> {
    let disk = MemoryDisk::new();
    let home = tempfile::tempdir().map_err(|error| error.to_string())?;
    let options = ProjectionOptions {
        db: DbOptions { memory: Some(Arc::clone(&disk)), ..DbOptions::default() },
        retention: Retention { microseconds: None, after: Timestamp(0) },
        ..ProjectionOptions::default()
    };
    let root: &Path = &home.path().join("projections");
    let mut stepped =
        Projections::stepped(root, feed, options).map_err(|error| error.to_string())?;
    while stepped.step().map_err(|error| error.to_string())? {}
    stepped.projections.flush().map_err(|error| error.to_string())?;
    Ok(rows(&disk))
}
