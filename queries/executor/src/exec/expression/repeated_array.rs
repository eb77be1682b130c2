//! Hashes the array of `= ANY` or `<> ALL` if it is not a constant, but consecutive rows still share it. Such an array
//! comes from a subquery, an outer row or the other side of a join.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_values::{ArrayValue, Datum};

use crate::exec::environment::Env;
use crate::exec::row_table::RowTable;

/// The minimum number of elements for which hashing pays off.
const ELEMENTS_MIN: usize = 16;

/// The number of consecutive uses after which an array is hashed. Hashing costs about as much as this many searches.
const USES_MIN: usize = 8;

/// The most recently used array, and its hash set once it has been used often enough.
#[derive(Debug, Default)]
pub(super) struct RepeatedArray(Mutex<Option<LastArray>>);

#[derive(Debug)]
struct LastArray {
    /// Holding the array prevents another one from taking its address.
    array: Arc<ArrayValue>,
    uses: usize,
    set: Option<RowTable>,
}

impl RepeatedArray {
    /// Evaluates `value = ANY (array)` with the hash set of `array`. The result is a boolean or null. Returns `None` if
    /// the caller must search the array itself.
    pub(super) fn contains(
        &self,
        array: &Arc<ArrayValue>,
        value: &Datum,
        env: &Env<'_>,
    ) -> Option<Datum> {
        if array.elements.len() < ELEMENTS_MIN {
            return None;
        }
        if value.is_null() {
            return Some(Datum::Null);
        }
        let mut last = self.0.lock();
        last.take_if(|last| !Arc::ptr_eq(&last.array, array));
        let last =
            last.get_or_insert_with(|| LastArray { array: Arc::clone(array), uses: 0, set: None });
        last.uses += 1;
        if last.uses == USES_MIN {
            let mut set = RowTable::new(1, env.statement);
            let mut inserted = array.elements.chunks(1).map(|element| set.try_insert(element));
            last.set = inserted.all(|it| matches!(it, Ok(Some(_)))).then_some(set);
        }
        let set = last.set.as_ref()?;
        Some(match (set.find(std::slice::from_ref(value)), set.find(&[Datum::Null])) {
            (Some(_), _) => Datum::Bool(true),
            (None, Some(_)) => Datum::Null,
            (None, None) => Datum::Bool(false),
        })
    }
}
