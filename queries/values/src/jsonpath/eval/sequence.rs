//! The lazy sequence of items that a path expression denotes.

use std::borrow::Cow;

use super::{Failure, Items, Outcome};
use crate::Jsonb;
use crate::context::EvalContext;

/// An item: borrowed from the document, or owned if it was computed.
pub(super) type Item<'a> = Cow<'a, Jsonb>;

/// Items in the order that the path selects them. An error has a position in that order, and a reader must stop at it.
/// The items before it are the result of a silent query.
pub(super) enum Sequence<'a> {
    /// At most one entry. A path such as `$.a.b` stays in this form, which does not allocate.
    Short(Option<Outcome<Item<'a>>>),
    /// Entries that are computed as they are read.
    Lazy(Box<dyn Iterator<Item = Outcome<Item<'a>>> + 'a>),
}

impl<'a> Sequence<'a> {
    pub(super) fn empty() -> Self {
        Self::Short(None)
    }

    pub(super) fn one(item: Item<'a>) -> Self {
        Self::Short(Some(Ok(item)))
    }

    pub(super) fn computed(value: Jsonb) -> Self {
        Self::one(Cow::Owned(value))
    }

    pub(super) fn failed(failure: Box<Failure>) -> Self {
        Self::Short(Some(Err(failure)))
    }

    pub(super) fn of(mut items: impl ExactSizeIterator<Item = Item<'a>> + 'a) -> Self {
        if items.len() <= 1 {
            return Self::Short(items.next().map(Ok));
        }
        Self::Lazy(Box::new(items.map(Ok)))
    }

    /// Returns the elements of an array or the values of an object. A scalar has no children.
    pub(super) fn children(item: Item<'a>) -> Self {
        match item {
            Cow::Borrowed(Jsonb::Array(elements)) => Self::of(elements.iter().map(Cow::Borrowed)),
            Cow::Borrowed(Jsonb::Object(fields)) => {
                Self::of(fields.iter().map(|(_, value)| Cow::Borrowed(value)))
            }
            Cow::Owned(Jsonb::Array(elements)) => Self::of(elements.into_iter().map(Cow::Owned)),
            Cow::Owned(Jsonb::Object(fields)) => {
                Self::of(fields.into_iter().map(|(_, value)| Cow::Owned(value)))
            }
            _ => Self::empty(),
        }
    }

    /// Replaces each item with the sequence or the error that `stage` returns for it.
    pub(super) fn then(self, stage: impl Fn(Item<'a>) -> Outcome<Self> + 'a) -> Self {
        let replace = move |entry: Outcome<_>| entry.and_then(&stage).unwrap_or_else(Self::failed);
        match self {
            Self::Short(entry) => entry.map_or_else(Self::empty, replace),
            Self::Lazy(entries) => Self::Lazy(Box::new(entries.flat_map(replace))),
        }
    }

    /// Computes all items now, so that an error anywhere in the sequence discards them all.
    pub(super) fn completed(self, context: &'a EvalContext) -> Outcome<Self> {
        match self {
            Self::Short(_) => Ok(self),
            Self::Lazy(_) => Items::collect(context, self).map(Items::into_sequence),
        }
    }
}

impl<'a> Iterator for Sequence<'a> {
    type Item = Outcome<Item<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Short(entry) => entry.take(),
            Self::Lazy(entries) => entries.next(),
        }
    }
}
