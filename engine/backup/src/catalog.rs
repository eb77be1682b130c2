//! The versions of the roles and views in a backup, and the choice of one for a restore.
//!
//! A file stores its newest version whole, and each earlier one as the difference from its successor. No version
//! depends on another file.
//!
//! One lost file therefore cannot make later roles unreadable.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::error::BackupError;
use crate::restore::RestoreTarget;
use crate::selection::RecoveryTarget;

/// One version of the roles and views, with the versions that are stored as differences from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Catalog {
    /// The time at which it is first known to be valid, in microseconds since 2000-01-01 UTC.
    pub(crate) at: i64,
    /// The time up to which its predecessor is known to be valid. Earlier releases omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    after: Option<i64>,
    /// The roles and views in their stored format.
    pub(crate) text: String,
    /// The preceding versions, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier: Vec<EarlierVersion>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct EarlierVersion {
    at: i64,
    after: i64,
    /// The changes that turn the next version into this one.
    changes: Vec<Change>,
}

/// A change to the member of nested JSON objects that a list of keys denotes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Change {
    Set(Vec<String>, Value),
    Remove(Vec<String>),
}

impl Catalog {
    pub(crate) fn new(after: i64, at: i64, text: &str) -> Self {
        Self { at, after: Some(after), text: text.to_owned(), earlier: Vec::new() }
    }

    /// Appends this version to the versions of a file. One without `after` stays whole, because a difference needs that
    /// time.
    pub(crate) fn append_to(mut self, catalogs: &mut Vec<Self>) {
        if let Some(previous) = catalogs.last_mut()
            && let (Some(after), Ok(wanted)) = (previous.after, previous.parse())
            && let Ok(mut oldest) = self.parse()
        {
            self.earlier.iter().rev().for_each(|version| version.revert(&mut oldest));
            let mut changes = Vec::new();
            compare(Some(&oldest), &wanted, &[], &mut changes);

            previous.earlier.push(EarlierVersion { at: previous.at, after, changes });
            self.earlier.splice(..0, std::mem::take(&mut previous.earlier));
            catalogs.pop();
        }
        catalogs.push(self);
    }

    /// Records that versions before the oldest one may be lost, so that its predecessor is only known up to `until`.
    pub(crate) fn follow_gap(&mut self, until: i64) {
        let oldest = self.earlier.first_mut().map(|it| &mut it.after).or(self.after.as_mut());
        if let Some(after) = oldest {
            *after = until.min(*after);
        }
    }

    fn parse(&self) -> Result<Value, BackupError> {
        serde_json::from_str(&self.text).map_err(|error| {
            BackupError::Corrupt(format!("could not read roles and views: {error}"))
        })
    }
}

/// Collects the changes that turn `from` into `to`. Both are at `path`.
fn compare(from: Option<&Value>, to: &Value, path: &[String], changes: &mut Vec<Change>) {
    let (Some(Value::Object(from)), Value::Object(to)) = (from, to) else {
        changes.push(Change::Set(path.to_vec(), to.clone()));
        return;
    };

    let below = |key: &String| [path, std::slice::from_ref(key)].concat();
    let removed = from.keys().filter(|key| !to.contains_key(*key));
    changes.extend(removed.map(|key| Change::Remove(below(key))));
    for (key, value) in to.iter().filter(|(key, value)| from.get(*key) != Some(value)) {
        compare(from.get(key), value, &below(key), changes);
    }
}

impl EarlierVersion {
    /// Turns the next version into this one.
    fn revert(&self, catalog: &mut Value) {
        fn member<'v>(root: &'v mut Value, path: &[String]) -> &'v mut Value {
            path.iter().fold(root, |object, key| &mut object[key])
        }

        for change in &self.changes {
            match change {
                Change::Set(path, value) => member(catalog, path).clone_from(value),
                Change::Remove(path) => {
                    if let Some((key, parent)) = path.split_last()
                        && let Some(object) = member(catalog, parent).as_object_mut()
                    {
                        object.remove(key);
                    }
                }
            }
        }
    }
}

/// The roles and views that a restore uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelectedCatalog {
    /// The roles and views in their stored format.
    pub text: String,
    /// A time at which they were valid, in microseconds since 2000-01-01 UTC.
    pub at: i64,
    /// Whether they are known to be those of the recovery target.
    pub is_exact: bool,
    /// The next stored version, if any of its changes may precede the recovery target.
    pub successor: Option<String>,
}

