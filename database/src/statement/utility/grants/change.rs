//! Applies a resolved GRANT or REVOKE to the catalog: chooses the grantor, and follows dependent grants.
//!
//! After a REVOKE, each entry needs a chain of grant options from the owner. Unlike in PostgreSQL, an inherited option
//! does not continue the chain, so a change of membership never leaves a grant without a source.

use std::collections::BTreeSet;

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlError, bail, error};

use crate::node::roles::{AclEntry, AclObject, Objects, PUBLIC_ROLE, Privilege, no_role};
use crate::node::{DATABASE_NAME, sqlstate};

/// The verb of a statement, with its clauses.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Grant { with_option: bool },
    Revoke { only_option: bool, cascade: bool },
}

/// A GRANT or REVOKE without the parts that cannot take effect.
#[derive(Clone, Debug)]
pub(super) struct GrantChange {
    pub(super) action: Action,
    /// The role that runs the statement.
    pub(super) user: String,
    pub(super) targets: BTreeSet<AclObject>,
    /// The targets that have the name of a built-in relation. A view that hides one shares its grants, so owning that
    /// view must not allow granting.
    pub(super) built_in: BTreeSet<AclObject>,
    pub(super) privileges: BTreeSet<Privilege>,
    pub(super) grantees: Vec<String>,
}

/// The role in whose name a statement acts on one object.
pub(super) struct Grantor {
    /// `None` for the object's owner.
    name: Option<String>,
    /// The statement's privileges for which the role has the grant option.
    pub(super) privileges: BTreeSet<Privilege>,
}

impl Grantor {
    fn entry(&self, target: &AclObject, privilege: Privilege) -> AclEntry {
        AclEntry { object: target.clone(), privilege, grantor: self.name.clone(), is_option: false }
    }
}

/// The grants of one object that a statement adds or removes.
pub(super) struct ChangedGrants {
    target: AclObject,
    /// `None` for the object's owner.
    grantor: Option<String>,
    /// The grantee and the privilege of each.
    grants: Vec<(String, Privilege)>,
}

impl GrantChange {
    /// Returns the grants that the statement changes in the catalog that it sees.
    pub(super) fn effects(&self, seen: &Objects) -> Vec<ChangedGrants> {
        let mut effects = Vec::with_capacity(self.targets.len());
        for target in &self.targets {
            let grantor = self.grantor(seen, target);
            let mut grants = Vec::new();
            for &privilege in &grantor.privileges {
                let entry = grantor.entry(target, privilege);
                let grantees = self.grantees.iter().filter(|it| self.changes(seen, it, &entry));
                grants.extend(grantees.map(|grantee| (grantee.clone(), privilege)));
            }
            effects.push(ChangedGrants { target: target.clone(), grantor: grantor.name, grants });
        }
        effects
    }

    fn changes(&self, seen: &Objects, grantee: &str, entry: &AclEntry) -> bool {
        match self.action {
            Action::Grant { with_option } => {
                !seen.has_grant(grantee, &AclEntry { is_option: with_option, ..entry.clone() })
            }
            Action::Revoke { only_option, .. } => revoked_entries(seen, entry, only_option)
                .iter()
                .any(|it| seen.has_grant(grantee, it)),
        }
    }

    /// Applies the statement's [effects](Self::effects). Fails with 42501 if the user lacks a grant option for one.
    pub(super) fn apply(&self, effects: &[ChangedGrants], objects: &mut Objects) -> Result<()> {
        let grantors: Vec<Grantor> =
            effects.iter().map(|it| self.grantor(objects, &it.target)).collect();
        if grantors.iter().all(|it| it.privileges.is_empty()) && !objects.is_superuser(&self.user) {
            return Err(self.no_grant_option());
        }

        let is_missing =
            |name: &&String| *name != PUBLIC_ROLE && !objects.roles.contains_key(*name);
        if let Some(name) = self.grantees.iter().find(is_missing) {
            return Err(no_role(name));
        }

        for (ChangedGrants { target, grantor: seen, grants }, grantor) in
            effects.iter().zip(grantors)
        {
            for (grantee, privilege) in grants {
                if !grantor.privileges.contains(privilege) {
                    return Err(self.no_grant_option());
                }
                if grantor.name != *seen {
                    return Err(changed_grantor(&self.user, target));
                }

                let entry = grantor.entry(target, *privilege);
                match self.action {
                    Action::Grant { with_option } => add(objects, grantee, &entry, with_option)?,
                    Action::Revoke { only_option, .. } => {
                        for revoked in revoked_entries(objects, &entry, only_option) {
                            objects.set_grant(grantee, revoked, false)?;
                        }
                    }
                }
            }

            if let Action::Revoke { cascade, .. } = self.action {
                remove_dependents(objects, target, cascade)?;
            }
        }

        Ok(())
    }

