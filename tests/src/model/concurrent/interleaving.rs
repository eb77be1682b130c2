//! Runs the scripts of a round in a seeded interleaving.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use tokio::sync::watch;

use super::workload::Script;
use crate::model::Failure;
use crate::model::client::Client;
use crate::model::deployment::NODES;
use crate::model::harness::Harness;
use crate::model::statement::{Outcome, Statement};
use crate::random::SplitMix;

/// The time after which a statement is assumed to wait for another client, and the next step starts.
const BLOCKED_AFTER: Duration = Duration::from_millis(40);

/// A script and the results of its statements, up to the first error.
#[derive(Debug)]
pub(super) struct Attempt {
    pub(super) script: Script,
    pub(super) outcomes: Vec<Outcome>,
    /// The duration of the last statement that ran.
    pub(super) last_duration: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// The client with this index sends its next statement.
    Statement(usize),
    /// Up to three shards change their leader.
    Transfer { offset: usize },
}

#[derive(Debug)]
pub(super) struct Interleaving {
    steps: Vec<Step>,
    /// The index of the first step that starts without waiting for its predecessor. All later steps race too.
    race_from: usize,
    bind: bool,
}

/// The progress of a round, in indexes of steps.
#[derive(Debug, Default)]
struct Progress {
    started: usize,
    finished: BTreeSet<usize>,
}

impl Interleaving {
    pub(super) fn new(random: &SplitMix, scripts: &[Script], has_transfers: bool) -> Self {
        let mut steps = Vec::new();
        for (client, script) in scripts.iter().enumerate() {
            for _ in &script.statements {
                steps.insert(random.index(steps.len() + 1), Step::Statement(client));
            }
        }
        if has_transfers && random.chance(500) {
            let transfer = Step::Transfer { offset: random.index(NODES) };
            steps.insert(1 + random.index(steps.len() - 1), transfer);
        }
        let race_from = *random.pick(&[0, random.index(steps.len()), steps.len()]);
        Self { steps, race_from, bind: random.chance(500) }
    }

    /// Runs one script on each client, and adds the results to the transcript in the planned order.
    pub(super) async fn run(
        &self,
        harness: &mut Harness,
        clients: &[Client],
        scripts: Vec<Script>,
    ) -> Result<Vec<Attempt>, Failure> {
        let progress = watch::Sender::new(Progress::default());
        let attempts = clients.iter().zip(scripts).enumerate().map(|(index, (client, script))| {
            self.attempt(harness, (index, client), script, &progress)
        });
        let (attempts, ()) = tokio::join!(try_join_all(attempts), self.pace(harness, &progress));
        let attempts = attempts?;
        let mut results: Vec<_> =
            attempts.iter().map(|it| it.script.statements.iter().zip(&it.outcomes)).collect();
        for (index, step) in self.steps.iter().enumerate() {
            if index == self.race_from {
                harness.note("-- the clients race from here on");
            }
            match *step {
                Step::Transfer { .. } => harness.note("-- leader transfer"),
                Step::Statement(client) => {
                    let Some((statement, outcome)) = results[client].next() else { continue };
                    harness.record(&format!("/* client {client} */ "), statement, outcome);
                }
            }
        }
        Ok(attempts)
    }

    /// Starts the steps in order.
    async fn pace(&self, harness: &Harness, progress: &watch::Sender<Progress>) {
        let mut updates = progress.subscribe();
        for (index, step) in self.steps.iter().enumerate() {
            let started = if index < self.race_from { index + 1 } else { self.steps.len() };
            progress.send_modify(|progress| progress.started = started);
            if let Step::Transfer { offset } = step {
                harness.deployment.transfer_leaders(*offset).await;
            } else if index < self.race_from {
                let finished = updates.wait_for(|progress| progress.finished.contains(&index));
                // After a timeout the statement keeps running beside the following steps.
                drop(tokio::time::timeout(BLOCKED_AFTER, finished).await);
            }
        }
    }

    async fn attempt(
        &self,
        harness: &Harness,
        (index, client): (usize, &Client),
        script: Script,
        progress: &watch::Sender<Progress>,
    ) -> Result<Attempt, Failure> {
        let mut updates = progress.subscribe();
        let steps = (0..self.steps.len()).filter(|it| self.steps[*it] == Step::Statement(index));
        let (mut outcomes, mut last_duration) = (Vec::new(), Duration::ZERO);
        for (step, statement) in steps.zip(&script.statements) {
            if outcomes.last().is_none_or(Outcome::is_ok) {
                drop(updates.wait_for(|progress| progress.started > step).await);
                let start = Instant::now();
                let outcome = client.execute(statement, &harness.ids, self.bind).await;
                last_duration = start.elapsed();
                let is_open =
                    script.statements.len() > 1 && !matches!(statement, Statement::Commit);
                if outcome.is_err() && is_open {
                    client.query("ROLLBACK").await?;
                }
                outcomes.push(outcome);
            }
            progress.send_modify(|progress| progress.finished.extend([step]));
        }
        Ok(Attempt { script, outcomes, last_duration })
    }
}
