//! One compiled sort for all code outside hot loops.
//!
//! The standard library compiles its sort again for each element type and comparison, at about 8 kB each. These methods
//! sort positions through a dynamic comparison instead, and then move the elements.

use std::cmp::Ordering;

/// Stable sorts that behave like those of `slice` without `_shared`.
pub trait SharedSort<T> {
    /// Sorts with a comparison.
    fn sort_shared_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key.
    fn sort_shared_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.sort_shared_by(|left, right| key(left).cmp(&key(right)));
    }

    /// Sorts in ascending order.
    fn sort_shared(&mut self)
    where
        T: Ord,
    {
        self.sort_shared_by(T::cmp);
    }
}

impl<T> SharedSort<T> for [T] {
    fn sort_shared_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        for (left, right) in
            swaps(self.len(), &mut |left, right| compare(&self[left], &self[right]))
        {
            self.swap(left, right);
        }
    }
}

/// Returns the swaps that sort `length` elements, which `compare` compares by position.
#[inline(never)]
fn swaps(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut sources: Vec<usize> = (0..length).collect();
    sources.sort_by(|left, right| compare(*left, *right));
    let mut swaps = Vec::new();
    for start in 0..length {
        // Follow the cycle from `start`, and mark each position as done by making it its own source.
        let mut target = start;
        while sources[target] != start && sources[target] != target {
            let source = std::mem::replace(&mut sources[target], target);
            swaps.push((target, source));
            target = source;
        }
        sources[target] = target;
    }
    swaps
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_order_equals_that_of_a_stable_sort(mut pairs in prop::collection::vec((0..9_u8, any::<u8>()), 0..60)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|pair| pair.0);
            pairs.sort_shared_by_key(|pair| pair.0);
            prop_assert_eq!(pairs, expected);
        }
    }
}
