//! Bound statements: the binder's output, with all names resolved, which a session executes.
//!
//! A [`Bound`] is immutable. It depends on the catalog and on the settings `search_path`, `TimeZone`, `DateStyle` and
//! `IntervalStyle`, so a plan cache must discard it when any of these changes.

use std::sync::Arc;

use rotabase_executor::plan::references::columns;
use rotabase_executor::plan::{Expr, OutputColumn, Plan};
use rotabase_executor::relation::Relation;
use rotabase_executor::subscription::Selection;
use rotabase_values::PgType;
use rotabase_values::error::SqlError;

use super::bind::query::row_locking::RowLocking;
use super::copy_options::CopyOptions;
use super::statement::{ParsedStatement, SubscribeNode};
use super::temporary::TemporaryStatement;
use super::utility::Utility;
use crate::bind::write::conditions::Overwrite;
use crate::catalog::View;

/// A bound statement.
#[derive(Clone, Debug)]
pub enum Bound {
    /// An empty statement: only whitespace and comments.
    Empty,
    /// `SELECT`, `VALUES`, `TABLE`, `WITH .. SELECT`.
    Query(BoundQuery),
    /// `INSERT`.
    Insert(Insert),
    /// `UPDATE`.
    Update(Update),
    /// `DELETE`.
    Delete(Delete),
    /// A statement whose `WITH` clause contains data-modifying statements.
    With(WritingWith),
    /// `COPY .. FROM STDIN`.
    CopyFrom(CopyFrom),
    /// `COPY .. TO STDOUT`.
    CopyTo(CopyTo),
    /// `SUBSCRIBE TO ..`.
    Subscribe(Subscribe),
    /// `EXPLAIN`.
    Explain(Explain),
    /// `DECLARE .. CURSOR FOR`.
    DeclareCursor(DeclareCursor),
    /// `PREPARE name AS`.
    Prepare(Prepare),
    /// `EXECUTE name (..)`.
    Execute(Execute),
    /// `CREATE VIEW`.
    CreateView(CreateView),
    /// A statement that defines or loads a temporary relation.
    Temporary(TemporaryStatement),
    /// `TRUNCATE`.
    Truncate(Truncate),
    /// `CALL procedure(..)`.
    Call(CallProcedure),
    /// A statement whose objects the binder has looked up: `DROP VIEW`, a view's rename or comment, or a `CREATE` or
    /// `DROP` that `IF [NOT] EXISTS` makes a no-op.
    Skipped(Skipped),
    /// A statement that needs no binding.
    Utility(Utility),
}

/// A query and the types of its parameters.
#[derive(Clone, Debug)]
pub struct BoundQuery {
    /// The plan before optimisation.
    pub plan: Plan,
    /// The types of the parameters `$1`, `$2` and so on.
    pub parameters: Vec<PgType>,
    /// The keywords of a locking clause in the query or one of its subqueries: `FOR UPDATE` or `FOR SHARE`.
    pub locks: Option<&'static str>,
    /// How to identify and lock the result rows, if the whole statement is one query that locks rows. Other locking
    /// queries, such as subqueries, are marked in the plan instead (see [`Bound::next_locking_query`]).
    pub locking: Option<Arc<RowLocking>>,
}

/// `RETURNING`.
#[derive(Clone, Debug)]
pub struct Returning {
    /// One expression per output column. The input row has the table's columns with their values after the write. For
    /// UPDATE and DELETE, the columns of `FROM` or `USING` follow, at the same positions as in the source plan.
    pub expressions: Vec<Expr>,
    /// The values that UPDATE or `DO UPDATE` assigns to the columns which the expressions refer to.
    pub assigned: Vec<Expr>,
    /// The output columns.
    pub columns: Arc<[OutputColumn]>,
    /// The CTEs that the expressions can refer to, by number.
    pub ctes: Vec<(usize, Arc<Plan>)>,
}

impl Returning {
    /// Returns whether an expression refers to a column of the written row.
    pub fn reads_column(&self, column: usize) -> bool {
        self.expressions.iter().any(|it| columns(it).contains(&column))
    }

