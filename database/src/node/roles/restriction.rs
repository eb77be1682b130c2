//! Restricts the roles of a restore whose target lies between two stored catalogs.
//!
//! The backup does not record whether a change between them precedes the target. The earlier roles could revive a revoked
//! grant, and the later ones could keep a mistaken grant. A role therefore gets only the privileges that it has in both.

use std::collections::BTreeSet;

use super::{Attribute, BOOTSTRAP_ROLE, Objects, PUBLIC_ROLE, Privilege, Role, StoredView};

impl Objects {
    /// Removes the roles and privileges that `later` lacks, and takes its passwords. Returns the changed roles' names.
    pub(crate) fn restrict_to(&mut self, later: &Self) -> Vec<String> {
        self.roles.entry(PUBLIC_ROLE.to_owned()).or_default();
        let (before, kept) = (self.clone(), later.aligned_with(self));

        let pending = self.pending.iter_mut().flat_map(|it| &mut it.roles);
        let pending = pending.filter_map(|(name, role)| Some((name, role.as_mut()?)));
        for (name, role) in self.roles.iter_mut().chain(pending) {
            role.restrict_to(name, kept.roles.get(name).unwrap_or(&Role::default()));
        }
        // A dropped role remains if a view needs it as its owner. It keeps only SELECT, and has no login or members.
        for name in before.roles.keys().filter(|name| !kept.roles.contains_key(*name)) {
            if self.views.values().all(|view| view.owner != *name) {
                self.remove_role(name);
            } else if let Some(owner) = self.roles.get_mut(name) {
                let relations = before.roles.values().flat_map(|it| it.grants.keys());
                let read = relations.filter(|it| before.allows(name, Privilege::Select, it));
                owner.grants = read.map(|it| (it.clone(), [Privilege::Select].into())).collect();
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
        let changed =
            before.roles.into_iter().filter(|(name, role)| self.roles.get(name) != Some(role));
        changed.map(|(name, _)| name).collect()
    }

    /// Returns a copy whose roles and grants use the names of `earlier`. Logs a warning for each view that loses its grants.
    fn aligned_with(&self, earlier: &Self) -> Self {
        let mut aligned = self.clone();
        aligned.roles.entry(PUBLIC_ROLE.to_owned()).or_default();
        for (name, role) in earlier.roles.iter().filter(|(_, it)| it.identity.is_some()) {
            let same = aligned.roles.iter().find(|(_, it)| it.identity == role.identity);
            if let Some(new) = same.map(|(new, _)| new.clone()).filter(|new| new != name) {
                // Another role may have taken the name. No real name contains NUL.
                let _ = aligned.rename_role(name, &format!("{name}\0"));
                let _ = aligned.rename_role(&new, name);
            }
        }
        // If another login has taken a role's name, the name may have belonged to either role at the target.
        for (name, role) in &mut aligned.roles {
            role.login &=
                self.roles.get(name).is_none_or(|it| !it.login || it.identity == role.identity);
        }

        // Grants are stored by name, which another view may have taken. They therefore move in two steps.
        let (redefined, mut displaced) = (aligned.redefined_views(earlier), Vec::new());
        for (name, view) in &earlier.views {
            match self.same_view(view).filter(|_| !redefined.contains(name)) {
                Some(same) if same.name == *name => continue,
                Some(renamed) => aligned.rename_grants(&renamed.name, &format!("{name}\0")),
                None => tracing::warn!(
                    "view \"{name}\" was dropped or changed between the backup runs around the recovery target, \
                     or may read a changed view, so the restore omits its grants; check it and grant them again"
                ),
            }
            displaced.push(name);
        }
        for name in displaced {
            aligned.rename_grants(&format!("{name}\0"), name);
        }
        aligned
    }

    fn same_view(&self, earlier: &StoredView) -> Option<&StoredView> {
        let mut same = self.views.values().filter(|it| it.identity == earlier.identity);
        same.find(|it| it.identity.is_some() || it.name == earlier.name)
    }

    /// Returns the views of `earlier` that have another definition or owner here, and those whose queries name them.
    fn redefined_views(&self, earlier: &Self) -> BTreeSet<String> {
        let is_redefined = |old: &&StoredView| {
            self.same_view(old).is_some_and(|new| {
                new.owner != old.owner || new.query != old.query || new.columns != old.columns
            })
        };
        let words = |text: &str| -> BTreeSet<String> {
            text.split(|it: char| !it.is_alphanumeric() && it != '_')
                .map(str::to_lowercase)
                .collect()
        };
        let mut pending: Vec<_> = earlier.views.values().filter(is_redefined).collect();
        let mut redefined = BTreeSet::new();
        while let Some(view) = pending.pop() {
            if redefined.insert(view.name.clone()) {
                let name = words(&view.name);
                pending
                    .extend(earlier.views.values().filter(|it| name.is_subset(&words(&it.query))));
            }
        }
        redefined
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
