//! Runs transcripts whose sessions wait for each other. All cases share the caller's servers.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;

use super::expectation::Outcome;
use super::parse::{self, Statement, Step, Transcript};
use super::{Variables, check, input_of, outcome_of};
use crate::client::TestClient;

/// The step by which the pauses between checks for a wait grow. A wait at another node appears only after a second.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The name of a case, and either the rows of the query `$stored` after it or its first mismatch.
pub type CaseResult = (String, Result<Vec<String>, String>);

/// Runs all cases. The sessions of a case take turns among `conninfos`, and each case starts at the next one.
pub async fn run(file: &Path, conninfos: &[String]) -> Vec<CaseResult> {
    let mut nodes = Vec::new();
    for conninfo in conninfos {
        nodes.push(Node { conninfo, observer: TestClient::open(conninfo).await });
    }

    let Transcript { setup, cases } = parse::transcript(file);
    let mut results = Vec::new();
    for (name, steps) in cases {
        let steps = [&setup[..], &steps].concat();
        results.push((name, run_case(&steps, &nodes).await));
        nodes.rotate_left(1);
    }
    results
}

async fn run_case(steps: &[Step], nodes: &[Node<'_>]) -> Result<Vec<String>, String> {
    let (mut sessions, mut variables) = (BTreeMap::new(), Variables::default());
    for step in steps {
        match step {
            Step::Sharded => return Err("a case cannot change the shared servers".to_owned()),
            Step::Define(name, text) => variables.set(name, text),
            Step::Run(statement) => {
                let mut session = match sessions.remove(&statement.session) {
                    Some(session) => session,
                    None => Session::open(&nodes[sessions.len() % nodes.len()]).await,
                };
                let result = session.run(statement, &mut variables).await;
                result.map_err(|failure| format!("{}: {failure}", statement.location))?;
                sessions.insert(&statement.session, session);
            }
        }
    }

    if let Some((name, _)) = sessions.iter().find(|it| it.1.pending.is_some()) {
        return Err(format!("the last result of session {name} is not checked"));
    }
    Ok(nodes[0].observer.rows(&variables.expand("$stored")?).await)
}

struct Node<'a> {
    conninfo: &'a str,
    /// A session without a transaction. Only a session of the same node can see that another one waits.
    observer: TestClient,
}

struct Session<'a> {
    client: Arc<TestClient>,
    observer: &'a TestClient,
    process: String,
    /// The statement whose result the transcript has not checked yet.
    pending: Option<JoinHandle<Outcome>>,
}

impl<'a> Session<'a> {
    async fn open(node: &'a Node<'_>) -> Self {
        let client = Arc::new(TestClient::open(node.conninfo).await);
        let process = client.one("SELECT pg_backend_pid()").await;
        Self { client, observer: &node.observer, process, pending: None }
    }

    async fn run(
        &mut self,
        statement: &Statement,
        variables: &mut Variables,
    ) -> Result<(), String> {
        let (sql, input) = (variables.expand(&statement.sql)?, input_of(statement, variables)?);
        if let Some(pending) = self.pending.take() {
            let outcome = pending.await.expect("no statement panics");
            if sql == "\\result" || outcome.has_failed() {
                return check(&sql, &outcome, statement, variables);
            }
        }

        let must_wait = statement.expected == ["waits"];
        if !must_wait && statement.expected != ["may wait"] {
            let outcome = outcome_of(&self.client, &sql, &input).await;
            return check(&sql, &outcome, statement, variables);
        }

        let client = Arc::clone(&self.client);
        let task = tokio::spawn(async move { outcome_of(&client, &sql, &input).await });
        if !self.is_blocked_during(&task).await && must_wait {
            let outcome = task.await.expect("no statement panics");
            return Err(format!("expected a wait, found {:?}", outcome.lines()));
        }
        self.pending = Some(task);
        Ok(())
    }

    /// Returns true once the session waits for a lock, or false once its statement has ended.
    async fn is_blocked_during(&self, statement: &JoinHandle<Outcome>) -> bool {
        let blockers = format!("SELECT pg_blocking_pids({})", self.process);
        let mut pause = POLL_INTERVAL;
        while !statement.is_finished() {
            tokio::time::sleep(pause).await;
            if self.observer.one(&blockers).await != "{}" {
                return true;
            }
            pause += POLL_INTERVAL;
        }
        false
    }
}