    /// Returns the input columns whose values reach the result, directly or through an assignment.
    pub fn source_columns(&self) -> impl Iterator<Item = usize> {
        self.expressions.iter().chain(&self.assigned).flat_map(columns)
    }
}

/// A statement whose `WITH` clause contains data-modifying statements. All parts read the same snapshot and commit
/// atomically.
#[derive(Clone, Debug)]
pub struct WritingWith {
    /// The data-modifying statements, in order.
    pub writes: Vec<WritingCte>,
    /// The main statement: a query, INSERT, UPDATE or DELETE.
    pub body: Box<Bound>,
    /// The parameter types of the whole statement. The parts have empty parameter lists.
    pub parameters: Vec<PgType>,
}

/// A data-modifying statement in a `WITH` clause.
#[derive(Clone, Debug)]
pub struct WritingCte {
    /// The CTE number under which later parts of the statement read its `RETURNING` rows.
    pub number: usize,
    /// An INSERT, UPDATE or DELETE.
    pub statement: Bound,
}

/// `INSERT`.
#[derive(Clone, Debug)]
pub struct Insert {
    /// The table.
    pub table: Arc<dyn Relation>,
    /// The target columns, in the order of the source's columns. All other columns get their defaults.
    pub columns: Vec<usize>,
    /// The rows to insert, already coerced to the column types.
    pub source: Plan,
    /// The `DEFAULT` keywords of a `VALUES` source, in columns for which other rows give a value. Each is a 0-based row
    /// number and the column's position in the table.
    pub defaulted: Vec<(usize, usize)>,
    /// `ON CONFLICT`.
    pub on_conflict: Option<OnConflict>,
    /// `RETURNING`.
    pub returning: Option<Returning>,
    /// The types of the parameters.
    pub parameters: Vec<PgType>,
}

/// `ON CONFLICT`.
#[derive(Clone, Debug)]
pub struct OnConflict {
    /// The arbiter index, as a position in the schema's indexes. `None` matches a conflict on any index.
    pub index: Option<usize>,
    /// The action for a row whose key already exists.
    pub action: ConflictAction,
}

/// The action for an inserted row whose key already exists.
#[derive(Clone, Debug)]
pub enum ConflictAction {
    /// `DO NOTHING`: skips the row.
    Nothing,
    /// `DO UPDATE`: updates the existing row.
    Update {
        /// The assigned columns and their new values. The input row is the existing row followed by the proposed row
        /// (`excluded`).
        assignments: Vec<(usize, Expr)>,
        /// The assigned columns that are set to `DEFAULT`.
        defaulted: Vec<usize>,
        /// The `WHERE` condition, over the same input row. Rows that do not satisfy it are skipped.
        condition: Option<Expr>,
        /// Whether it can cause a lost update.
        overwrite: Overwrite,
    },
}

/// `UPDATE`.
#[derive(Clone, Debug)]
pub struct Update {
    /// The table.
    pub table: Arc<dyn Relation>,
    /// The assigned columns, without duplicates.
    pub columns: Vec<usize>,
    /// The assigned columns that are set to `DEFAULT`.
    pub defaulted: Vec<usize>,
    /// The rows to update. Each has the table's current columns, then the columns of `FROM`, then one new value for
    /// each of `columns`, coerced to that column's type. Only a temporary row can repeat.
    pub source: Plan,
    /// The version that the row's aggregate must have, taken from `WHERE version = ..`. The expression refers to no
    /// columns. A null matches no row.
    pub expected_version: Option<Expr>,
    /// Whether it can cause a lost update.
    pub overwrite: Overwrite,
    /// Whether an expression reads a column that other rows determine, such as `rotations.last_arrival`.
    pub reads_derived: bool,
    /// `RETURNING`.
    pub returning: Option<Returning>,
    /// The types of the parameters.
    pub parameters: Vec<PgType>,
}

/// `DELETE`.
#[derive(Clone, Debug)]
pub struct Delete {
    /// The table.
    pub table: Arc<dyn Relation>,
    /// The rows to delete: the table's columns, then the columns of `USING`. Only a temporary row can repeat.
    pub source: Plan,
    /// As for [`Update::expected_version`].
    pub expected_version: Option<Expr>,
    /// Whether it can cause a lost update.
    pub overwrite: Overwrite,
    /// Whether an expression reads a column that other rows determine, such as `rotations.last_arrival`.
    pub reads_derived: bool,
    /// `RETURNING`.
    pub returning: Option<Returning>,
    /// The types of the parameters.
    pub parameters: Vec<PgType>,
}

