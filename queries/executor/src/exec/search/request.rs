//! Turns a scan into a search, and decides how much work the scan may spend on updating the packed table.

use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_projection::packed::{
    KEY, Matches, Order, OrderKey, Predicate, Query, Scalar, Test, View,
};
use rotabase_values::error::Result;

use super::legs::VERSION;
use super::terms::{Term, compared, recognise};
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::exec::expression::Compiled;
use crate::exec::expression::comparison::Comparison;
use crate::plan::{Expr, walk};
use crate::relation::{AccessPath, Bound, Relation};

/// The number of changed rows that the scan of an index range rereads to update the packed table. With more changes, it
/// reads the stored index.
const RANGE_EFFORT: usize = 128;

/// The number of rows that can be packed in the time of one row read through a stored index.
const EFFORT_PER_STORED_ROW: usize = 2;

/// The cost of opening a range of a stored index, in row reads.
const PROBE_ROWS: usize = 4;

/// An index range with more entries than the table's row count divided by this number justifies loading the table.
const LARGE_RANGE_DIVISOR: u64 = 100;

/// The memory per match while a search sorts its matches, in bytes.
const MATCH_BYTES: f64 = 16.0;

/// The compiled conditions and order of a scan.
#[derive(Debug)]
pub(crate) struct Search {
    pub(super) relation: Arc<dyn Relation>,
    terms: Vec<Term<Compiled>>,
    /// The keys of a sort that the search replaces.
    pub(crate) sort: Vec<OrderKey>,
    /// Whether the scan has a filter.
    is_filtered: bool,
    /// The scan's counters for `EXPLAIN ANALYZE`.
    pub(crate) counters: Option<Arc<Counters>>,
}

/// The requirements of a scan's parent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    /// The number of rows that it expects to read, if not all.
    pub(crate) wanted: Option<usize>,
    /// Whether rows must be in the order of the planned access.
    pub(crate) is_ordered: bool,
    /// Whether the thread must not block.
    pub(crate) is_brief: bool,
}

/// Obtains the view for all executions of one scan.
#[derive(Debug, Default)]
pub(crate) struct ViewSource {
    view: Option<Arc<View>>,
    /// The work of the executions that had no view, in row reads.
    missed: usize,
}

