//! Resolves column and whole-row references in the current scopes, and builds the errors for unknown and ambiguous
//! names.

use rotabase_executor::plan::Expr;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use sqlparser::ast;

use super::binder::Binder;
use super::expression::record::{is_star, whole_row};
use super::scope::{Ambiguous, NamedRelation};
use super::{fuzzy, system_column};
use crate::catalog::SystemColumn;

impl Binder<'_> {
    /// Binds an unqualified name as a column, a system column or a whole-row reference.
    pub(crate) fn bind_name(&mut self, ident: &ast::Ident) -> Result<Expr> {
        let found = self.scopes.find_column(&ident.value);
        let found = found.map_err(|Ambiguous| self.ambiguous(ident, ident))?;
        if let Some(system) = SystemColumn::named(&ident.value) {
            let within = found.as_ref().map(|(level, _)| *level);
            let table = self.scopes.find_only(within, &system_column::has_system_columns);
            let table = table.map_err(|Ambiguous| self.ambiguous(ident, ident))?;
            if let Some((level, table)) = table
                && let Some(value) = system_column::value(system, &table)
            {
                return Ok(self.refer(level, value, ident));
            }
        }
        if let Some((level, column)) = found {
            return Ok(self.refer(level, column, ident));
        }
        if let Some((level, relation)) = self.scopes.find_relation(None, &ident.value) {
            let row = whole_row(relation)?;
            return Ok(self.refer(level, row, ident));
        }
        Err(self.no_such_column(None, ident))
    }

    /// Binds `relation.column` and `schema.relation.column`.
    pub(crate) fn bind_qualified_name(&mut self, parts: &[ast::Ident]) -> Result<Expr> {
        let (schema, relation, column) = match parts {
            [relation, column] => (None, relation, column),
            [schema, relation, column] => (Some(schema.value.as_str()), relation, column),
            [database, schema, relation, column] => {
                self.check_database(database, parts)?;
                (Some(schema.value.as_str()), relation, column)
            }
            _ => {
                let name: Vec<&str> = parts.iter().map(|part| part.value.as_str()).collect();
                let message =
                    format!("improper qualified name (too many dotted names): {}", name.join("."));
                let at = parts.first().and_then(|part| self.text.at_ident(part));
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, message).at(at));
            }
        };
        let first = &parts[0];
        let Some((level, found)) = self.scopes.find_relation(schema, &relation.value) else {
            return Err(self.no_such_relation(schema, relation, first));
        };
        if is_star(column) {
            return Ok(self.refer(level, whole_row(found)?, first));
        }
        let mut matching = found.columns.iter().filter(|it| it.name == column.value);
        match (matching.next(), matching.next()) {
            (Some(one), None) => Ok(self.refer(level, one.expr.clone(), first)),
            (Some(_), Some(_)) => Err(self.ambiguous(column, first)),
            (None, _) => {
                let system = SystemColumn::named(&column.value);
                if let Some(value) = system.and_then(|it| system_column::value(it, found)) {
                    return Ok(self.refer(level, value, first));
                }
                let mut error = self.no_such_column(Some(relation), column);
                error.position = self.text.at_ident(first);
                Err(error)
            }
        }
    }

    /// Rejects a name that is qualified with a database other than the current one.
    pub(crate) fn check_database(&self, database: &ast::Ident, name: &[ast::Ident]) -> Result<()> {
        if database.value == self.settings.database {
            return Ok(());
        }
        let name: Vec<&str> = name.iter().map(|part| part.value.as_str()).collect();
        let message = format!("cross-database references are not implemented: {}", name.join("."));
        Err(SqlError::unsupported(message).at(self.text.at_ident(database)))
    }

    /// Converts `expr`, which is over the row of the level at stack index `level`, into a reference from the innermost
    /// level.
    pub(crate) fn refer(&mut self, level: usize, expr: Expr, at: &ast::Ident) -> Expr {
        let position = self.text.at_ident(at);
        self.budget.count(rotabase_executor::plan::size::of_expression(&expr) - 1);
        self.scopes.refer(level, expr, position)
    }

    fn ambiguous(&self, column: &ast::Ident, at: &ast::Ident) -> SqlError {
        error!(AMBIGUOUS_COLUMN, "column reference \"{}\" is ambiguous", column.value)
            .at(self.text.at_ident(at))
    }

    /// Returns the error for a column qualifier that matches no visible relation.
    pub(crate) fn no_such_relation(
        &self,
        schema: Option<&str>,
        relation: &ast::Ident,
        at: &ast::Ident,
    ) -> SqlError {
        let name = &relation.value;
        let error = |message: String| {
            SqlError::new(SqlState::UNDEFINED_TABLE, message).at(self.text.at_ident(at))
        };
        let meant = |it: &&NamedRelation| {
            let table = it.table.as_ref();
            it.name == *name && schema.is_none()
                || table.is_some_and(|table| {
                    table.name == *name && schema.is_none_or(|it| it == table.schema)
                })
        };
        let Some(hidden) = self.scopes.relations().find(meant) else {
            return error(format!("missing FROM-clause entry for table \"{name}\""));
        };
        let visible = self.scopes.find_relation(None, &hidden.name).is_some();
        let hint = if visible && hidden.name != *name {
            format!("Perhaps you meant to reference the table alias \"{}\".", hidden.name)
        } else {
            let name = &hidden.name;
            format!(
                "There is an entry for table \"{name}\", but it cannot be referenced from this part of the query."
            )
        };
        error(format!("invalid reference to FROM-clause entry for table \"{name}\""))
            .with_hint(hint)
    }

    /// Returns the error for an unknown column, with a hint that suggests similar columns as PostgreSQL does.
    pub(crate) fn no_such_column(
        &self,
        relation: Option<&ast::Ident>,
        column: &ast::Ident,
    ) -> SqlError {
        let name = &column.value;
        let message = match relation {
            Some(relation) => format!("column {}.{name} does not exist", relation.value),
            None => format!("column \"{name}\" does not exist"),
        };
        let mut guess = fuzzy::ColumnSuggestion::default();
        let alias = relation.map(|relation| relation.value.as_str());
        let mut error =
            SqlError::new(SqlState::UNDEFINED_COLUMN, message).at(self.text.at_ident(column));
        for relation in self.scopes.relations() {
            let penalty = alias.map_or(0, |alias| strsim::levenshtein(alias, &relation.name));
            for column in &relation.columns {
                if column.name == *name && penalty == 0 {
                    return error.with_hint(format!(
                        "There is a column named \"{name}\" in table \"{}\", \
                         but it cannot be referenced from this part of the query.",
                        relation.name
                    ));
                }
                guess.consider(penalty, &relation.name, &column.name, name);
            }
        }
        error.hint = guess.hint().or_else(|| self.column_hint(name));
        error
    }
}

/// Returns the parts of a possibly qualified name.
pub(crate) fn dotted_parts(name: &ast::ObjectName) -> Vec<&str> {
    name.0.iter().filter_map(|part| part.as_ident()).map(|it| it.value.as_str()).collect()
}
