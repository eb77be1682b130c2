//! Finds all serial orders of a round's writes that respect real time and explain the writes' results.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::operation::Operation;

/// The bounds on the writes that an answer reflects.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    /// It reflects the writes that any server acknowledged before this time.
    pub(super) all_before: Option<Instant>,
    /// It reflects the writes that this server acknowledged before this time.
    pub(super) server: Option<(usize, Instant)>,
    /// Whether `all_before` omits the writes that left the observed value unchanged.
    pub(super) only_changes: bool,
    /// It reflects no write that started after this time.
    pub(super) until: Instant,
}

/// Indexes into the writes.
type Writes = BTreeSet<usize>;

/// A write that leads from one prefix to another.
struct Edge {
    from: usize,
    write: usize,
    to: usize,
}

/// A graph whose paths are the orders. Orders share a prefix if they reach the same state with the same writes.
pub(super) struct Orders<'a, S> {
    writes: Vec<&'a Operation>,
    prefixes: BTreeMap<usize, (Writes, S)>,
    edges: Vec<Edge>,
}

fn is_acknowledged_before(write: &Operation, time: Instant) -> bool {
    write.error().is_none() && write.ended < time
}

impl<'a, S: PartialEq> Orders<'a, S> {
    /// Returns the orders that lead from `start` to `end`, if there is one.
    ///
    /// `apply` returns the state after a write, or `None` if its results do not fit the state before it.
    pub(super) fn find(
        (start, end): (S, &S),
        writes: Vec<&'a Operation>,
        is_optional: impl Fn(&Operation) -> bool,
        apply: impl Fn(&S, &Operation) -> Option<S>,
    ) -> Option<Self> {
        let (mut prefixes, mut edges) = (vec![(Writes::new(), start)], Vec::new());
        let mut by_writes: BTreeMap<Writes, Vec<usize>> = BTreeMap::new();
        let (mut leads_to_end, mut from) = (BTreeSet::new(), 0);
        while let Some((done, state)) = prefixes.get(from) {
            let rest: Vec<usize> = (0..writes.len()).filter(|it| !done.contains(it)).collect();
            if rest.iter().all(|it| is_optional(writes[*it])) && state == end {
                leads_to_end.insert(from);
            }
            for &write in &rest {
                if rest.iter().any(|it| is_acknowledged_before(writes[*it], writes[write].started))
                {
                    continue;
                }
                let Some(state) = apply(&prefixes[from].1, writes[write]) else { continue };
                let done = &prefixes[from].0 | &Writes::from([write]);
                let similar = by_writes.entry(done.clone()).or_default();
                let known = similar.iter().copied().find(|it| prefixes[*it].1 == state);
                edges.push(Edge { from, write, to: known.unwrap_or(prefixes.len()) });
                if known.is_none() {
                    similar.push(prefixes.len());
                    prefixes.push((done, state));
                }
            }
            from += 1;
        }
        // The search is breadth-first, so the edges from a prefix follow all edges to it.
        for edge in edges.iter().rev() {
            if leads_to_end.contains(&edge.to) {
                leads_to_end.insert(edge.from);
            }
        }
        edges.retain(|edge| leads_to_end.contains(&edge.to));
        let prefixes = (0..).zip(prefixes).filter(|it| leads_to_end.contains(&it.0)).collect();
        (!leads_to_end.is_empty()).then_some(Self { writes, prefixes, edges })
    }

    pub(super) fn states(&self) -> impl Iterator<Item = &S> {
        self.prefixes.values().map(|it| &it.1)
    }

    /// Returns the writes that an answer must reflect.
    ///
    /// Shards advance independently, so a server's own write implies nothing about other rows. It counts only if it
    /// changes the observed part of the state, which `differs` compares, in every order.
    pub(super) fn required(&self, window: Window, differs: impl Fn(&S, &S) -> bool) -> Writes {
        let is_required = |index: &usize| {
            let write = self.writes[*index];
            let is_change = || {
                let mut edges = self.edges.iter().filter(|edge| edge.write == *index);
                edges.all(|it| differs(&self.prefixes[&it.from].1, &self.prefixes[&it.to].1))
            };
            if window.all_before.is_some_and(|time| is_acknowledged_before(write, time)) {
                return !window.only_changes || is_change();
            }
            window.server.is_some_and(|(server, time)| {
                write.server.number == server && is_acknowledged_before(write, time) && is_change()
            })
        };
        (0..self.writes.len()).filter(is_required).collect()
    }

    /// Returns the states that an answer may reflect.
    pub(super) fn visible(&self, window: Window, differs: impl Fn(&S, &S) -> bool) -> Vec<&S> {
        let required = self.required(window, differs);
        let fits = |done: &Writes| {
            done.is_superset(&required)
                && done.iter().all(|it| self.writes[*it].started <= window.until)
        };
        self.prefixes.values().filter(|it| fits(&it.0)).map(|it| &it.1).collect()
    }
}
