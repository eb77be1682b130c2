//! Converts write failures and domain refusals into client errors with SQLSTATE, message, detail and hint.
//! `docs/reference/errors.md` documents them.

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::EVENT_BYTES_MAX;
use rotabase_engine::index::DAMAGE_HINT;
use rotabase_engine::schedule::{
    AggregateId, ChildKey, Leg, Refusal, Registration, RotationId, Schedule,
};
pub(crate) use rotabase_merge::describe;
use rotabase_queries::error::{SqlError, SqlState, error};
use rotabase_queries::exec::{AggregateKind, Settings};
use rotabase_queries::tables::Target;
pub(crate) use rotabase_queries::types::wording::{date, utc};
use rotabase_queries::types::{Datum, PgType};
use rotabase_raft::node::STATEMENT_BYTES_MAX;
use rotabase_raft::trust::Exclusion;
use rotabase_raft::{KeyError, NodeError, WriteError};

/// The constraint name in the error for a used idempotency key.
const IDEMPOTENCY_CONSTRAINT: &str = "changes_idempotency_key";

/// The constraint name in the error for an idempotency key whose transaction changed no rows.
const KEY_WITHOUT_CHANGE_CONSTRAINT: &str = "idempotency_key_without_change";

/// Returns the client error for a write that failed or whose outcome is unknown.
pub(crate) fn write_error(error: WriteError<Schedule>) -> SqlError {
    match error {
        WriteError::Refused { refusal, .. } => refused(&refusal),
        WriteError::VersionMismatch { .. } | WriteError::Conflict => conflict(),
        WriteError::NotLeader { shard, leader } => {
            error!(CANNOT_CONNECT_NOW, "shard {shard} is led by another node")
                .with_detail("Nothing was stored.")
                .with_hint(format!("The leader is node {}.", leader.id))
        }
        WriteError::Unavailable { shard } => {
            error!(CANNOT_CONNECT_NOW, "shard {shard} currently has no leader")
                .with_detail("Nothing was stored.")
                .with_hint(
                    "Retry. If the error persists, check with \"rotabase cluster status\" that \
                     most voters are reachable.",
                )
        }
        WriteError::Removed => error!(CANNOT_CONNECT_NOW, "this node was removed from the cluster")
            .with_detail(
                "Nothing was stored. The node's data has not been updated since its removal.",
            )
            .with_hint("Connect to a current member of the cluster."),
        WriteError::OutcomeUnknown => SqlError::new(
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
            "the outcome of the statement is unknown: it was submitted to the log, \
             but no leader confirmed it",
        )
        .with_hint(
            "Check whether the change was stored before you retry. \
             A retry with the same rotabase.idempotency_key is safe.",
        ),
        WriteError::Deadline => {
            error!(CANNOT_CONNECT_NOW, "write timed out before it was submitted to the log")
                .with_detail("Nothing was stored.")
                .with_hint(
                    "Retry. If the error persists, look for a long write, a transaction that \
                     holds these rows, or a stalled disk.",
                )
        }
        WriteError::Overloaded => error!(TOO_MANY_CONNECTIONS, "too many commands are waiting")
            .with_detail("Nothing was stored."),
        WriteError::DiskFull => disk_full(),
        WriteError::TooLarge => {
            error!(PROGRAM_LIMIT_EXCEEDED, "the statement writes too much data")
                .with_detail(format!(
                    "A transaction's writes, together with all of the rotations, \
                     flights and airplanes that it changes, may use at most {} MiB of memory. \
                     One event, such as the filing of one flight, may have at most {} MiB.",
                    STATEMENT_BYTES_MAX >> 20,
                    EVENT_BYTES_MAX >> 20
                ))
                .with_hint(
                    "Split it into several transactions, each of which changes fewer rotations \
                     or flights.",
                )
        }
        WriteError::Store(error @ StoreError::Corrupted(_)) => {
            SqlError::from(error).with_detail("Nothing was stored.").with_hint(format!(
                "If a file is corrupt, retry: the node repairs it, or logs that it cannot. \
                 {DAMAGE_HINT}"
            ))
        }
        WriteError::Store(error) => error.into(),
        WriteError::Key(error) => key_error(error),
    }
}

