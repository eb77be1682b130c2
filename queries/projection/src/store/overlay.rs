//! Unwritten row changes layered over stored rows. An open transaction uses them to see its own writes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use rotabase_engine::threshold::Threshold;

use super::packed_loader::OwnView;
use crate::layout::key::Key;
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor, WriteRows};

/// The most changes that [`Pending::into_shared`] leaves to be copied by each clone.
const UNSHARED_CHANGES_MAX: Threshold = Threshold::new(1 << 10, 4);

/// The location of a value in the value buffer.
type Span = std::ops::Range<usize>;

/// The location of a row's new value, or `None` for a deletion.
type Change = Option<Span>;

/// A key with its new value, or `None` for a deletion.
type RowChange<'p> = (&'p Key, Option<&'p [u8]>);

/// Row changes, sorted by key. All values share one buffer, so a value needs no allocation of its own.
#[derive(Clone, Debug, Default)]
pub struct Pending {
    changes: BTreeMap<Key, Change>,
    values: Vec<u8>,
    /// Earlier changes, which `changes` override and clones share. They have no shared changes themselves.
    shared: Option<Arc<Self>>,
    /// The keys whose shared change is dropped.
    forgotten: BTreeSet<Key>,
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
        let shared = self.shared.as_deref().map_or(0, Self::bytes);
        shared + self.values.len() + self.changes.len() * CHANGE_BYTES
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
        let (shared, forgotten) = (self.shared.clone(), self.forgotten.clone());
        Self { changes, values, shared, forgotten, packed_legs: OwnView::default() }
    }

    /// Returns the same changes in a form that is cheap to clone. Only one in many calls has to copy them all.
    pub(crate) fn into_shared(mut self) -> Self {
        if self.changes.len() + self.forgotten.len() <= UNSHARED_CHANGES_MAX.get() {
            return self;
        }

        if self.shared.is_some() {
            let mut values = Vec::new();
            let copy = |(key, value): RowChange<'_>| {
                (key.clone(), value.map(|value| append(&mut values, value)))
            };
            let changes = self.iter().map(copy).collect();
            self = Self { changes, values, ..Self::default() };
        }
        Self { shared: Some(Arc::new(self)), ..Self::default() }
    }

    /// Returns the number of changes, including the shared ones that are overridden or dropped.
    pub(crate) fn len(&self) -> usize {
        self.changes.len() + self.shared.as_ref().map_or(0, |shared| shared.changes.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(crate) fn clear(&mut self) {
        self.detach();
        self.changes.clear();
        self.shared = None;
        self.forgotten.clear();
        self.values.clear();
    }

    /// Returns the changes in key order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = RowChange<'_>> {
        self.within((Bound::Unbounded, Bound::Unbounded), Direction::Forward)
    }

    /// Returns the changes within a range, in key order.
    pub(crate) fn range(&self, range: &Range) -> impl Iterator<Item = RowChange<'_>> {
        self.within(range.bounds(), Direction::Forward)
    }

    /// Returns the changes within `bounds`, merged with the shared ones.
    fn within(
        &self,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
    ) -> impl Iterator<Item = RowChange<'_>> {
        let mut own = self.unshared(bounds, direction).peekable();
        let mut shared = self.shared.as_deref().map(|shared| {
            let is_visible = |(key, _): &RowChange<'_>| !self.forgotten.contains(*key);
            shared.unshared(bounds, direction).filter(is_visible).peekable()
        });

        std::iter::from_fn(move || {
            let Some(shared) = &mut shared else { return own.next() };
            let Some((next, _)) = own.peek().copied() else { return shared.next() };
            shared.next_if(|(key, _)| *key == next);
            let is_forward = direction == Direction::Forward;
            shared.next_if(|(key, _)| (*key < next) == is_forward).or_else(|| own.next())
        })
    }

    fn unshared(
        &self,
        bounds: (Bound<&[u8]>, Bound<&[u8]>),
        direction: Direction,
    ) -> impl Iterator<Item = RowChange<'_>> {
        let mut changes = self.changes.range::<[u8], _>(bounds);
        let next = move || match direction {
            Direction::Forward => changes.next(),
            Direction::Backward => changes.next_back(),
        };
        std::iter::from_fn(next).map(|(key, span)| (key, self.value(span.as_ref())))
    }

    /// Returns whether the row at `key` is changed or deleted.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.change(key).is_some()
    }

    fn change(&self, key: &[u8]) -> Option<RowChange<'_>> {
        match self.changes.get_key_value(key) {
            Some((key, span)) => Some((key, self.value(span.as_ref()))),
            None => self.shared.as_ref()?.change(key).filter(|_| !self.forgotten.contains(key)),
        }
    }

    pub(crate) fn put(&mut self, key: Key, value: &[u8]) {
        self.packed_legs.note(&key, self.len());
        match self.changes.entry(key).or_default() {
            // Counters and versions are updated repeatedly, so overwrite the value in place.
            Some(span) if span.len() == value.len() => {
                self.values[span.clone()].copy_from_slice(value);
            }
            change => *change = Some(append(&mut self.values, value)),
        }
    }

    pub(crate) fn delete(&mut self, key: Key) {
        self.packed_legs.note(&key, self.len());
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
        self.packed_legs.note(key, self.len());
        self.changes.remove(key);
        if self.contains(key) {
            self.forgotten.insert(Key::from(key));
        }
    }

    /// Applies later changes. Overwrites no value, so that [`Self::restore`] can return to the earlier state.
    pub(crate) fn merge(&mut self, later: &Self) -> Replaced {
        let values = self.values.len();
        let replace = |(key, value): (&Key, Option<&[u8]>)| {
            self.packed_legs.note(key, self.len());
            let change = value.map(|value| append(&mut self.values, value));
            (key.clone(), self.changes.insert(key.clone(), change))
        };
        Replaced { changes: later.iter().map(replace).collect(), values }
    }

    /// Reverts the latest [`Self::merge`] that is still in effect. There must be no other change since.
    pub(crate) fn restore(&mut self, replaced: Replaced) {
        for (key, change) in replaced.changes {
            self.packed_legs.note(&key, self.len());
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

        let mut changes = self.within(range.bounds(), direction).peekable();
        let mut stopped = false;
        base.visit(range, direction, &mut |key, value| {
            // Emit the changes up to and including this base row's key.
            while let Some((changed, value)) = changes.next_if(|(changed, _)| {
                if direction == Direction::Forward {
                    ***changed <= *key
                } else {
                    ***changed >= *key
                }
            }) {
                let replaces = **changed == *key;
                if let Some(value) = value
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
        for (key, value) in changes {
            if let Some(value) = value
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
        match self.change(key) {
            Some((_, value)) => value.map(read).transpose(),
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
    use crate::tests::scan;

    fn key(byte: u8) -> Key {
        Key::from(&[byte][..])
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn sharing_changes_no_result_and_bounds_the_copies(
            steps in prop::collection::vec((0u16..3000, 1u16..900, 0u8..4), 1..12),
            (from, length) in (0u16..3000, 0u16..3000),
        ) {
            let key = |number: u16| Key::from(&number.to_be_bytes()[..]);
            let base: MemoryRows = (0..4000).step_by(7).map(|at| (key(at), vec![9])).collect();
            let range = Range { from: key(from), to: Some(key(from + length)) };
            let (mut plain, mut shared) = (Overlay::new(base.clone()), Overlay::new(base));

            for (step, (first, count, action)) in (0u8..).zip(steps) {
                for pending in [&mut plain.pending, &mut shared.pending] {
                    for key in (first..first + count).map(key) {
                        match action {
                            0 => pending.forget(&key),
                            1 => pending.delete(key),
                            _ => pending.put(key, &[step]),
                        }
                    }
                }
                shared.pending = shared.pending.compacted().into_shared();

                prop_assert!(shared.pending.changes.len() <= UNSHARED_CHANGES_MAX.get());
                prop_assert!(shared.pending.iter().eq(plain.pending.iter()));
                for direction in [Direction::Forward, Direction::Backward] {
                    prop_assert_eq!(scan(&shared, &range, direction, usize::MAX), scan(&plain, &range, direction, usize::MAX));
                }
                for key in (0..4000).step_by(13).map(key) {
                    prop_assert_eq!(shared.pending.change(&key), plain.pending.change(&key));
                }
            }
        }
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
                written.set(key(at), change.as_deref());
                overlay.set(key(at), change.as_deref());
            }
            let range = Range { from: key(from), to: to.map(key) };
            for direction in [Direction::Forward, Direction::Backward] {
                prop_assert_eq!(scan(&overlay, &range, direction, rows_max), scan(&written, &range, direction, rows_max));
            }
            for at in 0..24 {
                prop_assert_eq!(overlay.get(&key(at), |value| Ok(value.to_vec())).unwrap(), ReadRows::get(&written, &key(at), |value| Ok(value.to_vec())).unwrap());
            }
        }
    }
}
