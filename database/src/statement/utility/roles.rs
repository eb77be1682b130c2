//! CREATE, ALTER and DROP ROLE.

use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::sql::{RoleName, RoleOptions};
use rotabase_queries::types::{Datum, PgType, text};

use super::authority::{Authority, Permission};
use crate::context::api::Severity;
use crate::node::roles::{Attribute, Objects, Role, Subjects};
use crate::node::scram::{SALT_BYTES, ScramVerifier};
use crate::node::{roles, running, sqlstate};
use crate::transaction::StatementContext;

/// The maximum size of a password that is given as a SCRAM verifier. Every role can store one.
const VERIFIER_BYTES_MAX: usize = 512;

/// A verifier that matches no password, because its keys are zero. A role without a verifier would instead be open to
/// local clients.
const UNMATCHED_VERIFIER: &str = concat!(
    "SCRAM-SHA-256$4096:AAAAAAAAAAAAAAAAAAAAAA==$",
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=:",
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
);

pub(super) async fn create_role(
    context: &mut StatementContext,
    name: &str,
    options: &RoleOptions,
    statement: &running::StatementGuard,
) -> Result<()> {
    let mut authority = Authority::of(context);
    authority.require_role_admin("create role", name)?;
    for of in &options.in_roles {
        let of = role_name(context, of);
        authority.require_role_admin(&format!("grant role \"{of}\""), &of)?;
    }

    let named = |all: &[RoleName]| -> Vec<String> {
        all.iter().map(|name| role_name(context, name)).collect()
    };
    let in_roles = named(&options.in_roles);
    let members = named(&options.members);
    let admins = named(&options.admins);
    let name = name.to_owned();
    let options = given(context, &mut authority, options)?;
    let subjects = Subjects::of_roles([&in_roles[..], &members[..], &admins[..]].concat());
    let identity = Some(context.new_identity());

    let change = move |objects: &mut Objects| {
        if objects.roles.contains_key(&name) {
            bail!(DUPLICATE_OBJECT, "role \"{name}\" already exists");
        }

        let mut role = Role { identity, ..Role::default() };
        options.apply(&mut role);
        objects.roles.insert(name.clone(), role);

        for of in &in_roles {
            objects.add_member(of, &name, false)?;
        }
        for (members, admin) in [(&members, false), (&admins, true)] {
            for member in members {
                objects.add_member(&name, member, admin)?;
            }
        }
        Ok(())
    };

    context.define(statement, subjects, authority.guard(change)).await
}

pub(super) async fn alter_role(
    context: &mut StatementContext,
    role: &RoleName,
    options: &RoleOptions,
    statement: &running::StatementGuard,
) -> Result<()> {
    let name = role_name(context, role);
    let mut authority = Authority::of(context);
    // Every role may change its own password, but no other attribute.
    let only_password =
        RoleOptions { password: options.password.clone(), ..RoleOptions::default() } == *options;
    if !(only_password && name == context.names.user()) {
        authority.require_role_admin("alter role", &name)?;
        authority.require(Permission::AlterIfReplicating { role: name.clone() })?;
    }
    let options = given(context, &mut authority, options)?;
    let subjects = Subjects::of_roles(vec![name.clone()]);

    // A transaction applies the options again later, which must not revert another session's change.
    let seen = if context.settings.in_transaction() {
        context.names.objects().roles.get(&name).cloned()
    } else {
        None
    };

    let change = move |objects: &mut Objects| {
        objects.keeping_a_superuser(|objects| {
            objects.check_role(&name)?;
            let role = objects.role_mut(&name)?;
            if seen.as_ref().is_some_and(|seen| options.reverts(seen, role)) {
                let detail = format!("Another transaction has altered role \"{name}\".");
                return Err(sqlstate::transaction_conflict(detail));
            }

            options.apply(role);
            Ok(())
        })
    };
    context.define(statement, subjects, authority.guard(change)).await
}

pub(super) async fn rename_role(
    context: &mut StatementContext,
    role: &RoleName,
    new: &str,
    statement: &running::StatementGuard,
) -> Result<()> {
    let (name, new) = (role_name(context, role), new.to_owned());
    let mut authority = Authority::of(context);
    authority.require_role_admin("rename role", &name)?;
    if name == context.names.session_user() {
        return Err(SqlError::unsupported("session user cannot be renamed"));
    }
    if name == context.names.user() {
        return Err(SqlError::unsupported("current user cannot be renamed"));
    }
    if name == roles::BOOTSTRAP_ROLE {
        return Err(SqlError::unsupported("the bootstrap role cannot be renamed"));
    }
    let subjects = Subjects::of_roles(vec![name.clone()]);
    let identity = Some(context.new_identity());
    let change = move |objects: &mut Objects| {
        objects.rename_role(&name, &new)?;
        let role = objects.role_mut(&new)?;
        role.identity = role.identity.or(identity);
        Ok(())
    };
    context.define(statement, subjects, authority.guard(change)).await
}

