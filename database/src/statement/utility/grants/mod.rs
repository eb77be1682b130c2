//! GRANT and REVOKE of privileges.
//!
//! A valid part of a statement that cannot take effect causes a warning, and the remainder is applied.

mod change;
mod resolve;

use change::{Action, GrantChange, object_name};
use rotabase_queries::catalog::is_read_with_legs;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::{Grant, GrantObjects};

use crate::context::api::Severity;
use crate::node::roles::{AclObject, Objects, PUBLIC_ROLE, Privilege, Subjects};
use crate::node::running;
use crate::transaction::StatementContext;

/// Executes GRANT or REVOKE.
pub(super) async fn grant(
    context: &mut StatementContext,
    grant: &Grant,
    statement: &running::StatementGuard,
) -> Result<()> {
    let (change, mut warnings) = resolve::resolve(context, grant)?;
    let before = context.names.objects();
    for target in &change.targets {
        warnings.extend(missing_options(&before, grant, &change, target)?);
    }

    // Outside a transaction, the statement applies to the latest catalog, so that concurrent ones are serial.
    let effects = context.settings.in_transaction().then(|| change.effects(&before));
    let stored = change.clone();
    let views = change.targets.iter().filter(|it| before.view_owner(it).is_some());
    let views = views.map(|it| object_name(it).to_owned()).collect();
    let subjects = Subjects { roles: change.grantees.clone(), views };
    context
        .define(statement, subjects, move |objects| match &effects {
            Some(effects) => stored.apply(effects, objects),
            None => stored.apply(&stored.effects(objects), objects),
        })
        .await?;

    if matches!(change.action, Action::Revoke { only_option: false, .. }) {
        warnings.extend(remaining_privileges(context, grant, &change));
    }
    for warning in warnings {
        context.notices.add(Severity::Warning, warning);
    }
    Ok(())
}

/// Returns PostgreSQL's warning for the privileges on `target` for which the user lacks the grant option. Fails with
/// 42501 if the user has no privilege on it at all.
fn missing_options(
    objects: &Objects,
    grant: &Grant,
    change: &GrantChange,
    target: &AclObject,
) -> Result<Option<SqlError>> {
    let allowed = change.grantor(objects, target).privileges;
    let holds = |it: &Privilege| objects.holds(&change.user, *it, target);
    if allowed.is_empty() && !resolve::privileges_on(&grant.objects).1.iter().any(holds) {
        return Err(change.no_grant_option());
    }
    if allowed == change.privileges || (grant.privileges.is_none() && !allowed.is_empty()) {
        return Ok(None);
    }
    let amount = if allowed.is_empty() { "no" } else { "not all" };
    let verb = if grant.grant { "were granted" } else { "could be revoked" };
    Ok(Some(error!(WARNING, "{amount} privileges {verb} for \"{}\"", object_name(target))))
}

/// Returns at most one warning per grantee of a REVOKE, about a privilege that the role unexpectedly keeps.
fn remaining_privileges(
    context: &StatementContext,
    grant: &Grant,
    change: &GrantChange,
) -> Vec<SqlError> {
    let objects = context.names.objects();
    let of_role = |role: &String| {
        change.targets.iter().find_map(|target| {
            change.privileges.iter().find_map(|&privilege| {
                let reason = reason_to_remain(context, grant, role, privilege, target)?;
                let (privilege, name) = (privilege.keyword(), object_name(target));
                let message = format!("{privilege} remains allowed, because {reason}");
                let detail = format!("Role \"{role}\" keeps {privilege} on \"{name}\".");
                Some(SqlError::new(SqlState::WARNING, message).with_detail(detail))
            })
        })
    };
    change.grantees.iter().filter(|it| !objects.is_superuser(it)).filter_map(of_role).collect()
}

fn reason_to_remain(
    context: &StatementContext,
    grant: &Grant,
    role: &str,
    privilege: Privilege,
    target: &AclObject,
) -> Option<String> {
    let objects = context.names.objects();
    let follows_legs = |name: &str| {
        let relation = context.database.shared().relation(name);
        is_read_with_legs(name) || relation.is_ok_and(|it| it.schema().read_as == Some("legs"))
    };

    let entries = objects.roles.get(role)?.acl.iter();
    let mut entries = entries.filter(|it| it.privilege == privilege && it.object == *target);
    if let Some(grantor) = entries.find_map(|it| it.grantor.as_ref()) {
        return Some(format!("role \"{grantor}\" has granted it"));
    }

    let is_named = grant.privileges.is_some();
    let reason = match (target, privilege) {
        (AclObject::Relation(_), Privilege::Select) if objects.view_owner(target) == Some(role) => {
            "the role owns the view"
        }
        (AclObject::Relation(name), Privilege::Select)
            if matches!(grant.objects, GrantObjects::Tables(_))
                && objects.view_owner(target).is_none()
                && follows_legs(name)
                && objects.allows(role, privilege, "legs") =>
        {
            "SELECT on legs includes it"
        }
        (_, Privilege::Truncate) if is_named && objects.holds(role, Privilege::Delete, target) => {
            "the DELETE privilege includes it"
        }
        (AclObject::Database | AclObject::Schema, _)
            if objects.holds(PUBLIC_ROLE, privilege, target) =>
        {
            "PUBLIC has it"
        }
        _ => return None,
    };
    Some(reason.to_owned())
}
