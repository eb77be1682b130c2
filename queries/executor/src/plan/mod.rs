//! The typed query plan: the interface between the binder, the optimiser and the executor.
//!
//! In a [`Plan`], every expression has a PostgreSQL type, every function and cast is resolved, and every column is a
//! position in the input row. Later stages therefore resolve no names or overloads. Row-based and vectorised operators
//! must produce the same rows for a plan.

mod backward;
pub mod equality;
pub mod lineage;
pub mod references;
pub mod rule_boundary;
pub mod size;
pub mod walk;

use std::sync::Arc;

pub use backward::scans_backward;
pub use references::may_wait;
use rotabase_values::functions::{
    AggregateFunction, ScalarFunction, SetFunction, WindowFunction, WindowKind,
};
use rotabase_values::{Datum, PgType};
pub use size::{is_quick_expression, is_quick_to_compute};

use crate::relation::Relation;

/// A column of a result, as RowDescription describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputColumn {
    /// The column name, which need not be unique.
    pub name: String,
    /// The column type.
    pub ty: PgType,
    /// The type modifier, or -1 for none.
    pub typmod: i32,
    /// The table OID and 1-based column number if this is a plain table column, otherwise zeros.
    pub origin: (u32, i16),
}

/// A typed expression over an input row.
#[derive(Clone, Debug)]
pub enum Expr {
    /// A constant.
    Literal(Datum, PgType),
    /// A parameter, counted from 0.
    Parameter(usize, PgType),
    /// A column of the input row.
    Column(usize, PgType),
    /// A column of an enclosing query's current row.
    Outer {
        /// The number of query levels to go up. 1 is the immediately enclosing query.
        depth: usize,
        /// The column in that query's input row.
        column: usize,
        /// The column type.
        ty: PgType,
    },
    /// A function, an operator or a cast.
    Call(Call),
    /// `AND` of two or more operands.
    And(Vec<Expr>),
    /// `OR` of two or more operands.
    Or(Vec<Expr>),
    /// `NOT`.
    Not(Box<Expr>),
    /// `IS NULL`. For a record, true if all fields are null.
    IsNull(Box<Expr>),
    /// `IS NOT NULL`. For a record, true if no field is null.
    IsNotNull(Box<Expr>),
    /// `IS [NOT] TRUE` or `IS [NOT] FALSE`. The result is never null.
    IsBool {
        /// The tested expression.
        input: Box<Expr>,
        /// The truth value to test for.
        value: bool,
        /// True for `IS NOT`.
        negated: bool,
    },
    /// `IS [NOT] DISTINCT FROM`, by the equality operator of the type.
    IsDistinct {
        /// The left operand.
        left: Box<Expr>,
        /// The right operand, of the same type.
        right: Box<Expr>,
        /// True for `IS NOT DISTINCT FROM`.
        negated: bool,
    },
    /// `CASE WHEN`. The binder rewrites the simple form, `CASE x WHEN v`, into equality conditions.
    Case {
        /// Conditions and results, in order.
        branches: Vec<(Expr, Expr)>,
        /// The `ELSE` result, or a null literal if there is none.
        otherwise: Box<Expr>,
        /// The result type, common to all branches.
        ty: PgType,
    },
    /// `COALESCE`.
    Coalesce(Vec<Expr>, PgType),
    /// `GREATEST` or `LEAST`, nulls ignored.
    Extreme {
        /// The arguments, all of one type.
        inputs: Vec<Expr>,
        /// True for `GREATEST`, false for `LEAST`.
        greatest: bool,
        /// The result type.
        ty: PgType,
    },
    /// `ARRAY[..]` with elements of one type. If the elements are arrays, the result has one more dimension.
    Array {
        /// The elements.
        elements: Vec<Expr>,
        /// The array's type.
        ty: PgType,
    },
    /// `array[i]..`, null when out of range.
    Subscript {
        /// The array.
        array: Box<Expr>,
        /// One `int4` for each dimension.
        indexes: Vec<Expr>,
        /// The element's type.
        ty: PgType,
    },
    /// `array[l:u]`.
    Slice {
        /// The array.
        array: Box<Expr>,
        /// The lower and upper bound of each dimension. `None` is an omitted bound.
        bounds: Vec<(Option<Expr>, Option<Expr>)>,
        /// The array's type.
        ty: PgType,
    },
    /// `ROW(..)`.
    Row(Vec<Expr>),
    /// A field of a record, counted from 0.
    Field {
        /// The record.
        record: Box<Expr>,
        /// The position of the field.
        field: usize,
        /// The field's type.
        ty: PgType,
    },
    /// `left op ANY (array)` and `ALL`.
    Quantified {
        /// The left side.
        left: Box<Expr>,
        /// The operator, from the left side's type and the element's type to `bool`.
        operator: &'static ScalarFunction,
        /// The array.
        array: Box<Expr>,
        /// True for `ALL`, false for `ANY`.
        all: bool,
    },
    /// `input [NOT] IN (..)` with items of the input's type, compared by the type's equality.
    InList {
        /// The value to search for.
        input: Box<Expr>,
        /// The list items.
        items: Vec<Expr>,
        /// True for `NOT IN`.
        negated: bool,
    },
    /// A subquery as a value.
    Subquery(Box<Subquery>),
    /// `GROUPING(..)`: a bit mask of the given group expressions that the row's grouping set omits. The numbers are
    /// positions in the `group` of the [`PlanNode::Aggregate`] below. With several grouping sets, that node's last
    /// output column identifies each row's set. The optimiser replaces this expression, so the executor never evaluates
    /// it.
    Grouping(Vec<usize>),
    /// An expression that uses some operands several times. Each is evaluated at most once, when first needed.
    Let {
        /// The operands.
        operands: Vec<Expr>,
        /// The expression, with an [`Expr::Operand`] for each use.
        body: Box<Expr>,
    },
    /// An operand, counted from 0, of the innermost [`Expr::Let`] whose body contains it. Never crosses a subquery.
    Operand(usize, PgType),
}

