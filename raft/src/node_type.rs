//! The two types of cluster members, and the record of a node's type in its data directory.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::DecodeError;
use rotabase_engine::log::LogStore;
use rotabase_engine::position::ShardId;
use rotabase_engine::varint::Reader;
use rotabase_engine::writer::WriteTask;
use serde::{Deserialize, Serialize};

use crate::codec::{Codec, pack, unpack};
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The name of the first shard's metadata record that holds the type. A full node has no such record.
pub(crate) const NODE_TYPE: &str = "node_type";

/// The type of a cluster member, which determines the shards that it stores. It is fixed when the node joins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeType {
    /// Stores every shard, as a voter or as a learner.
    #[default]
    Full,
    /// Stores only the shards in which it votes or is about to vote. Its feed cannot be read.
    Write,
}

impl NodeType {
    /// Returns the type's name: `full` or `write`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::Write => "write",
        }
    }

    /// Decodes the value of the [`NODE_TYPE`] record.
    pub(crate) fn from_record(record: Option<Bytes>) -> Result<Self, StoreError> {
        Ok(record.map(|record| unpack(&record)).transpose()?.unwrap_or_default())
    }

    /// Reads the type of the node that owns `log`.
    pub(crate) fn of(log: &ShardLog) -> Result<Self, StoreError> {
        Self::from_record(log.meta(ShardId(0), NODE_TYPE)?)
    }

    /// Durably records the type in new logs. Call it before the node is first opened.
    pub async fn record_in(self, log: &ShardLog) -> Result<(), StoreError> {
        if self == Self::Full {
            return Ok(());
        }
        let (shard, value) = (ShardId(0), pack(&self));
        submit_and_wait(log, |done| WriteTask::Meta { shard, name: NODE_TYPE, value, done }).await
    }
}

/// Returns the type of the node that owns a log. Single nodes and read replicas count as full nodes.
pub fn recorded_node_type(log: &LogStore) -> Result<NodeType, StoreError> {
    NodeType::from_record(log.meta(ShardId(0), NODE_TYPE)?)
}

impl fmt::Display for NodeType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for NodeType {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = [Self::Full, Self::Write].into_iter().find(|it| it.as_str() == name);
        found.ok_or_else(|| format!("node type must be \"full\" or \"write\", not \"{name}\""))
    }
}

impl Codec for NodeType {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(match self {
            Self::Full => 1,
            Self::Write => 2,
        });
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match from.byte()? {
            1 => Ok(Self::Full),
            2 => Ok(Self::Write),
            tag => Err(from.error(format!("unknown node type {tag}"))),
        }
    }
}
