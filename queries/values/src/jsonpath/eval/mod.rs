//! Evaluates a path against a document, as in "The SQL/JSON Path Language" in PostgreSQL's manual.
//!
//! Every expression denotes a lazy [`Sequence`] of items, and a chain of accessors is a pipeline of such sequences. A
//! caller that needs one item therefore pays for one item. [`accessor`] selects parts of an item, [`method`] computes
//! new items, and [`predicate`] decides conditions.

mod accessor;
mod items;
mod method;
mod predicate;
mod sequence;

use std::borrow::Cow;

use super::{Accessor, Binary, Node, Path};
use crate::context::{EvalContext, Meter};
use crate::error::{SqlError, SqlState, error};
use crate::json::{number, to_numeric};
use crate::size::json_bytes;
use crate::{Jsonb, Numeric};
use items::Items;
use sequence::{Item, Sequence};

/// An error during path evaluation.
#[derive(Debug)]
pub(crate) enum Failure {
    /// A structural or arithmetic error, which a predicate or `silent` suppresses.
    Soft(SqlError),
    /// An error that is never suppressed, such as a cancellation.
    Hard(SqlError),
}

impl Failure {
    /// Returns the underlying error.
    pub(crate) fn into_error(self) -> SqlError {
        match self {
            Self::Soft(error) | Self::Hard(error) => error,
        }
    }
}

/// The failure is boxed because it is several times the size of an item.
type Outcome<T> = Result<T, Box<Failure>>;

/// Evaluates a path. Returns the items found and the error, if any, that ended the evaluation. `first_only` stops after
/// the first item, but only in lax mode.
pub(crate) fn query(
    context: &EvalContext,
    path: &Path,
    target: &Jsonb,
    variables: &Jsonb,
    first_only: bool,
) -> (Vec<Jsonb>, Option<Failure>) {
    let mode = if path.strict { Mode::Strict } else { Mode::Lax };
    let scope = Scope { context, mode, root: target, variables, current: target, last: 0 };
    let mut sequence =
        if first_only { scope.evidence(&path.root) } else { scope.evaluate(&path.root) };

    // Count the total size of the returned items. Items can contain each other, so their copies can be far larger than
    // the document.
    let mut meter = Meter::new(context);
    let mut items = Vec::new();
    let result: Outcome<()> = sequence.try_for_each(|item| {
        let item = item?;
        scope.check_cancellation()?;
        if !items.is_empty() {
            meter.count(json_bytes(&item)).map_err(hard)?;
        }
        items.push(item.into_owned());
        Ok(())
    });

    (items, result.err().map(|failure| *failure))
}

/// The treatment of a document whose structure does not fit the path, such as an object without the requested key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// Arrays are wrapped and unwrapped to fit. An item that still does not fit is skipped.
    Lax,
    /// An item that does not fit is an error.
    Strict,
    /// Strict mode after `.**`, which selects items of every shape. An item that does not fit is skipped.
    StrictSkipping,
}

/// The mode and the values of the names that an expression can use.
#[derive(Clone, Copy)]
struct Scope<'a> {
    context: &'a EvalContext,
    mode: Mode,
    /// The value of `$`.
    root: &'a Jsonb,
    /// The object that holds the value of each `$name`.
    variables: &'a Jsonb,
    /// The value of `@`.
    current: &'a Jsonb,
    /// The value of `last`.
    last: usize,
}

