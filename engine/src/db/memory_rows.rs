//! The sorted rows of an in-memory column family.
//!
//! A simulated node takes a snapshot after almost every write. The rows are therefore split into leaves that clones
//! share, so the next write copies one leaf instead of the whole family.

use std::sync::Arc;

use bytes::Bytes;

/// The maximum number of rows in a leaf. A leaf that exceeds it is split in half.
const LEAF_ROWS_MAX: usize = 32;

/// A key and its value.
pub(super) type Row = (Bytes, Bytes);

/// An ordered map with copy-on-write clones.
#[derive(Clone, Debug, Default)]
pub(super) struct RowMap {
    /// The rows in key order. No leaf is empty.
    leaves: Arc<Vec<Arc<Vec<Row>>>>,
}

impl RowMap {
    pub(super) fn len(&self) -> usize {
        self.leaves.iter().map(|leaf| leaf.len()).sum()
    }

    /// Returns the only leaf that can contain `key`, and the result of searching it. The map must not be empty.
    fn locate(&self, key: &[u8]) -> (usize, Result<usize, usize>) {
        let leaf = self.leaves.partition_point(|leaf| *leaf[0].0 <= *key).saturating_sub(1);
        (leaf, self.leaves[leaf].binary_search_by(|(stored, _)| stored[..].cmp(key)))
    }

    /// Returns the leaf and the position of the row with this key.
    fn find(&self, key: &[u8]) -> Option<(usize, usize)> {
        if self.leaves.is_empty() {
            return None;
        }
        let (leaf, at) = self.locate(key);
        Some((leaf, at.ok()?))
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Bytes> {
        self.find(key).map(|(leaf, at)| &self.leaves[leaf][at].1)
    }

    pub(super) fn insert(&mut self, key: &[u8], value: Bytes) {
        if self.leaves.is_empty() {
            self.leaves = Arc::new(vec![Arc::new(vec![(Bytes::copy_from_slice(key), value)])]);
            return;
        }
        let (leaf, at) = self.locate(key);
        let leaves = Arc::make_mut(&mut self.leaves);
        let rows = Arc::make_mut(&mut leaves[leaf]);
        match at {
            Ok(at) => rows[at].1 = value,
            Err(at) => rows.insert(at, (Bytes::copy_from_slice(key), value)),
        }
        if rows.len() > LEAF_ROWS_MAX {
            let upper_half = rows.split_off(rows.len() / 2);
            leaves.insert(leaf + 1, Arc::new(upper_half));
        }
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        let Some((leaf, at)) = self.find(key) else { return };
        let leaves = Arc::make_mut(&mut self.leaves);
        if leaves[leaf].len() == 1 {
            leaves.remove(leaf);
        } else {
            Arc::make_mut(&mut leaves[leaf]).remove(at);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Row> {
        self.range(&[], None)
    }

    /// Returns the rows from `lower` up to, but excluding, `upper`.
    pub(super) fn range<'m>(
        &'m self,
        lower: &'m [u8],
        upper: Option<&'m [u8]>,
    ) -> impl DoubleEndedIterator<Item = &'m Row> {
        let is_below_lower = move |row: &Row| *row.0 < *lower;
        let is_below_upper = move |row: &Row| upper.is_none_or(|upper| *row.0 < *upper);
        let first = self.leaves.partition_point(|leaf| is_below_lower(&leaf[leaf.len() - 1]));
        let leaves = &self.leaves[first..];
        let leaves = &leaves[..leaves.partition_point(|leaf| is_below_upper(&leaf[0]))];
        leaves.iter().flat_map(move |leaf| {
            let rows = &leaf[leaf.partition_point(is_below_lower)..];
            &rows[..rows.partition_point(is_below_upper)]
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn map_and_its_clones_match_a_btree(
            changes in prop::collection::vec((any::<u8>(), any::<Option<u8>>()), 0..600),
            lower in any::<u8>(),
            upper in any::<Option<u8>>(),
        ) {
            let (mut map, mut model) = (RowMap::default(), BTreeMap::new());
            let mut clones = Vec::new();
            for (step, (key, value)) in changes.into_iter().enumerate() {
                if let Some(value) = value {
                    map.insert(&[key], Bytes::from(vec![value]));
                    model.insert(key, value);
                } else {
                    map.remove(&[key]);
                    model.remove(&key);
                }
                prop_assert_eq!(map.get(&[key]).map(|value| value[0]), value);
                if step % 100 == 0 {
                    clones.push((map.clone(), model.clone()));
                }
            }
            clones.push((map, model));
            let decode = |(key, value): &Row| (key[0], value[0]);
            for (map, model) in clones {
                prop_assert_eq!(map.len(), model.len());
                prop_assert!(map.iter().map(decode).eq(model.clone()));
                let expected: Vec<_> = model
                    .into_iter()
                    .filter(|(key, _)| lower <= *key && upper.is_none_or(|upper| *key < upper))
                    .collect();
                let (lower, upper) = ([lower], upper.map(|upper| [upper]));
                let range = || map.range(&lower, upper.as_ref().map(|upper| &upper[..]));
                prop_assert!(range().map(decode).eq(expected.iter().copied()));
                prop_assert!(range().rev().map(decode).eq(expected.iter().rev().copied()));
            }
        }
    }
}
