//! Diagnoses cluster problems and suggests commands to fix them. The Cluster page shows them at the top.

use rotabase_database::internal::health::{NodeReport, UpstreamState};
use serde::Deserialize;

use super::upkeep;
use crate::format::counted;
use crate::pages::common::LAG_MAX;

/// The `application_name` of a read replica's stream. Other streams belong to backups or other tools.
pub(super) const REPLICA_APPLICATION: &str = "rotabase replica";

/// A row of `rotabase.nodes`.
#[derive(Clone, Debug, Default, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is a column of the view")]
pub(super) struct Node {
    pub(super) id: String,
    pub(super) address: String,
    pub(super) role: String,
    pub(super) is_connected: bool,
    pub(super) is_this: bool,
    pub(super) led: u64,
    pub(super) voted: u64,
    pub(super) is_draining: bool,
    pub(super) is_write_node: bool,
    /// `None` if the node is unreachable, or if its release sends no report.
    #[serde(skip)]
    pub(super) report: Option<NodeReport>,
}

/// A shard with its replicas and projection lag.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Shard {
    pub(super) id: String,
    /// The leader's node id, if there is a leader.
    pub(super) leader: Option<String>,
    pub(super) voters: String,
    pub(super) learners: String,
    /// The learners that will become voters.
    pub(super) to_vote: String,
    pub(super) last: u64,
    pub(super) bytes: u64,
    /// The number of events that this node's projections have not applied yet. `lag` is their delay in seconds.
    pub(super) behind: u64,
    pub(super) lag: f64,
}

impl Shard {
    fn voter_ids(&self) -> impl Iterator<Item = &str> {
        self.voters.split_terminator(", ")
    }
}

/// A problem and the commands that address it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    /// Whether this is a failure. Otherwise it is informational.
    pub(super) is_bad: bool,
    pub(super) text: String,
    pub(super) commands: Vec<String>,
}

/// Returns whether this node is a read replica, which does not know the shard leaders.
pub(super) fn is_replica(nodes: &[Node]) -> bool {
    nodes.iter().any(|node| node.is_this && node.role == "replica")
}

/// Returns whether `node` is a voter of the system shard, which stores the members and roles.
pub(super) fn votes_in_system_shard(nodes: &[Node], node: &Node) -> bool {
    let report = nodes.iter().find(|it| it.is_this).and_then(|it| it.report.as_ref());
    report.is_some_and(|it| it.system_voters.iter().any(|id| id.to_string() == node.id))
}

/// Returns the cluster's problems, most severe first. `upstream` is set on a read replica.
pub(super) fn problems(
    nodes: &[Node],
    shards: &[Shard],
    upstream: Option<&UpstreamState>,
) -> Vec<Problem> {
    let full = nodes.iter().filter(|node| node.report.as_ref().is_some_and(|it| it.is_disk_full));
    let full = full.map(|node| {
        format!(
            "The disk of node {} is full. The node stores no changes until space is freed.",
            node.id
        )
    });
    let failures = upstream.and_then(upstream_failure).into_iter().chain(full);
    let upkeep = nodes.iter().filter_map(|it| Some(upkeep::failures(&it.id, it.report.as_ref()?)));
    let failures = failures.chain(upkeep.flatten());
    let failures = failures.map(|text| Problem { is_bad: true, text, commands: Vec::new() });
    failures.chain(membership_problems(nodes, shards)).chain(lagging_replicas(nodes)).collect()
}

fn lagging_replicas(nodes: &[Node]) -> Option<Problem> {
    let streams = nodes.iter().flat_map(|node| &node.report).flat_map(|report| &report.streams);
    let lags = streams.filter(|it| it.application == REPLICA_APPLICATION).filter_map(|it| it.lag);
    let count = lags.filter(|lag| lag.as_secs_f64() > LAG_MAX).count();

    let text = format!("{} more than {LAG_MAX} s behind.", number(count, "read replica"));
    (count > 0).then(|| Problem { is_bad: true, text, commands: Vec::new() })
}

fn upstream_failure(upstream: &UpstreamState) -> Option<String> {
    const STALE: &str = "This read replica serves its stored data, which is missing newer changes.";
    match &upstream.rejection {
        Some(reason) => Some(format!("Replication has stopped: {reason}. {STALE}")),
        None if !upstream.is_connected => Some(format!(
            "The upstream at {} is unreachable or rejects this replica. {STALE} It keeps retrying, and its log has the cause.",
            upstream.address
        )),
        None => upstream
            .lag
            .is_none()
            .then(|| "This read replica has not caught up with its upstream yet.".to_owned()),
    }
}

