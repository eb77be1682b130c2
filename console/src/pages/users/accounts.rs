//! Reads users from the catalog, and changes them with role statements. Each change is one transaction.

use rotabase_database::internal::roles::{BOOTSTRAP_ROLE, no_role};
use rotabase_database::internal::scram::ScramVerifier;
use rotabase_database::internal::session::Session;
use rotabase_queries::error::{SqlError, SqlState, error};
use rotabase_queries::tables::Target;
use rotabase_queries::types::functions::quote_ident;
use serde_json::Value;

use super::level::{Level, OTHER_RELATIONS};
use crate::changes::{Applied, BEGIN_SNAPSHOT, Transaction, preview_or_save, stale};
use crate::error::{Result, SqlResult};
use crate::format::checksum;
use crate::pages::common::listing;
use crate::sessions::{AuthenticatedRequest, FromRow, Row, TextRow, ask, bound, fetch};

/// The maximum length of a name. The parser would truncate a longer one.
const NAME_BYTES_MAX: usize = 63;

/// The minimum number of characters in a password that the console sets.
pub(super) const PASSWORD_LENGTH_MIN: usize = 8;

/// Selects the statements that pass the views of the role `$1` to the role `$2`.
const VIEW_TRANSFERS: &str = "SELECT format('ALTER VIEW %s OWNER TO %I', oid::regclass, $2::text)
    FROM pg_class WHERE pg_get_userbyid(relowner) = $1";

/// A role that can log in. Its level follows from its effective privileges, however they were granted.
pub(super) struct User {
    pub(super) name: String,
    /// `None` if the privileges match no level.
    pub(super) level: Option<Level>,
    pub(super) is_expired: bool,
    /// The roles of which it is a direct member.
    pub(super) groups: Vec<String>,
    /// The views that it owns, separated by commas.
    pub(super) views: Option<String>,
    /// A checksum of these values and of the password verifier.
    pub(super) version: String,
}

impl FromRow for User {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let holds = |name| row.get::<bool>(name);
        let (reads, writes_scenarios) = (holds("reads")?, holds("writes_scenarios")?);
        let (level, is_complete) =
            match (holds("administers")?, holds("writes_any")?, writes_scenarios) {
                (true, ..) => (Level::Administrator, holds("rolsuper")?),
                (_, true, _) => (Level::Planner, reads && holds("writes_all")? && writes_scenarios),
                (.., true) => (Level::Analyst, reads),
                _ => (Level::Viewer, reads),
            };

        let groups =
            row.get::<Option<Value>>("member_of")?.map_or(Ok(Vec::new()), serde_json::from_value);
        Ok(Self {
            name: row.get("rolname")?,
            level: is_complete.then_some(level),
            is_expired: row.get::<Option<bool>>("is_expired")? == Some(true),
            groups: groups
                .map_err(|error| SqlError::internal(format!("invalid roles: {error}")))?,
            views: row.get("views")?,
            version: checksum(&row.at::<TextRow>(0)?),
        })
    }
}

impl User {
    /// Returns the query for the users that `clauses` select.
    fn query(clauses: &str) -> String {
        let on_plan = |privilege: &str, operator: &str| {
            let test = |table| format!("has_table_privilege(rolname, '{table}', '{privilege}')");
            Target::ALL.map(Target::table).map(test).join(operator)
        };
        let (reads, writes_any) =
            (on_plan("SELECT", " AND "), on_plan("INSERT, UPDATE, DELETE, TRUNCATE", " OR "));
        let writes_all =
            ["INSERT", "UPDATE", "DELETE"].map(|it| on_plan(it, " AND ")).join(" AND ");
        format!(
            "SELECT rolname,
                (SELECT json_agg(pg_get_userbyid(roleid)) FROM pg_auth_members WHERE member = r.oid) AS member_of,
                (SELECT string_agg(relname, ', ') FROM pg_class WHERE relowner = r.oid) AS views,
                rolvaliduntil < now() AS is_expired, rolsuper, rolsuper OR rolcreaterole OR rolreplication AS administers,
                {reads} AS reads, {writes_any} AS writes_any, {writes_all} AS writes_all,
                has_table_privilege(rolname, 'scenarios', 'INSERT, UPDATE, DELETE') AS writes_scenarios,
                (SELECT passwd FROM pg_shadow WHERE usename = r.rolname)
            FROM (SELECT * FROM pg_roles WHERE rolcanlogin {clauses}) r ORDER BY lower(rolname), rolname"
        )
    }

