//! `GRANT role TO role` and `REVOKE`.

use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::{GrantRole, RoleName};

use super::roles::{is_role_admin, role_name};
use crate::state::roles::{Objects, Subjects, no_role};
use crate::state::session::api::Severity;
use crate::state::session::running;
use crate::transaction::StatementContext;

/// Grants or revokes role memberships.
pub(super) async fn grant_role(
    context: &mut StatementContext,
    grant: &GrantRole,
    statement: &running::StatementGuard,
) -> Result<()> {
    for of in &grant.granted {
        check_may_grant(context, of)?;
    }
    if grant.roles.contains(&RoleName::Public) {
        return Err(no_role("public"));
    }
    let members: Vec<String> = grant.roles.iter().map(|name| role_name(context, name)).collect();
    report_redundant_memberships(context, grant, &members);
    let GrantRole { grant: grants, granted, admin_option, .. } = grant.clone();
    let subjects = Subjects::of_roles([&granted[..], &members[..]].concat());
    let change = move |objects: &mut Objects| {
        for of in &granted {
            for member in &members {
                if grants {
                    objects.add_member(of, member, admin_option)?;
                } else {
                    objects.remove_member(of, member, admin_option)?;
                }
            }
        }
        Ok(())
    };
    context.define(statement, subjects, change).await
}

fn check_may_grant(context: &StatementContext, of: &str) -> Result<()> {
    let objects = context.names.objects();
    if !objects.roles.contains_key(of) || of == "public" {
        return Err(no_role(of));
    }
    if objects.is_superuser(of) {
        return context.names.require_superuser(&format!("grant role \"{of}\""));
    }
    if is_role_admin(context, of) || objects.may_grant(context.names.user(), of) {
        return Ok(());
    }
    Err(error!(INSUFFICIENT_PRIVILEGE, "must have admin option on role \"{of}\""))
}

/// Raises a notice for each granted membership that already exists, and a warning for each revoked one that does not.
fn report_redundant_memberships(
    context: &mut StatementContext,
    grant: &GrantRole,
    members: &[String],
) {
    let objects = context.names.objects();
    for of in &grant.granted {
        for member in members {
            let before = objects.roles.get(member).and_then(|role| role.member_of.get(of));
            let (severity, message) = match before {
                Some(before) if grant.grant && (before.admin || !grant.admin_option) => {
                    let message = format!("role \"{member}\" is already a member of role \"{of}\"");
                    (Severity::Notice, message)
                }
                None if !grant.grant => (
                    Severity::Warning,
                    format!("role \"{member}\" is not a member of role \"{of}\""),
                ),
                _ => continue,
            };
            let state = if severity == Severity::Notice {
                SqlState::SUCCESSFUL_COMPLETION
            } else {
                SqlState::WARNING
            };
            context.notices.add(severity, SqlError::new(state, message));
        }
    }
}