fn membership_problems(nodes: &[Node], shards: &[Shard]) -> Vec<Problem> {
    if let Some(trouble) = quorum_loss(nodes, shards) {
        return vec![trouble];
    }
    // Address the suggested commands to a reachable node.
    let peer = nodes
        .iter()
        .find(|node| node.is_connected)
        .map_or("HOST:PORT", |node| node.address.as_str());
    let command = |text: String| format!("rotabase cluster {text} --peer {peer}");
    let mut problems = Vec::new();
    let leaderless: Vec<&str> =
        shards.iter().filter(|it| it.leader.is_none()).map(|it| it.id.as_str()).collect();
    if !leaderless.is_empty() && !is_replica(nodes) {
        let text = format!(
            "{} without a leader: {}. The affected data is read-only until a quorum of voters is reachable.",
            number(leaderless.len(), "shard"),
            leaderless.join(", ")
        );
        problems.push(Problem { is_bad: true, text, commands: vec![command("status".to_owned())] });
    }
    let voters = shards.iter().map(|shard| shard.voter_ids().count()).max().unwrap_or(0);
    let eligible = nodes.iter().filter(|node| node.is_connected && !node.is_draining).count();
    let drained = nodes.iter().find(|node| node.is_connected && node.is_draining);
    let (remedy, first_step) = match drained {
        _ if eligible >= voters => ("remove it", None),
        Some(node) => (
            "first undrain or add a node, and then remove this one",
            Some(format!("undrain {}", node.id)),
        ),
        None => ("first add a new node, and then remove this one", Some("add".to_owned())),
    };
    for node in nodes.iter().filter(|node| !node.is_connected) {
        let text = format!(
            "Node {} at {} is unreachable. {} Restart the node with the same options and it will \
             catch up. If its disk is lost, and the other nodes have a quorum without it, \
             {remedy}.",
            node.id,
            node.address,
            state_of_writes(nodes, shards)
        );
        let steps = first_step.clone().into_iter().chain([format!("remove {}", node.id)]);
        let commands = steps.map(command).collect();
        problems.push(Problem { is_bad: true, text, commands });
    }
    let lag = shards.iter().map(|shard| shard.lag).fold(0.0, f64::max);
    if lag > LAG_MAX {
        let text = format!("This node lags {lag:.0} s behind the log.");
        problems.push(Problem { is_bad: true, text, commands: Vec::new() });
    }
    let lost_voter = nodes.iter().find(|it| !it.is_connected && votes_in_system_shard(nodes, it));
    for node in nodes.iter().filter(|node| node.is_draining) {
        let (text, more) = if let Some(lost) = lost_voter.filter(|_| node.is_connected) {
            let text = format!(
                "Node {} is drained, while the unreachable node {} votes in the system shard. If \
                 that node is lost, and the other nodes have a quorum without it, undrain this one \
                 before you remove it.",
                node.id, lost.id
            );
            (text, "undrain")
        } else if node.voted == 0 && node.led == 0 {
            let text = format!(
                "Node {} is drained. You can stop and remove it if the other nodes have a quorum \
                 without it.",
                node.id
            );
            (text, "remove")
        } else {
            let left = counted(node.voted, "shard");
            (format!("Node {} is draining and is still a voter in {left}.", node.id), "undrain")
        };
        let commands = vec![command(format!("{more} {}", node.id))];
        problems.push(Problem { is_bad: false, text, commands });
    }
    let moving = shards.iter().filter(|shard| !shard.to_vote.is_empty()).count();
    if moving > 0 {
        let text = format!(
            "{} moving to another node, which becomes a voter once it is reachable and has caught up.",
            number(moving, "shard")
        );
        problems.push(Problem {
            is_bad: false,
            text,
            commands: vec![command("status".to_owned())],
        });
    }
    problems.extend(too_few_voters(nodes, shards, &command));
    problems
}

fn shards_without_quorum(nodes: &[Node], shards: &[Shard]) -> usize {
    let lacks_quorum = |shard: &&Shard| {
        let reachable =
            nodes.iter().filter(|it| it.is_connected && shard.voter_ids().any(|id| id == it.id));
        reachable.count() * 2 <= shard.voter_ids().count()
    };
    shards.iter().filter(lacks_quorum).count()
}

fn state_of_writes(nodes: &[Node], shards: &[Shard]) -> String {
    match shards_without_quorum(nodes, shards) {
        0 => "Writes continue.".to_owned(),
        stopped => format!("Writes fail in {} without a quorum.", counted(stopped, "shard")),
    }
}

/// Reports the shards that tolerate no failure. With enough nodes, that is temporary or configured.
fn too_few_voters(
    nodes: &[Node],
    shards: &[Shard],
    command: &dyn Fn(String) -> String,
) -> Option<Problem> {
    let fewest = shards.iter().map(|shard| shard.voter_ids().count()).min()?;
    if nodes.len() < 2 || fewest >= 3 {
        return None;
    }

    let lacks_nodes = nodes.iter().filter(|node| !node.is_draining).count() < 3;
    let (remedy, subcommand) = if lacks_nodes { (" Add a node.", "add") } else { ("", "status") };
    let text = format!(
        "Shards have only {}, so the cluster cannot tolerate the loss of a node.{remedy}",
        counted(fewest, "voter")
    );
    Some(Problem { is_bad: lacks_nodes, text, commands: vec![command(subcommand.to_owned())] })
}

