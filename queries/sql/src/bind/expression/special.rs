//! Binds SQL's special syntax for function calls, such as `EXTRACT`, `SUBSTRING`, `AT TIME ZONE` and `CURRENT_DATE`, as
//! well as `COLLATE` and `INTERVAL`.

use rotabase_executor::plan::Expr;
use rotabase_values::error::{Result, SqlError, SqlState, syntax};
use rotabase_values::functions::{CoercionContext, length_coercion};
use rotabase_values::typmod::IntervalFields;
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, CeilFloorKind, DateTimeField, Expr as Ast, TrimWhereField};

use crate::bind::binder::{Binder, unsupported};
use crate::bind::names::dotted_parts;

impl Binder<'_> {
    /// Binds an expression with special syntax. Rejects all remaining forms as unsupported.
    pub(crate) fn bind_special(&mut self, expr: &Ast) -> Result<Expr> {
        match expr {
            Ast::Extract { field, expr: value, .. } => {
                let field = Expr::Literal(Datum::text(field_name(field)), PgType::Text);
                let bound = self.bind_expr(value)?;
                let arguments = vec![field, bound];
                self.call_scalar("extract", arguments, &[value, value], self.text.at_expr(value))
            }
            Ast::AtTimeZone { timestamp, time_zone } => {
                self.bind_call(expr, "timezone", &[time_zone, timestamp])
            }
            Ast::Ceil { expr: value, field } | Ast::Floor { expr: value, field } => {
                let name = if matches!(expr, Ast::Ceil { .. }) { "ceil" } else { "floor" };
                if *field != CeilFloorKind::DateTimeField(DateTimeField::NoDateTime) {
                    let message = format!("syntax error in {}", name.to_ascii_uppercase());
                    return Err(syntax(message).at(self.text.at_expr(value)));
                }
                self.bind_call(expr, name, &[value])
            }
            Ast::Position { expr: needle, r#in } => {
                self.bind_call(expr, "position", &[r#in, needle])
            }
            Ast::Overlay { expr: value, overlay_what, overlay_from, overlay_for } => {
                let mut arguments = vec![&**value, overlay_what, overlay_from];
                arguments.extend(overlay_for.as_deref());
                self.bind_call(expr, "overlay", &arguments)
            }
            Ast::Substring { expr: value, substring_from, substring_for, shorthand, .. } => {
                let name = if *shorthand { "substr" } else { "substring" };
                let (from, length) = (substring_from.as_deref(), substring_for.as_deref());
                self.bind_substring(expr, name, value, from, length)
            }
            Ast::Trim { trim_where, trim_what, expr: value, trim_characters } => {
                let mut arguments = vec![&**value];
                arguments.extend(trim_what.as_deref());
                arguments.extend(trim_characters.iter().flatten());
                self.bind_call(expr, trim_function(*trim_where), &arguments)
            }
            Ast::Collate { expr: value, collation } => self.bind_collate(value, collation),
            Ast::Interval(interval) => self.bind_interval(interval),
            Ast::GroupingSets(_) | Ast::Cube(_) | Ast::Rollup(_) => {
                Err(syntax("grouping sets are allowed in GROUP BY only")
                    .at(self.text.at_expr(expr)))
            }
            Ast::Wildcard(_) | Ast::QualifiedWildcard(..) => {
                Err(unsupported("row expansion via \"*\" here").at(self.text.at_expr(expr)))
            }
            other => Err(unsupported(form_name(other)).at(self.text.at_expr(other))),
        }
    }

    /// Binds `arguments` and calls the `pg_catalog` function `name` with them.
    fn bind_call(&mut self, whole: &Ast, name: &str, arguments: &[&Ast]) -> Result<Expr> {
        let bound = arguments.iter().map(|it| self.bind_expr(it)).collect::<Result<_>>()?;
        self.call_scalar(name, bound, arguments, self.text.at_expr(whole))
    }

    /// Binds `SUBSTRING(x FROM a FOR b)`. The start defaults to 1, and a text after `FROM` is a pattern.
    fn bind_substring(
        &mut self,
        whole: &Ast,
        name: &str,
        value: &Ast,
        from: Option<&Ast>,
        length: Option<&Ast>,
    ) -> Result<Expr> {
        let mut arguments = vec![self.bind_expr(value)?];
        let mut origins = vec![value];
        arguments.push(match from {
            Some(from) => self.bind_expr(from)?,
            None => Expr::Literal(Datum::Int4(1), PgType::Int4),
        });
        origins.push(from.unwrap_or(value));
        if let Some(length) = length {
            let bound = self.bind_expr(length)?;
            // Without `FROM`, the length must be an integer.
            arguments.push(match from {
                None => self.coerce(bound, PgType::Int4, Some(length))?,
                Some(_) => bound,
            });
            origins.push(length);
        }
        self.call_scalar(name, arguments, &origins, self.text.at_expr(whole))
    }

    /// Binds `COLLATE`. Rotabase compares text bytewise, so it accepts only bytewise collations.
    fn bind_collate(&mut self, value: &Ast, collation: &ast::ObjectName) -> Result<Expr> {
        let bound = self.bind_expr(value)?;
        let parts = dotted_parts(collation);
        let at = self.text.at_name(collation);
        match parts.as_slice() {
            ["default" | "C" | "POSIX" | "ucs_basic"]
            | ["pg_catalog", "default" | "C" | "POSIX" | "ucs_basic"] => {}
            _ => {
                let message = format!(
                    "collation \"{}\" for encoding \"UTF8\" does not exist",
                    parts.join(".")
                );
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, message).at(at));
            }
        }
        let ty = bound.ty();
        let collatable = matches!(ty, PgType::Unknown) || ty.category() == b'S' || ty.is_array();
        if !collatable {
            let message = format!("collations are not supported by type {ty}");
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message).at(at));
        }
        Ok(bound)
    }

    /// Binds `INTERVAL '..'` with optional fields. The last field is the unit of a bare number.
    fn bind_interval(&mut self, interval: &ast::Interval) -> Result<Expr> {
        let literal = match &*interval.value {
            Ast::Value(value) => self.bind_fixed_value(value)?,
            other => return Err(syntax("syntax error in INTERVAL").at(self.text.at_expr(other))),
        };
        let Expr::Literal(Datum::Text(text), PgType::Unknown) = &literal else {
            return Err(syntax("syntax error in INTERVAL").at(self.text.at_expr(&interval.value)));
        };
        let text = text.to_string();
        let typmod = interval_typmod(interval)
            .map_err(|error| error.at(self.text.at_expr(&interval.value)))?;
        self.read_interval(&text, typmod, Some(&interval.value))
    }

    /// Binds a keyword that is a call without parentheses, such as `CURRENT_USER`. Returns `None` for an ordinary
    /// identifier.
    pub(crate) fn bind_bare_word(&mut self, ident: &ast::Ident) -> Result<Option<Expr>> {
        if ident.quote_style.is_some() {
            return Ok(None);
        }
        if ident.value == "default" {
            return Err(
                syntax("DEFAULT is not allowed in this context").at(self.text.at_ident(ident))
            );
        }
        self.bind_value_function(ident, None)
    }

    /// Binds an SQL value function such as `CURRENT_DATE`, `LOCALTIME(3)` or `CURRENT_USER`. Returns `None` for other
    /// names.
    pub(crate) fn bind_value_function(
        &mut self,
        ident: &ast::Ident,
        precision: Option<i32>,
    ) -> Result<Option<Expr>> {
        let at = self.text.at_ident(ident);
        let ty = match ident.value.as_str() {
            "current_date" => PgType::Date,
            "current_time" => PgType::TimeTz,
            "current_timestamp" => PgType::TimestampTz,
            "localtime" => PgType::Time,
            "localtimestamp" => PgType::Timestamp,
            word => {
                let function = match word {
                    "current_user" | "user" | "current_role" => "current_user",
                    "session_user" => "session_user",
                    "current_catalog" => "current_database",
                    "current_schema" => "current_schema",
                    _ => return Ok(None),
                };
                return self.call_scalar(function, vec![], &[], at).map(Some);
            }
        };
        let now = self.call_scalar("now", vec![], &[], at)?;
        let value = self.cast(now, (ty, -1), None, |_| at)?;
        let step =
            precision.and_then(|it| length_coercion(ty, it.clamp(0, 6), CoercionContext::Implicit));
        Ok(Some(step.into_iter().fold(value, super::coerce::apply_step)))
    }
}

