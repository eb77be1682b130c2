//! Statements and their results, independent of SQL text.

use std::collections::BTreeSet;

use super::schema::{Column, Key, Row, Table, Value};

/// The value of `rotabase.note` that identifies a change.
pub(super) type Label = u32;

#[derive(Clone, Debug)]
pub(super) enum Statement {
    Write(Write),
    Select {
        table: Table,
        filter: Filter,
        lock: Option<Lock>,
    },
    /// `CALL undo` of one or more changes.
    Undo(Vec<Label>),
    /// Sets `rotabase.correlation_id` for the rest of the transaction.
    Correlate(u32),
    /// Counts the rows of `changes` with a correlation id.
    CountChanges(u32),
    Begin(Isolation),
    Commit,
    Rollback,
    Savepoint(u64),
    RollbackTo(u64),
    Release(u64),
}

/// A statement whose effect depends only on the rows of the tables.
#[derive(Clone, Debug)]
pub(super) enum Write {
    /// `INSERT`, or `COPY table FROM` if `copy` is set.
    Insert {
        table: Table,
        rows: Vec<Row>,
        on_conflict: OnConflict,
        copy: bool,
    },
    Update {
        table: Table,
        filter: Filter,
        set: Vec<(Column, Expression)>,
    },
    Delete {
        table: Table,
        filter: Filter,
    },
    /// `TRUNCATE … CASCADE`.
    Truncate(Table),
    /// `INSERT INTO airplanes` with a `rotation_id`.
    InsertAirplane {
        row: Row,
        rotation: Value,
    },
    /// `UPDATE airplanes SET rotation_id`.
    SetAirplaneRotation {
        registration: Value,
        rotation: Value,
    },
    /// `COPY leg_rotations`: rotation ids, each with the designator of a leg.
    CopyLegRotations(Vec<(i64, Vec<Value>)>),
    /// `COPY airplane_rotations` with the columns `registration` and `rotation`.
    CopyAssignments(Vec<Row>),
    /// `CALL delay_leg` with a negative interval, which moves only this leg.
    Advance {
        leg: Value,
        minutes: i64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnConflict {
    Fail,
    Skip,
    Update,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Lock {
    Update,
    Share,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Isolation {
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// A conjunction of conditions.
pub(super) type Filter = Vec<Condition>;

#[derive(Clone, Debug)]
pub(super) enum Condition {
    /// The column equals one of these values, none of which is null.
    In(Column, Vec<Value>),
    IsNull(Column),
    AtLeast(Column, i64),
}

impl Condition {
    pub(super) fn matches(&self, row: &Row) -> bool {
        match self {
            Self::In(column, values) => values.contains(&row[column]),
            Self::IsNull(column) => row[column] == Value::Null,
            Self::AtLeast(column, least) => row[column].number().is_some_and(|it| it >= *least),
        }
    }
}

/// Returns the filter that selects one row by its primary key.
pub(super) fn by_key((table, values): &Key) -> Filter {
    let pairs = table.key_columns().iter().zip(values);
    pairs.map(|(column, value)| Condition::In(*column, vec![value.clone()])).collect()
}

/// The new value of a column in an UPDATE.
#[derive(Clone, Debug)]
pub(super) enum Expression {
    Constant(Value),
    /// The old value plus a number of minutes.
    Plus(i64),
    /// The second value if the old value is the first, and otherwise the first.
    Swap(Value, Value),
}

impl Expression {
    pub(super) fn evaluate(&self, old: &Value) -> Value {
        match self {
            Self::Constant(value) => value.clone(),
            Self::Plus(minutes) => old.number().map_or(Value::Null, |it| (it + minutes).into()),
            Self::Swap(first, second) => if old == first { second } else { first }.clone(),
        }
    }
}

/// The result of a successful statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reply {
    /// The row count of the command tag; 0 for a tag without one.
    Count(usize),
    /// The rows of a query, sorted.
    Rows(Vec<Vec<Value>>),
}

/// The SQLSTATEs of all rules that a statement breaks. The server may report any one of them.
pub(super) type Errors = BTreeSet<&'static str>;

/// The result that the model expects.
pub(super) type Prediction = Result<Reply, Errors>;

/// An error that the server returned.
#[derive(Clone, Debug)]
pub(super) struct ServerError {
    pub(super) sqlstate: String,
    pub(super) message: String,
}

/// The result that the server returned.
pub(super) type Outcome = Result<Reply, ServerError>;

pub(super) fn agree(prediction: &Prediction, outcome: &Outcome) -> bool {
    match (prediction, outcome) {
        (Ok(expected), Ok(actual)) => expected == actual,
        (Err(expected), Err(actual)) => expected.contains(actual.sqlstate.as_str()),
        _ => false,
    }
}

/// Formats an outcome for the script of a failed test.
pub(super) fn describe(outcome: &Outcome) -> String {
    match outcome {
        Ok(reply) => format!("{reply:?}"),
        Err(error) => format!("{} {}", error.sqlstate, error.message),
    }
}
