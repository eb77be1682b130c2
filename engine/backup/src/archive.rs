//! Rows that a database has given away, read out of a copy whenever they are asked for.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::log::{LogArchive, LogRow};
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use tokio::runtime::Runtime;

use crate::error::CopyError;
use crate::file::{FileName, Frame};
use crate::location::Location;

/// The bytes of rows that stay in memory because they were read.
pub const ARCHIVE_CACHE_BYTES: usize = 64 << 20;

/// Time limit of a request to the storage, excluding the transfer of a frame. A shard's leader may be waiting for it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The slowest transfer of a frame that does not count as an outage.
const BYTES_PER_SECOND_MIN: u64 = 128 << 10;

/// Pause between checks of whether an outage has ended.
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// A copy of a database's logs that its oldest rows are read from; those of databases that it was made of count as well.
#[derive(Debug)]
pub struct Archive {
    location: Location,
    /// The database, then those that it was made of, the last one first.
    databases: Vec<String>,
    /// Whoever reads a log may not wait for a task of its own thread.
    runtime: Option<Runtime>,
    state: Arc<Mutex<State>>,
}

/// By shard and first row, in which file frames are, and where there.
type Frames = BTreeMap<(u16, u64), (Arc<FileName>, Frame)>;

/// A frame: of which database, its shard and its first row.
type Place = (usize, u16, u64);

#[derive(Debug, Default)]
struct State {
    /// Of each database's copy.
    frames: Vec<Frames>,
    bytes: u64,
    /// The frame that was read last is the last.
    cached: VecDeque<Cached>,
    cached_bytes: usize,
    /// The cause of the current outage. While it is set, uncached reads fail at once and a task probes the storage.
    outage: Option<String>,
}

#[derive(Clone, Debug)]
struct Cached {
    place: Place,
    rows: Arc<Vec<LogRow>>,
    bytes: usize,
}

impl Archive {
    /// The copies of databases at a place; there need not be any yet.
    pub fn open(location: Location, databases: Vec<String>) -> Result<Arc<Self>, CopyError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("archive")
            .enable_all()
            .build()
            .map_err(|error| CopyError::Damaged(format!("could not start a thread: {error}")))?;
        let state = Arc::default();
        let archive = Arc::new(Self { location, databases, runtime: Some(runtime), state });
        match archive.refresh() {
            // The database opens during an outage. Reads of archived entries report the error.
            Ok(_) | Err(CopyError::Storage { .. }) => Ok(archive),
            Err(error) => Err(error),
        }
    }

    /// Reloads the list of files, and returns the end of the database's own archive.
    pub fn refresh(&self) -> Result<Positions, CopyError> {
        let (location, databases) = (self.location.clone(), self.databases.clone());
        let state = Arc::clone(&self.state);
        self.wait_for(async move { load(&location, &databases, &state).await })
    }

    /// The bytes of its files, as they were last looked at.
    pub fn bytes(&self) -> u64 {
        self.state.lock().bytes
    }

    /// Has the runtime do something, and waits: also on threads that must not run tasks while they wait.
    fn wait_for<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, CopyError>> + Send + 'static,
    ) -> Result<T, CopyError> {
        if let Some(reason) = self.state.lock().outage.clone() {
            return Err(CopyError::Storage { place: self.location.name().to_owned(), reason });
        }
        let (done, waiting) = mpsc::sync_channel(1);
        let runtime = self.runtime.as_ref().expect("it ends with the archive");
        runtime.spawn(async move {
            // Whoever asked may have gone.
            let _ = done.send(work.await);
        });
        let gone = |_| CopyError::Damaged("the archive's thread has ended".to_owned());
        let result = waiting.recv().map_err(gone)?;
        if let Err(CopyError::Storage { reason, .. }) = &result
            && self.state.lock().outage.replace(reason.clone()).is_none()
        {
            let (location, databases) = (self.location.clone(), self.databases.clone());
            runtime.spawn(probe(location, databases, Arc::clone(&self.state)));
        }
        result
    }

    /// The rows of the frame that holds a row.
    fn frame(
        &self,
        shard: ShardId,
        index: LogIndex,
    ) -> Result<Option<Arc<Vec<LogRow>>>, CopyError> {
        let (place, file, frame) = {
            let mut state = self.state.lock();
            let Some((database, file, frame)) = state.find(shard, index) else { return Ok(None) };
            let place = (database, frame.shard, frame.first);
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
        let cached = Cached { place, rows: Arc::new(rows), bytes };
        let rows = Arc::clone(&cached.rows);
        self.state.lock().remember(cached);
        Ok(Some(rows))
    }
}

