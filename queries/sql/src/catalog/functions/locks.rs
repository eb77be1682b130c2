//! The advisory lock functions. The locks coordinate only the sessions of one node.

use std::time::Duration;

use rotabase_values::Datum;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::functions::define::{cheap, f};
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};

use super::super::advisory::{AdvisoryKey, AdvisoryLock};
use super::super::setting_unit::{SettingUnit, read_integer};
use super::context::system;
use crate::catalog::cell::{array, int4};
use crate::catalog::waits::Waits;

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// The lock modes, as (shared, released at the end of the transaction).
const EXCLUSIVE: (bool, bool) = (false, false);
const SHARED: (bool, bool) = (true, false);
const EXCLUSIVE_IN_TRANSACTION: (bool, bool) = (false, true);
const SHARED_IN_TRANSACTION: (bool, bool) = (true, true);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(2880, "pg_advisory_lock", &[Int8], Void, |c, a| wait(c, a, EXCLUSIVE)).waiting(),
    f(2881, "pg_advisory_lock_shared", &[Int8], Void, |c, a| wait(c, a, SHARED)).waiting(),
    f(3089, "pg_advisory_xact_lock", &[Int8], Void, |c, a| wait(c, a, EXCLUSIVE_IN_TRANSACTION)).waiting(),
    f(3090, "pg_advisory_xact_lock_shared", &[Int8], Void, |c, a| wait(c, a, SHARED_IN_TRANSACTION)).waiting(),
    f(2882, "pg_try_advisory_lock", &[Int8], Bool, |c, a| attempt(c, a, EXCLUSIVE)).volatile(),
    f(2883, "pg_try_advisory_lock_shared", &[Int8], Bool, |c, a| attempt(c, a, SHARED)).volatile(),
    f(3091, "pg_try_advisory_xact_lock", &[Int8], Bool, |c, a| attempt(c, a, EXCLUSIVE_IN_TRANSACTION)).volatile(),
    f(3092, "pg_try_advisory_xact_lock_shared", &[Int8], Bool, |c, a| attempt(c, a, SHARED_IN_TRANSACTION)).volatile(),
    f(2884, "pg_advisory_unlock", &[Int8], Bool, |c, a| unlock(c, a, EXCLUSIVE)).volatile(),
    f(2885, "pg_advisory_unlock_shared", &[Int8], Bool, |c, a| unlock(c, a, SHARED)).volatile(),
    f(2886, "pg_advisory_lock", &[Int4, Int4], Void, |c, a| wait(c, a, EXCLUSIVE)).waiting(),
    f(2887, "pg_advisory_lock_shared", &[Int4, Int4], Void, |c, a| wait(c, a, SHARED)).waiting(),
    f(3093, "pg_advisory_xact_lock", &[Int4, Int4], Void, |c, a| wait(c, a, EXCLUSIVE_IN_TRANSACTION)).waiting(),
    f(3094, "pg_advisory_xact_lock_shared", &[Int4, Int4], Void, |c, a| wait(c, a, SHARED_IN_TRANSACTION)).waiting(),
    f(2888, "pg_try_advisory_lock", &[Int4, Int4], Bool, |c, a| attempt(c, a, EXCLUSIVE)).volatile(),
    f(2889, "pg_try_advisory_lock_shared", &[Int4, Int4], Bool, |c, a| attempt(c, a, SHARED)).volatile(),
    f(3095, "pg_try_advisory_xact_lock", &[Int4, Int4], Bool, |c, a| attempt(c, a, EXCLUSIVE_IN_TRANSACTION)).volatile(),
    f(3096, "pg_try_advisory_xact_lock_shared", &[Int4, Int4], Bool, |c, a| attempt(c, a, SHARED_IN_TRANSACTION)).volatile(),
    f(2890, "pg_advisory_unlock", &[Int4, Int4], Bool, |c, a| unlock(c, a, EXCLUSIVE)).volatile(),
    f(2891, "pg_advisory_unlock_shared", &[Int4, Int4], Bool, |c, a| unlock(c, a, SHARED)).volatile(),
    f(2892, "pg_advisory_unlock_all", &[], Void, |c, _| {
        system(c).state().advisory_unlock_all(c.settings.backend_pid);
        Ok(Datum::text(""))
    }).volatile(),
    f(2561, "pg_blocking_pids", &[Int4], Int4Array, |c, a| Ok(blocking(c, a.int4(0)?))).volatile(),
]);

fn lock(a: &[Datum], (shared, transaction): (bool, bool)) -> Result<AdvisoryLock> {
    let key = if a.len() == 2 {
        AdvisoryKey {
            class: a.int4(0)?.cast_unsigned(),
            object: a.int4(1)?.cast_unsigned(),
            kind: 2,
        }
    } else {
        let bytes = a.int8(0)?.to_be_bytes();
        let half = |at: usize| u32::from_be_bytes(bytes.as_chunks().0[at]);
        AdvisoryKey { class: half(0), object: half(1), kind: 1 }
    };
    Ok(AdvisoryLock { key, shared, transaction })
}

/// Acquires a lock, waiting for at most `lock_timeout`.
fn wait(context: &EvalContext, a: &[Datum], how: (bool, bool)) -> Result<Datum> {
    context.sources.before_wait();
    let settings = &context.settings;
    let timeout = settings.all.get("lock_timeout").and_then(|text| {
        let read = read_integer(text, Some(SettingUnit::Milliseconds)).ok()?;
        u64::try_from(read).ok().filter(|it| *it > 0).map(Duration::from_millis)
    });
    let (pid, cancel) = (settings.backend_pid, &context.cancel);
    system(context).state().advisory_lock(pid, lock(a, how)?, cancel, timeout)?;
    Ok(Datum::text(""))
}

/// Tries to acquire a lock without waiting.
fn attempt(context: &EvalContext, a: &[Datum], how: (bool, bool)) -> Result<Datum> {
    let pid = context.settings.backend_pid;
    Ok(Datum::Bool(system(context).state().advisory_try_lock(pid, lock(a, how)?)?))
}

fn unlock(context: &EvalContext, a: &[Datum], how: (bool, bool)) -> Result<Datum> {
    let pid = context.settings.backend_pid;
    Ok(Datum::Bool(system(context).state().advisory_unlock(pid, lock(a, how)?)))
}

/// Returns the process ids of the sessions that block session `pid`.
fn blocking(context: &EvalContext, pid: i32) -> Datum {
    let blockers = Waits::of(system(context).state()).blockers(pid);
    array(Int4, blockers.into_iter().map(int4).collect())
}
