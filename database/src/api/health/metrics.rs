//! Registers the database's Prometheus metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rotabase_engine::aggregates::AggregateStats;
use rotabase_queries::catalog::StorageRow;
use rotabase_raft::cluster::ClusterStatus;
use rotabase_raft::net::{Exclusion, Traffic};
use rotabase_raft::{COMMIT_BOUNDS_MICROSECONDS, NodeMetrics, ShardStatus};

use super::{DatabaseHealth, Health as _};
use crate::api::metrics::{Metrics, Observed, Samples};
use crate::state::node::statement_statistics::LATENCY_BOUNDS_MICROSECONDS;

/// The name, help text and accessor of a counter in [`NodeMetrics`].
type NodeCounter = (&'static str, &'static str, fn(&NodeMetrics) -> &AtomicU64);

const NODE_COUNTERS: [NodeCounter; 12] = [
    ("rotabase_commands_total", "Commands processed, including refused commands.", |node| {
        &node.commands
    }),
    (
        "rotabase_refusals_total",
        "Statements refused by a domain rule or a version check.",
        |node| &node.refusals,
    ),
    ("rotabase_events_total", "Events committed.", |node| &node.events),
    ("rotabase_log_entries_total", "Log entries proposed.", |node| &node.entries),
    ("rotabase_log_bytes_total", "Bytes of the log entries proposed.", |node| &node.entry_bytes),
    (
        "rotabase_log_entries_lost_total",
        "Proposed log entries that were rejected or lost before commit.",
        |node| &node.lost_entries,
    ),
    ("rotabase_overloads_total", "Commands rejected because the queue was full.", |node| {
        &node.overloads
    }),
    ("rotabase_transactions_total", "Multi-entry transactions started by this node.", |node| {
        &node.transactions
    }),
    (
        "rotabase_transactions_given_up_total",
        "Multi-entry transactions started by this node and then aborted.",
        |node| &node.transactions_given_up,
    ),
    (
        "rotabase_transactions_resolved_total",
        "Transactions prepared under an earlier leader that this node resolved.",
        |node| &node.transactions_resolved,
    ),
    ("rotabase_prepares_total", "Log entries that prepare a two-phase commit.", |node| {
        &node.prepares
    }),
    ("rotabase_leaderships_total", "Times this node became the leader of a shard.", |node| {
        &node.leaderships
    }),
];

/// Registers all metrics of a monitored database.
pub(super) fn register(watched: &Arc<DatabaseHealth>, metrics: &Metrics) {
    // Use a weak reference so that the registry does not keep the database open.
    let weak = Arc::downgrade(watched);
    let read = |value: fn(&DatabaseHealth) -> f64| reading(&weak, value);
    register_projections(&weak, metrics);
    register_storage(&weak, metrics);
    register_caches(&weak, metrics);
    let backed_up = weak.clone();
    metrics.gauges(
        "rotabase_backup_age_seconds",
        "Seconds since the last completed backup from this node. \
         Absent if there was none since startup.",
        move || {
            let age = backed_up.upgrade().and_then(|watched| watched.database.backup_age());
            age.map(|age| (String::new(), age.as_secs_f64())).into_iter().collect()
        },
    );
    metrics.gauge(
        "rotabase_clock_offset_seconds",
        "Seconds by which this node's clock is ahead of the other members' clocks or of future \
         timestamps in the log. Negative if it is behind.",
        read(|watched| seconds(watched.database.clock_offset())),
    );
    metrics.gauge(
        "rotabase_open_prepares",
        "Prepared transactions whose outcome is not yet known to a shard.",
        read(|watched| float(count(watched.database.node().open_prepares()))),
    );
    metrics.gauge(
        "rotabase_damaged_aggregates",
        "Aggregates for which this node's log repeats or skips a version. Their writes fail.",
        read(|watched| float(count(watched.database.node().damaged_aggregates()))),
    );
    metrics.gauge(
        "rotabase_leaderless_shards",
        "Shards that have no leader reachable from this node.",
        read(|watched| float(count(watched.database.node().leaderless().count()))),
    );
    metrics.counter_read(
        "rotabase_election_rounds_total",
        "Times this node started elections because it had no leader. \
         Elections within three seconds count once.",
        read(|watched| float(watched.database.node().election_rounds())),
    );
    register_commits(&weak, metrics);
    register_monitoring(&weak, metrics);
    register_traffic(watched, metrics);
    if watched.database.traffic().is_some() {
        metrics.gauge(
            "rotabase_protocol_version",
            "Highest version of the peer protocol that all nodes support.",
            read(|watched| f64::from(watched.database.node().protocol_level())),
        );
        metrics.gauge(
            "rotabase_sync_wait_seconds",
            "Seconds for which a write to the log has waited while no sync has completed.",
            read(|watched| {
                let cluster = watched.database.shared().membership();
                cluster.map_or(0.0, |it| it.sync_wait().as_secs_f64())
            }),
        );
        register_voters(&weak, metrics);
        register_exclusion(&weak, metrics);
    }
    register_logs(&weak, metrics);
}

