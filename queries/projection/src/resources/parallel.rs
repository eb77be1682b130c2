//! Helpers that spread large folds and lookups over threads. Small inputs stay on the calling thread.

use rotabase_engine::parallel::Parallelism;
use rotabase_engine::threshold::Threshold;

/// The minimum number of events or keys for parallel work. Below it, starting threads takes as long as the work.
const PARALLEL_MIN: Threshold = Threshold::new(if cfg!(test) { 4 } else { 1 << 12 }, 2);

/// Returns the parallelism to use for `size` events or keys.
pub(crate) fn threads_for(size: usize) -> Parallelism {
    if size < PARALLEL_MIN.get() { Parallelism::single() } else { Parallelism::all_cores() }
}

/// Splits a sorted slice into pieces of about `size` items, without separating neighbours for which `belong_together`
/// is true.
pub(crate) fn pieces<T>(
    all: &[T],
    size: usize,
    belong_together: impl Fn(&T, &T) -> bool,
) -> Vec<&[T]> {
    let mut pieces = Vec::new();
    let mut rest = all;
    while !rest.is_empty() {
        let least = size.clamp(1, rest.len());
        let more = rest[least - 1..].windows(2).take_while(|two| belong_together(&two[0], &two[1]));
        let (piece, after) = rest.split_at(least + more.count());
        pieces.push(piece);
        rest = after;
    }
    pieces
}

/// Sorts a slice, in parallel if it is large. The keys must be unique, because the sort is unstable.
pub(crate) fn sort_parallel<T: Send, K: Ord>(all: &mut [T], key: impl Fn(&T) -> K + Sync) {
    let crew = threads_for(all.len());
    let part = all.len().div_ceil(crew.threads()).max(1);
    let parts: Vec<&mut [T]> = all.chunks_mut(part).collect();
    let several = parts.len() > 1;
    crew.each(parts, |part| part.sort_unstable_by_key(&key));
    if several {
        // The stable sort detects the sorted runs and only merges them.
        all.sort_by_key(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_do_not_split_groups() {
        let all = [1, 1, 1, 2, 3, 3, 4];
        let same = |a: &i32, b: &i32| a == b;
        let cut = |size| pieces(&all, size, same).iter().map(|it| it.len()).collect::<Vec<_>>();
        assert_eq!(cut(1), [3, 1, 2, 1]);
        assert_eq!(cut(4), [4, 3]);
        assert_eq!(cut(5), [6, 1]);
        assert_eq!(cut(100), [7]);
        assert!(pieces(&[], 1, same).is_empty());
    }

    #[test]
    fn parallel_sort_matches_sequential_sort() {
        let mut all: Vec<u64> = (0..40_000).map(|it| it * 7919 % 65_537).collect();
        let mut expected = all.clone();
        expected.sort_unstable();
        sort_parallel(&mut all, |it| *it);
        assert_eq!(all, expected);
    }
}
