//! Applies an accessor to one item, as in "Strict and Lax Modes" and "jsonpath Accessors" in PostgreSQL's manual.
//!
//! [`Input::of`] states the input that each accessor expects. The mode selects the handling of other input, so the code
//! that selects from an item needs no type checks.

use std::borrow::Cow;
use std::ops::Range;

use super::predicate::Truth;
use super::{
    Failure, Item, Items, Mode, Outcome, Scope, Sequence, integer, method, single_number, soft,
};
use crate::error::SqlState;
use crate::jsonpath::{Accessor, Method, Node};
use crate::{Jsonb, Numeric, PgType};

/// The input that an accessor expects. A string is the accessor's name in the error for other input.
enum Input {
    /// Any item, as it is.
    Any,
    /// Any item, but lax mode unwraps an array.
    Element,
    /// An object. Lax mode unwraps an array.
    Object(&'static str, SqlState),
    /// An array. Lax mode wraps any other item.
    Array(&'static str),
}

impl Input {
    fn of(accessor: &Accessor) -> Self {
        match accessor {
            Accessor::Key(_) => {
                Self::Object("member accessor", SqlState::SQL_JSON_MEMBER_NOT_FOUND)
            }
            Accessor::AnyKey => {
                Self::Object("wildcard member accessor", SqlState::SQL_JSON_OBJECT_NOT_FOUND)
            }
            Accessor::Subscript(_) => Self::Array("array accessor"),
            Accessor::AnyElement => Self::Array("wildcard array accessor"),
            Accessor::Method(Method::Size) => Self::Array("item method .size()"),
            Accessor::AnyLevel { .. } | Accessor::Method(Method::Type) => Self::Any,
            Accessor::Filter(_) | Accessor::Method(_) => Self::Element,
        }
    }
}

impl<'a> Scope<'a> {
    /// Returns the items that an accessor yields for `item`.
    pub(super) fn apply(&self, accessor: &'a Accessor, item: Item<'a>) -> Outcome<Sequence<'a>> {
        let unwraps = matches!(Input::of(accessor), Input::Element | Input::Object(..));
        if unwraps && self.mode == Mode::Lax && item.is_array() {
            let scope = *self;
            return Ok(Sequence::children(item).then(move |it| scope.admit(accessor, it)));
        }
        self.admit(accessor, item)
    }

    /// Selects from `item` if it is the input that the accessor expects.
    fn admit(&self, accessor: &'a Accessor, item: Item<'a>) -> Outcome<Sequence<'a>> {
        self.check_cancellation()?;

        let (name, expected, state) = match Input::of(accessor) {
            Input::Object(name, state) if !item.is_object() => (name, "an object", state),
            Input::Array(name) if !item.is_array() && self.mode != Mode::Lax => {
                (name, "an array", SqlState::SQL_JSON_ARRAY_NOT_FOUND)
            }
            _ => return self.select(accessor, item),
        };
        self.misfit(|| soft(state, format!("jsonpath {name} can only be applied to {expected}")))
    }

