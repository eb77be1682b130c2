//! Binds the select list, whose entries are called targets. Expands `*` and derives default column names as PostgreSQL
//! does.

use rotabase_executor::plan::{Expr, OutputColumn, size};
use rotabase_values::PgType;
use rotabase_values::error::{Result, SqlError, SqlState, error, syntax};
use rotabase_values::functions::row_fields::{RowField, RowFields};
use sqlparser::ast::{self, Expr as Ast, SelectItem, SetExpr, WildcardAdditionalOptions};

use crate::bind::binder::{Binder, unsupported};
use crate::bind::expression::data_type::{keyword_type, type_column_name};
use crate::bind::expression::record::{is_star, unannotated};
use crate::bind::expression::special::trim_function;
use crate::bind::expression::strip;
use crate::bind::scope::NamedColumn;
use crate::parse::rewrite::{MARK, NOTHING};

/// The maximum number of targets, as in PostgreSQL.
const TARGETS_MAX: usize = 1664;

/// Rejects a count above [`TARGETS_MAX`]. The limit also applies to grouping and sort keys, because they are compared
/// pairwise.
pub(crate) fn check_count(targets: usize) -> Result<()> {
    if targets <= TARGETS_MAX {
        return Ok(());
    }
    Err(error!(TOO_MANY_COLUMNS, "target lists can have at most {TARGETS_MAX} entries"))
}

/// An entry of the select list during binding.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub(crate) expr: Expr,
    pub(crate) name: String,
    pub(crate) typmod: i32,
    pub(crate) origin: (u32, i16),
    /// The field names and types, if the value is a record.
    pub(crate) fields: RowFields,
    /// Whether the target exists only for `ORDER BY` or `DISTINCT ON`. It then cannot be referenced by name or number.
    pub(crate) hidden: bool,
    /// The target's column references, as a range in the level's `uses`.
    pub(crate) uses: std::ops::Range<usize>,
    /// The position in the statement text.
    pub(crate) position: Option<usize>,
}

impl Target {
    /// Returns the description of the target as a result column.
    pub(crate) fn column(&self) -> OutputColumn {
        let name = self.name.clone();
        OutputColumn { name, ty: self.expr.ty(), typmod: self.typmod, origin: self.origin }
    }
}

