//! The leader's own record of the write that may change each aggregate next.
//!
//! A part's draft assigns versions that other statements cannot see until the part is stored or has its outcome. A
//! second write in that time would assign the same versions. Reservations prevent this by making the second write wait,
//! but other tasks and nodes grant and release them. The log therefore relies on claims instead, which only the leader
//! task takes. A claim belongs to its part, so it cannot end before the part does.
//!
//! Several parts may check the version of one aggregate. No other write changes it while they exist.
//!
//! Without claims, comparing versions before each proposal would miss prepared drafts. Voiding a wrong entry would come
//! after its acknowledgement.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rustc_hash::FxHashMap;

use super::speculation::DecideError;
use crate::request::Request;

/// The claimed aggregates. The parts' size limits also bound these maps.
#[derive(Debug)]
struct Claimed<D: Domain> {
    /// The number of the claim that may change each aggregate.
    owners: FxHashMap<D::Id, u64>,
    /// How many claims have checked each aggregate.
    readers: FxHashMap<D::Id, usize>,
}

/// The claims of one leader task.
#[derive(Debug)]
pub(super) struct DraftClaims<D: Domain> {
    claimed: Arc<Mutex<Claimed<D>>>,
    issued: u64,
}

/// One part's exclusive right to change some aggregates, and its reliance on others. Dropping it frees them.
#[derive(Debug)]
pub(super) struct DraftClaim<D: Domain> {
    claimed: Arc<Mutex<Claimed<D>>>,
    number: u64,
    owned: Vec<D::Id>,
    checked: BTreeSet<D::Id>,
}

impl<D: Domain> DraftClaims<D> {
    pub(super) fn new() -> Self {
        let claimed = Claimed { owners: FxHashMap::default(), readers: FxHashMap::default() };
        Self { claimed: Arc::new(Mutex::new(claimed)), issued: 0 }
    }

    /// Returns a claim that has no aggregates yet.
    pub(super) fn begin(&mut self) -> DraftClaim<D> {
        self.issued += 1;
        DraftClaim {
            claimed: Arc::clone(&self.claimed),
            number: self.issued,
            owned: Vec::new(),
            checked: BTreeSet::new(),
        }
    }

    /// Claims the aggregates of a recovered prepare. An earlier claim on one of them is no longer intact afterwards.
    pub(super) fn take_over(&mut self, ids: Vec<D::Id>) -> DraftClaim<D> {
        let mut claim = self.begin();
        self.claimed.lock().owners.extend(ids.iter().map(|id| (id.clone(), claim.number)));
        claim.owned = ids;
        claim
    }

    /// Checks that no claim excludes a statement that is decided in one step.
    pub(super) fn check_free(&self, requests: &[Request<D>]) -> Result<(), DecideError<D>> {
        let Claimed { owners, readers } = &*self.claimed.lock();
        for Request { id, command, .. } in requests {
            if owners.contains_key(id) || (command.is_some() && readers.contains_key(id)) {
                return Err(DecideError::Claimed(id.clone()));
            }
        }
        Ok(())
    }

    /// Returns those of `ids` that no part has claimed for a change.
    pub(super) fn unclaimed<'i>(&self, ids: impl Iterator<Item = &'i D::Id>) -> Vec<&'i D::Id> {
        let claimed = self.claimed.lock();
        ids.filter(|id| !claimed.owners.contains_key(id)).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        let claimed = self.claimed.lock();
        claimed.owners.is_empty() && claimed.readers.is_empty()
    }
}

impl<D: Domain> DraftClaim<D> {
    /// Adds the requests' aggregates. Stops at the first request that another claim excludes.
    pub(super) fn extend(&mut self, requests: &[Request<D>]) -> Result<(), DecideError<D>> {
        let Claimed { owners, readers } = &mut *self.claimed.lock();
        for Request { id, command, .. } in requests {
            match owners.get(id) {
                Some(owner) if *owner == self.number => continue,
                Some(_) => return Err(DecideError::Claimed(id.clone())),
                None => {}
            }

            if command.is_none() {
                if self.checked.insert(id.clone()) {
                    *readers.entry(id.clone()).or_default() += 1;
                }
                continue;
            }

            let own_checks = usize::from(self.checked.contains(id));
            if readers.get(id).is_some_and(|checks| *checks > own_checks) {
                return Err(DecideError::Claimed(id.clone()));
            }
            owners.insert(id.clone(), self.number);
            self.owned.push(id.clone());
        }
        Ok(())
    }

    /// Returns whether the claim still has all the aggregates that it may change.
    pub(super) fn is_intact(&self) -> bool {
        let claimed = self.claimed.lock();
        self.owned.iter().all(|id| claimed.owners.get(id) == Some(&self.number))
    }
}

impl<D: Domain> Drop for DraftClaim<D> {
    fn drop(&mut self) {
        let Claimed { owners, readers } = &mut *self.claimed.lock();
        for id in &self.owned {
            if owners.get(id) == Some(&self.number) {
                owners.remove(id);
            }
        }
        for id in &self.checked {
            let checks = readers.get_mut(id).expect("each check is counted");
            *checks -= 1;
            if *checks == 0 {
                readers.remove(id);
            }
        }

        // The capacity that a bulk load needed would otherwise stay allocated.
        if owners.is_empty() {
            owners.shrink_to_fit();
        }
        if readers.is_empty() {
            readers.shrink_to_fit();
        }
    }
}
