//! Binds row constructors, whole-row references and field access, and infers the field names and types of record
//! expressions.
//!
//! The binder tracks the field names of records, so that values need not store them. An expression therefore has one
//! set of names.

use std::sync::Arc;

use rotabase_executor::plan::Expr;
use rotabase_executor::relation::{Relation, RelationSchema};
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::functions::ScalarFunction;
use rotabase_values::functions::row_fields::{
    ATTACH_FIELD_NAMES, DECLARE_FIELDS, FIELDS_MAX, RowField, RowFields, carries_field_names,
    default_name,
};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, Expr as Ast};

use crate::bind::binder::Binder;
use crate::bind::scope::{AGGREGATES, NamedRelation, SETS, WINDOWS};
use crate::catalog::Entry;
use crate::parse::rewrite::{ALL_FIELDS, MARK};

/// The most fields of a row constructor, as in PostgreSQL.
const ROW_ENTRIES_MAX: usize = 1664;

/// The functions whose results contain the field names of their arguments.
const JSON_BUILDERS: [&str; 12] = [
    "array_to_json",
    "json_agg",
    "json_build_array",
    "json_build_object",
    "json_object_agg",
    "jsonb_agg",
    "jsonb_build_array",
    "jsonb_build_object",
    "jsonb_object_agg",
    "row_to_json",
    "to_json",
    "to_jsonb",
];

