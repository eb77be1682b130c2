//! Rereads the files of a backup, and plans the replacement of missing and corrupt ones.
//!
//! Each file names its predecessor by hash, so a repair copies all entries after the intact prefix again. The manifest
//! and the old files stay until the new files hold every entry of the backup.

use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::position::ShardId;
use rotabase_engine::threshold::Threshold;

use crate::catalog::Catalog;
use crate::chain::Manifest;
use crate::error::{BackupError, unless_damaged};
use crate::file::{FILE_BYTES, FileName};
use crate::folder::{Chain, Folder, ends};
use crate::location::Location;
use crate::progress::ShardProgress;

/// The number of runs within which every file is reread.
const REREAD_RUNS: Threshold<u64> = Threshold::new(30, 2);

/// The files that a writer reads completely when it opens a backup. It always checks the names and sizes of all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reread {
    /// No file.
    Nothing,
    /// The files that follow those of the previous run: a thirtieth of the backup, and at least 64 MiB.
    #[default]
    Share,
    /// Every file.
    All,
}

/// The conditions under which new files may replace a damaged backup.
#[derive(Debug)]
pub(crate) struct Repair {
    pub(crate) damage: BackupError,
    /// The index after each shard's last entry in the damaged backup.
    pub(crate) ends: Vec<u64>,
    /// The progress in the manifest of the damaged backup. Its timestamps identify the history.
    progress: Vec<ShardProgress>,
    /// The last readable event entry of each shard. It identifies the history if the manifest is lost.
    last_events: Vec<Option<LogRow>>,
    /// The number of the first file that the repair writes.
    pub(crate) first_number: u64,
}

impl Repair {
    /// Returns false if `row`, or the `progress` after it, contradicts the end of the damaged backup.
    pub(crate) fn agrees_with(
        &self,
        shard: ShardId,
        row: &LogRow,
        progress: &ShardProgress,
    ) -> bool {
        let recorded = self.progress.get(usize::from(shard.0));
        let last_event = self.last_events.get(usize::from(shard.0)).and_then(Option::as_ref);
        recorded.is_none_or(|it| it.next != progress.next || it == progress)
            && last_event.is_none_or(|it| it.index != row.index || it == row)
    }
}

impl Folder {
    /// Like [`Self::inspect`], and also verifies the hashes of files.
    pub(crate) async fn inspect_and_reread(
        location: &Location,
        database: &str,
        extent: Reread,
    ) -> Result<Self, BackupError> {
        let mut folder = Self::inspect(location, database).await?;
        let Some(before) = folder.manifest.clone().filter(|_| extent != Reread::Nothing) else {
            return Ok(folder);
        };
        folder.reread(extent).await?;
        if folder.damage.is_some()
            || location.read_manifest(database).await?.is_some_and(|(now, _)| now == before)
        {
            return Ok(folder);
        }

        // A continuous backup replaces the manifest many times during a long reread.
        let mut current = Self::inspect(location, database).await?;
        if let (Some(manifest), Some(earlier)) = (&mut current.manifest, folder.manifest) {
            manifest.last_reread = earlier.last_reread;
        }
        Ok(current)
    }

    /// Verifies the hashes of files, and notes the last one in the manifest.
    pub(crate) async fn reread(&mut self, extent: Reread) -> Result<(), BackupError> {
        let Some(manifest) = &mut self.manifest else { return Ok(()) };
        let total: u64 = self.chain.iter().map(|(file, _)| file.bytes).sum();
        let bytes_min = u64::try_from(FILE_BYTES.get()).expect("the value fits 64 bits");
        let mut remaining = match extent {
            Reread::Nothing => 0,
            Reread::Share => total.div_ceil(REREAD_RUNS.get()).max(bytes_min),
            Reread::All => total,
        };

        // The order is backward, so that new files cannot keep the older ones from their turn.
        let start = self.chain.partition_point(|(file, _)| file.number() < manifest.last_reread);
        for at in (start..self.chain.len()).chain(0..start).rev() {
            if remaining == 0 {
                break;
            }
            let (file, _) = &self.chain[at];
            match self.location.read_file(&self.database, file).await {
                Ok(_) => manifest.last_reread = file.number(),
                // The file was listed, so a concurrent writer has merged it.
                Err(BackupError::Missing(_)) => {}
                Err(error) => return self.record(Err(error)),
            }
            remaining = remaining.saturating_sub(file.bytes);
        }
        Ok(())
    }

