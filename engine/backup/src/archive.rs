//! Reads archived log entries on demand, with a cache of recently used frames.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::log::{LogArchive, LogRow};
use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::supervision::{Supervisor, supervised};
use tokio::runtime::Runtime;

use crate::chain::Manifest;
use crate::error::{BackupError, unless_damaged};
use crate::file::{FileName, Frame};
use crate::folder::Folder;
use crate::location::Location;

/// The capacity of the cache of decoded archive entries, in bytes.
pub const ARCHIVE_CACHE_BYTES: usize = 64 << 20;

/// Time limit of a request to the storage, excluding the transfer of a frame. A shard's leader may be waiting for it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The slowest transfer of a frame that does not count as an outage.
const BYTES_PER_SECOND_MIN: u64 = 128 << 10;

/// Pause between checks of whether an outage has ended.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// The remedy for a missing or corrupt file.
const REMEDY: &str = "put the file back from a copy of the archive, or restore a backup";

/// A reader for a database's log archive. It also reads the archives of the databases that this one was restored or
/// recovered from.
#[derive(Debug)]
pub struct Archive {
    location: Location,
    /// The cluster ID of the database, then those of its ancestors, newest first.
    databases: Vec<String>,
    /// A separate runtime, because log reads block their thread and would deadlock on a task of the same thread.
    runtime: Option<Runtime>,
    supervisor: Supervisor,
    state: Arc<Mutex<State>>,
}

/// Maps a shard and a first log index to the frame and its file.
type Frames = BTreeMap<(u16, u64), (Arc<FileName>, Frame)>;

/// The cache key of a frame: its database's index in `databases`, its shard, and its first and end log index.
/// Merging files can replace a frame by a longer one with the same first index.
type FrameKey = (usize, u16, u64, u64);

#[derive(Debug, Default)]
struct State {
    /// The frame index of each database's archive.
    frames: Vec<Frames>,
    bytes: u64,
    /// The cached frames, least recently used first.
    cached: VecDeque<Cached>,
    cached_bytes: usize,
    scale: MemoryScale,
    /// The cause of the current outage. While it is set, uncached reads fail at once and a task probes the storage.
    outage: Option<String>,
    /// A missing or corrupt file that the last refresh found.
    damage: Option<String>,
    /// The last entry that could not be read because of such a file, and the error message.
    unreadable: Option<((ShardId, LogIndex), String)>,
}

#[derive(Clone, Debug)]
struct Cached {
    place: FrameKey,
    rows: Arc<Vec<LogRow>>,
    bytes: usize,
}

impl Archive {
    /// Scales the cache of frames.
    pub fn scale_cache(&self, scale: MemoryScale) {
        self.state.lock().scale = scale;
    }

