//! Decides path predicates in three-valued logic, as in "jsonpath Filter Expression Elements" in PostgreSQL's manual.

use std::cmp::Ordering;

use super::{Failure, Item, Mode, Outcome, Scope, hard};
use crate::json::to_numeric;
use crate::jsonpath::{Binary, Node};
use crate::{Jsonb, numeric, regex};

/// A truth value. In this order, `&&` is the minimum of its operands and `||` is the maximum.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Truth {
    False,
    Unknown,
    True,
}

impl Truth {
    fn of(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }

    fn negated(self) -> Self {
        match self {
            Self::False => Self::True,
            Self::Unknown => Self::Unknown,
            Self::True => Self::False,
        }
    }

    /// Returns the item that a predicate yields as an expression.
    pub(super) fn to_json(self) -> Jsonb {
        match self {
            Self::Unknown => Jsonb::Null,
            known => Jsonb::Bool(known == Self::True),
        }
    }
}

impl<'a> Scope<'a> {
    /// Decides a predicate. A soft error makes the innermost predicate around it unknown.
    pub(super) fn truth(&self, predicate: &'a Node) -> Outcome<Truth> {
        Ok(match predicate {
            Node::Binary(Binary::And, left, right) => match self.truth(left)? {
                Truth::False => Truth::False,
                left => left.min(self.truth(right)?),
            },
            Node::Binary(Binary::Or, left, right) => match self.truth(left)? {
                Truth::True => Truth::True,
                left => left.max(self.truth(right)?),
            },
            Node::Not(inner) => self.truth(inner)?.negated(),
            Node::IsUnknown(inner) => Truth::of(self.truth(inner)? == Truth::Unknown),
            test => match self.test(test) {
                Err(failure) if matches!(*failure, Failure::Soft(_)) => Truth::Unknown,
                decided => decided?,
            },
        })
    }

    /// Decides a predicate whose operands are sequences.
    fn test(&self, predicate: &'a Node) -> Outcome<Truth> {
        match predicate {
            Node::Exists(inner) => {
                self.evidence(inner).try_fold(Truth::False, |_, item| item.map(|_| Truth::True))
            }
            Node::Binary(op, left, right) => {
                let left = self.operand(left)?;
                let right = self.operand(right)?;
                self.any(&left, |left| self.any(&right, |right| Ok(compare(*op, left, right))))
            }
            Node::StartsWith(value, prefix) => {
                let values = self.operand(value)?;
                let prefix = self.evaluate(prefix).next().transpose()?;
                self.any(&values, |value| match (value, prefix.as_deref()) {
                    (Jsonb::String(text), Some(Jsonb::String(prefix))) => {
                        Ok(Truth::of(text.starts_with(prefix.as_str())))
                    }
                    _ => Ok(Truth::Unknown),
                })
            }
            Node::LikeRegex { value, pattern, options, .. } => {
                let pattern = regex::compile(self.context, pattern, *options).map_err(hard)?;
                self.any(&self.operand(value)?, |value| match value {
                    Jsonb::String(text) => {
                        pattern.is_match(self.context, text).map(Truth::of).map_err(hard)
                    }
                    _ => Ok(Truth::Unknown),
                })
            }
            _ => Ok(Truth::Unknown),
        }
    }

    /// Whether any item passes a test. This is `||` over the items, except that unknown outranks true in strict mode.
    fn any(&self, items: &[Item<'a>], test: impl Fn(&Jsonb) -> Outcome<Truth>) -> Outcome<Truth> {
        // A comparison of two sequences calls this function once for each item of the left one.
        self.check_cancellation()?;

        let highest = if self.mode == Mode::Lax { Truth::True } else { Truth::Unknown };

        let mut result = Truth::False;
        for item in items {
            let truth = test(item)?;
            if truth == highest {
                return Ok(truth);
            }
            result = result.max(truth);
        }
        Ok(result)
    }
}

/// Applies a comparison operator to two items.
fn compare(op: Binary, left: &Jsonb, right: &Jsonb) -> Truth {
    let accepts = match op {
        Binary::Equal => Ordering::is_eq,
        Binary::NotEqual => Ordering::is_ne,
        Binary::Less => Ordering::is_lt,
        Binary::LessEqual => Ordering::is_le,
        Binary::Greater => Ordering::is_gt,
        _ => Ordering::is_ge,
    };

    match order(left, right) {
        Some(order) => Truth::of(accepts(order)),
        // Null differs from everything else, and is neither before nor after it.
        None if left.is_null() || right.is_null() => Truth::of(op == Binary::NotEqual),
        None => Truth::Unknown,
    }
}

/// Returns the order of two scalars of the same type. Other items have no order.
fn order(left: &Jsonb, right: &Jsonb) -> Option<Ordering> {
    match (left, right) {
        (Jsonb::Null, Jsonb::Null) => Some(Ordering::Equal),
        (Jsonb::Bool(a), Jsonb::Bool(b)) => Some(a.cmp(b)),
        (Jsonb::Number(a), Jsonb::Number(b)) => {
            Some(numeric::compare(&to_numeric(a).ok()?, &to_numeric(b).ok()?))
        }
        (Jsonb::String(a), Jsonb::String(b)) => Some(a.as_bytes().cmp(b.as_bytes())),
        _ => None,
    }
}
