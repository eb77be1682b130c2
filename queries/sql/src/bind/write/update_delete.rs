//! Binds `UPDATE` and `DELETE`: builds the plan that finds the target rows, and extracts the expected version for
//! optimistic locking.

use std::sync::Arc;

use rotabase_executor::plan::references::uses_row;
use rotabase_executor::plan::{Expr, JoinKind, OutputColumn, Plan, PlanNode, SortKey};
use rotabase_executor::relation::{Relation, RelationSchema};
use rotabase_values::PgType;
use rotabase_values::error::{Result, syntax};
use sqlparser::ast::{self, FromTable, TableFactor, TableWithJoins, UpdateTableFromKind};

use super::conditions::{Overwrite, equality, reads_derived_columns};
use crate::bind::binder::{Binder, unsupported};
use crate::bind::query::from::{FromItem, scan};
use crate::bind::query::select::filtered;
use crate::bind::query::sorted;
use crate::bind::scope::{Clause, Level, NamedRelation, Namespace};
use crate::bound::{Delete, Update};

impl Binder<'_> {
    /// Binds an UPDATE; the parameters' types are filled in by the caller.
    pub(crate) fn bind_update(&mut self, update: &ast::Update) -> Result<Update> {
        let ast::Update {
            update_token: _,
            optimizer_hints: _,
            table,
            assignments,
            from,
            selection,
            returning,
            output,
            or,
            order_by,
            limit,
            on_cluster,
            settings,
        } = update;
        let has_options = on_cluster.is_some() || settings.is_some();
        if has_options
            || output.is_some()
            || or.is_some()
            || !order_by.is_empty()
            || limit.is_some()
        {
            return Err(syntax("syntax error in UPDATE"));
        }
        let from = match from {
            None => &[],
            Some(UpdateTableFromKind::AfterSet(from)) => from.as_slice(),
            Some(UpdateTableFromKind::BeforeSet(_)) => {
                return Err(syntax("syntax error at or near \"FROM\""));
            }
        };
        let (table, (plan, names)) = self.bind_target_rows(table, from, "update")?;
        let schema = Arc::clone(table.schema());
        let level = Level::new(names, Clause::UpdateSet);
        let ((assigned, defaulted, predicate), level) = self.with_level(level, |binder| {
            let (assigned, defaulted) = binder.bind_all_assigned(assignments, &schema)?;
            Ok((assigned, defaulted, binder.bind_clause(Clause::Where, selection.as_ref())?))
        })?;
        let overwrite = Overwrite::of(&schema, Some(&assigned), predicate.as_ref());
        let values = assigned.iter().map(|(_, value)| value);
        let reads_derived = reads_derived_columns(&schema, values.chain(&predicate));
        let (plan, expected_version) = self.apply_condition(plan, predicate, &schema)?;
        let plan = deduplicate_targets(plan, &schema, !from.is_empty());
        let returning = self.bind_returning(returning.as_deref(), level.namespace, &assigned)?;
        let returned = returning.iter().flat_map(|it| &it.expressions);
        let (columns, values) = assigned.into_iter().unzip();
        Ok(Update {
            overwrite,
            reads_derived: reads_derived || reads_derived_columns(&schema, returned),
            table,
            columns,
            defaulted,
            source: with_values(plan, values),
            expected_version,
            returning,
            parameters: Vec::new(),
        })
    }

    /// Binds a DELETE; the parameters' types are filled in by the caller.
    pub(crate) fn bind_delete(&mut self, delete: &ast::Delete) -> Result<Delete> {
        let ast::Delete {
            delete_token: _,
            optimizer_hints: _,
            tables,
            from,
            using,
            selection,
            returning,
            output,
            order_by,
            limit,
            on_cluster,
            settings,
        } = delete;
        let (FromTable::WithFromKeyword(from), true) = (from, tables.is_empty()) else {
            return Err(syntax("syntax error in DELETE"));
        };
        let has_options = on_cluster.is_some() || settings.is_some();
        if has_options || output.is_some() || !order_by.is_empty() || limit.is_some() {
            return Err(syntax("syntax error in DELETE"));
        }
        let [table] = from.as_slice() else { return Err(syntax("syntax error at or near \",\"")) };
        let using = using.as_deref().unwrap_or_default();
        let (table, (plan, names)) = self.bind_target_rows(table, using, "delete from")?;
        let schema = Arc::clone(table.schema());
        let level = Level::new(names, Clause::Where);
        let (predicate, level) =
            self.with_level(level, |binder| binder.bind_clause(Clause::Where, selection.as_ref()))?;
        let overwrite = Overwrite::of(&schema, None, predicate.as_ref());
        let reads_derived = reads_derived_columns(&schema, predicate.iter());
        let (plan, expected_version) = self.apply_condition(plan, predicate, &schema)?;
        let source = deduplicate_targets(plan, &schema, !using.is_empty());
        let returning = self.bind_returning(returning.as_deref(), level.namespace, &[])?;
        let returned = returning.iter().flat_map(|it| &it.expressions);
        Ok(Delete {
            overwrite,
            reads_derived: reads_derived || reads_derived_columns(&schema, returned),
            table,
            source,
            expected_version,
            returning,
            parameters: Vec::new(),
        })
    }

    /// Binds the target table and joins it with the relations in `others`.
    fn bind_target_rows(
        &mut self,
        table: &TableWithJoins,
        others: &[TableWithJoins],
        verb: &str,
    ) -> Result<(Arc<dyn Relation>, FromItem)> {
        let (
            TableFactor::Table {
                name,
                alias,
                args: None,
                version: None,
                with_ordinality: false,
                sample: None,
                json_path: None,
                with_hints,
                partitions,
                index_directives,
                inheritance: _,
            },
            [],
        ) = (&table.relation, table.joins.as_slice())
        else {
            return Err(unsupported("this target of a data-modifying statement"));
        };
        if !with_hints.is_empty() || !partitions.is_empty() || !index_directives.is_empty() {
            self.reject_foreign_syntax("a hint or partition of a table")?;
        }
        let relation = self.writable(name, verb)?;
        let (plan, mut victim) = scan(&relation);
        if let Some(alias) = alias {
            if !alias.columns.is_empty() {
                return Err(
                    syntax("syntax error at or near \"(\"").at(self.text.at_ident(&alias.name))
                );
            }
            rename(&mut victim, &alias.name.value);
        }
        let names = Namespace::of(victim);
        if others.is_empty() {
            return Ok((relation, (plan, names)));
        }
        let other = self.bind_from(others)?;
        let constraint = ast::JoinConstraint::None;
        Ok((relation, self.join((plan, names), other, JoinKind::Inner, false, &constraint)?))
    }

    /// Applies the `WHERE` condition to `plan`, and extracts the expected version from a `version = ..` conjunct.
    ///
    /// The aggregate checks that version when it handles the command. If the condition identifies one row by a unique
    /// key, the conjunct is dropped from the filter, because the projection may lag behind the version that the client
    /// has seen.
    fn apply_condition(
        &mut self,
        plan: Plan,
        predicate: Option<Expr>,
        schema: &RelationSchema,
    ) -> Result<(Plan, Option<Expr>)> {
        let Some(predicate) = predicate else { return Ok((plan, None)) };
        if schema.is_temporary() {
            return Ok((filtered(plan, predicate), None));
        }
        let mut conjuncts = match predicate {
            Expr::And(parts) => parts,
            one => vec![one],
        };
        let version =
            schema.columns.iter().position(|it| it.name == "version" && it.ty == PgType::Int8);
        let found = version.and_then(|version| {
            conjuncts
                .iter()
                .enumerate()
                .find_map(|(n, it)| Some((n, equal_to(it, version)?.clone())))
        });
        let mut expected = None;
        if let Some((n, value)) = found {
            if identifies_one_row(&conjuncts, schema) {
                conjuncts.remove(n);
            }
            expected = Some(self.coerce(value, PgType::Int8, None)?);
        }
        let plan = match conjuncts.len() {
            0 => plan,
            1 => filtered(plan, conjuncts.remove(0)),
            _ => filtered(plan, Expr::And(conjuncts)),
        };
        Ok((plan, expected))
    }
}