/// Returns the function that implements a form of `TRIM`.
pub(crate) fn trim_function(side: Option<TrimWhereField>) -> &'static str {
    match side {
        None | Some(TrimWhereField::Both) => "btrim",
        Some(TrimWhereField::Leading) => "ltrim",
        Some(TrimWhereField::Trailing) => "rtrim",
    }
}

/// Returns the lower-case name of a date or time field, as `extract` expects it.
pub(crate) fn field_name(field: &DateTimeField) -> String {
    match field {
        DateTimeField::Custom(ident) => ident.value.to_ascii_lowercase(),
        DateTimeField::Week(None) => "week".to_owned(),
        other => other.to_string().to_ascii_lowercase(),
    }
}

/// The type modifier of `INTERVAL '..' DAY TO SECOND(3)`.
fn interval_typmod(interval: &ast::Interval) -> Result<i32> {
    let Some(first) = interval.leading_field.as_ref().map(field_name) else { return Ok(-1) };
    let last = interval.last_field.as_ref().map(field_name);
    let invalid = |word: &str| syntax(format!("syntax error at or near \"{word}\""));
    let fields = IntervalFields::from_names(&first, last.as_deref())
        .ok_or_else(|| invalid(last.as_deref().unwrap_or(&first)))?;
    // Only seconds have a precision. For `SECOND(3)` on its own, `sqlparser` reports it as the leading precision.
    let places = match (interval.leading_precision, interval.fractional_seconds_precision) {
        (None, places) => places,
        (Some(places), None) if first == "second" => Some(places),
        _ => return Err(invalid("(")),
    };
    fields.typmod(places.map(|it| i32::try_from(it).unwrap_or(i32::MAX)))
}

/// Returns the name of an unsupported expression form, for the error message.
fn form_name(expr: &Ast) -> &'static str {
    match expr {
        Ast::IsJson { .. } => "IS JSON",
        Ast::IsNormalized { .. } => "IS NORMALIZED",
        Ast::JsonAccess { .. } => "this access to JSON",
        Ast::In { target: ast::InTarget::Unnest(_), .. } => "IN UNNEST",
        Ast::In { .. } => "this form of IN",
        Ast::Convert { .. } => "CONVERT",
        Ast::Prefixed { .. } => "a literal with a character set",
        Ast::Lambda(_) => "a lambda function",
        _ => "this expression",
    }
}
