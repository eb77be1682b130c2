//! Name scopes: the relations and columns that are visible at a point in a statement, and the kinds of calls allowed
//! there.
//!
//! [`Scopes`] is a stack of [`Level`]s with the innermost last. The innermost level is the input row of the expression
//! being bound, the one before it is `Outer` with depth 1, and so on. Each query is a level. So is the left side of a
//! join while its right side is bound, because the right side may be lateral.

use std::sync::Arc;

use rotabase_executor::plan::references::{column_at, renumber};
use rotabase_executor::plan::walk::descend;
use rotabase_executor::plan::{AggregateCall, Expr, SetCall, WindowCall};
use rotabase_executor::relation::Relation;
use rotabase_values::PgType;
use rotabase_values::error::{Result, bail};
use rotabase_values::functions::row_fields::RowFields;

use crate::catalog::real_schema;

/// The first placeholder column number for a level's aggregate calls. Placeholders are replaced when the query's plan
/// is built.
pub(crate) const AGGREGATES: usize = 1 << 28;
/// The first placeholder column number for a level's window calls.
pub(crate) const WINDOWS: usize = 1 << 29;
/// The first placeholder column number for a level's set-returning calls.
pub(crate) const SETS: usize = 1 << 30;

/// A column in scope.
#[derive(Clone, Debug)]
pub(crate) struct NamedColumn {
    pub(crate) name: String,
    /// The value over the level's row. This is a plain column, except for example for a merged column of a full join.
    pub(crate) expr: Expr,
    pub(crate) typmod: i32,
    /// The table OID and column number if this is a plain table column, otherwise zeros.
    pub(crate) origin: (u32, i16),
    /// The known field names and types, if the column is a record.
    pub(crate) fields: RowFields,
    /// Whether `*` includes this column. In a recursive term, `*` omits the columns of `SEARCH` and `CYCLE`.
    pub(crate) in_star: bool,
}

/// A table, subquery or function in scope, under its alias or its own name.
#[derive(Clone, Debug)]
pub(crate) struct NamedRelation {
    pub(crate) name: String,
    /// The schema and real name, if this is a table or view. An alias hides the real name.
    pub(crate) table: Option<TableName>,
    pub(crate) columns: Vec<NamedColumn>,
    /// The underlying relation, for system columns and for functional dependencies on its primary key.
    pub(crate) relation: Option<Arc<dyn Relation>>,
    /// Whether this is a function that returns a single column. The relation's name then denotes that value instead of
    /// a row.
    pub(crate) scalar: bool,
    /// On the nullable side of an outer join, a column that is null exactly when the row is null-extended. For a join's
    /// alias, it is a constant that is never null. For a temporary table, it is always its `ctid`. For a pinned
    /// reference to `legs`, it is always the hidden column `is_pinned`.
    pub(crate) presence: Option<Expr>,
}

/// The schema and name of a table in scope.
#[derive(Clone, Debug)]
pub(crate) struct TableName {
    pub(crate) schema: String,
    pub(crate) name: String,
    pub(crate) aliased: bool,
    /// The original names of the leading columns that an alias renamed. A whole-row reference keeps these field names.
    pub(crate) renamed: Vec<String>,
}

impl TableName {
    pub(crate) fn new(schema: &str, name: &str) -> Self {
        Self { schema: schema.into(), name: name.into(), aliased: false, renamed: Vec::new() }
    }
}

/// The relations and columns in scope at one level.
#[derive(Clone, Debug, Default)]
pub(crate) struct Namespace {
    /// The relations that can qualify a column name.
    pub(crate) relations: Vec<NamedRelation>,
    /// The columns that unqualified names can refer to, in the order in which `*` expands them.
    pub(crate) columns: Vec<NamedColumn>,
    /// The number of columns in the level's row.
    pub(crate) width: usize,
}

/// The clause being bound, which determines whether aggregate, window and set-returning calls are allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clause {
    Select,
    DistinctOn,
    OrderBy,
    Having,
    Where,
    JoinOn,
    GroupBy,
    Limit,
    Offset,
    Values,
    FromFunction,
    Lateral,
    Returning,
    UpdateSet,
    Filter,
    AggregateArguments,
    WindowKeys,
    WindowFrame,
    Subscribe,
    CopyWhere,
    SystemTime,
    Arguments,
    Call,
    Default,
}

