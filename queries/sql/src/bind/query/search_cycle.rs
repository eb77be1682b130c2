//! Binds the `SEARCH` and `CYCLE` clauses of a recursive CTE.
//!
//! Both clauses add columns to the CTE. The recursive term is extended to return the previous row's values of these
//! columns after its own columns, and a projection computes the next values from them.

use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode};
use rotabase_values::error::{Result, SqlError, bail, syntax};
use rotabase_values::functions::row_fields::{RowField, RowFields};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, Cte, Expr as Ast, Ident, SelectItem, SetExpr, TableFactor};

use super::check_comparable;
use super::select::filtered;
use crate::bind::binder::Binder;
use crate::bind::expression::record::plain_field;
use crate::bind::scope::Clause;
use crate::parse::clauses::{BREADTH_FIRST, CYCLE};
use crate::parse::rewrite::MARK;

/// The unbound `SEARCH` and `CYCLE` clauses of one CTE, which [`crate::parse::clauses`] encodes as pseudo-CTEs.
#[derive(Clone, Copy, Default)]
pub(super) struct Traversal<'q> {
    search: Option<&'q Cte>,
    cycle: Option<&'q Cte>,
}

/// The bound `SEARCH` and `CYCLE` clauses of one CTE.
#[derive(Default)]
pub(super) struct BoundTraversal {
    search: Option<Search>,
    cycle: Option<Cycle>,
    /// The added columns: the sequence column of `SEARCH`, then the mark and path columns of `CYCLE`.
    added: Vec<OutputColumn>,
}

struct Search {
    keys: Vec<Expr>,
    breadth_first: bool,
}

struct Cycle {
    keys: Vec<Expr>,
    /// The mark of a row that closes a cycle.
    closed: Expr,
    /// The mark of every other row.
    open: Expr,
}