/// Fails with a storage error if `request` takes longer than `timeout`.
async fn within<T>(
    timeout: Duration,
    location: &Location,
    request: impl Future<Output = Result<T, CopyError>>,
) -> Result<T, CopyError> {
    tokio::time::timeout(timeout, request).await.unwrap_or_else(|_| {
        let reason = format!("no response within {} seconds", timeout.as_secs());
        Err(CopyError::Storage { place: location.name().to_owned(), reason })
    })
}

/// Loads the frame lists of `databases` into `state`, and returns the end of the first database's archive.
async fn load(
    location: &Location,
    databases: &[String],
    state: &Mutex<State>,
) -> Result<Positions, CopyError> {
    let (mut own, mut all, mut bytes) = (Positions::default(), Vec::new(), 0);
    for database in databases {
        let mut frames = Frames::new();
        let newest = within(REQUEST_TIMEOUT, location, location.read_newest(database)).await?;
        if let Some((newest, _)) = newest {
            if all.is_empty() {
                own = newest.positions();
            }
            for (file, contents) in location.chain(&newest).await? {
                bytes += file.bytes;
                let file = Arc::new(file);
                let place = |frame: Frame| ((frame.shard, frame.first), (Arc::clone(&file), frame));
                frames.extend(contents.frames.into_iter().map(place));
            }
        }
        all.push(frames);
    }
    let mut state = state.lock();
    (state.frames, state.bytes) = (all, bytes);
    Ok(own)
}

/// Ends the outage once the storage responds again.
async fn probe(location: Location, databases: Vec<String>, state: Arc<Mutex<State>>) {
    loop {
        tokio::time::sleep(PROBE_INTERVAL).await;
        let loaded = load(&location, &databases, &state).await;
        if !matches!(loaded, Err(CopyError::Storage { .. })) {
            state.lock().outage = None;
            return;
        }
    }
}

impl State {
    fn find(&self, shard: ShardId, index: LogIndex) -> Option<(usize, Arc<FileName>, Frame)> {
        self.frames.iter().enumerate().find_map(|(database, frames)| {
            let range = (shard.0, 0)..=(shard.0, index.0);
            let (_, (file, frame)) = frames.range(range).next_back()?;
            (frame.end() > index.0).then(|| (database, Arc::clone(file), *frame))
        })
    }

    fn cached_rows(&mut self, place: Place) -> Option<Arc<Vec<LogRow>>> {
        let at = self.cached.iter().position(|cached| cached.place == place)?;
        let cached = self.cached.remove(at)?;
        let rows = Arc::clone(&cached.rows);
        self.cached.push_back(cached);
        Some(rows)
    }

    fn remember(&mut self, cached: Cached) {
        self.cached_bytes += cached.bytes;
        self.cached.push_back(cached);
        while self.cached_bytes > ARCHIVE_CACHE_BYTES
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
        let failed = |error: CopyError| StoreError::Io(error.to_string());
        let mut rows = self.frame(shard, range.start);
        if !matches!(rows, Ok(Some(_))) {
            // Its files may have been merged since it was looked at.
            self.refresh().map_err(failed)?;
            rows = self.frame(shard, range.start);
        }
        let rows = rows.map_err(failed)?.ok_or_else(|| {
            let place = self.location.name();
            StoreError::Io(format!(
                "row {} of shard {shard} is not in the archive \"{place}\"",
                range.start.0
            ))
        })?;
        let mut bytes = 0;
        let wanted = rows.iter().skip_while(|row| row.index < range.start);
        let wanted = wanted.take_while(|row| {
            let fits = row.index < range.end && (bytes == 0 || bytes < bytes_max);
            bytes += row.bytes();
            fits
        });
        Ok(wanted.cloned().collect())
    }
}

impl Drop for Archive {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
