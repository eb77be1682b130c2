//! Parses statements about roles and privileges.

use rotabase_values::error::{Result, bail, error};
use sqlparser::tokenizer::Token;

use super::keyword::word_of;
use super::setting::{default_value, setting_name};
use super::token_cursor::TokenCursor;
use crate::utility::{
    CreateRole, DefaultsChange, Grant, GrantObjects, GrantRole, Privilege, RoleName, RoleOptions,
    Utility,
};

/// Parses `CREATE`, `ALTER` or `DROP` of a role, user or group.
pub(crate) fn role(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let (verb, noun) = (cursor.expect_word()?, cursor.expect_word()?);
    let utility = match verb {
        "create" => {
            let name = new_name(cursor)?;
            if cursor.is_word("not") {
                // There is no IF NOT EXISTS for roles.
                return Err(cursor.error());
            }
            let mut options = role_options(cursor, true)?;
            options.login = options.login.or((noun == "user").then_some(true));
            Utility::CreateRole(CreateRole { name, options })
        }
        "alter" => alter(cursor)?,
        _ => {
            let if_exists = cursor.take_all(&["if", "exists"]);
            Utility::DropRole { roles: cursor.list(role_name)?, if_exists }
        }
    };
    cursor.expect_end()?;
    Ok(utility)
}

fn alter(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    if cursor.is_word("all") && matches!(cursor.word_nth(1), Some("set" | "reset" | "in")) {
        cursor.advance();
        return defaults(cursor, None);
    }
    let role = role_name(cursor)?;
    if cursor.take_all(&["rename", "to"]) {
        let name = new_name(cursor)?;
        return Ok(Utility::RenameRole { role, name });
    }
    if matches!(cursor.word(), Some("set" | "reset" | "in")) {
        return defaults(cursor, Some(role));
    }
    if matches!(cursor.word(), Some("add" | "drop")) {
        return Err(cursor
            .unsupported("ALTER GROUP is not supported")
            .with_hint("Use GRANT or REVOKE."));
    }
    Ok(Utility::AlterRole { role, options: role_options(cursor, false)? })
}

/// Parses `ALTER DATABASE name SET ..` or `RESET ..`. Returns `None` for other forms of `ALTER DATABASE`.
pub(crate) fn database_defaults(cursor: &mut TokenCursor<'_>) -> Result<Option<Utility>> {
    if !matches!(cursor.word_nth(3), Some("set" | "reset"))
        || cursor.word_nth(4) == Some("tablespace")
    {
        return Ok(None);
    }
    cursor.advance();
    cursor.advance();
    let (database, change) = (Some(cursor.name()?), defaults_change(cursor)?);
    cursor.expect_end()?;
    Ok(Some(Utility::AlterDefaults { role: None, database, change, tag: "ALTER DATABASE" }))
}

/// Parses an optional `IN DATABASE name`, followed by `SET` or `RESET`.
fn defaults(cursor: &mut TokenCursor<'_>, role: Option<RoleName>) -> Result<Utility> {
    let database = if cursor.take_all(&["in", "database"]) { Some(cursor.name()?) } else { None };
    let change = defaults_change(cursor)?;
    Ok(Utility::AlterDefaults { role, database, change, tag: "ALTER ROLE" })
}

fn defaults_change(cursor: &mut TokenCursor<'_>) -> Result<DefaultsChange> {
    if cursor.take("reset") {
        return Ok(setting_name(cursor)?.map_or(DefaultsChange::ResetAll, DefaultsChange::Reset));
    }
    cursor.expect("set")?;
    default_value(cursor)
}

/// Parses the name that a role is to get.
fn new_name(cursor: &mut TokenCursor<'_>) -> Result<String> {
    let (position, name) = (cursor.position(), cursor.name()?);
    if name == "public" || name == "none" {
        return Err(error!(RESERVED_NAME, "role name \"{name}\" is reserved").at(position));
    }
    if name.starts_with("pg_") {
        return Err(error!(RESERVED_NAME, "role name \"{name}\" is reserved")
            .with_detail("Role names starting with \"pg_\" are reserved."));
    }
    Ok(name)
}

