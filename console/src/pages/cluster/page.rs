//! The Cluster page: problems first, then charts, nodes, replicas, sessions, shards, storage and settings.

use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use axum::{Extension, Form};
use maud::{Html, html};

use serde::Deserialize;

use super::nodes;
use super::nodes::{command, size};
use super::problems::{Node, Problem, Shard, is_replica, problems};
use super::samples::Samples;
use crate::changes::stale;
use crate::error::Result;
use crate::format::{counted, grouped, or_blank};
use crate::pages::common::{Reader, key_and_version, layout, listing, wording};
use crate::sessions::{AuthenticatedRequest, bound, fetch, group_reads, settings_with};

const NODES: &str = "SELECT node AS id, address, role, connected AS is_connected, this_node AS is_this,
        shards_led AS led, shards_voted AS voted, draining AS is_draining, node_type = 'write' AS is_write_node
    FROM rotabase.nodes ORDER BY node";
// A write node has no entries of the shards that it does not store, and no projections.
const SHARDS: &str = "SELECT s.shard AS id, s.leader, coalesce(r.voters, '') AS voters, coalesce(r.learners, '') AS learners,
        coalesce(r.to_vote, '') AS to_vote, coalesce(s.last_index, 0) AS last, coalesce(s.size_bytes, 0) AS bytes,
        coalesce(p.lag_events, 0) AS behind, coalesce(extract(epoch FROM p.lag), 0) AS lag
    FROM rotabase.shards s
    LEFT JOIN (SELECT shard, string_agg(node::text, ', ' ORDER BY node) FILTER (WHERE role <> 'learner') AS voters,
            string_agg(node::text, ', ' ORDER BY node) FILTER (WHERE role = 'learner') AS learners,
            string_agg(node::text, ', ' ORDER BY node) FILTER (WHERE role = 'learner' AND placed) AS to_vote
        FROM rotabase.replicas GROUP BY shard) r ON r.shard = s.shard
    LEFT JOIN rotabase.projections p ON p.shard = s.shard
    ORDER BY s.shard";
const SESSIONS: &str = "SELECT pid, usename AS user, application_name AS application, host(client_addr) AS client, state,
        greatest(extract(epoch FROM clock_timestamp() - coalesce(query_start, backend_start))::int8, 0) AS seconds,
        -- Pools and the console tidy up behind themselves. Nobody looks for that.
        CASE WHEN state = 'idle' AND upper(trim(query, ' ;')) IN ('DISCARD ALL', 'RESET ALL', 'ROLLBACK') THEN '' ELSE query END AS query,
        current_setting('is_superuser') = 'on' OR pg_has_role(usename, 'MEMBER') AS may_cancel, query_start AS started
    -- The state is null for sessions whose activity the role must not see.
    FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND state IS NOT NULL
    ORDER BY state = 'active' DESC, coalesce(query_start, backend_start) LIMIT 200";
const STORAGE: &str = "SELECT part, bytes FROM rotabase.storage ORDER BY bytes DESC";
const SETTINGS: &str = "SELECT name, setting AS value, unit, default_setting AS default, description, needs_restart
    FROM rotabase.settings WHERE needs_restart IS NOT NULL AND name <> ALL ($1::text[]) ORDER BY name";

/// The settings that the console overrides in its own sessions, which the page therefore omits.
const OWN_SETTINGS: &str = "{application_name,session_authorization,statement_timeout,TimeZone,DateStyle,IntervalStyle,\
    rotabase.consistency}";

pub(super) async fn page(
    Reader(request): Reader,
    Extension(samples): Extension<Arc<Samples>>,
) -> Response {
    let more = layout::script(&request, "pages/cluster.js");
    let title = layout::cluster_title(&request).await;
    let body = body(&request, title, &samples).await;
    layout::answer(&request, "/cluster", title, more, body).await
}

