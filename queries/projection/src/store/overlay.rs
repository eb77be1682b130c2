//! Unwritten row changes layered over stored rows. An open transaction uses them to see its own writes.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use super::packed_loader::OwnView;
use crate::layout::key::Key;
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor, WriteRows};

/// The location of a value in the value buffer.
type Span = std::ops::Range<usize>;

/// The location of a row's new value, or `None` for a deletion.
type Change = Option<Span>;

/// Row changes, sorted by key. All values share one buffer, so a value needs no allocation of its own.
#[derive(Clone, Debug, Default)]
pub struct Pending {
    changes: BTreeMap<Key, Change>,
    values: Vec<u8>,
    packed_legs: OwnView,
}

/// The changes that [`Pending::merge`] replaced.
#[derive(Debug)]
pub(crate) struct Replaced {
    /// Each merged key with its earlier change, if it had one.
    changes: Vec<(Key, Option<Change>)>,
    /// The earlier length of the value buffer.
    values: usize,
}

impl Replaced {
    /// Returns the approximate memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.changes.len() * size_of::<(Key, Option<Change>)>()
    }
}

impl Pending {
    /// Returns the approximate memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        const CHANGE_BYTES: usize = 128;
        self.values.len() + self.changes.len() * CHANGE_BYTES
    }

    /// Returns the packed form of `legs` with these changes.
    pub(crate) fn packed_legs(&self) -> &OwnView {
        &self.packed_legs
    }

    /// Prepares these changes for other underlying rows.
    pub(crate) fn detach(&mut self) {
        self.packed_legs = OwnView::default();
    }

    /// Returns a [detached](Self::detach) copy without the values that were overwritten.
    pub(crate) fn compacted(&self) -> Self {
        let mut changes = self.changes.clone();
        let mut values = Vec::with_capacity(self.values.len());
        for span in changes.values_mut().flatten() {
            *span = append(&mut values, &self.values[span.clone()]);
        }
        Self { changes, values, packed_legs: OwnView::default() }
    }

    /// Returns the number of changes.
    pub(crate) fn len(&self) -> usize {
        self.changes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(crate) fn clear(&mut self) {
        self.detach();
        self.changes.clear();
        self.values.clear();
    }

    /// Returns the changes in key order. A `None` value is a deletion.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Key, Option<&[u8]>)> {
        self.changes.iter().map(|(key, span)| (key, self.value(span.as_ref())))
    }

    /// Returns the changes within a range, in key order. A `None` value is a deletion.
    pub(crate) fn range(&self, range: &Range) -> impl Iterator<Item = (&Key, Option<&[u8]>)> {
        let changes = self.changes.range::<[u8], _>(range.bounds());
        changes.map(|(key, span)| (key, self.value(span.as_ref())))
    }

    /// Returns whether the row at `key` is changed or deleted.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.changes.contains_key(key)
    }

    pub(crate) fn put(&mut self, key: Key, value: &[u8]) {
        self.packed_legs.note(&key, self.changes.len());
        match self.changes.entry(key).or_default() {
            // Counters and versions are updated repeatedly, so overwrite the value in place.
            Some(span) if span.len() == value.len() => {
                self.values[span.clone()].copy_from_slice(value);
            }
            change => *change = Some(append(&mut self.values, value)),
        }
    }

    pub(crate) fn delete(&mut self, key: Key) {
        self.packed_legs.note(&key, self.changes.len());
        self.changes.insert(key, None);
    }

    /// Writes a row, or deletes it if `value` is `None`.
    pub(crate) fn set(&mut self, key: Key, value: Option<&[u8]>) {
        match value {
            Some(value) => self.put(key, value),
            None => self.delete(key),
        }
    }

    /// Drops the change of a row, so that the underlying row is visible again.
    pub(crate) fn forget(&mut self, key: &[u8]) {
        self.packed_legs.note(key, self.changes.len());
        self.changes.remove(key);
    }

    /// Applies later changes. Overwrites no value, so that [`Self::restore`] can return to the earlier state.
    pub(crate) fn merge(&mut self, later: &Self) -> Replaced {
        let values = self.values.len();
        let replace = |(key, value): (&Key, Option<&[u8]>)| {
            self.packed_legs.note(key, self.changes.len());
            let change = value.map(|value| append(&mut self.values, value));
            (key.clone(), self.changes.insert(key.clone(), change))
        };
        Replaced { changes: later.iter().map(replace).collect(), values }
    }

    /// Reverts the latest [`Self::merge`] that is still in effect. There must be no other change since.
    pub(crate) fn restore(&mut self, replaced: Replaced) {
        for (key, change) in replaced.changes {
            self.packed_legs.note(&key, self.changes.len());
            match change {
                Some(change) => self.changes.insert(key, change),
                None => self.changes.remove(&key),
            };
        }
        self.values.truncate(replaced.values);
    }

    fn value(&self, span: Option<&Span>) -> Option<&[u8]> {
        span.map(|span| &self.values[span.clone()])
    }

    /// Visits a range of `base` with these changes applied.
    pub(crate) fn visit_above<B: ReadRows>(
        &self,
        base: &B,
        range: &Range,
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> Result<()> {
        if range.is_empty() {
            return Ok(());
        }

        let mut forward = self.changes.range::<[u8], _>(range.bounds());
        let mut backward = forward.clone().rev();
        let changes: &mut dyn Iterator<Item = (&Key, &Option<Span>)> = match direction {
            Direction::Forward => &mut forward,
            Direction::Backward => &mut backward,
        };
        let mut changes = changes.peekable();

        let mut stopped = false;
        base.visit(range, direction, &mut |key, value| {
            // Emit the changes up to and including this base row's key.
            while let Some((changed, span)) = changes.next_if(|(changed, _)| {
                if direction == Direction::Forward {
                    ***changed <= *key
                } else {
                    ***changed >= *key
                }
            }) {
                let replaces = **changed == *key;
                if let Some(value) = self.value(span.as_ref())
                    && visitor(changed, value)?.is_break()
                {
                    stopped = true;
                    return Ok(ControlFlow::Break(()));
                }
                if replaces {
                    return Ok(ControlFlow::Continue(()));
                }
            }

            let flow = visitor(key, value)?;
            stopped = flow.is_break();
            Ok(flow)
        })?;
        if stopped {
            return Ok(());
        }

        // The remaining changes lie beyond the last base row.
        for (key, span) in changes {
            if let Some(value) = self.value(span.as_ref())
                && visitor(key, value)?.is_break()
            {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Reads a row of `base` with these changes applied.
    pub(crate) fn get_above<B: ReadRows, T>(
        &self,
        base: &B,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> Result<T>,
    ) -> Result<Option<T>> {
        match self.changes.get(key) {
            Some(span) => self.value(span.as_ref()).map(read).transpose(),
            None => base.get(key, read),
        }
    }
}

fn append(values: &mut Vec<u8>, value: &[u8]) -> Span {
    let start = values.len();
    values.extend_from_slice(value);
    start..values.len()
}

/// A view of stored rows with pending changes applied on top.
#[derive(Debug)]
pub(crate) struct Overlay<B> {
    /// The underlying rows, which are never modified.
    pub(crate) base: B,
    /// The unwritten changes.
    pub(crate) pending: Pending,
}

impl<B: ReadRows> Overlay<B> {
    pub(crate) fn new(base: B) -> Self {
        Self { base, pending: Pending::default() }
    }
}

impl<B: ReadRows> ReadRows for Overlay<B> {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.pending.get_above(&self.base, key, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        self.pending.visit_above(&self.base, range, direction, visitor)
    }
}

impl<B: ReadRows> WriteRows for Overlay<B> {
    fn put(&mut self, key: Key, value: &[u8]) {
        self.pending.put(key, value);
    }

    fn delete(&mut self, key: Key) {
        self.pending.delete(key);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::layout::rows::MemoryRows;

    fn key(byte: u8) -> Key {
        Key::from(&[byte][..])
    }

    fn read(
        rows: &impl ReadRows,
        range: &Range,
        direction: Direction,
        rows_max: usize,
    ) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut read = Vec::new();
        rows.visit(range, direction, &mut |key, value| {
            read.push((key.to_vec(), value.to_vec()));
            Ok(if read.len() == rows_max {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            })
        })
        .unwrap();
        read
    }

    proptest! {
        #[test]
        fn reads_through_an_overlay_match_the_written_rows(
            base in prop::collection::vec((0u8..24, 0u8..4), 0..20),
            changes in prop::collection::vec((0u8..24, prop::option::of(prop::collection::vec(any::<u8>(), 0..2))), 0..20),
            from in 0u8..24,
            to in prop::option::of(0u8..24),
            rows_max in 1usize..9,
        ) {
            let base: MemoryRows = base.into_iter().map(|(at, value)| (key(at), vec![value])).collect();
            let mut written = base.clone();
            let mut overlay = Overlay::new(base);
            for (at, change) in changes {
                if let Some(value) = change {
                    written.put(key(at), &value);
                    overlay.put(key(at), &value);
                } else {
                    written.delete(key(at));
                    overlay.delete(key(at));
                }
            }
            let range = Range { from: key(from), to: to.map(key) };
            for direction in [Direction::Forward, Direction::Backward] {
                prop_assert_eq!(read(&overlay, &range, direction, rows_max), read(&written, &range, direction, rows_max));
            }
            for at in 0..24 {
                prop_assert_eq!(overlay.get(&key(at), |value| Ok(value.to_vec())).unwrap(), ReadRows::get(&written, &key(at), |value| Ok(value.to_vec())).unwrap());
            }
        }
    }
}