    /// Returns one page of the users, by name.
    pub(super) async fn list(request: &AuthenticatedRequest, page: usize) -> Result<Vec<Self>> {
        let sql =
            Self::query(&format!("ORDER BY lower(rolname), rolname {}", listing::limit(page)));
        request.within(None).rows(&sql, &[]).await
    }

    async fn find(session: &mut Session, name: &str) -> SqlResult<Self> {
        let mut rows =
            fetch(session, &Self::query("AND rolname::text = $1"), &bound(&[name])).await?;
        rows.pop().ok_or_else(|| no_role(name))
    }
}

/// A change of one user.
pub(super) enum Change {
    Add(Level, ScramVerifier),
    Level(Level),
    Password(ScramVerifier),
    Remove,
}

/// The views of a demoted or removed administrator, separated by commas, and the role that now owns them.
pub(super) struct PassedViews {
    pub(super) views: String,
    pub(super) owner: String,
}

/// Returns whether the Users page leaves a role unchanged, so that an administrator always remains.
pub(super) fn is_protected(request: &AuthenticatedRequest, name: &str) -> bool {
    name == request.login.role || name == BOOTSTRAP_ROLE
}

/// Derives the verifier of a new password. As with psql's `\password`, no statement contains the password itself.
pub(super) async fn verifier(
    request: &AuthenticatedRequest,
    password: &str,
) -> SqlResult<ScramVerifier> {
    if password.chars().count() < PASSWORD_LENGTH_MIN {
        return Err(error!(
            INVALID_PARAMETER_VALUE,
            "A password needs at least {PASSWORD_LENGTH_MIN} characters."
        ));
    }
    let (random, password) = (&request.console.random, password.to_owned());
    let salt = (u128::from(random.next_u64()) << 64) | u128::from(random.next_u64());
    let derived =
        tokio::task::spawn_blocking(move || ScramVerifier::derive(&password, salt.to_be_bytes()));
    derived.await.map_err(|error| SqlError::internal(error.to_string()))
}

/// Applies a change to the user `name`. Fails if the user no longer has the version `seen`. A failure changes nothing.
pub(super) async fn apply(
    request: &AuthenticatedRequest,
    name: &str,
    change: Change,
    seen: Option<String>,
) -> Result<Option<PassedViews>> {
    const DISCONNECT: &str =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1";
    if !matches!(change, Change::Add(..)) && is_protected(request, name) {
        return Err(error!(
            OBJECT_IN_USE,
            "You cannot change or remove yourself or {BOOTSTRAP_ROLE} on this page."
        )
        .into());
    }

    let is_removal = matches!(change, Change::Remove);
    let (plan, user) = (request.within(None), name.to_owned());
    let transaction = Transaction::unconditional(BEGIN_SNAPSHOT);
    let saved = preview_or_save(&plan, transaction, move |session| {
        Box::pin(async move {
            if let Some(seen) = seen
                && User::find(session, &user).await?.version != seen
            {
                return Err(stale(&format!("user {user}")));
            }
            let passed = match change {
                Change::Add(..) | Change::Password(_) | Change::Level(Level::Administrator) => None,
                Change::Level(_) | Change::Remove => pass_views(session, &user).await?,
            };
            run(session, &user, change).await.map(|()| Applied::new(passed, None))
        })
    });
    let (passed, _) = saved.await?.value;

    if is_removal {
        plan.rows::<()>(DISCONNECT, &[name]).await?;
    }
    Ok(passed)
}