/// Registers the reason why a member takes no part in its cluster, and the number of members that it rejects.
fn register_exclusion(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let weak = Weak::clone(watched);
    metrics.gauges(
        "rotabase_member_excluded",
        "1 while this member takes no part in its cluster for this reason, and otherwise 0.",
        move || {
            let exclusion = weak.upgrade().and_then(|it| it.database.exclusion());
            let current = exclusion.map(|it| it.label());
            let sample = |label| (format!("reason=\"{label}\""), f64::from(current == Some(label)));
            Exclusion::LABELS.iter().copied().map(sample).collect()
        },
    );
    metrics.gauge(
        "rotabase_diverged_members",
        "Members that this node rejects because their committed log entries differ from its own.",
        reading(watched, |watched| {
            let cluster = watched.database.shared().membership();
            float(count(cluster.map_or(0, |it| it.divergences().len())))
        }),
    );
}

/// Registers a cluster member's actual and configured numbers of voters.
fn register_voters(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    metrics.gauge(
        "rotabase_shard_voters_min",
        "Members that vote in the shard with the fewest voters, including unreachable members.",
        reading(watched, |watched| {
            let cluster = watched.database.shared().membership();
            float(count(cluster.map_or(0, |it| *it.status().actual_voters().start())))
        }),
    );
    metrics.gauge(
        "rotabase_shard_voters_configured",
        "Voters per shard, as set by `rotabase cluster voters`.",
        reading(watched, |watched| {
            watched.database.shared().membership().map_or(0.0, |it| f64::from(it.state().voters))
        }),
    );
    metrics.gauges(
        "rotabase_shard_voters",
        "Voters of each shard, including the system shard.",
        by_shard(watched, |_, shard| shard.voters.len()),
    );
    metrics.gauges(
        "rotabase_shard_voters_reachable",
        "Voters of each shard, including the system shard, that this node is connected to.",
        by_shard(watched, |status, shard| {
            shard.voters.iter().filter(|voter| status.is_connected(**voter)).count()
        }),
    );
}

/// Returns a gauge callback that evaluates `value` for each shard whose voters this member knows.
fn by_shard(
    watched: &Weak<DatabaseHealth>,
    value: fn(&ClusterStatus, &ShardStatus) -> usize,
) -> impl Fn() -> Samples + Send + Sync + use<> {
    let weak = Weak::clone(watched);
    move || {
        let status =
            weak.upgrade().and_then(|it| Some(it.database.shared().membership()?.status()));
        let Some(status) = status.filter(|it| !it.removed) else { return Vec::new() };

        let system = status.system.iter().map(|shard| ("system".to_owned(), shard));
        let data = status.shards.iter().map(|shard| (shard.shard.to_string(), shard));
        system
            .chain(data)
            .filter(|(_, shard)| !shard.voters.is_empty())
            .map(|(name, shard)| (format!("shard=\"{name}\""), float(count(value(&status, shard)))))
            .collect()
    }
}

/// Registers the statement latencies, the expiry of certificates and the failures of the archive.
fn register_monitoring(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let weak = Weak::clone(watched);
    metrics.histogram_read(
        "rotabase_statement_seconds",
        "Duration of successful and failed statements of all clients, in seconds. \
         Excludes subscriptions.",
        move || {
            let latencies = weak.upgrade()?.database.shared().monitoring.statements.latencies();
            Some(Observed {
                bounds_microseconds: &LATENCY_BOUNDS_MICROSECONDS,
                buckets: latencies.buckets.to_vec(),
                sum_microseconds: u64::try_from(latencies.sum.as_micros()).unwrap_or(u64::MAX),
            })
        },
    );

    let weak = Weak::clone(watched);
    metrics.gauges(
        "rotabase_certificate_expiry_timestamp_seconds",
        "Expiry of each certificate chain that this node presents, in seconds since 1970.",
        move || {
            let Some(watched) = weak.upgrade() else { return Vec::new() };
            let certificates = watched.database.shared().monitoring.certificates.lock();
            certificates
                .iter()
                .map(|it| (format!("setting=\"{}\"", it.setting), float(it.expires_at)))
                .collect()
        },
    );

    metrics.gauge(
        "rotabase_archive_consecutive_failures",
        "Runs of log archiving that have failed on this node since the last successful one.",
        reading(watched, |watched| {
            float(watched.database.shared().monitoring.archive_failures.load(Ordering::Relaxed))
        }),
    );
}

