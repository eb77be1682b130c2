//! Utility statements, which need no binding: settings, transaction control, cursors, roles and grants. The parser
//! produces these types and the session executes them.

use std::sync::Arc;

use rotabase_executor::exec::explain::Format;
use rotabase_executor::plan::OutputColumn;
use rotabase_values::PgType;

/// A statement that needs no binding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Utility {
    /// `BEGIN` or `START TRANSACTION`.
    Begin(TransactionModes, BeginWord),
    /// `COMMIT`, `END`.
    Commit {
        /// `AND CHAIN`.
        chain: bool,
    },
    /// `ROLLBACK`, `ABORT`.
    Rollback {
        /// `AND CHAIN`.
        chain: bool,
    },
    /// `SAVEPOINT`.
    Savepoint(String),
    /// `RELEASE`.
    Release(String),
    /// `ROLLBACK TO`.
    RollbackTo(String),
    /// `SET TRANSACTION`.
    SetTransaction(TransactionModes),
    /// `SET SESSION CHARACTERISTICS AS TRANSACTION`.
    SetSessionCharacteristics(TransactionModes),
    /// `SET`.
    Set(Set),
    /// `RESET name`.
    Reset(String),
    /// `RESET ALL`.
    ResetAll,
    /// `SHOW name`.
    Show(String),
    /// `SHOW ALL`.
    ShowAll,
    /// `DISCARD`.
    Discard(Discard),
    /// `FETCH`.
    Fetch(Fetch),
    /// `MOVE`.
    Move(Fetch),
    /// `CLOSE name`, or `CLOSE ALL` if `None`.
    Close(Option<String>),
    /// `DEALLOCATE name`, or `DEALLOCATE ALL` if `None`.
    Deallocate(Option<String>),
    /// `LISTEN`.
    Listen(String),
    /// `UNLISTEN channel`, or `UNLISTEN *` if `None`.
    Unlisten(Option<String>),
    /// `NOTIFY`.
    Notify {
        /// The channel.
        channel: String,
        /// The payload, or an empty string if there is none.
        payload: String,
    },
    /// `CREATE ROLE`, `USER`, `GROUP`.
    CreateRole(CreateRole),
    /// `ALTER ROLE`, `USER`, `GROUP`.
    AlterRole {
        /// The role to alter.
        role: RoleName,
        /// The options to change.
        options: RoleOptions,
    },
    /// `ALTER ROLE` or `ALTER DATABASE` with `SET` or `RESET`, which changes the default settings of new sessions.
    AlterDefaults {
        /// The role whose sessions are affected, or `None` for all roles.
        role: Option<RoleName>,
        /// The database, if the statement names one.
        database: Option<String>,
        /// The change to the defaults.
        change: DefaultsChange,
        /// The command tag.
        tag: &'static str,
    },
    /// `ALTER ROLE .. RENAME TO`.
    RenameRole {
        /// The role to rename.
        role: RoleName,
        /// The new name.
        name: String,
    },
    /// `DROP ROLE`, `USER`, `GROUP`.
    DropRole {
        /// The roles to drop.
        roles: Vec<RoleName>,
        /// `IF EXISTS`.
        if_exists: bool,
    },
    /// `GRANT` and `REVOKE` of privileges.
    Grant(Grant),
    /// `GRANT` and `REVOKE` of roles.
    GrantRole(GrantRole),
    /// `ALTER VIEW`, `ALTER TABLE` or `COMMENT` on a user-defined view.
    AlterView {
        /// The view's name in schema `public`.
        view: String,
        /// The change to the view.
        change: ViewChange,
        /// The command tag.
        tag: &'static str,
    },
    /// `DROP VIEW`.
    DropView {
        /// The optional schema and the name of each view.
        views: Vec<(Option<String>, String)>,
        /// `IF EXISTS`.
        if_exists: bool,
        /// `CASCADE`.
        cascade: bool,
    },
    /// `SET CONSTRAINTS`.
    SetConstraints {
        /// Whether the statement has `ALL` instead of names.
        all: bool,
        /// True for `DEFERRED`, false for `IMMEDIATE`.
        deferred: bool,
    },
    /// `LOCK TABLE` in `ACCESS SHARE` mode.
    LockTable,
    /// A statement that only warns that it has no effect: `VACUUM`, `ANALYZE` or `CHECKPOINT`. Holds the command tag.
    Nothing(&'static str),
}

