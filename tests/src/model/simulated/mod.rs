//! Rounds of competing transactions for the deterministic simulation.
//!
//! This module does no I/O. It plans each round as SQL text, and checks the responses and the rows that the simulation
//! passes back.
//!
//! # Checks of a round
//!
//! - A serial order explains the stored rows, the legs' revisions, and each result that the manual promises to
//!   validate. The order respects real time, and includes the transactions that wrote or locked rows without storing an
//!   event. Revisions are not predicted in `DeletedRotations` or in the `Concurrent` workloads.
//! - No transaction overwrites a row that has changed since one of its queries returned it, unless the write is relative or
//!   guarded, or a locking query has returned the row again.
//! - Each row of any other result matches some state of that order. Only a query with `session` consistency under
//!   READ COMMITTED may return the older rows of a stale node.
//! - Every other query shows each acknowledged change of its rows, even if its transaction fails later. So does a
//!   committed write that found no row.
//! - An `AS OF` result has exactly the changes up to its timestamp. This check ends once a clock has jumped, because
//!   the result is then not final.
//! - If all transactions are SERIALIZABLE, the order of their timestamps explains every result.
//! - A failed transaction stores nothing, and an idempotency key is used at most once.
//! - Each error has its documented cause, and transactions that must wait for their rivals do not fail with 40001.
//!   `tests/src/model/simulated/errors.rs` has the conditions, and `conflicts.rs` beside it the causes of 40001
//!   under READ COMMITTED.

mod check;
mod conflicts;
mod errors;
mod forms;
mod past;
mod real_time;
mod script;
mod state;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use super::Failure;
use super::client::parse;
use super::concurrent::serial_order::OUTCOME_UNKNOWN;
use super::generator::{Generator, LEG_IDS, ROTATION_IDS};
use super::schedule::Schedule;
use super::schema::{GENERATED_ROTATIONS, Kind, Table};
use super::sql::{Ids, column_list};
use super::statement::Label;
use crate::random::SplitMix;
use check::{Attempt, Rule, Search};
use script::Script;
use state::State;
pub use workload::Workload;

/// The number of consecutive rounds with the same workload, apart from those that only restore its rows.
const ROUNDS_PER_WORKLOAD: u32 = 10;

/// The most clients in a round. The check may try all their orders.
const CLIENTS_MAX: usize = 5;

/// Lists the rotations of pipelines: their ids in the model and on the server, and the changes that inserted them.
const PIPELINED_ROTATIONS: &str = "SELECT substr(after ->> 'name', 6), rotation_id, transaction_id \
    FROM rotation_history WHERE version = 1 AND after ->> 'name' LIKE 'Line %'";

/// Rows in PostgreSQL's text format.
pub type TextRows = Vec<Vec<Option<String>>>;

/// The way in which a session sends its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionKind {
    /// One transaction, which ends at its first error. The last request commits.
    Transaction,
    /// Executions of one statement with text parameters, sent all at once. Each is a transaction.
    Pipeline,
    /// Queries of the past, up to the first error.
    PastReads,
}

/// The work of one session.
#[derive(Clone, Debug)]
pub struct SessionPlan {
    /// The way in which it sends the requests.
    pub kind: SessionKind,
    /// The settings with which the session starts.
    pub settings: Vec<(String, String)>,
    /// Query strings with their parameters.
    pub requests: Vec<(String, Vec<Option<String>>)>,
}

/// The response to one query string.
#[derive(Clone, Debug)]
pub struct Response {
    /// The simulated time of the request.
    pub began: Duration,
    /// The simulated time of the response.
    pub ended: Duration,
    /// The command tag and the rows of each statement.
    pub result: Result<Vec<(String, TextRows)>, ErrorResponse>,
}

impl Response {
    fn duration(&self) -> Duration {
        self.ended.saturating_sub(self.began)
    }
}

/// The fields of an error.
#[derive(Clone, Debug)]
pub struct ErrorResponse {
    /// The SQLSTATE.
    pub sqlstate: &'static str,
    /// The name of the violated constraint.
    pub constraint: Option<String>,
    /// The message and its detail.
    pub message: String,
}