    /// Returns the result for an item that does not fit the path: an error, or no items if the mode skips it.
    fn misfit(&self, failure: impl FnOnce() -> Box<Failure>) -> Outcome<Sequence<'a>> {
        match self.mode {
            Mode::Strict => Err(failure()),
            Mode::Lax | Mode::StrictSkipping => Ok(Sequence::empty()),
        }
    }

    fn select(&self, accessor: &'a Accessor, item: Item<'a>) -> Outcome<Sequence<'a>> {
        Ok(match accessor {
            Accessor::Key(key) => return self.member(&item, key),
            Accessor::AnyKey => Sequence::children(item),
            Accessor::AnyElement if item.is_array() => Sequence::children(item),
            Accessor::AnyElement => Sequence::one(item),
            Accessor::AnyLevel { first, last } => descendants(item, *first, *last),
            Accessor::Subscript(ranges) => self.subscripts(item, ranges),
            Accessor::Filter(condition) => {
                let truth = Scope { current: &item, ..*self }.truth(condition)?;
                if truth == Truth::True { Sequence::one(item) } else { Sequence::empty() }
            }
            Accessor::Method(method) => match method {
                Method::Type => {
                    Sequence::computed(Jsonb::String(Jsonb::type_name(&item).to_owned()))
                }
                Method::Size => Sequence::computed(integer(as_array(&item).len())),
                Method::KeyValue => method::key_values(self.root, item)?,
                Method::Double => Sequence::computed(method::double(&item)?),
                Method::Ceiling => method::numeric(*method, &item, Numeric::ceil)?,
                Method::Floor => method::numeric(*method, &item, Numeric::floor)?,
                Method::Abs => method::numeric(*method, &item, Numeric::abs)?,
            },
        })
    }

    fn member(&self, object: &Item<'a>, key: &str) -> Outcome<Sequence<'a>> {
        let value = match object {
            Cow::Borrowed(it) => it.as_object().and_then(|it| it.get(key)).map(Cow::Borrowed),
            Cow::Owned(it) => it.as_object().and_then(|it| it.get(key)).cloned().map(Cow::Owned),
        };
        match value {
            Some(value) => Ok(Sequence::one(value)),
            None => self.misfit(|| {
                let message = format!("JSON object does not contain key \"{key}\"");
                soft(SqlState::SQL_JSON_MEMBER_NOT_FOUND, message)
            }),
        }
    }

    /// Returns the elements that a list such as `[0, 2 to last]` selects.
    fn subscripts(&self, array: Item<'a>, ranges: &'a [(Node, Option<Node>)]) -> Sequence<'a> {
        let length = as_array(&array).len();
        let scope = Scope { last: length.saturating_sub(1), ..*self };
        let slice = move |(from, to): &'a (Node, Option<Node>)| {
            let positions = scope.positions(from, to.as_ref(), length);
            positions.map_or_else(Sequence::failed, |positions| elements(&array, positions))
        };

        match ranges {
            [only] => slice(only),
            _ => Sequence::Lazy(Box::new(ranges.iter().flat_map(slice))),
        }
    }

    /// Returns the positions of `from to to` that exist in an array. Strict mode requires that all of them exist, and
    /// that there is at least one.
    fn positions(
        &self,
        from: &'a Node,
        to: Option<&'a Node>,
        length: usize,
    ) -> Outcome<Range<usize>> {
        let start = self.index(from)?;
        let end = to.map_or(Ok(start), |to| self.index(to))? + 1;

        let clamp = |index: i64| usize::try_from(index).unwrap_or(0).min(length);
        let existing = clamp(start)..clamp(end.max(start));
        let complete = usize::try_from(end - start) == Ok(existing.len());
        if self.mode == Mode::Strict && (existing.is_empty() || !complete) {
            return Err(invalid_subscript("out of bounds"));
        }
        Ok(existing)
    }

    fn index(&self, node: &'a Node) -> Outcome<i64> {
        let items = Items::collect(self.context, self.evaluate(node))?;
        let value = single_number(&items)?
            .ok_or_else(|| invalid_subscript("not a single numeric value"))?;
        value
            .trunc(0)
            .to_integer(PgType::Int4)
            .map_err(|_| invalid_subscript("out of integer range"))
    }
}

fn invalid_subscript(problem: &str) -> Box<Failure> {
    soft(SqlState::INVALID_SQL_JSON_SUBSCRIPT, format!("jsonpath array subscript is {problem}"))
}

/// Returns the elements of an array. Any other item counts as an array of one element.
fn as_array(item: &Jsonb) -> &[Jsonb] {
    match item {
        Jsonb::Array(elements) => elements,
        other => std::slice::from_ref(other),
    }
}

/// Returns the elements at `positions`, which must exist.
fn elements<'a>(array: &Item<'a>, positions: Range<usize>) -> Sequence<'a> {
    match array {
        Cow::Borrowed(it) => Sequence::of(as_array(it)[positions].iter().map(Cow::Borrowed)),
        Cow::Owned(it) => {
            let copies = as_array(it)[positions].to_vec();
            Sequence::of(copies.into_iter().map(Cow::Owned))
        }
    }
}

/// Returns `item` and the values in it, in document order, whose depth is from `first` to `last`. `item` has depth 0.
/// Without `first`, as in `.**{last}`, the result is the scalars in `item`.
fn descendants(item: Item<'_>, first: Option<u32>, last: Option<u32>) -> Sequence<'_> {
    // The unread siblings at each depth.
    let mut unread = vec![Sequence::one(item)];

    Sequence::Lazy(Box::new(std::iter::from_fn(move || {
        loop {
            let Some(Ok(item)) = unread.last_mut()?.next() else {
                unread.pop();
                continue;
            };

            let depth = u32::try_from(unread.len() - 1).unwrap_or(u32::MAX);
            let is_scalar = !item.is_array() && !item.is_object();
            let descends = !is_scalar && last.is_none_or(|last| depth < last);
            if first.map_or(is_scalar && depth > 0, |first| depth >= first) {
                if descends {
                    unread.push(Sequence::children(item.clone()));
                }
                return Some(Ok(item));
            }

            // Copying a computed item at each skipped level would take quadratic time.
            if descends {
                unread.push(Sequence::children(item));
            }
        }
    })))
}
