//! The order of the legs of a rotation, or of the rotations of an airplane, while their events are replayed.

use std::collections::BTreeMap;
use std::ops::Bound;

use rotabase_engine::schedule::UtcTime;
use rotabase_values::error::Result;

use super::limits::{Limits, PeakReservation, map_entry_bytes};

/// Receives a member and its new successor.
pub(super) type SuccessorVisitor<'a, K> = dyn FnMut(K, Option<K>) -> Result<()> + 'a;

/// Members `K` with values `V`, ordered by departure and then by `K`.
#[derive(Debug)]
pub(super) struct Sequence<K, V> {
    order: BTreeMap<(UtcTime, K), V>,
    departures: BTreeMap<K, UtcTime>,
    memory: PeakReservation,
}

impl<K: Copy + Ord, V: Copy> Sequence<K, V> {
    pub(super) fn new(limits: &Limits) -> Self {
        let bytes = map_entry_bytes::<(UtcTime, K), V>() + map_entry_bytes::<K, UtcTime>();
        let memory = PeakReservation::new(limits, bytes);
        Self { order: BTreeMap::new(), departures: BTreeMap::new(), memory }
    }

    /// Inserts or moves `member` to the departure time in `to`, or removes it if `to` is `None`. Calls `visit` for each
    /// member whose successor is replaced.
    pub(super) fn place(
        &mut self,
        member: K,
        to: Option<(UtcTime, V)>,
        visit: &mut SuccessorVisitor<'_, K>,
    ) -> Result<()> {
        if let Some(departure) = self.departures.remove(&member) {
            self.order.remove(&(departure, member));
            let (previous, next) = self.neighbours((departure, member));
            previous.map_or(Ok(()), |previous| visit(previous, next))?;
        }
        let Some((departure, value)) = to else { return visit(member, None) };
        let (previous, next) = self.neighbours((departure, member));
        self.order.insert((departure, member), value);
        self.departures.insert(member, departure);
        self.memory.cover(self.order.len())?;
        previous.map_or(Ok(()), |previous| visit(previous, Some(member)))?;
        visit(member, next)
    }

    /// Returns the values of the members that depart first and last, or `None` if the sequence is empty.
    pub(super) fn ends(&self) -> Option<(V, V)> {
        Some((*self.order.first_key_value()?.1, *self.order.last_key_value()?.1))
    }

    fn neighbours(&self, key: (UtcTime, K)) -> (Option<K>, Option<K>) {
        let previous = self.order.range(..key).next_back();
        let next = self.order.range((Bound::Excluded(key), Bound::Unbounded)).next();
        (previous.map(|(key, _)| key.1), next.map(|(key, _)| key.1))
    }
}
