//! Binds `INSERT` with its `ON CONFLICT` clause, and the `RETURNING` clause of all writes.

use std::sync::Arc;

use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode};
use rotabase_executor::relation::RelationSchema;
use rotabase_executor::tables::Target;
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use sqlparser::ast::{
    self, ConflictTarget, Expr as Ast, OnConflictAction, OnInsert, SelectItem, SetExpr, Spanned,
    TableObject,
};

use super::conditions::Overwrite;
use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::strip;
use crate::bind::hints::target_column_hint;
use crate::bind::names::dotted_parts;
use crate::bind::query::Untyped;
use crate::bind::scope::{Clause, Level, NamedRelation, Namespace};
use crate::bound::{ConflictAction, Insert, OnConflict, Returning, Skipped};

/// The bound source of an INSERT. The fields match those of [`Insert`].
struct InsertSource {
    columns: Vec<usize>,
    source: Plan,
    defaulted: Vec<(usize, usize)>,
}

impl InsertSource {
    fn new(columns: Vec<usize>, source: Plan) -> Self {
        Self { columns, source, defaulted: Vec::new() }
    }
}

impl Binder<'_> {
    /// Returns the replacement for a dump's INSERT into a read-only relation.
    pub(crate) fn skipped_insert(&self, insert: &ast::Insert) -> Option<Skipped> {
        let TableObject::TableName(name) = &insert.table else { return None };
        let warning = crate::dump::skipped_rows(self.skipped_in_restore(name)?.schema());
        Some(Skipped { tag: "INSERT 0 0", notices: vec![warning], rest: None })
    }

    /// Binds an INSERT; the parameters' types are filled in by the caller.
    pub(crate) fn bind_insert(&mut self, insert: &ast::Insert) -> Result<Insert> {
        check_insert(insert)?;
        let TableObject::TableName(name) = &insert.table else {
            return Err(unsupported("INSERT into a function"));
        };
        let table = self.writable(name, "insert into")?;
        let schema = Arc::clone(table.schema());
        let mut listed = Vec::with_capacity(insert.columns.len());
        for column in &insert.columns {
            match column.0.as_slice() {
                [ast::ObjectNamePart::Identifier(ident)] => listed.push(ident.clone()),
                _ => return Err(unsupported("a field of a column").at(self.text.at_name(column))),
            }
        }
        let places = if listed.is_empty() {
            (0..schema.declared_columns().len()).collect()
        } else {
            self.column_positions(&schema, &listed)?
        };
        let mut rows = match &insert.source {
            None => {
                InsertSource::new(Vec::new(), Plan::new(PlanNode::Values(vec![vec![]]), Vec::new()))
            }
            Some(query) if listed.is_empty() => self
                .bind_source(query, &schema, &places, &listed)
                .map_err(|error| with_column_order(error, query, &schema))?,
            Some(query) => self.bind_source(query, &schema, &places, &listed)?,
        };
        if schema.is_temporary() {
            rows = self.with_all_columns(rows, &schema)?;
        }
        let InsertSource { columns, source, defaulted } = rows;
        let mut named = NamedRelation::of_relation(&table);
        if let Some(alias) = &insert.table_alias {
            named.name.clone_from(&alias.alias.value);
            named.table.iter_mut().for_each(|table| table.aliased = true);
        }
        let on_conflict = match &insert.on {
            None => None,
            Some(OnInsert::OnConflict(conflict)) => {
                Some(self.bind_on_conflict(conflict, &schema, &named)?)
            }
            Some(_) => return Err(syntax("syntax error at or near \"DUPLICATE\"")),
        };
        let assignments = match on_conflict.as_ref().map(|it| &it.action) {
            Some(ConflictAction::Update { assignments, .. }) => assignments.as_slice(),
            _ => &[],
        };
        let returning =
            self.bind_returning(insert.returning.as_deref(), Namespace::of(named), assignments)?;
        let parameters = Vec::new();
        Ok(Insert { table, columns, source, defaulted, on_conflict, returning, parameters })
    }

    /// Extends a source to whole rows of a temporary table.
    fn with_all_columns(
        &mut self,
        rows: InsertSource,
        schema: &RelationSchema,
    ) -> Result<InsertSource> {
        let expressions = self.complete_row(schema, &rows.columns)?;
        let columns: Vec<usize> = (0..expressions.len()).collect();
        let source = rows.source.project(expressions, output_columns(schema, &columns));
        Ok(InsertSource::new(columns, source))
    }

    /// Binds the source of an INSERT and coerces its rows to the types of the target columns.
    fn bind_source(
        &mut self,
        query: &ast::Query,
        schema: &RelationSchema,
        places: &[usize],
        listed: &[ast::Ident],
    ) -> Result<InsertSource> {
        if let SetExpr::Values(values) = &*query.body
            && query.with.is_none()
            && query.order_by.is_none()
            && query.limit_clause.is_none()
            && query.fetch.is_none()
        {
            if !query.locks.is_empty() || query.for_clause.is_some() {
                self.reject_foreign_syntax("FOR after VALUES")?;
            }
            let rows: Vec<&[Ast]> = values.rows.iter().map(|row| row.content.as_slice()).collect();
            return self.bind_rows(&rows, schema, places, listed);
        }
        let columns = places.iter().map(|place| &schema.columns[*place]);
        let types: Vec<_> = columns.map(|column| (column.ty, column.typmod)).collect();
        let plan = self.bind_query_typing(query, Untyped::Assigned(&types))?;
        let count = plan.columns.len();
        if count > places.len() {
            return Err(syntax("INSERT has more expressions than target columns")
                .at(self.last_columns.position(places.len())));
        }
        if count < places.len() && !listed.is_empty() {
            let missing = self.text.at_ident(&listed[count]);
            return Err(syntax("INSERT has more target columns than expressions").at(missing));
        }
        let places = places[..count].to_vec();
        let plan = self.assign_plan(plan, schema, &places)?;
        Ok(InsertSource::new(places, plan))
    }

    /// Binds a `VALUES` source, coercing each value directly to its column's type. Omits a column whose values are all
    /// `DEFAULT`.
    fn bind_rows(
        &mut self,
        rows: &[&[Ast]],
        schema: &RelationSchema,
        places: &[usize],
        listed: &[ast::Ident],
    ) -> Result<InsertSource> {
        let width = rows.first().map_or(0, |row| row.len());
        if let Some(uneven) = rows.iter().find(|row| row.len() != width) {
            let at = uneven.first().and_then(|it| self.text.at_expr(it));
            return Err(syntax("VALUES lists must all be the same length").at(at));
        }
        if width > places.len() {
            let at = self.text.at_expr(&rows[0][places.len()]);
            return Err(syntax("INSERT has more expressions than target columns").at(at));
        }
        if width < places.len() && !listed.is_empty() {
            let at = self.text.at_ident(&listed[width]);
            return Err(syntax("INSERT has more target columns than expressions").at(at));
        }
        let kept: Vec<usize> =
            (0..width).filter(|n| !rows.iter().all(|row| is_default(&row[*n]))).collect();
        let mut defaulted = Vec::new();
        for (number, row) in rows.iter().enumerate() {
            let left_out = kept.iter().filter(|n| is_default(&row[**n]));
            defaulted.extend(left_out.map(|n| (number, places[*n])));
        }
        let bound = self.without_columns(Clause::Values, |binder| {
            let mut bound = Vec::with_capacity(rows.len());
            for row in rows {
                let mut values = Vec::with_capacity(kept.len());
                for n in &kept {
                    let (place, ast) = (places[*n], &row[*n]);
                    values.push(if is_default(ast) {
                        binder.default_value(schema, place)?
                    } else {
                        let column = &schema.columns[place];
                        let value = binder.bind_expr(ast)?;
                        binder.assign(value, column, Some(ast))?
                    });
                }
                bound.push(values);
            }
            Ok(bound)
        })?;
        let columns: Vec<usize> = kept.into_iter().map(|n| places[n]).collect();
        let source = Plan::new(PlanNode::Values(bound), output_columns(schema, &columns));
        Ok(InsertSource { columns, source, defaulted })
    }

    /// Coerces a plan's output to the types of the table columns at `places`, with assignment casts.
    fn assign_plan(
        &mut self,
        mut plan: Plan,
        schema: &RelationSchema,
        places: &[usize],
    ) -> Result<Plan> {
        let given = std::mem::take(&mut self.last_columns);
        let assign = |binder: &mut Self, expr: Expr, n: usize| {
            let column = &schema.columns[places[n]];
            let at = given.position(n);
            binder.assign(expr, column, None).map_err(|error| error.at(at))
        };
        let output = output_columns(schema, places);
        if let PlanNode::Project { expressions, .. } = &mut plan.node {
            for (n, expr) in expressions.iter_mut().enumerate() {
                let value = std::mem::replace(expr, Expr::Row(Vec::new()));
                *expr = assign(self, value, n)?;
            }
            plan.columns = output;
            return Ok(plan);
        }
        let mut expressions = Vec::with_capacity(places.len());
        for (n, column) in plan.columns.iter().enumerate() {
            expressions.push(assign(self, Expr::Column(n, column.ty), n)?);
        }
        Ok(plan.project(expressions, output))
    }

    fn bind_on_conflict(
        &mut self,
        conflict: &ast::OnConflict,
        schema: &RelationSchema,
        named: &NamedRelation,
    ) -> Result<OnConflict> {
        let target = conflict.conflict_target.as_ref();
        let index = target.map(|it| self.conflict_index(it, schema)).transpose()?;
        let update = match &conflict.action {
            OnConflictAction::DoNothing => {
                return Ok(OnConflict { index, action: ConflictAction::Nothing });
            }
            OnConflictAction::DoUpdate(update) => update,
        };
        if index.is_none() {
            let message =
                "ON CONFLICT DO UPDATE requires inference specification or constraint name";
            let first = update.assignments.first();
            let at = first.and_then(|it| self.text.at_before(it.value.span().start, "on"));
            return Err(syntax(message)
                .with_hint("For example, ON CONFLICT (column_name).")
                .at(at));
        }
        // Unqualified names refer to the existing row, and `excluded` to the proposed row.
        let mut rows = Namespace::of(named.clone());
        let mut excluded =
            Namespace::of(NamedRelation::of_columns("excluded".to_owned(), named.columns.clone()));
        excluded.shift(rows.width);
        rows.width += excluded.width;
        rows.relations.extend(excluded.relations);
        let level = Level::new(rows, Clause::UpdateSet);
        let (action, _) = self.with_level(level, |binder| {
            let (assignments, defaulted) = binder.bind_all_assigned(&update.assignments, schema)?;
            let condition = binder.bind_clause(Clause::Where, update.selection.as_ref())?;
            let overwrite = Overwrite::of(schema, Some(&assignments), condition.as_ref());
            Ok(ConflictAction::Update { assignments, defaulted, condition, overwrite })
        })?;
        Ok(OnConflict { index, action })
    }

    /// Returns the position of the unique index that a conflict target specifies.
    fn conflict_index(&self, target: &ConflictTarget, schema: &RelationSchema) -> Result<usize> {
        match target {
            ConflictTarget::Columns { predicate: Some(_), .. } => {
                Err(SqlError::unsupported("an index predicate in ON CONFLICT is not supported")
                    .with_hint("Omit it: no index is partial."))
            }
            ConflictTarget::Columns { columns: idents, predicate: None } => {
                let mut places = Vec::with_capacity(idents.len());
                for ident in idents {
                    let place = schema.columns.iter().position(|column| column.name == ident.value);
                    places.push(place.ok_or_else(|| {
                        let error =
                            error!(UNDEFINED_COLUMN, "column \"{}\" does not exist", ident.value);
                        SqlError { hint: target_column_hint(schema, &ident.value), ..error }
                            .at(self.text.at_ident(ident))
                    })?);
                }
                let same = |columns: &[usize]| {
                    columns.iter().all(|it| places.contains(it))
                        && places.iter().all(|it| columns.contains(it))
                };
                let found = schema.indexes.iter().position(|it| it.unique && same(&it.columns));
                found.ok_or_else(|| {
                    let message = "there is no unique or exclusion constraint \
                                   matching the ON CONFLICT specification";
                    let error = SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message);
                    SqlError { hint: conflict_key_hint(schema), ..error }
                })
            }
            ConflictTarget::OnConstraint(name) => {
                let wanted = dotted_parts(name).pop().unwrap_or_default();
                let found = schema.indexes.iter().position(|it| it.unique && it.name == wanted);
                found.ok_or_else(|| {
                    let table = &schema.name;
                    error!(
                        UNDEFINED_OBJECT,
                        "constraint \"{wanted}\" for table \"{table}\" does not exist"
                    )
                })
            }
        }
    }

    /// Binds a `RETURNING` list over the columns in `names`.
    pub(crate) fn bind_returning(
        &mut self,
        items: Option<&[SelectItem]>,
        names: Namespace,
        assignments: &[(usize, Expr)],
    ) -> Result<Option<Returning>> {
        let Some(items) = items else { return Ok(None) };
        let level = Level::new(names, Clause::Returning);
        let (mut targets, _) = self.with_level(level, |binder| binder.bind_targets(items))?;
        for target in &mut targets {
            self.default_to_text(&mut target.expr)?;
        }
        let columns = targets.iter().map(crate::bind::query::target::Target::column).collect();
        let expressions = targets.into_iter().map(|target| target.expr).collect();
        let mut returning =
            Returning { expressions, assigned: Vec::new(), columns, ctes: Vec::new() };
        let shown = assignments.iter().filter(|(column, _)| returning.reads_column(*column));
        returning.assigned = shown.map(|(_, value)| value.clone()).collect();
        Ok(Some(returning))
    }
}

