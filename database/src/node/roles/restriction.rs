//! Restricts the roles of a restore whose target lies between two stored catalogs.
//!
//! The backup does not record whether a change between them precedes the target. The earlier roles could revive a revoked
//! grant, and the later ones could keep a mistaken grant. A role therefore gets only the privileges that it has in both.

use super::{Attribute, BOOTSTRAP_ROLE, Objects, PUBLIC_ROLE, Role};

impl Objects {
    /// Removes the roles and privileges that `later` lacks, and takes its passwords. Returns the changed roles' names.
    pub(crate) fn restrict_to(&mut self, later: &Self) -> Vec<String> {
        self.roles.entry(PUBLIC_ROLE.to_owned()).or_default();
        let before = self.roles.clone();

        let pending = self.pending.iter_mut().flat_map(|it| &mut it.roles);
        let pending = pending.filter_map(|(name, role)| Some((name, role.as_mut()?)));
        for (name, role) in self.roles.iter_mut().chain(pending) {
            role.restrict_to(name, later.roles.get(name).unwrap_or(&Role::default()));
        }
        // A dropped role remains, without privileges, if a view needs it as its owner.
        for name in before.keys().filter(|name| !later.roles.contains_key(*name)) {
            if self.views.values().all(|view| view.owner != *name) {
                self.remove_role(name);
            }
        }

        // If the administrators were replaced, the database would be locked, or open to roles without a password.
        if !self.has_login_superuser() || (later.requires_passwords() && !self.requires_passwords())
        {
            for (name, later) in later.roles.iter().filter(|(_, it)| it.superuser && it.login) {
                let role = self.roles.entry(name.clone()).or_default();
                (role.superuser, role.login) = (true, true);
                role.verifier.clone_from(&later.verifier);
            }
        }
        let changed = before.into_iter().filter(|(name, role)| self.roles.get(name) != Some(role));
        changed.map(|(name, _)| name).collect()
    }
}

impl Role {
    fn restrict_to(&mut self, name: &str, later: &Self) {
        self.login &= later.login;
        self.superuser &= later.superuser;
        let is_noinherit = self.has(Attribute::NoInherit) || later.has(Attribute::NoInherit);
        self.attributes.retain(|it| later.has(*it));
        self.set(Attribute::NoInherit, is_noinherit);

        // Removing the bootstrap role's password would open the database to local clients.
        if later.verifier.is_some() || name != BOOTSTRAP_ROLE {
            self.verifier.clone_from(&later.verifier);
        }
        (self.valid_until, self.connection_limit) = (later.valid_until, later.connection_limit);

        self.grants.retain(|relation, held| {
            held.retain(|it| later.grants.get(relation).is_some_and(|kept| kept.contains(it)));
            !held.is_empty()
        });
        self.acl.retain(|it| later.acl.contains(it));
        self.revoked_defaults.extend(&later.revoked_defaults);
        self.member_of.retain(|of, membership| {
            membership.admin &= later.member_of.get(of).is_some_and(|it| it.admin);
            later.member_of.contains_key(of)
        });
    }
}
