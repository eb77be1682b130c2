//! The stand-ins for the rows and the feed of a node that has no projections.
//!
//! Every relation of the schedule reads through a [`crate::Snapshot`], from its rows or from its feed. Both fail here with
//! [`StoreError::NoProjections`], so no read path can mistake missing projections for an empty schedule.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AirportCode, TimeZoneName};

use super::zone_table::{Zones, zone_of};
use crate::layout::rows::Result;

/// The state of a node without projections. It consists only of the airport time zones that another node has supplied.
#[derive(Debug, Default)]
pub(crate) struct Absent {
    time_zones: RwLock<Option<Arc<Zones>>>,
}

impl Absent {
    /// Replaces the time zones.
    pub(crate) fn set_time_zones(
        &self,
        airports: impl Iterator<Item = (AirportCode, TimeZoneName)>,
    ) {
        let zones = airports.filter_map(|(code, name)| Some((code, zone_of(&name)?))).collect();
        *self.time_zones.write() = Some(Arc::new(zones));
    }

    /// Returns the time zones, or fails if none have been supplied yet.
    pub(crate) fn time_zones(&self) -> Result<Arc<Zones>> {
        self.time_zones.read().clone().ok_or(StoreError::NoProjections)
    }
}

/// A feed whose entries cannot be read.
#[derive(Debug)]
pub(crate) struct AbsentFeed {
    pub(crate) shards: u16,
}

impl Feed for AbsentFeed {
    fn shards(&self) -> u16 {
        self.shards
    }

    fn committed(&self, _: ShardId) -> LogIndex {
        LogIndex(0)
    }

    fn read(&self, _: ShardId, _: LogIndex, _: &mut Vec<CommittedEntry>) -> Result<LogIndex> {
        Err(StoreError::NoProjections)
    }

    fn generation(&self) -> u64 {
        0
    }

    fn wait(&self, seen: u64, _: Duration) -> u64 {
        seen
    }
}