impl Clause {
    /// Returns the clause's name for errors of the form "… are not allowed in …".
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::DistinctOn => "DISTINCT ON",
            Self::OrderBy => "ORDER BY",
            Self::Having => "HAVING",
            Self::Where | Self::Subscribe => "WHERE",
            Self::JoinOn => "JOIN conditions",
            Self::GroupBy => "GROUP BY",
            Self::Limit => "LIMIT",
            Self::Offset => "OFFSET",
            Self::Values => "VALUES",
            Self::FromFunction => "functions in FROM",
            Self::Lateral => "FROM clause of their own query level",
            Self::Returning => "RETURNING",
            Self::UpdateSet => "UPDATE",
            Self::Filter => "FILTER",
            Self::AggregateArguments => "aggregate arguments",
            Self::WindowKeys => "window definitions",
            Self::WindowFrame => "window ROWS",
            Self::SystemTime => "FOR SYSTEM_TIME AS OF",
            Self::CopyWhere => "COPY FROM WHERE conditions",
            Self::Arguments => "EXECUTE parameters",
            Self::Call => "CALL arguments",
            Self::Default => "DEFAULT expressions",
        }
    }

    /// Fails unless the clause may contain aggregates of its own query level. `calls` names them in the error.
    pub(crate) fn check_aggregates(self, calls: &str) -> Result<()> {
        match self {
            Self::Select | Self::DistinctOn | Self::OrderBy | Self::Having | Self::WindowKeys => {
                Ok(())
            }
            Self::AggregateArguments => {
                bail!(GROUPING_ERROR, "aggregate function calls cannot be nested")
            }
            _ => bail!(GROUPING_ERROR, "{calls} are not allowed in {}", self.name()),
        }
    }

    /// Whether the clause may contain window functions.
    pub(crate) fn allows_windows(self) -> bool {
        matches!(self, Self::Select | Self::DistinctOn | Self::OrderBy)
    }

    /// Whether the clause may contain set-returning functions.
    pub(crate) fn allows_sets(self) -> bool {
        matches!(self, Self::Select | Self::DistinctOn | Self::OrderBy | Self::GroupBy)
    }
}

/// One scope: the names of an input row, and the calls collected while binding expressions over it.
#[derive(Debug)]
pub(crate) struct Level {
    pub(crate) namespace: Namespace,
    /// Whether name lookup searches this level. The left side of a join is hidden from non-lateral subqueries.
    pub(crate) visible: bool,
    /// Whether any expression refers to this level.
    pub(crate) used: bool,
    pub(crate) clause: Clause,
    /// The enclosing construct that forbids set-returning functions, such as `CASE`.
    pub(crate) no_sets: Option<&'static str>,
    pub(crate) aggregates: Vec<AggregateCall>,
    pub(crate) windows: Vec<WindowCall>,
    pub(crate) sets: Vec<SetCall>,
    /// The named windows of the query.
    pub(crate) named_windows: Vec<NamedWindow>,
    /// The columns referenced outside aggregates, with their text positions, for grouping errors.
    pub(crate) uses: Vec<(usize, Option<usize>)>,
    /// The `GROUPING` calls, whose arguments are checked once the group expressions are known.
    pub(crate) groupings: Vec<Grouping>,
}

/// The stack of scopes, innermost last. It also tracks outer references, to detect correlated subqueries.
#[derive(Debug)]
pub(crate) struct Scopes {
    levels: Vec<Level>,
    /// The lowest stack index referenced since the last [`Self::watch`].
    lowest: usize,
    /// The stack index of the first level that belongs to the `FROM` clause being bound.
    from: usize,
}

/// The stack index of a resolved column's level, and the column's value over the row of that level.
pub(crate) type Found = (usize, Expr);

/// The error for a name that matches more than one column or relation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ambiguous;

/// A `GROUPING(..)` call whose arguments are not yet matched with the group expressions.
#[derive(Clone, Debug)]
pub(crate) struct Grouping {
    pub(crate) arguments: Vec<Expr>,
    pub(crate) positions: Vec<Option<usize>>,
}

/// A window of the `WINDOW` clause.
#[derive(Clone, Debug)]
pub(crate) struct NamedWindow {
    pub(crate) name: String,
    pub(crate) spec: sqlparser::ast::WindowSpec,
}