/// If the user is an administrator, passes the user's views to a new role with a Viewer's privileges and no login.
///
/// A view keeps its grants and runs with its owner's privileges, so the user can still read the new owner's tables and views.
/// An existing role could have members or other privileges, and one role for all users would read all of their views.
async fn pass_views(session: &mut Session, name: &str) -> SqlResult<Option<PassedViews>> {
    const UNUSED_NAME: &str = "SELECT 'rotabase_view_owner_' || min(n)
        FROM generate_series(1, (SELECT count(*) FROM pg_roles)) n
        WHERE 'rotabase_view_owner_' || n NOT IN (SELECT rolname::text FROM pg_roles)";
    let User { level: Some(Level::Administrator), views: Some(views), .. } =
        User::find(session, name).await?
    else {
        return Ok(None);
    };

    let owner = fetch::<String>(session, UNUSED_NAME, &[]).await?.concat();
    let mut statements =
        vec![format!("CREATE ROLE {owner}"), grants(session, &owner, Level::Viewer).await?];
    statements.extend(fetch::<String>(session, VIEW_TRANSFERS, &bound(&[name, &owner])).await?);

    // A view that hides a built-in relation needs a superuser as its owner.
    ask(session, &statements.join("; "), &[]).await.map_err(|error| match error.state {
        SqlState::INSUFFICIENT_PRIVILEGE => {
            error.with_hint("Drop or rename that view of the user first.")
        }
        _ => error,
    })?;
    Ok(Some(PassedViews { views, owner }))
}

async fn run(session: &mut Session, name: &str, change: Change) -> SqlResult<()> {
    let role = quote_ident(name);
    let sql = match &change {
        Change::Add(level, verifier) => {
            check_name(name)?;
            format!(
                "CREATE ROLE {role} LOGIN PASSWORD '{verifier}'; {}",
                grants(session, &role, *level).await?
            )
        }
        Change::Level(level) => {
            let groups = User::find(session, name).await?.groups;
            revoke_delegated_grants(session, name).await?;
            let mut statements = vec![
                format!("ALTER ROLE {role} NOSUPERUSER NOCREATEROLE NOREPLICATION INHERIT"),
                format!("REVOKE ALL ON ALL TABLES IN SCHEMA public FROM {role} CASCADE"),
                format!("REVOKE CREATE ON SCHEMA public FROM {role} CASCADE"),
            ];
            statements
                .extend(groups.iter().map(|it| format!("REVOKE {} FROM {role}", quote_ident(it))));
            statements.push(grants(session, &role, *level).await?);
            statements.join("; ")
        }
        Change::Password(verifier) if User::find(session, name).await?.is_expired => {
            format!("ALTER ROLE {role} VALID UNTIL 'infinity' PASSWORD '{verifier}'")
        }
        Change::Password(verifier) => format!("ALTER ROLE {role} PASSWORD '{verifier}'"),
        Change::Remove if User::find(session, name).await?.views.is_none() => {
            format!("DROP ROLE {role}")
        }
        Change::Remove => replacement(session, name).await?,
    };
    ask(session, &sql, &[]).await.map_err(|error| match error.state {
        SqlState::DUPLICATE_OBJECT => {
            error.with_hint("Choose another name. Roles that cannot log in are not listed here.")
        }
        SqlState::DEPENDENT_OBJECTS_STILL_EXIST => error.with_hint(
            "Change the user's access first, which revokes the user's grants to others.",
        ),
        _ => error,
    })?;

    match change {
        Change::Add(level, _) | Change::Level(level) => verify(session, name, level).await,
        Change::Password(_) | Change::Remove => Ok(()),
    }
}

/// Revokes the privileges that other roles than the owner have granted. Only its grantor can revoke each.
async fn revoke_delegated_grants(session: &mut Session, name: &str) -> SqlResult<()> {
    const GRANTS: &str = "SELECT quote_ident(pg_get_userbyid(grantor)), 'ALL ON ' || c.oid::regclass::text
            FROM pg_class c, aclexplode(relacl) WHERE pg_get_userbyid(grantee) = $1 AND grantor <> relowner
        UNION SELECT quote_ident(pg_get_userbyid(grantor)), 'CREATE ON SCHEMA public'
            FROM pg_namespace, aclexplode(nspacl) WHERE pg_get_userbyid(grantee) = $1 AND grantor <> nspowner
                AND nspname = 'public' AND privilege_type = 'CREATE'";
    let role = quote_ident(name);
    for [grantor, privilege] in fetch::<[String; 2]>(session, GRANTS, &bound(&[name])).await? {
        let revoke = format!("REVOKE {privilege} FROM {role} CASCADE");
        ask(session, &format!("SET LOCAL ROLE {grantor}; {revoke}; RESET ROLE"), &[]).await?;
    }
    Ok(())
}

