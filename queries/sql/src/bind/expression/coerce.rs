//! Type coercion: parses untyped literals, infers the types of parameters, and inserts casts for other expressions.

use rotabase_executor::plan::{Expr, size};
use rotabase_executor::relation::Column;
use rotabase_values::context::Meter;
use rotabase_values::datetime::interval;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{
    Arguments as _, CoercionContext, CoercionStep, ScalarFunction, common_type, length_coercion,
    resolve_cast,
};
use rotabase_values::size::heap_bytes;
use rotabase_values::text::{self, ReadContext};
use rotabase_values::typmod::IntervalFields;
use rotabase_values::{Datum, PgType};
use sqlparser::ast;

use crate::bind::binder::Binder;
use crate::bind::hints::with_name_hint;

/// Date and time keywords that depend on the transaction's start time. A literal that contains one is parsed at
/// execution, not at binding.
const RELATIVE_TIMES: [&str; 4] = ["now", "today", "tomorrow", "yesterday"];

impl Binder<'_> {
    /// Coerces an expression to a type, or returns `None` if `context` allows no such cast. `origin` is the
    /// expression's syntax, for error positions.
    pub(crate) fn try_coerce(
        &mut self,
        expr: Expr,
        to: PgType,
        context: CoercionContext,
        origin: Option<&ast::Expr>,
    ) -> Result<Option<Expr>> {
        let from = expr.ty();
        if from == to && from != PgType::Unknown {
            return Ok(Some(expr));
        }
        match expr {
            Expr::Literal(Datum::Null, _) => Ok(Some(Expr::Literal(Datum::Null, to))),
            Expr::Literal(Datum::Text(literal), PgType::Unknown) => {
                self.read_literal(&literal, to, origin).map(Some)
            }
            Expr::Parameter(place, PgType::Unknown) => {
                if let Some(slots) = &mut self.slots {
                    if let Some(slot) = slots.coerce(place, to) {
                        return Ok(Some(slot));
                    }
                    let literal = slots.fix(place);
                    return self.try_coerce(literal, to, context, origin);
                }
                let ty = if to == PgType::Any { PgType::Text } else { to };
                self.parameters.decide(place, ty)?;
                Ok(Some(Expr::Parameter(place, ty)))
            }
            // Any other expression needs a cast. An `unknown` one is treated as text.
            expr => {
                if matches!(to, PgType::Any) || to.is_polymorphic() {
                    return Ok(Some(expr));
                }
                let from = if from == PgType::Unknown { PgType::Text } else { from };
                let needs_unit = self.requires_units
                    && to == PgType::Interval
                    && matches!(from, PgType::Text | PgType::Varchar | PgType::Bpchar);
                let expr = if needs_unit { with_unit_check(expr) } else { expr };
                Ok(resolve_cast(from, to, context).map(|coercion| {
                    if to == PgType::Bpchar && coercion.steps.is_empty() {
                        return as_character(expr);
                    }
                    let converted = coercion.steps.into_iter().fold(expr, apply_step);
                    retype(converted, to)
                }))
            }
        }
    }

    /// Coerces an expression implicitly, to a type that overload or common-type resolution has chosen.
    pub(crate) fn coerce(
        &mut self,
        expr: Expr,
        to: PgType,
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let from = expr.ty();
        self.try_coerce(expr, to, CoercionContext::Implicit, origin)?.ok_or_else(|| {
            error!(CANNOT_COERCE, "cannot cast type {from} to {to}")
                .at(origin.and_then(|it| self.text.at_expr(it)))
        })
    }

    /// Coerces a value to a column's type with an assignment cast.
    pub(crate) fn assign(
        &mut self,
        expr: Expr,
        column: &Column,
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let expr = self.with_interval_fields(expr, (column.ty, column.typmod), origin)?;
        let (from, to, column) = (expr.ty(), column.ty, &*column.name);
        let converted = self
            .try_coerce(expr, to, CoercionContext::Assignment, origin)
            .map_err(|error| with_name_hint(error, "", column))?;
        converted.ok_or_else(|| {
            let message =
                format!("column \"{column}\" is of type {to} but expression is of type {from}");
            SqlError::new(SqlState::DATATYPE_MISMATCH, message)
                .with_hint("You will need to rewrite or cast the expression.")
                .at(origin.and_then(|it| self.text.at_expr(it)))
        })
    }

    /// Coerces the argument of a construct to its required type, such as `bigint` for `LIMIT`.
    pub(crate) fn coerce_argument(
        &mut self,
        expr: Expr,
        to: PgType,
        construct: &str,
        origin: &ast::Expr,
    ) -> Result<Expr> {
        let from = expr.ty();
        let converted = self.try_coerce(expr, to, CoercionContext::Assignment, Some(origin))?;
        converted.ok_or_else(|| {
            error!(DATATYPE_MISMATCH, "argument of {construct} must be type {to}, not type {from}")
                .at(self.text.at_expr(origin))
        })
    }

    /// Coerces the branches of a construct to their common type. Returns them with that type.
    pub(crate) fn unify(
        &mut self,
        branches: Vec<Expr>,
        construct: &str,
        origins: &[&ast::Expr],
    ) -> Result<(Vec<Expr>, PgType)> {
        let types: Vec<PgType> = branches.iter().map(Expr::ty).collect();
        let ty = self.branch_type(&types, construct, origins)?;
        let mut unified = Vec::with_capacity(branches.len());
        for (place, branch) in branches.into_iter().enumerate() {
            unified.push(self.coerce(branch, ty, origins.get(place).copied())?);
        }
        Ok((unified, ty))
    }

    /// Returns the common type of a construct's branches. An error points to the first branch whose type conflicts with
    /// the earlier ones.
    pub(crate) fn branch_type(
        &self,
        types: &[PgType],
        construct: &str,
        origins: &[&ast::Expr],
    ) -> Result<PgType> {
        common_type(types, construct).map_err(|error| {
            let mut distinct = Vec::new();
            let unfit = types.iter().position(|ty| {
                !distinct.contains(ty) && {
                    distinct.push(*ty);
                    common_type(&distinct, "").is_err()
                }
            });
            error.at(unfit.and_then(|at| self.text.at_expr(origins.get(at)?)))
        })
    }

    /// Clones an operand for another use and counts the clone against the budget. A parameter gets any type that was
    /// inferred in the meantime. Share the operand first ([`super::operands`]), so that it is evaluated once.
    pub(crate) fn reuse_operand(&self, operand: &Expr) -> Expr {
        self.budget.count(size::of_expression(operand));
        match operand {
            Expr::Parameter(place, PgType::Unknown) => {
                Expr::Parameter(*place, self.parameters.known(*place))
            }
            other => other.clone(),
        }
    }

    /// Coerces an expression of type `unknown` to `text`, and returns others unchanged.
    pub(crate) fn unknown_to_text(
        &mut self,
        expr: Expr,
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        if expr.ty() == PgType::Unknown {
            self.coerce(expr, PgType::Text, origin)
        } else {
            Ok(expr)
        }
    }

    /// Like [`Self::unknown_to_text`], for a target that is already in its list.
    pub(crate) fn default_to_text(&mut self, target: &mut Expr) -> Result<()> {
        let expr = std::mem::replace(target, Expr::Row(Vec::new()));
        *target = self.unknown_to_text(expr, None)?;
        Ok(())
    }

    /// Parses an untyped literal as a value of type `to`. A literal that depends on the current time, such as
    /// `'today'`, is validated now but becomes a cast that runs at execution.
    pub(crate) fn read_literal(
        &mut self,
        literal: &str,
        to: PgType,
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        self.budget.charge_literal(to, literal)?;
        if to == PgType::Interval && self.requires_units {
            interval::require_unit(literal)
                .map_err(|error| error.at(origin.and_then(|it| self.text.at_expr(it))))?;
        }
        let literal = match &mut self.view_literals {
            Some(literals) => literals
                .note(literal, to, self.settings, |it, context| text::read(to, it, context))?,
            None => literal,
        };
        let context = ReadContext { settings: self.settings, now: 0 };
        // For the pseudo-types `any` and `unknown`, the literal stays text.
        if to == PgType::Any || to == PgType::Unknown {
            return Ok(Expr::Literal(Datum::text(literal), PgType::Text));
        }
        let value = text::read_metered(to, literal, &context, &mut Meter::new(self.budget))
            .map_err(|error| error.at(origin.and_then(|it| self.text.at_expr(it))))?;
        if to == PgType::Jsonb {
            self.budget.charge_bytes(heap_bytes(&value))?;
        }
        if needs_clock(literal, to)
            && let Some(coercion) = resolve_cast(PgType::Text, to, CoercionContext::Explicit)
        {
            let text = Expr::Literal(Datum::text(literal), PgType::Text);
            return Ok(coercion.steps.into_iter().fold(text, apply_step));
        }
        Ok(Expr::Literal(value, to))
    }

    /// Parses an untyped literal for a column such as `interval minute`. Returns any other expression unchanged.
    pub(crate) fn with_interval_fields(
        &self,
        expr: Expr,
        (to, typmod): (PgType, i32),
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let (Expr::Literal(Datum::Text(text), PgType::Unknown), PgType::Interval, 0..) =
            (&expr, to, typmod)
        else {
            return Ok(expr);
        };
        let value = interval::read(text, IntervalFields::of(typmod), self.settings.interval_style)
            .map_err(|error| error.at(origin.and_then(|it| self.text.at_expr(it))))?;
        Ok(Expr::Literal(Datum::Interval(value), to))
    }

    /// Parses an interval literal. The fields in `typmod` determine the unit of a bare number.
    pub(crate) fn read_interval(
        &mut self,
        text: &str,
        typmod: i32,
        origin: Option<&ast::Expr>,
    ) -> Result<Expr> {
        if typmod < 0 && self.requires_units {
            interval::require_unit(text)
                .map_err(|error| error.at(origin.and_then(|it| self.text.at_expr(it))))?;
        }
        let settings = self.settings;
        let read =
            |text: &str| interval::read(text, IntervalFields::of(typmod), settings.interval_style);
        let text = match &mut self.view_literals {
            Some(literals) => literals
                .note(text, PgType::Interval, settings, |it, _| read(it).map(Datum::Interval))?,
            None => text,
        };
        let value =
            read(text).map_err(|error| error.at(origin.and_then(|it| self.text.at_expr(it))))?;
        let literal = Expr::Literal(Datum::Interval(value), PgType::Interval);
        let step = length_coercion(PgType::Interval, typmod, CoercionContext::Explicit);
        Ok(step.into_iter().fold(literal, apply_step))
    }

    /// Applies an explicit cast, as `CAST` and `::` do. `at` computes the error position.
    pub(crate) fn cast(
        &mut self,
        expr: Expr,
        (to, typmod): (PgType, i32),
        origin: Option<&ast::Expr>,
        at: impl FnOnce(&Self) -> Option<usize>,
    ) -> Result<Expr> {
        let from = expr.ty();
        // The fields of an interval type affect how its literal is read.
        let has_fields = to == PgType::Interval && typmod >= 0;
        let expr = match (expr, &mut self.slots) {
            (Expr::Parameter(slot, PgType::Unknown), Some(slots)) if has_fields => slots.fix(slot),
            (expr, _) => expr,
        };
        if let (Expr::Literal(Datum::Text(text), PgType::Unknown), PgType::Interval) = (&expr, to) {
            let text = text.clone();
            return self.read_interval(&text, typmod, origin);
        }
        let Some(converted) = self.try_coerce(expr, to, CoercionContext::Explicit, origin)? else {
            return Err(error!(CANNOT_COERCE, "cannot cast type {from} to {to}").at(at(self)));
        };
        let step = length_coercion(to, typmod, CoercionContext::Explicit);
        Ok(step.into_iter().fold(converted, apply_step))
    }
}

