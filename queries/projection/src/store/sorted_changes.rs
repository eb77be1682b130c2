//! A compact, append-only list of row changes in key order. The fold produces such lists, and the write buffer searches
//! and merges them.

use std::ops::Range;

/// A row's key and its new value, which is `None` for a deletion.
pub(crate) type Change<'a> = (&'a [u8], Option<&'a [u8]>);

/// Row changes with unique keys, in ascending key order. The total size must stay below 4 GB.
#[derive(Debug, Default)]
pub(crate) struct SortedChanges {
    changes: Vec<ChangeHeader>,
    /// The concatenated keys and values, in the order of `changes`.
    bytes: Vec<u8>,
}

/// The offset and key length of a change. Its value extends to the start of the next change.
#[derive(Clone, Copy, Debug)]
struct ChangeHeader {
    start: u32,
    /// Twice the length of the key, plus 1 for a deletion. A separate flag would make the header half as large again.
    key_and_removal: u32,
}

impl ChangeHeader {
    fn key_bytes(self) -> usize {
        usize_of(self.key_and_removal >> 1)
    }

    fn is_removal(self) -> bool {
        self.key_and_removal & 1 == 1
    }
}

impl SortedChanges {
    /// Creates an empty list with capacity for `changes` changes and `bytes` bytes of keys and values.
    pub(crate) fn with_capacity(changes: usize, bytes: usize) -> Self {
        Self { changes: Vec::with_capacity(changes), bytes: Vec::with_capacity(bytes) }
    }

    /// Sets the value at `key`, which must be greater than all previous keys.
    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) {
        self.put_with(key, |out| out.extend_from_slice(value));
    }

    /// Like [`Self::put`], but `write` appends the value to the buffer.
    pub(crate) fn put_with(&mut self, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
        self.push(key, false);
        write(&mut self.bytes);
    }

    /// Deletes the row at `key`, which must be greater than all previous keys.
    pub(crate) fn delete(&mut self, key: &[u8]) {
        self.push(key, true);
    }

    /// Adds a change whose key must be greater than all previous keys.
    pub(crate) fn add(&mut self, (key, value): Change<'_>) {
        match value {
            Some(value) => self.put(key, value),
            None => self.delete(key),
        }
    }

    /// Copies the changes at the indexes `range` of `other`. Their keys must be greater than all previous keys.
    pub(crate) fn extend(&mut self, other: &Self, range: Range<usize>) {
        let changes = &other.changes[range.clone()];
        let Some(first) = changes.first() else { return };
        debug_assert!(self.last_key() < Some(other.key_of(first)), "keys ascend");
        let start = offset(self.bytes.len());
        self.bytes.extend_from_slice(&other.bytes[usize_of(first.start)..other.start(range.end)]);
        let moved =
            |it: &ChangeHeader| ChangeHeader { start: it.start - first.start + start, ..*it };
        self.changes.extend(changes.iter().map(moved));
    }

    /// Merges two lists. If both change a row, the change in `newer` wins.
    pub(crate) fn merged(older: &Self, newer: &Self) -> Self {
        let mut merged =
            Self::with_capacity(older.len() + newer.len(), older.bytes() + newer.bytes());
        let mut old = 0;
        let mut new = 0;
        while let Some(key) = newer.key(new) {
            let end = older.position_from(old, key);
            merged.extend(older, old..end);
            old = end + usize::from(older.key(end) == Some(key));
            let end = older.key(old).map_or(newer.len(), |next| newer.position_from(new + 1, next));
            merged.extend(newer, new..end);
            new = end;
        }
        merged.extend(older, old..older.len());
        merged
    }

    fn push(&mut self, key: &[u8], is_removal: bool) {
        let start = offset(self.bytes.len());
        let key_and_removal = offset(2 * key.len() + usize::from(is_removal));
        self.bytes.extend_from_slice(key);
        self.changes.push(ChangeHeader { start, key_and_removal });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the total size of the keys and values, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the size of the allocated memory, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.bytes.capacity() + self.changes.capacity() * size_of::<ChangeHeader>()
    }

    /// Returns the table of the first change. The list must not be empty.
    pub(crate) fn table(&self) -> u8 {
        self.bytes[0]
    }

    /// Returns the key of the change at an index.
    pub(crate) fn key(&self, index: usize) -> Option<&[u8]> {
        self.changes.get(index).map(|change| self.key_of(change))
    }

    /// Returns the greatest key.
    pub(crate) fn last_key(&self) -> Option<&[u8]> {
        self.changes.last().map(|change| self.key_of(change))
    }

    /// Returns the change at an index.
    pub(crate) fn get(&self, index: usize) -> Option<Change<'_>> {
        let change = self.changes.get(index)?;
        let bytes = &self.bytes[usize_of(change.start)..self.start(index + 1)];
        let (key, value) = bytes.split_at(change.key_bytes());
        Some((key, (!change.is_removal()).then_some(value)))
    }

    /// Returns the index of the first change whose key is at least `key`.
    pub(crate) fn position(&self, key: &[u8]) -> usize {
        self.changes.partition_point(|change| self.key_of(change) < key)
    }

    /// Like [`Self::position`], but searches forward from the index `from`. The cost is logarithmic in the distance.
    pub(crate) fn position_from(&self, mut from: usize, key: &[u8]) -> usize {
        let is_before = |change: &ChangeHeader| self.key_of(change) < key;
        let mut step = 1;
        while self.changes.get(from + step - 1).is_some_and(is_before) {
            from += step;
            step *= 2;
        }
        from + self.changes[from..self.len().min(from + step - 1)].partition_point(is_before)
    }

    /// Returns the changes in key order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Change<'_>> + Clone {
        (0..self.len()).map_while(|index| self.get(index))
    }

    fn key_of(&self, change: &ChangeHeader) -> &[u8] {
        &self.bytes[usize_of(change.start)..][..change.key_bytes()]
    }

    /// Returns the offset of the change at an index, or the end of the bytes for the index after the last change.
    fn start(&self, index: usize) -> usize {
        self.changes.get(index).map_or(self.bytes.len(), |change| usize_of(change.start))
    }
}

