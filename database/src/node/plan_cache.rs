//! Statements that several sessions have prepared, bound and planned once for all of them.
//!
//! The connections of a pool prepare the same few statements each. As long as one of them keeps a statement, the others are
//! given the same plan: it takes no time to make and no further memory, and what many sessions run one after the other
//! stays in the processor's caches.
//!
//! What a plan is depends on the text, on the types that the client declared, on the catalog and on some settings; where
//! all are the same, so is the plan ([`BoundStatement::is_for`]). Who may run it is asked when it runs.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rotabase_queries::exec::Settings;
use rotabase_queries::types::PgType;
use rustc_hash::FxHashMap;

use crate::session::bound::BoundStatement;

/// The texts that are remembered, beyond which those that nobody keeps are forgotten; if all are kept, no further one is
/// remembered.
const TEXTS_MAX: usize = 1024;

/// Longer texts are planned for each session by itself: all that are remembered take 8 MiB at most.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// The plans of one text that are remembered: sessions differ in few settings.
const PLANS_MAX: usize = 8;

/// The plans that sessions keep, by their texts.
#[derive(Debug, Default)]
pub(crate) struct Plans(Mutex<FxHashMap<Box<str>, Vec<Weak<BoundStatement>>>>);

impl Plans {
    /// The plan of a text as these settings, this generation of the catalog and these declared types make it, if a session
    /// keeps it.
    pub(crate) fn find(
        &self,
        text: &str,
        settings: &Settings,
        generation: u64,
        declared: &[PgType],
    ) -> Option<Arc<BoundStatement>> {
        let plans = self.0.lock();
        let mut kept = plans.get(text)?.iter().filter_map(Weak::upgrade);
        kept.find(|bound| bound.is_for(settings, generation, declared))
    }

    /// Remembers a plan as long as somebody keeps it.
    pub(crate) fn remember(&self, text: &str, bound: &Arc<BoundStatement>) {
        if text.len() > TEXT_BYTES_MAX || !bound.can_be_shared() {
            return;
        }
        let mut plans = self.0.lock();
        if plans.len() >= TEXTS_MAX && !plans.contains_key(text) {
            plans.retain(|_, of_text| of_text.iter().any(|plan| plan.strong_count() > 0));
            if plans.len() >= TEXTS_MAX {
                return;
            }
        }
        let of_text = plans.entry(text.into()).or_default();
        of_text.retain(|plan| plan.strong_count() > 0);
        if of_text.len() < PLANS_MAX {
            of_text.push(Arc::downgrade(bound));
        }
    }
}