/// A call of a resolved function. The arguments have exactly the function's argument types.
#[derive(Clone, Debug)]
pub struct Call {
    /// The function.
    pub function: &'static ScalarFunction,
    /// The arguments. A variadic function called without `VARIADIC` gets one entry per argument, not an array.
    pub arguments: Vec<Expr>,
    /// The result type, polymorphism resolved.
    pub ty: PgType,
    /// The 1-based character position in the statement text, for errors.
    pub position: Option<usize>,
}

/// A subquery in an expression. Its plan refers to the enclosing row as [`Expr::Outer`] with depth 1.
#[derive(Clone, Debug)]
pub struct Subquery {
    /// The plan.
    pub plan: Plan,
    /// How the subquery's rows become a value.
    pub kind: SubqueryKind,
    /// Whether the subquery refers to enclosing rows. An uncorrelated subquery runs once.
    pub correlated: bool,
    /// The type of the value.
    pub ty: PgType,
}

/// How the rows of a subquery become a value.
#[derive(Clone, Debug)]
pub enum SubqueryKind {
    /// The single value of the single row. No rows yield null, and several rows raise SQLSTATE 21000.
    Scalar,
    /// `EXISTS`.
    Exists,
    /// `left op ANY/ALL (subquery)`, over one or more columns; `IN` is `= ANY`, `NOT IN` is `<> ALL`.
    Quantified {
        /// The left sides, one for each column.
        left: Vec<Expr>,
        /// The operators, one for each column; several columns only with a comparison.
        operators: Vec<&'static ScalarFunction>,
        /// True for `ALL`, false for `ANY`.
        all: bool,
    },
    /// `ARRAY(subquery)`.
    Array,
}

/// A plan node and its output columns.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The operator.
    pub node: PlanNode,
    /// The output columns, in order.
    pub columns: Arc<[OutputColumn]>,
}

