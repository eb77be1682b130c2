//! The leader's own record of the write that may change each aggregate next.
//!
//! A part's draft assigns versions that other statements cannot see until the part is stored or has its outcome. A
//! second write in that time would assign the same versions. Reservations prevent this by making the second write wait,
//! but other tasks and nodes grant and release them. The log therefore relies on claims instead, which only the leader
//! task takes. A claim belongs to its part, so it cannot end before the part does.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rustc_hash::FxHashMap;

use super::speculation::DecideError;
use crate::request::Request;

/// The number of the claim on each claimed aggregate. The parts' size limits also bound this map.
type Owners<D> = Arc<Mutex<FxHashMap<<D as Domain>::Id, u64>>>;

/// The claims of one leader task.
#[derive(Debug)]
pub(super) struct Claims<D: Domain> {
    owners: Owners<D>,
    issued: u64,
}

/// One part's exclusive right to change some aggregates. Dropping it frees them.
#[derive(Debug)]
pub(super) struct Claim<D: Domain> {
    owners: Owners<D>,
    number: u64,
    ids: Vec<D::Id>,
}

impl<D: Domain> Claims<D> {
    pub(super) fn new() -> Self {
        Self { owners: Arc::default(), issued: 0 }
    }

    /// Returns a claim that has no aggregates yet.
    pub(super) fn begin(&mut self) -> Claim<D> {
        self.issued += 1;
        Claim { owners: Arc::clone(&self.owners), number: self.issued, ids: Vec::new() }
    }

    /// Claims the aggregates of a recovered prepare. An earlier claim on one of them is no longer intact afterwards.
    pub(super) fn take_over(&mut self, ids: Vec<D::Id>) -> Claim<D> {
        let mut claim = self.begin();
        self.owners.lock().extend(ids.iter().map(|id| (id.clone(), claim.number)));
        claim.ids = ids;
        claim
    }

    /// Checks that no part has claimed an aggregate of a statement that is decided in one step.
    pub(super) fn check_free(&self, requests: &[Request<D>]) -> Result<(), DecideError<D>> {
        let owners = self.owners.lock();
        match requests.iter().find(|request| owners.contains_key(&request.id)) {
            Some(request) => Err(DecideError::Claimed(request.id.clone())),
            None => Ok(()),
        }
    }

    /// Returns those of `ids` that no part has claimed.
    pub(super) fn unclaimed<'i>(&self, ids: impl Iterator<Item = &'i D::Id>) -> Vec<&'i D::Id> {
        let owners = self.owners.lock();
        ids.filter(|id| !owners.contains_key(id)).collect()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.owners.lock().is_empty()
    }
}

impl<D: Domain> Claim<D> {
    /// Adds the requests' aggregates. Stops at the first one that belongs to another claim.
    pub(super) fn extend(&mut self, requests: &[Request<D>]) -> Result<(), DecideError<D>> {
        let mut owners = self.owners.lock();
        for Request { id, .. } in requests {
            match owners.get(id) {
                Some(owner) if *owner == self.number => {}
                Some(_) => return Err(DecideError::Claimed(id.clone())),
                None => {
                    owners.insert(id.clone(), self.number);
                    self.ids.push(id.clone());
                }
            }
        }
        Ok(())
    }

    /// Returns whether the claim still has all of its aggregates.
    pub(super) fn is_intact(&self) -> bool {
        let owners = self.owners.lock();
        self.ids.iter().all(|id| owners.get(id) == Some(&self.number))
    }
}

impl<D: Domain> Drop for Claim<D> {
    fn drop(&mut self) {
        let mut owners = self.owners.lock();
        for id in &self.ids {
            if owners.get(id) == Some(&self.number) {
                owners.remove(id);
            }
        }

        // The capacity that a bulk load needed would otherwise stay allocated.
        if owners.is_empty() {
            owners.shrink_to_fit();
        }
    }
}