/// A stored version, which results from `catalog` and its earlier versions from `depth` on.
struct Version<'c> {
    catalog: &'c Catalog,
    depth: usize,
    at: i64,
    after: Option<i64>,
    revision: u64,
}

impl Version<'_> {
    fn text(&self) -> Result<String, BackupError> {
        let mut value = self.catalog.parse()?;
        self.catalog.earlier[self.depth..].iter().rev().for_each(|it| it.revert(&mut value));
        Ok(value.to_string())
    }
}

/// Lists all versions, oldest first.
fn versions<'c>(catalogs: &[&'c Catalog]) -> Result<Vec<Version<'c>>, BackupError> {
    let mut versions = Vec::new();
    for &catalog in catalogs.iter().rev() {
        let mut add = |value: &Value, depth, at, after| {
            let revision = value["revision"].as_u64().unwrap_or(0);
            versions.push(Version { catalog, depth, at, after, revision });
        };

        let mut value = catalog.parse()?;
        add(&value, catalog.earlier.len(), catalog.at, catalog.after);
        for (depth, earlier) in catalog.earlier.iter().enumerate().rev() {
            earlier.revert(&mut value);
            add(&value, depth, earlier.at, Some(earlier.after));
        }
    }

    versions.reverse();
    Ok(versions)
}

/// Selects the last version that is known to precede a recovery target, or else the first one. `last` is the time of the
/// last restored event.
pub(crate) fn select(
    catalogs: &[&Catalog],
    wanted: &RestoreTarget,
    last: Option<i64>,
) -> Result<Option<SelectedCatalog>, BackupError> {
    let versions = versions(catalogs)?;
    if versions.is_empty() {
        return Ok(None);
    }

    let time = match &wanted.until {
        RecoveryTarget::End => i64::MAX,
        RecoveryTarget::Instant(at) => *at,
        RecoveryTarget::Position(_) => last.unwrap_or(i64::MIN),
    };
    let mut index = versions.iter().rposition(|it| it.at <= time).unwrap_or(0);
    if let Some(revision) = wanted.revision {
        if versions[index..].iter().all(|it| it.revision < revision) {
            let reason = "the backup ends before the roles and views of the requested position: run `rotabase backup` again first";
            return Err(BackupError::OutOfReach(reason.to_owned()));
        }
        index += versions[index + 1..].iter().take_while(|it| it.revision <= revision).count();
    }

    let version = &versions[index];
    let is_named = wanted.revision == Some(version.revision);
    let successor = versions.get(index + 1).filter(|next| {
        // The revision in a session's token omits the later changes of other sessions.
        let may_have_ended = version.at < time && next.after < Some(time);
        wanted.revision > Some(version.revision)
            || (may_have_ended && !(is_named && wanted.is_barrier))
    });
    let has_begun = is_named || version.at <= time || version.revision == 1;
    Ok(Some(SelectedCatalog {
        text: version.text()?,
        at: version.at,
        is_exact: has_begun && successor.is_none(),
        successor: successor.map(Version::text).transpose()?,
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_version_survives_a_merge_of_two_files() {
        let values = [
            json!({"roles": {"a": {"verifier": null}}}),
            json!({"roles": {"a": {"verifier": "x"}, "b": {}}, "pending": [1]}),
            json!({"roles": {"b": {"grants": {"legs": ["select"]}}}}),
            json!({"roles": {}}),
        ];
        let (mut older, mut newer) = (Vec::new(), Vec::new());
        for (at, value) in (0..).zip(&values) {
            let file = if at < 2 { &mut older } else { &mut newer };
            Catalog::new(at, at, &value.to_string()).append_to(file);
        }
        newer.remove(0).append_to(&mut older);

        let [stored]: [Catalog; 1] = serde_json::from_value(json!(older)).unwrap();
        for (at, value) in (0..).zip(&values) {
            let until = RecoveryTarget::Instant(at);
            let wanted = RestoreTarget { until, ..RestoreTarget::default() };
            let selected = select(&[&stored], &wanted, None);
            let selected = selected.unwrap().unwrap();
            assert_eq!(serde_json::from_str::<Value>(&selected.text).unwrap(), *value);
            assert!(selected.is_exact);
        }
    }
}