    /// Opens the archives of `databases` in a location. They need not exist yet.
    pub fn open(location: Location, databases: Vec<String>) -> Result<Arc<Self>, BackupError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("archive")
            .enable_all()
            .build()
            .map_err(|error| BackupError::Corrupt(format!("could not start a thread: {error}")))?;
        let (state, supervisor) = (Arc::default(), Supervisor::current());
        let archive =
            Arc::new(Self { location, databases, runtime: Some(runtime), supervisor, state });
        match archive.refresh() {
            // The database opens during an outage. Reads of archived entries report the error.
            Ok(_) | Err(BackupError::Storage { .. } | BackupError::Busy(_)) => Ok(archive),
            Err(error) if error.is_damage() => {
                tracing::error!(%error, "a part of the log archive is unreadable; {REMEDY}");
                Ok(archive)
            }
            Err(error) => Err(error),
        }
    }

    /// Reloads the list of files, and returns the end of the database's own archive. Fails if that archive has a
    /// missing or corrupt file, but its other files stay readable.
    pub fn refresh(&self) -> Result<Positions, BackupError> {
        let (location, databases) = (self.location.clone(), self.databases.clone());
        let state = Arc::clone(&self.state);
        self.wait_for(async move { load(&location, &databases, &state).await })
    }

    /// Reads the frame that contains `index` from the storage, even if it is cached. The result is empty if there is none.
    #[doc(hidden)]
    pub fn read_back(
        &self,
        shard: ShardId,
        index: LogIndex,
    ) -> Result<Arc<Vec<LogRow>>, BackupError> {
        {
            let mut state = self.state.lock();
            state.cached.retain(|it| it.place.1 != shard.0 || it.place.3 <= index.0);
            state.cached_bytes = state.cached.iter().map(|it| it.bytes).sum();
        }
        Ok(self.current_frame(shard, index)?.unwrap_or_default())
    }

    /// Returns the error of the last read that met a missing or corrupt file, unless a retry has succeeded.
    #[doc(hidden)]
    pub fn unreadable_file(&self) -> Option<String> {
        self.state.lock().unreadable.as_ref().map(|(_, message)| message.clone())
    }

    /// Like [`Self::frame`], but reloads the list of files if necessary, because files are added and merged.
    fn current_frame(
        &self,
        shard: ShardId,
        index: LogIndex,
    ) -> Result<Option<Arc<Vec<LogRow>>>, BackupError> {
        if let Ok(Some(rows)) = self.frame(shard, index) {
            return Ok(Some(rows));
        }

        unless_damaged(self.refresh())?;
        let rows = self.frame(shard, index)?;
        match &self.state.lock().damage {
            Some(damage) if rows.is_none() => Err(BackupError::Corrupt(damage.clone())),
            _ => Ok(rows),
        }
    }

    /// Returns the total size of the archive's files as of the last refresh.
    pub fn bytes(&self) -> u64 {
        self.state.lock().bytes
    }

    /// Runs `work` on the archive's runtime and blocks until it ends. The calling thread runs no tasks meanwhile.
    fn wait_for<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, BackupError>> + Send + 'static,
    ) -> Result<T, BackupError> {
        if let Some(reason) = self.state.lock().outage.clone() {
            return Err(self.location.storage_error(&reason));
        }
        let (done, waiting) = mpsc::sync_channel(1);
        let runtime = self.runtime.as_ref().expect("the thread runs as long as the archive exists");
        runtime.spawn(supervised(async move {
            // Ignore the error if the caller has gone.
            let _ = done.send(work.await);
        }));
        let gone = |_| BackupError::Corrupt("the archive thread has stopped".to_owned());
        let result = waiting.recv().map_err(gone)?;
        if let Err(BackupError::Storage { reason, .. }) = &result
            && self.state.lock().outage.replace(reason.clone()).is_none()
        {
            let (location, databases) = (self.location.clone(), self.databases.clone());
            runtime.spawn(self.supervisor.task(probe(
                location,
                databases,
                Arc::clone(&self.state),
            )));
        }
        result
    }

    /// Returns the entries of the frame that contains `index`, or `None` if no known frame does.
    fn frame(
        &self,
        shard: ShardId,
        index: LogIndex,
    ) -> Result<Option<Arc<Vec<LogRow>>>, BackupError> {
        let (place, file, frame) = {
            let mut state = self.state.lock();
            let Some((database, file, frame)) = state.find(shard, index) else { return Ok(None) };
            let place = (database, frame.shard, frame.first, frame.end());
            if let Some(rows) = state.cached_rows(place) {
                return Ok(Some(rows));
            }
            (place, file, frame)
        };
        let (location, database) = (self.location.clone(), self.databases[place.0].clone());
        let name = Arc::clone(&file);
        let timeout =
            REQUEST_TIMEOUT + Duration::from_secs(u64::from(frame.bytes) / BYTES_PER_SECOND_MIN);
        let read = async move {
            within(timeout, &location, location.read_frame(&database, &name, &frame)).await
        };
        let rows = frame.read(&self.wait_for(read)?).map_err(|error| error.in_file(&file.name))?;
        let bytes = rows.iter().map(LogRow::bytes).sum();
        let rows = Arc::new(rows);
        self.state.lock().remember(Cached { place, rows: Arc::clone(&rows), bytes });
        Ok(Some(rows))
    }
}

/// Fails with a storage error if `request` takes longer than `timeout`.
async fn within<T>(
    timeout: Duration,
    location: &Location,
    request: impl Future<Output = Result<T, BackupError>>,
) -> Result<T, BackupError> {
    tokio::time::timeout(timeout, request).await.unwrap_or_else(|_| {
        Err(location.storage_error(&format!("no response within {} seconds", timeout.as_secs())))
    })
}

/// Loads the frame lists of `databases` into `state`, and returns the end of the first database's archive.
async fn load(
    location: &Location,
    databases: &[String],
    state: &Mutex<State>,
) -> Result<Positions, BackupError> {
    let (mut own, mut all, mut bytes, mut damage) = (Ok(Positions::default()), Vec::new(), 0, None);
    for database in databases {
        // The inspection takes longer for more files, so only this request can have a time limit.
        within(REQUEST_TIMEOUT, location, location.download_manifest(database)).await?;
        let mut folder = Folder::inspect(location, database).await?;
        let end = folder.manifest.as_ref().map_or_default(Manifest::positions);
        folder.roll_forward().await?;

        if let Some(found) = &folder.damage {
            damage.get_or_insert(found.to_string());
            folder.chain = folder.surviving_files().await?;
        }
        if all.is_empty() {
            own = folder.damage.map_or(Ok(end), Err);
        }

        let mut frames = Frames::new();
        for (file, contents) in folder.chain {
            bytes += file.bytes;
            let file = Arc::new(file);
            let place = |frame: Frame| ((frame.shard, frame.first), (Arc::clone(&file), frame));
            frames.extend(contents.frames.into_iter().map(place));
        }
        all.push(frames);
    }

    let mut state = state.lock();
    (state.frames, state.bytes, state.damage) = (all, bytes, damage);
    own
}