async fn body(request: &AuthenticatedRequest, title: &str, samples: &Samples) -> Result<Html> {
    // Use eventual consistency, so that the page also works on a partitioned node.
    let settings = settings_with("rotabase.consistency", "eventual");
    let read = request.work(settings, |session| {
        Box::pin(async move {
            group_reads(session).await?;
            Ok((
                fetch::<Node>(session, NODES, &[]).await?,
                fetch::<Shard>(session, SHARDS, &[]).await?,
                fetch(session, SESSIONS, &[]).await?,
                fetch(session, STORAGE, &[]).await?,
                fetch(session, SETTINGS, &bound(&[OWN_SETTINGS])).await?,
            ))
        })
    });
    let (mut nodes, shards, sessions, storage, all_settings) = read.await?.value;

    let database = &request.console.database;
    let (reports, upstream) = (database.node_reports().await, database.connectivity().upstream);
    for node in &mut nodes {
        node.report =
            reports.iter().find(|(id, _)| id.to_string() == node.id).map(|(_, it)| it.clone());
    }

    Ok(html! {
        main.page.cluster #cluster data-part {
            div.title { h1 { (title) } p { "Refreshes every 5 seconds" } }
            (render_problems(&problems(&nodes, &shards, upstream.as_ref()), &nodes))
            (samples.charts())
            section { h2 { "Nodes" } (nodes::table(&nodes, upstream.as_ref())) }
            @if let Some(upstream) = &upstream { section { h2 { "Upstream" } (nodes::upstream(upstream)) } }
            section { h2 { "Read replicas" } (nodes::replicas(&nodes, request.is_administrator())) }
            section { h2 { "Sessions" } (self::sessions(request, sessions)) }
            div.halves {
                section { h2 { "Shards" } (self::shards(&shards, &nodes)) }
                section { h2 { "Storage on this node" } (self::storage(storage)) }
            }
            section { h2 { "Settings" } (self::settings_of(all_settings)) }
        }
    })
}

/// A row of [`SESSIONS`].
#[derive(Deserialize)]
struct Activity {
    pid: i64,
    user: Option<String>,
    application: Option<String>,
    client: Option<String>,
    state: String,
    seconds: u64,
    query: Option<String>,
    may_cancel: Option<bool>,
    started: Option<String>,
}

/// A row of [`SETTINGS`].
#[derive(Deserialize)]
struct Setting {
    name: String,
    value: String,
    unit: Option<String>,
    default: Option<String>,
    description: String,
    needs_restart: bool,
}

fn render_problems(problems: &[Problem], nodes: &[Node]) -> Html {
    let well = if is_replica(nodes) {
        "this read replica follows its upstream database, which accepts the writes.".to_owned()
    } else {
        let nodes = counted(nodes.len(), "node");
        format!("{nodes}, and every shard has a leader.")
    };
    html! {
        @if !problems.iter().any(|it| it.is_bad) { p.success { b { "Healthy:" } " " (well) } }
        @for trouble in problems {
            div class=(if trouble.is_bad { "error" } else { "notice" }) role=[trouble.is_bad.then_some("alert")] {
                p { (trouble.text) }
                @for text in &trouble.commands { (command(text)) }
            }
        }
    }
}

fn sessions(request: &AuthenticatedRequest, rows: Vec<Activity>) -> Html {
    let (idle, busy): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.state == "idle");
    html! {
        @if busy.is_empty() { p.quiet { "No other statements are running on this node." } } @else { (session_rows(request, "Running statements", &busy)) }
        @if !idle.is_empty() {
            details { summary { (idle.len()) " idle" } (session_rows(request, "Idle sessions", &idle)) }
        }
    }
}

fn session_rows(request: &AuthenticatedRequest, label: &str, rows: &[Activity]) -> Html {
    let headings = html! {
        th { "User" } th { "Application" } th { "Client" } th.number { "Duration" } th { "Statement" } (listing::unseen_heading("Actions"))
    };
    let body = html! {
        @for Activity { pid, user, application, client, state, seconds, query, may_cancel, started } in rows {
            @let is_active = state == "active";
            tr.ended[!is_active] {
                td { b { (or_blank(user)) } }
                td { (or_blank(application)) }
                td { (or_blank(client)) }
                td.number { @if is_active { (duration(*seconds)) } @else { (state) " " (duration(*seconds)) } }
                td { code title=(or_blank(query)) { (or_blank(query)) } }
                td {
                    @if is_active && *may_cancel == Some(true) {
                        form method="post" action=(request.link("/cluster/cancel")) {
                            input type="hidden" name="pid" value=(pid);
                            (key_and_version(request, or_blank(started)))
                            button.danger type="submit" { "Stop" }
                        }
                    }
                }
            }
        }
    };
    listing::table(label, "rows sessions", &headings, &body)
}