pub(super) fn role_name(cursor: &mut TokenCursor<'_>) -> Result<RoleName> {
    if cursor.take_one_of(&["current_user", "current_role"]).is_some() {
        return Ok(RoleName::CurrentUser);
    }
    if cursor.take("session_user") {
        return Ok(RoleName::SessionUser);
    }
    cursor.name().map(RoleName::Name)
}

/// Parses a role in `GRANT` or `REVOKE`, which may also be `PUBLIC`.
fn grantee(cursor: &mut TokenCursor<'_>) -> Result<RoleName> {
    cursor.take("group");
    if cursor.take("public") { Ok(RoleName::Public) } else { role_name(cursor) }
}

fn role_options(cursor: &mut TokenCursor<'_>, create: bool) -> Result<RoleOptions> {
    let mut options = RoleOptions::default();
    cursor.take("with");
    while !cursor.at_end() {
        let position = cursor.position();
        let again = role_option(cursor, &mut options, create)?;
        if again {
            return Err(error!(SYNTAX_ERROR, "conflicting or redundant options").at(position));
        }
    }
    Ok(options)
}

/// Parses one role option. Returns whether it was already specified.
fn role_option(
    cursor: &mut TokenCursor<'_>,
    options: &mut RoleOptions,
    create: bool,
) -> Result<bool> {
    let Some(word) = cursor.word() else { return Err(cursor.error()) };
    let set = |option: &mut Option<bool>, value: bool| option.replace(value).is_some();
    let (name, value) = match word.strip_prefix("no") {
        Some(name) if !name.is_empty() && word != "none" => (name, false),
        _ => (word, true),
    };
    let again = match name {
        "superuser" => set(&mut options.superuser, value),
        "createdb" => set(&mut options.createdb, value),
        "createrole" => set(&mut options.createrole, value),
        "inherit" => set(&mut options.inherit, value),
        "login" => set(&mut options.login, value),
        "replication" => set(&mut options.replication, value),
        "bypassrls" => set(&mut options.bypassrls, value),
        _ => return valued_role_option(cursor, options, create),
    };
    cursor.advance();
    Ok(again)
}

fn valued_role_option(
    cursor: &mut TokenCursor<'_>,
    options: &mut RoleOptions,
    create: bool,
) -> Result<bool> {
    if cursor.take_all(&["connection", "limit"]) {
        let limit = i32::try_from(cursor.integer()?).map_err(|_| cursor.error())?;
        return Ok(options.connection_limit.replace(limit).is_some());
    }
    if cursor.take_all(&["valid", "until"]) {
        return Ok(options.valid_until.replace(cursor.string()?).is_some());
    }
    let encrypted = cursor.take("encrypted");
    if cursor.take("password") {
        let password =
            if !encrypted && cursor.take("null") { None } else { Some(cursor.string()?) };
        return Ok(options.password.replace(password).is_some());
    }
    if encrypted || !create {
        return Err(cursor.error());
    }
    let roles = if cursor.take_all(&["in", "role"]) || cursor.take_all(&["in", "group"]) {
        &mut options.in_roles
    } else if cursor.take("role") || cursor.take("user") {
        &mut options.members
    } else if cursor.take("admin") {
        &mut options.admins
    } else if cursor.take("sysid") {
        cursor.integer()?;
        options.has_sysid = true;
        return Ok(false);
    } else {
        return Err(match cursor.word() {
            Some(word) => {
                error!(SYNTAX_ERROR, "unrecognized role option \"{word}\"").at(cursor.position())
            }
            None => cursor.error(),
        });
    };
    Ok(!std::mem::replace(roles, cursor.list(role_name)?).is_empty())
}

/// Parses `GRANT` or `REVOKE` of privileges or roles.
pub(crate) fn grant(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let grant = cursor.take("grant");
    if !grant {
        cursor.expect("revoke")?;
    }
    let grant_option = !grant && cursor.take_all(&["grant", "option", "for"]);
    let admin_option = !grant && cursor.take_all(&["admin", "option", "for"]);
    let on = cursor.rest().iter().any(|it| word_of(it) == Some("on"));
    let utility = if on && !admin_option {
        grant_privileges(cursor, grant, grant_option)?
    } else {
        // The admin option is the grant option of a membership.
        grant_roles(cursor, grant, admin_option || grant_option)?
    };
    cursor.expect_end()?;
    Ok(utility)
}