impl Default for Scopes {
    fn default() -> Self {
        Self { levels: Vec::new(), lowest: usize::MAX, from: 0 }
    }
}

impl Scopes {
    /// Returns the innermost level, and creates an empty one if there is none.
    pub(crate) fn level(&mut self) -> &mut Level {
        if self.levels.is_empty() {
            self.levels.push(Level::new(Namespace::default(), Clause::Arguments));
        }
        self.levels.last_mut().expect("one was just pushed")
    }

    /// The level that is `depth` levels outside the innermost one.
    pub(crate) fn enclosing(&self, depth: usize) -> Option<&Level> {
        self.levels.get(self.levels.len().checked_sub(1 + depth)?)
    }

    /// Returns the number of levels.
    pub(crate) fn height(&self) -> usize {
        self.levels.len()
    }

    /// Makes `level` the innermost scope.
    pub(crate) fn push(&mut self, level: Level) {
        self.levels.push(level);
    }

    /// Removes and returns the innermost scope.
    pub(crate) fn pop(&mut self) -> Level {
        self.levels.pop().expect("every pop follows a push")
    }

    /// Starts tracking references to the levels that exist now. Pass the result to [`Self::end_watch`].
    pub(crate) fn watch(&mut self) -> (usize, usize) {
        (std::mem::replace(&mut self.lowest, usize::MAX), self.levels.len())
    }

    /// Ends the tracking that [`Self::watch`] started, and returns whether any of its levels was referenced.
    pub(crate) fn end_watch(&mut self, (before, height): (usize, usize)) -> bool {
        let correlated = self.lowest < height;
        self.lowest = before.min(self.lowest);
        correlated
    }

    /// Marks the level at stack index `place` as referenced and returns it.
    pub(crate) fn touch(&mut self, place: usize) -> &mut Level {
        self.lowest = self.lowest.min(place);
        let level = &mut self.levels[place];
        level.used = true;
        level
    }

    /// The clause that is being bound at a level.
    pub(crate) fn clause(&self, place: usize) -> Clause {
        self.levels[place].clause
    }

    /// Starts a `FROM` clause. Returns the start of the enclosing one, for [`Self::end_from`].
    pub(crate) fn begin_from(&mut self) -> usize {
        std::mem::replace(&mut self.from, self.levels.len())
    }

    /// Restores the enclosing `FROM` clause.
    pub(crate) fn end_from(&mut self, before: usize) {
        self.from = before;
    }

    /// Hides the left sides of the enclosing joins in the current `FROM` clause. Returns their previous visibility.
    pub(crate) fn hide_lateral(&mut self) -> Vec<bool> {
        let own = self.levels.get_mut(self.from..).unwrap_or_default();
        let lateral = own.iter_mut().rev().take_while(|it| it.clause == Clause::Lateral);
        lateral.map(|level| std::mem::replace(&mut level.visible, false)).collect()
    }

    /// Restores the visibility that [`Self::hide_lateral`] returned.
    pub(crate) fn show_lateral(&mut self, visible: Vec<bool>) {
        for (level, visible) in self.levels.iter_mut().rev().zip(visible) {
            level.visible = visible;
        }
    }

    fn visible(&self) -> impl Iterator<Item = (usize, &Level)> {
        self.levels.iter().enumerate().rev().filter(|(_, level)| level.visible)
    }

    /// Returns the relations of all levels, including hidden ones, innermost first.
    pub(crate) fn relations(&self) -> impl Iterator<Item = &NamedRelation> {
        self.levels.iter().rev().flat_map(|level| &level.namespace.relations)
    }

    /// Resolves an unqualified column name in the innermost visible level that has it.
    pub(crate) fn find_column(&self, name: &str) -> Result<Option<Found>, Ambiguous> {
        for (place, level) in self.visible() {
            let mut matching = level.namespace.columns.iter().filter(|it| it.name == name);
            match (matching.next(), matching.next()) {
                (Some(_), Some(_)) => return Err(Ambiguous),
                (Some(one), None) => return Ok(Some((place, one.expr.clone()))),
                (None, _) => {}
            }
        }
        Ok(None)
    }