fn key_error(error: KeyError) -> SqlError {
    match error {
        // The earlier transaction may have changed roles or views, so the error mentions only its rows.
        KeyError::Used { change, timestamp, is_key_only: true } => {
            let time = text_of(&Datum::TimestampTz(timestamp.microseconds()), PgType::TimestampTz);
            let message = "nothing was stored, because a transaction that changed no rows has used this idempotency key";
            let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_detail(format!("Change {change} used this idempotency key at {time}."))
                .with_hint("To attempt the change again, use a new key.");
            with_names(error, "changes", KEY_WITHOUT_CHANGE_CONSTRAINT)
        }
        KeyError::Used { change, timestamp, is_key_only: false } => {
            let time = text_of(&Datum::TimestampTz(timestamp.microseconds()), PgType::TimestampTz);
            let message = format!(
                "duplicate key value violates unique constraint \"{IDEMPOTENCY_CONSTRAINT}\""
            );
            let error = SqlError::new(SqlState::UNIQUE_VIOLATION, message)
                .with_detail(format!("Change {change} used this idempotency key at {time}."))
                .with_hint(
                    "If this was a retry, the change is already stored. \
                     Use a new key for each new change.",
                );
            with_names(error, "changes", IDEMPOTENCY_CONSTRAINT)
        }
        KeyError::NoFullNode => SqlError::new(SqlState::CANNOT_CONNECT_NOW, error.to_string())
            .with_detail("Nothing was stored.")
            .with_hint(
                "Retry. If the error persists, check that a full node is running and is \
                 not lagging.",
            ),
    }
}

/// Returns whether a transaction failed because an earlier one has used its idempotency key, with or without a change.
pub(crate) fn is_used_key(error: &SqlError) -> bool {
    matches!(
        error.constraint.as_deref(),
        Some(IDEMPOTENCY_CONSTRAINT | KEY_WITHOUT_CHANGE_CONSTRAINT)
    )
}

/// Returns the error for a node whose clock is `seconds` ahead of its peers', or behind if negative.
pub(crate) fn wrong_clock(seconds: i64) -> SqlError {
    let by = seconds.unsigned_abs();
    let side = if seconds > 0 { "ahead of" } else { "behind" };
    let message = format!("this node's clock is {by} seconds {side} the clocks of the other nodes");
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, message)
        .with_detail(
            "The node cannot reliably determine which changes precede a recent point in time.",
        )
        .with_hint("Synchronize the clock, or connect to another node.")
}

/// Returns the error for a write that is rejected because only the disk reserve is free.
pub(crate) fn disk_full() -> SqlError {
    error!(DISK_FULL, "the disk is full: writes are refused")
        .with_detail("Nothing was stored. The remaining disk space is reserved (disk_reserve).")
        .with_hint(
            "Free some disk space. Writes then resume automatically, and reads are not affected.",
        )
}

/// Returns the error of a member that takes no part in its cluster.
pub(crate) fn excluded(exclusion: &Exclusion) -> SqlError {
    let message = match exclusion {
        Exclusion::RolledBack(_) => {
            "node cannot accept statements: its data directory was rolled back"
        }
        Exclusion::Outdated(_) => {
            "node cannot accept statements: a copy of its data directory has taken its place"
        }
        Exclusion::Diverged(_) => "node is out of service: its log differs from another member's",
        Exclusion::Displaced(_) => "node is out of service: a clone has taken its place",
        Exclusion::HungDisk => "node is out of service: its disk hangs",
    };
    SqlError::new(SqlState::CANNOT_CONNECT_NOW, message)
        .with_detail(sentence(&exclusion.to_string()))
        .with_hint(exclusion.remedy())
}

/// Returns the error for a statement that has waited too long for the writes in flight.
pub(crate) fn slow_writes() -> SqlError {
    error!(CANNOT_CONNECT_NOW, "timed out waiting for earlier writes to commit")
        .with_detail("The statement's result depends on their outcome.")
        .with_hint("Retry. If the error persists, check for large writes or a slow disk.")
}

/// Returns the serialization failure (40001) for a conflict with a concurrent update.
pub(crate) fn conflict() -> SqlError {
    error!(SERIALIZATION_FAILURE, "could not serialize access due to concurrent update")
        .with_hint("Retry the statement.")
}

fn refused_as_conflict(refusal: &Refusal, target: Target) -> SqlError {
    about_table(conflict().with_detail(sentence(&refusal.to_string())), target.table())
}

/// Names the table whose rows the DETAIL of a conflict shows. Roles that cannot read it get no such DETAIL.
pub(crate) fn about_table(mut error: SqlError, table: &str) -> SqlError {
    error.table = Some(table.to_owned());
    error
}