/// Pairs each CTE of a `WITH` clause with its `SEARCH` and `CYCLE` clauses.
pub(super) fn split_clauses(entries: &[Cte]) -> Vec<(&Cte, Traversal<'_>)> {
    let mut queries: Vec<(&Cte, Traversal<'_>)> = Vec::with_capacity(entries.len());
    for entry in entries {
        let name = &entry.alias.name;
        match queries.last_mut().filter(|_| name.quote_style == Some(MARK)) {
            Some((_, clauses)) if name.value == CYCLE => clauses.cycle = Some(entry),
            Some((_, clauses)) => clauses.search = Some(entry),
            None => queries.push((entry, Traversal::default())),
        }
    }
    queries
}

impl BoundTraversal {
    pub(super) fn added_columns(&self) -> usize {
        self.added.len()
    }

    /// Returns the recursive term with the previous row's added columns appended to its select list. Returns `None` if
    /// there are no added columns, or if the term is not a `SELECT` with the recursive reference in its own `FROM`.
    pub(super) fn extend_term(&self, cte: &Cte, term: &SetExpr) -> Option<SetExpr> {
        if self.added.is_empty() {
            return None;
        }
        let mut extended = term.clone();
        let mut body = &mut extended;
        while let SetExpr::Query(query) = body {
            body = &mut query.body;
        }
        let SetExpr::Select(select) = body else { return None };
        let alias = select.from.iter().find_map(|it| reference_name(it, &cte.alias.name))?.clone();
        select.projection.extend(self.added.iter().map(|column| {
            let name = vec![alias.clone(), Ident::with_quote('"', &column.name)];
            SelectItem::UnnamedExpr(Ast::CompoundIdentifier(name))
        }));
        Some(extended)
    }
}

impl Binder<'_> {
    /// Rejects `SEARCH` and `CYCLE` on a CTE that is not recursive.
    pub(super) fn reject_traversal(&self, cte: &Cte, clauses: Traversal<'_>) -> Result<()> {
        if clauses.search.is_none() && clauses.cycle.is_none() {
            return Ok(());
        }
        Err(syntax("WITH query is not recursive").at(self.text.at_ident(&cte.alias.name)))
    }

    /// Binds the clauses over the query's columns, and appends the fields of the added columns to `fields`.
    pub(super) fn bind_traversal(
        &mut self,
        clauses: Traversal<'_>,
        columns: &[OutputColumn],
        fields: &mut Vec<RowFields>,
    ) -> Result<BoundTraversal> {
        let mut tracking = BoundTraversal::default();
        if let Some(clause) = clauses.search {
            let at = self.text.at_ident(&clause.alias.name);
            let (keys, mut key_fields, [sequence]) =
                split_columns(clause, "search", columns, fields).map_err(|it| it.at(at))?;
            check_unused(sequence, "search sequence", columns).map_err(|it| it.at(at))?;
            let breadth_first = clause.alias.name.value == BREADTH_FIRST;
            if breadth_first {
                key_fields.insert(0, plain_field("*DEPTH*", PgType::Int8));
            }
            let ty = if breadth_first { PgType::Record } else { PgType::RecordArray };
            tracking.added.push(OutputColumn::computed(sequence, ty));
            fields.push(key_fields.into_iter().collect());
            tracking.search = Some(Search { keys, breadth_first });
        }
        if let Some(clause) = clauses.cycle {
            let at = self.text.at_ident(&clause.alias.name);
            let (keys, key_fields, [mark, path]) =
                split_columns(clause, "cycle", columns, fields).map_err(|it| it.at(at))?;
            check_cycle_names(mark, path, columns, &tracking.added).map_err(|it| it.at(at))?;
            for key in &keys {
                check_comparable(key.ty(), "equality").map_err(|it| it.at(at))?;
            }
            let [closed, open] = self.bind_marks(clause)?;
            tracking.added.push(OutputColumn::computed(mark, closed.ty()));
            tracking.added.push(OutputColumn::computed(path, PgType::RecordArray));
            fields.extend([RowFields::default(), key_fields.into_iter().collect()]);
            tracking.cycle = Some(Cycle { keys, closed, open });
        }
        Ok(tracking)
    }

    /// Binds the constants of `TO .. DEFAULT ..` and coerces them to their common type.
    fn bind_marks(&mut self, clause: &Cte) -> Result<[Expr; 2]> {
        let malformed = || SqlError::internal("a CYCLE clause does not have two mark values");
        let SetExpr::Values(values) = &*clause.query.body else { return Err(malformed()) };
        let origins: Vec<&Ast> = values.rows.iter().flat_map(|row| &row.content).collect();
        let is_constant =
            |it: &&&Ast| matches!(it, Ast::Value(_) | Ast::TypedString(_) | Ast::Interval(_));
        if let Some(other) = origins.iter().find(|it| !is_constant(it)) {
            return Err(
                syntax("the mark values of CYCLE must be constants").at(self.text.at_expr(other))
            );
        }
        let marks =
            self.without_columns(Clause::Values, |binder| binder.bind_row(origins.clone()))?;
        let (marks, ty) = self.unify(marks, "CYCLE", &origins)?;
        check_comparable(ty, "equality")?;
        marks.try_into().map_err(|_| malformed())
    }

    /// Appends the initial values of the added columns to the non-recursive term.
    pub(super) fn track_start(&self, tracking: &BoundTraversal, start: Plan) -> Result<Plan> {
        if tracking.added.is_empty() {
            return Ok(start);
        }
        let mut expressions = start.row();
        if let Some(Search { keys, breadth_first }) = &tracking.search {
            let depth = Expr::Literal(Datum::Int8(0), PgType::Int8);
            expressions.push(if *breadth_first { ranked(depth, keys) } else { one_step(keys) });
        }
        if let Some(Cycle { keys, open, .. }) = &tracking.cycle {
            expressions.extend([open.clone(), one_step(keys)]);
        }
        let columns: Vec<_> = start.columns.iter().chain(&tracking.added).cloned().collect();
        Ok(start.project(expressions, columns))
    }

    /// Replaces the previous row's values of the added columns by the next ones. A row that closed a cycle has no
    /// successors.
    pub(super) fn track_step(&mut self, tracking: &BoundTraversal, mut step: Plan) -> Result<Plan> {
        if tracking.added.is_empty() {
            return Ok(step);
        }
        let origin = Ast::Value(ast::Value::Null.into());
        let mut expressions = step.row();
        let previous = expressions.split_off(expressions.len() - tracking.added.len());
        if let (Some(Search { keys, breadth_first }), [sequence, ..]) =
            (&tracking.search, previous.as_slice())
        {
            expressions.push(if *breadth_first {
                let record = Box::new(sequence.clone());
                let depth = Expr::Field { record, field: 0, ty: PgType::Int8 };
                let one = Expr::Literal(Datum::Int8(1), PgType::Int8);
                ranked(self.operator("+", depth, &origin, one, &origin)?, keys)
            } else {
                self.operator("||", sequence.clone(), &origin, one_step(keys), &origin)?
            });
        }
        if let (Some(Cycle { keys, closed, open }), [.., mark, path]) =
            (&tracking.cycle, previous.as_slice())
        {
            let is_open = self.operator("<>", mark.clone(), &origin, closed.clone(), &origin)?;
            step = filtered(step, is_open);
            let operator = self.comparison_of("=", PgType::Record, &origin)?;
            let (left, array) = (Box::new(Expr::Row(keys.clone())), Box::new(path.clone()));
            let branches =
                vec![(Expr::Quantified { left, operator, array, all: false }, closed.clone())];
            let mark = Expr::Case { branches, otherwise: Box::new(open.clone()), ty: mark.ty() };
            let path = self.operator("||", path.clone(), &origin, one_step(keys), &origin)?;
            expressions.extend([mark, path]);
        }
        Ok(step.wrap(|input| PlanNode::Project { input, expressions }))
    }
}