/// A change to an existing view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ViewChange {
    /// `RENAME TO`, with the new name.
    Rename(String),
    /// `OWNER TO`, with the new owner.
    Owner(RoleName),
    /// `COMMENT ON VIEW` or `COMMENT ON COLUMN`.
    Comment {
        /// The column, or `None` for the view itself.
        column: Option<String>,
        /// The comment, or `None` to remove it.
        text: Option<String>,
    },
}

/// The keyword that started a transaction, which determines the command tag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum BeginWord {
    Begin,
    StartTransaction,
}

/// The modes of a transaction. Unspecified modes are `None`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionModes {
    /// `ISOLATION LEVEL`.
    pub isolation: Option<Isolation>,
    /// `Some(true)` for `READ ONLY`, `Some(false)` for `READ WRITE`.
    pub read_only: Option<bool>,
    /// `[NOT] DEFERRABLE`.
    pub deferrable: Option<bool>,
}

/// An isolation level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match the SQL keywords")]
pub enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    RepeatableRead,
    Serializable,
}

/// `SET [LOCAL] name = values`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Set {
    /// The setting, in lower case. `TIME ZONE` is `timezone`, `NAMES` is `client_encoding`, `SCHEMA` is `search_path`,
    /// `ROLE` is `role`, `SESSION AUTHORIZATION` is `session_authorization`.
    pub name: String,
    /// The values as text, or `None` for `DEFAULT`. Only list settings accept more than one.
    pub values: Option<Vec<String>>,
    /// `LOCAL`.
    pub local: bool,
}

/// `DISCARD`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match PostgreSQL's")]
pub enum Discard {
    All,
    Plans,
    Sequences,
    Temp,
}

/// `FETCH` and `MOVE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// The cursor.
    pub cursor: String,
    /// The direction and distance.
    pub direction: FetchDirection,
}

/// The movement of a cursor. A count of [`i64::MAX`] means `ALL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchDirection {
    /// Moves forward by this many rows. A negative count moves backward, and 0 fetches the current row again.
    Forward(i64),
    /// Moves backward by this many rows.
    Backward(i64),
    /// Moves to a 1-based row number, counted from the end if negative.
    Absolute(i64),
    /// Moves to the row at this offset from the current row.
    Relative(i64),
}

/// A role specification: a name or a keyword.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RoleName {
    /// A name.
    Name(String),
    /// `CURRENT_USER`, `CURRENT_ROLE`.
    CurrentUser,
    /// `SESSION_USER`.
    SessionUser,
    /// `PUBLIC`, in GRANT and REVOKE.
    Public,
}

/// A change to the default settings of new sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DefaultsChange {
    /// `SET name = values`.
    Set(String, Vec<String>),
    /// `SET name FROM CURRENT`: uses the current session's value as the default.
    FromCurrent(String),
    /// `RESET name`: removes the default for one setting.
    Reset(String),
    /// `RESET ALL`: removes the defaults for all settings.
    ResetAll,
}

/// `CREATE ROLE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateRole {
    /// The role name.
    pub name: String,
    /// The role options. `CREATE USER` implies `LOGIN`.
    pub options: RoleOptions,
}