/// Returns the client error for a command that a domain rule rejected.
pub(crate) fn refused(refusal: &Refusal) -> SqlError {
    match refusal {
        Refusal::AlreadyExists(id) => unique(id),
        Refusal::Missing(id) => missing(id),
        Refusal::LegsOverlap { added, existing } => overlap(added, existing),
        Refusal::LegExists(id) => with_names(
            error!(UNIQUE_VIOLATION, "leg {id} already exists")
                .with_detail(format!("Key (id)=({id}) already exists.")),
            "legs",
            "legs_pkey",
        ),
        Refusal::LegMissing(_)
        | Refusal::LegChanged(_)
        | Refusal::RotationHasLegs(_)
        | Refusal::FilingChanged(_) => refused_as_conflict(refusal, Target::Legs),
        Refusal::ChildMissing(_, key) => refused_as_conflict(refusal, Target::of_child(*key)),
        Refusal::DesignatorChanged(_) => {
            SqlError::unsupported("a reschedule command cannot move an open leg to another flight")
                .with_hint("Change the carrier, flight number or suffix with UPDATE legs.")
        }
        Refusal::SeveralRotations(id) => SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            format!("{} {id} flies several rotations", noun(id)),
        )
        .with_detail(
            "Column \"rotation_id\" shows only one of them, so assigning it would be ambiguous.",
        )
        .with_hint("Change the airplane's assignments in airplane_rotations instead."),
        Refusal::ChildExists(owner, key) => {
            let target = Target::of_child(*key);
            let table = target.table();
            let columns = target.columns()[..2].join(", ");
            let value = child_key(owner, *key);

            let error = SqlError::new(SqlState::UNIQUE_VIOLATION, refusal.to_string())
                .with_detail(format!("Key ({columns})=({value}) already exists."));
            with_names(error, table, &format!("{table}_pkey"))
        }
        Refusal::WrongAggregate(_) => SqlError::internal(refusal.to_string()),
    }
}

/// Like [`refused`], but reports a missing rotation, airplane or airport as a foreign key violation of `table`.
pub(crate) fn refused_row(refusal: &Refusal, table: &str) -> SqlError {
    let Refusal::Missing(id) = refusal else { return refused(refusal) };
    let references = Target::of_table(table).map_or(&[][..], |it| it.definition().references);
    let Some((_, column)) = references.iter().find(|it| it.0 == AggregateKind::of(id)) else {
        return refused(refusal);
    };
    let (referred, _) = key_of(id);
    let constraint = format!("{table}_{column}_fkey");
    let message = format!(
        "insert or update on table \"{table}\" violates foreign key constraint \"{constraint}\""
    );
    let mut error = SqlError::new(SqlState::FOREIGN_KEY_VIOLATION, message)
        .with_detail(format!("Key ({column})=({id}) is not present in table \"{referred}\"."));
    if matches!(id, AggregateId::Airplane(_)) {
        error =
            error.with_hint("Correct the registration, or first add the airplane to the fleet.");
    }
    with_names(error, table, &constraint)
}

/// Returns the unique violation for assigning a rotation to an airplane that already has it.
pub(crate) fn rotation_already_assigned(
    registration: Registration,
    rotation: RotationId,
) -> SqlError {
    let message = format!("airplane {registration} already flies rotation {rotation}");
    let detail =
        format!("Key (registration, rotation_id)=({registration}, {rotation}) already exists.");
    let error = SqlError::new(SqlState::UNIQUE_VIOLATION, message).with_detail(detail);
    with_names(error, "airplane_rotations", "airplane_rotations_pkey")
}

/// Returns the error for a rotation name that matches several rotations.
pub(crate) fn ambiguous_rotation_name(name: &str) -> SqlError {
    error!(CARDINALITY_VIOLATION, "rotation name \"{name}\" is shared by several rotations")
        .with_hint("Specify the rotation by its id.")
}

/// Returns the exclusion violation for two overlapping legs of a rotation, with both legs in its detail.
fn overlap(added: &Leg, existing: &Leg) -> SqlError {
    let (label, other) = (added.label(), existing.label());
    let (message, hint) = if label == other {
        (
            format!("leg {label} overlaps a duplicate of itself in its rotation"),
            "To change a stored leg, use UPDATE, or COPY with ON_CONFLICT update. Otherwise remove the duplicate.",
        )
    } else {
        (
            format!("leg {label} overlaps leg {other} in its rotation"),
            "Reschedule one of the legs, or remove the other leg from the rotation first. \
             One UPDATE can move several legs together.",
        )
    };
    let detail = format!("Leg {} and leg {} overlap in time.", describe(added), describe(existing));
    let error =
        SqlError::new(SqlState::EXCLUSION_VIOLATION, message).with_detail(detail).with_hint(hint);
    with_names(error, "legs", "legs_rotation_id_block_time_excl")
}

