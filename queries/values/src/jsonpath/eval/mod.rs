//! Evaluates a path against a document (`jsonpath_exec.c`).
//!
//! In lax mode, a missing key or element yields no items, and arrays are unwrapped or wrapped as an accessor requires.
//! In strict mode, both cases are errors. A predicate turns errors in its operands into "unknown".

mod predicate;

use std::borrow::Cow;

use super::{Accessor, Binary, Method, Node, Path};
use crate::context::EvalContext;
use crate::error::{SqlError, SqlState, error};
use crate::functions::limit::{VALUE_BYTES_MAX, too_long};
use crate::json::{number, object, to_numeric};
use crate::size::json_bytes;
use crate::{Jsonb, Numeric};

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

type Outcome<T> = Result<T, Failure>;

/// An item: borrowed from the document, or owned if it was computed.
type Item<'a> = Cow<'a, Jsonb>;

/// The items that evaluation has produced so far.
struct Items<'a> {
    items: Vec<Item<'a>>,
    /// Whether evaluation may stop after the first item.
    first_only: bool,
}

impl Items<'_> {
    fn all() -> Self {
        Self { items: Vec::new(), first_only: false }
    }

    fn is_enough(&self) -> bool {
        self.first_only && !self.items.is_empty()
    }
}

fn soft(state: SqlState, message: impl Into<String>) -> Failure {
    Failure::Soft(SqlError::new(state, message))
}

/// The evaluation environment: the document, the variables, and the values of `@` and `last`.
#[derive(Clone, Copy)]
struct Scope<'a> {
    context: &'a EvalContext,
    strict: bool,
    root: &'a Jsonb,
    variables: &'a Jsonb,
    current: &'a Jsonb,
    /// The length of the innermost array that is subscripted.
    length: usize,
    /// Whether structural errors are ignored, as in lax mode and after `.**`.
    lenient: bool,
}

/// Evaluates a path. Returns the items found and the error, if any, that ended the evaluation. `first_only` stops after
/// the first item, but only in lax mode.
pub(crate) fn query(
    context: &EvalContext,
    path: &Path,
    target: &Jsonb,
    variables: &Jsonb,
    first_only: bool,
) -> (Vec<Jsonb>, Option<Failure>) {
    let scope = Scope {
        context,
        strict: path.strict,
        root: target,
        variables,
        current: target,
        length: 0,
        lenient: !path.strict,
    };
    let mut found = Items { items: Vec::new(), first_only: first_only && !path.strict };
    let result = scope.node(&path.root, target, &mut found);
    // Limit the total size of the returned items. Items can contain each other, so their copies can be far larger than
    // the document.
    let mut room = VALUE_BYTES_MAX;
    let mut items = Vec::with_capacity(found.items.len());
    for item in found.items {
        if !items.is_empty() {
            let Some(left) = room.checked_sub(json_bytes(&item)) else {
                return (items, Some(Failure::Hard(too_long())));
            };
            room = left;
        }
        items.push(item.into_owned());
    }
    (items, result.err())
}