/// A plan operator. Input columns are numbered from 0. A join's row is the left row followed by the right row.
#[derive(Clone, Debug)]
pub enum PlanNode {
    /// A scan of a relation. The binder creates a full scan without a filter, and the optimiser sets both the access
    /// path and the filter.
    Scan {
        /// The relation.
        relation: Arc<dyn Relation>,
        /// The columns read, in this order.
        columns: Vec<usize>,
        /// The access path.
        access: ScanAccess,
        /// The condition that rows must satisfy, over the columns read.
        filter: Option<Expr>,
        /// The relation's alias in the statement, for `EXPLAIN`.
        alias: Option<Arc<str>>,
        /// Whether a join above records the rows in the transaction's read set. Only the executor sets this.
        defers_reads: bool,
    },
    /// `VALUES`; `SELECT` without `FROM` is one row of no columns.
    Values(Vec<Vec<Expr>>),
    /// Evaluates expressions for each input row.
    Project {
        /// The input.
        input: Box<Plan>,
        /// The expression of each output column.
        expressions: Vec<Expr>,
    },
    /// Like `Project`, but some items are set-returning functions. They advance in lockstep and shorter results are
    /// padded with nulls, as in PostgreSQL 10 and later.
    ProjectSet {
        /// The input.
        input: Box<Plan>,
        /// The expression or set-returning call of each output column.
        items: Vec<ProjectSetItem>,
    },
    /// The input rows for which the predicate is true.
    Filter {
        /// The input.
        input: Box<Plan>,
        /// The condition, of type `bool`.
        predicate: Expr,
    },
    /// A join.
    Join {
        /// The left input.
        left: Box<Plan>,
        /// The right input. With `lateral`, its expressions refer to the left row as [`Expr::Outer`] with depth 1, and
        /// enclosing queries are one level further up.
        right: Box<Plan>,
        /// The join type.
        kind: JoinKind,
        /// The join condition, over the left row followed by the right row.
        on: Option<Expr>,
        /// Whether the right side is run again for each left row.
        lateral: bool,
    },
    /// Grouping and aggregation. The output has the group expressions and then the aggregates. With several grouping
    /// sets, a final `int4` column holds the set's number.
    Aggregate {
        /// The input.
        input: Box<Plan>,
        /// The group expressions.
        group: Vec<Expr>,
        /// The positions in `group` that form each grouping set. A plain `GROUP BY` has one set with all positions, and
        /// a query without `GROUP BY` has one empty set.
        grouping_sets: Vec<Vec<usize>>,
        /// The aggregates.
        aggregates: Vec<AggregateCall>,
    },
    /// Window functions. Output: the input row, then one column for each call.
    Window {
        /// The input.
        input: Box<Plan>,
        /// The calls.
        calls: Vec<WindowCall>,
        /// If set, the window returns its first rows before it has read its whole input. No call may have partitions.
        /// All calls share this number of leading `ORDER BY` keys, and the input is sorted by them. The number is 0
        /// only if no call has an order.
        sorted_keys: Option<usize>,
    },
    /// Sorts the input.
    Sort {
        /// The input.
        input: Box<Plan>,
        /// The keys, most significant first.
        keys: Vec<SortKey>,
    },
    /// `LIMIT` and `OFFSET`.
    Limit {
        /// The input.
        input: Box<Plan>,
        /// The maximum number of rows, as an `int8`. Null or `None` means no limit.
        limit: Option<Expr>,
        /// The number of rows to skip, as an `int8`.
        offset: Option<Expr>,
        /// For `WITH TIES`: the sort keys of the input.
        ties: Option<Vec<SortKey>>,
    },
    /// Removes duplicate rows. With `on`, keeps the first row for each value of those expressions, by which the input
    /// must be sorted.
    Distinct {
        /// The input.
        input: Box<Plan>,
        /// The `DISTINCT ON` expressions, or `None` to compare whole rows.
        on: Option<Vec<Expr>>,
    },
    /// `UNION`, `INTERSECT`, `EXCEPT` of inputs with the same types.
    SetOperation {
        /// The operation.
        kind: SetOperationKind,
        /// True for `ALL`, which keeps duplicate rows.
        all: bool,
        /// The left input.
        left: Box<Plan>,
        /// The right input.
        right: Box<Plan>,
    },
    /// A query with common table expressions (CTEs), listed in order of definition. Each CTE runs when it is first
    /// read, and all its scans share the rows. It runs again only if it depends on outer rows or on a recursive working
    /// table.
    With {
        /// The number and plan of each CTE. Numbers are unique within the statement.
        ctes: Vec<(usize, Arc<Plan>)>,
        /// The main query.
        body: Box<Plan>,
    },
    /// Reads a CTE. Inside a recursive term, reads the rows of the previous iteration.
    CteScan {
        /// The CTE's number.
        cte: usize,
        /// The CTE's name, for `EXPLAIN`.
        name: Arc<str>,
        /// Whether the optimiser may replace this node with the CTE's plan.
        inlining: Inlining,
        /// The estimated number of rows, once the optimiser knows it.
        rows: Option<f64>,
    },
    /// `WITH RECURSIVE`: returns the rows of `start`, then repeats `step` until it returns no rows. `step` reads the
    /// previous iteration's rows through a `CteScan` of `cte`.
    RecursiveUnion {
        /// The CTE number under which `step` reads the previous iteration.
        cte: usize,
        /// The non-recursive term.
        start: Box<Plan>,
        /// The recursive term.
        step: Box<Plan>,
        /// True for `UNION` without `ALL`, which drops rows that were already returned.
        distinct: bool,
    },
    /// Functions in `FROM`. Several functions (`ROWS FROM`) advance in lockstep, and shorter results are padded with
    /// nulls. Their arguments refer to enclosing rows as the right side of a lateral join does.
    FunctionScan {
        /// The functions.
        calls: Vec<SetCall>,
        /// Whether to append an `int8` row number (`WITH ORDINALITY`).
        ordinality: bool,
    },
}

