//! Opens a log store: checks the directory's identity and loads the state of each shard's log.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use super::tail::Tail;
use super::{Families, Identity, LogOptions, LogRow, LogStore, ShardLog, meta, row};
use crate::db::{Db, Direction, Durability, FamilyOptions, StoreError};
use crate::index::Index;
use crate::position::{LogIndex, SHARDS_MAX, ShardId};

impl LogStore {
    /// Opens the store, or creates it if it is missing and [`LogOptions::create`] is set.
    pub fn open(path: &Path, options: &LogOptions) -> Result<Arc<Self>, StoreError> {
        if let Some(Identity { shards, .. }) = options.create
            && !(1..=SHARDS_MAX).contains(&shards)
        {
            return Err(StoreError::Incompatible(format!(
                "a database must have 1 to {SHARDS_MAX} shards, not {shards}"
            )));
        }

        let exists = Db::exists_with(path, &options.db);
        if !exists {
            refuse_foreign_directory(path, options)?;
        }
        let db = Db::open(path, &families(), &options.db)?;
        let families = Families {
            log: db.family("log"),
            meta: db.family("meta"),
            index: db.family("index"),
            snapshots: db.family("snapshots"),
        };
        let identity = read_or_create_identity(&db, families, path, options)?;
        let tail_bytes_max = options.tail_bytes_max / usize::from(identity.shards);
        let shards = (0..identity.shards)
            .map(|shard| {
                Ok(Mutex::new(ShardLog::load(&db, families, ShardId(shard), tail_bytes_max)?))
            })
            .collect::<Result<Vec<_>, StoreError>>()?;
        let index = Index::load(Arc::clone(&db), families, identity.shards)?;
        let archive = std::sync::OnceLock::new();
        let store = Self { db, families, identity, shards, index, archive };
        for shard in store.shards() {
            store.refuse_index_ahead_of_log(shard)?;
        }
        Ok(Arc::new(store))
    }

    /// Fails if the files in the existing directory `path` would prevent the creation of a store, or if it cannot be
    /// locked.
    pub fn check_can_create(path: &Path) -> Result<(), StoreError> {
        refuse_foreign_files(path)?;
        Db::check_can_lock(path)
    }

    /// Fails if the index covers entries that the log lacks. Raft trusts the applied index and would purge the log up
    /// to it.
    fn refuse_index_ahead_of_log(&self, shard: ShardId) -> Result<(), StoreError> {
        let applied = self.index.applied(shard).map(|it| it.index);
        let last = self.marks(shard).last;
        if applied > last {
            return Err(StoreError::Corrupted(format!(
                "the index of shard {shard} is ahead of its log: {applied:?} and {last:?}"
            )));
        }
        Ok(())
    }
}

/// Returns the options of the log store's column families.
pub(crate) fn families() -> [FamilyOptions; 4] {
    [
        FamilyOptions::new("log").append_only(),
        FamilyOptions::new("meta"),
        FamilyOptions::new("index").bloom(),
        FamilyOptions::new("snapshots").bloom(),
    ]
}

impl ShardLog {
    fn load(
        db: &Arc<Db>,
        families: Families,
        shard: ShardId,
        tail_bytes_max: usize,
    ) -> Result<Self, StoreError> {
        let keys = row::key_range(families.log, shard, LogIndex(0), LogIndex(u64::MAX));
        let last = match db.first(&keys, Direction::Backward)? {
            Some((key, value)) => Some(LogRow::decode(shard, &key, &value)?),
            None => None,
        };

        let leaders = meta::read_leaders(db, families.meta, shard)?;
        let newest_leader = leaders.last();
        let has_other_leader =
            newest_leader.map(|(_, leader)| *leader) != last.as_ref().map(|row| row.leader);
        let starts_beyond_log =
            newest_leader.map(|(first, _)| *first) > last.as_ref().map(|row| row.index);
        if has_other_leader || starts_beyond_log {
            return Err(StoreError::Corrupted(format!(
                "the leader table of shard {shard} does not match its log"
            )));
        }

        let last = last.map(|row| row.index);
        let next = last.map_or(LogIndex(0), |last| LogIndex(last.0 + 1));
        Ok(Self {
            first: meta::read_first(db, families.meta, shard)?,
            last,
            written: last,
            durable: last,
            leaders,
            tail: Tail::new(next, tail_bytes_max),
            epoch: 0,
        })
    }
}

/// Checks that a new store may be created at `path`. Fails if creation is disabled or the directory contains unrelated
/// files.
fn refuse_foreign_directory(path: &Path, options: &LogOptions) -> Result<(), StoreError> {
    let shown = path.display();
    if options.create.is_none() {
        return Err(StoreError::Incompatible(format!(
            "there is no database in the directory \"{shown}\""
        )));
    }
    refuse_foreign_files(path)
}

fn refuse_foreign_files(path: &Path) -> Result<(), StoreError> {
    let shown = path.display();
    let entries = match std::fs::read_dir(path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        Err(error) => {
            return Err(StoreError::Io(format!(
                "could not read the directory \"{shown}\": {error}"
            )));
        }
    };

    for entry in entries {
        let name = entry.map_err(|error| StoreError::Io(error.to_string()))?.file_name();
        let name = name.to_string_lossy();
        // An interrupted attempt to create a database may have left these files.
        let ours = ["LOCK", "LOG", "IDENTITY", "lost+found"].contains(&&*name)
            || ["MANIFEST-", "LOG.old.", "OPTIONS-"].iter().any(|it| name.starts_with(it))
            || name.ends_with(".dbtmp");
        if !ours {
            return Err(StoreError::Incompatible(format!(
                "the directory \"{shown}\" is not empty and holds no database"
            )));
        }
    }
    Ok(())
}

fn read_or_create_identity(
    db: &Arc<Db>,
    families: Families,
    path: &Path,
    options: &LogOptions,
) -> Result<Identity, StoreError> {
    let shown = path.display();
    if let Some(identity) = meta::read_identity(db, families.meta)? {
        if options.cluster.is_some_and(|cluster| cluster != identity.cluster) {
            return Err(StoreError::Incompatible(format!(
                "the directory \"{shown}\" belongs to cluster {}",
                identity.cluster
            )));
        }
        if options.shards.is_some_and(|shards| shards != identity.shards) {
            let shards = identity.shards;
            return Err(StoreError::Incompatible(format!(
                "the directory \"{shown}\" was created with {shards} shards, and only `rotabase restore --shards` can change the number"
            )));
        }
        return Ok(identity);
    }

    let Some(identity) = options.create else {
        return Err(StoreError::Incompatible(format!(
            "the directory \"{shown}\" does not hold a Rotabase database"
        )));
    };

    let (key, value) = meta::identity_record(&identity);
    let mut batch = db.batch();
    batch.put(families.meta, &key, &value);
    db.write(batch, Durability::Wal)?;
    db.sync_wal()?;
    Ok(identity)
}
