//! One request or transaction on a connection of its own, and the record of its times and results.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use super::definition::{Object, Verb, airport_code};
use super::orders::Window;
use super::servers::{Address, REPLICA};
use super::workload::select_all;
use crate::http::try_ask_at;
use crate::model::client::{Client, parse};
use crate::model::concurrent::serial_order::is_read_committed;
use crate::model::schema::{Kind, Table, Value};
use crate::model::sql::{Ids, Request};
use crate::model::statement::{Label, Outcome, Reply, ServerError, Statement, Write, describe};

/// The errors after which nothing is stored, and which make no claim about the data.
const RETRYABLE: [&str; 6] = ["57P03", "57P01", "57014", "53100", "40001", "40P01"];

/// The errors after which a write may or may not be stored. A broken connection has no SQLSTATE.
const UNKNOWN: [&str; 2] = ["08007", ""];

/// The `max_lag` of readiness checks.
pub(super) const MAX_LAG: Duration = Duration::from_secs(1);

/// The allowance for differences between the servers' timestamps and the test's monotonic clock.
pub(super) const CLOCK_ERROR: Duration = Duration::from_millis(20);

/// The kinds of answers that a run counts.
pub(super) const KINDS: [&str; 13] = [
    "single write",
    "transaction",
    "READ COMMITTED transaction",
    "change of a definition",
    "UTC offset",
    "login",
    "read of a definition",
    "eventual read",
    "session read",
    "strong read",
    "default read",
    "read after /readyz",
    "AS OF read",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Level {
    Eventual,
    Session,
    Strong,
    /// No setting, which means `strong` on a member and `session` on the replica.
    Default,
    /// An `eventual` read after `/readyz` has accepted [`MAX_LAG`].
    Ready,
    /// A `session` read of the state at this time before the request.
    AsOf(Duration),
}

#[derive(Clone, Debug)]
pub(super) enum Action {
    /// One statement, or several between BEGIN and COMMIT.
    Script(Vec<Statement>),
    /// An INSERT of one airport, which is sent with a second, unused code so that it can span shards. The model omits
    /// that row, because a skipped row and an inserted one need not belong to one state.
    InsertPair(Statement),
    Read(Table),
    Define(Object, Verb),
}

#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) action: Action,
    pub(super) level: Level,
}

impl Plan {
    pub(super) fn kind(&self) -> &'static str {
        match (&self.action, self.level) {
            _ if self.is_read_committed() => "READ COMMITTED transaction",
            (Action::Script(statements), _) if statements.len() > 1 => "transaction",
            (Action::Script(_) | Action::InsertPair(_), _) => "single write",
            (Action::Define(_, verb), _) if verb.is_change() => "change of a definition",
            (Action::Define(Object::Zone, Verb::Use), _) => "UTC offset",
            (Action::Define(Object::Role, Verb::Use), _) => "login",
            (Action::Define(..), _) => "read of a definition",
            (Action::Read(_), Level::Eventual) => "eventual read",
            (Action::Read(_), Level::Session) => "session read",
            (Action::Read(_), Level::Strong) => "strong read",
            (Action::Read(_), Level::Default) => "default read",
            (Action::Read(_), Level::Ready) => "read after /readyz",
            (Action::Read(_), Level::AsOf(_)) => "AS OF read",
        }
    }

    pub(super) fn is_write(&self) -> bool {
        match self.action {
            Action::Script(_) | Action::InsertPair(_) => true,
            Action::Read(_) => false,
            Action::Define(object, verb) => {
                verb.is_change() || (object, verb) == (Object::Zone, Verb::Use)
            }
        }
    }

    pub(super) fn is_read_committed(&self) -> bool {
        is_read_committed(self.statements())
    }

    fn is_login(&self) -> bool {
        matches!(self.action, Action::Define(Object::Role, Verb::Use))
    }

    /// The statements with which the plan writes rows of the model.
    pub(super) fn statements(&self) -> &[Statement] {
        match &self.action {
            Action::Script(statements) => statements,
            Action::InsertPair(statement) => std::slice::from_ref(statement),
            Action::Read(_) | Action::Define(..) => &[],
        }
    }
}

