//! Opens sessions, for authenticated protocol clients and for programs that embed the library.

use std::net::SocketAddr;
use std::sync::Arc;

use rotabase_queries::error::{Result, SqlState, error};
use rotabase_queries::exec::{SETTINGS_BYTES_MAX, Settings};
use rotabase_queries::sql::dump;

use super::client::Session;
use super::dump::warn_of_undumped_data;
use super::server_defaults::AdoptedDefaults;
use crate::context::api::{Backend, Login, SessionStart, Severity, Statements};
use crate::context::catalog::SessionCatalog;
use crate::context::cause::LastCause;
use crate::context::notices::Notices;
use crate::context::parts::StatementParts;
use crate::context::portals::Portals;
use crate::context::settings::SessionSettings;
use crate::context::visibility::Visibility;
use crate::node::channels::SessionChannels;
use crate::node::replica::clients;
use crate::node::roles::{Objects, PUBLIC_ROLE, PinnedRole, Privilege};
use crate::node::running::CancelState;
use crate::node::scram::ScramVerifier;
use crate::node::session_registry::Identity;
use crate::node::settings::check_default;
use crate::node::settings::support::initial_value_warning;
use crate::node::settings::table::is_for_superusers;
use crate::node::{DATABASE_NAME, Database, is_database_name};
use crate::transaction::StatementContext;
use crate::transaction::current::Transaction;
use crate::transaction::follow_defaults;
use crate::transaction::open::ReportedConflicts;
use crate::transaction::temporary::TemporaryVersions;

/// The connection details of a client that uses a protocol other than PostgreSQL's, such as HTTP.
#[derive(Clone, Debug, Default)]
pub struct ClientInfo {
    /// The client's address, or `None` for a local connection without one.
    pub peer: Option<SocketAddr>,
    /// Whether the connection is encrypted.
    pub tls: bool,
    /// The session's initial settings.
    pub settings: Vec<(String, String)>,
    /// Whether the connection may open the replication stream.
    pub may_follow: bool,
}

impl Database {
    /// Opens a session as the role `user`. No password is required, because the calling process can already read the
    /// data files.
    #[doc(hidden)]
    pub fn session(&self, user: &str) -> Result<Session> {
        self.session_of(user, ClientInfo { may_follow: true, ..ClientInfo::default() })
    }

    /// Opens a session for a client that the caller has already authenticated as the role `user`.
    #[doc(hidden)]
    pub fn session_of(&self, user: &str, visitor: ClientInfo) -> Result<Session> {
        let ClientInfo { peer, tls, settings, may_follow } = visitor;
        let pid = self.shared().sessions.embedded_pid();
        let user = user.to_owned();
        let database = DATABASE_NAME.to_owned();
        let start = SessionStart { user, database, settings, pid, peer, tls, may_follow };
        Session::new(self.clone(), start).inspect(Session::log_connection)
    }

    /// Returns whether any role with the LOGIN attribute has a password.
    #[doc(hidden)]
    pub fn has_passwords(&self) -> bool {
        let objects = self.shared().objects.current();
        objects.roles.values().any(|role| role.login && role.verifier.is_some())
    }
}

/// Returns a number that changes on this node whenever the role `name` is created, or its LOGIN or password changes.
pub fn login_revision(database: &Database, name: &str) -> u64 {
    database.shared().objects.login_revision(name)
}

impl Backend for Database {
    type Session = Session;

    async fn prepare_login(&self) {
        self.update_roles().await;
    }

    fn login(&self, name: &str) -> Option<Login> {
        let objects = self.shared().objects.current();
        if name == PUBLIC_ROLE {
            return None;
        }
        let role = objects.roles.get(name)?;
        let verifier = role.verifier.as_deref().and_then(|text| text.parse::<ScramVerifier>().ok());
        Some(Login {
            can_login: role.login,
            superuser: role.superuser,
            verifier,
            is_expired: role.is_expired(self.shared().config.clock.now_microseconds()),
        })
    }

    fn requires_passwords(&self) -> bool {
        self.shared().objects.current().requires_passwords()
    }

    fn is_replication(&self, start: &SessionStart) -> bool {
        clients::is_replication(&self.shared().objects.current(), &start.user, &start.settings)
    }

    async fn connect(&self, start: SessionStart) -> Result<Session> {
        if !is_database_name(&start.database) {
            let hint = format!("This server has one database: \"{DATABASE_NAME}\".");
            let error =
                error!(INVALID_CATALOG_NAME, "database \"{}\" does not exist", start.database);
            return Err(error.with_hint(hint));
        }

        let mut start = SessionStart { database: DATABASE_NAME.to_owned(), ..start };
        if self.is_replication(&start) {
            clients::disable_timeouts(&mut start.settings);
        }

        let mut session = Session::new(self.clone(), start)?;
        if dump::is_dumping(&session.context.settings.shared()) {
            warn_of_undumped_data(&mut session.context)?;
        }
        session.log_connection();
        Ok(session)
    }
}

