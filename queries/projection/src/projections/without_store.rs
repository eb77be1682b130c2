//! The [`Projections`] of a write node, which have no store and no thread.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::{Mutex, RwLock};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AirportCode, TimeZoneName};
use rotabase_engine::supervision::Supervisor;

use super::waiters::Waiters;
use super::{ProjectionOptions, ProjectionState, Projections, Published, past_directory};
use crate::follower::Folded;
use crate::layout::rows::Result;
use crate::past::Past;
use crate::store::absent::AbsentFeed;
use crate::store::snapshot::Snapshot;

impl Projections {
    /// Returns the handle for a node that keeps no projections under `root`. Every read of its snapshots fails with
    /// [`rotabase_engine::db::StoreError::NoProjections`]. All positions count as reached, because waiting would not make
    /// a read succeed.
    pub fn absent(root: &Path, shards: u16) -> Result<Arc<Self>> {
        let feed: Arc<dyn Feed> = Arc::new(AbsentFeed { shards });
        let current = Published {
            snapshot: Snapshot::absent(Arc::clone(&feed)),
            store: None,
            folded: Folded::default(),
            complete: true,
            open_transactions: 0,
            awaited: Vec::new(),
        };

        let shared = Arc::new(ProjectionState {
            root: PathBuf::from(root),
            options: ProjectionOptions::default(),
            is_absent: true,
            opened_at: Positions::default(),
            current: RwLock::new(current),
            sizes: Mutex::default(),
            past: Past::open(past_directory(root), 0, Arc::clone(&feed))?,
            feed,
            estimates: Arc::default(),
            samples: Arc::default(),
            waiters: Arc::new(Waiters::new(shards, true)),
            following: Mutex::new(None),
            failure: RwLock::new(None),
            replacement: Mutex::new(None),
            rebuilding: AtomicBool::new(false),
            read: AtomicBool::new(false),
            stop: Arc::default(),
            supervisor: Supervisor::current(),
        });
        Ok(Arc::new(Self { shared, threads: Mutex::default() }))
    }

    /// Returns whether this handle was created by [`Self::absent`].
    pub fn is_absent(&self) -> bool {
        self.shared.is_absent
    }

    /// Supplies the time zones of all airports to absent projections. Other projections derive their own, and ignore the
    /// call.
    pub fn supply_time_zones(&self, airports: impl Iterator<Item = (AirportCode, TimeZoneName)>) {
        if let Some(absent) = self.snapshot().as_absent() {
            absent.set_time_zones(airports);
        }
    }
}