#[derive(Debug)]
pub(super) struct Operation {
    pub(super) plan: Plan,
    pub(super) server: Address,
    round: u32,
    pub(super) label: Label,
    /// The connection, if it was opened in advance.
    client: Option<Client>,
    pub(super) started: Instant,
    pub(super) ended: Instant,
    /// For an `AS OF` read, the earliest and the latest time that its timestamp can denote.
    as_of: Option<[Instant; 2]>,
    /// The results up to the first error.
    pub(super) outcomes: Vec<Outcome>,
}

/// Whether an error leaves the request without an answer.
pub(super) fn is_unavailable(error: &ServerError) -> bool {
    RETRYABLE.iter().chain(&UNKNOWN).any(|it| *it == error.sqlstate)
}

/// Returns a time as an SQL expression.
pub(super) fn timestamp(time: SystemTime) -> String {
    let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).expect("a time after 1970");
    format!("to_timestamp({:.6})", since_epoch.as_secs_f64())
}

/// Returns the connection string of a session. Its changes get the note `note`.
pub(super) fn conninfo(server: &Address, level: Level, note: &str) -> String {
    let consistency = match level {
        Level::Eventual | Level::Ready => "-c rotabase.consistency=eventual",
        Level::Session | Level::AsOf(_) => "-c rotabase.consistency=session",
        Level::Strong => "-c rotabase.consistency=strong",
        Level::Default => "",
    };
    format!(
        "{} options='-c TimeZone=UTC -c statement_timeout=20s {consistency} -c rotabase.note={note}'",
        server.conninfo
    )
}

/// Runs a statement of [`Object::sql`].
pub(super) async fn define(client: &Client, verb: Verb, sql: &str) -> Outcome {
    let (rows, count) = client.simple_query(sql).await?;
    Ok(if verb.is_change() {
        Reply::Count(usize::try_from(count).expect("a small count"))
    } else {
        Reply::Rows(parse(&rows, &[Kind::Integer], &Ids::default()))
    })
}

fn earlier(time: Instant, by: Duration) -> Instant {
    time.checked_sub(by).expect("the host started before the cluster")
}

impl Operation {
    pub(super) fn new(plan: Plan, server: Address, round: u32, label: Label) -> Self {
        let (started, ended, outcomes) = (Instant::now(), Instant::now(), Vec::new());
        Self { plan, server, round, label, client: None, started, ended, as_of: None, outcomes }
    }

    fn conninfo(&self) -> String {
        let is_labelled = !self.plan.statements().is_empty();
        let note = if is_labelled { self.label.to_string() } else { String::new() };
        conninfo(&self.server, self.plan.level, &note)
    }

    /// Connects in advance, so that the request later reaches a server that accepts no logins.
    pub(super) async fn connected(mut self) -> Self {
        if !self.plan.is_login() {
            self.client = Client::open(&self.conninfo()).await.ok();
        }
        self
    }

    pub(super) async fn run(mut self, ids: Arc<Ids>) -> Self {
        self.started = Instant::now();
        let last = self.send(&ids).await;
        self.ended = Instant::now();
        self.outcomes.push(last);
        self
    }

    /// Returns the last result, and records the earlier ones.
    async fn send(&mut self, ids: &Ids) -> Outcome {
        if self.plan.level == Level::Ready {
            self.check_readiness().await?;
        }
        if self.plan.is_login() {
            let conninfo = format!("{} user={}", self.conninfo(), Object::Role.name(self.round));
            return Client::open(&conninfo).await.map(|_| Reply::Count(0));
        }
        let client = match self.client.take() {
            Some(client) => client,
            None => Client::open(&self.conninfo()).await?,
        };
        if let Level::AsOf(age) = self.plan.level {
            let (first, time, last) = (Instant::now(), SystemTime::now(), Instant::now());
            self.as_of =
                Some([earlier(first, age + CLOCK_ERROR), earlier(last + CLOCK_ERROR, age)]);
            let time = timestamp(time - age);
            let sql = format!("SELECT set_config('rotabase.as_of', {time}::text, false)");
            client.simple_query(&sql).await?;
        }
        let bind = self.label.is_multiple_of(2);
        match &self.plan.action {
            Action::Script(statements) => {
                let (last, others) = statements.split_last().expect("a statement");
                for statement in others {
                    self.outcomes.push(Ok(client.execute(statement, ids, bind).await?));
                }
                client.execute(last, ids, bind).await
            }
            Action::InsertPair(insert) => {
                match client.execute(&self.pair(insert), ids, bind).await? {
                    // A count of 0 becomes one that the model never predicts.
                    Reply::Count(count) => Ok(Reply::Count(count.wrapping_sub(1))),
                    rows @ Reply::Rows(_) => Ok(rows),
                }
            }
            Action::Read(table) => client.execute(&select_all(*table), ids, false).await,
            Action::Define(object, verb) => {
                define(&client, *verb, &object.sql(*verb, self.round, self.label)).await
            }
        }
    }

