//! Resolves the target table and columns of a write, checks that they are writable, and binds column defaults.

use std::sync::Arc;

use rotabase_executor::plan::Expr;
use rotabase_executor::relation::{Column, Relation, RelationKind, RelationSchema};
use rotabase_executor::tables::Target;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::functions::{CoercionContext, length_coercion};
use sqlparser::ast;

use crate::bind::binder::Binder;
use crate::bind::expression::coerce::apply_step;
use crate::bind::hints::{read_only_hint, target_column_hint};
use crate::bind::scope::Clause;
use crate::catalog::{Entry, PG_CATALOG};
use crate::dump;
use crate::parse::parse_expressions;
use crate::parse::token_cursor::TokenCursor;

impl Binder<'_> {
    /// Resolves the target table of a write, and rejects read-only relations. `verb` is for the error: `insert into`,
    /// `update`, `delete from` or `copy to`.
    pub(crate) fn writable(&self, name: &ast::ObjectName, verb: &str) -> Result<Arc<dyn Relation>> {
        let entry = self.find_entry(name)?;
        let relation = match &entry {
            Entry::Relation(relation) => relation,
            Entry::View(view) => return Err(cannot_write(verb, &view.name)),
        };
        let schema = relation.schema();
        if schema.schema == PG_CATALOG {
            let message = format!("permission denied: \"{}\" is a system catalog", schema.name);
            return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        match schema.kind {
            RelationKind::Table => Ok(Arc::clone(relation)),
            RelationKind::View => Err(cannot_write(verb, &schema.name)),
        }
    }

    /// Returns the read-only relation `name`, if the session is loading a dump. Its rows are then skipped.
    pub(crate) fn skipped_in_restore(&self, name: &ast::ObjectName) -> Option<Arc<dyn Relation>> {
        match dump::is_restoring(self.settings).then(|| self.find_entry(name)) {
            Some(Ok(Entry::Relation(it))) if dump::is_read_only(it.schema()) => Some(it),
            _ => None,
        }
    }

    /// Resolves a column name to its position in the table.
    pub(crate) fn column_position(
        &self,
        schema: &RelationSchema,
        ident: &ast::Ident,
    ) -> Result<usize> {
        let (name, table) = (&ident.value, &schema.name);
        schema.declared_columns().iter().position(|it| it.name == *name).ok_or_else(|| {
            let error = error!(
                UNDEFINED_COLUMN,
                "column \"{name}\" of relation \"{table}\" does not exist"
            );
            SqlError { hint: target_column_hint(schema, name), ..error }
                .at(self.text.at_ident(ident))
        })
    }

    /// Resolves a target column list to positions. Rejects duplicates.
    pub(crate) fn column_positions(
        &self,
        schema: &RelationSchema,
        idents: &[ast::Ident],
    ) -> Result<Vec<usize>> {
        let mut places = Vec::with_capacity(idents.len());
        for ident in idents {
            let place = self.column_position(schema, ident)?;
            if places.contains(&place) {
                let message = format!("column \"{}\" specified more than once", ident.value);
                return Err(SqlError::new(SqlState::DUPLICATE_COLUMN, message)
                    .at(self.text.at_ident(ident)));
            }
            places.push(place);
        }
        Ok(places)
    }

    /// Returns the expressions that turn values for the `given` columns into a whole row, with defaults and type modifiers.
    pub(crate) fn complete_row(
        &mut self,
        schema: &RelationSchema,
        given: &[usize],
    ) -> Result<Vec<Expr>> {
        let mut row = Vec::new();
        for (place, column) in schema.declared_columns().iter().enumerate() {
            let value = match given.iter().position(|it| *it == place) {
                Some(at) => Expr::Column(at, column.ty),
                None => self.default_value(schema, place)?,
            };
            row.push(with_typmod(value, column));
        }
        Ok(row)
    }

    /// Parses and binds a column's default expression. Returns null if the column has none.
    pub(crate) fn default_value(&mut self, schema: &RelationSchema, place: usize) -> Result<Expr> {
        let column = &schema.columns[place];
        if let Some(bound) = &column.bound_default {
            return Ok(Expr::clone(bound));
        }
        let Some(text) = column.default.as_deref() else {
            return Ok(Expr::Literal(Datum::Null, column.ty));
        };
        let text: Arc<str> = Arc::from(text);
        let lexed = crate::parse::lex::lex(&text, self.budget)?;
        let parsed =
            parse_expressions(&TokenCursor::new(&lexed.tokens, &lexed.positions, self.budget))?;
        let Some(ast) = parsed.first() else { return Ok(Expr::Literal(Datum::Null, column.ty)) };
        let text = std::mem::take(&mut self.text);
        let bound = self.without_columns(Clause::Default, |binder| {
            let bound = binder.bind_expr(ast)?;
            binder.assign(bound, column, None)
        });
        self.text = text;
        bound
    }
}

/// Rounds an assigned value, or checks its length, as the column's type modifier requires.
pub(super) fn with_typmod(value: Expr, column: &Column) -> Expr {
    length_coercion(column.ty, column.typmod, CoercionContext::Assignment)
        .into_iter()
        .fold(value, apply_step)
}

/// Returns the error for writing to a read-only relation.
fn cannot_write(verb: &str, name: &str) -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "cannot {verb} view \"{name}\"")
        .with_detail(format!("Relation \"{name}\" is read-only."))
        .with_hint(read_only_hint(name))
}

/// Whether a column is generated, so that statements cannot assign it.
pub(super) fn is_maintained(schema: &RelationSchema, place: usize) -> bool {
    Target::of_relation(schema).is_some_and(|target| !target.insertable(place))
}

/// Rejects a generated column as the target of an inserted value.
pub(crate) fn check_insertable(schema: &RelationSchema, place: usize) -> Result<()> {
    if !is_maintained(schema, place) {
        return Ok(());
    }
    let name = &schema.columns[place].name;
    Err(error!(GENERATED_ALWAYS, "cannot insert a non-DEFAULT value into column \"{name}\"")
        .with_detail(format!("Column \"{name}\" is a generated column.")))
}
