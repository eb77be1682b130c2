//! Reads users from the catalog, and changes them with role statements. Each change is one transaction.

use rotabase_database::roles::{BOOTSTRAP_ROLE, PUBLIC_ROLE, no_role};
use rotabase_database::scram::ScramVerifier;
use rotabase_database::session::Session;
use rotabase_queries::error::{SqlError, SqlState, error};
use rotabase_queries::tables::Target;
use rotabase_queries::types::functions::quote_ident;

use super::level::{Level, OTHER_RELATIONS};
use crate::error::{Result, SqlResult};
use crate::pages::common::listing;
use crate::sessions::{AuthenticatedRequest, TextRow, ask, bound, settings, texts, values};

/// The maximum length of a name. The parser would truncate a longer one.
const NAME_BYTES_MAX: usize = 63;

/// The minimum number of characters in a password that the console sets.
pub(super) const PASSWORD_LENGTH_MIN: usize = 8;

/// A role that can log in. Its level follows from its effective privileges, however they were granted.
pub(super) struct User {
    pub(super) name: String,
    /// `None` if the privileges match no level.
    pub(super) level: Option<Level>,
    pub(super) is_expired: bool,
    /// The roles of which it is a direct member.
    pub(super) groups: Vec<String>,
    /// The views that it owns, separated by commas.
    pub(super) views: String,
}

impl User {
    /// Returns the query for the users that `clauses` select.
    fn query(clauses: &str) -> String {
        let on_plan = |privilege: &str, operator: &str| {
            let test = |table| format!("has_table_privilege(rolname, '{table}', '{privilege}')");
            Target::ALL.map(Target::table).map(test).join(operator)
        };
        let (reads, writes_any) =
            (on_plan("SELECT", " AND "), on_plan("INSERT, UPDATE, TRUNCATE", " OR "));
        let writes_all =
            ["INSERT", "UPDATE", "DELETE"].map(|it| on_plan(it, " AND ")).join(" AND ");
        format!(
            "SELECT rolname,
                (SELECT json_agg(pg_get_userbyid(roleid)) FROM pg_auth_members WHERE member = r.oid),
                (SELECT string_agg(relname, ', ') FROM pg_class WHERE relowner = r.oid),
                rolvaliduntil < now(), rolsuper, rolsuper OR rolcreaterole OR rolreplication,
                {reads}, {writes_any}, {writes_all},
                has_table_privilege(rolname, 'scenarios', 'INSERT, UPDATE, DELETE')
            FROM (SELECT * FROM pg_roles WHERE rolcanlogin {clauses}) r ORDER BY lower(rolname), rolname"
        )
    }

    fn of(row: TextRow) -> Self {
        let [name, groups, views, flags @ ..] = values::<10>(row);
        let [
            is_expired,
            is_superuser,
            administers,
            reads,
            writes_any,
            writes_all,
            writes_scenarios,
        ] = flags.map(|it| it == "t");
        let (level, is_complete) = match (administers, writes_any, writes_scenarios) {
            (true, ..) => (Level::Administrator, is_superuser),
            (_, true, _) => (Level::Planner, reads && writes_all && writes_scenarios),
            (.., true) => (Level::Analyst, reads),
            _ => (Level::Viewer, reads),
        };
        let groups = serde_json::from_str(&groups).unwrap_or_default();
        Self { name, level: is_complete.then_some(level), is_expired, groups, views }
    }

    /// Returns one page of the users, by name.
    pub(super) async fn list(request: &AuthenticatedRequest, page: usize) -> Result<Vec<Self>> {
        let sql =
            Self::query(&format!("ORDER BY lower(rolname), rolname {}", listing::limit(page)));
        Ok(request.within(None).rows(&sql, &[]).await?.into_iter().map(Self::of).collect())
    }

    async fn find(session: &mut Session, name: &str) -> SqlResult<Self> {
        let mut rows =
            texts(session, &Self::query("AND rolname::text = $1"), &bound(&[name])).await?;
        rows.pop().map(Self::of).ok_or_else(|| no_role(name))
    }
}

/// A change of one user.
pub(super) enum Change {
    Add(Level, ScramVerifier),
    Level(Level),
    Password(ScramVerifier),
    Remove,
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

/// Applies a change to the user `name`. A failure changes nothing.
pub(super) async fn apply(
    request: &AuthenticatedRequest,
    name: &str,
    change: Change,
) -> Result<()> {
    if !matches!(change, Change::Add(..)) && is_protected(request, name) {
        return Err(error!(
            OBJECT_IN_USE,
            "You cannot change or remove yourself or {BOOTSTRAP_ROLE} on this page."
        )
        .into());
    }
    let ends_logins = !matches!(change, Change::Level(_));
    let (plan, user) = (request.within(None), name.to_owned());
    plan.work(settings(), move |session| {
        Box::pin(async move { run(session, &user, change).await })
    })
    .await?;
    if ends_logins {
        request.console.logins.remove_role(name);
    }
    Ok(())
}

async fn run(session: &mut Session, name: &str, change: Change) -> SqlResult<()> {
    const DISCONNECT: &str =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1";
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
            let mut statements = vec![
                format!("ALTER ROLE {role} NOSUPERUSER NOCREATEROLE NOREPLICATION INHERIT"),
                format!("REVOKE ALL ON ALL TABLES IN SCHEMA public FROM {role} CASCADE"),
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
        Change::Remove if User::find(session, name).await?.views.is_empty() => {
            format!("DROP ROLE {role}")
        }
        // The views run with the privileges of their owner, which therefore must remain.
        Change::Remove => format!("ALTER ROLE {role} NOLOGIN PASSWORD NULL"),
    };
    // The statements of one text run in one transaction.
    ask(session, &sql, &[]).await.map_err(|error| match error.state {
        SqlState::DUPLICATE_OBJECT => {
            error.with_hint("Choose another name. Roles that cannot log in are not listed here.")
        }
        _ => error,
    })?;
    if matches!(change, Change::Remove) {
        ask(session, DISCONNECT, &bound(&[name])).await?;
    }
    Ok(())
}

fn check_name(name: &str) -> SqlResult<()> {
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
    const WRITABLE: &str = "SELECT relation FROM unnest(string_to_array($2, ', ')) relation
        WHERE has_table_privilege($1::name, relation, 'INSERT, UPDATE, TRUNCATE')";
    let Some(group) = level.group() else { return Ok(format!("ALTER ROLE {role} SUPERUSER")) };
    let (written, protected) = level.tables();
    let is_new = texts(session, EXISTS, &bound(&[group])).await?.is_empty();
    let inherited = bound(&[if is_new { PUBLIC_ROLE } else { group }, &protected.join(", ")]);
    if let Some([table]) = texts(session, WRITABLE, &inherited).await?.pop().map(values) {
        let error = error!(
            INVALID_GRANT_OPERATION,
            "{} access would allow changes to {table}.",
            level.label().0
        );
        return Err(error.with_hint(format!("Revoke that privilege from PUBLIC or {group}.")));
    }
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
