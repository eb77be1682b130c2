//! What names mean at a place in a statement: the rows in sight, and what is allowed there.
//!
//! [`Scopes`] is a stack of [`Level`]s, the innermost last. The last one is the row that expressions are over;
//! the one before it is `Outer` of depth 1, and so on. Besides queries, the left side of a join is a level while its
//! right side is bound, because that may be lateral.

use std::sync::Arc;

use crate::plan::references::{column_at, renumber};
use crate::plan::walk::descend;
use crate::plan::{AggregateCall, Expr, SetCall, WindowCall};
use crate::relation::Relation;
use crate::types::PgType;
use crate::types::functions::row_fields::RowFields;

/// Columns from here on stand for the aggregates of a level until the query's plan is made.
pub(crate) const AGGREGATES: usize = 1 << 28;
/// Columns from here on stand for the window calls of a level.
pub(crate) const WINDOWS: usize = 1 << 29;
/// Columns from here on stand for the set-returning calls of a level.
pub(crate) const SETS: usize = 1 << 30;

/// A column in sight.
#[derive(Clone, Debug)]
pub(crate) struct NamedColumn {
    pub(crate) name: String,
    /// Its value over the level's row: a column, or for a merged one of a full join more.
    pub(crate) expr: Expr,
    pub(crate) typmod: i32,
    /// The table and column number that it is a plain column of, or zeros.
    pub(crate) origin: (u32, i16),
    /// Of a record, the names and types of its fields as far as they are known.
    pub(crate) fields: RowFields,
    /// Whether `*` includes it. The recursive term of a query does not expand the columns of `SEARCH` and `CYCLE`.
    pub(crate) in_star: bool,
}

/// A relation in sight: a table, a subquery, a function, by its alias.
#[derive(Clone, Debug)]
pub(crate) struct NamedRelation {
    pub(crate) name: String,
    /// Its schema and its own name, if it is a table; with an alias the table's name does not count.
    pub(crate) table: Option<TableName>,
    pub(crate) columns: Vec<NamedColumn>,
    /// The relation, for what follows from its primary key.
    pub(crate) relation: Option<Arc<dyn Relation>>,
    /// A function with one unnamed column: the relation's name is that value, not a row.
    pub(crate) scalar: bool,
    /// On the nullable side of an outer join: a column that is null exactly where the relation has no row.
    pub(crate) presence: Option<Expr>,
}

/// The schema and name of a table in sight.
#[derive(Clone, Debug)]
pub(crate) struct TableName {
    pub(crate) schema: String,
    pub(crate) name: String,
    pub(crate) aliased: bool,
    /// The names of its first columns before an alias renamed them. The fields of its whole row keep these names.
    pub(crate) renamed: Vec<String>,
}

/// The rows in sight at one level.
#[derive(Clone, Debug, Default)]
pub(crate) struct Namespace {
    /// What a name before a point can mean.
    pub(crate) relations: Vec<NamedRelation>,
    /// What a bare name can mean, and `*`, in order.
    pub(crate) columns: Vec<NamedColumn>,
    /// How many columns the row has.
    pub(crate) width: usize,
}

/// A part of a statement that allows some kinds of calls and not others.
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
    WindowPartition,
    WindowOrder,
    WindowFrame,
    Subscribe,
    CopyWhere,
    SystemTime,
    Arguments,
    Call,
    Default,
}

impl Clause {
    /// Its name after "are not allowed in".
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
            Self::WindowPartition | Self::WindowOrder => "window definitions",
            Self::WindowFrame => "window ROWS",
            Self::SystemTime => "FOR SYSTEM_TIME AS OF",
            Self::CopyWhere => "COPY FROM WHERE conditions",
            Self::Arguments => "EXECUTE parameters",
            Self::Call => "CALL arguments",
            Self::Default => "DEFAULT expressions",
        }
    }

    /// Whether aggregates of the same level may stand in it.
    pub(crate) fn allows_aggregates(self) -> bool {
        matches!(
            self,
            Self::Select
                | Self::DistinctOn
                | Self::OrderBy
                | Self::Having
                | Self::WindowPartition
                | Self::WindowOrder
        )
    }

    /// Whether window functions may stand in it.
    pub(crate) fn allows_windows(self) -> bool {
        matches!(self, Self::Select | Self::DistinctOn | Self::OrderBy)
    }

    /// Whether set-returning functions may stand in it.
    pub(crate) fn allows_sets(self) -> bool {
        matches!(self, Self::Select | Self::DistinctOn | Self::OrderBy | Self::GroupBy)
    }
}

/// A row in sight with what is being gathered over it.
#[derive(Debug)]
pub(crate) struct Level {
    pub(crate) namespace: Namespace,
    /// Names find it; the left side of a join is hidden from subqueries that are not lateral.
    pub(crate) visible: bool,
    /// Something refers to it.
    pub(crate) used: bool,
    pub(crate) clause: Clause,
    /// A construct within the clause that allows no set-returning functions, `CASE` for example.
    pub(crate) no_sets: Option<&'static str>,
    pub(crate) aggregates: Vec<AggregateCall>,
    pub(crate) windows: Vec<WindowCall>,
    pub(crate) sets: Vec<SetCall>,
    /// The named windows of the query.
    pub(crate) named_windows: Vec<NamedWindow>,
    /// Columns referred to outside of aggregates, with places: for the errors of grouping.
    pub(crate) uses: Vec<(usize, Option<usize>)>,
    /// The arguments of `GROUPING`, checked when the groups are known.
    pub(crate) groupings: Vec<Grouping>,
}