/// `COPY .. FROM STDIN`.
#[derive(Clone, Debug)]
pub struct CopyFrom {
    /// The destination of the rows.
    pub target: CopyTarget,
    /// Whether the statement has a column list. Without one, a header line may name the columns, and the input may
    /// include generated columns, which are ignored.
    pub named: bool,
    /// The `WHERE` condition. Rows that do not satisfy it are skipped.
    pub filter: Option<CopyFilter>,
    /// The format options.
    pub options: CopyOptions,
}

/// The `WHERE` clause of a `COPY FROM`.
#[derive(Clone, Debug)]
pub struct CopyFilter {
    /// The condition, over the table's columns.
    pub predicate: Expr,
    /// The default of each of the table's columns.
    pub defaults: Vec<Expr>,
}

/// The destination of a `COPY FROM`.
#[derive(Clone, Debug)]
pub enum CopyTarget {
    /// A table. Each row becomes commands, as in an INSERT.
    Table {
        /// The table.
        table: Arc<dyn Relation>,
        /// The table columns that the input provides, in input order.
        columns: Vec<usize>,
    },
    /// A file of any type, which is recognised from its content.
    Schedule(crate::copy_options::ScheduleLoad),
    /// An SSIM Chapter 7 file.
    Ssim,
    /// SSM and ASM messages.
    Messages,
    /// Assignments of legs, identified by designator, to rotations. Holds the input's columns as positions in
    /// [`LEG_ROTATIONS_COLUMNS`].
    LegRotations(Vec<usize>),
}

/// The columns of the input of `COPY leg_rotations FROM`.
pub const LEG_ROTATIONS_COLUMNS: [&str; 6] =
    ["rotation", "carrier", "flight_number", "suffix", "departure_airport", "day_of_origin"];

/// `COPY .. TO STDOUT`.
#[derive(Clone, Debug)]
pub struct CopyTo {
    /// The source of the rows.
    pub source: CopySource,
    /// The format options.
    pub options: CopyOptions,
}

/// The source of a `COPY TO`.
#[derive(Clone, Debug)]
pub enum CopySource {
    /// A table or a query.
    Plan(Plan),
    /// The schedule as an SSIM file. A condition comes with a plan that returns the matching rows of `legs` in flight
    /// order.
    Ssim(Option<(Plan, Expr)>),
    /// Recent changes as SSM and ASM messages, optionally filtered by a condition over the columns of `legs`.
    Messages(Option<Expr>),
    /// A subscription.
    Subscribe(Subscribe),
}

/// The relation that a subscription streams.
#[derive(Clone, Debug)]
pub enum Followed {
    /// The events, as the relation `events` shows them.
    Events,
    /// The net changes of legs, by transaction (`leg_changes`).
    LegChanges {
        /// Whether the current legs precede the changes.
        with_snapshot: bool,
    },
    /// Raw log entries (`rotabase.entries`), for read replicas.
    Entries,
    /// The rows that enter and leave a view.
    View(FollowedView),
}

/// A view that a subscription follows by name. The view can be replaced meanwhile, so the subscription
/// [binds its query](Self::bind_query) itself.
#[derive(Clone, Debug)]
pub struct FollowedView {
    /// The view's name, without its schema.
    pub name: String,
    /// Whether the current rows precede the changes.
    pub with_snapshot: bool,
    pub(crate) node: Arc<SubscribeNode>,
}

/// `SUBSCRIBE TO relation [AFTER 'token' | SINCE 'time' | WITH SNAPSHOT] [UNTIL CURRENT] [WHERE ..]`.
#[derive(Clone, Debug)]
pub struct Subscribe {
    /// The relation to stream.
    pub followed: Followed,
    /// The unparsed position token of the `AFTER` clause.
    pub after: Option<String>,
    /// The unparsed `timestamptz` literal of the `SINCE` clause.
    pub since: Option<String>,
    /// Whether the subscription ends once it has sent the writes that precede it.
    pub until_current: bool,
    /// The hash of the source and of the condition's text. [`Self::selection`] completes it.
    pub(crate) text: Selection,
    /// The `WHERE` condition, over the columns of `events` or `legs`. A view's condition is part of its query.
    pub predicate: Option<Expr>,
    /// The output columns.
    pub columns: Arc<[OutputColumn]>,
}