impl<'a> Scope<'a> {
    /// Evaluates an expression in the context of `item` and appends its items to `found`.
    fn node(&self, node: &Node, item: &'a Jsonb, found: &mut Items<'a>) -> Outcome<()> {
        self.context.cancel.check().map_err(Failure::Hard)?;
        let value: Item<'a> = match node {
            Node::Steps(first, steps) => {
                let mut starts = Items::all();
                self.node(first, item, &mut starts)?;
                for start in starts.items {
                    self.steps(steps, start, found, !self.strict)?;
                    if found.is_enough() {
                        break;
                    }
                }
                return Ok(());
            }
            Node::Root => Cow::Borrowed(self.root),
            Node::Current => Cow::Borrowed(self.current),
            Node::Last => Cow::Owned(integer(self.length.saturating_sub(1))),
            Node::Null => Cow::Owned(Jsonb::Null),
            Node::Boolean(it) => Cow::Owned(Jsonb::Bool(*it)),
            Node::Number(it) => Cow::Owned(number(it)),
            Node::Text(it) => Cow::Owned(Jsonb::String(it.clone())),
            Node::Variable(name) => Cow::Borrowed(self.variable(name)?),
            Node::Binary(op, left, right) if !op.is_predicate() => {
                Cow::Owned(self.arithmetic(*op, left, right, item)?)
            }
            Node::Sign { negative, inner } => return self.sign(*negative, inner, item, found),
            predicate => Cow::Owned(match self.test(predicate, item)? {
                Some(it) => Jsonb::Bool(it),
                None => Jsonb::Null,
            }),
        };
        found.items.push(value);
        Ok(())
    }

    fn variable(&self, name: &str) -> Outcome<&'a Jsonb> {
        let found = self.variables.as_object().and_then(|fields| fields.get(name));
        found.ok_or_else(|| {
            Failure::Hard(error!(UNDEFINED_OBJECT, "could not find jsonpath variable \"{name}\""))
        })
    }

    /// Evaluates an operand, unwrapping arrays in lax mode.
    fn operand(&self, node: &Node, item: &'a Jsonb) -> Outcome<Vec<Item<'a>>> {
        let mut found = Items::all();
        self.node(node, item, &mut found)?;
        if self.strict {
            return Ok(found.items);
        }
        let mut items = Vec::with_capacity(found.items.len());
        for it in found.items {
            unwrap_into(it, &mut items);
        }
        Ok(items)
    }

    fn number_of(&self, node: &Node, item: &'a Jsonb, side: &str, op: Binary) -> Outcome<Numeric> {
        let items = self.operand(node, item)?;
        if let [only] = items.as_slice()
            && let Jsonb::Number(it) = &**only
        {
            return to_numeric(it).map_err(Failure::Hard);
        }
        Err(soft(
            SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED,
            format!(
                "{side} operand of jsonpath operator {} is not a single numeric value",
                op.text()
            ),
        ))
    }

    fn arithmetic(&self, op: Binary, left: &Node, right: &Node, item: &'a Jsonb) -> Outcome<Jsonb> {
        let left = self.number_of(left, item, "left", op)?;
        let right = self.number_of(right, item, "right", op)?;
        let value = match op {
            Binary::Add => left.add(&right),
            Binary::Subtract => left.sub(&right),
            Binary::Multiply => left.mul(&right),
            Binary::Divide => left.div(&right),
            _ => left.rem(&right),
        };
        value.map(|it| number(&it)).map_err(Failure::Soft)
    }

    fn sign(
        &self,
        negative: bool,
        inner: &Node,
        item: &'a Jsonb,
        found: &mut Items<'a>,
    ) -> Outcome<()> {
        for operand in self.operand(inner, item)? {
            let Jsonb::Number(it) = &*operand else {
                // An existence check skips non-numeric items instead of failing.
                if found.first_only {
                    continue;
                }
                let sign = if negative { '-' } else { '+' };
                let message =
                    format!("operand of unary jsonpath operator {sign} is not a numeric value");
                return Err(soft(SqlState::SQL_JSON_NUMBER_NOT_FOUND, message));
            };
            let value = to_numeric(it).map_err(Failure::Hard)?;
            found.items.push(Cow::Owned(number(&if negative { value.neg() } else { value })));
            if found.is_enough() {
                break;
            }
        }
        Ok(())
    }

    /// Applies a chain of accessors to an item. `unwrap` allows the first accessor to unwrap an array.
    fn steps(
        &self,
        steps: &[Accessor],
        item: Item<'a>,
        found: &mut Items<'a>,
        unwrap: bool,
    ) -> Outcome<()> {
        if found.is_enough() {
            return Ok(());
        }
        self.context.cancel.check().map_err(Failure::Hard)?;
        let Some((step, rest)) = steps.split_first() else {
            found.items.push(item);
            return Ok(());
        };
        let takes_arrays_apart = match step {
            Accessor::Key(_) | Accessor::AnyKey | Accessor::Filter(_) => true,
            Accessor::Method(method) => !matches!(method, Method::Type | Method::Size),
            _ => false,
        };
        if unwrap && takes_arrays_apart && item.is_array() {
            let mut elements = Vec::new();
            unwrap_into(item, &mut elements);
            for element in elements {
                self.steps(steps, element, found, false)?;
            }
            return Ok(());
        }
        let next =
            |item: Item<'a>, found: &mut Items<'a>| self.steps(rest, item, found, !self.strict);
        match step {
            Accessor::Key(key) => match self.member(&item, key)? {
                Some(value) => next(value, found),
                None => Ok(()),
            },
            Accessor::AnyKey if item.is_object() => {
                children(item).into_iter().try_for_each(|value| next(value, found))
            }
            Accessor::AnyKey if self.lenient => Ok(()),
            Accessor::AnyKey => Err(soft(
                SqlState::SQL_JSON_OBJECT_NOT_FOUND,
                "jsonpath wildcard member accessor can only be applied to an object",
            )),
            Accessor::AnyElement if item.is_array() => {
                children(item).into_iter().try_for_each(|value| next(value, found))
            }
            // Lax mode treats a non-array as a one-element array.
            Accessor::AnyElement if !self.strict => next(item, found),
            Accessor::AnyElement if self.lenient => Ok(()),
            Accessor::AnyElement => Err(soft(
                SqlState::SQL_JSON_ARRAY_NOT_FOUND,
                "jsonpath wildcard array accessor can only be applied to an array",
            )),
            Accessor::Subscript(ranges) => self.subscript(ranges, rest, item, found),
            Accessor::AnyLevel { first, last } => {
                let inner = Scope { lenient: true, ..*self };
                if *first == Some(0) {
                    inner.steps(rest, item.clone(), found, !self.strict)?;
                }
                inner.any_level(rest, item, 1, (*first, *last), found)
            }
            Accessor::Filter(condition) => {
                if self.filter(condition, &item)? {
                    next(item, found)
                } else {
                    Ok(())
                }
            }
            Accessor::Method(method) => self.method(*method, rest, item, found),
        }
    }

    /// Looks up an object's field. If it is missing, returns `None` when lenient and an error otherwise.
    fn member(&self, item: &Item<'a>, key: &str) -> Outcome<Option<Item<'a>>> {
        let found = child(item, key);
        if found.is_some() || self.lenient {
            return Ok(found);
        }
        Err(if item.is_object() {
            soft(
                SqlState::SQL_JSON_MEMBER_NOT_FOUND,
                format!("JSON object does not contain key \"{key}\""),
            )
        } else {
            soft(
                SqlState::SQL_JSON_MEMBER_NOT_FOUND,
                "jsonpath member accessor can only be applied to an object",
            )
        })
    }

    /// Whether an item passes a filter.
    fn filter(&self, condition: &Node, item: &Item<'a>) -> Outcome<bool> {
        let inner = Scope { current: item, ..*self };
        Ok(inner.test(condition, item)? == Some(true))
    }

    fn any_level(
        &self,
        rest: &[Accessor],
        item: Item<'a>,
        level: u32,
        (first, last): (Option<u32>, Option<u32>),
        found: &mut Items<'a>,
    ) -> Outcome<()> {
        if !item.is_array() && !item.is_object() || last.is_some_and(|last| level > last) {
            return Ok(());
        }
        for value in children(item) {
            let leaf = !value.is_array() && !value.is_object();
            // `**{last}` selects only the leaves.
            let wanted = match first {
                Some(first) => level >= first,
                None => leaf,
            };
            if wanted {
                self.steps(rest, value.clone(), found, !self.strict)?;
                if found.is_enough() {
                    return Ok(());
                }
            }
            if !leaf {
                self.any_level(rest, value, level + 1, (first, last), found)?;
            }
        }
        Ok(())
    }

    fn subscript(
        &self,
        ranges: &[(Node, Option<Node>)],
        rest: &[Accessor],
        item: Item<'a>,
        found: &mut Items<'a>,
    ) -> Outcome<()> {
        if !item.is_array() && self.strict {
            if self.lenient {
                return Ok(());
            }
            let message = "jsonpath array accessor can only be applied to an array";
            return Err(soft(SqlState::SQL_JSON_ARRAY_NOT_FOUND, message));
        }
        let elements = if item.is_array() { children(item) } else { vec![item] };
        let inner = Scope { length: elements.len(), ..*self };
        let length = i64::try_from(elements.len()).unwrap_or(i64::MAX);
        for (from, to) in ranges {
            let from = inner.index(from)?;
            let to = match to {
                Some(to) => inner.index(to)?,
                None => from,
            };
            if !self.lenient && (from < 0 || from > to || to >= length) {
                return Err(soft(
                    SqlState::INVALID_SQL_JSON_SUBSCRIPT,
                    "jsonpath array subscript is out of bounds",
                ));
            }
            for place in from.max(0)..=to.min(length - 1) {
                let Some(value) = usize::try_from(place).ok().and_then(|it| elements.get(it))
                else {
                    continue;
                };
                self.steps(rest, value.clone(), found, !self.strict)?;
                if found.is_enough() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    fn index(&self, node: &Node) -> Outcome<i64> {
        let mut found = Items::all();
        self.node(node, self.current, &mut found)?;
        if let [only] = found.items.as_slice()
            && let Jsonb::Number(it) = &**only
        {
            let value = to_numeric(it).map_err(Failure::Hard)?.trunc(0);
            let index = value.to_integer(crate::PgType::Int4);
            return index.map_err(|_| {
                soft(
                    SqlState::INVALID_SQL_JSON_SUBSCRIPT,
                    "jsonpath array subscript is out of integer range",
                )
            });
        }
        Err(soft(
            SqlState::INVALID_SQL_JSON_SUBSCRIPT,
            "jsonpath array subscript is not a single numeric value",
        ))
    }

    fn method(
        &self,
        method: Method,
        rest: &[Accessor],
        item: Item<'a>,
        found: &mut Items<'a>,
    ) -> Outcome<()> {
        let name = method.name();
        let value = match method {
            Method::Type => Jsonb::String(Jsonb::type_name(&item).to_owned()),
            Method::Size => match &*item {
                Jsonb::Array(elements) => integer(elements.len()),
                _ if !self.strict => integer(1),
                _ if self.lenient => return Ok(()),
                _ => {
                    let message =
                        format!("jsonpath item method .{name}() can only be applied to an array");
                    return Err(soft(SqlState::SQL_JSON_ARRAY_NOT_FOUND, message));
                }
            },
            Method::Double => double(&item)?,
            Method::Ceiling | Method::Floor | Method::Abs => {
                let Jsonb::Number(it) = &*item else {
                    let message = format!(
                        "jsonpath item method .{name}() can only be applied to a numeric value"
                    );
                    return Err(soft(SqlState::NON_NUMERIC_SQL_JSON_ITEM, message));
                };
                let value = to_numeric(it).map_err(Failure::Hard)?;
                number(&match method {
                    Method::Ceiling => value.ceil(),
                    Method::Floor => value.floor(),
                    _ => value.abs(),
                })
            }
            Method::KeyValue => return self.key_values(rest, &item, found),
        };
        self.steps(rest, Cow::Owned(value), found, !self.strict)
    }

    /// Implements `.keyvalue()`, which yields one object per field. Its `id` identifies the source object within the
    /// document.
    fn key_values(&self, rest: &[Accessor], item: &Item<'a>, found: &mut Items<'a>) -> Outcome<()> {
        let Jsonb::Object(fields) = &**item else {
            let message = "jsonpath item method .keyvalue() can only be applied to an object";
            return Err(soft(SqlState::SQL_JSON_OBJECT_NOT_FOUND, message));
        };
        let mut count = 0;
        let id = number_of_object(self.root, item, &mut count).unwrap_or(0);
        for (key, value) in fields {
            let entry = object(vec![
                ("id".to_owned(), integer(id)),
                ("key".to_owned(), Jsonb::String(key.clone())),
                ("value".to_owned(), value.clone()),
            ]);
            self.steps(rest, Cow::Owned(entry), found, !self.strict)?;
            if found.is_enough() {
                break;
            }
        }
        Ok(())
    }
}

fn integer(value: usize) -> Jsonb {
    number(&Numeric::from(i64::try_from(value).unwrap_or(i64::MAX)))
}

fn child<'a>(item: &Item<'a>, key: &str) -> Option<Item<'a>> {
    match item {
        Cow::Borrowed(it) => it.as_object()?.get(key).map(Cow::Borrowed),
        Cow::Owned(it) => it.as_object()?.get(key).cloned().map(Cow::Owned),
    }
}

/// Returns the elements of an array or the values of an object.
fn children(item: Item<'_>) -> Vec<Item<'_>> {
    match item {
        Cow::Borrowed(Jsonb::Array(elements)) => elements.iter().map(Cow::Borrowed).collect(),
        Cow::Borrowed(Jsonb::Object(fields)) => fields.values().map(Cow::Borrowed).collect(),
        Cow::Owned(Jsonb::Array(elements)) => elements.into_iter().map(Cow::Owned).collect(),
        Cow::Owned(Jsonb::Object(fields)) => {
            fields.into_iter().map(|it| Cow::Owned(it.1)).collect()
        }
        _ => Vec::new(),
    }
}

/// Appends the elements of an array, or the item itself if it is not an array.
fn unwrap_into<'a>(item: Item<'a>, out: &mut Vec<Item<'a>>) {
    if item.is_array() {
        out.extend(children(item));
    } else {
        out.push(item);
    }
}

/// Returns the pre-order index of `object` among the document's values. The root has index 0.
fn number_of_object(root: &Jsonb, object: &Jsonb, count: &mut usize) -> Option<usize> {
    if std::ptr::eq(root, object) {
        return Some(*count);
    }
    *count += 1;
    match root {
        Jsonb::Array(items) => items.iter().find_map(|item| number_of_object(item, object, count)),
        Jsonb::Object(fields) => {
            fields.values().find_map(|item| number_of_object(item, object, count))
        }
        _ => None,
    }
}

fn double(item: &Jsonb) -> Outcome<Jsonb> {
    let invalid = |message: &str| Err(soft(SqlState::NON_NUMERIC_SQL_JSON_ITEM, message));
    let value = match item {
        Jsonb::Number(it) => match to_numeric(it).map_err(Failure::Hard)?.to_float8() {
            Ok(value) => value,
            Err(_) => {
                return invalid(
                    "numeric argument of jsonpath item method .double() is out of range for type double precision",
                );
            }
        },
        Jsonb::String(text) => match crate::text::number::read_float8(text) {
            Ok(value) if value.is_finite() => value,
            _ => {
                return invalid(
                    "string argument of jsonpath item method .double() is not a valid representation of a double precision number",
                );
            }
        },
        _ => {
            return invalid(
                "jsonpath item method .double() can only be applied to a string or numeric value",
            );
        }
    };
    if !value.is_finite() {
        return invalid("NaN or Infinity is not allowed for jsonpath item method .double()");
    }
    match item {
        Jsonb::Number(_) => Ok(item.clone()),
        _ => Numeric::from_float8(value).map(|it| number(&it)).map_err(Failure::Hard),
    }
}