/// Describes the table columns at `places` as the output of an INSERT's source.
fn output_columns(schema: &RelationSchema, places: &[usize]) -> Arc<[OutputColumn]> {
    let columns = places.iter().map(|place| &schema.columns[*place]);
    columns.map(|column| OutputColumn::computed(&*column.name, column.ty)).collect()
}

/// Whether a value is the word `DEFAULT`.
pub(crate) fn is_default(value: &Ast) -> bool {
    matches!(strip(value), Ast::Identifier(ident) if ident.quote_style.is_none() && ident.value == "default")
}

/// Rejects clauses that `sqlparser` accepts for other SQL dialects.
fn check_insert(insert: &ast::Insert) -> Result<()> {
    let ast::Insert {
        insert_token: _,
        optimizer_hints: _,
        or,
        ignore,
        into,
        table: _,
        table_alias: _,
        columns: _,
        overwrite,
        source: _,
        assignments,
        partitioned,
        after_columns,
        has_table_keyword,
        on: _,
        returning: _,
        output,
        replace_into,
        priority,
        insert_alias,
        settings,
        format_clause,
        multi_table_insert_type,
        multi_table_into_clauses,
        multi_table_when_clauses,
        multi_table_else_clause,
        by_name,
        overriding,
    } = insert;
    let foreign = or.is_some()
        || *by_name
        || overriding.is_some()
        || *ignore
        || *overwrite
        || !assignments.is_empty()
        || partitioned.is_some()
        || !after_columns.is_empty()
        || *has_table_keyword
        || output.is_some()
        || *replace_into
        || priority.is_some()
        || insert_alias.is_some()
        || settings.is_some()
        || format_clause.is_some()
        || multi_table_insert_type.is_some()
        || !multi_table_into_clauses.is_empty()
        || !multi_table_when_clauses.is_empty()
        || multi_table_else_clause.is_some();
    if foreign || !into {
        return Err(syntax("syntax error in INSERT"));
    }
    Ok(())
}

