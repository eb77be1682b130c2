//! The read predicates of a SERIALIZABLE transaction. A predicate describes the rows that a scan searched for,
//! including rows that did not exist.
//!
//! At commit, [`super::conflicts`] checks concurrent changes against these predicates.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_projection::Snapshot;
use rotabase_values::context::{Cancel, EvalContext};

use super::context::ExecContext;
use super::tracked::Tracked;
use crate::instant::PastSnapshots;
use crate::plan::{Expr, references, walk};
use crate::relation::{AccessPath, Relation};
use crate::temporary::TemporaryRows;

/// The maximum number of index ranges in one condition. Beyond it, the condition covers the whole relation.
const ACCESSES_MAX: usize = 1000;

/// The read predicate of one scan: its index ranges, filter and columns.
#[derive(Debug)]
pub struct Condition {
    pub(super) tracked: Tracked,
    pub(super) relation: Arc<dyn Relation>,
    /// The columns that were read.
    pub(super) columns: Vec<usize>,
    /// The conjuncts of the scan's filter that can be re-evaluated from the row alone. The others are dropped, so the
    /// condition may match more rows than the scan returned. Column references are positions in `columns`.
    pub(super) filter: Option<Expr>,
    /// Whether `filter` reads the `version` column of `legs` or `rotations`, which changes with any event of the row's
    /// aggregate.
    pub(super) looks_at_version: bool,
    /// The index ranges that were scanned. `None` represents the whole relation.
    pub(super) accesses: Mutex<Option<Vec<AccessPath>>>,
    /// The statement's context with an empty snapshot, because keeping the real snapshot would pin old rows.
    pub(super) context: ExecContext,
}

impl Condition {
    /// Creates the condition for a scan of `columns`. Returns `None` for untracked relations.
    pub(crate) fn new(
        context: &ExecContext,
        relation: &Arc<dyn Relation>,
        columns: &[usize],
        filter: Option<&Expr>,
    ) -> Option<Self> {
        let tracked = Tracked::of(relation.schema())?;
        // COMMIT reads the relation from snapshots of its own.
        let relation = relation.without_instant().unwrap_or(relation);
        let context = ExecContext {
            snapshot: Snapshot::empty(),
            reads: None,
            past: PastSnapshots::default(),
            temporary: TemporaryRows::default(),
            eval: EvalContext { cancel: Cancel::default(), ..context.eval.clone() },
            ..context.clone()
        };
        let mut conjuncts = filter.cloned().map_or_default(walk::conjuncts);
        conjuncts.retain(references::is_row_local);
        let filter = walk::conjunction(conjuncts);
        let version = tracked.shared_version();
        let looks_at_version = filter.as_ref().is_some_and(|filter| {
            references::columns(filter).iter().any(|it| version.is_some_and(|v| columns[*it] == v))
        });
        Some(Self {
            tracked,
            relation: Arc::clone(relation),
            columns: columns.to_vec(),
            filter,
            looks_at_version,
            accesses: Mutex::new(Some(Vec::new())),
            context,
        })
    }

    /// Adds an index range to the condition. A full scan, or a range beyond [`ACCESSES_MAX`], widens the condition to
    /// the whole relation.
    pub(crate) fn add(&self, access: &AccessPath) {
        let mut accesses = self.accesses.lock();
        let full = accesses.as_ref().is_some_and(|all| all.len() >= ACCESSES_MAX);
        if full || matches!(access, AccessPath::Full) {
            *accesses = None;
        }
        if let Some(all) = &mut *accesses {
            all.push(access.clone());
        }
    }
}
