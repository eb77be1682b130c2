//! A client of the soak test, which repeats one script in rounds and retries as an application would.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::binary::is_development_build;
use rotabase_tests::random::SplitMix;

use super::connection::{Connection, Failure, Variation};
use super::deployment::Deployment;
use super::script::{Script, Statement};
use super::state::{FOUNDERS, Phase, State, server_name};

/// The time within which a client must complete a round, including all retries.
const ROUND_TIMEOUT: Duration = Duration::from_secs(180);

/// The SQLSTATEs after which nothing is stored and a retry can succeed.
const RETRYABLE: [&str; 4] = ["40001", "40P01", "53300", "57P03"];

/// The share of the statements that are cancelled at random, in thousandths.
const CANCELLED_SHARE: u64 = 50;

/// Starts the clients of the workload's scripts, and returns their number.
pub(super) fn spawn_all(deployment: &mut Deployment) -> usize {
    let mut count = 0;
    for (turn, script) in deployment.workload.scripts.clone().into_iter().enumerate() {
        assert!(!script.clients.is_empty(), "{} has no clients", script.name);
        for (servers, number) in script.clients.iter().zip(1..) {
            let client = Client::new(Arc::clone(&deployment.state), Arc::clone(&script), number);
            // The clients of a script start on the same node, where they compete for its locks.
            deployment.spawn(Client { turn, ..client }.repeat(servers.clone()));
            count += 1;
        }
    }
    count
}

/// Runs `setup.sql` once.
pub(super) async fn set_up(state: Arc<State>) {
    let mut client = Client::new(state, Arc::new(Script::named("setup")), 1);
    client.complete_round(FOUNDERS[0]..=FOUNDERS[0]).await;
}

struct Client {
    state: Arc<State>,
    script: Arc<Script>,
    name: String,
    /// The client's number among those of its script.
    number: usize,
    /// Selects the server of the next round.
    turn: usize,
    random: SplitMix,
    /// Whether a write with an unknown outcome may still change the rows that the script expects.
    is_in_doubt: bool,
    /// Whether the client started in [`Phase::Shutdown`].
    may_lose_server: bool,
}

impl Client {
    fn new(state: Arc<State>, script: Arc<Script>, number: usize) -> Self {
        let name = format!("{} {number}", script.name);
        // A seed would not reproduce the servers' timing, so each run draws new numbers.
        let seed = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), &name);
        let random = SplitMix::new(seed);
        let may_lose_server = state.phase() == Phase::Shutdown;
        Self { state, script, name, number, turn: 0, random, is_in_doubt: false, may_lose_server }
    }

    async fn repeat(mut self, servers: RangeInclusive<usize>) {
        while !self.state.servers().contains_key(servers.start()) {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        while self.complete_round(servers.clone()).await {
            let covered = self.script.statements.iter().flat_map(|it| it.covers.clone());
            self.state.record(&self.name, |progress| {
                progress.rounds += 1;
                progress.covered.extend(covered);
            });
            // A development build would otherwise spend its time on repetitions of the quickest scripts.
            let factor = if is_development_build() { 10 } else { 1 };
            self.state.pause(self.script.pause * factor).await;
        }
    }

    /// Starts rounds until one is complete. Returns false if the load ends first.
    async fn complete_round(&mut self, servers: RangeInclusive<usize>) -> bool {
        let deadline = tokio::time::Instant::now() + ROUND_TIMEOUT;
        while self.state.phase() != Phase::Idle {
            let ready = self.state.servers();
            let (server, conninfo) = ready.range(servers.clone()).cycle().nth(self.turn).unwrap();
            self.turn += 1;
            let round = tokio::time::timeout_at(deadline, self.round(*server, conninfo)).await;
            match round {
                Ok(Ok(is_complete)) => {
                    self.is_in_doubt = false;
                    return is_complete;
                }
                Ok(Err(failure)) => self.assert_tolerated(&failure),
                Err(elapsed) => {
                    panic!("{} has completed no round in {ROUND_TIMEOUT:?}: {elapsed}", self.name)
                }
            }
            self.state.pause(Duration::from_millis(200)).await;
        }
        false
    }

    fn assert_tolerated(&mut self, Failure { code, message }: &Failure) {
        self.is_in_doubt |= code == "08007";
        let is_tolerated = (self.is_in_doubt && !code.is_empty())
            || RETRYABLE.contains(&code.as_str())
            || self.script.tolerated.contains(code)
            || self.may_lose_server;
        assert!(is_tolerated && !code.starts_with("XX"), "{}: {code} {message}", self.name);
    }

    /// Runs the script in a new session. Returns false if the load ends first.
    async fn round(&self, server: usize, conninfo: &str) -> Result<bool, Failure> {
        let mut connection = Connection::open(conninfo).await?;
        let variables = [
            ("client", self.number.to_string()),
            ("rotations", self.state.rotations.to_string()),
            ("unique", self.random.uuid().to_string()),
            ("scale", if is_development_build() { "1" } else { "100" }.to_owned()),
        ];
        connection.variables.extend(variables.map(|(name, value)| (name.to_owned(), value)));
        // `begin` is the position of the open transaction's first statement.
        let (mut position, mut begin) = (0, None);
        while let Some(statement) = self.script.statements.get(position) {
            if statement.sql.starts_with("BEGIN") {
                begin = Some(position);
            }
            let result = tokio::select! {
                biased;
                () = self.state.idle() => return Ok(false),
                result = self.run(&mut connection, statement, server) => result,
            };
            let Err(failure) = result else {
                begin = begin.filter(|_| !matches!(statement.sql.trim(), "COMMIT;" | "ROLLBACK;"));
                position += 1;
                continue;
            };
            let was_cancelled = connection.has_cancelled && failure.code == "57014";
            if !was_cancelled && !RETRYABLE.contains(&failure.code.as_str()) {
                return Err(failure);
            }
            if let Some(begin) = begin {
                connection.roll_back().await?;
                position = begin;
            }
            self.state.pause(self.random.milliseconds(0, 100)).await;
        }
        Ok(true)
    }

    /// Runs a statement once, and records its outcome.
    async fn run(
        &self,
        connection: &mut Connection,
        statement: &Statement,
        server: usize,
    ) -> Result<(), Failure> {
        let Self { state, script, name, random, .. } = self;
        let location = format!("{}.sql:{} on {}", script.name, statement.line, server_name(server));
        let delay = random.milliseconds(0, 1 << random.below(8));
        let variation = Variation {
            extended_protocol: random.chance(300),
            cancel_after: random.chance(CANCELLED_SHARE).then_some(delay),
        };
        let began = Instant::now();
        state.record(name, |progress| progress.running = Some((location.clone(), began)));
        let mut result = connection.run(statement, variation).await;
        state.record(name, |progress| {
            progress.running = None;
            progress.slowest = progress.slowest.max((began.elapsed(), statement.line));
            let Err(Failure { code, message }) = &mut result else {
                progress.successes += 1;
                return;
            };
            *progress.errors.entry(code.clone()).or_default() += 1;
            let error = format!("{location}: {message}");
            let previous = std::mem::replace(&mut progress.last_error, error.clone());
            let sql = connection.expand(&statement.sql);
            *message = format!("{error}\n{sql}previous error: {previous}");
        });
        result
    }
}