impl ErrorResponse {
    /// Whether it reports a missing leader or an unknown outcome.
    pub fn is_outage(&self) -> bool {
        ["57P03", OUTCOME_UNKNOWN].contains(&self.sqlstate)
    }

    fn is_used_key(&self) -> bool {
        self.constraint.as_deref() == Some("changes_idempotency_key")
    }
}

/// The responses of one session, and the condition of its node.
#[derive(Clone, Debug)]
pub struct SessionResult {
    /// There are fewer than requests after an error or a crash.
    pub responses: Vec<Response>,
    /// Whether the node lacked the writes of the previous round when this one began.
    pub is_stale: bool,
    /// Whether the node's process has ended.
    pub has_crashed: bool,
}

/// The transactions that run at the same time.
#[derive(Debug)]
pub struct Round {
    /// One plan for each client.
    pub sessions: Vec<SessionPlan>,
    /// Whether a single client restores the rows for which later rounds compete.
    pub is_setup: bool,
    /// The kind of its transactions.
    pub workload: Workload,
    scripts: Vec<Script>,
    /// The tables whose past the last session reads.
    past_reads: Vec<Table>,
}

impl Round {
    /// Returns the queries that read the stored state. Run them once no write of the round can still commit.
    pub fn state_queries(&self) -> Vec<String> {
        let rows = |it: Table| format!("SELECT {} FROM {}", column_list(it.columns()), it.name());
        let others = [
            "SELECT note, id, changed_at FROM changes",
            "SELECT id, revision FROM legs",
            "SELECT code, version FROM airports",
        ];

        let mut queries = others.map(str::to_owned).to_vec();
        queries.extend(Table::ALL.map(rows));
        if self.scripts.iter().any(Script::is_pipelined) {
            queries.push(PIPELINED_ROTATIONS.to_owned());
        }
        queries
    }
}

/// Groups the scripts that share a session.
fn by_session(scripts: &[Script]) -> impl Iterator<Item = &[Script]> {
    scripts.chunk_by(|one, next| one.is_pipelined() && next.is_pipelined())
}

/// An event or a condition that the simulation has observed during a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Incident {
    /// A shard has begun a new term.
    LeaderChange,
    /// A message was lost, or a process has ended.
    BrokenConnection,
    /// A write or a sync has failed.
    DiskError,
    /// A clock has jumped, in this round or an earlier one.
    WrongClock,
    /// A node has not applied the round's writes.
    Lag,
    /// Queues and retries have shrunk limits, which even a few sessions can reach.
    SmallLimits,
}

/// The incidents of one round.
pub type Incidents = BTreeSet<Incident>;

/// Plans and checks the rounds of one seed, starting from an empty database.
#[derive(Debug)]
pub struct Rounds {
    seed: u64,
    only: Option<Workload>,
    ids: Ids,
    /// The labels of pipelined changes, by their ids. All changes of a session have the same note.
    pipelined: BTreeMap<String, Label>,
    state: State,
    /// The states since a node began to lag.
    missed: Vec<State>,
    /// The number of checked rounds, apart from setups.
    step: u32,
    is_set_up: bool,
    last_label: Label,
    counts: [usize; 3],
}

impl Rounds {
    /// Creates the rounds of a seed. The seed chooses their workloads, unless `only` names one.
    pub fn new(seed: u64, only: Option<Workload>) -> Self {
        let random = SplitMix::new(seed);
        let pool = |count| {
            // Model ids must sort as the UUIDs do.
            let mut ids: Vec<_> = (0..count).map(|_| random.uuid().to_string()).collect();
            ids.sort();
            (0..).zip(ids).collect()
        };
        let ids = Ids { legs: pool(LEG_IDS), rotations: pool(ROTATION_IDS), ..Ids::default() };

        let state = State::default();
        Self {
            seed,
            only,
            ids,
            pipelined: BTreeMap::new(),
            state,
            missed: Vec::new(),
            step: 0,
            is_set_up: false,
            last_label: 0,
            counts: [0; 3],
        }
    }

    /// Returns the numbers of committed, failed and unknown transactions.
    pub fn counts(&self) -> [usize; 3] {
        self.counts
    }

