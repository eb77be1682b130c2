//! Merges sorted streams of row changes, so that a large batch can be written without first being assembled in memory.

use super::batch::RowChange;
use super::sorted_changes::SortedChanges;

/// A cursor over row changes in ascending key order.
pub(crate) trait Source: std::fmt::Debug {
    /// Returns the current key, or `None` at the end.
    fn key(&self) -> Option<&[u8]>;

    /// Returns the current value, or `None` for a deletion. Only called while there is a current key.
    fn value(&self) -> Option<&[u8]>;

    /// Moves to the next change.
    fn advance(&mut self);
}

/// A cursor over [`SortedChanges`].
#[derive(Debug)]
pub(crate) struct SortedSource<'a> {
    run: &'a SortedChanges,
    number: usize,
}

impl<'a> SortedSource<'a> {
    pub(crate) fn new(run: &'a SortedChanges) -> Self {
        Self { run, number: 0 }
    }
}

impl Source for SortedSource<'_> {
    fn key(&self) -> Option<&[u8]> {
        self.run.get(self.number).map(|(key, _)| key)
    }

    fn value(&self) -> Option<&[u8]> {
        self.run.get(self.number).and_then(|(_, value)| value)
    }

    fn advance(&mut self) {
        self.number += 1;
    }
}

impl Source for std::slice::Iter<'_, RowChange<'_>> {
    fn key(&self) -> Option<&[u8]> {
        self.as_slice().first().map(|changed| changed.key)
    }

    fn value(&self) -> Option<&[u8]> {
        self.as_slice().first().and_then(|changed| changed.value)
    }

    fn advance(&mut self) {
        self.next();
    }
}

/// The inputs of a merge.
pub(crate) type Sources<'a> = Vec<Box<dyn Source + Send + 'a>>;

/// A callback that receives the key and value of each change. The value is `None` for a deletion.
pub(crate) type Visit<'a, E> = dyn FnMut(&[u8], Option<&[u8]>) -> Result<(), E> + 'a;

/// Visits the changes of all sources in key order. If several sources change the same row, the last source wins.
pub(crate) fn merge<E>(mut sources: Sources<'_>, visit: &mut Visit<'_, E>) -> Result<(), E> {
    loop {
        sources.retain(|source| source.key().is_some());
        let last_of_first = |first: usize, other: usize| {
            if sources[other].key() <= sources[first].key() { other } else { first }
        };
        let Some(first) = (0..sources.len()).reduce(last_of_first) else { return Ok(()) };
        let (before, rest) = sources.split_at_mut(first);
        let (source, after) = rest.split_first_mut().expect("the index is within the sources");
        let others = || before.iter().chain(after.iter());
        let until = others().filter_map(|other| other.key()).min().map(<[u8]>::to_vec);
        let mut alone = false;
        // This usually drains a whole table, because most sources cover different tables.
        while let Some(key) = source.key()
            && until.as_deref().is_none_or(|until| key < until)
        {
            visit(key, source.value())?;
            source.advance();
            alone = true;
        }
        if alone {
            continue;
        }
        let key = until.expect("another source has the same key");
        visit(&key, source.value())?;
        for same in sources.iter_mut().filter(|source| source.key() == Some(&key)) {
            same.advance();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::convert::Infallible;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn last_source_wins_for_duplicate_keys(
            sources in prop::collection::vec(
                prop::collection::btree_map(
                    prop::collection::vec(0u8..4, 0..3),
                    prop::option::of(prop::collection::vec(any::<u8>(), 0..3)),
                    0..12,
                ),
                0..5,
            ),
        ) {
            let mut expected = BTreeMap::new();
            let mut runs = Vec::new();
            for source in sources {
                let mut run = SortedChanges::default();
                for (key, value) in &source {
                    match value {
                        Some(value) => run.put(key, value),
                        None => run.delete(key),
                    }
                }
                runs.push(run);
                expected.extend(source);
            }
            let mut sources: Sources<'_> = Vec::new();
            for run in &runs {
                sources.push(Box::new(SortedSource::new(run)));
            }
            let mut merged = Vec::new();
            merge(sources, &mut |key: &[u8], value: Option<&[u8]>| {
                merged.push((key.to_vec(), value.map(<[u8]>::to_vec)));
                Ok::<_, Infallible>(())
            })
            .unwrap();
            prop_assert_eq!(merged, expected.into_iter().collect::<Vec<_>>());
        }
    }
}