/// The options of a role. Unspecified options are `None` or empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RoleOptions {
    /// `SUPERUSER`.
    pub superuser: Option<bool>,
    /// `CREATEDB`.
    pub createdb: Option<bool>,
    /// `CREATEROLE`.
    pub createrole: Option<bool>,
    /// `INHERIT`.
    pub inherit: Option<bool>,
    /// `LOGIN`.
    pub login: Option<bool>,
    /// `REPLICATION`.
    pub replication: Option<bool>,
    /// `BYPASSRLS`.
    pub bypassrls: Option<bool>,
    /// `CONNECTION LIMIT`.
    pub connection_limit: Option<i32>,
    /// `PASSWORD`. `Some(None)` is `PASSWORD NULL`, which removes the password.
    pub password: Option<Option<String>>,
    /// `VALID UNTIL`.
    pub valid_until: Option<String>,
    /// `IN ROLE`: the roles that this role becomes a member of.
    pub in_roles: Vec<RoleName>,
    /// `ROLE` or `USER`: the roles that become members of this role.
    pub members: Vec<RoleName>,
    /// `ADMIN`: the roles that become members of this role with the admin option.
    pub admins: Vec<RoleName>,
    /// Whether the obsolete option `SYSID` is present.
    pub has_sysid: bool,
}

/// `GRANT privileges ON objects TO roles` and `REVOKE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    /// True for `GRANT`, false for `REVOKE`.
    pub grant: bool,
    /// The privileges, or `None` for `ALL`.
    pub privileges: Option<Vec<Privilege>>,
    /// The objects that the privileges apply to.
    pub objects: GrantObjects,
    /// The roles that gain or lose the privileges.
    pub roles: Vec<RoleName>,
    /// Whether a `GRANT` has `WITH GRANT OPTION`, or a `REVOKE` has `GRANT OPTION FOR`.
    pub grant_option: bool,
    /// `CASCADE`.
    pub cascade: bool,
}

/// A privilege.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names match PostgreSQL's")]
pub enum Privilege {
    Select,
    Insert,
    Update,
    Delete,
    Truncate,
    References,
    Trigger,
    Usage,
    Create,
    Connect,
    Temporary,
    Execute,
}

impl Privilege {
    /// Returns the privilege's SQL keyword.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Select => "SELECT",
            Self::Insert => "INSERT",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Truncate => "TRUNCATE",
            Self::References => "REFERENCES",
            Self::Trigger => "TRIGGER",
            Self::Usage => "USAGE",
            Self::Create => "CREATE",
            Self::Connect => "CONNECT",
            Self::Temporary => "TEMPORARY",
            Self::Execute => "EXECUTE",
        }
    }
}

/// The objects of a `GRANT` or `REVOKE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GrantObjects {
    /// Tables and views, each with an optional schema and a name.
    Tables(Vec<(Option<String>, String)>),
    /// `ALL TABLES IN SCHEMA`.
    AllTablesInSchemas(Vec<String>),
    /// `SCHEMA`.
    Schemas(Vec<String>),
    /// `DATABASE`.
    Databases(Vec<String>),
}

/// `GRANT role TO role` and `REVOKE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantRole {
    /// True for `GRANT`, false for `REVOKE`.
    pub grant: bool,
    /// The roles in which membership is granted or revoked.
    pub granted: Vec<String>,
    /// The roles that gain or lose membership.
    pub roles: Vec<RoleName>,
    /// Whether a `GRANT` has `WITH ADMIN OPTION`, or a `REVOKE` has `ADMIN OPTION FOR`.
    pub admin_option: bool,
    /// `CASCADE`.
    pub cascade: bool,
}

/// The options of `EXPLAIN`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "each flag is an independent option")]
pub struct ExplainOptions {
    /// `ANALYZE`: whether to execute the statement.
    pub analyze: bool,
    /// `VERBOSE`.
    pub verbose: bool,
    /// `COSTS`.
    pub costs: bool,
    /// `SETTINGS`.
    pub settings: bool,
    /// `BUFFERS`.
    pub buffers: bool,
    /// `WAL`.
    pub wal: bool,
    /// `TIMING`.
    pub timing: bool,
    /// `SUMMARY`.
    pub summary: bool,
    /// `FORMAT`.
    pub format: Format,
}