/// Whether a literal must be parsed at execution. A `timetz` without an offset takes the one that its zone has today.
pub(crate) fn needs_clock(literal: &str, ty: PgType) -> bool {
    match ty {
        PgType::TimeTz => !is_time_with_offset(literal),
        PgType::TimeTzArray => true,
        _ => is_relative(literal, ty),
    }
}

/// Whether a literal has the form of `10:00+02`.
fn is_time_with_offset(literal: &str) -> bool {
    let is_numeric =
        |part: &str| part.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b':' | b'.' | b' '));
    literal
        .split_once(['+', '-'])
        .is_some_and(|(time, offset)| time.contains(':') && is_numeric(time) && is_numeric(offset))
}

/// Whether a date or time literal names a point relative to the current time, as `'today'` does.
pub(crate) fn is_relative(literal: &str, ty: PgType) -> bool {
    let base = ty.element().unwrap_or(ty);
    let timely = matches!(
        base,
        PgType::Date | PgType::Time | PgType::TimeTz | PgType::Timestamp | PgType::TimestampTz
    );
    timely && {
        let lower = literal.to_ascii_lowercase();
        RELATIVE_TIMES.iter().any(|word| lower.contains(word))
    }
}

/// Casts text to `character` with a call. The value stays the same but compares differently, so a relabelled column would
/// wrongly match the indexes and keys of the text.
fn as_character(expr: Expr) -> Expr {
    static AS_CHARACTER: ScalarFunction =
        f(0, "bpchar", &[PgType::Text], PgType::Bpchar, |_, a| Ok(a[0].clone())).cheap();
    match expr {
        Expr::Literal(..) => retype(expr, PgType::Bpchar),
        expr => Expr::call(&AS_CHARACTER, vec![expr], PgType::Bpchar),
    }
}

