//! One client's transaction: its SQL, and which of its results must still hold when it commits.

use super::{SessionKind, SessionPlan, TextRows};
use crate::model::client::parse;
use crate::model::generator::AIRPORTS;
use crate::model::schema::{Column, Key, Kind, Table, Value, rotation_name};
use crate::model::sql::{Ids, Request};
use crate::model::statement::{
    Condition, Filter, Isolation, Label, OnConflict, Reply, Statement, Write,
};
use crate::random::SplitMix;

/// The length of a [`Step::LongName`]. Five of them fill a log entry.
const LONG_NAME_BYTES: usize = 53_000;

/// The number of absent legs that a transaction tracks individually.
const TRACKED_IDS: usize = 10_000;

/// A statement of the model, or a variant of one.
#[derive(Clone, Debug)]
pub(super) enum Step {
    Plain(Statement),
    /// `SELECT 1 … FOR UPDATE` of an airport, rotation or leg.
    LockWithoutColumns(Key),
    /// A query that is joined with an airport, and locks only that airport.
    ReadBesideLock(Statement),
    /// A query of one leg that also reads its revision, as `SELECT *` does.
    ReadWithRevision(Statement),
    /// Overflows the read set with absent legs, so all rotations and flights count as read.
    OverflowReads,
    /// `SET revision = revision + 1` for a leg.
    BumpRevision(i64),
    /// An upsert of an existing airplane's `rotation_id`.
    UpsertRotation(&'static str, i64),
    /// An upsert of an existing airport, with a subquery for another airport's ground time.
    CopyGroundTime {
        from: usize,
        to: usize,
    },
    /// Renames an existing rotation to a long run of one letter.
    LongName(i64, char),
    /// An INSERT of a rotation whose id the server generates. Consecutive ones share a session and a pipeline.
    PipelinedRotation(i64),
}

/// How a client groups its statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    Single,
    /// One query string, which starts with a `set_config`.
    QueryString,
    /// BEGIN, one request for each statement, and COMMIT.
    Explicit,
}

/// The value of `rotabase.consistency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Consistency {
    Session,
    Strong,
}

/// The value of `rotabase.concurrency`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Concurrency {
    Optimistic,
    Locking,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) label: Label,
    pub(super) steps: Vec<Step>,
    pub(super) framing: Framing,
    pub(super) isolation: Isolation,
    pub(super) consistency: Consistency,
    pub(super) concurrency: Concurrency,
    pub(super) validates_reads: bool,
    /// Whether each INSERT, UPDATE and DELETE has a computed `RETURNING` list.
    pub(super) returns_rows: bool,
    pub(super) idempotency_key: Option<u32>,
    /// Whether only a stale node, shrunk limits or the loss of its locks may cause 40001.
    pub(super) is_protected: bool,
}

impl From<Write> for Step {
    fn from(write: Write) -> Self {
        Self::Plain(Statement::Write(write))
    }
}

/// Returns the keys that a filter lists.
fn keys(table: Table, filter: &Filter) -> Vec<Key> {
    match filter.as_slice() {
        [Condition::In(column, values)] if table.key_columns() == [*column] => {
            values.iter().map(|value| (table, vec![value.clone()])).collect()
        }
        _ => Vec::new(),
    }
}

