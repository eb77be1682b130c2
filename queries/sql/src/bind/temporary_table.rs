//! Binds `CREATE TEMP TABLE`, and `COPY` into a temporary table.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_executor::plan::references::has_subquery;
use rotabase_executor::plan::{Expr, OutputColumn};
use rotabase_executor::relation::Column;
use rotabase_values::error::{Result, SqlError, bail, error};
use rotabase_values::{PgType, text};
use sqlparser::ast;

use super::binder::Binder;
use super::definition::no_schema;
use super::parameters::Parameters;
use super::query::with_queries::WithContext;
use super::scope::Clause;
use crate::bound::{Bound, CopyFrom, WritingWith};
use crate::catalog::{Entry, SystemColumn, TEMPORARY, real_schema};
use crate::copy_options::{CopyConflict, ScheduleLoad};
use crate::statement::{ColumnNode, CopyNode, TableContent, TableElement, TableNode};
use crate::temporary::{CreateTable, TemporaryCopy, TemporaryStatement};

/// The maximum number of columns in a table, as in PostgreSQL.
const COLUMNS_MAX: usize = 1600;

impl Binder<'_> {
    pub(super) fn bind_create_table(mut self, node: &TableNode) -> Result<Bound> {
        let position = self.text.at_name(&node.name);
        let name = self.temporary_name(&node.name).map_err(|error| error.at(position))?.to_owned();
        let (columns, source) = match &node.content {
            TableContent::Elements(elements) => (self.bind_table_elements(elements)?, None),
            TableContent::Query { columns: names, query, with_data } => {
                self.with.expect(WithContext::Top);
                let plan = self.bind_query(query)?;
                if names.len() > plan.columns.len() {
                    bail!(SYNTAX_ERROR, "too many column names were specified");
                }
                let mut columns: Vec<Column> = plan.columns.iter().map(column_for).collect();
                for (column, name) in columns.iter_mut().zip(names) {
                    column.name = name.value.clone().into();
                }
                let is_new = self.catalog.find(Some(TEMPORARY), &name, &[]).is_none();
                (columns, (*with_data && is_new).then_some(plan))
            }
        };
        check_columns(&columns)?;
        // A query that does not run must not run its data-modifying `WITH` queries either.
        let writes = if source.is_some() { self.with.writes } else { Vec::new() };
        let parameters = self.parameters.finish()?;
        let body = Bound::Temporary(TemporaryStatement::CreateTable(Box::new(CreateTable {
            tag: node.tag(),
            name,
            columns,
            if_not_exists: node.if_not_exists,
            on_commit: node.on_commit,
            source,
            parameters: parameters.clone(),
        })));
        if writes.is_empty() {
            return Ok(body);
        }
        Ok(Bound::With(WritingWith { writes, body: Box::new(body), parameters }))
    }

    /// Returns the unqualified name of a new temporary relation. Rejects any schema but the temporary one.
    pub(super) fn temporary_name<'n>(&self, name: &'n ast::ObjectName) -> Result<&'n str> {
        let (schema, own) = self.name_parts(name)?;
        let error = match schema.map(real_schema) {
            None | Some(TEMPORARY) => return Ok(own),
            Some(schema) if !self.catalog.has_schema(schema) => no_schema(schema),
            Some(_) => error!(
                INVALID_TABLE_DEFINITION,
                "cannot create temporary relation in non-temporary schema"
            ),
        };
        Err(error)
    }

    fn bind_table_elements(&mut self, elements: &[TableElement]) -> Result<Vec<Column>> {
        self.parameters = Parameters::forbidden();
        let mut columns = Vec::new();
        for element in elements {
            match element {
                TableElement::Column(column) => columns.push(self.bind_column_definition(column)?),
                TableElement::Like(name, included) => {
                    columns.extend(self.columns_like(name, included)?);
                }
            }
            check_column_count(&columns)?;
        }
        Ok(columns)
    }

    fn bind_column_definition(&mut self, node: &ColumnNode) -> Result<Column> {
        let (ty, typmod) = self.data_type(&node.ty)?;
        let column = Column { not_null: node.not_null, ..new_column(&node.name, ty, typmod) };
        let Some((default, written)) = &node.default else { return Ok(column) };
        let value = self.without_columns(Clause::Default, |binder| binder.bind_expr(default))?;
        if has_subquery(&value) {
            let message = "cannot use subquery in DEFAULT expression";
            return Err(SqlError::unsupported(message).at(self.text.at_expr(default)));
        }
        let is_untyped = value.ty() == PgType::Unknown;
        let value = self.assign(value, &column, Some(default))?;
        let shown = match &value {
            Expr::Literal(constant, _) if constant.is_null() => return Ok(column),
            Expr::Literal(constant, _) if is_untyped => {
                let constant = text::to_string(constant, ty, self.settings);
                format!("'{}'::{ty}", constant.replace('\'', "''"))
            }
            _ => written.clone(),
        };
        Ok(Column { default: Some(shown.into()), bound_default: Some(Arc::new(value)), ..column })
    }

    /// Returns the columns that `LIKE` copies. A generated column becomes an ordinary, nullable one.
    fn columns_like(&mut self, name: &ast::ObjectName, included: &[&str]) -> Result<Vec<Column>> {
        let relation = match self.find_entry(name)? {
            Entry::Relation(relation) => relation,
            Entry::View(view) => {
                return Ok(self.bind_view(&view, None)?.columns.iter().map(column_for).collect());
            }
        };
        self.view.privileges.read(&relation);
        let (schema, includes) = (relation.schema(), |property: &str| included.contains(&property));
        let columns = schema.declared_columns();
        if (includes("indexes") && !schema.indexes.is_empty())
            || (includes("generated") && columns.iter().any(|column| column.maintained))
        {
            let message = format!(
                "LIKE cannot copy the keys, indexes and generated columns of \"{}\"",
                schema.name
            );
            return Err(SqlError::unsupported(message)
                .with_detail("A column of a temporary table can only have DEFAULT and NOT NULL.")
                .with_hint("Use INCLUDING DEFAULTS.")
                .at(self.text.at_name(name)));
        }
        let copy = |column: &Column| {
            let has_default = includes("defaults") && !column.maintained;
            Column {
                not_null: column.not_null && !column.maintained,
                default: column.default.clone().filter(|_| has_default),
                bound_default: column.bound_default.clone().filter(|_| has_default),
                comment: if includes("comments") { column.comment } else { "" },
                ..new_column(&column.name, column.ty, column.typmod)
            }
        };
        Ok(columns.iter().map(copy).collect())
    }
}