/// Returns a gauge callback that evaluates `value`, or returns 0 once the database is gone.
fn reading(
    watched: &Weak<DatabaseHealth>,
    value: fn(&DatabaseHealth) -> f64,
) -> impl Fn() -> f64 + Send + Sync + use<> {
    let weak = Weak::clone(watched);
    move || weak.upgrade().map_or(0.0, |watched| value(&watched))
}

/// Registers the metrics for projection lag and size, and for the replica's connection.
fn register_projections(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let read = |value: fn(&DatabaseHealth) -> f64| reading(watched, value);
    metrics.gauge(
        "rotabase_projection_lag_entries",
        "Committed log entries that are not yet applied to the projections.",
        read(|watched| float(watched.database.shared().projection_status().lag_entries())),
    );
    metrics.gauge(
        "rotabase_replica_connected",
        "1 on a read replica that is connected to an upstream, 0 otherwise.",
        read(|watched| {
            let connected =
                watched.database.replica().is_some_and(|replica| replica.is_connected());
            f64::from(u8::from(connected))
        }),
    );
    metrics.gauge(
        "rotabase_projection_lag_seconds",
        "Seconds since this node last provably had every acknowledged write.",
        read(|watched| watched.lag().as_secs_f64()),
    );
    metrics.gauge(
        "rotabase_projection_open_transactions",
        "Transactions that are not yet visible because the projections are waiting for their \
         remaining log entries.",
        read(|watched| {
            let open = watched.database.projections().status().open_transactions;
            float(u64::try_from(open).unwrap_or(u64::MAX))
        }),
    );
    metrics.gauge(
        "rotabase_projection_bytes",
        "Disk space used by the projections, in bytes.",
        read(|watched| float(watched.database.projections().status().bytes)),
    );
}

/// Registers the metrics for used and free disk space.
fn register_storage(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let stored = Weak::clone(watched);
    metrics.gauges(
        "rotabase_storage_bytes",
        "Disk space used by each part of the database, in bytes.",
        move || {
            let parts = stored.upgrade().map(|watched| watched.database.storage());
            let sample = |part: StorageRow| {
                let bytes = u64::try_from(part.bytes).unwrap_or(0);
                (format!("part=\"{}\"", part.part), float(bytes))
            };
            parts.unwrap_or_default().into_iter().map(sample).collect()
        },
    );
    metrics.gauge(
        "rotabase_disk_free_bytes",
        "Free space on the data directory's disk, in bytes. \
         Writes are rejected when only disk_reserve remains.",
        reading(watched, |watched| float(watched.database.shared().reserve.free_bytes())),
    );
}

/// Registers each shard's last log index and the counters in `NODE_COUNTERS`.
fn register_logs(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let shards = Weak::clone(watched);
    metrics.gauges(
        "rotabase_shard_last_index",
        "The index of the last log entry of each shard.",
        move || {
            let Some(watched) = shards.upgrade() else { return Vec::new() };
            let sample = |shard: ShardStatus| {
                (format!("shard=\"{}\"", shard.shard), float(shard.last_index.0))
            };
            watched.database.shards().into_iter().map(sample).collect()
        },
    );
    metrics.gauge(
        "rotabase_shards_stored",
        "Shards whose log this node stores. Only a write node stores fewer than all of them.",
        reading(watched, |watched| float(count(watched.database.node().stored_shards().len()))),
    );
    metrics.counter_read(
        "rotabase_log_syncs_total",
        "Syncs of the log to disk. One sync covers the pending entries of all shards.",
        reading(watched, |watched| float(watched.database.node().log_syncs())),
    );
    for (name, help, counter) in NODE_COUNTERS {
        let weak = Weak::clone(watched);
        metrics.counter_read(name, help, move || {
            let read = |watched: Arc<DatabaseHealth>| {
                counter(watched.database.node().metrics()).load(Ordering::Relaxed)
            };
            weak.upgrade().map_or(0.0, |watched| float(read(watched)))
        });
    }
}

