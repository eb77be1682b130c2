//! Role membership, which determines the privileges that a role inherits and the roles that it may `SET ROLE` to.

use std::collections::BTreeSet;

use rotabase_queries::error::{Result, bail, error};

use super::role::{Attribute, Membership, Role};
use super::{BOOTSTRAP_ROLE, Objects, no_role};

/// The name of the pseudo-role whose grants and settings apply to all roles.
pub const PUBLIC_ROLE: &str = "public";

impl Objects {
    /// Fails with 42704 unless `name` is a role. PUBLIC is stored like one, but cannot be altered or have members.
    pub(crate) fn check_role(&self, name: &str) -> Result<()> {
        if name != PUBLIC_ROLE && self.roles.contains_key(name) {
            Ok(())
        } else {
            Err(no_role(name))
        }
    }

    /// Returns whether `password-if-set` requires a password of every role.
    ///
    /// The bootstrap role's password decides. If that role has neither a password nor LOGIN, any other superuser's does.
    pub(crate) fn requires_passwords(&self) -> bool {
        match self.roles.get(BOOTSTRAP_ROLE) {
            Some(role) if role.login || role.verifier.is_some() => role.verifier.is_some(),
            _ => self.roles.values().any(|it| it.superuser && it.login && it.verifier.is_some()),
        }
    }