impl ExplainOptions {
    /// Returns the single result column, `QUERY PLAN`.
    pub fn columns(&self) -> Arc<[OutputColumn]> {
        let ty = match self.format {
            Format::Json => PgType::Json,
            // Rotabase has no `xml` type. `text` has the same output.
            Format::Text | Format::Xml | Format::Yaml => PgType::Text,
        };
        Arc::from([OutputColumn::computed("QUERY PLAN", ty)])
    }
}

impl Utility {
    /// Returns the result columns, or `None` if the statement returns no rows. The column of `SHOW x` has the name as
    /// written in the statement, because only the session knows the setting's canonical spelling.
    pub fn columns(&self) -> Option<Arc<[OutputColumn]>> {
        let text = |name: &str| OutputColumn::computed(name, PgType::Text);
        match self {
            Self::Show(name) => Some(Arc::from([text(name)])),
            Self::ShowAll => Some(Arc::from([text("name"), text("setting"), text("description")])),
            _ => None,
        }
    }

    /// Whether the statement may change views or roles.
    pub fn writes(&self) -> bool {
        matches!(
            self,
            Self::CreateRole(_)
                | Self::AlterRole { .. }
                | Self::AlterDefaults { .. }
                | Self::RenameRole { .. }
                | Self::DropRole { .. }
                | Self::Grant(_)
                | Self::GrantRole(_)
                | Self::AlterView { .. }
                | Self::DropView { .. }
        )
    }

    /// The command tag, without a row count.
    pub fn tag(&self) -> &'static str {
        match self {
            Self::Begin(_, BeginWord::Begin) => "BEGIN",
            Self::Begin(_, BeginWord::StartTransaction) => "START TRANSACTION",
            Self::Commit { .. } => "COMMIT",
            Self::Rollback { .. } | Self::RollbackTo(_) => "ROLLBACK",
            Self::Savepoint(_) => "SAVEPOINT",
            Self::Release(_) => "RELEASE",
            Self::SetTransaction(_) | Self::SetSessionCharacteristics(_) | Self::Set(_) => "SET",
            Self::Reset(_) | Self::ResetAll => "RESET",
            Self::Show(_) | Self::ShowAll => "SHOW",
            Self::Discard(Discard::All) => "DISCARD ALL",
            Self::Discard(Discard::Plans) => "DISCARD PLANS",
            Self::Discard(Discard::Sequences) => "DISCARD SEQUENCES",
            Self::Discard(Discard::Temp) => "DISCARD TEMP",
            Self::Fetch(_) => "FETCH",
            Self::Move(_) => "MOVE",
            Self::Close(Some(_)) => "CLOSE CURSOR",
            Self::Close(None) => "CLOSE CURSOR ALL",
            Self::Deallocate(Some(_)) => "DEALLOCATE",
            Self::Deallocate(None) => "DEALLOCATE ALL",
            Self::Listen(_) => "LISTEN",
            Self::Unlisten(_) => "UNLISTEN",
            Self::Notify { .. } => "NOTIFY",
            Self::CreateRole(_) => "CREATE ROLE",
            Self::AlterRole { .. } | Self::RenameRole { .. } => "ALTER ROLE",
            Self::AlterDefaults { tag, .. } | Self::AlterView { tag, .. } => tag,
            Self::DropRole { .. } => "DROP ROLE",
            Self::Grant(grant) if grant.grant => "GRANT",
            Self::GrantRole(grant) if grant.grant => "GRANT ROLE",
            Self::Grant(_) => "REVOKE",
            Self::GrantRole(_) => "REVOKE ROLE",
            Self::DropView { .. } => "DROP VIEW",
            Self::SetConstraints { .. } => "SET CONSTRAINTS",
            Self::LockTable => "LOCK TABLE",
            Self::Nothing(tag) => tag,
        }
    }
}
