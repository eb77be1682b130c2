//! The parts of the Cluster page that describe nodes and read replicas.

use std::time::Duration;

use maud::{Html, html};
use rotabase_database::internal::health::{StreamReport, UpstreamState};

use super::problems::{Node, REPLICA_APPLICATION, votes_in_system_shard};
use super::upkeep;
use crate::format::counted;
use crate::pages::common::{LAG_MAX, is_lagging, listing};

fn unknown() -> Html {
    html! { span.quiet { "unknown" } }
}

/// Renders the table of nodes. `upstream` is set on a read replica.
pub(super) fn table(nodes: &[Node], upstream: Option<&UpstreamState>) -> Html {
    let has_certificates =
        nodes.iter().flat_map(|it| &it.report).any(|it| !it.certificates.is_empty());
    let headings = html! {
        th { "Node" } th { "Address" } th { "State" } th { "Type" } th { "Version" } th.number { "Free disk" }
        th.number title="Mean of the last five minutes" { "Commit latency" } th { "Last backup" }
        @if has_certificates { th { "Certificates" } }
        th.number { "Leader of" } th.number { "Voter in" } @if nodes.len() > 1 { th { "Commands" } }
    };
    let body = html! {
        @for node in nodes {
            tr {
                td { b { (node.id) } @if node.is_this { " " span.quiet { "this node" } } }
                td { code { (node.address) } }
                td { (state(node, upstream)) }
                td { @if upstream.is_some() { "Read replica" } @else if node.is_write_node { "Write node" } @else { "Full node" } }
                (report_cells(node))
                @if has_certificates { td { (node.report.as_ref().map_or_else(unknown, upkeep::certificates)) } }
                td.number data-sort=(node.led) { (counted(node.led, "shard")) }
                td.number data-sort=(node.voted) { (counted(node.voted, "shard")) @if votes_in_system_shard(nodes, node) { " + system" } }
                @if nodes.len() > 1 { td { (commands(node)) } }
            }
        }
    };
    listing::table("Nodes", "rows sortable nodes", &headings, &body)
}

fn state(node: &Node, upstream: Option<&UpstreamState>) -> Html {
    html! {
        @match upstream {
            Some(it) if it.rejection.is_some() => span.badge.bad { "replication stopped" },
            Some(it) if !it.is_connected => span.badge.bad { "upstream unreachable" },
            Some(it) if is_lagging(it) => span.badge.warned { "behind" },
            Some(_) => span.badge.good { "following" },
            None => {
                @if node.is_connected { span.badge.good { "connected" } } @else { span.badge.bad { "unreachable" } }
                @if node.is_draining { " " span.badge.warned { "draining" } }
                @if node.role != "voter" { " " span.badge { (node.role) } }
            }
        }
    }
}

fn report_cells(node: &Node) -> Html {
    let Some(report) = &node.report else {
        return html! { td { (unknown()) } td.number { (unknown()) } td.number { (unknown()) } td { (unknown()) } };
    };
    html! {
        td { code { (report.version) } }
        td.number.bad[report.is_disk_full] data-sort=(report.free_bytes) { (size(report.free_bytes)) }
        td.number data-sort=(report.commit_latency.unwrap_or_default().as_micros()) {
            @match report.commit_latency { Some(latency) => (duration(latency)), None => span.quiet { "no commits" } }
        }
        td { @match report.backup_age { Some(age) => { (duration(age)) " ago" }, None => span.quiet { "none since start" } } }
    }
}

fn commands(node: &Node) -> Html {
    let drain = if node.is_draining { "undrain" } else { "drain" };
    html! {
        details {
            summary { "Show" }
            @for command in [drain, "remove"] { (self::command(&format!("rotabase cluster {command} {} --peer {}", node.id, node.address))) }
        }
    }
}

/// Renders a shell command with a button that copies it.
pub(super) fn command(text: &str) -> Html {
    html! { p.command { code { (text) } button.plain type="button" data-copy=(text) hidden { "Copy" } } }
}