fn offset(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("a batch is below 4 GB")
}

fn usize_of(number: u32) -> usize {
    usize::try_from(number).expect("usize has 32 bits or more")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    type Model = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

    fn model() -> impl Strategy<Value = Model> {
        let value = prop::option::of(prop::collection::vec(any::<u8>(), 0..3));
        prop::collection::btree_map(prop::collection::vec(0u8..4, 1..4), value, 0..40)
    }

    fn changes(model: &Model) -> impl Iterator<Item = Change<'_>> {
        model.iter().map(|(key, value)| (key.as_slice(), value.as_deref()))
    }

    fn list(model: &Model) -> SortedChanges {
        let mut list = SortedChanges::default();
        changes(model).for_each(|change| list.add(change));
        list
    }

    proptest! {
        #[test]
        fn newer_change_wins_in_a_merge(mut older in model(), newer in model()) {
            let merged = SortedChanges::merged(&list(&older), &list(&newer));
            older.extend(newer);
            prop_assert_eq!(merged.iter().collect::<Vec<_>>(), changes(&older).collect::<Vec<_>>());
        }

        #[test]
        fn searches_count_the_smaller_keys(model in model(), key in prop::collection::vec(0u8..4, 0..4)) {
            let (list, smaller) = (list(&model), model.keys().filter(|it| **it < key).count());
            prop_assert_eq!(list.position(&key), smaller);
            for from in 0..=list.len() {
                prop_assert_eq!(list.position_from(from, &key), smaller.max(from));
            }
        }
    }

    #[test]
    fn changes_are_returned_in_order() {
        let mut run = SortedChanges::default();
        assert!(run.is_empty() && run.iter().next().is_none());
        run.put(b"a", b"1");
        run.delete(b"b");
        run.put(b"c", b"");
        run.put_with(b"d", |out| out.extend_from_slice(b"22"));
        let all: Vec<(&[u8], Option<&[u8]>)> = run.iter().collect();
        let expected: [(&[u8], Option<&[u8]>); 4] =
            [(b"a", Some(b"1")), (b"b", None), (b"c", Some(b"")), (b"d", Some(b"22"))];
        assert_eq!(all, expected);
    }
}