    fn workload(&self) -> Workload {
        let phase = u64::from(self.step / ROUNDS_PER_WORKLOAD);
        let random = SplitMix::new(!self.seed.rotate_left(32) ^ phase);
        self.only.unwrap_or(*random.pick(&Workload::ALL))
    }

    /// Plans the next round, which must be checked before the following one is planned.
    pub fn plan(&mut self) -> Round {
        let is_first = self.step.is_multiple_of(ROUNDS_PER_WORKLOAD);
        if is_first {
            // The model cannot undo the revision bumps of another workload.
            self.state.database.changes.clear();
        }

        // Each round has its own generator, so the winner of one race does not shift all later random choices.
        let random = &SplitMix::new(self.seed.rotate_left(32) ^ u64::from(self.step));
        let generator = Generator { random, model: &self.state.database, step: self.step };
        let (workload, first) = (self.workload(), self.last_label + 1);
        let clients = 2 + random.index(CLIENTS_MAX - 1);
        let clients = if workload == Workload::StaleWrites { CLIENTS_MAX } else { clients };
        let mut scripts = workload.scripts(&generator, &self.state, (first..).take(clients));

        // Locks hide some races of COMMIT. A named workload therefore keeps its levels, as does every other drawn one.
        let is_mixed = self.only.is_none() && !(self.step / ROUNDS_PER_WORKLOAD).is_multiple_of(2);
        if is_mixed || workload.aims_at_locking() {
            workload.prefer_read_committed(&mut scripts, random);
        }

        let setup =
            (!self.is_set_up).then(|| workload.setup(&generator, first, is_first)).flatten();
        let is_setup = setup.is_some();
        let scripts = setup.map_or(scripts, |script| vec![script]);

        let plan_session = |scripts: &[Script]| {
            scripts.iter().map(|it| it.plan(&self.ids, random)).reduce(|mut session, next| {
                session.requests.extend(next.requests);
                session
            })
        };
        let mut sessions: Vec<_> = by_session(&scripts).filter_map(plan_session).collect();
        let past_reads = if is_setup { Vec::new() } else { workload.past_reads(&generator) };
        if !past_reads.is_empty() {
            sessions.push(past::plan(&past_reads));
        }

        self.last_label = scripts.last().map_or(first, |script| script.label);
        Round { sessions, is_setup, workload, scripts, past_reads }
    }

    /// Checks the results of a round's sessions against those of [`Round::state_queries`].
    pub fn check(
        &mut self,
        round: &Round,
        sessions: &[SessionResult],
        stored: &[TextRows],
        incidents: &Incidents,
    ) -> Result<(), Failure> {
        let title = format!("round {} of {} with {incidents:?}", self.step, round.workload.name());
        self.advance(round, sessions, stored, incidents)
            .map_err(|failure| format!("{title}: {failure}{}", transcript(round, sessions)))
    }

    fn advance(
        &mut self,
        round: &Round,
        sessions: &[SessionResult],
        stored: &[TextRows],
        incidents: &Incidents,
    ) -> Result<(), Failure> {
        let [changes, revisions, versions, tables @ ..] = stored else {
            return Err("the state queries have no results".to_owned());
        };
        for row in tables.get(Table::ALL.len()).into_iter().flatten() {
            self.read_pipelined(row).ok_or_else(|| format!("no pipeline inserted {row:?}"))?;
        }
        let times = self.read_changes(changes, round)?;
        let rows = self.read_rows(tables)?;
        let counters = |rows, key| -> BTreeMap<_, _> {
            let rows = parse(rows, &[key, Kind::Integer], &self.ids);
            rows.iter().filter_map(|it| Some((it[0].clone(), it[1].number()?))).collect()
        };
        let (revisions, versions) =
            (counters(revisions, Kind::LegId), counters(versions, Kind::Text));

        let mut attempts = Vec::new();
        for (scripts, session) in by_session(&round.scripts).zip(sessions) {
            for (index, script) in scripts.iter().enumerate() {
                let stored_at = times.get(&script.label);
                attempts.push(Attempt::new(script, (session, index), stored_at, &self.ids));
            }
        }
        errors::check(&attempts, &self.state.database.committed, incidents)?;
        let last_session = sessions.last().ok_or("the round has no session")?;
        let past_reads = past::reads(&round.past_reads, last_session, incidents, &self.ids)?;

        let search = Search {
            start: &self.state,
            missed: &self.missed,
            attempts: &attempts,
            past_reads: &past_reads,
            rows: &rows,
            revisions: (!round.is_setup && round.workload.counts_revisions()).then_some(&revisions),
        };
        let mut path = search.find(Rule::RealTime)?;
        if round.scripts.iter().all(Script::is_serializable) {
            search.find(Rule::Snapshots)?;
        }

        self.state = State { revisions, versions, ..path.pop().expect("an order has a start") };
        if incidents.contains(&Incident::Lag) {
            self.missed.extend(path);
        } else {
            self.missed.clear();
        }

        for attempt in &attempts {
            let failed = if attempt.is_unknown() { 2 } else { 1 };
            self.counts[if attempt.is_acknowledged() { 0 } else { failed }] += 1;
        }
        self.is_set_up = round.is_setup && attempts.iter().all(Attempt::is_settled);
        self.step += u32::from(!round.is_setup);
        Ok(())
    }

