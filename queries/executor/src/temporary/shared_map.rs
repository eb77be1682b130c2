//! A copy-on-write map whose versions are charged to the memory pool.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use rotabase_projection::memory_pool::{MemoryPool, PoolShare};
use rotabase_values::error::Result;

/// A map whose clones share their entries until one of them changes.
#[derive(Clone, Debug)]
pub struct SharedMap<K, V>(Option<Arc<MapVersion<K, V>>>);

#[derive(Debug)]
struct MapVersion<K, V> {
    entries: BTreeMap<K, V>,
    memory: OnceLock<PoolShare>,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Clone, V: Clone> SharedMap<K, V> {
    /// Returns the entries, or `None` if the map has never changed.
    pub fn entries(&self) -> Option<&BTreeMap<K, V>> {
        self.0.as_ref().map(|version| &version.entries)
    }

    /// Returns the entries if no clone shares them.
    pub(super) fn unshared_entries(&self) -> Option<&BTreeMap<K, V>> {
        self.0
            .as_ref()
            .filter(|version| Arc::strong_count(version) == 1)
            .map(|version| &version.entries)
    }

    /// Returns whether both maps are clones of one version.
    pub fn is_same_version(&self, other: &Self) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }

    /// Creates the next version, which is not charged yet.
    pub fn change<T>(&mut self, change: impl FnOnce(&mut BTreeMap<K, V>) -> T) -> T {
        let mut entries = match self.0.take().map(Arc::try_unwrap) {
            Some(Ok(unshared)) => unshared.entries,
            Some(Err(shared)) => shared.entries.clone(),
            None => BTreeMap::new(),
        };
        let result = change(&mut entries);
        self.0 = Some(Arc::new(MapVersion { entries, memory: OnceLock::new() }));
        result
    }

    /// Charges this version once for all its clones, or fails with 53200. Allocations of keys and values do not count.
    pub fn charge(&self, pool: &Arc<MemoryPool>) -> Result<()> {
        if let Some(version) = self.0.as_ref().filter(|version| version.memory.get().is_none()) {
            let mut memory = PoolShare::new(pool);
            // The nodes of a B-tree can be half empty.
            memory.grow(2 * version.entries.len() * size_of::<(K, V)>())?;
            version.memory.get_or_init(|| memory);
        }
        Ok(())
    }
}