/// The columns of `rotabase.entries`.
pub const ENTRIES_COLUMNS: [(&str, PgType); 6] = [
    ("shard", PgType::Int4),
    ("index", PgType::Int8),
    ("kind", PgType::Int4),
    ("term", PgType::Int8),
    ("node", PgType::Int8),
    ("payload", PgType::Bytea),
];

/// `EXPLAIN`.
#[derive(Clone, Debug)]
pub struct Explain {
    /// The `EXPLAIN` options.
    pub options: super::utility::ExplainOptions,
    /// The statement explained.
    pub statement: Box<Bound>,
}

/// `DECLARE name CURSOR FOR query`.
#[derive(Clone, Debug)]
pub struct DeclareCursor {
    /// The cursor's name.
    pub name: String,
    /// `BINARY`.
    pub binary: bool,
    /// `Some(true)` for `SCROLL`, `Some(false)` for `NO SCROLL`, and `None` if unspecified.
    pub scroll: Option<bool>,
    /// `WITH HOLD`.
    pub hold: bool,
    /// The query.
    pub query: BoundQuery,
}

/// `PREPARE name (types) AS statement`.
#[derive(Clone, Debug)]
pub struct Prepare {
    /// The statement's name.
    pub name: String,
    /// The declared types; [`PgType::Unknown`] for those to be inferred.
    pub types: Vec<PgType>,
    /// The statement, to be bound with these types.
    pub statement: Arc<ParsedStatement>,
}

/// `EXECUTE name (arguments)`.
#[derive(Clone, Debug)]
pub struct Execute {
    /// The prepared statement's name.
    pub name: String,
    /// The arguments; [`super::bind_arguments`] binds them once the prepared statement's types are known.
    pub arguments: Arc<super::statement::Arguments>,
}

/// `CREATE VIEW`.
#[derive(Clone, Debug)]
pub struct CreateView {
    /// The view definition. The caller assigns its OID and owner.
    pub view: View,
    /// `OR REPLACE`.
    pub replace: bool,
    /// The view's columns.
    pub columns: Arc<[OutputColumn]>,
}

/// `TRUNCATE`, executed as one unconditional DELETE per table.
#[derive(Clone, Debug)]
pub struct Truncate {
    /// The DELETE statements. Referencing tables come before the tables that they reference.
    pub deletes: Vec<Delete>,
    /// The notices about tables that `CASCADE` added.
    pub notices: Vec<SqlError>,
}

/// `CALL procedure(..)`.
#[derive(Clone, Debug)]
pub struct CallProcedure {
    /// The procedure.
    pub procedure: &'static crate::catalog::ProcedureDefinition,
    /// One expression per procedure argument. The expressions refer to no columns.
    pub arguments: Vec<Expr>,
    /// The types of the parameters.
    pub parameters: Vec<PgType>,
}

/// The result of looking up the objects of a definition statement: notices for those that `IF EXISTS` or
/// `IF NOT EXISTS` skips, and a utility statement for the rest. `DROP VIEW` and a view's rename or comment take this
/// form even if nothing is skipped.
#[derive(Clone, Debug)]
pub struct Skipped {
    /// The command tag.
    pub tag: &'static str,
    /// The notices about the skipped objects.
    pub notices: Vec<SqlError>,
    /// The statement to run for the remaining objects, if any.
    pub rest: Option<Utility>,
}

