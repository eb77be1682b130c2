//! Binds the literals of a [`Template`](crate::Template) as parameters, which are called slots.
//!
//! A slot must be bound exactly as its literal would be. An integer slot therefore has the literal's type, and each
//! coercion of a string creates a further slot of the target type, as it would create a further constant.
//!
//! The binder compares the expressions of the select list, `GROUP BY`, `ORDER BY` and `DISTINCT ON` with each other, and
//! equal literals must stay equal there. Only the literals of conditions, new values and row limits become slots.

use rotabase_executor::exec::Settings;
use rotabase_executor::plan::Expr;
use rotabase_values::datetime::interval;
use rotabase_values::text::{self, ReadContext};
use rotabase_values::{Datum, PgType};
use sqlparser::ast::{self, Value};

use super::binder::Binder;
use super::expression::coerce::needs_clock;
use super::expression::literal::integer;
use super::scope::Clause;
use crate::parse::position::Positions;
use crate::shape::{Shape, string_value};

/// A parameter whose value is a literal of the statement text.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    /// The number of the literal in the text's [`Shape`].
    pub(crate) literal: usize,
    ty: PgType,
}

impl Slot {
    /// Returns the constant that the binder makes of a literal, or `None` if that is not a constant of the slot's type.
    pub(crate) fn read(self, written: &str, settings: &Settings) -> Option<Datum> {
        let Some(string) = string_value(written) else {
            return integer(written).filter(|(_, ty)| *ty == self.ty).map(|(value, _)| value);
        };
        match self.ty {
            PgType::Unknown => Some(Datum::text(string)),
            PgType::Interval if interval::require_unit(&string).is_err() => None,
            ty if needs_clock(&string, ty) || !text::Expansion::is_cheap_text(ty, &string) => None,
            ty => text::read(ty, &string, &ReadContext { settings, now: 0 }).ok(),
        }
    }
}

/// A literal of the text that is being bound.
#[derive(Debug)]
struct Literal {
    /// The 1-based character position.
    position: usize,
    written: Box<str>,
    has_slot: bool,
    /// Whether the plan contains it as a constant, possibly beside a slot.
    is_constant: bool,
}

/// The slots that the binder has created.
#[derive(Debug)]
pub(crate) struct Slots {
    literals: Vec<Literal>,
    slots: Vec<Slot>,
    /// Whether a slot is part of a subquery that the binder compares with other expressions.
    is_compared: bool,
}

/// The number and the spelling of each literal that may not vary.
type FixedLiterals = Vec<(usize, Box<str>)>;

impl Slots {
    pub(crate) fn new(positions: &Positions, shape: &Shape) -> Self {
        let literals = shape.literals.iter().map(|range| Literal {
            position: positions.character_of_byte(range.start),
            written: positions.text()[range.clone()].into(),
            has_slot: false,
            is_constant: false,
        });
        Self { literals: literals.collect(), slots: Vec::new(), is_compared: false }
    }

    /// Returns the slots and the fixed literals, or `None` if the slots may have changed the statement's meaning.
    pub(crate) fn finish(self) -> Option<(Vec<Slot>, FixedLiterals)> {
        let literals = self.literals.into_iter().enumerate();
        let fixed = literals.filter(|(_, literal)| literal.is_constant || !literal.has_slot);
        let fixed = fixed.map(|(number, literal)| (number, literal.written)).collect();
        (!self.is_compared).then_some((self.slots, fixed))
    }

    fn add(&mut self, literal: usize, ty: PgType) -> Expr {
        self.literals[literal].has_slot = true;
        self.slots.push(Slot { literal, ty });
        Expr::Parameter(self.slots.len() - 1, ty)
    }

    /// Coerces an untyped slot. Returns `None` for a pseudo-type, which only a constant can be coerced to.
    pub(crate) fn coerce(&mut self, slot: usize, to: PgType) -> Option<Expr> {
        let is_pseudo = matches!(to, PgType::Any | PgType::Unknown | PgType::Record);
        (!is_pseudo && !to.is_polymorphic()).then(|| self.add(self.slots[slot].literal, to))
    }

    /// Fixes the literal of an untyped slot, and returns it as a constant.
    pub(crate) fn fix(&mut self, slot: usize) -> Expr {
        let literal = &mut self.literals[self.slots[slot].literal];
        literal.is_constant = true;
        let string = string_value(&literal.written).unwrap_or_default();
        Expr::Literal(Datum::text(string), PgType::Unknown)
    }
}

impl Binder<'_> {
    /// Returns a new slot for a literal, if a template is being bound and the literal may vary.
    pub(crate) fn bind_slot(&mut self, value: &ast::ValueWithSpan) -> Option<Expr> {
        use Clause as C;
        let slots = self.slots.as_mut()?;
        let position = self.text.at(value.span.start)?;
        let number = slots.literals.binary_search_by_key(&position, |it| it.position).ok()?;
        let literal = &mut slots.literals[number];
        let ty = match &value.value {
            Value::Number(digits, _) if **digits == *literal.written => {
                integer(digits).map(|(_, ty)| ty)
            }
            Value::SingleQuotedString(string) => string_value(&literal.written)
                .is_some_and(|written| written == string.as_str())
                .then_some(PgType::Unknown),
            _ => None,
        };
        let may_vary = matches!(
            self.scopes.enclosing(0).map(|level| level.clause),
            Some(
                C::Where
                    | C::JoinOn
                    | C::Values
                    | C::UpdateSet
                    | C::Limit
                    | C::Offset
                    | C::FromFunction
            )
        );
        let Some(ty) = ty.filter(|_| may_vary) else {
            literal.is_constant = true;
            return None;
        };
        slots.is_compared |= (0..self.scopes.height()).any(|level| {
            matches!(self.scopes.clause(level), C::GroupBy | C::OrderBy | C::DistinctOn)
        });
        Some(slots.add(number, ty))
    }
}
