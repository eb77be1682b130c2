//! Checks that each error of a round has the cause that the manual documents for it.
//!
//! The cause of a constraint error is a state of the rows, so the [search for an order](super::check) finds it.

use std::time::Duration;

use super::check::Attempt;
use super::script::{Framing, Script};
use super::{Incident, Incidents, Response, conflicts};
use crate::model::Failure;
use crate::model::client::LEADER_TIMEOUT;
use crate::model::concurrent::serial_order::{OUTCOME_UNKNOWN, PREDICTABLE};
use crate::model::schedule::Schedule;

/// The time for which a node tries to learn the outcome of a write.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(10);

/// The wait after which a node looks for a deadlock.
const DEADLOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// Checks that each error has its cause, that no failed attempt was stored, and that no key was used twice.
pub(super) fn check(
    attempts: &[Attempt<'_>],
    start: &Schedule,
    incidents: &Incidents,
) -> Result<(), Failure> {
    for attempt in attempts {
        let label = attempt.script.label;
        let others: Vec<_> = attempts.iter().filter(|it| it.script.label != label).collect();
        if attempt.is_stored() && is_key_used(attempt.script, &others) {
            return Err(format!("the idempotency key of transaction {label} was used twice"));
        }

        let Some(sqlstate) = attempt.sqlstate else { continue };
        if !has_cause(attempt, &others, start, incidents) {
            return Err(format!("transaction {label} got {sqlstate} without its documented cause"));
        }
        if attempt.is_stored() && !attempt.is_unknown() {
            return Err(format!("transaction {label} got {sqlstate}, but was stored"));
        }
    }
    Ok(())
}

fn has_cause(
    attempt: &Attempt<'_>,
    others: &[&Attempt<'_>],
    start: &Schedule,
    incidents: &Incidents,
) -> bool {
    let Some(response @ Response { result: Err(error), .. }) = attempt.responses.last() else {
        return attempt.session.has_crashed;
    };
    let script = attempt.script;
    let is_commit = attempt.responses.len() == script.request_count();
    let mut rivals = others.to_vec();
    rivals.retain(|it| it.is_stored() && !attempt.ends_before(it));

    match error.sqlstate {
        "23505" if error.is_used_key() => is_key_used(script, others),
        "23505" => !attempt.has_missed_key(),
        "23503" | "23P01" if script.is_locking() => true,
        "40001" if script.is_locking() => {
            let may_be_absent = |key: &_| conflicts::may_be_absent(key, start, others);
            // A shrunk lock table can be full.
            let may_lack_locks =
                may_lose_locks(incidents) || incidents.contains(&Incident::SmallLimits);
            // A deposed leader grants locks on rows that its successor has changed in the previous round.
            let may_be_deposed =
                attempt.session.is_stale && incidents.contains(&Incident::LeaderChange);

            may_be_deposed
                || (may_lack_locks && !rivals.is_empty())
                || (is_commit && conflicts::may_lose_update(attempt, &rivals))
                || rivals.iter().any(|it| conflicts::may_conflict(attempt, it, may_be_absent))
        }
        "40001" => {
            // Beyond a limit of concurrent changes, all legs of a rotation count as changed.
            let is_coarse = incidents.contains(&Incident::SmallLimits)
                && (script.framing != Framing::Single || script.is_serializable());
            let may_conflict = !script.is_protected || is_coarse || may_lose_locks(incidents);
            may_conflict && !rivals.is_empty()
        }
        "40P01" => {
            response.duration() >= DEADLOCK_TIMEOUT
                && others.iter().any(|it| script.holds_locks() || it.script.holds_locks())
        }
        // A quorum is lost only together with connections. A leader change alone leaves no outcome unknown.
        OUTCOME_UNKNOWN => {
            is_commit
                && response.duration() >= OUTCOME_TIMEOUT
                && incidents.contains(&Incident::BrokenConnection)
        }
        // COMMIT reports any other broken constraint as a conflict.
        other if PREDICTABLE.contains(&other) => !is_commit || script.framing != Framing::Explicit,
        other => is_outage(other, response.duration(), incidents),
    }
}

/// Whether the incidents explain an error that any statement can get, after it has run for `duration`.
pub(super) fn is_outage(sqlstate: &str, duration: Duration, incidents: &Incidents) -> bool {
    let has_small_limits = incidents.contains(&Incident::SmallLimits);
    match sqlstate {
        // A shrunk table of row locks fills up like a queue.
        "53200" | "53300" => has_small_limits,
        // A shrunk number of retries can end before the timeout.
        "57P03" => may_lose_locks(incidents) && (duration >= LEADER_TIMEOUT || has_small_limits),
        "58030" => incidents.contains(&Incident::DiskError),
        _ => false,
    }
}

/// Whether a session may have lost a leader, and with it the locks there.
fn may_lose_locks(incidents: &Incidents) -> bool {
    incidents.contains(&Incident::LeaderChange) || incidents.contains(&Incident::BrokenConnection)
}

fn is_key_used(script: &Script, others: &[&Attempt<'_>]) -> bool {
    let key = script.idempotency_key;
    key.is_some() && others.iter().any(|it| it.is_stored() && it.script.idempotency_key == key)
}