pub(crate) fn text_of(datum: &Datum, ty: PgType) -> String {
    rotabase_queries::types::text::to_string(datum, ty, &Settings::default())
}

/// Formats the key of a maintenance period or a ground time rule.
pub(crate) fn child_key(owner: &AggregateId, key: ChildKey) -> String {
    match key {
        ChildKey::Period(id) => format!("{owner}, {id}"),
        ChildKey::Rule(aircraft_type) => format!("{owner}, {aircraft_type}"),
    }
}

/// Returns the table and the key column of an aggregate.
pub(crate) fn key_of(id: &AggregateId) -> (&'static str, &'static str) {
    match id {
        AggregateId::Airport(_) => ("airports", "code"),
        AggregateId::Airplane(_) => ("airplanes", "registration"),
        AggregateId::Rotation(_) => ("rotations", "id"),
        AggregateId::Flight(_) => ("legs", "flight"),
        AggregateId::IdempotencyKey(_) => ("changes", "idempotency_key"),
        AggregateId::Scenario(_) => ("scenarios", "name"),
    }
}

fn unique(id: &AggregateId) -> SqlError {
    let (table, column) = key_of(id);
    let error = error!(UNIQUE_VIOLATION, "{} {id} already exists", noun(id))
        .with_detail(format!("Key ({column})=({id}) already exists."));
    with_names(error, table, &format!("{table}_pkey"))
}

fn missing(id: &AggregateId) -> SqlError {
    let (table, column) = key_of(id);
    let error = error!(FOREIGN_KEY_VIOLATION, "{} {id} does not exist", noun(id))
        .with_detail(format!("Key ({column})=({id}) is not present in table \"{table}\"."));
    with_names(error, table, &format!("{table}_{column}_fkey"))
}

/// The type of an aggregate as a common noun.
fn noun(id: &AggregateId) -> &'static str {
    match id {
        AggregateId::Airport(_) => "airport",
        AggregateId::Airplane(_) => "airplane",
        AggregateId::Rotation(_) => "rotation",
        AggregateId::Flight(_) => "flight",
        AggregateId::IdempotencyKey(_) => "idempotency key",
        AggregateId::Scenario(_) => "scenario",
    }
}

pub(crate) fn with_names(mut error: SqlError, table: &str, constraint: &str) -> SqlError {
    error.table = Some(table.to_owned());
    error.constraint = Some(constraint.to_owned());
    error
}

/// Capitalises a message and appends a full stop.
pub(crate) fn sentence(message: &str) -> String {
    let mut characters = message.chars();
    let first = characters.next().map_or_default(|first| first.to_uppercase().to_string());
    first + characters.as_str() + "."
}

/// Returns the error (57P03) of a node that cannot prove that its roles and views are current.
pub(crate) fn unconfirmed_catalog(reason: impl Into<String>) -> SqlError {
    error!(CANNOT_CONNECT_NOW, "node cannot confirm that its roles and views are current")
        .with_detail(reason)
        .with_hint(
            "Retry, or use another node. Reads with rotabase.consistency = session or eventual \
             use this node's last known roles and views.",
        )
}

/// Converts an error of opening or converting a node.
pub(crate) fn node_error(error: NodeError) -> SqlError {
    match error {
        NodeError::Store(error) => error.into(),
        error => error!(IO_ERROR, "{error}"),
    }
}

/// Returns a serialisation failure that only a retry of the whole transaction can resolve.
pub(crate) fn transaction_conflict(detail: String) -> SqlError {
    conflict().with_detail(detail).with_hint("The transaction might succeed if retried.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oversized_write_error_explains_the_limit_and_remedy() {
        let error = write_error(WriteError::TooLarge);
        assert_eq!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED);
        let detail = error.detail.as_deref().unwrap_or_default();
        assert!(detail.contains("all of the rotations") && detail.contains("1024 MiB"), "{detail}");
        let hint = error.hint.as_deref().unwrap_or_default();
        assert!(hint.contains("fewer rotations"), "{hint}");
    }
}
