//! Carries openraft's ids, votes and entries as the log's own types. Use it with `#[serde(with = "mirror")]`.
//!
//! openraft's serialisation would tie the protocol to its version, and would accept terms and indexes that overflow.

use rotabase_engine::db::StoreError;
use rotabase_engine::log::{Leader, LogRow};
use rotabase_engine::position::LogIndex;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize as _, Deserializer, Serialize, Serializer};

use crate::replica::records::{entry_of, leader_id_of, leader_of, log_id_of, row_of};
use crate::replica::type_config::{LeaderId, LogId, RaftEntry, Vote};

/// A type that a message carries as another type.
pub(crate) trait Mirrored: Sized {
    type Mirror: Serialize + DeserializeOwned;

    fn to_mirror(&self) -> Self::Mirror;

    fn from_mirror(mirror: Self::Mirror) -> Result<Self, StoreError>;
}

pub(crate) fn serialize<T: Mirrored, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    value.to_mirror().serialize(to)
}

pub(crate) fn deserialize<'de, T: Mirrored, F: Deserializer<'de>>(from: F) -> Result<T, F::Error> {
    T::from_mirror(T::Mirror::deserialize(from)?).map_err(F::Error::custom)
}

impl Mirrored for LeaderId {
    type Mirror = Leader;

    fn to_mirror(&self) -> Leader {
        leader_of(*self)
    }

    fn from_mirror(leader: Leader) -> Result<Self, StoreError> {
        Ok(leader_id_of(leader))
    }
}

impl Mirrored for LogId {
    type Mirror = (Leader, LogIndex);

    fn to_mirror(&self) -> Self::Mirror {
        (leader_of(self.leader_id), LogIndex(self.index))
    }

    fn from_mirror((leader, index): Self::Mirror) -> Result<Self, StoreError> {
        Ok(log_id_of(index, leader))
    }
}

impl Mirrored for Vote {
    type Mirror = (Leader, bool);

    fn to_mirror(&self) -> Self::Mirror {
        (leader_of(self.leader_id), self.committed)
    }

    fn from_mirror((leader, committed): Self::Mirror) -> Result<Self, StoreError> {
        Ok(Self { leader_id: leader_id_of(leader), committed })
    }
}

impl Mirrored for RaftEntry {
    type Mirror = LogRow;

    fn to_mirror(&self) -> LogRow {
        // The clone shares the entry's bytes.
        row_of(self.clone())
    }

    fn from_mirror(row: LogRow) -> Result<Self, StoreError> {
        entry_of(row)
    }
}

impl<T: Mirrored> Mirrored for Option<T> {
    type Mirror = Option<T::Mirror>;

    fn to_mirror(&self) -> Self::Mirror {
        self.as_ref().map(T::to_mirror)
    }

    fn from_mirror(mirror: Self::Mirror) -> Result<Self, StoreError> {
        mirror.map(T::from_mirror).transpose()
    }
}

impl<T: Mirrored> Mirrored for Vec<T> {
    type Mirror = Vec<T::Mirror>;

    fn to_mirror(&self) -> Self::Mirror {
        self.iter().map(T::to_mirror).collect()
    }

    fn from_mirror(mirror: Self::Mirror) -> Result<Self, StoreError> {
        mirror.into_iter().map(T::from_mirror).collect()
    }
}