    /// Applies `change`, and fails with 55000 if it removes the last superuser that can log in, or the last password
    /// that protects a database with a locked bootstrap role.
    pub(crate) fn keeping_a_superuser(
        &mut self,
        change: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<()> {
        let had_superuser = self.has_login_superuser();
        let was_protected = self.requires_passwords() && !self.is_locked_without_password();
        change(self)?;
        if had_superuser && !self.has_login_superuser() {
            return Err(error!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cannot remove the last superuser that can log in"
            )
            .with_detail("No client could administer the database afterwards.")
            .with_hint("Create another role with SUPERUSER and LOGIN first."));
        }

        if was_protected && self.is_locked_without_password() {
            return Err(error!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "cannot remove the last superuser password while role \"{BOOTSTRAP_ROLE}\" \
                 cannot log in"
            )
            .with_detail("Local clients could log in as any role that has no password.")
            .with_hint("Give a password to another role with SUPERUSER and LOGIN first."));
        }
        Ok(())
    }

    /// Returns whether a superuser can log in, for every outcome of the committing transactions.
    pub(super) fn has_login_superuser(&self) -> bool {
        self.always_has_role(|role| role.superuser && role.login)
    }

    /// Returns whether the committing transactions can leave the bootstrap role locked, and no superuser password.
    fn is_locked_without_password(&self) -> bool {
        self.outcomes(BOOTSTRAP_ROLE).flatten().any(|it| !it.login && it.verifier.is_none())
            && !self.always_has_role(|it| it.superuser && it.login && it.verifier.is_some())
    }

    /// Returns whether one role qualifies for every outcome of the committing transactions.
    fn always_has_role(&self, qualifies: impl Fn(&Role) -> bool) -> bool {
        let mut names = self.roles.keys().filter(|name| *name != PUBLIC_ROLE);
        names.any(|name| self.outcomes(name).all(|it| it.is_some_and(&qualifies)))
    }

    /// Returns a role's current definition, and those of the committing transactions. `None` is a dropped role.
    fn outcomes(&self, name: &str) -> impl Iterator<Item = Option<&Role>> {
        let changes = self.pending.iter().filter_map(move |it| it.roles.get(name));
        changes.map(Option::as_ref).chain([self.roles.get(name)])
    }

    /// Returns the role and all roles of which it is a direct or indirect member. With `inherited`, the memberships of
    /// NOINHERIT roles are not followed.
    pub(crate) fn with_memberships(&self, name: &str, inherited: bool) -> BTreeSet<&str> {
        let mut found = BTreeSet::new();
        let mut waiting: Vec<&str> =
            self.roles.get_key_value(name).map(|it| it.0.as_str()).into_iter().collect();
        while let Some(next) = waiting.pop() {
            let Some(role) = self.roles.get(next) else { continue };
            if found.insert(next) && !(inherited && role.has(Attribute::NoInherit)) {
                waiting.extend(role.member_of.keys().map(String::as_str));
            }
        }
        found
    }

    /// Returns whether `name` is the role `of`, or a direct or indirect member of it.
    pub fn is_member(&self, name: &str, of: &str) -> bool {
        self.with_memberships(name, false).contains(of)
    }

    /// Whether a role has the privileges of another role without SET ROLE, or is that role.
    pub(crate) fn has_privileges_of(&self, name: &str, of: &str) -> bool {
        self.with_memberships(name, true).contains(of)
    }

    /// Returns the roles whose privileges `name` has without SET ROLE, including itself and `public`.
    pub(super) fn privileged_as(&self, name: &str) -> impl Iterator<Item = &Role> {
        let names = self.with_memberships(name, true);
        let everybody = self.roles.get(PUBLIC_ROLE);
        names.into_iter().filter_map(|name| self.roles.get(name)).chain(everybody)
    }

    /// Returns whether `name` has the admin option on the role `of`, and so may grant membership in it.
    pub(crate) fn may_grant(&self, name: &str, of: &str) -> bool {
        let is_admin = |name: &&str| {
            let role = self.roles.get(*name);
            role.and_then(|role| role.member_of.get(of)).is_some_and(|it| it.admin)
        };
        self.with_memberships(name, false).iter().any(is_admin)
    }

    /// Makes `member` a member of the role `of`. Returns whether anything changed. Fails if the membership would form a
    /// cycle.
    pub(crate) fn add_member(&mut self, of: &str, member: &str, admin: bool) -> Result<bool> {
        self.check_role(of)?;
        self.check_role(member)?;
        if self.is_member(of, member) {
            bail!(INVALID_GRANT_OPERATION, "role \"{of}\" is a member of role \"{member}\"");
        }
        let role = self.role_mut(member)?;
        let before = role.member_of.get(of).copied();
        let admin = admin || before.is_some_and(|it| it.admin);
        role.member_of.insert(of.to_owned(), Membership { admin });
        Ok(before != Some(Membership { admin }))
    }

    /// Revokes a membership, or with `only_admin` just its admin option. Returns whether the membership existed.
    pub(crate) fn remove_member(
        &mut self,
        of: &str,
        member: &str,
        only_admin: bool,
    ) -> Result<bool> {
        self.check_role(of)?;
        self.check_role(member)?;
        let role = self.role_mut(member)?;
        if only_admin {
            return Ok(role.member_of.get_mut(of).map(|it| it.admin = false).is_some());
        }
        Ok(role.member_of.remove(of).is_some())
    }

    /// Drops a role and all memberships in it. Returns whether it existed.
    pub(crate) fn remove_role(&mut self, name: &str) -> bool {
        for role in self.roles.values_mut().filter(|role| role.member_of.contains_key(name)) {
            role.member_of.remove(name);
        }
        name != PUBLIC_ROLE && self.roles.remove(name).is_some()
    }

    /// Renames a role, and updates the memberships, grantors and view owners that refer to it.
    pub(crate) fn rename_role(&mut self, name: &str, new: &str) -> Result<()> {
        self.check_role(name)?;
        if self.roles.contains_key(new) {
            bail!(DUPLICATE_OBJECT, "role \"{new}\" already exists");
        }
        let role = self.roles.remove(name).ok_or_else(|| no_role(name))?;
        self.roles.insert(new.to_owned(), role);
        for role in self.roles.values_mut() {
            if let Some(membership) = role.member_of.remove(name) {
                role.member_of.insert(new.to_owned(), membership);
            }
            role.edit_acl(|entry| {
                if entry.grantor.as_deref() == Some(name) {
                    entry.grantor = Some(new.to_owned());
                }
            });
        }
        for view in self.views.values_mut().filter(|view| view.owner == name) {
            new.clone_into(&mut view.owner);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::roles::Privilege;

    fn objects(roles: &[&str]) -> Objects {
        let mut objects = Objects::default();
        objects.roles.extend(roles.iter().map(|name| ((*name).to_owned(), Role::default())));
        objects
    }

    #[test]
    fn privileges_are_inherited_unless_noinherit() {
        let mut objects = objects(&["anna", "planners", "readers"]);
        objects.add_member("readers", "planners", false).unwrap();
        objects.add_member("planners", "anna", false).unwrap();
        let readers = objects.role_mut("readers").unwrap();
        readers.grants.insert("legs".to_owned(), [Privilege::Select].into());
        assert!(objects.allows("anna", Privilege::Select, "legs"));
        objects.role_mut("planners").unwrap().set(Attribute::NoInherit, true);
        assert!(!objects.allows("anna", Privilege::Select, "legs"));
        assert!(objects.is_member("anna", "readers"));
        assert!(!objects.is_member("readers", "anna"));
    }

    #[test]
    fn membership_cycles_are_rejected() {
        let mut objects = objects(&["a", "b", "c"]);
        assert_eq!(objects.add_member("a", "b", false), Ok(true));
        assert_eq!(objects.add_member("a", "b", false), Ok(false));
        assert_eq!(objects.add_member("b", "c", true), Ok(true));
        for (of, member) in [("c", "a"), ("a", "a")] {
            let error = objects.add_member(of, member, false).unwrap_err();
            assert_eq!(error.state.0, "0LP01");
        }
        assert!(objects.may_grant("c", "b") && !objects.may_grant("b", "a"));
        assert_eq!(objects.remove_member("b", "c", true), Ok(true));
        assert!(!objects.may_grant("c", "b") && objects.is_member("c", "b"));
    }

    #[test]
    fn dropping_or_renaming_a_role_updates_memberships() {
        let mut objects = objects(&["a", "b"]);
        objects.add_member("a", "b", false).unwrap();
        objects.rename_role("a", "c").unwrap();
        assert!(objects.is_member("b", "c"));
        assert!(objects.rename_role("b", "c").is_err());
        assert!(objects.remove_role("c") && objects.roles["b"].member_of.is_empty());
    }
}