impl Binder<'_> {
    /// Binds a select list or a `RETURNING` list.
    pub(crate) fn bind_targets(&mut self, items: &[SelectItem]) -> Result<Vec<Target>> {
        let mut targets = Vec::with_capacity(items.len());
        for item in items {
            match item {
                SelectItem::UnnamedExpr(Ast::Identifier(ident))
                    if ident.quote_style == Some(MARK) && ident.value == NOTHING => {}
                SelectItem::UnnamedExpr(expr) => match self.expand_star(expr)? {
                    Some(expanded) => targets.extend(expanded),
                    None => targets.push(self.bind_unnamed_target(expr)?),
                },
                SelectItem::ExprWithAlias { expr, alias } => match self.expand_star(expr)? {
                    Some(expanded) => targets.extend(expanded),
                    None => targets.push(self.bind_target(expr, alias.value.clone())?),
                },
                SelectItem::Wildcard(options) => {
                    check_wildcard(options)?;
                    targets.extend(self.expand_all(options)?);
                }
                SelectItem::QualifiedWildcard(..) => {
                    return Err(SqlError::internal("x.* is rewritten before it is parsed"));
                }
                SelectItem::ExprWithAliases { .. } => return Err(unsupported("a list of aliases")),
            }
            check_count(targets.len())?;
        }
        Ok(targets)
    }

    /// Binds an expression without an alias. A subquery passes on the name of its column, which may come from `*`.
    fn bind_unnamed_target(&mut self, ast: &Ast) -> Result<Target> {
        let mut target = self.bind_target(ast, column_name(ast))?;
        if let (Ast::Subquery(_), Expr::Subquery(subquery)) =
            (strip(ast), unannotated(&target.expr))
            && let Some(column) = subquery.plan.columns.first()
        {
            target.name.clone_from(&column.name);
        }
        Ok(target)
    }

    /// Binds one expression of the list.
    pub(crate) fn bind_target(&mut self, ast: &Ast, name: String) -> Result<Target> {
        let start = self.scopes.level().uses.len();
        let expr = self.bind_expr(ast)?;
        let end = self.scopes.level().uses.len();
        let (mut typmod, mut origin) = (-1, (0, 0));
        match strip(ast) {
            Ast::Cast { data_type, .. } => {
                typmod = self.data_type(data_type).map_or(-1, |(_, typmod)| typmod);
            }
            Ast::TypedString(typed) => {
                typmod = self.literal_type(&typed.data_type).map_or(-1, |(_, typmod)| typmod);
            }
            Ast::Identifier(_) | Ast::CompoundIdentifier(_) => {
                if let Some(column) = self.scopes.plain_column(&expr) {
                    (typmod, origin) = (column.typmod, column.origin);
                }
            }
            _ => {}
        }
        let fields = self.record_fields(&expr);
        let position = self.text.at_expr(ast);
        Ok(Target { expr, name, typmod, origin, fields, hidden: false, uses: start..end, position })
    }

    /// Expands `*`.
    fn expand_all(&mut self, options: &WildcardAdditionalOptions) -> Result<Vec<Target>> {
        let at = self.text.at(options.wildcard_token.0.span.start);
        let level = self.scopes.level();
        if level.namespace.relations.is_empty() {
            return Err(syntax("SELECT * with no tables specified is not valid").at(at));
        }
        let columns = level.namespace.columns.clone();
        Ok(self.column_targets(self.scopes.height() - 1, columns, at))
    }

    /// Expands `relation.*` or `(record).*`. Returns `None` for any other expression.
    pub(crate) fn expand_star(&mut self, expr: &Ast) -> Result<Option<Vec<Target>>> {
        match strip(expr) {
            Ast::CompoundIdentifier(parts) if parts.last().is_some_and(is_star) => {
                self.expand_relation(parts).map(Some)
            }
            Ast::CompoundFieldAccess { root, access_chain } => match access_chain.as_slice() {
                [path @ .., ast::AccessExpr::Dot(Ast::Identifier(star))] if is_star(star) => {
                    if let ([], Some(relation)) = (path, self.whole_row_name(root)) {
                        return self.expand_relation(&[relation.clone(), star.clone()]).map(Some);
                    }
                    let record = self.bind_access(root, path)?;
                    self.expand_record(&record, self.text.at_ident(star)).map(Some)
                }
                _ => Ok(None),
            },
            _ => Ok(None),
        }
    }

    /// Expands `relation.*`.
    fn expand_relation(&mut self, parts: &[ast::Ident]) -> Result<Vec<Target>> {
        let at = self.text.at_ident(&parts[0]);
        let (schema, relation) = match parts {
            [relation, _] => (None, relation),
            [schema, relation, _] => (Some(schema.value.as_str()), relation),
            [database, schema, relation, _] => {
                self.check_database(database, parts)?;
                (Some(schema.value.as_str()), relation)
            }
            _ => return Err(syntax("improper qualified name (too many dotted names)").at(at)),
        };
        let Some((level, found)) = self.scopes.find_relation(schema, &relation.value) else {
            return Err(self.no_such_relation(schema, relation, &parts[0]));
        };
        Ok(self.column_targets(level, found.columns.clone(), at))
    }

    /// Expands `(record).*`.
    fn expand_record(&self, record: &Expr, position: Option<usize>) -> Result<Vec<Target>> {
        let fields = self.record_fields(record);
        if record.ty() != PgType::Record || !fields.has_fixed_types() {
            let message = match record.ty() {
                PgType::Record => "record type has not been registered".to_owned(),
                other => format!("type {other} is not composite"),
            };
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, message).at(position));
        }
        self.budget.charge(fields.list().len().saturating_mul(size::of_expression(record)))?;
        let target = |(field, RowField { name, ty, fields })| Target {
            expr: Expr::Field { record: Box::new(record.clone()), field, ty },
            name,
            typmod: -1,
            origin: (0, 0),
            fields,
            hidden: false,
            uses: 0..0,
            position,
        };
        Ok(fields.list().into_iter().enumerate().map(target).collect())
    }

    /// One target for each of a level's columns that `*` includes.
    fn column_targets(
        &mut self,
        level: usize,
        columns: Vec<NamedColumn>,
        position: Option<usize>,
    ) -> Vec<Target> {
        let target = |NamedColumn { name, expr, typmod, origin, fields, .. }| {
            self.budget.count(size::of_expression(&expr));
            let start = self.scopes.level().uses.len();
            let expr = self.scopes.refer(level, expr, position);
            let uses = start..self.scopes.level().uses.len();
            Target { expr, name, typmod, origin, fields, hidden: false, uses, position }
        };
        columns.into_iter().filter(|column| column.in_star).map(target).collect()
    }
}

fn check_wildcard(options: &WildcardAdditionalOptions) -> Result<()> {
    let WildcardAdditionalOptions {
        wildcard_token: _,
        opt_ilike,
        opt_exclude,
        opt_except,
        opt_replace,
        opt_rename,
        opt_alias,
    } = options;
    let plain = opt_ilike.is_none()
        && opt_exclude.is_none()
        && opt_except.is_none()
        && opt_replace.is_none()
        && opt_rename.is_none()
        && opt_alias.is_none();
    if plain { Ok(()) } else { Err(unsupported("an option of *")) }
}