pub(super) async fn drop_roles(
    context: &mut StatementContext,
    names: &[RoleName],
    if_exists: bool,
    statement: &running::StatementGuard,
) -> Result<()> {
    let mut names: Vec<String> = names.iter().map(|name| role_name(context, name)).collect();
    let mut authority = Authority::of(context);
    for name in &names {
        authority.require_role_admin("drop role", name)?;
    }

    let own = [context.names.user(), context.names.session_user(), roles::BOOTSTRAP_ROLE];
    if names.iter().any(|name| own.contains(&name.as_str())) {
        bail!(OBJECT_IN_USE, "current user and the bootstrap role cannot be dropped");
    }

    let known = context.names.objects();
    for name in names.extract_if(.., |name| if_exists && known.check_role(name).is_err()) {
        context.notices.add(
            Severity::Notice,
            error!(SUCCESSFUL_COMPLETION, "role \"{name}\" does not exist, skipping"),
        );
    }

    let subjects = Subjects::of_roles(names.clone());
    let change = move |objects: &mut Objects| {
        for name in &names {
            if objects.remove_role(name) {
                check_owns_no_view(objects, name)?;
            } else if !if_exists {
                return Err(roles::no_role(name));
            }
        }
        names.iter().try_for_each(|name| check_is_no_grantor(objects, name))
    };

    let change = authority.guard(move |objects| objects.keeping_a_superuser(&change));
    context.define(statement, subjects, change).await
}

/// Fails with 2BP01 if `role` owns a view. Such a role cannot be dropped, because the view runs with its privileges.
fn check_owns_no_view(objects: &Objects, role: &str) -> Result<()> {
    let owned = objects.views.values().filter(|view| view.owner == role);
    let lines: Vec<String> = owned.map(|view| format!("owner of view {}", view.name)).collect();
    if lines.is_empty() {
        return Ok(());
    }
    let message = format!("role \"{role}\" cannot be dropped because some objects depend on it");
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
        .with_detail(lines.join("\n"))
        .with_hint("Drop the views, or give them to another role with ALTER VIEW ... OWNER TO."))
}

/// Fails with 2BP01 if a grant names `role` as its grantor.
fn check_is_no_grantor(objects: &Objects, role: &str) -> Result<()> {
    let granted = objects.acl_entries().find(|(_, it)| it.grantor.as_deref() == Some(role));
    let Some((grantee, _)) = granted else { return Ok(()) };
    let message = format!("role \"{role}\" cannot be dropped because some objects depend on it");
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
        .with_detail(format!("It has granted privileges to \"{grantee}\"."))
        .with_hint("Revoke the role's own privileges with CASCADE first."))
}

/// Returns the reason why the text of a PASSWORD clause cannot authenticate a client, if there is one.
fn password_fault(password: &str) -> Option<&'static str> {
    let is_digest =
        |it: &str| it.len() == 32 && it.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
    if password.strip_prefix("md5").is_some_and(is_digest) {
        return Some("MD5 password hashes are not supported");
    }
    password.is_empty().then_some("empty string is not a valid password")
}

/// Returns a warning for each option that does not have its usual effect.
fn option_warnings(options: &RoleOptions) -> Vec<SqlError> {
    let mut warnings = Vec::new();
    if options.has_sysid {
        warnings.push(
            error!(WARNING, "SYSID has no effect")
                .with_detail("A role's OID derives from its name."),
        );
    }

    if options.createdb == Some(true) {
        warnings.push(
            error!(WARNING, "CREATEDB has no effect").with_detail("A server has one database."),
        );
    }

    if let Some(Some(password)) = &options.password
        && let Some(fault) = password_fault(password)
    {
        warnings.push(
            SqlError::new(SqlState::WARNING, fault)
                .with_detail(
                    "Password authentication fails for this role until it gets another password.",
                )
                .with_hint("Specify the password itself or its SCRAM-SHA-256 verifier."),
        );
    }

    warnings
}