    /// Reduces a damaged folder to its intact prefix. Returns the repair, and the versions of the roles and views in
    /// the later files, which the database cannot supply again.
    pub(crate) async fn begin_repair(
        &mut self,
        shards: u16,
    ) -> Result<Option<(Repair, Vec<Catalog>)>, BackupError> {
        let Some(damage) = self.damage.take() else { return Ok(None) };
        let surviving = self.surviving_files().await?;
        let prefix = self.intact_prefix(&surviving).await?;

        let mut manifest = Manifest::of_new(&self.database, shards);
        manifest.next_number = self.listing.files().next_back().map_or(1, |it| it.number() + 1);
        manifest.marks_archives = surviving.iter().all(|(_, contents)| contents.end.is_some());
        let mut repair = Repair {
            damage,
            ends: ends(&surviving, shards),
            progress: Vec::new(),
            last_events: Vec::new(),
            first_number: manifest.next_number,
        };
        if let Some(damaged) = self.manifest.take() {
            manifest.next_number = manifest.next_number.max(damaged.next_number);
            manifest.marks_archives = damaged.marks_archives;
            for (end, progress) in repair.ends.iter_mut().zip(&damaged.progress) {
                *end = progress.next.max(*end);
            }
            repair.progress = damaged.progress;
        } else {
            repair.last_events = self.last_events(&surviving, shards).await?;
        }

        self.chain.clear();
        if let Some(prefix) = prefix {
            manifest.file = prefix.chain.last().map(|(file, _)| file.clone());
            (manifest.at, manifest.progress) = (prefix.end.at, prefix.progress);
            self.chain = prefix.chain;
        }

        let catalogs = later_catalogs(surviving, &manifest);
        self.manifest = Some(manifest);
        Ok(Some((repair, catalogs)))
    }

    /// Returns the last event entry of each shard in the readable frames of `files`.
    async fn last_events(
        &self,
        files: &Chain,
        shards: u16,
    ) -> Result<Vec<Option<LogRow>>, BackupError> {
        let mut found: Vec<Option<LogRow>> = vec![None; usize::from(shards)];
        for (file, contents) in files.iter().rev() {
            for frame in contents.frames.iter().rev() {
                let Some(last) = found.get_mut(usize::from(frame.shard)) else { continue };
                if last.as_ref().is_some_and(|it| it.index.0 >= frame.end()) {
                    continue;
                }

                let bytes = self.location.read_frame(&self.database, file, frame).await;
                let rows = unless_damaged(bytes.and_then(|bytes| frame.read(&bytes)))?;
                let events = rows.into_iter().flatten().filter(|row| row.kind == RowKind::Events);
                *last = events.chain(last.take()).max_by_key(|row| row.index);
            }
        }
        Ok(found)
    }
}

/// Returns the versions of the roles and views in the files after the intact `prefix`. A lost file may have held further
/// versions, so the next surviving one no longer proves how long its predecessor was valid.
fn later_catalogs(surviving: Chain, prefix: &Manifest) -> Vec<Catalog> {
    let mut previous = prefix.file.as_ref().map(FileName::number);
    let kept = previous.unwrap_or(0);
    let (mut known_until, mut gap_start) = (prefix.at, None);

    let mut catalogs = Vec::new();
    for (file, contents) in surviving.into_iter().filter(|(file, _)| file.number() > kept) {
        if contents.previous.as_ref().map(FileName::number) != previous {
            gap_start.get_or_insert(known_until.unwrap_or(0));
        }
        previous = Some(file.number());
        known_until = contents.end.and_then(|end| end.at);

        for mut catalog in contents.catalogs {
            if let Some(start) = gap_start.take() {
                catalog.follow_gap(start);
            }
            catalogs.push(catalog);
        }
    }
    catalogs
}
