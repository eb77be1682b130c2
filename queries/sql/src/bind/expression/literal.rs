//! Binds literals and parameter references.

use rotabase_executor::plan::Expr;
use rotabase_values::error::{Result, syntax};
use rotabase_values::text::{self, ReadContext};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, Value};
use sqlparser::tokenizer::Span;

use crate::bind::binder::{Binder, unsupported};

impl Binder<'_> {
    /// Binds a constant or a parameter.
    pub(crate) fn bind_value(&mut self, value: &ast::ValueWithSpan) -> Result<Expr> {
        self.bind_slot(value).map_or_else(|| self.bind_fixed_value(value), Ok)
    }

    /// Like [`Self::bind_value`], but never replaces the constant with a template's slot.
    pub(crate) fn bind_fixed_value(&mut self, value: &ast::ValueWithSpan) -> Result<Expr> {
        let mut unknown = |text: &str| {
            if self.view.depth == 0 {
                self.view.privileges.event_names().note_string(text);
            }
            let text = match &mut self.view_literals {
                Some(literals) => literals.numbered(text, value.span),
                None => Datum::text(text),
            };
            Ok(Expr::Literal(text, PgType::Unknown))
        };
        match &value.value {
            Value::Number(digits, _) => self.bind_number(digits, value.span),
            Value::SingleQuotedString(text)
            | Value::EscapedStringLiteral(text)
            | Value::UnicodeStringLiteral(text)
            | Value::NationalStringLiteral(text) => unknown(text),
            Value::DollarQuotedString(text) => unknown(&text.value),
            Value::Boolean(it) => Ok(Expr::Literal(Datum::Bool(*it), PgType::Bool)),
            Value::Null => Ok(Expr::Literal(Datum::Null, PgType::Unknown)),
            Value::Placeholder(name) => {
                let position = self.text.at(value.span.start);
                let Some(number) =
                    name.strip_prefix('$').and_then(|digits| digits.parse::<usize>().ok())
                else {
                    return Err(syntax(format!("syntax error at or near \"{name}\"")).at(position));
                };
                let (place, ty) = self.parameters.refer(number, position)?;
                Ok(Expr::Parameter(place, ty))
            }
            Value::HexStringLiteral(_) | Value::SingleQuotedByteStringLiteral(_) => {
                Err(unsupported("a bit string").at(self.text.at(value.span.start)))
            }
            other => Err(syntax(format!("syntax error at or near \"{other}\""))
                .at(self.text.at(value.span.start))),
        }
    }

    /// Binds a numeric literal. An integer gets the smallest of the types `integer`, `bigint` and `numeric` that can
    /// hold it. A literal with a decimal point or an exponent is always `numeric`.
    pub(crate) fn bind_number(&mut self, digits: &str, span: Span) -> Result<Expr> {
        if let Some((value, ty)) = integer(digits) {
            return Ok(Expr::Literal(value, ty));
        }
        self.budget.charge_literal(PgType::Numeric, digits)?;
        let context = ReadContext { settings: self.settings, now: 0 };
        let value = text::read(PgType::Numeric, digits, &context)
            .map_err(|error| error.at(self.text.at(span.start)))?;
        Ok(Expr::Literal(value, PgType::Numeric))
    }
}

/// Reads a numeric literal as an `integer`, or else as a `bigint`.
pub(crate) fn integer(digits: &str) -> Option<(Datum, PgType)> {
    let value = digits.parse::<i64>().ok()?;
    Some(match i32::try_from(value) {
        Ok(value) => (Datum::Int4(value), PgType::Int4),
        Err(_) => (Datum::Int8(value), PgType::Int8),
    })
}