impl Bound {
    /// Returns the types of the parameters `$1`, `$2` and so on.
    pub fn parameters(&self) -> &[PgType] {
        match self {
            Self::Query(query) => &query.parameters,
            Self::Insert(insert) => &insert.parameters,
            Self::Update(update) => &update.parameters,
            Self::Delete(delete) => &delete.parameters,
            Self::With(with) => &with.parameters,
            Self::Explain(explain) => explain.statement.parameters(),
            Self::DeclareCursor(declare) => &declare.query.parameters,
            Self::Call(call) => &call.parameters,
            Self::Temporary(statement) => statement.parameters(),
            Self::Empty
            | Self::CopyFrom(_)
            | Self::CopyTo(_)
            | Self::Subscribe(_)
            | Self::Prepare(_)
            | Self::Execute(_)
            | Self::CreateView(_)
            | Self::Truncate(_)
            | Self::Skipped(_)
            | Self::Utility(_) => &[],
        }
    }

    /// Returns the `RETURNING` clause of an INSERT, UPDATE or DELETE.
    pub fn returning(&self) -> Option<&Returning> {
        match self {
            Self::Insert(insert) => insert.returning.as_ref(),
            Self::Update(update) => update.returning.as_ref(),
            Self::Delete(delete) => delete.returning.as_ref(),
            _ => None,
        }
    }

    /// Returns the result columns, or `None` if the statement returns no rows. Also returns `None` for `FETCH` and
    /// `EXECUTE`, whose columns only the session knows.
    pub fn columns(&self) -> Option<Arc<[OutputColumn]>> {
        match self {
            Self::Query(query) => Some(Arc::clone(&query.plan.columns)),
            Self::Insert(_) | Self::Update(_) | Self::Delete(_) => {
                self.returning().map(|it| Arc::clone(&it.columns))
            }
            Self::With(with) => with.body.columns(),
            Self::Subscribe(subscribe) => Some(Arc::clone(&subscribe.columns)),
            Self::Explain(explain) => Some(explain.options.columns()),
            Self::Utility(utility) => utility.columns(),
            Self::Empty
            | Self::CopyFrom(_)
            | Self::CopyTo(_)
            | Self::DeclareCursor(_)
            | Self::Prepare(_)
            | Self::Execute(_)
            | Self::Truncate(_)
            | Self::Call(_)
            | Self::Skipped(_)
            | Self::Temporary(_)
            | Self::CreateView(_) => None,
        }
    }

    /// Whether the statement may change the schedule, views or roles. Read replicas and read-only transactions reject
    /// such statements. Changes to temporary relations do not count.
    pub fn writes(&self) -> bool {
        match self {
            Self::Insert(_) | Self::Update(_) | Self::Delete(_) => {
                self.temporary_target().is_none()
            }
            Self::With(with) => {
                with.body.writes() || with.writes.iter().any(|it| it.statement.writes())
            }
            Self::Truncate(truncate) => {
                truncate.deletes.iter().any(|it| !it.table.schema().is_temporary())
            }
            Self::CopyFrom(_) | Self::Call(_) | Self::Skipped(_) | Self::CreateView(_) => true,
            Self::Explain(explain) => explain.options.analyze && explain.statement.writes(),
            Self::Utility(utility) => utility.writes(),
            Self::Empty
            | Self::Query(_)
            | Self::CopyTo(_)
            | Self::Subscribe(_)
            | Self::DeclareCursor(_)
            | Self::Prepare(_)
            | Self::Temporary(_)
            | Self::Execute(_) => false,
        }
    }

    /// Returns the command tag, without a row count.
    pub fn tag(&self) -> &'static str {
        match self {
            Self::Empty => "",
            Self::Query(_) => "SELECT",
            Self::Insert(_) => "INSERT",
            Self::Update(_) => "UPDATE",
            Self::Delete(_) => "DELETE",
            Self::With(with) => with.body.tag(),
            Self::CopyFrom(_) | Self::CopyTo(_) => "COPY",
            Self::Subscribe(_) => "SUBSCRIBE",
            Self::Explain(_) => "EXPLAIN",
            Self::DeclareCursor(_) => "DECLARE CURSOR",
            Self::Prepare(_) => "PREPARE",
            Self::Execute(_) => "EXECUTE",
            Self::CreateView(_) => "CREATE VIEW",
            Self::Truncate(_) => "TRUNCATE TABLE",
            Self::Call(_) => "CALL",
            Self::Temporary(statement) => statement.tag(),
            Self::Skipped(skipped) => skipped.tag,
            Self::Utility(utility) => utility.tag(),
        }
    }
}
