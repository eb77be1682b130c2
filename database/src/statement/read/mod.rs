//! The read side of a session: chooses the snapshot that a statement sees, runs queries and cursors on it, and takes
//! row locks.

mod cursor;
mod fixed_snapshot;
mod past;
mod query;
mod row_locks;
mod snapshot;
mod write_input;

pub(crate) use cursor::declare_cursor;
pub(crate) use past::{PastReader, PastReads, load_past_snapshots, snapshot_as_of, snapshots_at};
pub(crate) use query::{READ_AHEAD_DURATION_MAX, Stream, collect, permit_if, query};
pub(crate) use row_locks::{query_locking, run_locking_queries};
pub(crate) use snapshot::{
    base_snapshot, exec_context, exec_context_on, leg_lookup_context, legs_snapshot,
    match_versions, matched_versions, read_snapshot, reading, returned_reads, wait_until_current,
    wait_until_readable,
};
pub(crate) use write_input::{
    WriteInput, advance_after_refusal, begin_at_latest, may_write_later,
    wait_for_time_zones_if_eventual, wait_until_latest,
};
