//! Rereads the files of a backup, and plans the replacement of missing and corrupt ones.
//!
//! Each file names its predecessor by hash, so a repair copies all entries after the intact prefix again. The manifest
//! and the old files stay until the new files hold every entry of the backup.

use rotabase_engine::position::ShardId;
use rotabase_engine::threshold::Threshold;

use crate::catalog::Catalog;
use crate::chain::Manifest;
use crate::error::BackupError;
use crate::file::FILE_BYTES;
use crate::folder::{Folder, ends};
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
}

impl Repair {
    /// Returns false if `progress` is at the end of the damaged backup, but results from other entries.
    pub(crate) fn agrees_with(&self, shard: ShardId, progress: &ShardProgress) -> bool {
        let recorded = self.progress.get(usize::from(shard.0));
        recorded.is_none_or(|it| it.next != progress.next || it == progress)
    }
}

impl Folder {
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
                Err(error @ BackupError::Missing(_)) => return Err(error),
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
        let mut repair = Repair { damage, ends: ends(&surviving, shards), progress: Vec::new() };
        if let Some(damaged) = self.manifest.take() {
            manifest.next_number = manifest.next_number.max(damaged.next_number);
            manifest.marks_archives = damaged.marks_archives;
            for (end, progress) in repair.ends.iter_mut().zip(&damaged.progress) {
                *end = progress.next.max(*end);
            }
            repair.progress = damaged.progress;
        }

        self.chain.clear();
        if let Some(prefix) = prefix {
            manifest.file = prefix.chain.last().map(|(file, _)| file.clone());
            (manifest.at, manifest.progress) = (prefix.end.at, prefix.progress);
            self.chain = prefix.chain;
        }

        let kept = self.chain.last().map_or(0, |(file, _)| file.number());
        let later = surviving.into_iter().filter(|(file, _)| file.number() > kept);
        self.manifest = Some(manifest);
        Ok(Some((repair, later.flat_map(|(_, contents)| contents.catalogs).collect())))
    }
}