    /// Records a row of [`PIPELINED_ROTATIONS`].
    fn read_pipelined(&mut self, row: &[Option<String>]) -> Option<()> {
        let [Some(number), Some(rotation), Some(change)] = row else { return None };
        let number: i64 = number.parse().ok()?;

        self.ids.rotations.insert(number, rotation.clone());
        self.pipelined.insert(change.clone(), Label::try_from(number - GENERATED_ROTATIONS).ok()?);
        Some(())
    }

    /// Records the ids of the changes, and returns their timestamps. Those of earlier rounds must be the same as before.
    fn read_changes(
        &mut self,
        rows: &TextRows,
        round: &Round,
    ) -> Result<BTreeMap<Label, String>, Failure> {
        let (mut ids, mut times) = (BTreeMap::new(), BTreeMap::new());
        for row in rows {
            let unlabelled = || format!("no client requested the change {row:?}");
            let [Some(note), Some(id), Some(time)] = row.as_slice() else {
                return Err(unlabelled());
            };
            let label = self.pipelined.get(id).copied().or_else(|| note.parse().ok());
            let label = label.ok_or_else(unlabelled)?;
            if ids.insert(label, id.clone()).is_some() {
                return Err(format!("transaction {label} was stored twice"));
            }
            times.insert(label, time.clone());
        }

        if !ids.range(..round.scripts[0].label).eq(&self.ids.changes) {
            return Err("a change of an earlier round has appeared or vanished".to_owned());
        }
        self.ids.changes = ids;
        Ok(times)
    }

    fn read_rows(&self, tables: &[TextRows]) -> Result<Schedule, Failure> {
        let mut schedule = Schedule::default();
        for (table, rows) in Table::ALL.into_iter().zip(tables) {
            let kinds: Vec<Kind> = table.columns().iter().map(|it| it.kind()).collect();
            for row in parse(rows, &kinds, &self.ids).into_iter().map(|it| table.row(it)) {
                if let Some(other) = schedule.rows.insert(table.key(&row), row) {
                    return Err(format!("two rows have the key {:?}", table.key(&other)));
                }
            }
        }
        Ok(schedule)
    }
}

/// Lists the requests of a round by session, with their times and responses.
fn transcript(round: &Round, sessions: &[SessionResult]) -> String {
    let mut text = String::new();
    for (plan, SessionResult { responses, is_stale, .. }) in round.sessions.iter().zip(sessions) {
        let settings: Vec<_> =
            plan.settings.iter().map(|it| format!("{}={}", it.0, it.1)).collect();
        let node = if *is_stale { " on a stale node" } else { "" };
        write!(text, "\n    -- {}{node}", settings.join(" ")).expect("a String accepts all writes");

        for (index, (sql, parameters)) in plan.requests.iter().enumerate() {
            let response = responses.get(index).map_or_else(
                || "no response".to_owned(),
                |it| format!("{:?} to {:?}: {:?}", it.began, it.ended, it.result),
            );
            write!(text, "\n    {sql}; -- {parameters:?} {response}")
                .expect("a String accepts all writes");
        }
    }
    text
}
