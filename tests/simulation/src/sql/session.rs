//! Runs a client's requests in a session on a simulated node.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use rotabase_database::internal::session::{ClientInfo, Execution, Session, SessionApi as _};
use rotabase_database::{Error, Result};
use rotabase_queries::types::Datum;
use rotabase_raft::type_config::NodeId;
use rotabase_tests::model::simulated::{
    ErrorResponse, Response, SessionKind, SessionPlan, SessionResult, TextRows,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::clients::World;
use crate::faults::restart_failed;
use crate::host::Process;
use crate::random::SeededRandom;
use crate::tasks::Tasks;

/// The role of all sessions, except those that check privileges.
pub(super) const SUPERUSER: &str = "rotabase";

/// A statement that runs into this timeout counts as a hang.
const STATEMENT_TIMEOUT: &str = "40s";

/// The time limit of a session, for a hang that its statement's timeout does not end.
const SESSION_TIMEOUT: Duration = Duration::from_secs(90);

/// The interval at which a waiting client checks whether its node has crashed.
const CRASH_POLL: Duration = Duration::from_millis(100);

/// One client of a round.
pub(super) struct Client {
    pub(super) process: Process,
    /// Whether the node lacks the writes of the previous round.
    pub(super) is_stale: bool,
    pub(super) plan: SessionPlan,
    /// The longest pause between two requests.
    pub(super) pause_milliseconds: u64,
    pub(super) random: SeededRandom,
    /// Becomes true when the client sends its last request, or stops before it.
    pub(super) committing: watch::Sender<bool>,
}

impl Client {
    /// Returns the responses up to the first error, or up to a crash of the node.
    pub(super) async fn run(self, world: &Arc<World>) -> Result<SessionResult, String> {
        let (life, is_stale, tasks) = (self.process.life, self.is_stale, &world.tasks);
        let committing = self.committing.clone();
        let (sender, mut receiver) = mpsc::channel(self.plan.requests.len());
        if self.plan.kind == SessionKind::Pipeline {
            tasks.start(Some(life), Box::pin(self.send_pipeline(Arc::clone(tasks), sender)));
        } else {
            tasks.start(Some(life), Box::pin(self.send_requests(Arc::clone(tasks), sender)));
        }

        let mut responses = Vec::new();
        let receiving = async {
            loop {
                match timeout(CRASH_POLL, receiver.recv()).await {
                    Ok(Some(response)) => responses.push(response),
                    Err(_) if tasks.is_alive(life) => restart_failed(world),
                    Ok(None) | Err(_) => return,
                }
            }
        };
        let ended = timeout(SESSION_TIMEOUT, receiving).await;
        committing.send_replace(true);
        ended
            .map_err(|_| format!("a session on node {} hangs after {responses:?}", life.node_id))?;
        Ok(SessionResult { responses, is_stale, has_crashed: !tasks.is_alive(life) })
    }

    async fn send_requests(self, tasks: Arc<Tasks>, responses: mpsc::Sender<Response>) {
        let SessionPlan { settings, requests, .. } = self.plan;
        let mut session =
            connect(&self.process, SUPERUSER, settings).expect("the settings are valid");

        for (index, (sql, parameters)) in requests.iter().enumerate() {
            // A single request may meet any step of a longer transaction.
            let pauses = if requests.len() == 1 { 3 } else { 1 };
            sleep(self.random.milliseconds(0, pauses * self.pause_milliseconds)).await;
            if index + 1 == requests.len() {
                self.committing.send_replace(true);
            }

            let began = tasks.elapsed();
            let result = execute(&mut session, sql, parameters).await.map_err(error_response);
            tasks.note(format!("node {}: {sql}: {result:?}", self.process.life.node_id));

            let has_failed = result.is_err();
            let response = Response { began, ended: tasks.elapsed(), result };
            if responses.try_send(response).is_err() || has_failed {
                return;
            }
        }
    }

    /// Executes all requests as the protocol layer does when they arrive together, each with its own Sync.
    async fn send_pipeline(self, tasks: Arc<Tasks>, responses: mpsc::Sender<Response>) {
        let SessionPlan { mut settings, requests, .. } = self.plan;
        // A session with a timeout executes one statement at a time.
        settings.push(("statement_timeout".to_owned(), "0".to_owned()));
        let mut session =
            connect(&self.process, SUPERUSER, settings).expect("the settings are valid");

        let mut runs: VecDeque<Vec<Datum>> =
            requests.iter().map(|it| it.1.iter().flatten().map(Datum::text).collect()).collect();
        let mut began = tasks.elapsed();
        let prepared = session.prepare(&requests[0].0, &[]).await;
        sleep(self.random.milliseconds(0, self.pause_milliseconds)).await;

        while !runs.is_empty() {
            let results = match &prepared {
                Ok(prepared) => session.execute_pipelined(prepared, &mut runs).await,
                Err(error) => runs.drain(..).map(|_| Err(error.clone())).collect(),
            };
            let tags: Vec<_> = results.into_iter().map(|it| it.map(command_tag)).collect();

            for tag in tags {
                if tag.is_err() {
                    session.fail();
                }
                let result = session.sync().await.and(tag).map(|tag| vec![(tag, Vec::new())]);
                let result = result.map_err(error_response);
                tasks.note(format!("node {}: pipeline: {result:?}", self.process.life.node_id));
                if responses.try_send(Response { began, ended: tasks.elapsed(), result }).is_err() {
                    return;
                }
            }
            began = tasks.elapsed();
        }
    }
}

/// The rows of a query string's last statement, or its error.
pub(super) type LastRows = std::result::Result<TextRows, ErrorResponse>;

/// A session whose requests can depend on the results of other sessions. It ends when it is dropped.
pub(super) struct OpenSession {
    pub(super) node_id: NodeId,
    requests: mpsc::Sender<(String, oneshot::Sender<LastRows>)>,
}

impl OpenSession {
    /// Logs in at once, so `user` must exist.
    pub(super) fn new(world: &World, process: &Process, user: &'static str) -> Self {
        let (requests, mut receiver) = mpsc::channel::<(String, oneshot::Sender<LastRows>)>(1);
        let (life, process, tasks) = (process.life, process.clone(), Arc::clone(&world.tasks));
        let serving = async move {
            let mut connected = connect(&process, user, Vec::new());
            while let Some((sql, response)) = receiver.recv().await {
                let result = match &mut connected {
                    Ok(session) => execute(session, &sql, &[]).await,
                    Err(error) => Err(error.clone()),
                };
                let rows = result.map(|mut it| it.pop().unwrap_or_default().1);
                let rows = rows.map_err(error_response);
                tasks.note(format!("node {}: {sql}: {rows:?}", life.node_id));
                // The caller may have timed out.
                let _ = response.send(rows);
            }
        };
        world.tasks.start(Some(life), Box::pin(serving));
        Self { node_id: life.node_id, requests }
    }

    /// Runs a query string. Panics if the node hangs or crashes.
    pub(super) async fn run(&self, sql: impl Into<String>) -> LastRows {
        let (sender, response) = oneshot::channel();
        self.requests.try_send((sql.into(), sender)).expect("the session is idle");
        let response = timeout(SESSION_TIMEOUT, response).await;
        response.ok().and_then(std::result::Result::ok).expect("a running node responds")
    }
}

fn command_tag(execution: Execution) -> String {
    let Execution::Done(tag) = execution else { panic!("a pipelined write returns no rows") };
    tag
}

fn error_response(error: Error) -> ErrorResponse {
    ErrorResponse {
        sqlstate: error.state.0,
        constraint: error.constraint.as_deref().map(str::to_owned),
        message: format!("{} ({})", error.message, error.detail.unwrap_or_default()),
    }
}

fn connect(process: &Process, user: &str, mut settings: Vec<(String, String)>) -> Result<Session> {
    settings.insert(0, ("statement_timeout".to_owned(), STATEMENT_TIMEOUT.to_owned()));
    let database = process.database.as_ref().expect("each node of the SQL mode has a database");
    database.session_of(user, ClientInfo { settings, ..ClientInfo::default() })
}

/// Runs a query string, and returns the command tag and the rows of each statement.
async fn execute(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> Result<Vec<(String, TextRows)>> {
    let replies = session.run_text(sql, parameters, usize::MAX).await?;
    Ok(replies.iter().map(|reply| (reply.tag.clone(), reply.text_rows(session))).collect())
}

/// Returns the rows of each query.
pub(super) async fn query_all(process: Process, queries: Vec<String>) -> Result<Vec<TextRows>> {
    let (mut session, mut results) = (connect(&process, SUPERUSER, Vec::new())?, Vec::new());
    for sql in &queries {
        results.extend(execute(&mut session, sql, &[]).await?.into_iter().map(|it| it.1));
    }
    Ok(results)
}
