//! `rotabase cluster`: sends administrative requests to a cluster member's peer port.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use rotabase_database::internal::health::NodeReport;
use rotabase_engine::position::ShardId;
use rotabase_raft::cluster::{AdminRequest, AdminResponse, ClusterStatus, ask, ask_within};
use rotabase_raft::net::Security;
use rotabase_raft::type_config::NodeId;
use tokio::time::Instant;

use super::cluster_warnings::{how_to_remove, warnings};
use super::error::CliError;
use super::{peer_security, print, runtime, warn};
use crate::address;
use crate::config::{Config, PEER_PORT};

/// The arguments of `rotabase cluster`.
#[derive(Args, Debug)]
pub(crate) struct ClusterArguments {
    /// The subcommand to run.
    #[command(subcommand)]
    command: ClusterCommand,
    /// The data directory of a local node, from which settings are read.
    #[arg(
        long,
        global = true,
        env = "ROTABASE_DATA",
        value_name = "DIRECTORY",
        default_value = "./rotabase-data"
    )]
    data: PathBuf,
    /// Peer address of the node to contact [default: `peer` of the data directory's rotabase.toml].
    #[arg(long, global = true, value_name = "HOST:PORT")]
    peer: Option<String>,
    /// File with the cluster's key [default: cluster.key in the data directory, unless the peer address is on loopback].
    #[arg(long, global = true, value_name = "FILE")]
    cluster_key: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum ClusterCommand {
    /// Print the nodes and each shard's leader, voters and learners.
    Status,
    /// Print the command that adds a node.
    Add,
    /// Remove a node permanently, transferring its leaderships and dropping its replicas.
    Remove {
        /// The node's number, as printed by `status`.
        node: u32,
    },
    /// Transfer the leadership of a shard to one of its voters.
    TransferLeader {
        /// The shard's number.
        shard: u16,
        /// The node's number.
        node: u32,
    },
    /// Set how many voters each shard has: 1, 3 or 5.
    Voters {
        /// The number of voters per shard.
        voters: u8,
    },
    /// Move all votes and leaderships off a node, so that it can be stopped or removed.
    Drain {
        /// The node's number.
        node: u32,
        /// Return without waiting for the shards to move.
        #[arg(long)]
        no_wait: bool,
    },
    /// Allow a drained node to be a voter again.
    Undrain {
        /// The node's number.
        node: u32,
        /// Return without waiting for the shards to move.
        #[arg(long)]
        no_wait: bool,
    },
    /// Replace one voter of a shard with another node.
    MoveShard {
        /// The shard's number.
        shard: u16,
        /// The number of the voter to replace.
        from: u32,
        /// The number of the node that becomes a voter.
        to: u32,
        /// Return without waiting for the shard to move.
        #[arg(long)]
        no_wait: bool,
    },
}

/// The interval at which the status is polled while shards move.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long to wait for shards to move before returning an error.
const MOVE_TIMEOUT: Duration = Duration::from_mins(10);

/// How long to wait for an unreachable node, once only its shards have not moved.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(15);

/// How long to wait for the votes of a removed node to move before returning with a warning.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// How long `status` waits for the report that explains its unreachable nodes.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

const PEER_HINT: &str = "hint: Only members of a cluster have a peer address, and its port differs \
    from that for SQL. To check a single node, use pg_isready or its console.";

/// Runs a `rotabase cluster` subcommand.
pub(crate) fn run(arguments: &ClusterArguments) -> Result<(), CliError> {
    let flags = Vec::from_iter(arguments.cluster_key.as_deref().map(peer_security::flag_setting));
    let config = Config::load(&arguments.data, None, crate::environment::settings()?, &flags)?;
    let Some(peer) = arguments.peer.as_ref().or(config.peer.as_ref()) else {
        return Err(CliError::Cluster(format!(
            "specify a node with --peer HOST:PORT\n{PEER_HINT}"
        )));
    };
    let peer = address::reached(peer, PEER_PORT).map_err(CliError::Cluster)?;
    let request = match arguments.command {
        ClusterCommand::Add => {
            let has_key = peer_security::key_file(&config, &arguments.data, &peer).is_some();
            return print(&how_to_add(&peer, has_key));
        }
        ClusterCommand::Status => AdminRequest::Status,
        ClusterCommand::Remove { node } => AdminRequest::Remove(NodeId(node)),
        ClusterCommand::TransferLeader { shard, node } => {
            AdminRequest::Transfer(ShardId(shard), NodeId(node))
        }
        ClusterCommand::Voters { voters } => AdminRequest::Voters(voters),
        ClusterCommand::Drain { node, .. } => AdminRequest::Drain(NodeId(node)),
        ClusterCommand::Undrain { node, .. } => AdminRequest::Restore(NodeId(node)),
        ClusterCommand::MoveShard { shard, from, to, .. } => {
            AdminRequest::Move { shard: ShardId(shard), from: NodeId(from), to: NodeId(to) }
        }
    };
    let waits = match arguments.command {
        ClusterCommand::Drain { no_wait, .. }
        | ClusterCommand::Undrain { no_wait, .. }
        | ClusterCommand::MoveShard { no_wait, .. } => !no_wait,
        _ => false,
    };
    let security = &*peer_security::of_command(&config, &arguments.data, &peer)?;
    let runtime = runtime::new()?;
    let answer = runtime.block_on(async {
        let answer = match request {
            AdminRequest::Remove(node_id) => remove(&peer, security, node_id).await?,
            _ => put(&peer, security, &request).await?,
        };
        if waits {
            check_moves(&request, &wait_for_moves(&peer, security).await?)?;
        } else if matches!(request, AdminRequest::Voters(_)) {
            check_moves(&request, &status(&peer, security).await?)?;
        }
        Ok::<_, CliError>(answer)
    })?;
    let AdminResponse::Status(status) = answer else { return print("done") };
    describe(&status).iter().try_for_each(|line| print(line))?;
    runtime.block_on(warn_of_outages(&peer, security, &status));
    Ok(())
}

