//! Commits changes to roles, grants and views atomically with a transaction's schedule changes.
//!
//! The catalog and the events are stored separately, so COMMIT has three steps: record the catalog change as
//! [`Pending`], commit the events, and apply the change ([`Objects::conclude`]). The log determines the outcome.
//! After a crash between the steps, recovery searches the log for the transaction ([`crate::transaction::pending_catalog`]).

use std::collections::BTreeMap;

use rotabase_engine::position::Positions;
use rotabase_queries::catalog::Catalog;
use rotabase_queries::error::Result;
use rotabase_queries::sql;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::node::roles::{Objects, Role, StoredView};
use crate::node::sqlstate;

/// A prepared change to roles and views, which takes effect if its transaction commits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    pub(crate) transaction: String,
    /// The log positions after which the transaction's events appear, if it commits.
    pub(crate) after: String,
    /// The time at which the change was prepared, in microseconds since 2000-01-01 UTC.
    pub(crate) since: i64,
    /// The new definition of each changed role by name, or `None` if it is dropped.
    pub(super) roles: BTreeMap<String, Option<Role>>,
    /// The new definition of each changed view by name, or `None` if it is dropped.
    views: BTreeMap<String, Option<StoredView>>,
}

/// Identifies a committing transaction: its id, the log positions that precede its events, and the current time.
#[derive(Clone, Debug)]
pub(crate) struct CommitInfo {
    pub(crate) transaction: Uuid,
    pub(crate) after: Positions,
    pub(crate) now: i64,
}

impl Pending {
    /// Computes the change that turns the catalog `now` into `then`.
    fn between(storing: &CommitInfo, now: &Objects, then: &Objects) -> Self {
        Self {
            transaction: storing.transaction.to_string(),
            after: storing.after.to_string(),
            since: storing.now,
            roles: changed(&now.roles, &then.roles),
            views: changed(&now.views, &then.views),
        }
    }

    /// Returns the views that the change creates or alters.
    pub(crate) fn views(&self) -> impl Iterator<Item = &StoredView> {
        self.views.values().flatten()
    }

    fn apply(&self, objects: &mut Objects) {
        apply(&self.roles, &mut objects.roles);
        apply(&self.views, &mut objects.views);
    }

    /// Returns whether this change drops, renames or replaces an object that a definition in `other` may refer to, or
    /// changes one of its grantors.
    fn may_invalidate(&self, other: &Self) -> bool {
        let drops_role = |name: &String| self.roles.get(name).is_some_and(Option::is_none);
        let is_input_of = |view: &StoredView| {
            self.views().any(|it| sql::reads_view(&Catalog::default(), &view.query, &it.name))
        };
        let drops_view = self.views.values().any(Option::is_none);
        other.views().any(|view| drops_view || drops_role(&view.owner) || is_input_of(view))
            || other.roles.values().flatten().any(|role| {
                let mut grantors = role.acl.iter().filter_map(|it| it.grantor.as_ref());
                (drops_view && !(role.grants.is_empty() && role.acl.is_empty()))
                    || grantors.any(|it| self.roles.contains_key(it))
                    || role.member_of.keys().any(drops_role)
            })
    }

    /// Returns whether both changes affect the same role or view, or one removes an object that the other may refer to.
    fn conflicts_with(&self, other: &Self) -> bool {
        self.may_invalidate(other)
            || other.may_invalidate(self)
            || self.roles.keys().any(|name| other.roles.contains_key(name))
            || self.views.keys().any(|name| other.views.contains_key(name))
    }
}

/// Returns the entries that differ in `then`, with `None` for those that it lacks.
pub(super) fn changed<T: Clone + PartialEq>(
    now: &BTreeMap<String, T>,
    then: &BTreeMap<String, T>,
) -> BTreeMap<String, Option<T>> {
    let dropped = now.keys().filter(|name| !then.contains_key(*name));
    let dropped = dropped.map(|name| (name.clone(), None));
    let other = then.iter().filter(|(name, it)| now.get(*name) != Some(*it));
    dropped.chain(other.map(|(name, it)| (name.clone(), Some(it.clone())))).collect()
}

pub(super) fn apply<T: Clone>(
    changes: &BTreeMap<String, Option<T>>,
    all: &mut BTreeMap<String, T>,
) {
    for (name, change) in changes {
        match change {
            Some(it) => drop(all.insert(name.clone(), it.clone())),
            None => drop(all.remove(name)),
        }
    }
}

impl Objects {
    /// Applies `change`. Fails with 40001 if a pending change affects the same role or view.
    pub(crate) fn change(&mut self, change: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        if self.pending.is_empty() {
            return change(self);
        }
        let before = self.clone();
        change(self)?;
        let storing = CommitInfo { transaction: Uuid::nil(), after: Positions::default(), now: 0 };
        check_conflict(&Pending::between(&storing, &before, self), &before)
    }