impl<'a> Scope<'a> {
    /// Returns the items of an expression.
    fn evaluate(&self, node: &'a Node) -> Sequence<'a> {
        self.try_evaluate(node).unwrap_or_else(Sequence::failed)
    }

    /// Returns the items of an expression, or an error that precedes the first item.
    fn try_evaluate(&self, node: &'a Node) -> Outcome<Sequence<'a>> {
        self.check_cancellation()?;

        let item = match node {
            Node::Steps(head, accessors) => return self.pipeline(head, accessors),
            Node::Sign { negative, inner } => return Ok(signed(*negative, self.operand(inner)?)),
            Node::Root => Cow::Borrowed(self.root),
            Node::Current => Cow::Borrowed(self.current),
            Node::Variable(name) => Cow::Borrowed(self.variable(name)?),
            Node::Last => Cow::Owned(integer(self.last)),
            Node::Null => Cow::Owned(Jsonb::Null),
            Node::Boolean(it) => Cow::Owned(Jsonb::Bool(*it)),
            Node::Number(it) => Cow::Owned(Jsonb::Number(it.clone())),
            Node::Text(it) => Cow::Owned(Jsonb::String(it.clone())),
            Node::Binary(op, left, right) if !op.is_predicate() => {
                Cow::Owned(self.arithmetic(*op, left, right)?)
            }
            predicate => Cow::Owned(self.truth(predicate)?.to_json()),
        };
        Ok(Sequence::one(item))
    }

    /// Returns as much of an expression's sequence as decides whether it has an item. In strict mode that is the whole
    /// sequence, because a later error also counts.
    fn evidence(&self, node: &'a Node) -> Sequence<'a> {
        if self.mode != Mode::Lax {
            return self.evaluate(node);
        }

        let mut sequence = match node {
            // `-$[*]` exists if any element is a number, even if the others are not.
            Node::Sign { negative, inner } => {
                self.operand(inner).map_or_else(Sequence::failed, |mut items| {
                    items.retain(Jsonb::is_number);
                    signed(*negative, items)
                })
            }
            _ => self.evaluate(node),
        };
        Sequence::Short(sequence.next())
    }

    /// Passes the items of `head` through each accessor in turn.
    fn pipeline(&self, head: &'a Node, accessors: &'a [Accessor]) -> Outcome<Sequence<'a>> {
        let mut sequence = self.try_evaluate(head)?.completed(self.context)?;
        let mut scope = *self;
        for accessor in accessors {
            sequence = sequence.then(move |item| scope.apply(accessor, item));
            if scope.mode == Mode::Strict && matches!(accessor, Accessor::AnyLevel { .. }) {
                scope.mode = Mode::StrictSkipping;
            }
        }
        Ok(sequence)
    }

    /// Returns all items of an operator's operand. In lax mode, an array is replaced by its elements.
    fn operand(&self, node: &'a Node) -> Outcome<Items<'a>> {
        let mut items = Items::new(self.context);
        for item in self.try_evaluate(node)? {
            match item? {
                Cow::Borrowed(Jsonb::Array(elements)) if self.mode == Mode::Lax => {
                    elements.iter().try_for_each(|it| items.push(Cow::Borrowed(it)))?;
                }
                Cow::Owned(Jsonb::Array(elements)) if self.mode == Mode::Lax => {
                    elements.into_iter().try_for_each(|it| items.push(Cow::Owned(it)))?;
                }
                item => items.push(item)?,
            }
        }
        Ok(items)
    }

    fn arithmetic(&self, op: Binary, left: &'a Node, right: &'a Node) -> Outcome<Jsonb> {
        let operand = |side: &str, node| {
            single_number(&self.operand(node)?)?.ok_or_else(|| {
                let op = op.text();
                let message = format!(
                    "{side} operand of jsonpath operator {op} is not a single numeric value"
                );
                soft(SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, message)
            })
        };
        let left = operand("left", left)?;
        let right = operand("right", right)?;

        let value = match op {
            Binary::Add => left.add(&right),
            Binary::Subtract => left.sub(&right),
            Binary::Multiply => left.mul(&right),
            Binary::Divide => left.div(&right),
            _ => left.rem(&right),
        };
        value.map(|it| number(&it)).map_err(|error| Box::new(Failure::Soft(error)))
    }

    fn variable(&self, name: &str) -> Outcome<&'a Jsonb> {
        let found = self.variables.as_object().and_then(|fields| fields.get(name));
        found.ok_or_else(|| {
            hard(error!(UNDEFINED_OBJECT, "could not find jsonpath variable \"{name}\""))
        })
    }

    fn check_cancellation(&self) -> Outcome<()> {
        self.context.cancel.check().map_err(hard)
    }
}

/// Applies unary plus or minus to each item.
fn signed(negative: bool, items: Items<'_>) -> Sequence<'_> {
    items.into_sequence().then(move |item| {
        let Some(value) = as_numeric(&item)? else {
            let sign = if negative { '-' } else { '+' };
            let message =
                format!("operand of unary jsonpath operator {sign} is not a numeric value");
            return Err(soft(SqlState::SQL_JSON_NUMBER_NOT_FOUND, message));
        };
        Ok(Sequence::computed(number(&if negative { value.neg() } else { value })))
    })
}

/// Returns the value of the only item, or `None` unless `items` is exactly one number.
fn single_number(items: &[Item<'_>]) -> Outcome<Option<Numeric>> {
    match items {
        [only] => as_numeric(only),
        _ => Ok(None),
    }
}

/// Returns the value of a number, or `None` for another type.
fn as_numeric(item: &Jsonb) -> Outcome<Option<Numeric>> {
    match item {
        Jsonb::Number(it) => to_numeric(it).map(Some).map_err(hard),
        _ => Ok(None),
    }
}

fn integer(value: usize) -> Jsonb {
    number(&Numeric::from(i64::try_from(value).unwrap_or(i64::MAX)))
}

fn soft(state: SqlState, message: impl Into<String>) -> Box<Failure> {
    Box::new(Failure::Soft(SqlError::new(state, message)))
}

fn hard(error: SqlError) -> Box<Failure> {
    Box::new(Failure::Hard(error))
}