impl Search {
    /// Compiles the searchable conjuncts of a scan's filter, and also returns the others. Returns `None` if the
    /// relation is never packed.
    pub(crate) fn compile<'e>(
        relation: &Arc<dyn Relation>,
        columns: &[usize],
        filter: Option<&'e Expr>,
        compile: &mut dyn FnMut(&Expr) -> Result<Compiled>,
    ) -> Result<Option<(Self, Vec<&'e Expr>)>> {
        if !relation.keeps_columns(columns) {
            return Ok(None);
        }
        let (mut terms, mut rest) = (Vec::new(), Vec::new());
        for conjunct in filter.map_or_default(walk::conjuncts_of) {
            match recognise(conjunct, &|position| Self::column(columns, position)) {
                Some(found) => {
                    for term in found {
                        terms.push(term.compile(compile)?);
                    }
                }
                None => rest.push(conjunct),
            }
        }
        let (relation, is_filtered) = (Arc::clone(relation), filter.is_some());
        Ok(Some((Self { relation, terms, sort: Vec::new(), is_filtered, counters: None }, rest)))
    }

    /// Returns the table column at a position of a scan's `columns`, if a search can test and order by it.
    pub(crate) fn column(columns: &[usize], position: usize) -> Option<usize> {
        columns.get(position).copied().filter(|column| *column != VERSION)
    }

    /// Returns whether any conjunct of the filter is searchable.
    pub(crate) fn has_terms(&self) -> bool {
        !self.terms.is_empty()
    }

    /// Evaluates the conditions of one execution, which reads the index ranges `accesses`. Returns `None` if the scan
    /// must read stored rows instead.
    pub(crate) fn query(
        &self,
        accesses: &VecDeque<AccessPath>,
        demand: Demand,
        env: &Env<'_>,
    ) -> Option<Query> {
        let mut predicates = self.ranges(accesses)?;
        for term in &self.terms {
            predicates.push(term.predicate(env)?);
        }
        let (planned, backward) = match accesses.front() {
            Some(AccessPath::Index { index, backward, .. }) => {
                (self.index_columns(*index), *backward)
            }
            Some(AccessPath::Full) | None => (&[][..], false),
        };
        let planned = planned.iter().chain([&KEY]);
        let keys = self.sort.iter().copied().chain(planned.map(|it| OrderKey::new(*it, backward)));
        let order = if demand.is_ordered { OrderKey::total(keys) } else { Order::new() };
        Some(Query { predicates, order, wanted: demand.wanted, is_brief: demand.is_brief })
    }

    /// Plans a query. Returns `None` if it is brief and cannot be, or if its matches exceed the memory limit.
    pub(crate) fn start(view: &View, query: &Query, env: &Env<'_>) -> Option<Matches> {
        let bytes_max = env.statement.context.resources.memory_bytes_max;
        let bytes_max = f64::from(u32::try_from(bytes_max).unwrap_or(u32::MAX));
        Matches::new(view, query).filter(|it| it.collected() * MATCH_BYTES <= bytes_max)
    }

    /// Records the indexes and the examined rows of a search for `EXPLAIN ANALYZE`.
    pub(crate) fn measure(&self, matches: &mut Matches) {
        let Some(counters) = &self.counters else { return };
        let name = |column: usize| self.relation.schema().columns[column].name.clone();
        let names = |columns: Vec<usize>| columns.into_iter().map(name).collect::<Vec<_>>();
        let examined = matches.take_examined();
        counters.record_search(matches.indexes().map(names), examined);
    }

    /// Reports `rows` stored rows that were read from a range. Lookups gain too little to justify updating the table.
    pub(super) fn note_miss(&self, access: &AccessPath, rows: usize, env: &Env<'_>) {
        if !self.is_lookup(access) {
            self.relation.note_unpacked_read(&env.statement.context, rows + PROBE_ROWS);
        }
    }

    fn index_columns(&self, index: usize) -> &[usize] {
        &self.relation.schema().indexes[index].columns
    }

    /// Converts the ranges of one index to predicates.
    fn ranges(&self, accesses: &VecDeque<AccessPath>) -> Option<Vec<Predicate>> {
        let Some(first) = accesses.front() else { return Some(vec![Predicate::Any(Vec::new())]) };
        let mut predicates = Vec::with_capacity(self.terms.len() + 3);
        let AccessPath::Index { index, prefix, lower, upper, .. } = first else {
            return Some(predicates);
        };
        let columns = self.index_columns(*index);
        // Several ranges are those of a key list. They differ only in the last value of their prefixes.
        for (position, (column, value)) in columns.iter().zip(prefix).enumerate() {
            let key = |access: &AccessPath| match access {
                AccessPath::Index { prefix, .. } => Scalar::of(prefix.get(position)?),
                AccessPath::Full => None,
            };
            let test = match accesses.len() {
                1 => compared(Comparison::Equal, value)?,
                _ => Test::In(accesses.iter().map(key).collect::<Option<_>>()?),
            };
            predicates.push(Predicate::Column(*column, test));
        }
        let bounds = [
            (lower, Comparison::GreaterOrEqual, Comparison::Greater),
            (upper, Comparison::LessOrEqual, Comparison::Less),
        ];
        for (bound, included, excluded) in bounds {
            let test = match bound {
                Bound::Unbounded => continue,
                Bound::Included(value) => compared(included, value)?,
                Bound::Excluded(value) => compared(excluded, value)?,
            };
            predicates.push(Predicate::Column(*columns.get(prefix.len())?, test));
        }
        Some(predicates)
    }

    /// Returns whether a range has a value for each index column, so that it finds about one row.
    fn is_lookup(&self, access: &AccessPath) -> bool {
        matches!(access, AccessPath::Index { index, prefix, .. } if prefix.len() == self.index_columns(*index).len())
    }
}

impl ViewSource {
    /// Returns the view, unless obtaining it would take much longer than reading `accesses` from the store.
    pub(crate) fn view(
        &mut self,
        search: &Search,
        accesses: &VecDeque<AccessPath>,
        demand: Demand,
        env: &Env<'_>,
    ) -> Result<Option<Arc<View>>> {
        let (relation, context) = (&search.relation, &env.statement.context);
        let Some(first) = accesses.front().filter(|_| self.view.is_none()) else {
            return Ok(self.view.clone());
        };
        let reads_all = demand.wanted.is_none() || !search.sort.is_empty();
        let missed = self.missed + accesses.len() * PROBE_ROWS;
        let effort = match first {
            _ if demand.is_brief && search.is_lookup(first) => 0,
            _ if demand.is_brief => RANGE_EFFORT,
            AccessPath::Full if reads_all || search.is_filtered => usize::MAX,
            _ if search.is_lookup(first) => (missed - PROBE_ROWS) * EFFORT_PER_STORED_ROW,
            _ => RANGE_EFFORT + missed * EFFORT_PER_STORED_ROW,
        };
        self.view = relation.packed(context, effort)?;
        let may_be_large = reads_all && !demand.is_brief && !search.is_lookup(first);
        if self.view.is_none() && may_be_large && self.missed == 0 && effort < usize::MAX {
            let ranges = u64::try_from(accesses.len()).unwrap_or(u64::MAX);
            let entries = relation.estimate() / LARGE_RANGE_DIVISOR / ranges;
            if relation.finds_more(context, first, entries)? {
                self.view = relation.packed(context, usize::MAX)?;
            }
        }
        if self.view.is_none() {
            self.missed = missed;
        }
        Ok(self.view.clone())
    }

    /// Records that an execution has read `rows` stored rows from a range.
    pub(crate) fn note_miss(
        &mut self,
        search: &Search,
        access: &AccessPath,
        rows: usize,
        env: &Env<'_>,
    ) {
        self.missed += rows;
        search.note_miss(access, rows, env);
    }
}
