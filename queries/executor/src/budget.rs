//! The limits on parsing, binding and optimising one statement, and the flag that cancels this work.
//!
//! The binder counts the plan nodes that it creates or copies and fails beyond [`PLAN_NODES_MAX`]. The optimiser never
//! fails for size: it skips a rewrite that would copy too much, which leaves a correct plan. The limits on the text itself
//! are in the parser.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use rotabase_projection::memory_pool::{MemoryPool, PoolShare};
use rotabase_values::PgType;
use rotabase_values::context::{Cancel, MemoryShare, MeteredStatement};
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::text::Expansion;

/// The most nodes that binding one statement may create, views included. Nodes measure weighted size: an expression, a
/// column of a `FROM` item and a column of a join are one node each, and queries and grouping sets cost extra.
pub const PLAN_NODES_MAX: usize = 4_000_000;

/// The most view references that one statement may expand, counting references inside views.
pub const VIEW_EXPANSIONS_MAX: usize = 10_000;

/// The most bytes of view definitions that one statement may expand.
pub const VIEW_BYTES_MAX: usize = 16 << 20;

/// The most that the optimiser may add to one plan by copying expressions, in the weighted nodes of
/// [`crate::plan::size`].
const COPIED_NODES_MAX: usize = 1_000_000;

/// The maximum bytes of text, and the maximum nodes, that a [brief](PlanningBudget::brief) budget allows.
const BRIEF_WORK_MAX: usize = 16 << 10;

/// The estimated memory of one node, in the bound plan and in its optimised copy together.
const NODE_BYTES: usize = 200;

/// The unit in which planning draws on the node's memory.
const DRAW_BYTES: usize = 64 << 10;

/// Counts the work of preparing one statement.
#[derive(Debug, Default)]
pub struct PlanningBudget {
    cancel: Option<Cancel>,
    memory: Option<RefCell<PoolShare>>,
    is_brief: bool,
    outgrown: Cell<bool>,
    nodes: Cell<usize>,
    copied_nodes: Cell<usize>,
    view_expansions: Cell<usize>,
    view_bytes: Cell<usize>,
    literal_steps: Cell<usize>,
}

/// Lets the parser of a literal poll for cancellation and draw on the node's memory.
impl MeteredStatement for PlanningBudget {
    fn check(&self) -> Result<()> {
        self.check_interrupt()
    }

    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        // A brief budget has no pool, so the work must be repeated with a full one.
        self.note_work(usize::MAX);
        Some(Box::new(PoolShare::new(self.memory.as_ref()?.borrow().pool())))
    }
}

impl PlanningBudget {
    /// Creates a full budget. Work fails with SQLSTATE 57014 once `cancel` is set, and with 53200 if `pool` is exhausted.
    pub fn full(cancel: Cancel, pool: &Arc<MemoryPool>) -> Self {
        let memory = Some(RefCell::new(PoolShare::new(pool)));
        Self { cancel: Some(cancel), memory, ..Self::default() }
    }

    /// Takes the memory that the work has drawn, for a result that keeps using it.
    pub fn take_memory(&self) -> Option<PoolShare> {
        let memory = self.memory.as_ref()?;
        let empty = PoolShare::new(memory.borrow().pool());
        Some(memory.replace(empty))
    }

    /// Draws on the node's memory until the work has at least `bytes`, or fails with 53200.
    #[inline]
    pub fn reserve(&self, bytes: usize) -> Result<()> {
        match &self.memory {
            Some(memory) if memory.borrow().bytes() < bytes => {
                memory.borrow_mut().resize(bytes.next_multiple_of(DRAW_BYTES))
            }
            _ => Ok(()),
        }
    }

    /// Creates a budget of a few milliseconds, for threads that must not block. If [`Self::is_outgrown`] is true
    /// afterwards, the caller must discard the result and repeat the work with a full budget.
    pub fn brief() -> Self {
        Self { is_brief: true, ..Self::default() }
    }

    /// Whether this is a [brief](Self::brief) budget.
    pub fn is_brief(&self) -> bool {
        self.is_brief
    }

    /// Whether the work exceeded a brief budget.
    pub fn is_outgrown(&self) -> bool {
        self.outgrown.get()
    }