/// When the optimiser may merge a CTE into the query that reads it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inlining {
    /// Never: the CTE is `MATERIALIZED`, recursive or data-modifying.
    Never,
    /// If the statement reads the CTE only once.
    IfReadOnce,
    /// For every reference: the CTE is `NOT MATERIALIZED`.
    Always,
}

/// The access path of a scan. Key values are expressions over parameters and enclosing rows. The executor replaces
/// each `Value` with its compiled form.
#[derive(Clone, Debug)]
pub enum ScanAccess<Value = Expr> {
    /// All rows.
    Full,
    /// An index range, as in [`crate::relation::AccessPath::Index`]. A null key value matches no row.
    Index {
        /// The position in the relation's list of indexes.
        index: usize,
        /// The values of the leading index columns.
        prefix: Vec<Value>,
        /// Lower bound of the next column, and whether it is included.
        lower: Option<(Value, bool)>,
        /// Upper bound of the next column, and whether it is included.
        upper: Option<(Value, bool)>,
        /// Whether to scan in descending order.
        backward: bool,
        /// Whether the range may cover most rows. The executor may then fall back to a full scan, so the scan's filter
        /// must repeat the index conditions.
        broad: bool,
    },
    /// The rows whose first index column equals one of an array's elements (`= ANY($1)`, `IN (..)`).
    IndexAny {
        /// The position in the relation's list of indexes.
        index: usize,
        /// An array of the column's type.
        keys: Box<Value>,
        /// Lower bound of the second column, and whether it is included.
        lower: Option<(Value, bool)>,
        /// Upper bound of the second column, and whether it is included.
        upper: Option<(Value, bool)>,
        /// Whether the keys may match most rows, as for `broad` in [`ScanAccess::Index`].
        broad: bool,
    },
    /// Returns the relation's row count as one row with one `int8`. It reads the maintained count if there is one, and
    /// otherwise counts the rows with a scan.
    Count,
}

impl ScanAccess {
    /// Whether the executor may answer this access with a full scan: it is a full scan or a `broad` index access.
    pub(crate) fn may_be_whole(&self) -> bool {
        match self {
            Self::Full => true,
            Self::Index { broad, .. } | Self::IndexAny { broad, .. } => *broad,
            Self::Count => false,
        }
    }
}

/// An item of a [`PlanNode::ProjectSet`].
#[derive(Clone, Debug)]
pub enum ProjectSetItem {
    /// A plain expression.
    Expr(Expr),
    /// A set-returning function.
    Set(SetCall),
}

