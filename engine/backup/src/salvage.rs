//! Finds the intact beginning of a backup without its manifest. A file's name contains its hash, so each file can be
//! verified by itself.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;

use crate::error::{BackupError, unless_damaged};
use crate::file::{FILE_BYTES, FileEnd, FileName, TableOfContents};
use crate::folder::{Chain, Folder};
use crate::progress::{ShardProgress, advance};

/// Intact files that start with the first log entries and have no gap.
#[derive(Debug)]
pub(crate) struct IntactPrefix {
    pub(crate) chain: Chain,
    pub(crate) progress: Vec<ShardProgress>,
    pub(crate) end: FileEnd,
}

/// An intact file whose predecessors are intact too.
struct IntactFile {
    file: FileName,
    contents: TableOfContents,
    progress: Vec<ShardProgress>,
    end: FileEnd,
    /// The latest end time of this file and its predecessors. A corrected clock can lower the time of a later file.
    latest: Option<i64>,
}

impl Folder {
    /// Reads the `surviving` files, and returns the intact prefix that reaches furthest.
    pub(crate) async fn intact_prefix(
        &self,
        surviving: &Chain,
    ) -> Result<Option<IntactPrefix>, BackupError> {
        let mut intact = BTreeMap::<String, IntactFile>::new();
        for (file, contents) in surviving {
            let previous = contents.previous.as_ref().and_then(|it| intact.get(&it.name));
            if previous.map(|it| &it.file) == contents.previous.as_ref()
                && let Some(read) = unless_damaged(self.read_after(previous, file).await)?
            {
                intact.insert(file.name.clone(), read);
            }
        }

        let entries = |it: &IntactFile| it.progress.iter().map(|shard| shard.next).sum::<u64>();
        let Some(newest) = intact.values().max_by_key(|it| (it.latest, entries(it))) else {
            return Ok(None);
        };
        let (progress, end) = (newest.progress.clone(), newest.end);

        let (mut chain, mut next) = (Vec::new(), Some(newest.file.clone()));
        while let Some(link) = next.take().and_then(|file| intact.remove(&file.name)) {
            next.clone_from(&link.contents.previous);
            chain.push((link.file, link.contents));
        }
        chain.reverse();
        Ok(Some(IntactPrefix { chain, progress, end }))
    }

    async fn read_after(
        &self,
        previous: Option<&IntactFile>,
        file: &FileName,
    ) -> Result<IntactFile, BackupError> {
        let (contents, bytes) = self.location.read_file(&self.database, file).await?;
        let file = FileName::of(file.number(), &bytes);
        let empty = || vec![ShardProgress::default(); usize::from(contents.shards)];
        let mut progress = previous.map_or_else(empty, |it| it.progress.clone());
        advance(&mut progress, &contents, &bytes)?;

        // Earlier releases record no end. They too write a file in the middle of a run only when it is full.
        let is_full = bytes.len() >= FILE_BYTES.get() / 4 * 3;
        let mut end = contents.end.unwrap_or(FileEnd { at: None, is_partial: is_full });
        let manifest = self.manifest.as_ref().filter(|it| it.file.as_ref() == Some(&file));
        let recorded = manifest.map_or(end.at, |it| it.at);
        end.at = if end.is_partial {
            recorded.max(previous.and_then(|it| it.end.at)).max(self.complete_until(&progress))
        } else {
            recorded.or(progress.iter().filter_map(latest_time).max())
        };

        let latest = end.at.max(previous.and_then(|it| it.latest));
        Ok(IntactFile { file, contents, progress, end, latest })
    }

    /// Returns the time up to which all shards are complete. An idle shard is complete up to the end of the manifest.
    fn complete_until(&self, progress: &[ShardProgress]) -> Option<i64> {
        let of_shard = |(shard, own): (usize, &ShardProgress)| {
            let reached = self.manifest.as_ref().filter(|it| it.progress.get(shard) == Some(own));
            latest_time(own).max(reached.and_then(|it| it.at))
        };
        progress.iter().enumerate().map(of_shard).min().flatten()
    }
}

fn latest_time(progress: &ShardProgress) -> Option<i64> {
    (progress.latest > 0).then(|| Timestamp(progress.latest).microseconds())
}
