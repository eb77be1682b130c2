//! A log that is damaged, and made anew while the database is closed.
//!
//! ```text
//! a read meets damage ──▶ the note DAMAGED ──▶ the node closes, and opens again
//!                                                  │
//!              log ──copied, with rows of others──▶ log.mended ──renamed──▶ log
//! ```
//!
//! A member takes from other members what it cannot read. A read replica has no need to: its log ends where it cannot be
//! read, and what follows comes from its upstream as always. A node alone has nobody to ask.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rotabase_engine::db::{Db, DbOptions, StoreError};
use rotabase_engine::log::LogRow;
use rotabase_engine::mend::{MendReport, Missing, mend};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::cluster::OtherMembers;

use super::member::{is_member, others};
use crate::database::{DatabaseConfig, LOG_DIRECTORY};

/// Says in a database's directory what of its log is damaged, until that is mended.
const NOTE: &str = "DAMAGED";

/// The upstream of a replica, which gives what follows on the log's end by itself.
struct Upstream;

impl Missing for Upstream {
    fn rows(&mut self, _: ShardId, _: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        Ok(Vec::new())
    }
}

/// Whether others have what the log of such a database lacks.
pub(crate) fn has_source(config: &DatabaseConfig) -> bool {
    config.replica.is_some() || (config.peer.is_some() && is_member(&config.path))
}

/// Notes that the log has to be mended when the database is opened next.
pub(crate) fn note_damage(data: &Path, what: &str) -> io::Result<()> {
    fs::write(data.join(NOTE), format!("{what}\n"))?;
    sync(data)
}

/// Whether that is so.
pub fn is_damaged(data: &Path) -> bool {
    data.join(NOTE).exists()
}

/// Removes the note, if there is one.
pub(crate) fn forget_damage(data: &Path) -> Result<()> {
    if !is_damaged(data) {
        return Ok(());
    }
    fs::remove_file(data.join(NOTE)).map_err(|error| failed("finish the repair of the log", &error))
}

/// Repairs the corrupt log of a database for which [`has_source`] holds.
pub(crate) async fn mend_log(config: &DatabaseConfig) -> Result<()> {
    let end = || forget_damage(&config.path);
    let wanted = Arc::new(());
    let Some(missing) = source(config, &wanted)? else {
        // Who opens it is told what is damaged.
        return end();
    };
    if !is_damaged(&config.path) {
        // The note makes the next start finish an interrupted exchange of directories.
        let noted = note_damage(&config.path, "a table file of the log is corrupt");
        noted.map_err(|error| failed("begin the repair of the log", &error))?;
    }
    if config.replica.is_some() {
        crate::replica::seeding::begin(&config.path)?;
    }
    let what = fs::read_to_string(config.path.join(NOTE)).unwrap_or_default();
    tracing::warn!(what = what.trim(), "log is corrupt; repairing it from other nodes");
    let directories = Directories::of(&config.path);
    let report = if directories.finish_exchange()? {
        None
    } else {
        Some(copy(&directories, missing).await?)
    };
    if report.is_some() {
        directories.exchange()?;
    }
    end()?;
    let MendReport { copied, fetched } = report.unwrap_or_default();
    tracing::warn!(copied, fetched, "the log is mended: damaged rows were taken from other nodes");
    Ok(())
}

/// Who has what the log lacks; none on a node that turns out to be alone.
fn source(config: &DatabaseConfig, wanted: &Arc<()>) -> Result<Option<Box<dyn Missing + Send>>> {
    let Some(peer) = config.peer.as_ref().filter(|_| config.replica.is_none()) else {
        return Ok(Some(Box::new(Upstream)));
    };
    let (members, here) = others(&config.path)?;
    let (security, wanted) = (Arc::clone(&peer.security), Arc::downgrade(wanted));
    let members = OtherMembers::new(members, here, security, wanted);
    if members.is_empty() {
        return Ok(None);
    }
    Ok(Some(Box::new(members)))
}

async fn copy(
    directories: &Directories,
    mut missing: Box<dyn Missing + Send>,
) -> Result<MendReport> {
    let (from, to) = (directories.log.clone(), directories.mended.clone());
    let copying = move || mend(&from, &to, &DbOptions::default(), &mut *missing);
    let copied = tokio::task::spawn_blocking(copying).await;
    let copied = copied.map_err(|error| SqlError::internal(error.to_string()))?;
    copied.map_err(|error| {
        let error = SqlError::from(error);
        let message = format!("the log cannot be mended: {}", error.message);
        SqlError::new(error.state, message).with_detail(
            "Remove the node from its cluster with `rotabase cluster remove`, empty its directory, and start it with \
             --join: it gets a copy of everything.",
        )
    })
}

/// The log, its copy, and where the damaged one is for a moment.
struct Directories {
    data: PathBuf,
    log: PathBuf,
    mended: PathBuf,
    damaged: PathBuf,
}

impl Directories {
    fn of(data: &Path) -> Self {
        let at = |name: &str| data.join(name);
        let (mended, damaged) = (at("log.mended"), at("log.damaged"));
        Self { data: data.to_owned(), log: at(LOG_DIRECTORY), mended, damaged }
    }

    /// Ends an exchange that a crash has cut short, and removes what else is left; whether the log is mended.
    fn finish_exchange(&self) -> Result<bool> {
        let is_cut_short = !Db::exists(&self.log) && self.damaged.exists();
        if is_cut_short {
            self.rename(&self.mended, &self.log)?;
        }
        let is_mended = self.damaged.exists();
        remove(&self.damaged)?;
        remove(&self.mended)?;
        Ok(is_mended)
    }

    /// Puts the copy in the place of the log.
    fn exchange(&self) -> Result<()> {
        self.rename(&self.log, &self.damaged)?;
        self.rename(&self.mended, &self.log)?;
        remove(&self.damaged)
    }

    fn rename(&self, from: &Path, to: &Path) -> Result<()> {
        let renamed = fs::rename(from, to).and_then(|()| sync(&self.data));
        renamed.map_err(|error| failed(&format!("rename \"{}\"", from.display()), &error))
    }
}

fn sync(directory: &Path) -> io::Result<()> {
    fs::File::open(directory)?.sync_all()
}

fn remove(directory: &Path) -> Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(failed(&format!("remove \"{}\"", directory.display()), &error))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

fn failed(what: &str, error: &io::Error) -> SqlError {
    SqlError::new(SqlState::IO_ERROR, format!("could not {what}: {error}"))
}