fn new_column(name: &str, ty: PgType, typmod: i32) -> Column {
    Column { name: name.to_owned().into(), typmod, ..Column::nullable("", ty) }
}

fn column_for(output: &OutputColumn) -> Column {
    new_column(&output.name, output.ty, output.typmod)
}

fn check_column_count(columns: &[Column]) -> Result<()> {
    if columns.len() > COLUMNS_MAX {
        bail!(TOO_MANY_COLUMNS, "tables can have at most {COLUMNS_MAX} columns");
    }
    Ok(())
}

fn check_columns(columns: &[Column]) -> Result<()> {
    check_column_count(columns)?;
    let mut names = BTreeSet::new();
    for Column { name, ty, .. } in columns {
        if !names.insert(name) {
            bail!(DUPLICATE_COLUMN, "column \"{name}\" specified more than once");
        }
        if SystemColumn::named(name).is_some() {
            bail!(DUPLICATE_COLUMN, "column name \"{name}\" conflicts with a system column name");
        }
        if ty.category() == b'P' || *ty == PgType::Unknown {
            bail!(INVALID_TABLE_DEFINITION, "column \"{name}\" has pseudo-type {ty}");
        }
    }
    Ok(())
}

/// Completes a COPY into a temporary table. Rejects the options that the table's name allows in the schedule.
pub(super) fn bind_temporary_copy(
    node: &CopyNode,
    copy: CopyFrom,
    row: Vec<Expr>,
) -> Result<Bound> {
    let ScheduleLoad { format, delimiter, .. } = node.schedule.clone();
    let format = format.filter(|it| matches!(it.as_str(), "text" | "csv" | "binary"));
    let standard = ScheduleLoad { format, delimiter, ..ScheduleLoad::default() };
    if copy.options.on_conflict != CopyConflict::Refuse || node.schedule != standard {
        return Err(SqlError::unsupported(
            "COPY into a temporary table accepts only PostgreSQL's options",
        )
        .with_hint("To load the schedule, drop the temporary table of this name first."));
    }
    Ok(Bound::Temporary(TemporaryStatement::Copy(Arc::new(TemporaryCopy { copy, row }))))
}
