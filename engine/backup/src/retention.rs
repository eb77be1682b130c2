//! Removes what no restore needs any more.

use std::collections::BTreeSet;

use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore as _, ObjectStoreExt as _};

use crate::chain::{Newest, path};
use crate::error::CopyError;
use crate::file::FileName;
use crate::location::Location;

/// What was removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Removed {
    /// The databases whose whole copy went: others were made of them since.
    pub databases: Vec<String>,
    /// The files, those of these databases included.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl Location {
    /// Removes files that were merged into the newest: `before` and those before it, as far as nobody names them. A failure
    /// leaves them to [`Location::keep_since`].
    pub(crate) async fn remove_merged(&self, newest: &Newest, before: Option<FileName>) {
        let Some(file) = &newest.file else { return };
        let Ok(contents) = self.read_contents(&newest.database, file).await else { return };
        let mut next = before;
        while let Some(old) = next.filter(|old| Some(old) != contents.previous.as_ref()) {
            let Ok(of_old) = self.read_contents(&newest.database, &old).await else { return };
            if let Err(error) = self.store().delete(&path(&newest.database, &old.name)).await {
                tracing::info!(file = old.name, %error, "a file of the backup that was merged stays");
                return;
            }
            next = of_old.previous;
        }
    }

    /// Removes what no restore to an instant after `since` needs. A database's own copy is its log from the beginning, and
    /// every instant needs it: what goes are the copies of databases that ended before `since` and from which others
    /// were made, and files that no copy names.
    pub async fn keep_since(&self, since: i64) -> Result<Removed, CopyError> {
        let _lock = self.lock()?;
        let mut removed = Removed::default();
        let mut all = self.all_newest().await?;
        let Some(current) = all.pop() else { return Ok(removed) };
        for newest in all {
            if newest.at.is_some_and(|at| at < since) {
                // The note first: what it names may go only then.
                let note = self.note_of(&newest.database);
                self.store().delete(&note).await.map_err(|error| self.failed(&error))?;
                self.remove_unnamed(&newest.database, &BTreeSet::new(), &mut removed).await?;
                removed.databases.push(newest.database);
            } else {
                self.remove_leftovers(&newest, &mut removed).await?;
            }
        }
        self.remove_leftovers(&current, &mut removed).await?;
        Ok(removed)
    }

    async fn remove_leftovers(
        &self,
        newest: &Newest,
        removed: &mut Removed,
    ) -> Result<(), CopyError> {
        let chain = self.chain(newest).await?;
        let mut named: BTreeSet<Path> =
            chain.iter().map(|(file, _)| path(&newest.database, &file.name)).collect();
        named.insert(self.note_of(&newest.database));
        self.remove_unnamed(&newest.database, &named, removed).await
    }

    async fn remove_unnamed(
        &self,
        database: &str,
        named: &BTreeSet<Path>,
        removed: &mut Removed,
    ) -> Result<(), CopyError> {
        let folder = Path::from(database);
        let listed: Vec<_> = self
            .store()
            .list(Some(&folder))
            .try_collect()
            .await
            .map_err(|error| self.failed(&error))?;
        for file in listed.into_iter().filter(|file| !named.contains(&file.location)) {
            self.store().delete(&file.location).await.map_err(|error| self.failed(&error))?;
            removed.files += 1;
            removed.bytes += file.size;
        }
        Ok(())
    }
}
