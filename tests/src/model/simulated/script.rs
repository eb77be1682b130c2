//! One client's transaction: its SQL, and which of its results must still hold when it commits.

use super::forms::{Derived, VersionedWrite};
use super::{SessionKind, SessionPlan, TextRows};
use crate::model::client::parse;
use crate::model::generator::AIRPORTS;
use crate::model::schema::{Key, Kind, Table, Value, rotation_name};
use crate::model::sql::{Ids, Request};
use crate::model::statement::{
    Condition, Expression, Filter, Isolation, Label, OnConflict, Reply, Statement, Write,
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
    /// A query of a value that is computed from a leg.
    ReadDerived(Derived, i64),
    /// Overflows the read set with absent legs, so all rotations and flights count as read.
    OverflowReads,
    /// `SET revision = revision + 1` for a leg.
    BumpRevision(i64),
    /// An UPDATE by id that also requires the leg to have a revision.
    AtRevision(Statement, i64),
    AtVersion(VersionedWrite),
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
    /// The session sets none, so it is `strong` on a member.
    Default,
    Session,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    pub(super) label: Label,
    pub(super) steps: Vec<Step>,
    pub(super) framing: Framing,
    pub(super) isolation: Isolation,
    pub(super) consistency: Consistency,
    /// Whether each INSERT, UPDATE and DELETE has a computed `RETURNING` list.
    pub(super) returns_rows: bool,
    pub(super) idempotency_key: Option<u32>,
    /// Whether only shrunk limits or the loss of its locks may cause 40001, even if it is not [locking](Self::is_locking).
    pub(super) is_protected: bool,
}

impl From<Write> for Step {
    fn from(write: Write) -> Self {
        Self::Plain(Statement::Write(write))
    }
}

/// Returns the keys that a filter lists.
fn keys(table: Table, filter: &Filter) -> Vec<Key> {
    let listed = filter.iter().find_map(|condition| match condition {
        Condition::In(column, values) if table.key_columns() == [*column] => Some(values),
        _ => None,
    });
    listed.into_iter().flatten().map(|value| (table, vec![value.clone()])).collect()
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
            Self::ReadDerived(derived, leg) => derived.query(*leg, ids),
            Self::AtRevision(update, revision) => {
                format!("{} AND revision = {revision}", Request::new(update, ids, false).text)
            }
            Self::AtVersion(write) => write.sql(ids),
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
                | Self::AtRevision(..)
                | Self::AtVersion(_)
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

    /// Whether it is a write that cannot overwrite a change unseen, because it is relative or guarded.
    fn is_exempt(&self) -> bool {
        match self {
            Self::Plain(Statement::Write(Write::Update { set, .. })) => {
                set.iter().all(|(_, value)| matches!(value, Expression::Plus(_)))
            }
            Self::AtVersion(write) => write.stream == write.target,
            Self::BumpRevision(_) | Self::AtRevision(..) => true,
            _ => false,
        }
    }

    /// Returns the table and the condition of a SELECT, UPDATE or DELETE.
    pub(super) fn filter(&self) -> Option<(Table, &Filter)> {
        let (Self::Plain(statement)
        | Self::ReadWithRevision(statement)
        | Self::ReadBesideLock(statement)
        | Self::AtRevision(statement, _)) = self
        else {
            return None;
        };
        match statement {
            Statement::Select { table, filter, .. }
            | Statement::Write(
                Write::Update { table, filter, .. } | Write::Delete { table, filter },
            ) => Some((*table, filter)),
            _ => None,
        }
    }

    /// Returns the rows that it reads or writes by key.
    pub(super) fn keys(&self) -> Vec<Key> {
        match self {
            Self::Plain(Statement::Write(Write::Insert { table, rows, .. })) => {
                rows.iter().map(|row| table.key(row)).collect()
            }
            Self::BumpRevision(leg) | Self::ReadDerived(_, leg) => {
                vec![(Table::Legs, vec![Value::from(*leg)])]
            }
            Self::AtVersion(write) => vec![write.target.clone()],
            _ => self.filter().map_or_default(|(table, filter)| keys(table, filter)),
        }
    }

    /// Whether it can change a row. A write that names no keys can change any, and a DELETE cascades to other tables.
    pub(super) fn may_change(&self, key: &Key) -> bool {
        let keys = self.keys();
        let cascades = matches!(
            self,
            Self::Plain(Statement::Write(Write::Delete { table, .. })) if *table != key.0
        );
        self.is_write() && (keys.is_empty() || keys.contains(key) || cascades)
    }
}