impl Step {
    fn request(&self, ids: &Ids, bind: bool) -> (String, Vec<Option<String>>) {
        let text = match self {
            Self::Plain(statement) => {
                let Request { text, parameters, .. } = Request::new(statement, ids, bind);
                return (text, parameters);
            }
            Self::LockWithoutColumns((table, key)) => {
                let column = table.key_columns()[0];
                let key = ids.format(column.kind(), &key[0]).unwrap_or_default();
                let (table, column) = (table.name(), column.name());
                format!("SELECT 1 FROM {table} WHERE {column} = '{key}' FOR UPDATE")
            }
            Self::ReadBesideLock(query) => format!(
                "SELECT found.* FROM ({}) found, airports a WHERE a.code = '{}' FOR UPDATE OF a",
                Request::new(query, ids, false).text,
                AIRPORTS[2]
            ),
            Self::ReadWithRevision(query) => {
                format!("{} AND revision > 0", Request::new(query, ids, false).text)
            }
            Self::OverflowReads => format!(
                "SELECT 1 FROM legs WHERE id = ANY (ARRAY(\
                 SELECT lpad(n::text, 32, 'f')::uuid FROM generate_series(0, {TRACKED_IDS}) n))"
            ),
            Self::BumpRevision(leg) => format!(
                "UPDATE legs SET revision = revision + 1 WHERE id = '{}' RETURNING revision",
                ids.legs[leg]
            ),
            Self::UpsertRotation(registration, rotation) => format!(
                "INSERT INTO airplanes (registration, minimum_ground_time, rotation_id) \
                 VALUES ('{registration}', '0', '{}') \
                 ON CONFLICT (registration) DO UPDATE SET rotation_id = excluded.rotation_id",
                ids.rotations[rotation]
            ),
            Self::CopyGroundTime { from, to } => format!(
                "INSERT INTO airports (code, minimum_ground_time) VALUES ('{}', '0') \
                 ON CONFLICT (code) DO UPDATE SET minimum_ground_time = \
                 (SELECT a.minimum_ground_time FROM airports a WHERE a.code = '{}')",
                AIRPORTS[*to], AIRPORTS[*from]
            ),
            Self::LongName(rotation, letter) => format!(
                "UPDATE rotations SET name = repeat('{letter}', {LONG_NAME_BYTES}) WHERE id = '{}'",
                ids.rotations[rotation]
            ),
            Self::PipelinedRotation(rotation) => {
                let text = "INSERT INTO rotations (name) VALUES ($1)".to_owned();
                return (text, vec![Some(rotation_name(*rotation))]);
            }
        };
        (text, Vec::new())
    }

    pub(super) fn is_write(&self) -> bool {
        matches!(
            self,
            Self::Plain(Statement::Write(_) | Statement::Undo(_))
                | Self::BumpRevision(_)
                | Self::UpsertRotation(..)
                | Self::CopyGroundTime { .. }
                | Self::LongName(..)
                | Self::PipelinedRotation(_)
        )
    }

    /// Whether its command tag shows that it has found no row.
    pub(super) fn counts_rows(&self) -> bool {
        use Write::{Advance, Truncate};
        !matches!(
            self,
            Self::Plain(Statement::Undo(_) | Statement::Write(Advance { .. } | Truncate(_)))
        )
    }

    /// Whether it locks the rows that it returns.
    pub(super) fn is_lock(&self) -> bool {
        matches!(
            self,
            Self::Plain(Statement::Select { lock: Some(_), .. }) | Self::LockWithoutColumns(_)
        )
    }

    /// Returns the rows that it reads or writes by key.
    pub(super) fn keys(&self) -> Vec<Key> {
        match self {
            Self::Plain(Statement::Write(Write::Insert { table, rows, .. })) => {
                rows.iter().map(|row| table.key(row)).collect()
            }
            Self::Plain(
                Statement::Select { table, filter, .. }
                | Statement::Write(
                    Write::Update { table, filter, .. } | Write::Delete { table, filter },
                ),
            )
            | Self::ReadWithRevision(Statement::Select { table, filter, .. })
            | Self::ReadBesideLock(Statement::Select { table, filter, .. }) => keys(*table, filter),
            Self::BumpRevision(leg) => vec![(Table::Legs, vec![Value::from(*leg)])],
            _ => Vec::new(),
        }
    }
}

/// Whether a statement found or wrote a row.
pub(super) fn has_rows(reply: &Reply) -> bool {
    !matches!(reply, Reply::Count(0)) && *reply != Reply::Rows(Vec::new())
}