async fn put(
    peer: &str,
    security: &dyn Security,
    request: &AdminRequest,
) -> Result<AdminResponse, CliError> {
    match ask(peer, security, request).await {
        Ok(response) => response.map_err(CliError::Cluster),
        // Another protocol has answered.
        Err(error) if error.kind() == std::io::ErrorKind::InvalidData => {
            let message = format!("could not send a request to {peer}: {error}\n{PEER_HINT}");
            Err(CliError::Cluster(message))
        }
        Err(error) => Err(CliError::io(format!("send a request to {peer}"), error)),
    }
}

/// Removes a node and waits for its votes to move. Warns if the shards then lack voters.
async fn remove(
    peer: &str,
    security: &dyn Security,
    node_id: NodeId,
) -> Result<AdminResponse, CliError> {
    // The contacted node can be the removed one, which may have no status afterwards.
    let ClusterStatus { members, voters, .. } = status(peer, security).await?;
    let answer = put(peer, security, &AdminRequest::Remove(node_id)).await?;

    if members.iter().filter(|it| it.node_id != node_id && !it.draining).count() < voters.into() {
        warn(&format!(
            "the undrained nodes are now too few for {voters} voters per shard. The shards tolerate fewer \
             failures, and none with two voters or one. Add a node, or run `rotabase cluster undrain` for a drained one."
        ));
    }

    let moved = tokio::time::timeout(REMOVAL_TIMEOUT, wait_for_removal(peer, security, node_id));
    if moved.await != Ok(true) {
        warn(&format!(
            "the votes of node {node_id} may still be moving. Stop no other node while \
             `rotabase cluster status` on a remaining node shows a target."
        ));
    }
    Ok(answer)
}