/// A call of a set-returning function.
#[derive(Clone, Debug)]
pub struct SetCall {
    /// The function.
    pub function: &'static SetFunction,
    /// The arguments.
    pub arguments: Vec<Expr>,
    /// The output columns: the fields of a record result, or a single column.
    pub columns: Vec<(String, PgType)>,
}

/// The type of a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// An inner join, or a cross join if there is no condition.
    Inner,
    /// Left outer.
    Left,
    /// Right outer.
    Right,
    /// Full outer.
    Full,
    /// Returns the left rows that have a match, without any right columns.
    Semi,
    /// Returns the left rows that have no match, without any right columns.
    Anti,
}

/// The type of a set operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum SetOperationKind {
    Union,
    Intersect,
    Except,
}

/// A sort key.
#[derive(Clone, Debug)]
pub struct SortKey {
    /// The expression to sort by.
    pub expression: Expr,
    /// True for `DESC`.
    pub descending: bool,
    /// Whether nulls sort first. Without a `NULLS` clause, PostgreSQL sorts them first only with `DESC`.
    pub nulls_first: bool,
}

/// A call of an aggregate function.
#[derive(Clone, Debug)]
pub struct AggregateCall {
    /// The function.
    pub function: &'static AggregateFunction,
    /// The arguments, over the input row. Empty for `count(*)`. For an ordered-set aggregate, these are the direct
    /// arguments.
    pub arguments: Vec<Expr>,
    /// Whether the call has `DISTINCT`.
    pub distinct: bool,
    /// `ORDER BY` within the call, or `WITHIN GROUP`.
    pub order: Vec<SortKey>,
    /// The condition of the `FILTER` clause, if any.
    pub filter: Option<Expr>,
    /// The result type.
    pub ty: PgType,
}

/// A call of a window function, or of an aggregate over a window.
#[derive(Clone, Debug)]
pub struct WindowCall {
    /// The window or aggregate function.
    pub function: WindowCallee,
    /// The arguments.
    pub arguments: Vec<Expr>,
    /// `FILTER`, for aggregates.
    pub filter: Option<Expr>,
    /// `PARTITION BY`.
    pub partition: Vec<Expr>,
    /// `ORDER BY`.
    pub order: Vec<SortKey>,
    /// The frame.
    pub frame: Frame,
    /// The result type.
    pub ty: PgType,
}

/// The function of a [`WindowCall`].
#[derive(Clone, Copy, Debug)]
pub enum WindowCallee {
    /// A window function such as `row_number`, `rank` or `lag`.
    Window(&'static WindowFunction),
    /// An aggregate over the frame.
    Aggregate(&'static AggregateFunction),
}

impl WindowCallee {
    /// Returns the kind of a window function, or `None` for an aggregate.
    pub(crate) fn kind(self) -> Option<WindowKind> {
        match self {
            Self::Window(function) => Some(function.kind),
            Self::Aggregate(_) => None,
        }
    }
}

/// A window frame.
#[derive(Clone, Debug)]
pub struct Frame {
    /// `ROWS`, `RANGE` or `GROUPS`.
    pub unit: FrameUnit,
    /// The start of the frame.
    pub start: FrameBound,
    /// The end of the frame.
    pub end: FrameBound,
    /// The `EXCLUDE` option.
    pub exclusion: FrameExclusion,
}

/// The unit of a frame's offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum FrameUnit {
    Rows,
    Range,
    Groups,
}

/// One end of a frame.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum FrameBound<Offset = Box<Expr>> {
    UnboundedPreceding,
    Preceding(Offset),
    CurrentRow,
    Following(Offset),
    UnboundedFollowing,
}

/// The `EXCLUDE` option of a window frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum FrameExclusion {
    NoOthers,
    CurrentRow,
    Group,
    Ties,
}

impl Plan {
    /// Creates a plan from a node and its output columns.
    pub fn new(node: PlanNode, columns: impl Into<Arc<[OutputColumn]>>) -> Self {
        Self { node, columns: columns.into() }
    }