/// Reports quorum loss if at least half of the voters are unreachable, and a shard has stopped. Nodes cannot be removed
/// then, so no other advice applies.
fn quorum_loss(nodes: &[Node], shards: &[Shard]) -> Option<Problem> {
    let voters = nodes.iter().filter(|node| node.voted > 0);
    let (there, lost): (Vec<&Node>, Vec<&Node>) = voters.partition(|node| node.is_connected);
    if there.len() > lost.len() || lost.is_empty() || shards_without_quorum(nodes, shards) == 0 {
        return None;
    }
    let named: Vec<String> =
        lost.iter().map(|node| format!("{} at {}", node.id, node.address)).collect();
    let text = format!(
        "{} of {} nodes are unreachable: {}. Without a quorum, this node serves reads but rejects writes. Restart \
         those nodes with the same options. Only if their disks are permanently lost, stop this node and recover it \
         as a single-node database.",
        lost.len(),
        there.len() + lost.len(),
        named.join(", ")
    );
    Some(Problem { is_bad: true, text, commands: vec!["rotabase recover".to_owned()] })
}

fn number(count: usize, one: &str) -> String {
    format!("{} {}", counted(count, one), if count == 1 { "is" } else { "are" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: &str, is_connected: bool) -> Node {
        Node {
            id: id.to_owned(),
            address: format!("10.0.0.{id}:7433"),
            is_connected,
            voted: 2,
            ..Node::default()
        }
    }

    fn shard_of(voters: &str) -> Shard {
        Shard { leader: Some("1".to_owned()), voters: voters.to_owned(), ..Shard::default() }
    }

    #[test]
    fn actual_voters_decide_whether_writes_continue() {
        let nodes = ["1", "2", "3", "4", "5"].map(|id| node(id, !["3", "4"].contains(&id)));
        let first = |count: usize, voters: [&str; 2]| {
            problems(&nodes[..count], &voters.map(shard_of), None).swap_remove(0)
        };

        assert!(first(4, ["1, 2, 3", "1, 2, 4"]).text.contains("Writes continue."));
        assert!(first(5, ["1, 2, 3", "1, 3, 4"]).text.contains("Writes fail in 1 shard"));
        let two = first(2, ["1, 2", "1, 2"]);
        assert!(two.is_bad && two.text.starts_with("Shards have only 2 voters"), "{two:?}");
    }

    #[test]
    fn spare_node_takes_the_place_of_a_lost_one() {
        let mut nodes = ["1", "2", "3", "4"].map(|id| node(id, id != "4"));
        for (is_draining, first_step) in [(true, "undrain 3"), (false, "remove 4")] {
            nodes[2].is_draining = is_draining;
            let found = problems(&nodes, &[shard_of("1, 2, 3")], None);
            assert!(found[0].commands[0].contains(first_step), "{found:?}");
        }
    }

    #[test]
    fn unreachable_node_is_reported_with_commands() {
        let nodes = [node("1", false), node("2", true), node("3", true)];
        let shard = |leader: Option<&str>| Shard {
            id: "0".to_owned(),
            leader: leader.map(str::to_owned),
            ..shard_of("1, 2, 3")
        };
        let found = problems(&nodes, &[shard(Some("2"))], None);
        assert_eq!(found.len(), 1);
        assert!(
            found[0].is_bad && found[0].text.starts_with("Node 1 at 10.0.0.1:7433 is unreachable.")
        );
        assert!(found[0].text.contains("Writes continue."));
        assert_eq!(found[0].commands[0], "rotabase cluster add --peer 10.0.0.2:7433");
        assert_eq!(found[0].commands[1], "rotabase cluster remove 1 --peer 10.0.0.2:7433");
        let found = problems(&nodes, &[shard(None)], None);
        assert!(found[0].text.starts_with("1 shard is without a leader: 0."), "{}", found[0].text);
    }

    #[test]
    fn quorum_loss_suggests_recovery_instead_of_removal() {
        let nodes = [node("1", true), node("2", false), node("3", false)];
        let found = problems(&nodes, &[shard_of("1, 2, 3")], None);
        assert_eq!(found.len(), 1);
        assert!(found[0].text.starts_with("2 of 3 nodes are unreachable: 2 at 10.0.0.2:7433, 3"));
        assert_eq!(found[0].commands, ["rotabase recover"]);
    }

    #[test]
    fn a_healthy_cluster_has_no_troubles() {
        let nodes = ["1", "2", "3"].map(|id| node(id, true));
        assert_eq!(problems(&nodes, &[], None), []);
        assert_eq!(problems(&nodes[..1], &[], None), []);
        let replica = Node { role: "replica".to_owned(), is_this: true, ..node("1", true) };
        assert_eq!(problems(&[replica], &[Shard::default()], None), []);
    }
}
