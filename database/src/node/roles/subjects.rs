//! Detects that a name in a transaction's statement denotes another role or view at COMMIT.
//!
//! A change of the catalog takes no locks, and runs again at COMMIT by name. OIDs cannot identify its objects: a role's
//! OID derives from its name, and that of a dropped view is reused. Each object therefore has a random `identity`.

use rotabase_queries::error::{Result, SqlError};

use super::{Objects, PinnedRole, StoredView};
use crate::node::sqlstate;

/// The names of the roles and views that a statement changes or refers to.
pub(crate) struct Subjects {
    pub(crate) roles: Vec<String>,
    pub(crate) views: Vec<String>,
}

/// The name and the identity of each subject that existed when its statement ran. A view also has its OID.
pub(crate) struct ResolvedSubjects {
    roles: Vec<(String, Option<u64>)>,
    views: Vec<(String, Option<u64>, u32)>,
}

impl Subjects {
    pub(crate) fn of_roles(roles: Vec<String>) -> Self {
        Self { roles, views: Vec::new() }
    }

    pub(crate) fn of_views(views: Vec<String>) -> Self {
        Self { roles: Vec::new(), views }
    }

    /// Fails with 42501 if the role that ran a statement was dropped, and with 40001 if it was renamed.
    pub(crate) fn check_author(author: &PinnedRole, objects: &Objects) -> Result<()> {
        if author.require(objects)? == author.name() {
            return Ok(());
        }
        Err(conflict("role", author.name()))
    }

    pub(crate) fn resolve(self, objects: &Objects) -> ResolvedSubjects {
        let role = |name: String| objects.roles.get(&name).map(|it| (name, it.identity));
        let view = |name: String| objects.views.get(&name).map(|it| (name, it.identity, it.oid));
        ResolvedSubjects {
            roles: self.roles.into_iter().filter_map(role).collect(),
            views: self.views.into_iter().filter_map(view).collect(),
        }
    }
}

impl ResolvedSubjects {
    /// Fails with 40001 if a name denotes another object, or if a view has another name. The change itself handles a
    /// missing role and a dropped view.
    pub(crate) fn check(&self, objects: &Objects) -> Result<()> {
        for (name, identity) in &self.roles {
            if objects.roles.get(name).is_some_and(|it| it.identity != *identity) {
                return Err(conflict("role", name));
            }
        }
        for (name, identity, oid) in &self.views {
            let is_same = |view: &StoredView| {
                if identity.is_some() { view.identity == *identity } else { view.oid == *oid }
            };
            let is_changed = match objects.views.get(name) {
                Some(view) => view.identity != *identity,
                None => objects.views.values().any(is_same),
            };
            if is_changed {
                return Err(conflict("view", name));
            }
        }
        Ok(())
    }
}

fn conflict(kind: &str, name: &str) -> SqlError {
    sqlstate::transaction_conflict(format!(
        "Another transaction has renamed or recreated {kind} \"{name}\"."
    ))
}