    /// Records the effect of `change` as pending, without applying it.
    pub(crate) fn prepare(
        &mut self,
        storing: &CommitInfo,
        change: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<Pending> {
        let mut then = self.clone();
        change(&mut then)?;
        then.check_count()?;
        let pending = Pending::between(storing, self, &then);
        check_conflict(&pending, self)?;
        self.pending.push(pending.clone());
        Ok(pending)
    }

    /// Applies a pending change if its transaction committed (`is_stored`), and discards it otherwise. Does nothing if
    /// it is already resolved.
    pub(crate) fn conclude(&mut self, pending: &Pending, is_stored: bool) {
        let before = self.pending.len();
        self.pending.retain(|it| it.transaction != pending.transaction);
        if is_stored && self.pending.len() < before {
            pending.apply(self);
        }
    }
}

fn check_conflict(change: &Pending, objects: &Objects) -> Result<()> {
    if objects.pending.iter().any(|pending| pending.conflicts_with(change)) {
        let detail = "Another transaction is committing a change to a related role or view.";
        return Err(sqlstate::transaction_conflict(detail.to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::roles::{BOOTSTRAP_ROLE, ObjectStore};

    impl ObjectStore {
        /// Changes the catalog atomically and durably. Fails with 40001 if a committing transaction changes the same role
        /// or view.
        pub(crate) fn change(&self, change: impl FnOnce(&mut Objects) -> Result<()>) -> Result<()> {
            self.rewrite(|objects| objects.change(change))
        }
    }

    fn storing() -> CommitInfo {
        CommitInfo { transaction: Uuid::from_u128(7), after: Positions::default(), now: 5 }
    }

    fn create(name: &str) -> impl Fn(&mut Objects) -> Result<()> {
        move |objects| {
            objects.roles.insert(name.to_owned(), Role::default());
            Ok(())
        }
    }

    fn prepare(
        store: &ObjectStore,
        change: impl FnOnce(&mut Objects) -> Result<()>,
    ) -> Result<Pending> {
        store.rewrite(|objects| objects.prepare(&storing(), change))
    }

    fn conclude(store: &ObjectStore, pending: &Pending, is_stored: bool) -> Result<()> {
        store.rewrite(|objects| {
            objects.conclude(pending, is_stored);
            Ok(())
        })
    }

    fn has(store: &ObjectStore, name: &str) -> bool {
        store.current().roles.contains_key(name)
    }

    #[test]
    fn pending_change_follows_its_transaction_outcome_after_a_crash() {
        for is_stored in [true, false] {
            let directory = tempfile::tempdir().expect("a directory");
            let store = ObjectStore::open(directory.path()).expect("new");
            store.change(create("old")).expect("written");
            let prepared = prepare(&store, |objects| {
                objects.roles.remove("old");
                create("new")(objects)
            });
            prepared.expect("the change is prepared");
            store.change(create("beside")).expect("an unrelated change succeeds");
            assert!(has(&store, "old") && !has(&store, "new"));
            let store =
                ObjectStore::open(directory.path()).expect("the change was prepared earlier");
            let [pending] = &store.current().pending[..] else {
                panic!("one pending change remains")
            };
            conclude(&store, pending, is_stored).expect("written");
            let found = ["old", "new", "beside"].map(|name| has(&store, name));
            assert_eq!(found, [!is_stored, is_stored, true]);
            assert!(store.current().pending.is_empty());
            conclude(&store, pending, true).expect("concluding twice succeeds");
            assert_eq!(has(&store, "new"), is_stored);
        }
    }

    #[test]
    fn concurrent_commits_cannot_remove_the_last_superuser_password() {
        let remove_password = |name: &'static str| {
            move |objects: &mut Objects| {
                objects.keeping_a_superuser(|objects| {
                    let role = objects.role_mut(name)?;
                    (role.verifier, role.login) = (None, name != BOOTSTRAP_ROLE);
                    Ok(())
                })
            }
        };
        let verifier = Some("verifier".to_owned());
        let superuser = Role { login: true, superuser: true, verifier, ..Role::default() };

        for [first, second, last] in [
            [BOOTSTRAP_ROLE, "chief", "deputy"],
            ["chief", BOOTSTRAP_ROLE, "deputy"],
            ["chief", "deputy", BOOTSTRAP_ROLE],
        ] {
            let mut objects = Objects::default();
            objects.roles.extend([first, second, last].map(|it| (it.into(), superuser.clone())));
            objects.change(remove_password(first)).expect("two passwords remain");
            objects.prepare(&storing(), remove_password(second)).expect("one password remains");
            let error = objects.change(remove_password(last)).expect_err("no password remains");
            assert_eq!(error.state.0, "55000");
        }
    }

    #[test]
    fn changes_that_conflict_with_a_pending_change_are_rejected() {
        let directory = tempfile::tempdir().expect("a directory");
        let store = ObjectStore::open(directory.path()).expect("new");
        let pending = prepare(&store, create("new")).expect("the change is prepared");
        assert_eq!(store.change(create("new")).expect_err("the changes conflict").state.0, "40001");
        assert_eq!(
            prepare(&store, create("new")).expect_err("the changes conflict").state.0,
            "40001"
        );
        conclude(&store, &pending, false).expect("written");
        store.change(create("new")).expect("no pending change conflicts");
    }
}
