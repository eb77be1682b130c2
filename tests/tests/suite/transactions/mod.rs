//! Writes, isolation levels, row locks and idempotency keys.

mod airplane_rotations;
mod atomic_visibility;
mod busy_rotation;
mod cancelled_writes;
mod concurrent_definitions;
mod concurrent_loads;
mod expected_versions;
mod histories;
mod idempotency;
mod interleavings;
mod isolation;
mod lagging_transactions;
mod large_writes;
mod local_time;
mod lock_conflicts;
mod locking_imports;
mod locking_queries;
mod long_rotations;
mod many_inserts;
mod member_defaults;
mod model;
mod multi_leg_updates;
mod pending_definitions;
mod pipelines;
mod races;
mod references;
mod repeated_statements;
mod reservation;
mod revoked_grants;
mod row_locks;
mod same_in_every_mode;
mod sessions;
mod statement_parts;
mod time_zone_changes;
mod transaction_conflicts;
mod transactions_random;
mod unique_leg_ids;
mod without_retries;

/// Begins a transaction whose writes take no locks, and whose COMMIT validates all reads.
const REPEATABLE: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ";

super::transcripts! {
    airplane_rotations, commands, earlier_parts, expected_versions, idempotency,
    idempotent_statements, leg_moves, local_time, locking_queries, lost_updates, modes,
    multi_leg_updates, no_effect, own_deletion, read_committed, serializable_reads, stale_refusals,
    transaction_blocks, transaction_conflicts, transactions, validated_reads, written_rows,
}