/// Waits until other nodes have the votes of a removed one. Returns false if `peer` is removed or sends no status.
async fn wait_for_removal(peer: &str, security: &dyn Security, node_id: NodeId) -> bool {
    while let Ok(status) = status(peer, security).await
        && !status.removed
    {
        if !can_move(&status) && status.all_shards().all(|it| !it.voters.contains(&node_id)) {
            return true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    false
}

/// Returns whether a shard has yet to move to voters that are all reachable.
fn can_move(status: &ClusterStatus) -> bool {
    status.pending_targets().any(|it| it.iter().all(|id| status.is_connected(*id)))
}

async fn status(peer: &str, security: &dyn Security) -> Result<ClusterStatus, CliError> {
    match put(peer, security, &AdminRequest::Status).await? {
        AdminResponse::Status(status) => Ok(status),
        _ => Err(CliError::Cluster(format!("{peer} sent an unexpected response"))),
    }
}

/// Waits until voters and leaders match the placement, or until only unreachable nodes prevent that.
async fn wait_for_moves(peer: &str, security: &dyn Security) -> Result<ClusterStatus, CliError> {
    let started = Instant::now();
    let mut last_moving = started;
    while started.elapsed() < MOVE_TIMEOUT {
        let status = status(peer, security).await?;
        if can_move(&status) || status.shards.is_empty() {
            last_moving = Instant::now();
        }
        if status.is_settled() || last_moving.elapsed() >= UNREACHABLE_TIMEOUT {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }

    let late =
        "the request was accepted, but shards are still moving: see `rotabase cluster status`";
    Err(CliError::Cluster(late.to_owned()))
}

/// Reports an unreachable node that keeps shards from their target voters. It is an error if the request was to take a
/// vote from a node that still has it.
fn check_moves(request: &AdminRequest, status: &ClusterStatus) -> Result<(), CliError> {
    let Some(absent) = status.pending_targets().flatten().find(|it| !status.is_connected(**it))
    else {
        return Ok(());
    };
    let remedy = format!("Restart node {absent}. {}", how_to_remove(status, *absent));

    let still_voting = match request {
        AdminRequest::Drain(node) => {
            status.all_shards().any(|it| it.voters.contains(node)).then_some(node)
        }
        AdminRequest::Move { shard, from, .. } => status
            .shards
            .iter()
            .any(|it| it.shard == *shard && it.voters.contains(from))
            .then_some(from),
        _ => None,
    };
    if let Some(node) = still_voting {
        return Err(CliError::Cluster(format!(
            "the request was accepted, but node {node} stays a voter while node {absent} is unreachable\nhint: {remedy}"
        )));
    }
    warn(&format!(
        "node {absent} is unreachable, so shards keep other voters in its place. {remedy}"
    ));
    Ok(())
}

fn how_to_add(peer: &str, has_key: bool) -> String {
    let key = if has_key { " --cluster-key FILE" } else { "" };
    format!(
        "rotabase start --data DIRECTORY --peer HOST:PORT --join {peer}{key}  # run on the new host, with an empty directory"
    )
}

/// Formats the actual number of voters per shard, and the configured one if it differs.
fn describe_voters(status: &ClusterStatus) -> String {
    let configured = usize::from(status.voters);
    match status.actual_voters().into_inner() {
        (fewest, most) if fewest < most => {
            format!("{fewest} to {most} voters per shard ({configured} configured)")
        }
        (actual, _) if actual == configured => format!("{actual} voters per shard"),
        (actual, _) => format!("{actual} voters per shard ({configured} configured)"),
    }
}

fn list<'a>(node_ids: impl IntoIterator<Item = &'a NodeId>) -> String {
    let sorted = std::collections::BTreeSet::from_iter(node_ids);
    sorted.into_iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

/// Formats the end of the first line. Scripts read every later line as a node or a data shard.
fn describe_system_shard(status: &ClusterStatus) -> String {
    let Some(shard) = status.system.first() else { return String::new() };
    let leader = shard.leader.as_ref().map_or("-".to_owned(), |it| it.id.to_string());
    let voters = list(&shard.voters);

    let target = list(&status.placement.system);
    let is_moving = !target.is_empty() && target != voters;
    let moving = if is_moving { format!(" (target {target})") } else { String::new() };
    format!("; system shard: voters {voters}{moving}, leader {leader}")
}

/// Prints the causes of unreachable nodes, and their remedies.
async fn warn_of_outages(peer: &str, security: &dyn Security, status: &ClusterStatus) {
    let is_whole = status.members.iter().all(|it| it.connected);
    let report = if is_whole { None } else { report(peer, security).await };
    for warning in warnings(status, &report.unwrap_or_default()) {
        warn(&warning);
    }
}

/// Returns the report of the node at `peer`, or `None` if it sends none. That must not change the exit status.
async fn report(peer: &str, security: &dyn Security) -> Option<NodeReport> {
    match ask_within(peer, security, &AdminRequest::Report, REPORT_TIMEOUT).await {
        Ok(Ok(AdminResponse::Report(report))) => serde_json::from_str(&report).ok(),
        _ => None,
    }
}

/// Formats the output of `rotabase cluster status`.
fn describe(status: &ClusterStatus) -> Vec<String> {
    let mut lines = vec![format!(
        "cluster {}, {}, as seen by node {}{}",
        status.cluster,
        describe_voters(status),
        status.node_id,
        describe_system_shard(status)
    )];
    if status.removed {
        lines.push(format!("node {} was removed from the cluster", status.node_id));
    }
    let header = ("node", "address", "state", "leads", "votes");
    let (node, address, state, leads, votes) = header;
    lines.push(format!("{node:>5}  {address:<24} {state:<13} {leads:>6} {votes:>6}  type"));
    for member in &status.members {
        let leads = |leader: &rotabase_raft::type_config::NodeAddress| leader.id == member.node_id;
        let led =
            status.shards.iter().filter(|shard| shard.leader.as_ref().is_some_and(leads)).count();
        let votes = status.shards.iter().filter(|it| it.voters.contains(&member.node_id)).count();
        let state = match (member.connected, member.draining) {
            (false, _) => "unreachable",
            (true, true) => "draining",
            (true, false) => "connected",
        };
        let (node, address, node_type) = (member.node_id, &member.address, member.node_type);
        lines
            .push(format!("{node:>5}  {address:<24} {state:<13} {led:>6} {votes:>6}  {node_type}"));
    }
    let header = ("shard", "leader", "term", "last", "voters", "learners");
    let (shard, leader, term, last, voters, learners) = header;
    lines.push(format!("{shard:>5}  {leader:>6} {term:>6} {last:>10}  {voters:<10} {learners}"));
    for shard in &status.shards {
        let leader = shard.leader.as_ref().map_or("-".to_owned(), |it| it.id.to_string());
        let (voters, learners) = (list(&shard.voters), list(&shard.learners));
        let (number, term, last) = (shard.shard.0, shard.term, shard.last_index.0);
        let target = status.placement.of(shard.shard).map(list).filter(|it| *it != voters);
        let moving = target.map_or_default(|target| format!("  (target {target})"));
        let line = format!(
            "{number:>5}  {leader:>6} {term:>6} {last:>10}  {voters:<10} {learners}{moving}"
        );
        lines.push(line.trim_end().to_owned());
    }
    lines
}