/// Adds the order of a table's columns to the error for a value of `VALUES` that does not fit its column.
fn with_column_order(error: SqlError, query: &ast::Query, schema: &RelationSchema) -> SqlError {
    let is_misfit = error.state.0.starts_with("22")
        || [SqlState::DATATYPE_MISMATCH, SqlState::SYNTAX_ERROR].contains(&error.state);
    if !is_misfit
        || !matches!(*query.body, SetExpr::Values(_))
        || Target::of_relation(schema).is_none()
    {
        return error;
    }

    let columns: Vec<&str> = schema.declared_columns().iter().map(|it| &*it.name).collect();
    let order = format!(
        "List the columns after the table's name. Otherwise the values are for {}.",
        columns.join(", ")
    );
    let hint = error.hint.as_ref().map_or_else(|| order.clone(), |own| format!("{own} {order}"));
    error.with_hint(hint)
}

/// Returns the hint for an `ON CONFLICT` target that is no key of a table of the schedule.
fn conflict_key_hint(schema: &RelationSchema) -> Option<String> {
    let table = Target::of_relation(schema)?;
    let key = schema.indexes.iter().find(|index| index.primary)?;
    let columns: Vec<&str> = key.columns.iter().map(|at| &*schema.columns[*at].name).collect();

    let hint = format!("Use ON CONFLICT ({}).", columns.join(", "));
    if table != Target::Legs {
        return Some(hint);
    }
    Some(format!(
        "{hint} Designators are not unique. To match legs by designator, use COPY legs FROM \
         STDIN WITH (ON_CONFLICT update), or UPDATE and then INSERT .. WHERE NOT EXISTS."
    ))
}