    fn pair(&self, insert: &Statement) -> Statement {
        let mut insert = insert.clone();
        if let Statement::Write(Write::Insert { rows, .. }) = &mut insert {
            let code = Value::Text(airport_code("UVWXYZ", self.label));
            rows.push(Table::Airports.row([code, 0.into()]));
        }
        insert
    }

    async fn check_readiness(&self) -> Result<(), ServerError> {
        let (host, port) = self.server.http.clone();
        let path = format!("/readyz?max_lag={}", MAX_LAG.as_secs());
        let request = move || try_ask_at((&host, port), "GET", &path, &[], &[]);
        let response = tokio::task::spawn_blocking(request).await.expect("the request ends");
        let (sqlstate, reason) = match response {
            Ok(response) if response.status == 200 => return Ok(()),
            Ok(response) if response.status == 503 => ("57P03", response.body),
            Ok(response) => ("XX000", response.body),
            Err(error) => ("", error.to_string()),
        };
        let message = format!("/readyz: {}", reason.trim_end());
        Err(ServerError { sqlstate: sqlstate.to_owned(), message })
    }

    pub(super) fn error(&self) -> Option<&ServerError> {
        self.outcomes.last()?.as_ref().err()
    }

    /// Whether the operation succeeded or was refused because of the data.
    pub(super) fn is_answered(&self) -> bool {
        !self.error().is_some_and(is_unavailable)
    }

    /// Whether the operation may have been stored, or may still be, without an acknowledgement.
    pub(super) fn is_unknown(&self) -> bool {
        self.outcomes.len() >= self.plan.statements().len()
            && self.error().is_some_and(|it| UNKNOWN.contains(&it.sqlstate.as_str()))
    }

    /// Returns the writes that the manual requires and permits the operation to see.
    pub(super) fn window(&self) -> Window {
        let (mut all_before, mut server, mut until) = (None, None, self.ended);
        let is_member = self.server.number != REPLICA;
        let reads_roles = matches!(self.plan.action, Action::Define(Object::Role, Verb::Select));
        match self.plan.level {
            _ if self.plan.is_write() => all_before = Some(self.started),
            Level::Ready => all_before = Some(earlier(self.started, MAX_LAG + CLOCK_ERROR)),
            // A member that is cut off keeps its last roles for logins and system views.
            _ if self.plan.is_login() || (is_member && reads_roles) => {
                all_before = Some(self.server.joined);
                server = Some((self.server.number, self.started));
            }
            Level::Eventual => {}
            Level::Default if is_member => all_before = Some(self.started),
            Level::Session | Level::Default => server = Some((self.server.number, self.started)),
            Level::Strong => all_before = Some(self.started),
            Level::AsOf(_) => {
                if let Some([first, last]) = self.as_of {
                    (all_before, until) = (Some(first), last);
                }
            }
        }
        // A statement that finds no airport announces nothing to the other nodes.
        let only_changes = matches!(self.plan.action, Action::Define(Object::Zone, Verb::Use));
        Window { all_before, server, only_changes, until }
    }

    /// Formats the operation, with times that count from `began`.
    pub(super) fn describe(&self, began: Instant, ids: &Ids) -> String {
        let script = |statement: &Statement| Request::script(statement, ids);
        let requests = match &self.plan.action {
            Action::Script(statements) => statements.iter().map(script).collect(),
            Action::InsertPair(insert) => vec![script(&self.pair(insert)) + " -- first row only"],
            Action::Read(table) => vec![script(&select_all(*table))],
            Action::Define(object, verb) => vec![object.sql(*verb, self.round, self.label)],
        };
        let results = requests.iter().zip(&self.outcomes);
        let lines: Vec<_> = results.map(|(sql, it)| format!("{sql} -- {}", describe(it))).collect();
        let [from, to] = [self.started, self.ended].map(|it| (it - began).as_secs_f64());
        let (label, server, level) = (self.label, self.server.number, self.plan.level);
        format!("#{label} {from:.3}-{to:.3}s server {server} {level:?}: {}", lines.join("\n    "))
    }
}