    /// Moves a plan out of its parent, leaving a placeholder.
    #[must_use]
    pub fn take(&mut self) -> Self {
        std::mem::replace(self, Self::new(PlanNode::Values(Vec::new()), Vec::new()))
    }

    /// Adds a node above this plan that returns the same columns, such as a `Sort`.
    #[must_use]
    pub fn wrap(self, node: impl FnOnce(Box<Self>) -> PlanNode) -> Self {
        let columns = Arc::clone(&self.columns);
        Self { node: node(Box::new(self)), columns }
    }

    /// Adds a `Project` node above this plan.
    #[must_use]
    pub fn project(self, expressions: Vec<Expr>, columns: impl Into<Arc<[OutputColumn]>>) -> Self {
        Self::new(PlanNode::Project { input: Box::new(self), expressions }, columns)
    }

    /// Returns a reference to each output column.
    pub fn row(&self) -> Vec<Expr> {
        self.columns.iter().enumerate().map(|(at, column)| Expr::Column(at, column.ty)).collect()
    }
}

impl SortKey {
    /// Creates a key with the default order: ascending, with nulls last.
    pub fn ascending(expression: Expr) -> Self {
        Self { expression, descending: false, nulls_first: false }
    }
}

impl PlanNode {
    /// Returns the input of a node that has exactly one, and no CTEs.
    pub(crate) fn input(&self) -> Option<&Plan> {
        match self {
            Self::Project { input, .. }
            | Self::ProjectSet { input, .. }
            | Self::Filter { input, .. }
            | Self::Aggregate { input, .. }
            | Self::Window { input, .. }
            | Self::Sort { input, .. }
            | Self::Limit { input, .. }
            | Self::Distinct { input, .. } => Some(input),
            _ => None,
        }
    }
}

impl OutputColumn {
    /// Creates a column that does not originate from a table column.
    pub fn computed(name: impl Into<String>, ty: PgType) -> Self {
        Self { name: name.into(), ty, typmod: -1, origin: (0, 0) }
    }
}

impl Expr {
    /// Creates a call of a scalar function that has no position in the statement text.
    pub fn call(function: &'static ScalarFunction, arguments: Vec<Self>, ty: PgType) -> Self {
        Self::Call(Call { function, arguments, ty, position: None })
    }

    /// Whether a condition is the constant false or null.
    pub(crate) fn is_never_true(&self) -> bool {
        matches!(self, Self::Literal(Datum::Bool(false) | Datum::Null, _))
    }

    /// Returns the position of the input column that the expression is, if it is one.
    pub fn column(&self) -> Option<usize> {
        if let Self::Column(column, _) = self { Some(*column) } else { None }
    }

    /// Applies a function of one argument to the value, if one is given.
    #[must_use]
    pub fn converted(self, conversion: Option<&'static ScalarFunction>) -> Self {
        let Some(function) = conversion else { return self };
        Self::call(function, vec![self], function.result)
    }

    /// The type of the expression's value.
    pub fn ty(&self) -> PgType {
        match self {
            Self::Literal(_, ty)
            | Self::Parameter(_, ty)
            | Self::Column(_, ty)
            | Self::Operand(_, ty)
            | Self::Outer { ty, .. }
            | Self::Case { ty, .. }
            | Self::Coalesce(_, ty)
            | Self::Extreme { ty, .. }
            | Self::Array { ty, .. }
            | Self::Subscript { ty, .. }
            | Self::Slice { ty, .. }
            | Self::Field { ty, .. } => *ty,
            Self::Call(call) => call.ty,
            Self::Let { body, .. } => body.ty(),
            Self::Subquery(subquery) => subquery.ty,
            Self::Row(_) => PgType::Record,
            Self::Grouping(_) => PgType::Int4,
            Self::And(_)
            | Self::Or(_)
            | Self::Not(_)
            | Self::IsNull(_)
            | Self::IsNotNull(_)
            | Self::IsBool { .. }
            | Self::IsDistinct { .. }
            | Self::Quantified { .. }
            | Self::InList { .. } => PgType::Bool,
        }
    }
}
