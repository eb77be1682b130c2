//! Which version of the protocol each member has spoken last. A member that is down counts with it, also after this
//! machine has started anew: a cluster that has lost a minority has to do everything that it did before.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use rotabase_engine::writer::WriteTask;
use tokio::sync::watch;

use crate::remote::codec::{pack, unpack};
use crate::replica::type_config::MachineId;
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The record beside a log.
const RECORD: &str = "spoken";

/// Versions by machine.
#[derive(Debug, Default)]
pub(super) struct Spoken(watch::Sender<BTreeMap<MachineId, u16>>);

impl Spoken {
    /// What a machine has spoken last, if it was ever connected.
    pub(super) fn by(&self, machine: MachineId) -> Option<u16> {
        self.0.borrow().get(&machine).copied()
    }

    /// A machine is connected.
    pub(super) fn note(&self, machine: MachineId, version: u16) {
        self.0.send_if_modified(|all| all.insert(machine, version) != Some(version));
    }

    /// Goes on with what is recorded beside a log, and records what changes for as long as the log is open.
    pub(super) fn keep_in(&self, log: &Arc<dyn ShardLog>) -> Result<(), StoreError> {
        let shard = ShardId(0);
        // Without a record, members count as the oldest until they are connected.
        let known: Option<Vec<(MachineId, u16)>> =
            log.meta(shard, RECORD)?.and_then(|it| unpack(&it).ok());
        self.0.send_replace(known.into_iter().flatten().collect());
        let (mut changes, log) = (self.0.subscribe(), Arc::downgrade(log));
        tokio::spawn(async move {
            while changes.changed().await.is_ok() {
                let Some(log) = log.upgrade() else { return };
                let value = pack(&Vec::from_iter(changes.borrow_and_update().clone()));
                let record = |done| WriteTask::Meta { shard, name: RECORD, value, done };
                if let Err(error) = submit_and_wait(&*log, record).await {
                    tracing::debug!(%error, "could not record what members speak");
                }
            }
        });
        Ok(())
    }
}