/// Returns the default column name of an expression, as under "SELECT List" in PostgreSQL's manual.
///
/// A name shows through the expressions that wrap it, so `origin::text` is named `origin`. Without such a name, the
/// outermost type or `CASE` names the column, so `1::int::text` is named `text`.
pub(crate) fn column_name(expr: &Ast) -> String {
    let layers = || std::iter::successors(Some(expr), |&layer| wrapped_expr(layer));
    layers()
        .find_map(own_name)
        .or_else(|| layers().find_map(fallback_name))
        .unwrap_or_else(|| "?column?".to_owned())
}

/// Returns the operand whose name shows through an expression.
fn wrapped_expr(expr: &Ast) -> Option<&Ast> {
    match expr {
        Ast::Nested(inner)
        | Ast::Collate { expr: inner, .. }
        | Ast::Cast { expr: inner, .. }
        | Ast::CompoundFieldAccess { root: inner, .. } => Some(inner),
        Ast::Case { else_result, .. } => else_result.as_deref(),
        _ => None,
    }
}

/// Returns the name of the column, field or function that an expression refers to, ignoring its operands.
fn own_name(expr: &Ast) -> Option<String> {
    let name: &str = match expr {
        Ast::Identifier(ident) => &ident.value,
        Ast::CompoundIdentifier(parts) => &parts.iter().rfind(|it| !is_star(it))?.value,
        Ast::CompoundFieldAccess { access_chain, .. } => {
            access_chain.iter().rev().find_map(|access| match access {
                ast::AccessExpr::Dot(Ast::Identifier(field)) => Some(field.value.as_str()),
                _ => None,
            })?
        }
        Ast::Subquery(query) => return query_column_name(query),
        Ast::Function(function) => &function.name.0.last()?.as_ident()?.value,

        // Constructs with a syntax of their own are named like function calls.
        Ast::Array(_) => "array",
        Ast::Tuple(_) => "row",
        Ast::Exists { negated: false, .. } => "exists",
        Ast::Extract { .. } => "extract",
        Ast::AtTimeZone { .. } => "timezone",
        Ast::Ceil { .. } => "ceil",
        Ast::Floor { .. } => "floor",
        Ast::Position { .. } => "position",
        Ast::Overlay { .. } => "overlay",
        Ast::Substring { shorthand: true, .. } => "substr",
        Ast::Substring { shorthand: false, .. } => "substring",
        Ast::Trim { trim_where, .. } => trim_function(*trim_where),
        Ast::BinaryOp { op: ast::BinaryOperator::Overlaps, .. } => "overlaps",
        _ => return None,
    };
    Some(name.to_owned())
}

/// Returns the name of a cast, a typed literal or a `CASE` that wraps no named expression.
fn fallback_name(expr: &Ast) -> Option<String> {
    match expr {
        Ast::Cast { data_type, .. } => Some(type_name(data_type)),
        Ast::TypedString(typed) => Some(type_name(&typed.data_type)),
        Ast::Interval(_) => Some("interval".to_owned()),
        Ast::Case { .. } => Some("case".to_owned()),
        _ => None,
    }
}

/// The name of a subquery's first column.
fn query_column_name(query: &ast::Query) -> Option<String> {
    let mut body = &*query.body;
    loop {
        match body {
            SetExpr::Select(select) => {
                return match select.projection.first()? {
                    SelectItem::UnnamedExpr(expr) => Some(column_name(expr)),
                    SelectItem::ExprWithAlias { alias, .. } => Some(alias.value.clone()),
                    _ => None,
                };
            }
            SetExpr::SetOperation { left, .. } => body = left,
            SetExpr::Query(query) => body = &query.body,
            SetExpr::Values(_) => return Some("column1".to_owned()),
            _ => return None,
        }
    }
}

/// Returns the `pg_type` name that PostgreSQL's grammar maps a type to, such as `int4` for `integer`.
fn type_name(data_type: &ast::DataType) -> String {
    use ast::{ArrayElemTypeDef as Element, DataType as D};
    match data_type {
        D::Array(Element::SquareBracket(element, _) | Element::Qualified(element, _)) => {
            type_name(element)
        }
        D::Custom(name, _) => {
            let Some(ident) = name.0.last().and_then(|part| part.as_ident()) else {
                return name.to_string();
            };
            let known = PgType::from_name(&ident.value)
                .filter(|_| ident.quote_style.is_none() && name.0.len() == 1);
            known.map_or_else(|| ident.value.clone(), |ty| type_column_name(ty).to_owned())
        }
        // An invalid type needs no name, because binding its cast fails.
        other => keyword_type(other).map_or("", |(ty, _)| type_column_name(ty)).to_owned(),
    }
}