impl Script {
    pub(super) fn is_serializable(&self) -> bool {
        matches!(self.isolation, Isolation::Serializable)
    }

    /// Whether it is a transaction to which `rotabase.concurrency = locking` applies.
    pub(super) fn is_locking(&self) -> bool {
        self.concurrency == Concurrency::Locking
            && self.framing != Framing::Single
            && matches!(self.isolation, Isolation::ReadCommitted)
    }

    pub(super) fn is_pipelined(&self) -> bool {
        matches!(self.steps[..], [Step::PipelinedRotation(_)])
    }

    pub(super) fn request_count(&self) -> usize {
        if self.framing == Framing::Explicit { self.steps.len() + 2 } else { 1 }
    }

    /// Whether it can hold a row lock while it waits for another.
    pub(super) fn holds_locks(&self) -> bool {
        // A query string locks the rows that it writes, in the order of its statements.
        (self.framing == Framing::QueryString && self.steps.len() > 1)
            || self.is_locking()
            || self.steps.iter().any(|it| it.is_lock() || matches!(it, Step::ReadBesideLock(_)))
    }

    /// Whether the manual lets a step return the node's own rows without contacting a leader.
    pub(super) fn reads_locally(&self, index: usize) -> bool {
        let step = &self.steps[index];
        matches!(self.isolation, Isolation::ReadCommitted)
            && self.consistency == Consistency::Session
            && self.concurrency == Concurrency::Optimistic
            && !step.is_write()
            && !step.is_lock()
    }

