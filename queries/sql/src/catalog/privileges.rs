//! Computes privileges for catalog functions and views, including which sessions a role may see. The session enforces
//! relation privileges separately.

use rotabase_executor::tables::UNASSIGNED_LEGS;

use super::objects::{Class, Objects};
use super::state::{RoleRow, SessionRow, SystemState};
use super::{Entry, PUBLIC, is_house_rule_relation, is_read_with_legs};

/// The privileges that can be granted on a table.
pub(crate) const TABLE_PRIVILEGES: [&str; 5] = ["INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE"];

/// Looks up a role by name.
pub(crate) fn role(state: &dyn SystemState, name: &str) -> Option<RoleRow> {
    state.roles().into_iter().find(|role| role.name == name)
}

/// Whether a role is a superuser.
pub(crate) fn is_superuser(state: &dyn SystemState, name: &str) -> bool {
    role(state, name).is_some_and(|role| role.superuser)
}

/// The name of the bundled list of airports.
pub const KNOWN_AIRPORTS: &str = "known_airports";

/// Whether every role can read this built-in relation of schema `public`.
pub fn needs_no_grant(relation: &str) -> bool {
    relation == KNOWN_AIRPORTS || is_house_rule_relation(relation)
}

/// Whether only SELECT on `legs` allows reading this built-in relation, in any schema.
pub fn needs_grant_on_legs(relation: &str) -> bool {
    relation == UNASSIGNED_LEGS
}

/// Returns the role `name` and the roles whose privileges it inherits. With `all`, also includes the roles that it can
/// reach only through `SET ROLE`.
pub(crate) fn effective_roles(state: &dyn SystemState, name: &str, all: bool) -> Vec<String> {
    let roles = state.roles();
    let mut found = vec![name.to_owned()];
    let mut next = 0;
    while let Some(role) = found.get(next).and_then(|name| roles.iter().find(|it| it.name == *name))
    {
        next += 1;
        if !all && role.attributes.contains(&"NOINHERIT") {
            continue;
        }
        for (of, _) in &role.member_of {
            if !found.contains(of) {
                found.push(of.clone());
            }
        }
    }
    found
}

/// The text shown in place of a session's statement if the current role must not see that statement.
pub(crate) const INSUFFICIENT_PRIVILEGE: &str = "<insufficient privilege>";

/// The sessions whose activity a role can see. As in PostgreSQL, a role sees a session if it has the privileges of that
/// session's user.
pub(crate) struct VisibleSessions {
    /// The users whose sessions are visible, or `None` for a superuser, who sees all sessions.
    users: Option<Vec<String>>,
}

impl VisibleSessions {
    pub(crate) fn of(state: &dyn SystemState, role: &str) -> Self {
        Self { users: (!is_superuser(state, role)).then(|| effective_roles(state, role, false)) }
    }

    pub(crate) fn contains(&self, session: &SessionRow) -> bool {
        self.users.as_ref().is_none_or(|users| users.contains(&session.user))
    }
}

/// Whether `user` has `privilege` on a relation: as a superuser, or because `user` or a role that it inherits from owns
/// the relation or has a grant. SELECT on `legs` also covers some built-in relations, and DELETE covers TRUNCATE. Every role may select from
/// relations outside `public`, and from those that [need no grant](needs_no_grant).
pub(crate) fn allows(
    state: &dyn SystemState,
    objects: &Objects,
    user: &str,
    class: &Class,
    privilege: &str,
) -> bool {
    if is_superuser(state, user) || class.entry.is_temporary() {
        return true;
    }
    if needs_grant_on_legs(&class.name) && class.entry.is_built_in() {
        let may_read = |legs| allows(state, objects, user, legs, privilege);
        return privilege == "SELECT" && objects.public("legs").is_some_and(may_read);
    }
    if class.schema != PUBLIC || (needs_no_grant(&class.name) && class.entry.is_built_in()) {
        return privilege == "SELECT";
    }
    let follows_legs = match &class.entry {
        Entry::Relation(relation) if relation.schema().read_as == Some("legs") => true,
        entry => entry.is_built_in() && is_read_with_legs(&class.name),
    };
    let legs = objects.public("legs").filter(|_| privilege == "SELECT" && follows_legs);
    let has = |role: &String| {
        owns(role, class)
            || granted(objects, class, role, privilege)
            || (privilege == "TRUNCATE" && granted(objects, class, role, "DELETE"))
            || legs.is_some_and(|legs| granted(objects, legs, role, privilege))
    };
    effective_roles(state, user, false).iter().any(has)
}

/// Whether `role` owns a user-defined relation. The nominal ownership of a built-in one confers no privileges.
pub(crate) fn owns(role: &str, class: &Class) -> bool {
    !class.entry.is_built_in() && class.owner == super::role_oid(role)
}

/// Whether `privilege` on a relation was granted directly to `user` or to PUBLIC.
pub(crate) fn granted(objects: &Objects, class: &Class, user: &str, privilege: &str) -> bool {
    objects
        .grants_on(class)
        .any(|grant| (grant.role == user || grant.role == "public") && grant.privilege == privilege)
}