/// The rows in sight, innermost last, and how far out something has been referred to.
#[derive(Debug)]
pub(crate) struct Scopes {
    levels: Vec<Level>,
    /// The lowest place in the stack that was referred to.
    lowest: usize,
    /// Where the levels begin that belong to the `FROM` that is being bound.
    from: usize,
}

/// Where a name was found: the place of its level in the stack, and the column.
pub(crate) type Found = (usize, NamedColumn);

/// More than one column has a name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ambiguous;

/// A `GROUPING(..)`, before its arguments are found among the group expressions.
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
    /// The row that expressions are over.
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

    /// How many rows are in sight.
    pub(crate) fn height(&self) -> usize {
        self.levels.len()
    }

    /// Has expressions be over another row.
    pub(crate) fn push(&mut self, level: Level) {
        self.levels.push(level);
    }

    /// Takes that back.
    pub(crate) fn pop(&mut self) -> Level {
        self.levels.pop().expect("whoever pops has pushed")
    }

    /// Begins to watch for references to the rows that are in sight now.
    pub(crate) fn watch(&mut self) -> (usize, usize) {
        (std::mem::replace(&mut self.lowest, usize::MAX), self.levels.len())
    }

    /// Whether there has been one since.
    pub(crate) fn went_below(&mut self, (before, height): (usize, usize)) -> bool {
        let correlated = self.lowest < height;
        self.lowest = before.min(self.lowest);
        correlated
    }

    /// A level that something refers to.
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

    /// Begins to bind a `FROM`, and says where that of the query around it began.
    pub(crate) fn begin_from(&mut self) -> usize {
        std::mem::replace(&mut self.from, self.levels.len())
    }

    /// Takes that back.
    pub(crate) fn end_from(&mut self, before: usize) {
        self.from = before;
    }

    /// Hides the left sides of the joins around a place in the same `FROM`, and says which were visible.
    pub(crate) fn hide_lateral(&mut self) -> Vec<bool> {
        let own = self.levels.get_mut(self.from..).unwrap_or_default();
        let lateral = own.iter_mut().rev().take_while(|it| it.clause == Clause::Lateral);
        lateral.map(|level| std::mem::replace(&mut level.visible, false)).collect()
    }

    /// Takes that back.
    pub(crate) fn show_lateral(&mut self, visible: Vec<bool>) {
        for (level, visible) in self.levels.iter_mut().rev().zip(visible) {
            level.visible = visible;
        }
    }

    fn visible(&self) -> impl Iterator<Item = (usize, &Level)> {
        self.levels.iter().enumerate().rev().filter(|(_, level)| level.visible)
    }

    /// Every relation in sight or hidden, the innermost level first.
    pub(crate) fn relations(&self) -> impl Iterator<Item = &NamedRelation> {
        self.levels.iter().rev().flat_map(|level| &level.namespace.relations)
    }

    /// The column that a bare name means: of the innermost level that has one.
    pub(crate) fn find_column(&self, name: &str) -> Result<Option<Found>, Ambiguous> {
        for (place, level) in self.visible() {
            let mut matching = level.namespace.columns.iter().filter(|it| it.name == name);
            match (matching.next(), matching.next()) {
                (Some(_), Some(_)) => return Err(Ambiguous),
                (Some(one), None) => return Ok(Some((place, one.clone()))),
                (None, _) => {}
            }
        }
        Ok(None)
    }

    /// The relation that a name before a point means, and the place of its level.
    pub(crate) fn find_relation(
        &self,
        schema: Option<&str>,
        name: &str,
    ) -> Option<(usize, NamedRelation)> {
        let is_meant = |relation: &&NamedRelation| match (schema, &relation.table) {
            (None, _) => relation.name == name,
            (Some(schema), Some(table)) => {
                !table.aliased && table.schema == schema && table.name == name
            }
            (Some(_), None) => false,
        };
        self.visible().find_map(|(place, level)| {
            Some((place, level.namespace.relations.iter().find(is_meant)?.clone()))
        })
    }

    /// The only relation of a kind that is in sight at the innermost level with one, and the place of that level, which
    /// lies within another one if that is given.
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

    /// The column in sight that an expression is, if it is nothing more.
    pub(crate) fn plain_column(&self, expr: &Expr) -> Option<&NamedColumn> {
        let (depth, column) = match expr {
            Expr::Column(column, _) => (0, *column),
            Expr::Outer { depth, column, .. } => (*depth, *column),
            _ => return None,
        };
        self.enclosing(depth)?.namespace.column_at(column)
    }

    /// A value at a level as it is seen from the innermost one, noted as used at a position.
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
    /// A namespace of one relation, whose row it is.
    pub(crate) fn of(relation: NamedRelation) -> Self {
        let columns = relation.columns.clone();
        Self { width: columns.len(), relations: vec![relation], columns }
    }

    /// The named column at an offset in the row.
    pub(crate) fn column_at(&self, offset: usize) -> Option<&NamedColumn> {
        let mut columns = self.relations.iter().flat_map(|relation| &relation.columns);
        columns.find(|it| matches!(it.expr, Expr::Column(place, _) if place == offset))
    }

    /// Moves everything that many columns to the right.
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
    /// A column of a level's row.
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