    /// Whether the statement was cancelled or outgrew a brief budget.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.check_interrupt().is_err()
    }

    /// Fails if the statement was cancelled or outgrew a brief budget.
    #[inline]
    pub fn check_interrupt(&self) -> Result<()> {
        if self.outgrown.get() {
            return Err(too_large("The statement exceeds the budget for inline planning."));
        }
        self.cancel.as_ref().map_or(Ok(()), Cancel::check)
    }

    /// The cancellation flag, for code that cannot borrow the budget.
    pub fn cancel(&self) -> Option<Cancel> {
        self.cancel.clone()
    }

    /// Marks a brief budget as outgrown if `work`, in bytes of text or in nodes, exceeds [`BRIEF_WORK_MAX`].
    #[inline]
    pub fn note_work(&self, work: usize) {
        if self.is_brief && work > BRIEF_WORK_MAX {
            self.outgrown.set(true);
        }
    }

    /// Caps the amount `work` just above the limit of a brief budget. A full budget returns `work` unchanged.
    pub fn cap_work(&self, work: usize) -> usize {
        if self.is_brief { work.min(BRIEF_WORK_MAX + 1) } else { work }
    }

    /// The number of nodes counted toward [`PLAN_NODES_MAX`] so far.
    pub fn nodes(&self) -> usize {
        self.nodes.get()
    }

    /// Adds `nodes` to the node count without checking it. The next [`Self::charge`] fails if the count exceeds
    /// [`PLAN_NODES_MAX`].
    #[inline]
    pub fn count(&self, nodes: usize) {
        self.note_work(add(&self.nodes, nodes));
    }

    /// Adds `nodes` to the node count. Fails if the count exceeds [`PLAN_NODES_MAX`] or the statement is
    /// [interrupted](Self::is_interrupted).
    #[inline]
    pub fn charge(&self, nodes: usize) -> Result<()> {
        self.count(nodes);
        if self.nodes.get() > PLAN_NODES_MAX {
            return Err(too_large(format!(
                "A plan may have {PLAN_NODES_MAX} expressions and columns, including those of views."
            )));
        }
        self.reserve(self.nodes.get() * NODE_BYTES)?;
        self.check_interrupt()
    }

    /// Counts the memory and the work for parsing a literal as a value of type `ty`, apart from a `jsonb` tree. Fails
    /// like [`Self::charge`].
    pub fn charge_literal(&self, ty: PgType, text: &str) -> Result<()> {
        let Expansion { bytes, steps } = Expansion::before_parsing(ty, text);
        self.note_work(add(&self.literal_steps, steps));
        self.charge_bytes(bytes)
    }

    /// Counts the memory of a value in the plan. Fails like [`Self::charge`].
    pub fn charge_bytes(&self, bytes: usize) -> Result<()> {
        self.charge(bytes / NODE_BYTES)
    }

    /// Counts one expansion of a view whose definition has `bytes` bytes. Fails beyond [`VIEW_EXPANSIONS_MAX`] or
    /// [`VIEW_BYTES_MAX`], or if the statement is [interrupted](Self::is_interrupted).
    pub fn expand_view(&self, bytes: usize) -> Result<()> {
        let (expansions, bytes) = (add(&self.view_expansions, 1), add(&self.view_bytes, bytes));
        self.note_work(bytes);
        if expansions > VIEW_EXPANSIONS_MAX || bytes > VIEW_BYTES_MAX {
            return Err(too_large(format!(
                "A statement may expand {VIEW_EXPANSIONS_MAX} view references with \
                 {VIEW_BYTES_MAX} bytes of definitions, including references inside views."
            ))
            .with_hint("Read each view once in a WITH query, and refer to that query."));
        }
        self.check_interrupt()
    }

    /// Whether the optimiser may add `nodes` nodes by copying. If so, they count toward [`COPIED_NODES_MAX`].
    pub(crate) fn allows_copy(&self, nodes: usize) -> bool {
        let total = self.copied_nodes.get().saturating_add(nodes);
        self.note_work(total);
        let allowed = total <= COPIED_NODES_MAX
            && !self.is_interrupted()
            && self.reserve((self.nodes.get() + total) * NODE_BYTES).is_ok();
        if allowed {
            self.copied_nodes.set(total);
        }
        allowed
    }
}

/// Adds to a counter and returns the sum.
#[inline]
fn add(counter: &Cell<usize>, amount: usize) -> usize {
    counter.set(counter.get().saturating_add(amount));
    counter.get()
}

#[cold]
fn too_large(detail: impl Into<String>) -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "statement is too complex to plan")
        .with_detail(detail)
        .with_hint("Split the statement into smaller ones.")
}
