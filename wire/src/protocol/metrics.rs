//! The Prometheus counters of the protocol layer.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_database::internal::metrics::{Counter, Metrics};
use rotabase_database::internal::session::{Execution, ResultRows, RowsTag};
use rotabase_queries::error::{Result, SqlState};

/// The commands that have their own metric label. All others are counted as `other`.
const COMMANDS: [&str; 12] = [
    "SELECT", "INSERT", "UPDATE", "DELETE", "BEGIN", "COMMIT", "COPY", "EXPLAIN", "FETCH",
    "ROLLBACK", "SET", "SHOW",
];

/// The counters of all connections.
#[derive(Debug)]
pub(crate) struct ProtocolMetrics {
    metrics: Arc<Metrics>,
    pub(crate) connections: Counter,
    pub(crate) connections_refused: Counter,
    pub(crate) bytes_received: Counter,
    pub(crate) bytes_sent: Counter,
    pub(crate) rows_sent: Counter,
    pub(crate) copy_bytes_received: Counter,
    pub(crate) copy_rows_sent: Counter,
    pub(crate) copy_rows_received: Counter,
    statements: Vec<(&'static str, Counter)>,
    statements_other: Counter,
    errors: Mutex<BTreeMap<&'static str, Counter>>,
}

impl ProtocolMetrics {
    /// Registers the counters.
    pub(crate) fn new(metrics: Arc<Metrics>) -> Arc<Self> {
        let counter = |name, help| metrics.counter(name, help, "");
        let statement = |command: &str| {
            let labels = format!("command=\"{command}\"");
            metrics.counter(
                "rotabase_statements_total",
                "Statements executed, by command.",
                &labels,
            )
        };

        Arc::new(Self {
            connections: counter("rotabase_connections_total", "Connections accepted."),
            connections_refused: counter(
                "rotabase_connections_refused_total",
                "Connections rejected before a session started.",
            ),
            bytes_received: counter(
                "rotabase_received_bytes_total",
                "Bytes received from clients.",
            ),
            bytes_sent: counter("rotabase_sent_bytes_total", "Bytes sent to clients."),
            rows_sent: counter("rotabase_rows_sent_total", "Rows sent to clients, excluding COPY."),
            copy_bytes_received: counter(
                "rotabase_copy_received_bytes_total",
                "Bytes received by COPY FROM STDIN.",
            ),
            copy_rows_received: counter(
                "rotabase_copy_received_rows_total",
                "Rows processed by COPY FROM STDIN.",
            ),
            copy_rows_sent: counter(
                "rotabase_copy_sent_rows_total",
                "Rows sent by COPY TO STDOUT.",
            ),
            statements: COMMANDS.map(|command| (command, statement(command))).to_vec(),
            statements_other: statement("other"),
            errors: Mutex::new(BTreeMap::new()),
            metrics,
        })
    }

    /// Counts an executed statement. `EXECUTE` is counted as the command that it ran.
    pub(crate) fn executed(&self, command: &str, executed: &Result<Execution>) {
        let tag = match executed {
            _ if command != "EXECUTE" => command,
            Ok(Execution::Rows(ResultRows { tag: RowsTag::Counted(tag), .. })) => tag,
            Ok(
                Execution::Rows(ResultRows { tag: RowsTag::Fixed(tag), .. }) | Execution::Done(tag),
            ) => tag.split(' ').next().unwrap_or_default(),
            _ => command,
        };
        self.statement(tag);
    }

    /// Counts a statement.
    pub(crate) fn statement(&self, command: &str) {
        let command = if command == "START TRANSACTION" { "BEGIN" } else { command };
        let found = self.statements.iter().find(|(name, _)| *name == command);
        found.map_or(&self.statements_other, |(_, counter)| counter).increment();
    }

    /// Counts an error by its SQLSTATE class.
    pub(crate) fn error(&self, state: SqlState) {
        let class = state.0.get(..2).unwrap_or("XX");
        let mut errors = self.errors.lock();
        let counter = errors.entry(class).or_insert_with(|| {
            let labels = format!("class=\"{class}\"");
            self.metrics.counter(
                "rotabase_errors_total",
                "Errors sent to clients, by SQLSTATE class.",
                &labels,
            )
        });
        counter.increment();
    }
}
