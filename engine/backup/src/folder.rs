//! Compares the files in a database's folder with its manifest.

use std::collections::BTreeMap;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore as _, UpdateVersion};

use crate::chain::{MANIFEST_FILE, Manifest, READ_ATTEMPTS_MAX};
use crate::error::{BackupError, unless_damaged};
use crate::file::{FileName, TableOfContents, file_number};
use crate::location::Location;
use crate::progress::advance;

/// Data files with their contents, oldest first. Each references the one before it.
pub(crate) type Chain = Vec<(FileName, TableOfContents)>;

/// The size in bytes of each data file in a folder, by name. The names sort by their numbers.
#[derive(Debug)]
pub(crate) struct Listing(pub(crate) BTreeMap<String, u64>);

impl Listing {
    /// Fails if a file is missing or has the wrong size.
    pub(crate) fn check(&self, database: &str, file: &FileName) -> Result<(), BackupError> {
        match self.0.get(&file.name) {
            None => Err(BackupError::Missing(format!("{database}/{}", file.name))),
            Some(bytes) if *bytes == file.bytes => Ok(()),
            Some(bytes) => {
                let reason = format!("it has {bytes} bytes instead of {}", file.bytes);
                Err(BackupError::Corrupt(reason).in_file(&file.name))
            }
        }
    }

    /// Returns the files, oldest first.
    pub(crate) fn files(&self) -> impl DoubleEndedIterator<Item = FileName> {
        self.0.iter().map(|(name, bytes)| FileName::listed(name, *bytes))
    }
}

/// The state of one database's folder.
#[derive(Debug)]
pub(crate) struct Folder {
    pub(crate) location: Location,
    pub(crate) database: String,
    /// `None` if the manifest is missing or corrupt.
    pub(crate) manifest: Option<Manifest>,
    pub(crate) version: Option<UpdateVersion>,
    pub(crate) listing: Listing,
    /// The files that the manifest references. It is empty if one of them is unreadable.
    pub(crate) chain: Chain,
    /// The first missing or corrupt file that was found.
    pub(crate) damage: Option<BackupError>,
}

impl Location {
    /// Lists the data files of a database.
    pub(crate) async fn list_files(&self, database: &str) -> Result<Listing, BackupError> {
        let listed = self.store().list(Some(&Path::from(database))).try_collect::<Vec<_>>().await;
        let files = listed.map_err(|error| self.failed(&error))?.into_iter().filter_map(|file| {
            let name = file.location.as_ref().strip_prefix(database)?.strip_prefix('/')?;
            file_number(name).map(|_| (name.to_owned(), file.size))
        });
        Ok(Listing(files.collect()))
    }
}

impl Folder {
    /// Checks the manifest, and the name, size and table of contents of each file that it references.
    pub(crate) async fn inspect(location: &Location, database: &str) -> Result<Self, BackupError> {
        let mut earlier = None;
        for _ in 0..READ_ATTEMPTS_MAX {
            let folder = Self::read(location, database).await?;

            // A file that a writer has just merged is missing only once, because the next manifest omits it.
            let damage = folder.damage.as_ref().map(ToString::to_string);
            if damage.is_none() || damage == earlier {
                return Ok(folder);
            }
            earlier = damage;
        }
        Err(BackupError::Busy(location.name().to_owned()))
    }

    async fn read(location: &Location, database: &str) -> Result<Self, BackupError> {
        let (text, version) = location.download_manifest(database).await?.unzip();
        let mut folder = Self {
            location: location.clone(),
            database: database.to_owned(),
            manifest: None,
            version,
            listing: location.list_files(database).await?,
            chain: Vec::new(),
            damage: None,
        };

        let checked = match text {
            Some(text) => folder.follow_manifest(&text).await,
            None if folder.listing.0.is_empty() => Ok(()),
            None => Err(BackupError::Missing(format!("{database}/{MANIFEST_FILE}"))),
        };
        folder.record(checked)?;
        Ok(folder)
    }