/// Registers the counters of traffic to peers, if this node is a cluster member.
fn register_traffic(watched: &DatabaseHealth, metrics: &Metrics) {
    type Number = fn(&Traffic) -> &AtomicU64;
    let Some(traffic) = watched.database.traffic() else { return };
    let counters: [(&'static str, &'static str, Number); 3] = [
        ("rotabase_peer_messages_sent_total", "Messages sent to other nodes.", |it| &it.messages),
        (
            "rotabase_peer_frames_sent_total",
            "Frames sent to other nodes. A frame carries one or more messages.",
            |it| &it.frames,
        ),
        ("rotabase_peer_sent_bytes_total", "Bytes sent to other nodes.", |it| &it.bytes),
    ];
    for (name, help, number) in counters {
        let traffic = Arc::clone(&traffic);
        metrics.counter_read(name, help, move || float(number(&traffic).load(Ordering::Relaxed)));
    }
}

/// Registers the commit latency histogram.
fn register_commits(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    let latency = Weak::clone(watched);
    metrics.histogram_read(
        "rotabase_commit_seconds",
        "Time from the proposal of a log entry to its commit, in seconds.",
        move || {
            let watched = latency.upgrade()?;
            let metrics = watched.database.node().metrics();
            let buckets = metrics.commit_buckets.iter().map(|it| it.load(Ordering::Relaxed));
            Some(Observed {
                bounds_microseconds: &COMMIT_BOUNDS_MICROSECONDS,
                buckets: buckets.collect(),
                sum_microseconds: metrics.commit_microseconds.load(Ordering::Relaxed),
            })
        },
    );
}

/// Registers the metrics of the aggregate, projection and log caches.
fn register_caches(watched: &Weak<DatabaseHealth>, metrics: &Metrics) {
    type Number = fn(AggregateStats) -> u64;
    type Gauge = (&'static str, &'static str, fn(&DatabaseHealth) -> u64);
    let counters: [(&'static str, &'static str, Number); 3] = [
        ("rotabase_aggregate_cache_hits_total", "Aggregate lookups served from the cache.", |it| {
            it.hits
        }),
        ("rotabase_aggregate_cache_misses_total", "Aggregate lookups that read from disk.", |it| {
            it.misses
        }),
        ("rotabase_aggregate_passivations_total", "Aggregates evicted from the cache.", |it| {
            it.passivations
        }),
    ];
    for (name, help, number) in counters {
        let weak = Weak::clone(watched);
        metrics.counter_read(name, help, move || {
            weak.upgrade()
                .map_or(0.0, |watched| float(number(watched.database.node().aggregate_stats())))
        });
    }
    let gauges: [Gauge; 7] = [
        (
            "rotabase_statement_memory_bytes",
            "Memory held by statements, cursors, open transactions and applied scenarios, in bytes.",
            |it| u64::try_from(it.database.shared().memory.used_bytes()).unwrap_or(u64::MAX),
        ),
        (
            "rotabase_projection_cache_bytes",
            "Memory used by the block cache of the projections, in bytes.",
            |it| it.database.projections().status().cache_bytes,
        ),
        (
            "rotabase_projection_columns_bytes",
            "Memory used by the column cache of legs, in bytes.",
            |it| it.database.projections().status().columns_bytes,
        ),
        ("rotabase_aggregate_cache_aggregates", "Aggregates in the cache.", |it| {
            it.database.node().aggregate_stats().aggregates
        }),
        ("rotabase_aggregate_cache_bytes", "Memory used by cached aggregates, in bytes.", |it| {
            it.database.node().aggregate_stats().bytes
        }),
        (
            "rotabase_log_cache_bytes",
            "Memory used by the block cache of the log, in bytes.",
            |it| it.database.node().block_cache_bytes().0,
        ),
        (
            "rotabase_log_cache_bytes_max",
            "Capacity of the block cache of the log, in bytes.",
            |it| it.database.node().block_cache_bytes().1,
        ),
    ];
    for (name, help, number) in gauges {
        let weak = Weak::clone(watched);
        metrics.gauge(name, help, move || {
            weak.upgrade().map_or(0.0, |watched| float(number(&watched)))
        });
    }
}

/// Converts microseconds to seconds.
fn seconds(microseconds: i64) -> f64 {
    let seconds = Duration::from_micros(microseconds.unsigned_abs()).as_secs_f64();
    if microseconds < 0 { -seconds } else { seconds }
}

fn count(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

/// Converts a count to `f64`, the only sample type in Prometheus.
#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "above 2^53 the last digits do not matter"
)]
pub(super) fn float(number: u64) -> f64 {
    number as f64
}