/// Formats a number of seconds.
fn duration(seconds: u64) -> String {
    match seconds {
        0 => "0 s".to_owned(),
        seconds => nodes::duration(Duration::from_secs(seconds)),
    }
}

fn shards(shards: &[Shard], nodes: &[Node]) -> Html {
    let is_lost = |id: &str| nodes.iter().any(|node| node.id == id && !node.is_connected);
    let headings = html! {
        th { "Shard" } th { "Leader" } th { "Voters" } th { "Learners" } th.number { "Entries" } th.number { "Size" } th { "Applied" }
    };
    let body = html! {
        @for shard in shards {
            tr {
                td { (shard.id) }
                td { @if is_replica(nodes) { "upstream" } @else if let Some(leader) = &shard.leader { "node " (leader) @if is_lost(leader) { b.bad { ", unreachable" } } } @else { b.bad { "none" } } }
                td { (shard.voters) }
                td { (shard.learners) @if !shard.to_vote.is_empty() { " (" (shard.to_vote) " will become a voter)" } }
                td.number data-sort=(shard.last) { (grouped(shard.last)) }
                td.number data-sort=(shard.bytes) { (size(shard.bytes)) }
                td { @if shard.behind == 0 { "all" } @else { "all but " (counted(shard.behind, "event")) } }
            }
        }
    };
    listing::table("Shards", "rows sortable", &headings, &body)
}

fn storage(rows: Vec<(String, u64)>) -> Html {
    let total: u64 = rows.iter().map(|(_, bytes)| bytes).sum();
    let label = |part: &str| wording::capitalised(if part == "past" { "history" } else { part });
    let headings = html! { th { "Part" } th.number { "Size" } };
    let body = html! {
        @for (part, bytes) in &rows { tr { td { (label(part)) } td.number { (size(*bytes)) } } }
        tr { td { b { "Total" } } td.number { b { (size(total)) } } }
    };
    listing::table("Storage", "rows", &headings, &body)
}

fn settings_of(rows: Vec<Setting>) -> Html {
    let (other, usual): (Vec<_>, Vec<_>) =
        rows.into_iter().partition(|row| row.value != or_blank(&row.default));
    let table = |rows: &[Setting]| {
        html! {
            table.rows.settings {
                tbody {
                    @for Setting { name, value, unit, default, description, needs_restart } in rows {
                        @let usual = or_blank(default);
                        tr {
                            td { code { (name) } }
                            td { b { (value) } " " (or_blank(unit)) @if value != usual && !usual.is_empty() { span.quiet { " default: " (usual) } } }
                            td.quiet { (description) @if *needs_restart { " Changing it requires a restart." } }
                        }
                    }
                }
            }
        }
    };
    html! {
        @if !other.is_empty() { (listing::frame("Changed settings", &table(&other))) }
        details #usual { summary { (usual.len()) " at default" } (listing::frame("Settings at default", &table(&usual))) }
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Cancel {
    pid: i32,
    /// The start of the statement that the page showed. Without one, any statement is cancelled.
    seen: Option<String>,
}

/// Cancels the running statement of another session.
pub(super) async fn cancel(
    Reader(request): Reader,
    Form(Cancel { pid, seen }): Form<Cancel>,
) -> Response {
    const CANCEL: &str = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity
        WHERE pid = $1 AND coalesce(query_start = $2::timestamptz, true)";
    let cancelled = request.query::<()>(CANCEL.to_owned(), vec![Some(pid.to_string()), seen]).await;
    let response = cancelled.and_then(|sessions| {
        if sessions.is_empty() {
            return Err(stale("the session's statement").into());
        }
        request.mark_saved();
        Ok(request.link("/cluster").redirect())
    });
    layout::or_error(&request, "/cluster", "Cancel", response).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_and_durations_are_short() {
        for (bytes, text) in
            [(12, "12 bytes"), (1500, "1.5 kB"), (229_686_516, "229 MB"), (4_200_000_000, "4.2 GB")]
        {
            assert_eq!(size(bytes), text);
        }
        assert_eq!([7, 600, 90_000].map(duration), ["7 s", "0:10", "25:00"]);
    }
}