/// Renders the upstream of this read replica.
pub(super) fn upstream(upstream: &UpstreamState) -> Html {
    let headings = html! { th { "Address" } th { "State" } th.number { "Lag of this replica" } };
    let body = html! {
        tr {
            td { code { (upstream.address) } }
            td {
                @if upstream.rejection.is_some() { span.badge.bad { "rejected" } }
                @else if !upstream.is_connected { span.badge.bad { "unreachable" } }
                @else if is_lagging(upstream) { span.badge.warned { "late" } }
                @else { span.badge.good { "streaming" } }
            }
            td.number { @match upstream.lag { Some(lag) => (duration(lag)), None => (unknown()) } }
        }
    };
    listing::table("Upstream", "rows", &headings, &body)
}

/// Renders the read replicas that follow any of the nodes. Only a superuser sees their addresses.
pub(super) fn replicas(nodes: &[Node], is_superuser: bool) -> Html {
    let streams = nodes
        .iter()
        .flat_map(|node| node.report.iter().flat_map(|it| &it.streams).map(move |it| (node, it)));
    let replicas: Vec<(&Node, &StreamReport)> =
        streams.filter(|(_, it)| it.application == REPLICA_APPLICATION).collect();
    let silent: Vec<&str> = nodes
        .iter()
        .filter(|it| it.report.is_none() && !it.is_write_node)
        .map(|it| it.id.as_str())
        .collect();
    html! {
        @if !replicas.is_empty() {
            @let headings = html! { th { "Address" } th { "Upstream" } th { "State" } th.number { "Lag" } };
            (listing::table("Read replicas", "rows sortable replicas", &headings, &html! {
                @for (node, StreamReport { client, lag, .. }) in &replicas {
                    tr {
                        td { @match client { Some(client) if is_superuser => code { (client) }, _ => (unknown()) } }
                        td { "node " (node.id) }
                        td {
                            @match lag {
                                None => span.badge.warned { "catching up" },
                                Some(lag) if lag.as_secs_f64() > LAG_MAX => span.badge.warned { "behind" },
                                Some(_) => span.badge.good { "streaming" },
                            }
                        }
                        td.number data-sort=(lag.unwrap_or_default().as_millis()) { @match lag { Some(lag) => (duration(*lag)), None => (unknown()) } }
                    }
                }
            }))
        }
        p.quiet {
            @if !replicas.is_empty() { "Lag is the age of the data that a replica serves." }
            @else if silent.is_empty() { "No read replica is connected." }
            @if !silent.is_empty() { " The replicas of node " (silent.join(" and node ")) " are unknown." }
        }
    }
}

/// Formats a duration as `H:MM`, or below a minute as `12 s`, `85 ms` or `0.4 ms`.
pub(super) fn duration(duration: Duration) -> String {
    match (duration.as_secs(), duration.as_millis()) {
        (0, 0..10) => format!("{:.1} ms", duration.as_secs_f64() * 1000.0),
        (0, milliseconds) => format!("{milliseconds} ms"),
        (seconds @ 1..60, _) => format!("{seconds} s"),
        (seconds, _) => format!("{}:{:02}", seconds / 3600, seconds / 60 % 60),
    }
}

/// Formats a size in decimal units, as in `1.5 kB`.
pub(super) fn size(bytes: u64) -> String {
    const UNITS: [(&str, u64); 4] =
        [("TB", 1_000_000_000_000), ("GB", 1_000_000_000), ("MB", 1_000_000), ("kB", 1000)];
    match UNITS.into_iter().find(|(_, unit)| bytes >= *unit) {
        Some((name, unit)) if bytes / unit < 10 => {
            format!("{}.{} {name}", bytes / unit, bytes % unit * 10 / unit)
        }
        Some((name, unit)) => format!("{} {name}", bytes / unit),
        None => format!("{bytes} bytes"),
    }
}