    /// Resolves a column qualifier. Returns the relation and the stack index of its level.
    pub(crate) fn find_relation(
        &self,
        schema: Option<&str>,
        name: &str,
    ) -> Option<(usize, &NamedRelation)> {
        let is_meant = |relation: &&NamedRelation| match (schema, &relation.table) {
            (None, _) => relation.name == name,
            (Some(schema), Some(table)) => {
                !table.aliased && table.schema == real_schema(schema) && table.name == name
            }
            (Some(_), None) => false,
        };
        self.visible().find_map(|(place, level)| {
            Some((place, level.namespace.relations.iter().find(is_meant)?))
        })
    }

    /// Finds the innermost visible level with a relation that satisfies the predicate, and returns its stack index and
    /// that relation. Fails if the level has several. With `within`, searches only the levels nested inside the level
    /// at that stack index.
    pub(crate) fn find_only(
        &self,
        within: Option<usize>,
        is_meant: &dyn Fn(&NamedRelation) -> bool,
    ) -> Result<Option<(usize, NamedRelation)>, Ambiguous> {
        for (place, level) in self.visible() {
            if within.is_some_and(|within| place <= within) {
                break;
            }
            let mut meant = level.namespace.relations.iter().filter(|it| is_meant(it));
            match (meant.next(), meant.next()) {
                (Some(_), Some(_)) => return Err(Ambiguous),
                (Some(one), None) => return Ok(Some((place, one.clone()))),
                (None, _) => {}
            }
        }
        Ok(None)
    }

    /// Returns the named column if `expr` is a plain column reference.
    pub(crate) fn plain_column(&self, expr: &Expr) -> Option<&NamedColumn> {
        let (depth, column) = match expr {
            Expr::Column(column, _) => (0, *column),
            Expr::Outer { depth, column, .. } => (*depth, *column),
            _ => return None,
        };
        self.enclosing(depth)?.namespace.column_at(column)
    }

    /// Converts `expr`, which is over the row of `level`, into a reference from the innermost level. Records its
    /// columns as used at the text position `position`.
    pub(crate) fn refer(&mut self, level: usize, mut expr: Expr, position: Option<usize>) -> Expr {
        let depth = self.levels.len() - 1 - level;
        let mut uses = Vec::new();
        descend(&mut expr, 0, &mut |expr, inner| {
            if let Some((column, ty)) = column_at(expr, inner) {
                uses.push((column, position));
                if depth > 0 {
                    *expr = Expr::Outer { depth, column, ty };
                }
            }
            true
        });
        self.touch(level).uses.extend(uses);
        expr
    }
}

impl Level {
    pub(crate) fn new(namespace: Namespace, clause: Clause) -> Self {
        Self {
            namespace,
            visible: true,
            used: false,
            clause,
            no_sets: None,
            aggregates: Vec::new(),
            windows: Vec::new(),
            sets: Vec::new(),
            named_windows: Vec::new(),
            uses: Vec::new(),
            groupings: Vec::new(),
        }
    }
}

impl Namespace {
    /// Creates a namespace whose row consists of one relation.
    pub(crate) fn of(relation: NamedRelation) -> Self {
        let columns = relation.columns.clone();
        let width = columns.len() + usize::from(relation.is_temporary_table());
        Self { width, relations: vec![relation], columns }
    }

    /// The named column at an offset in the row.
    pub(crate) fn column_at(&self, offset: usize) -> Option<&NamedColumn> {
        let mut columns = self.relations.iter().flat_map(|relation| &relation.columns);
        columns.find(|it| matches!(it.expr, Expr::Column(place, _) if place == offset))
    }

    /// Adds `by` to all column numbers.
    pub(crate) fn shift(&mut self, by: usize) {
        if by == 0 {
            return;
        }
        let columns = self.relations.iter_mut().flat_map(|relation| &mut relation.columns);
        for column in columns.chain(&mut self.columns) {
            renumber(&mut column.expr, &|place| place + by);
        }
        for marker in self.relations.iter_mut().filter_map(|it| it.presence.as_mut()) {
            renumber(marker, &|place| place + by);
        }
    }
}

impl NamedColumn {
    /// Creates a plain column at offset `place` of a level's row.
    pub(crate) fn new(name: impl Into<String>, place: usize, ty: PgType) -> Self {
        Self {
            name: name.into(),
            expr: Expr::Column(place, ty),
            typmod: -1,
            origin: (0, 0),
            fields: RowFields::default(),
            in_star: true,
        }
    }
}