/// Polls the storage during an outage, and clears the outage once the storage responds again.
async fn probe(location: Location, databases: Vec<String>, state: Arc<Mutex<State>>) {
    loop {
        tokio::time::sleep(PROBE_INTERVAL).await;
        let loaded = load(&location, &databases, &state).await;
        if !matches!(loaded, Err(BackupError::Storage { .. })) {
            state.lock().outage = None;
            return;
        }
    }
}

impl State {
    fn find(&self, shard: ShardId, index: LogIndex) -> Option<(usize, Arc<FileName>, Frame)> {
        self.frames.iter().enumerate().find_map(|(database, frames)| {
            let range = (shard.0, 0)..=(shard.0, index.0);
            // The surviving files of a damaged archive can overlap.
            let (_, (file, frame)) =
                frames.range(range).rfind(|(_, (_, frame))| frame.end() > index.0)?;
            Some((database, Arc::clone(file), *frame))
        })
    }

    fn cached_rows(&mut self, place: FrameKey) -> Option<Arc<Vec<LogRow>>> {
        let at = self.cached.iter().position(|cached| cached.place == place)?;
        let cached = self.cached.remove(at)?;
        let rows = Arc::clone(&cached.rows);
        self.cached.push_back(cached);
        Some(rows)
    }

    fn remember(&mut self, cached: Cached) {
        self.cached_bytes += cached.bytes;
        self.cached.push_back(cached);
        while self.cached_bytes > self.scale.of(ARCHIVE_CACHE_BYTES)
            && let Some(oldest) = self.cached.pop_front()
        {
            self.cached_bytes -= oldest.bytes;
        }
    }
}

impl LogArchive for Archive {
    fn read(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError> {
        let (place, entry) = (self.location.name(), (shard, range.start));
        let unreadable = |reason: String| {
            self.note_unreadable(shard, range.start, &reason);
            StoreError::Io(reason)
        };

        let rows = self.current_frame(shard, range.start).map_err(|error| {
            if !error.is_damage() {
                return StoreError::Io(error.to_string());
            }
            unreadable(format!("\"{place}\": {error}; {REMEDY}"))
        })?;
        let rows = rows.ok_or_else(|| {
            unreadable(format!(
                "log entry {} of shard {shard} is not in the archive \"{place}\"; \
                 check that log_archive names the location with the folder {}",
                range.start.0,
                self.databases.join(" or ")
            ))
        })?;
        self.state.lock().unreadable.take_if(|(failed, _)| *failed == entry);

        let mut bytes = 0;
        let wanted = rows.iter().skip_while(|row| row.index < range.start);
        let wanted = wanted.take_while(|row| {
            let fits = row.index < range.end && (bytes == 0 || bytes < bytes_max);
            bytes += row.bytes();
            fits
        });
        Ok(wanted.cloned().collect())
    }

    fn note_unreadable(&self, shard: ShardId, index: LogIndex, reason: &str) {
        self.state.lock().unreadable = Some(((shard, index), reason.to_owned()));
    }
}

impl Drop for Archive {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use rotabase_engine::log::{Leader, RowKind};

    use super::*;
    use crate::writer::BackupWriter;

    #[test]
    fn a_cached_frame_does_not_hide_the_longer_frame_that_replaced_it() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let location = Location::new("memory", Arc::new(InMemory::new()));
        let archive = Archive::open(location.clone(), vec!["plan".to_owned()]).unwrap();
        let mut writer = runtime.block_on(BackupWriter::open(location, "plan", 1, &[])).unwrap();
        for index in 0..4 {
            let (kind, payload) = (RowKind::Membership, vec![0; 2000].into());
            let entries =
                [LogRow { index: LogIndex(index), leader: Leader::default(), kind, payload }];
            runtime.block_on(writer.push(ShardId(0), &entries)).unwrap();
            runtime.block_on(writer.save(0)).unwrap();
            let read = archive.read(ShardId(0), LogIndex(index)..LogIndex(index + 1), 1);
            assert_eq!(read.unwrap(), entries);
        }
    }
}