    /// Returns the write and the table of a step that has a `RETURNING` list.
    pub(super) fn returning<'s>(&self, step: &'s Step) -> Option<(&'s Write, Table)> {
        let Step::Plain(Statement::Write(write)) = step else { return None };
        match write {
            Write::Insert { table, .. }
            | Write::Update { table, .. }
            | Write::Delete { table, .. } => self.returns_rows.then_some((write, *table)),
            _ => None,
        }
    }

    fn request(&self, step: &Step, ids: &Ids, bind: bool) -> (String, Vec<Option<String>>) {
        let (text, parameters) = step.request(ids, bind);
        let Some((_, table)) = self.returning(step) else { return (text, parameters) };

        let list: Vec<_> =
            table.columns().iter().map(|it| format!("{}::text", it.name())).collect();
        (format!("{text} RETURNING {}", list.join(", ")), parameters)
    }

    /// Converts a step's command tag and rows into the model's representation.
    pub(super) fn reply(&self, step: &Step, (tag, rows): &(String, TextRows), ids: &Ids) -> Reply {
        let kinds_of = |table: Table| table.columns().iter().map(|it| it.kind()).collect();
        let kinds: Vec<Kind> = match (step, self.returning(step)) {
            (_, Some((_, table))) => kinds_of(table),
            (
                Step::Plain(Statement::Select { table, .. })
                | Step::ReadWithRevision(Statement::Select { table, .. })
                | Step::ReadBesideLock(Statement::Select { table, .. }),
                _,
            ) => kinds_of(*table),
            (Step::Plain(Statement::CountChanges(_)) | Step::BumpRevision(_), _) => {
                vec![Kind::Integer]
            }
            _ => {
                let count = tag.rsplit(' ').next().and_then(|count| count.parse().ok());
                return Reply::Count(count.unwrap_or(0));
            }
        };
        Reply::Rows(parse(rows, &kinds, ids))
    }

    /// Whether the server recomputes its statement, or locks its rows, instead of reporting a conflict.
    pub(super) fn waits_for_writers(&self) -> bool {
        // A leg that moves or is retimed can also conflict with its new neighbours.
        let sets_column = |step: &Step| {
            let Step::Plain(Statement::Write(Write::Update { set, .. })) = step else {
                return false;
            };
            set.len() == 1 && set[0].0 != Column::RotationId
        };
        match (self.framing, self.isolation, self.steps.as_slice()) {
            (Framing::Single, ..) => !self.is_serializable(),
            (Framing::QueryString, Isolation::ReadCommitted, [step]) => sets_column(step),
            _ => false,
        }
    }

    pub(super) fn plan(&self, ids: &Ids, random: &SplitMix) -> SessionPlan {
        let bind = self.framing != Framing::QueryString && random.chance(300);
        let mut requests: Vec<_> =
            self.steps.iter().map(|it| self.request(it, ids, bind)).collect();
        match self.framing {
            Framing::Single => {}
            Framing::QueryString => {
                let texts: Vec<_> = requests.into_iter().map(|it| it.0).collect();
                let first = "SELECT set_config('application_name', 'planner', true)";
                requests = vec![(format!("{first}; {}", texts.join("; ")), Vec::new())];
            }
            Framing::Explicit => {
                requests.insert(0, ("BEGIN".to_owned(), Vec::new()));
                requests.push(("COMMIT".to_owned(), Vec::new()));
            }
        }

        let isolation = match self.isolation {
            Isolation::ReadCommitted => "read committed",
            Isolation::RepeatableRead => "repeatable read",
            Isolation::Serializable => "serializable",
        };
        let consistency =
            if self.consistency == Consistency::Strong { "strong" } else { "session" };
        let concurrency =
            if self.concurrency == Concurrency::Locking { "locking" } else { "optimistic" };
        let settings = [
            ("rotabase.note", self.label.to_string()),
            ("default_transaction_isolation", isolation.to_owned()),
            ("rotabase.validate_reads", if self.validates_reads { "on" } else { "off" }.to_owned()),
            ("rotabase.consistency", consistency.to_owned()),
            ("rotabase.concurrency", concurrency.to_owned()),
        ];
        let key = self.idempotency_key.map(|it| ("rotabase.idempotency_key", it.to_string()));
        let settings = settings.into_iter().chain(key).map(|it| (it.0.to_owned(), it.1)).collect();
        let kind =
            if self.is_pipelined() { SessionKind::Pipeline } else { SessionKind::Transaction };
        SessionPlan { kind, settings, requests }
    }

    /// Whether the manual promises that a step's result still holds at the commit. `replies` has one for each step.
    pub(super) fn is_validated(&self, index: usize, replies: &[Reply], is_stored: bool) -> bool {
        let (step, is_found) = (&self.steps[index], has_rows(&replies[index]));
        let effective = || self.steps.iter().zip(replies).map(|it| has_rows(it.1).then_some(it.0));
        let later = || effective().skip(index + 1).flatten();
        if self.framing == Framing::Single {
            return step.is_write();
        }
        if !is_stored {
            // A transaction that only locks does not notice that a leader change has released an earlier lock.
            let writes = effective().flatten().any(Step::is_write);
            let is_held = step.is_lock() && (writes || !later().any(Step::is_lock));
            return is_found && (step.is_write() || is_held);
        }
        if self.is_serializable() {
            return true;
        }
        if self.is_locking() {
            return (step.is_write() || step.is_lock()) && (is_found || !step.counts_rows());
        }

        let is_read_committed = matches!(self.isolation, Isolation::ReadCommitted);
        let keys = step.keys();
        let covers = |other: &Step| keys.iter().all(|key| other.keys().contains(key));
        match step {
            Step::Plain(Statement::Write(Write::Insert { on_conflict, .. })) => {
                is_found || *on_conflict != OnConflict::Skip
            }
            _ if step.is_write() => true,
            _ if step.is_lock() => is_found || (self.validates_reads && !is_read_committed),
            // A later lock that returns the columns again renews the read.
            _ if is_read_committed && later().any(|it| it.is_lock() && covers(it)) => false,
            _ => {
                self.validates_reads || (is_found && later().any(|it| it.is_write() && covers(it)))
            }
        }
    }
}