/// Fails if the user can change a table that the level protects.
async fn verify(session: &mut Session, name: &str, level: Level) -> SqlResult<()> {
    const WRITABLE: &str = "SELECT relation FROM unnest(string_to_array($2, ', ')) relation
        WHERE has_table_privilege($1::name, relation, 'INSERT, UPDATE, DELETE, TRUNCATE')";
    let (_, protected) = level.tables();
    let mut writable =
        fetch::<String>(session, WRITABLE, &bound(&[name, &protected.join(", ")])).await?;
    let Some(table) = writable.pop() else { return Ok(()) };

    let (label, group) = (level.label().0, level.group().unwrap_or_default());
    Err(error!(INVALID_GRANT_OPERATION, "{label} access would allow changes to {table}.")
        .with_hint(format!("Revoke that privilege from PUBLIC, {group} or the user.")))
}

/// Returns the statements that replace an owner of views with a role of the same name that cannot log in. An
/// administrator has already lost the views.
///
/// The views need their owner's privileges. NOLOGIN would leave those to the user's open sessions, whereas the sessions
/// of a dropped role lose them on all nodes.
async fn replacement(session: &mut Session, name: &str) -> SqlResult<String> {
    const SUCCESSOR: &str = "rotabase_removed_user";
    const TRANSFERS: [&str; 4] = [
        "SELECT format('GRANT %I TO %I', pg_get_userbyid(roleid), $2::text)
            FROM pg_auth_members JOIN pg_roles r ON r.oid = member
            WHERE rolname = $1 AND rolinherit",
        "SELECT format('GRANT USAGE ON SCHEMA public TO %I', $2::text)
            WHERE has_schema_privilege($1::name, 'public', 'USAGE')",
        "SELECT format('GRANT %s ON %s TO %I', privilege_type, c.oid::regclass, $2::text)
            FROM pg_class c, aclexplode(relacl)
            WHERE pg_get_userbyid(grantee) = $1 AND grantee <> relowner
                AND privilege_type IN ('SELECT', 'UPDATE')",
        VIEW_TRANSFERS,
    ];

    let mut statements = vec![format!("CREATE ROLE {SUCCESSOR}")];
    for sql in TRANSFERS {
        statements.extend(fetch::<String>(session, sql, &bound(&[name, SUCCESSOR])).await?);
    }

    let role = quote_ident(name);
    statements.push(format!("DROP ROLE {role}; ALTER ROLE {SUCCESSOR} RENAME TO {role}"));
    Ok(statements.join("; "))
}

pub(super) fn check_name(name: &str) -> SqlResult<()> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
        return Err(error!(
            INVALID_NAME,
            "A user name needs 1 to {NAME_BYTES_MAX} bytes, without control characters."
        ));
    }
    if Level::is_group(name) {
        return Err(error!(RESERVED_NAME, "role name \"{name}\" is reserved"));
    }
    Ok(())
}

/// Returns the statements that give a level to the quoted `role`. An existing group role keeps the grants that it has.
async fn grants(session: &mut Session, role: &str, level: Level) -> SqlResult<String> {
    const EXISTS: &str = "SELECT 1 FROM pg_roles WHERE rolname = $1";
    let Some(group) = level.group() else { return Ok(format!("ALTER ROLE {role} SUPERUSER")) };
    let (written, _) = level.tables();
    let is_new = fetch::<()>(session, EXISTS, &bound(&[group])).await?.is_empty();
    let mut statements = Vec::new();
    if is_new {
        statements.push(format!("CREATE ROLE {group}"));
        let plan = Target::ALL.map(Target::table).join(", ");
        statements.push(format!("GRANT SELECT ON {plan}, {OTHER_RELATIONS} TO {group}"));
        statements.extend(written.iter().map(|table| format!("GRANT ALL ON {table} TO {group}")));
    }
    statements.push(format!("GRANT {group} TO {role}"));
    Ok(statements.join("; "))
}