    /// Stores an error about a missing or corrupt file, and returns any other one.
    pub(crate) fn record(&mut self, checked: Result<(), BackupError>) -> Result<(), BackupError> {
        match checked {
            Err(error) if error.is_damage() => self.damage = Some(error),
            checked => checked?,
        }
        Ok(())
    }

    async fn follow_manifest(&mut self, text: &[u8]) -> Result<(), BackupError> {
        let newest = self.manifest.insert(Manifest::decode(&self.database, text)?).file.clone();
        self.chain = self.chain_to(newest).await?;
        Ok(())
    }

    /// Returns `newest` and its predecessors.
    async fn chain_to(&self, newest: Option<FileName>) -> Result<Chain, BackupError> {
        let (mut chain, mut next) = (Vec::new(), newest);
        while let Some(file) = next.take() {
            self.listing.check(&self.database, &file)?;
            let contents = self.location.read_contents(&self.database, &file).await?;
            next.clone_from(&contents.previous);
            chain.push((file, contents));
        }

        chain.reverse();
        Ok(chain)
    }

    /// Returns whether the manifest references the file with this name.
    pub(crate) fn references(&self, name: &str) -> bool {
        self.chain.binary_search_by(|(file, _)| file.name.as_str().cmp(name)).is_ok()
    }

    /// Adopts the files of a finished run that the manifest lacks. A manifest is outdated if it was copied before the
    /// data files, or if a concurrent run overwrote it on a store without conditional writes.
    pub(crate) async fn roll_forward(&mut self) -> Result<(), BackupError> {
        let files: Vec<_> = self.listing.files().rev().collect();
        for file in files {
            if let Some((manifest, chain)) = unless_damaged(self.extend_to(&file).await)?.flatten()
            {
                (self.manifest, self.chain) = (Some(manifest), chain);
            }
        }
        Ok(())
    }

    /// Returns the backup that ends with `newest`, if it is later than that of the manifest.
    async fn extend_to(&self, newest: &FileName) -> Result<Option<(Manifest, Chain)>, BackupError> {
        let manifest =
            self.manifest.as_ref().filter(|it| self.damage.is_none() && !it.is_deleted());
        let Some(manifest) = manifest else { return Ok(None) };
        let may_be_pruned =
            |file: &FileName| file.number() < manifest.next_number && !manifest.is_unconditional;
        if self.references(&newest.name) || may_be_pruned(newest) {
            return Ok(None);
        }

        let end = self.location.read_contents(&self.database, newest).await?.end;
        let Some(end) = end.filter(|end| !end.is_partial && end.at >= manifest.at) else {
            return Ok(None);
        };

        let mut later = manifest.clone();
        let mut chain = self.chain_to(Some(newest.clone())).await?;
        for (file, _) in &mut chain {
            if self.references(&file.name) {
                continue;
            }
            if may_be_pruned(file) {
                return Ok(None);
            }
            let (contents, bytes) = self.location.read_file(&self.database, file).await?;
            advance(&mut later.progress, &contents, &bytes)?;
            *file = FileName::of(file.number(), &bytes);
        }

        later.file = chain.last().map(|(file, _)| file.clone());
        later.next_number = later.next_number.max(newest.number() + 1);
        later.at = end.at;
        let is_whole = later.progress.iter().map(|it| it.next).eq(ends(&chain, later.shards));
        Ok(is_whole.then_some((later, chain)))
    }

    /// Returns every file whose table of contents is readable, oldest first. The files need not form a chain.
    pub(crate) async fn surviving_files(&self) -> Result<Chain, BackupError> {
        let mut files = Vec::new();
        for file in self.listing.files() {
            let contents = self.location.read_contents(&self.database, &file).await;
            files.extend(unless_damaged(contents)?.map(|contents| (file, contents)));
        }
        Ok(files)
    }
}

/// Returns the index after the last entry that `files` have of each shard.
pub(crate) fn ends(files: &[(FileName, TableOfContents)], shards: u16) -> Vec<u64> {
    let mut ends = vec![0; usize::from(shards)];
    for frame in files.iter().flat_map(|(_, contents)| &contents.frames) {
        if let Some(end) = ends.get_mut(usize::from(frame.shard)) {
            *end = frame.end().max(*end);
        }
    }
    ends
}