/// Returns one row of a result. Each result starts with the columns of its key.
pub(super) fn row_with_key<'r>(reply: &'r Reply, key: &Key) -> Option<&'r Vec<Value>> {
    let Reply::Rows(rows) = reply else { return None };
    rows.iter().find(|row| row.starts_with(&key.1))
}

/// Whether a statement found or wrote a row.
pub(super) fn has_rows(reply: &Reply) -> bool {
    !matches!(reply, Reply::Count(0)) && *reply != Reply::Rows(Vec::new())
}

impl Script {
    pub(super) fn is_serializable(&self) -> bool {
        matches!(self.isolation, Isolation::Serializable)
    }

    pub(super) fn is_read_committed(&self) -> bool {
        matches!(self.isolation, Isolation::ReadCommitted)
    }

    /// Whether it is a transaction that locks the rows that it writes, instead of validating all its reads.
    pub(super) fn is_locking(&self) -> bool {
        self.framing != Framing::Single && self.is_read_committed()
    }

    pub(super) fn may_change(&self, key: &Key) -> bool {
        self.steps.iter().any(|step| step.may_change(key))
    }

    /// Returns the rows that the step `query` has returned without a lock, and that a later write overwrites. A step without
    /// a reply is taken to find its rows.
    pub(super) fn overwritten_after(&self, query: usize, replies: &[Reply]) -> Vec<Key> {
        let step = &self.steps[query];
        if step.is_write() || step.is_lock() {
            return Vec::new();
        }

        let is_effective = |index: &usize| replies.get(*index).is_none_or(has_rows);
        let later = (query + 1..self.steps.len()).filter(is_effective).map(|it| &self.steps[it]);
        let mut keys = step.keys();
        keys.retain(|key| {
            let mut uses = later.clone().filter(|it| it.keys().contains(key));
            // A locking query that returns the columns again renews the read.
            replies.get(query).is_none_or(|reply| row_with_key(reply, key).is_some())
                && !uses.clone().any(Step::is_lock)
                && uses.any(|it| it.is_write() && !it.is_exempt())
        });
        keys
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
        self.is_read_committed()
            && self.consistency == Consistency::Session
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
            (Step::ReadDerived(derived, _), _) => vec![Kind::LegId, derived.column().kind()],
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
        let is_session = self.consistency == Consistency::Session;
        let settings = [
            ("rotabase.note", Some(self.label.to_string())),
            ("default_transaction_isolation", Some(isolation.to_owned())),
            ("rotabase.consistency", is_session.then(|| "session".to_owned())),
            ("rotabase.idempotency_key", self.idempotency_key.map(|it| it.to_string())),
        ];
        let settings =
            settings.into_iter().filter_map(|it| Some((it.0.to_owned(), it.1?))).collect();
        let kind =
            if self.is_pipelined() { SessionKind::Pipeline } else { SessionKind::Transaction };
        SessionPlan { kind, settings, requests }
    }

    /// Whether the manual promises that a step's whole result still holds at the commit.
    pub(super) fn is_validated(&self, index: usize, reply: &Reply, is_stored: bool) -> bool {
        let (step, is_found) = (&self.steps[index], has_rows(reply));
        let holds_rows = step.is_write() || step.is_lock();
        if self.framing == Framing::Single {
            return step.is_write();
        }
        if !is_stored {
            return holds_rows && is_found;
        }

        match (self.isolation, step) {
            (Isolation::ReadCommitted, _) => holds_rows && (is_found || !step.counts_rows()),
            (
                Isolation::RepeatableRead,
                Step::Plain(Statement::Write(Write::Insert {
                    on_conflict: OnConflict::Skip, ..
                })),
            ) => is_found,
            _ => true,
        }
    }
}