impl Binder<'_> {
    /// Binds the entries of a row constructor or of a row of `VALUES`. `x.*` expands to the fields of `x`.
    pub(crate) fn bind_row<'e>(
        &mut self,
        entries: impl IntoIterator<Item = &'e Ast>,
    ) -> Result<Vec<Expr>> {
        let mut values = Vec::new();
        for entry in entries {
            match self.expand_star(entry)? {
                Some(targets) => values.extend(targets.into_iter().map(|target| target.expr)),
                None => values.push(self.bind_expr(entry)?),
            }
            if values.len() > ROW_ENTRIES_MAX {
                let message = format!("ROW expressions can have at most {ROW_ENTRIES_MAX} entries");
                return Err(SqlError::new(SqlState::TOO_MANY_COLUMNS, message));
            }
        }
        Ok(values)
    }

    /// Returns the fields of a record or an array of records, as far as they are known before execution.
    pub(crate) fn record_fields(&self, expr: &Expr) -> RowFields {
        self.fields_at(expr, 0)
    }

    /// Like [`Self::record_fields`], for an expression over the level that is `base` levels outside the innermost one.
    fn fields_at(&self, expr: &Expr, base: usize) -> RowFields {
        if !has_fields(expr.ty()) {
            return RowFields::default();
        }
        match expr {
            Expr::Column(column, _) => self.column_fields(*column, base),
            Expr::Outer { depth, column, .. } => self.column_fields(*column, base + depth),
            Expr::Row(values) => {
                let field = |(place, value): (usize, &Expr)| RowField {
                    name: default_name(place),
                    ty: value.ty(),
                    fields: self.fields_at(value, base),
                };
                values.iter().enumerate().map(field).collect()
            }
            Expr::Field { record, field, .. } => {
                let fields = self.fields_at(record, base).list();
                fields.into_iter().nth(*field).map_or_default(|it| it.fields)
            }
            Expr::Call(call) => match call.arguments.as_slice() {
                [_, Expr::Literal(fields, _)] if carries_field_names(call.function) => {
                    RowFields::from_datum(fields)
                }
                [array, _] if call.function.name == "array_remove" => self.fields_at(array, base),
                arguments => self.common_fields(arguments, base),
            },
            Expr::Case { branches, otherwise, .. } => {
                let results = branches.iter().map(|(_, result)| result);
                self.common_fields(results.chain([&**otherwise]), base)
            }
            Expr::Let { operands, body } => match &**body {
                // This is `NULLIF`, the only construct whose result is one of its shared operands.
                Expr::Case { otherwise, .. } if let Expr::Operand(number, _) = **otherwise => {
                    self.common_fields(operands.get(number), base)
                }
                body => self.fields_at(body, base),
            },
            Expr::Coalesce(inputs, _)
            | Expr::Extreme { inputs, .. }
            | Expr::Array { elements: inputs, .. } => self.common_fields(inputs, base),
            Expr::Subscript { array, .. } | Expr::Slice { array, .. } => {
                self.fields_at(array, base)
            }
            _ => RowFields::default(),
        }
    }

    /// Merges the fields of the records among `inputs`. This describes the result of a construct that returns one of
    /// its inputs, as polymorphic functions do.
    pub(crate) fn common_fields<'e>(
        &self,
        inputs: impl IntoIterator<Item = &'e Expr>,
        base: usize,
    ) -> RowFields {
        let each = inputs.into_iter().map(|input| self.fields_at(input, base));
        each.fold(RowFields::Unknown, RowFields::merge)
    }

    fn column_fields(&self, column: usize, depth: usize) -> RowFields {
        let Some(level) = self.scopes.enclosing(depth) else { return RowFields::default() };
        let fields = match column {
            SETS.. => level.sets.get(column - SETS).map(|call| match call.columns.as_slice() {
                [_] => self.common_fields(&call.arguments, depth),
                several => several.iter().map(|(name, ty)| plain_field(name, *ty)).collect(),
            }),
            WINDOWS.. => {
                let call = level.windows.get(column - WINDOWS);
                call.map(|call| self.common_fields(&call.arguments, depth))
            }
            AGGREGATES.. => level.aggregates.get(column - AGGREGATES).map(|call| {
                let sorted = call.order.iter().filter(|_| call.function.ordered_set);
                let inputs = call.arguments.iter().chain(sorted.map(|key| &key.expression));
                self.common_fields(inputs, depth)
            }),
            _ => level.namespace.column_at(column).map(|it| it.fields.clone()),
        };
        fields.unwrap_or_default()
    }

    /// Attaches field names to a record that is an argument of a function that builds JSON.
    pub(crate) fn json_argument(&self, function: &str, argument: Expr) -> Result<Expr> {
        if !has_fields(argument.ty()) || !JSON_BUILDERS.contains(&function) {
            return Ok(argument);
        }
        let fields = self.record_fields(&argument);
        let named = annotate(&ATTACH_FIELD_NAMES, argument, &fields)?;
        if fields.has_mixed_names() {
            let message = format!("{function} of rows with differing field names is not supported");
            return Err(SqlError::unsupported(message)
                .with_hint("Convert each kind of row to JSON before combining them."));
        }
        Ok(named)
    }

    /// Returns the relation's name if `expr` is a plain whole-row reference.
    pub(crate) fn whole_row_name<'e>(&self, expr: &'e Ast) -> Option<&'e ast::Ident> {
        let name = match super::strip(expr) {
            Ast::Identifier(name) if matches!(self.scopes.find_column(&name.value), Ok(None)) => {
                name
            }
            Ast::CompoundIdentifier(parts) if parts.len() == 2 && is_star(&parts[1]) => &parts[0],
            _ => return None,
        };
        let (_, relation) = self.scopes.find_relation(None, &name.value)?;
        (!relation.scalar).then_some(name)
    }

    /// Returns the table whose row type a type name denotes, if any.
    pub(super) fn row_type(&self, data_type: &ast::DataType) -> Option<Arc<dyn Relation>> {
        let ast::DataType::Custom(name, _) = data_type else { return None };
        if !matches!(self.data_type(data_type), Ok((PgType::Record, _))) {
            return None;
        }
        match self.find_entry(name) {
            Ok(Entry::Relation(relation)) => Some(relation),
            _ => None,
        }
    }

    /// Casts a record to the row type of a table. A row constructor is cast field by field.
    pub(super) fn cast_to_row_type(
        &mut self,
        value: Expr,
        table: &RelationSchema,
        origin: &Ast,
    ) -> Result<Expr> {
        let at = self.text.at_expr(origin);
        let fields: RowFields =
            table.declared_columns().iter().map(|it| plain_field(&it.name, it.ty)).collect();
        let cannot_cast = |detail: &str| {
            let message = format!("cannot cast type record to {}", table.name);
            SqlError::new(SqlState::CANNOT_COERCE, message).with_detail(detail).at(at)
        };
        let value = match value {
            Expr::Row(values) if values.len() == table.columns.len() => {
                let pairs = values.into_iter().zip(table.columns.iter());
                let cast =
                    pairs.map(|(value, it)| self.cast(value, (it.ty, -1), Some(origin), |_| at));
                Expr::Row(cast.collect::<Result<_>>()?)
            }
            Expr::Row(values) if values.len() < table.columns.len() => {
                return Err(cannot_cast("Input has too few columns."));
            }
            Expr::Row(_) => return Err(cannot_cast("Input has too many columns.")),
            other => self.cast(other, (PgType::Record, -1), Some(origin), |_| at)?,
        };
        let given = self.record_fields(&value);
        let types = given.list().into_iter().map(|field| field.ty);
        if !matches!(given, RowFields::Unknown) && !types.eq(table.columns.iter().map(|it| it.ty)) {
            return Err(cannot_cast(
                "The fields of the input differ from the columns of the table.",
            ));
        }
        declare_fields(value, &fields)
    }

    /// Binds `(record).field`.
    pub(super) fn bind_field(
        &mut self,
        record: Expr,
        root: &Ast,
        field: &ast::Ident,
    ) -> Result<Expr> {
        let (ty, name) = (record.ty(), &field.value);
        let error = |state, message: String| {
            SqlError::new(state, message).at(self.text.at_expr(root).or(self.text.at_ident(field)))
        };
        if is_star(field) {
            let message = "row expansion via \"*\" is not supported here".to_owned();
            return Err(error(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        if ty != PgType::Record {
            let message = format!(
                "column notation .{name} applied to type {ty}, which is not a composite type"
            );
            return Err(error(SqlState::WRONG_OBJECT_TYPE, message));
        }
        let fields = self.record_fields(&record).list();
        let mut found =
            fields.iter().enumerate().filter(|(_, it)| it.name == *name && it.ty != PgType::Any);
        match (found.next(), found.next()) {
            (Some((field, it)), None) => {
                Ok(Expr::Field { record: Box::new(record), field, ty: it.ty })
            }
            (Some(_), Some(_)) => {
                let message = format!("column reference \"{name}\" is ambiguous");
                Err(error(SqlState::AMBIGUOUS_COLUMN, message))
            }
            (None, _) => {
                let message = format!("could not identify column \"{name}\" in record data type");
                Err(error(SqlState::UNDEFINED_COLUMN, message))
            }
        }
    }
}

/// Whether an identifier is the `*` of `x.*`.
pub(crate) fn is_star(ident: &ast::Ident) -> bool {
    ident.quote_style == Some(MARK) && ident.value == ALL_FIELDS
}

/// Returns a relation's row as one record value. The value is null in a null-extended row of an outer join. For a
/// [scalar](NamedRelation::scalar) function in `FROM`, returns the function's value instead of a record.
pub(crate) fn whole_row(relation: &NamedRelation) -> Result<Expr> {
    if let ([only], true) = (relation.columns.as_slice(), relation.scalar) {
        return Ok(only.expr.clone());
    }
    let columns = || relation.columns.iter().filter(|column| column.in_star);
    let mut row = Expr::Row(columns().map(|column| column.expr.clone()).collect());
    if let Some(marker) = &relation.presence {
        let is_missing = Expr::IsNull(Box::new(marker.clone()));
        let branches = vec![(is_missing, Expr::Literal(Datum::Null, PgType::Record))];
        row = Expr::Case { branches, otherwise: Box::new(row), ty: PgType::Record };
    }
    let renamed = relation.table.as_ref().map_or(&[][..], |table| &table.renamed);
    let fields = columns().enumerate().map(|(place, column)| RowField {
        name: renamed.get(place).unwrap_or(&column.name).clone(),
        ty: column.expr.ty(),
        fields: column.fields.clone(),
    });
    declare_fields(row, &fields.collect())
}

/// Wraps `value` in a call that declares its record fields, so that [`Binder::record_fields`] can find them. Returns
/// `value` unchanged if the fields are unknown, and fails if there are too many.
pub(crate) fn declare_fields(value: Expr, fields: &RowFields) -> Result<Expr> {
    annotate(&DECLARE_FIELDS, value, fields)
}

/// Returns an expression without the wrapper calls that only carry field names.
pub(crate) fn unannotated(mut expr: &Expr) -> &Expr {
    while let Expr::Call(call) = expr
        && carries_field_names(call.function)
    {
        expr = &call.arguments[0];
    }
    expr
}

/// Creates a field without known nested fields.
pub(crate) fn plain_field(name: &str, ty: PgType) -> RowField {
    RowField { name: name.to_owned(), ty, fields: RowFields::default() }
}

fn has_fields(ty: PgType) -> bool {
    matches!(ty, PgType::Record | PgType::RecordArray)
}

fn annotate(function: &'static ScalarFunction, value: Expr, fields: &RowFields) -> Result<Expr> {
    if matches!(fields, RowFields::Unknown) {
        return Ok(value);
    }
    if !fields.is_within_limit() {
        return Err(error!(PROGRAM_LIMIT_EXCEEDED, "record has too many fields")
            .with_detail(format!("A record may have {FIELDS_MAX} fields, nested ones included."))
            .with_hint("Select individual columns instead of whole rows."));
    }
    let ty = value.ty();
    let arguments = vec![value, Expr::Literal(fields.to_datum(), PgType::Record)];
    Ok(Expr::call(function, arguments, ty))
}
