//! Rows that a database has given away, read out of a copy whenever they are asked for.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, mpsc};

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

/// A copy of a database's logs that its oldest rows are read from; those of databases that it was made of count as well.
#[derive(Debug)]
pub struct Archive {
    location: Location,
    /// The database, then those that it was made of, the last one first.
    databases: Vec<String>,
    /// Whoever reads a log may not wait for a task of its own thread.
    runtime: Option<Runtime>,
    state: Mutex<State>,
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
        let state = Mutex::default();
        let archive = Arc::new(Self { location, databases, runtime: Some(runtime), state });
        archive.refresh()?;
        Ok(archive)
    }

    /// Looks anew at what there is, and says how far the database's own copy goes.
    pub fn refresh(&self) -> Result<Positions, CopyError> {
        let (location, databases) = (self.location.clone(), self.databases.clone());
        let found = self.wait_for(async move {
            let mut found = Vec::new();
            for database in databases {
                found.push(match location.read_newest(&database).await? {
                    Some((newest, _)) => (newest.positions(), location.chain(&newest).await?),
                    None => Default::default(),
                });
            }
            Ok(found)
        })?;
        let own = found.first().map(|(positions, _)| positions.clone()).unwrap_or_default();
        let (mut all, mut bytes) = (Vec::new(), 0);
        for (_, chain) in found {
            let mut frames = Frames::new();
            for (file, contents) in chain {
                bytes += file.bytes;
                let file = Arc::new(file);
                let place = |frame: Frame| ((frame.shard, frame.first), (Arc::clone(&file), frame));
                frames.extend(contents.frames.into_iter().map(place));
            }
            all.push(frames);
        }
        let mut state = self.state.lock();
        (state.frames, state.bytes) = (all, bytes);
        Ok(own)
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
        let (done, waiting) = mpsc::sync_channel(1);
        let runtime = self.runtime.as_ref().expect("it ends with the archive");
        runtime.spawn(async move {
            // Whoever asked may have gone.
            let _ = done.send(work.await);
        });
        let gone = |_| CopyError::Damaged("the archive's thread has ended".to_owned());
        waiting.recv().map_err(gone)?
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
        let read = async move { location.read_frame(&database, &name, &frame).await };
        let rows = frame.read(&self.wait_for(read)?).map_err(|error| error.in_file(&file.name))?;
        let bytes = rows.iter().map(LogRow::bytes).sum();
        let cached = Cached { place, rows: Arc::new(rows), bytes };
        let rows = Arc::clone(&cached.rows);
        self.state.lock().remember(cached);
        Ok(Some(rows))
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
        let failed =
            |error: CopyError| StoreError::Io(format!("the archive cannot be read: {error}"));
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