impl Session {
    pub(crate) fn new(database: Database, start: SessionStart) -> Result<Self> {
        let shared = Arc::clone(database.shared());
        let now = shared.config.clock.now_microseconds();
        let defaults = shared.defaults();
        let of_server: Vec<(String, String)> =
            defaults.1.by_name(shared.built_in_consistency()).into_iter().collect();

        let authenticated = start.user;
        let role = PinnedRole::new(&shared.objects.current(), &authenticated);
        let names = SessionCatalog::new(database.clone(), role.clone(), start.may_follow);
        names.objects().check_database(&authenticated, Privilege::Connect, DATABASE_NAME)?;

        let mut notices = Notices::default();
        let stored = stored_defaults(&names, &mut notices);
        let own = stored.iter().chain(&start.settings).map(|(name, _)| name);
        let followed = AdoptedDefaults::new(defaults, own);
        start.settings.iter().try_for_each(|(name, _)| names.check_may_set(name))?;

        let settings_with = |stored: &[(String, String)]| {
            let objects = Arc::<rotabase_queries::catalog::System>::clone(&shared.system);
            let options = [&of_server[..], stored, &start.settings[..]].concat();
            SessionSettings::new(objects, &authenticated, &start.database, start.pid, &options, now)
        };
        let mut settings = with_fitting_defaults(stored, &mut notices, settings_with)?;
        if database.replica().is_some() {
            settings.add_replica_settings();
        } else if database.is_removed()
            || database.exclusion().is_some_and(|it| it.is_final())
            || database.check_data_directory().is_err()
        {
            settings.report_read_only();
        }
        settings.add_server_settings(&shared.running.shown_settings());

        let running = Arc::new(CancelState::default());
        let identity = Identity {
            pid: start.pid,
            sessions_max: sessions_max(&names.objects(), &authenticated),
            user: role,
            database: start.database,
            peer: start.peer,
            tls: start.tls,
            application_name: settings.shared().application_name.clone(),
        };
        let entry = shared.sessions.enter(identity, now, Arc::clone(&running))?;

        let wakeup = Arc::default();
        let notifications = Arc::clone(&settings.shared().notifications);
        let listening = SessionChannels::new(&shared.channels, start.pid, &wakeup, &notifications);
        let mut context = StatementContext {
            resources: Arc::new(shared.resources()),
            running,
            settings,
            notices,
            names,
            visibility: Visibility::new(database.clone()),
            transaction: Transaction::new(shared.advisory.of_session(start.pid)),
            lock_owner: entry.lock_owner(),
            parts: StatementParts::default(),
            temporary: TemporaryVersions::default(),
            measuring: None,
            stored: None,
            reported_conflicts: ReportedConflicts::default(),
            key: crate::transaction::context::KeyProgress::default(),
            has_written_seconds: false,
            import_report: None,
            copies_for_spreadsheets: false,
            import_traces: None,
            updates_imported_rows: false,
            cause: LastCause::default(),
            database,
        };
        apply_initial_settings(&mut context, &start.settings)?;

        Ok(Self {
            portals: Portals::new(Arc::clone(&context.resources.memory_pool)),
            reports_fault: context.database.has_own_fault(),
            context,
            statements: Statements::default(),
            listening,
            repeatable: None,
            entry,
            followed,
            copy: None,
            observed_copy: None,
            wakeup,
        })
    }
}

/// Checks the identity that a new session's settings select, and puts the settings into effect. Warns about the client's
/// `options` that have none.
fn apply_initial_settings(
    context: &mut StatementContext,
    options: &[(String, String)],
) -> Result<()> {
    context.names.select_initial_roles(&context.settings)?;
    follow_defaults(context);
    for (name, value) in options {
        if let Some(warning) = initial_value_warning(name, value, &context.settings.shared()) {
            context.notices.warn_once(warning);
        }
    }
    // The client receives all reported settings at start-up, so these changes need no separate report.
    context.settings.take_changes();
    Ok(())
}

/// Builds a session's settings with the `stored` defaults. If the settings are too large, the defaults beyond half of
/// the limit are skipped with a warning, so that they cannot lock the role out.
fn with_fitting_defaults(
    mut stored: Vec<(String, String)>,
    notices: &mut Notices,
    build: impl Fn(&[(String, String)]) -> Result<SessionSettings>,
) -> Result<SessionSettings> {
    let error = match build(&stored) {
        Err(error) if error.state == SqlState::PROGRAM_LIMIT_EXCEEDED => error,
        built => return built,
    };
    let mut bytes_left = SETTINGS_BYTES_MAX / 2;
    let mut skipped = Vec::new();
    stored.retain(|(name, value)| {
        let bytes = name.len() + value.len();
        // A role must not be able to displace the logging that a superuser has set for it.
        let is_kept = bytes <= bytes_left || is_for_superusers(name);
        if is_kept {
            bytes_left = bytes_left.saturating_sub(bytes);
        } else {
            skipped.push(name.clone());
        }
        is_kept
    });
    let warning = error
        .with_detail(format!("These stored defaults were ignored: {}.", skipped.join(", ")))
        .with_hint("Remove them with the RESET clause of ALTER ROLE or ALTER DATABASE.");
    notices.add(Severity::Warning, warning);
    build(&stored)
}

/// Returns the role's connection limit, if it has one. Superusers have none.
fn sessions_max(objects: &Objects, user: &str) -> Option<u32> {
    objects.roles.get(user).filter(|role| !role.superuser)?.connection_limit
}

/// Returns the session defaults stored for all roles and for this role. An invalid value is skipped with a warning, so
/// that it cannot lock the role out.
fn stored_defaults(names: &SessionCatalog, notices: &mut Notices) -> Vec<(String, String)> {
    let objects = names.objects();
    let roles = [PUBLIC_ROLE, names.user()].into_iter().filter_map(|name| objects.roles.get(name));
    let mut defaults = Vec::new();
    for (name, value) in roles.flat_map(|role| &role.settings) {
        let checked = check_default(name, value, &Settings::default());
        match checked.and_then(|()| names.check_identity(name, value)) {
            Ok(()) => defaults.push((name.clone(), value.clone())),
            Err(error) => notices.add(Severity::Warning, error),
        }
    }
    defaults
}