fn rename(named: &mut NamedRelation, alias: &str) {
    alias.clone_into(&mut named.name);
    named.table.iter_mut().for_each(|table| table.aliased = true);
}

/// Returns `value` if the conjunct is `column = value` and the value does not depend on the row.
fn equal_to(conjunct: &Expr, column: usize) -> Option<&Expr> {
    let [left, right] = equality(conjunct)?;
    let is_column = |expr: &Expr| matches!(expr, Expr::Column(place, _) if *place == column);
    let fixed = |expr: &Expr| !matches!(expr, Expr::Subquery(_)) && !uses_row(expr);
    let mut sides = [(left, right), (right, left)].into_iter();
    sides.find(|(column, value)| is_column(column) && fixed(value)).map(|(_, value)| value)
}

/// Whether conjuncts give a value to each column of a unique index.
fn identifies_one_row(conjuncts: &[Expr], schema: &RelationSchema) -> bool {
    let given =
        |column: &usize| conjuncts.iter().any(|conjunct| equal_to(conjunct, *column).is_some());
    schema.indexes.iter().filter(|index| index.unique).any(|index| index.columns.iter().all(given))
}

/// Removes duplicate target rows after a join. As in PostgreSQL, only the first match of each row is used.
fn deduplicate_targets(plan: Plan, schema: &RelationSchema, joined: bool) -> Plan {
    let Some(key) = schema.indexes.iter().find(|index| index.primary).filter(|_| joined) else {
        return plan;
    };
    let columns: Vec<Expr> =
        key.columns.iter().map(|place| Expr::Column(*place, schema.columns[*place].ty)).collect();
    let keys = columns.iter().cloned().map(SortKey::ascending).collect();
    sorted(plan, keys).wrap(|input| PlanNode::Distinct { input, on: Some(columns) })
}

/// Adds a projection that appends the new column values to each row.
fn with_values(plan: Plan, values: Vec<Expr>) -> Plan {
    let mut expressions = plan.row();
    let mut columns = plan.columns.to_vec();
    for value in values {
        columns.push(OutputColumn::computed("?column?", value.ty()));
        expressions.push(value);
    }
    plan.project(expressions, columns)
}