/// Splits a clause's column list. Returns the key expressions, the keys as record fields, and the names of the `N`
/// added columns.
fn split_columns<'q, const N: usize>(
    clause: &'q Cte,
    kind: &str,
    columns: &[OutputColumn],
    fields: &[RowFields],
) -> Result<(Vec<Expr>, Vec<RowField>, [&'q str; N])> {
    let names: Vec<&str> = clause.alias.columns.iter().map(|it| it.name.value.as_str()).collect();
    let Some((listed, added)) = names.split_last_chunk::<N>() else {
        return Err(SqlError::internal("a SEARCH or CYCLE clause adds no column"));
    };
    let (mut keys, mut key_fields) = (Vec::new(), Vec::new());
    for (number, name) in listed.iter().enumerate() {
        let Some(place) = columns.iter().position(|column| column.name == *name) else {
            return Err(syntax(format!("{kind} column \"{name}\" not in WITH query column list")));
        };
        if listed[..number].contains(name) {
            bail!(DUPLICATE_COLUMN, "{kind} column \"{name}\" specified more than once");
        }
        let (ty, fields) = (columns[place].ty, fields.get(place).cloned().unwrap_or_default());
        keys.push(Expr::Column(place, ty));
        key_fields.push(RowField { name: (*name).to_owned(), ty, fields });
    }
    Ok((keys, key_fields, *added))
}

fn check_unused(name: &str, role: &str, columns: &[OutputColumn]) -> Result<()> {
    if columns.iter().all(|column| column.name != name) {
        return Ok(());
    }
    Err(syntax(format!("{role} column name \"{name}\" already used in WITH query column list")))
}

fn check_cycle_names(
    mark: &str,
    path: &str,
    columns: &[OutputColumn],
    sequence: &[OutputColumn],
) -> Result<()> {
    check_unused(mark, "cycle mark", columns)?;
    check_unused(path, "cycle path", columns)?;
    let (first, second) = match sequence {
        _ if mark == path => ("cycle mark", "cycle path"),
        [sequence] if sequence.name == mark => ("search sequence", "cycle mark"),
        [sequence] if sequence.name == path => ("search sequence", "cycle path"),
        _ => return Ok(()),
    };
    Err(syntax(format!("{first} column name and {second} column name are the same")))
}

/// Returns the alias or name under which a `FROM` item refers to the CTE `query`.
fn reference_name<'q>(item: &'q ast::TableWithJoins, query: &Ident) -> Option<&'q Ident> {
    let mut factors =
        std::iter::once(&item.relation).chain(item.joins.iter().map(|it| &it.relation));
    factors.find_map(|factor| match factor {
        TableFactor::Table { name, alias, args: None, .. } => {
            let [only] = name.0.as_slice() else { return None };
            let name = only.as_ident().filter(|it| it.value == query.value)?;
            Some(alias.as_ref().map_or(name, |alias| &alias.name))
        }
        TableFactor::NestedJoin { table_with_joins, alias } => {
            let inner = reference_name(table_with_joins, query)?;
            Some(alias.as_ref().map_or(inner, |alias| &alias.name))
        }
        _ => None,
    })
}

/// Builds `ARRAY[ROW(keys)]`, a path that consists of one row.
fn one_step(keys: &[Expr]) -> Expr {
    Expr::Array { elements: vec![Expr::Row(keys.to_vec())], ty: PgType::RecordArray }
}

/// Builds `ROW(depth, keys)`, the sequence value of a breadth-first search.
fn ranked(depth: Expr, keys: &[Expr]) -> Expr {
    Expr::Row(std::iter::once(depth).chain(keys.iter().cloned()).collect())
}
