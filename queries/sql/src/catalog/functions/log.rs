//! PostgreSQL's WAL information functions. An LSN here is the sum of all shards' log indexes, not a byte position.

use rotabase_values::Datum;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, error};
use rotabase_values::functions::define::{cheap, f, rows};
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction, SetFunction};

use super::context::system;

pub(crate) static TABLE: FunctionTable =
    FunctionTable { sets: SETS, ..FunctionTable::scalars(FUNCTIONS) };

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(2849, "pg_current_wal_lsn", &[], PgLsn, |c, _| written(c)).volatile(),
    f(2852, "pg_current_wal_insert_lsn", &[], PgLsn, |c, _| written(c)).volatile(),
    f(3330, "pg_current_wal_flush_lsn", &[], PgLsn, |c, _| written(c)).volatile(),
    f(3820, "pg_last_wal_receive_lsn", &[], PgLsn, |c, _| Ok(received(c))).volatile(),
    f(3821, "pg_last_wal_replay_lsn", &[], PgLsn, |c, _| Ok(replayed(c))).volatile(),
    f(3830, "pg_last_xact_replay_timestamp", &[], TimestampTz, |c, _| Ok(replayed_at(c))).volatile(),
    f(1137, "pg_get_wal_replay_pause_state", &[], Text, |_, _| Ok(Datum::text("not paused"))).volatile(),
    f(2851, "pg_walfile_name", &[PgLsn], Text, |_, a| Ok(file_name(a.int8(0)?).into())).stable(),
]);

const FILES: &[(&str, rotabase_values::PgType)] =
    &[("name", Text), ("size", Int8), ("modification", TimestampTz)];

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    rows(3354, "pg_ls_waldir", &[], FILES, |c, _| {
        let (shards, now) = (system(c).state().shards(), c.statement_time);
        Ok(Box::new(shards.into_iter().map(move |shard| {
            let name = Datum::text(format!("shard {}", shard.shard));
            Ok(vec![name, Datum::Int8(shard.size_bytes), Datum::TimestampTz(now)])
        })))
    }),
    rows(3353, "pg_ls_logdir", &[], FILES, |_, _| Ok(Box::new(std::iter::empty()))),
    rows(5029, "pg_ls_tmpdir", &[], FILES, |_, _| Ok(Box::new(std::iter::empty()))),
    rows(5031, "pg_ls_archive_statusdir", &[], FILES, |_, _| Ok(Box::new(std::iter::empty()))),
];

fn last(context: &EvalContext) -> i64 {
    system(context).state().shards().iter().map(|shard| shard.last_index).sum()
}

fn received(context: &EvalContext) -> Datum {
    if system(context).state().is_replica() { Datum::Int8(last(context)) } else { Datum::Null }
}

fn replayed(context: &EvalContext) -> Datum {
    system(context).state().replay().map_or(Datum::Null, |replay| Datum::Int8(replay.entries))
}

fn replayed_at(context: &EvalContext) -> Datum {
    let newest = system(context).state().replay().and_then(|replay| replay.newest);
    newest.map_or(Datum::Null, Datum::TimestampTz)
}

fn written(context: &EvalContext) -> Result<Datum> {
    if !system(context).state().is_replica() {
        return Ok(Datum::Int8(last(context)));
    }
    Err(error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "recovery is in progress")
        .with_hint("WAL control functions cannot be executed during recovery."))
}

/// Returns the name of the 16 MB WAL segment that would contain the byte before an LSN.
fn file_name(place: i64) -> String {
    let before = place.cast_unsigned().saturating_sub(1);
    format!("{:08X}{:08X}{:08X}", 1, before >> 32, (before & 0xffff_ffff) >> 24)
}