fn grantees(cursor: &mut TokenCursor<'_>, grant: bool) -> Result<Vec<RoleName>> {
    cursor.expect(if grant { "to" } else { "from" })?;
    cursor.list(grantee)
}

/// Parses the clauses that end a `GRANT` or `REVOKE`, and returns whether they include `CASCADE`.
fn cascade(cursor: &mut TokenCursor<'_>, grant: bool) -> Result<bool> {
    if cursor.is_word("granted") {
        return Err(cursor.unsupported("GRANTED BY is not supported"));
    }
    Ok(!grant && cursor.take_one_of(&["cascade", "restrict"]) == Some("cascade"))
}

fn grant_roles(
    cursor: &mut TokenCursor<'_>,
    grant: bool,
    mut admin_option: bool,
) -> Result<Utility> {
    let granted = cursor.list(TokenCursor::name)?;
    let roles = grantees(cursor, grant)?;
    if grant && cursor.take("with") {
        cursor.expect("admin")?;
        cursor.expect("option")?;
        admin_option = true;
    }
    let cascade = cascade(cursor, grant)?;
    Ok(Utility::GrantRole(GrantRole { grant, granted, roles, admin_option, cascade }))
}

fn grant_privileges(
    cursor: &mut TokenCursor<'_>,
    grant: bool,
    mut grant_option: bool,
) -> Result<Utility> {
    let privileges = if cursor.take("all") {
        cursor.take("privileges");
        if cursor.peek() == Some(&Token::LParen) {
            return Err(cursor.unsupported("privileges on columns are not supported"));
        }
        None
    } else {
        Some(cursor.list(privilege)?)
    };
    cursor.expect("on")?;
    let objects = objects(cursor)?;
    let roles = grantees(cursor, grant)?;
    if grant && cursor.take("with") {
        cursor.expect("grant")?;
        cursor.expect("option")?;
        grant_option = true;
    }
    let cascade = cascade(cursor, grant)?;
    Ok(Utility::Grant(Grant { grant, privileges, objects, roles, grant_option, cascade }))
}

fn privilege(cursor: &mut TokenCursor<'_>) -> Result<Privilege> {
    let Some(word) = cursor.word() else { return Err(cursor.error()) };
    let privilege = match word {
        "select" => Privilege::Select,
        "insert" => Privilege::Insert,
        "update" => Privilege::Update,
        "delete" => Privilege::Delete,
        "truncate" => Privilege::Truncate,
        "references" => Privilege::References,
        "trigger" => Privilege::Trigger,
        "usage" => Privilege::Usage,
        "create" => Privilege::Create,
        "connect" => Privilege::Connect,
        "temporary" | "temp" => Privilege::Temporary,
        "execute" => Privilege::Execute,
        _ => bail!(SYNTAX_ERROR, "unrecognized privilege type \"{word}\""),
    };
    cursor.advance();
    if cursor.peek() == Some(&Token::LParen) {
        return Err(cursor.unsupported("privileges on columns are not supported"));
    }
    Ok(privilege)
}

fn objects(cursor: &mut TokenCursor<'_>) -> Result<GrantObjects> {
    if cursor.take_all(&["all", "tables", "in", "schema"]) {
        return Ok(GrantObjects::AllTablesInSchemas(cursor.list(TokenCursor::name)?));
    }
    let has_name = matches!(cursor.peek_nth(1), Some(Token::Word(_)));
    match (cursor.word(), cursor.word_nth(1)) {
        (Some("all"), _) => {
            Err(cursor.unsupported("privileges on these objects are not supported"))
        }
        (Some("schema"), _) if has_name => {
            cursor.advance();
            Ok(GrantObjects::Schemas(cursor.list(TokenCursor::name)?))
        }
        (Some("database"), _) if has_name => {
            cursor.advance();
            Ok(GrantObjects::Databases(cursor.list(TokenCursor::name)?))
        }
        (
            Some(
                "sequence" | "function" | "procedure" | "routine" | "language" | "type" | "domain"
                | "tablespace" | "foreign" | "large" | "parameter",
            ),
            Some(next),
        ) if next != "to" && next != "from" => {
            Err(cursor.unsupported("privileges on these objects are not supported"))
        }
        _ => {
            cursor.take("table");
            Ok(GrantObjects::Tables(cursor.list(TokenCursor::qualified_name)?))
        }
    }
}
