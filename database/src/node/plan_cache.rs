//! A node-wide cache that lets sessions share the plans of identical prepared statements.
//!
//! Pooled connections all prepare the same few statements. While one session holds a plan, the others reuse it. This
//! saves planning time and memory, and keeps the plan in the CPU caches.
//!
//! A plan depends on the statement text, the declared parameter types, the catalog and some settings, and is reused
//! only if all of them match ([`BoundStatement::is_for`]). Privileges are checked at execution.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rotabase_queries::exec::Settings;
use rotabase_queries::types::PgType;
use rustc_hash::FxHashMap;

use crate::session::bound::BoundStatement;

/// The maximum number of cached statement texts. At the limit, texts that no session holds are evicted. If all are in
/// use, new texts are not cached.
const TEXTS_MAX: usize = 1024;

/// The maximum length of a cached text, which limits all keys together to 8 MiB. Each session plans longer statements
/// itself.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// The maximum number of plans per text. It is small because sessions rarely differ in their settings.
const PLANS_MAX: usize = 8;

/// Weak references to the plans that sessions hold, keyed by statement text.
#[derive(Debug, Default)]
pub(crate) struct Plans(Mutex<FxHashMap<Box<str>, Vec<Weak<BoundStatement>>>>);

impl Plans {
    /// Returns a cached plan for `text` that was bound with the same settings, catalog generation and declared types.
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

    /// Caches a plan for as long as some session holds it.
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
