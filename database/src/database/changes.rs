//! What opening a database will change for good in a directory that another version has written, or one without a
//! cluster: it is said before it is done, so that whoever is surprised still has the log of it.

use std::collections::BTreeSet;
use std::path::Path;

use rotabase_engine::db::Db;
use rotabase_queries::projection::PROJECTION_VERSION;

use super::config::DatabaseConfig;
use super::files::{LOG_DIRECTORY, PROJECTIONS_DIRECTORY};

/// Says it in the log.
pub(super) fn announce(config: &DatabaseConfig) {
    for change in changes(&config.path, config.peer.is_some()) {
        tracing::info!(directory = %config.path.display(), "{change}");
    }
}

fn changes(data: &Path, is_member: bool) -> Vec<String> {
    let mut changes = Vec::new();
    if !Db::exists(&data.join(LOG_DIRECTORY)) {
        return changes;
    }
    let versions = stored_versions(&data.join(PROJECTIONS_DIRECTORY));
    if !versions.contains(&PROJECTION_VERSION)
        && let Some(version) = versions.last()
    {
        changes.push(format!(
            "the projections are of version {version}: they are folded from the log as version {PROJECTION_VERSION}, \
             and removed then"
        ));
    }
    if is_member && !crate::cluster::is_member(data) {
        let change = "the database becomes the first node of a cluster, and is started with a peer address ever after";
        changes.push(change.to_owned());
    }
    changes
}

/// The versions of the projections in a directory, whose parts are called `<version>.<generation>`.
fn stored_versions(projections: &Path) -> BTreeSet<u32> {
    let Ok(entries) = std::fs::read_dir(projections) else { return BTreeSet::new() };
    let version = |name: &str| name.split_once('.')?.0.parse().ok();
    entries.flatten().filter_map(|entry| version(entry.file_name().to_str()?)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::Database;

    #[tokio::test]
    async fn what_will_change_for_good_is_said() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path();
        assert!(changes(data, true).is_empty(), "there is nothing yet");
        Database::open(data).await.unwrap().close().await;
        assert!(changes(data, false).is_empty());
        assert!(changes(data, true)[0].contains("first node of a cluster"));
        let projections = data.join(PROJECTIONS_DIRECTORY);
        for entry in std::fs::read_dir(&projections).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            if let Some((_, generation)) = name.split_once('.') {
                std::fs::rename(&path, projections.join(format!("3.{generation}"))).unwrap();
            }
        }
        let said = changes(data, false);
        assert!(said[0].contains("version 3") && said.len() == 1, "{said:?}");
    }
}
