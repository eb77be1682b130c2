//! A server on which the setup of a transcript has run. It serves cases until one of them changes it.
//!
//! A changed server is never reset, because TRUNCATE would leave histories and idempotency keys behind.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::parse::{Statement, Step};
use super::{Variables, run_statement};
use crate::client::{self, TestClient};
use crate::server::{DEADLINE, Server, make_sharded};

/// Sessions take turns, so a statement that waits for another session's lock would never end.
const STATEMENT_LIMIT: Duration = Duration::from_secs(180);

/// The names by which SQL reads counters and caches. Even a query changes those, so such a case needs a new server.
const COUNTER_NAMES: [&str; 7] =
    ["pg_stat", "pid", "ctid", "explain", "_size(", "rotabase.sessions", "rotabase.storage"];

/// The name of the session that reads the server's state.
const DEFAULT_SESSION: &str = "";

pub(super) struct PreparedServer {
    server: Server,
    is_sharded: bool,
    /// The sessions of the setup. A case gets new ones, because DISCARD ALL does not repeat a warning that is sent once.
    setup: Sessions,
    /// The state after the setup.
    state: StoredState,
}

impl PreparedServer {
    /// Starts the server that a case needs, and runs the setup.
    pub(super) async fn start(
        setup: &[Step],
        case: &[Step],
        template: &ShardedTemplate,
    ) -> Result<Self, String> {
        let is_sharded = needs_shards(setup, case);
        let server = if is_sharded { template.start() } else { Server::start() };

        let mut sessions = Sessions::default();
        sessions.open(&server, DEFAULT_SESSION).await?;
        for step in setup {
            if let Step::Run(statement) = step
                && statement.sql.starts_with("SET ")
            {
                sessions.settings.push(statement.clone());
                if !sessions.clients.contains_key(&statement.session) {
                    continue;
                }
            }
            sessions.run(&server, step).await?;
        }

        let state = StoredState::read(&server, &sessions.clients[DEFAULT_SESSION]).await?;
        Ok(Self { server, is_sharded, setup: sessions, state })
    }

    /// Returns whether a case has the same results here as on a new server.
    pub(super) fn suits(&self, setup: &[Step], case: &[Step]) -> bool {
        self.is_sharded == needs_shards(setup, case) && !setup.iter().chain(case).any(names_counter)
    }

    /// Runs a case in new sessions, and closes them.
    pub(super) async fn run(&self, case: &[Step]) -> Result<(), String> {
        let mut sessions = Sessions {
            clients: BTreeMap::new(),
            settings: self.setup.settings.clone(),
            variables: self.setup.variables.clone(),
        };
        // The settings must precede the case, which may drop the role or the scenario that they name.
        for step in case {
            if let Step::Run(Statement { session, .. }) = step
                && sessions.settings.iter().any(|setting| setting.session == *session)
            {
                sessions.open(&self.server, session).await?;
            }
        }

        for step in case {
            sessions.run(&self.server, step).await?;
        }
        Ok(())
    }

    /// Returns whether the stored state is still that of the setup. If so, waits until the sessions of the last case have
    /// ended and released their locks.
    pub(super) async fn is_unchanged(&self) -> bool {
        const HELD: &str =
            "SELECT (SELECT count(*) FROM rotabase.sessions), (SELECT count(*) FROM pg_locks)";

        let observer = &self.setup.clients[DEFAULT_SESSION];
        // The read fails if the case has revoked the observer's privileges.
        if StoredState::read(&self.server, observer).await.as_ref() != Ok(&self.state) {
            return false;
        }

        let (idle, deadline) =
            (format!("{}|0", self.setup.clients.len()), Instant::now() + DEADLINE);
        while observer.one(HELD).await != idle {
            assert!(Instant::now() < deadline, "a session or a lock has outlived its case");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        true
    }
}

/// An empty database with four shards. `rotabase init` costs as much as a server's start, so the cases use copies of it.
#[derive(Default)]
pub(super) struct ShardedTemplate(OnceCell<TempDir>);

impl ShardedTemplate {
    fn start(&self) -> Server {
        let directory = self.0.get_or_init(|| {
            let directory = tempfile::tempdir().expect("a temporary directory");
            make_sharded(&directory.path().join("data"));
            directory
        });
        Server::start_on_copy(&directory.path().join("data"))
    }
}

/// The part of a server's state that outlives its sessions.
#[derive(PartialEq)]
struct StoredState {
    /// The sum of all shards' log positions. The logs contain the schedule, its histories and the idempotency keys.
    log_position: String,
    /// The files at the top of the data directory, which contain the roles, grants, views and server settings.
    files: BTreeMap<OsString, Vec<u8>>,
}

impl StoredState {
    async fn read(server: &Server, observer: &TestClient) -> Result<Self, String> {
        // The strong read of a table also makes the setup's writes visible to all later sessions.
        const POSITION: &str = "SET LOCAL rotabase.consistency = 'strong';
            SELECT pg_current_wal_lsn(), count(*) FROM airports";
        let rows = client::cells(&observer.0, POSITION, "").await;
        let rows = rows.map_err(|error| format!("cannot read the log position: {error:?}"))?;
        let log_position = rows[0][0].clone();

        let mut files = BTreeMap::new();
        for entry in std::fs::read_dir(server.data()).expect("a data directory") {
            let entry = entry.expect("a readable directory");
            if entry.path().is_file() {
                files.insert(entry.file_name(), std::fs::read(entry.path()).expect("a file"));
            }
        }
        Ok(Self { log_position, files })
    }
}

/// The sessions of a setup or a case.
#[derive(Default)]
struct Sessions {
    clients: BTreeMap<String, TestClient>,
    /// The SET statements of the setup. A new session begins with those that have its name.
    settings: Vec<Statement>,
    variables: Variables,
}

impl Sessions {
    async fn run(&mut self, server: &Server, step: &Step) -> Result<(), String> {
        match step {
            Step::Sharded => {}
            Step::Define(name, text) => self.variables.set(name, text),
            Step::Run(statement) => {
                self.open(server, &statement.session).await?;
                run_in_time(&self.clients[&statement.session], statement, &mut self.variables)
                    .await?;
            }
        }
        Ok(())
    }

    /// Connects a session, unless it is open.
    async fn open(&mut self, server: &Server, name: &str) -> Result<(), String> {
        if self.clients.contains_key(name) {
            return Ok(());
        }

        let client = TestClient::to(server).await;
        for setting in self.settings.iter().filter(|setting| setting.session == name) {
            run_in_time(&client, setting, &mut self.variables).await?;
        }
        self.clients.insert(name.to_owned(), client);
        Ok(())
    }
}

async fn run_in_time(
    client: &TestClient,
    statement: &Statement,
    variables: &mut Variables,
) -> Result<(), String> {
    let result = tokio::time::timeout(STATEMENT_LIMIT, run_statement(client, statement, variables));
    let result = result.await.unwrap_or_else(|_| Err("the statement has not ended".into()));
    result.map_err(|failure| format!("{}: {failure}", statement.location))
}

fn needs_shards(setup: &[Step], case: &[Step]) -> bool {
    setup.iter().chain(case).any(|step| matches!(step, Step::Sharded))
}

fn names_counter(step: &Step) -> bool {
    let text = match step {
        Step::Sharded => return false,
        Step::Define(_, text) => text.to_lowercase(),
        Step::Run(statement) => statement.sql.to_lowercase(),
    };
    COUNTER_NAMES.iter().any(|name| text.contains(name))
}