/// Makes a string expression fail at execution if its value is a duration without a unit.
fn with_unit_check(expr: Expr) -> Expr {
    static REQUIRE_UNIT: ScalarFunction =
        f(0, "require_unit", &[PgType::Text], PgType::Text, |_, a| {
            interval::require_unit(a.text(0)?).map(|()| a[0].clone())
        });
    Expr::call(&REQUIRE_UNIT, vec![expr], PgType::Text)
}

/// Wraps an expression in the function call for one step of a cast.
pub(crate) fn apply_step(expr: Expr, step: CoercionStep) -> Expr {
    let extra = step.extra.into_iter().map(|(value, ty)| Expr::Literal(value, ty));
    Expr::call(step.function, std::iter::once(expr).chain(extra).collect(), step.result)
}

/// Relabels an expression with a binary-compatible type, without converting its value. An expression whose type is
/// fixed, such as `AND` or a row constructor, is returned unchanged.
pub(crate) fn retype(mut expr: Expr, to: PgType) -> Expr {
    match &mut expr {
        Expr::Literal(_, ty)
        | Expr::Parameter(_, ty)
        | Expr::Column(_, ty)
        | Expr::Operand(_, ty)
        | Expr::Outer { ty, .. }
        | Expr::Case { ty, .. }
        | Expr::Coalesce(_, ty)
        | Expr::Extreme { ty, .. }
        | Expr::Array { ty, .. }
        | Expr::Subscript { ty, .. }
        | Expr::Slice { ty, .. }
        | Expr::Field { ty, .. } => *ty = to,
        Expr::Call(call) => call.ty = to,
        Expr::Let { body, .. } => {
            **body = retype(std::mem::replace(body, Expr::Literal(Datum::Null, to)), to);
        }
        Expr::Subquery(subquery) => subquery.ty = to,
        _ => {}
    }
    expr
}