    pub(super) fn no_grant_option(&self) -> SqlError {
        let user = &self.user;
        error!(INSUFFICIENT_PRIVILEGE, "permission denied to grant privileges")
            .with_detail(format!("Role \"{user}\" has no grant option for these privileges."))
            .with_hint("A superuser can grant them WITH GRANT OPTION.")
    }

    /// Chooses the grantor as PostgreSQL does: the owner if possible, and otherwise the role with the most grant options
    /// among those whose privileges the user has.
    pub(super) fn grantor(&self, objects: &Objects, target: &AclObject) -> Grantor {
        let roles = objects.with_memberships(&self.user, true);
        let owner = objects.view_owner(target).filter(|_| !self.built_in.contains(target));
        if objects.is_superuser(&self.user) || owner.is_some_and(|it| roles.contains(it)) {
            return Grantor { name: None, privileges: self.privileges.clone() };
        }
        let as_grantor = |name: &str| {
            let has_option = |privilege: &Privilege| {
                let mut entries = objects.roles.get(name).into_iter().flat_map(|role| &role.acl);
                entries.any(|it| it.is_option_for(target, *privilege))
            };
            let privileges = self.privileges.iter().copied().filter(has_option).collect();
            Grantor { name: Some(name.to_owned()), privileges }
        };
        roles.into_iter().map(as_grantor).fold(as_grantor(&self.user), |best, other| {
            if other.privileges.len() > best.privileges.len() { other } else { best }
        })
    }
}

fn add(objects: &mut Objects, grantee: &str, entry: &AclEntry, with_option: bool) -> Result<()> {
    if with_option {
        if let Some(grantor) = entry.grantor.as_deref()
            && !objects
                .option_holders(&entry.object, entry.privilege, Some(grantee))
                .contains(grantor)
        {
            bail!(
                INVALID_GRANT_OPERATION,
                "grant options cannot be granted back to your own grantor"
            );
        }
        objects.set_grant(grantee, AclEntry { is_option: true, ..entry.clone() }, true)?;
    }
    objects.set_grant(grantee, entry.clone(), true)
}

/// Returns the entries that a grantee loses when `entry`, or only its grant option, is revoked.
fn revoked_entries(objects: &Objects, entry: &AclEntry, only_option: bool) -> Vec<AclEntry> {
    // An owner also revokes the grants that it made before it owned the view.
    let by_name = entry.grantor.as_deref().or_else(|| objects.view_owner(&entry.object));
    let mut revoked = Vec::new();
    for grantor in BTreeSet::from([entry.grantor.clone(), by_name.map(str::to_owned)]) {
        let entry = AclEntry { grantor, ..entry.clone() };
        revoked.push(AclEntry { is_option: true, ..entry.clone() });
        if !only_option {
            revoked.push(entry);
        }
    }
    revoked
}

/// Removes the grants on `target` whose grantors have lost the grant option, or fails with 2BP01 without `cascade`.
fn remove_dependents(objects: &mut Objects, target: &AclObject, cascade: bool) -> Result<()> {
    let entries: Vec<_> = objects.acl_entries().filter(|(_, it)| it.object == *target).collect();
    let privileges: BTreeSet<Privilege> = entries.iter().map(|(_, it)| it.privilege).collect();
    let mut dependents = Vec::new();
    for privilege in privileges {
        let holders = objects.option_holders(target, privilege, None);
        for &(grantee, entry) in entries.iter().filter(|(_, it)| it.privilege == privilege) {
            if let Some(grantor) = entry.grantor.as_deref().filter(|it| !holders.contains(it)) {
                if !cascade {
                    return Err(dependent_grant(grantor, entry, grantee));
                }
                dependents.push((grantee.to_owned(), entry.clone()));
            }
        }
    }
    dependents
        .into_iter()
        .try_for_each(|(grantee, entry)| objects.set_grant(&grantee, entry, false))
}

fn changed_grantor(user: &str, target: &AclObject) -> SqlError {
    let object = object_name(target);
    sqlstate::transaction_conflict(format!(
        "Another transaction has changed the grant options of role \"{user}\" on \"{object}\"."
    ))
}

fn dependent_grant(grantor: &str, entry: &AclEntry, grantee: &str) -> SqlError {
    let (privilege, object) = (entry.privilege.keyword(), object_name(&entry.object));
    error!(DEPENDENT_OBJECTS_STILL_EXIST, "dependent privileges exist")
        .with_detail(format!(
            "Role \"{grantor}\" has granted {privilege} on \"{object}\" to \"{grantee}\"."
        ))
        .with_hint("Use CASCADE to revoke them too.")
}

pub(super) fn object_name(object: &AclObject) -> &str {
    match object {
        AclObject::Database => DATABASE_NAME,
        AclObject::Schema => PUBLIC,
        AclObject::Relation(name) => name,
    }
}
