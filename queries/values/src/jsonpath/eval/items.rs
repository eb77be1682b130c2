//! A sequence that is held in memory. A short path can select any number of items, so their memory is counted.

use std::borrow::Cow;
use std::ops::Deref;

use super::{Item, Outcome, Sequence, hard};
use crate::Jsonb;
use crate::context::{EvalContext, Meter};
use crate::size::json_bytes;

/// The items of a sequence, in order.
pub(super) struct Items<'a> {
    items: Vec<Item<'a>>,
    meter: Meter<'a>,
}

impl<'a> Items<'a> {
    pub(super) fn new(context: &'a EvalContext) -> Self {
        Self { items: Vec::new(), meter: Meter::new(context) }
    }

    /// Reads a whole sequence, or returns its first error.
    pub(super) fn collect(context: &'a EvalContext, sequence: Sequence<'a>) -> Outcome<Self> {
        let mut items = Self::new(context);
        for item in sequence {
            items.push(item?)?;
        }
        Ok(items)
    }

    pub(super) fn push(&mut self, item: Item<'a>) -> Outcome<()> {
        let bytes = match &item {
            Cow::Borrowed(_) => size_of::<Item<'_>>(),
            Cow::Owned(value) => json_bytes(value),
        };
        self.meter.count(bytes).map_err(hard)?;
        self.items.push(item);
        Ok(())
    }

    pub(super) fn retain(&mut self, is_kept: fn(&Jsonb) -> bool) {
        self.items.retain(|item| is_kept(item));
    }

    /// Returns the items as a sequence, which keeps their memory reserved.
    pub(super) fn into_sequence(self) -> Sequence<'a> {
        let Self { items, meter } = self;
        Sequence::of(items.into_iter().inspect(move |_| _ = &meter))
    }
}

impl<'a> Deref for Items<'a> {
    type Target = [Item<'a>];

    fn deref(&self) -> &Self::Target {
        &self.items
    }
}