fn given(
    context: &mut StatementContext,
    authority: &mut Authority,
    options: &RoleOptions,
) -> Result<GivenOptions> {
    let for_administrators = [options.superuser, options.replication, options.bypassrls];
    if for_administrators.contains(&Some(true)) {
        authority.require_superuser("grant SUPERUSER, REPLICATION or BYPASSRLS")?;
    }

    for warning in option_warnings(options) {
        context.notices.add(Severity::Warning, warning);
    }

    let verifier = |password: &String| {
        if password_fault(password).is_some() {
            return UNMATCHED_VERIFIER.to_owned();
        }
        // As in PostgreSQL, a SCRAM verifier is stored as given, so that the client need not send the password.
        if password.parse::<ScramVerifier>().is_ok() {
            return password.clone();
        }

        let random = &context.database.shared().config.random;
        let mut salt = [0; SALT_BYTES];
        salt[..8].copy_from_slice(&random.next_u64().to_be_bytes());
        salt[8..].copy_from_slice(&random.next_u64().to_be_bytes());
        ScramVerifier::derive(password, salt).to_string()
    };

    let given = options.password.as_ref();
    if let Some(Some(password)) = given
        && password.len() > VERIFIER_BYTES_MAX
        && password.parse::<ScramVerifier>().is_ok()
    {
        return Err(error!(PROGRAM_LIMIT_EXCEEDED, "encrypted password is too long")
            .with_detail(format!("A SCRAM verifier has at most {VERIFIER_BYTES_MAX} bytes."))
            .with_hint("Use a shorter salt."));
    }

    let attributes = [
        (Attribute::CreateRole, options.createrole),
        (Attribute::CreateDb, options.createdb),
        (Attribute::Replication, options.replication),
        (Attribute::BypassRls, options.bypassrls),
        (Attribute::NoInherit, options.inherit.map(|inherits| !inherits)),
    ];
    Ok(GivenOptions {
        login: options.login,
        superuser: options.superuser,
        attributes: attributes.into_iter().filter_map(|(it, has)| Some((it, has?))).collect(),
        valid_until: options.valid_until.as_deref().map(|it| instant(context, it)).transpose()?,
        connection_limit: options.connection_limit.map(connection_limit).transpose()?,
        password: given.map(|password| NewPassword(password.as_ref().map(verifier))),
    })
}

/// Parses the timestamp of `VALID UNTIL`, which may be `infinity`.
fn instant(context: &StatementContext, text: &str) -> Result<i64> {
    let settings = context.settings.shared();
    let read_context = text::ReadContext { settings: &settings, now: context.now() };
    match text::read(PgType::TimestampTz, text, &read_context)? {
        Datum::TimestampTz(at) => Ok(at),
        other => Err(SqlError::internal(format!("{other:?} is not a timestamp"))),
    }
}

/// Validates a `CONNECTION LIMIT`, where -1 means unlimited.
fn connection_limit(limit: i32) -> Result<Option<u32>> {
    if limit == -1 {
        return Ok(None);
    }
    u32::try_from(limit)
        .map(Some)
        .map_err(|_| error!(INVALID_PARAMETER_VALUE, "invalid connection limit: {limit}"))
}

pub(super) fn role_name(context: &StatementContext, name: &RoleName) -> String {
    match name {
        RoleName::Name(name) => name.clone(),
        RoleName::CurrentUser => context.names.user().to_owned(),
        RoleName::SessionUser => context.names.session_user().to_owned(),
        RoleName::Public => "public".to_owned(),
    }
}

/// The validated options of CREATE ROLE or ALTER ROLE. `None` leaves an attribute unchanged.
#[expect(clippy::option_option, reason = "the limit can be unchanged, set or cleared")]
struct GivenOptions {
    login: Option<bool>,
    superuser: Option<bool>,
    attributes: Vec<(Attribute, bool)>,
    valid_until: Option<i64>,
    connection_limit: Option<Option<u32>>,
    /// `None` if the statement has no PASSWORD clause.
    password: Option<NewPassword>,
}

/// The role's new SCRAM verifier, or `None` to remove its password.
struct NewPassword(Option<String>);

impl GivenOptions {
    /// Returns whether applying the options would return an attribute from its `current` value to the one that was `seen`.
    fn reverts(&self, seen: &Role, current: &Role) -> bool {
        let mut altered = current.clone();
        self.apply(&mut altered);

        let states = [seen, current, &altered];
        is_reverted(states.map(|role| role.login))
            || is_reverted(states.map(|role| role.superuser))
            || is_reverted(states.map(|role| role.valid_until))
            || is_reverted(states.map(|role| role.connection_limit))
            || is_reverted(states.map(|role| &role.verifier))
            || self.attributes.iter().any(|(it, _)| is_reverted(states.map(|role| role.has(*it))))
    }

    fn apply(&self, role: &mut Role) {
        role.login = self.login.unwrap_or(role.login);
        role.superuser = self.superuser.unwrap_or(role.superuser);
        role.valid_until = self.valid_until.or(role.valid_until);
        role.connection_limit = self.connection_limit.unwrap_or(role.connection_limit);
        for (attribute, has) in &self.attributes {
            role.set(*attribute, *has);
        }
        if let Some(NewPassword(verifier)) = &self.password {
            role.verifier.clone_from(verifier);
        }
    }
}

fn is_reverted<T: PartialEq>([seen, current, altered]: [T; 3]) -> bool {
    altered == seen && altered != current
}
