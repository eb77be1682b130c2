//! `rotabase check`: loads files into a private database, and reports the findings and the unchecked parts.

mod faults;
mod findings;
mod house_rules;
mod input;
mod json;
mod load;
mod messages;
mod supervisor;
mod text;

use std::io;
use std::path::PathBuf;

use clap::Args;
use rotabase_database::internal::database::Database;
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_database::internal::session::catch_panic;
use rotabase_queries::error::{SqlError, SqlState};

use self::faults::Fault;
use self::findings::Findings;
use self::house_rules::{CheckedRule, RulesFile};
use self::input::{InputFile, ReadArguments};
use super::directory::{self, TemporaryDirectory};
use super::error::CliError;
use super::reload::Source;
use super::serve::ConsoleServer;
use super::signals::stop_signal_or_hangup;
use super::start::database_config;
use super::{logging, runtime};
use crate::config::Config;

/// The exit status if the schedule could not be checked.
const FAILED: i32 = 2;

/// The arguments of `rotabase check`.
#[derive(Args, Debug)]
pub(super) struct CheckArguments {
    /// SSIM files, schedule messages, CSV files and workbooks, in any order.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The minimum ground time of the airports that have none.
    #[arg(long, value_name = "MINUTES", value_parser = clap::value_parser!(u16).range(1..))]
    min_ground_time: Option<u16>,
    /// Create the views of this SQL file, and report the breaches of its house rules as warnings.
    #[arg(long, value_name = "FILE")]
    rules: Option<PathBuf>,
    /// Print the result as one JSON object, with all violations.
    #[arg(long)]
    json: bool,
    /// List all findings, and state how each file was read.
    #[arg(long)]
    verbose: bool,
    /// Serve the console on the loaded schedule until Ctrl-C.
    #[arg(long)]
    board: bool,
    /// Keep the database in this new or empty directory, for `rotabase start --data`.
    #[arg(long, value_name = "DIRECTORY")]
    data: Option<PathBuf>,
    /// The data directory, if a parent process has created it and removes it.
    #[arg(long, hide = true)]
    supervised_in: Option<PathBuf>,
    #[command(flatten)]
    read: ReadArguments,
}

impl CheckArguments {
    fn new_directory(&self) -> Result<TemporaryDirectory, CliError> {
        match (&self.supervised_in, &self.data) {
            (Some(path), _) => TemporaryDirectory::of_parent(path),
            (None, Some(data)) => TemporaryDirectory::at(data),
            (None, None) => TemporaryDirectory::new("check"),
        }
    }
}

/// The result of a check, as far as it got.
#[derive(Default)]
struct Check {
    /// The files, in the order of loading.
    files: Vec<InputFile>,
    /// Whether the faults of the files are warnings instead of violations.
    ignores_faults: bool,
    /// The warnings that concern no single file.
    warnings: Vec<String>,
    /// Present only if all files are loaded.
    findings: Option<Findings>,
    rules_file: Option<RulesFile>,
    /// The house rules of `rules_file`, once all are checked.
    rules: Vec<CheckedRule>,
    /// Whether the result is on standard output, which must not get a second one.
    is_printed: bool,
}

/// Runs the check and returns the exit status.
pub(super) fn run(arguments: &CheckArguments) -> i32 {
    let mut check = Check { ignores_faults: arguments.read.ignores_faults(), ..Check::default() };
    let is_supervised = arguments.supervised_in.is_some();
    if is_supervised {
        supervisor::follow_parent();
    }

    let result = catch_panic(|| {
        if !is_supervised && supervisor::is_needed() {
            return supervisor::run(arguments, &mut check.is_printed);
        }
        check.run(arguments)?;
        let has_faults = !check.ignores_faults && check.faults().next().is_some();
        Ok(check
            .findings
            .as_ref()
            .map_or(FAILED, |it| i32::from(has_faults || it.has_violations())))
    });
    result.unwrap_or_else(|panic| Err(panic.into())).unwrap_or_else(|error| {
        check.findings = None;
        if !check.is_printed {
            let _ = check.print(arguments, Some(&error));
        }
        let _ = write_text(&format!("error: {error}\n"), true);
        FAILED
    })
}

impl Check {
    fn faults(&self) -> impl Iterator<Item = &Fault> {
        self.files.iter().filter(|file| file.is_loaded).flat_map(|file| &file.faults)
    }

    fn run(&mut self, arguments: &CheckArguments) -> Result<(), CliError> {
        // This can block on a pipe, so it runs while signals still end the process and nothing needs removal.
        self.files = input::open_all(&arguments.files, &arguments.read)?;
        self.warnings = arguments.read.unused_flags(&self.files);
        let read_rules = |path| RulesFile::read(path, arguments.read.encoding());
        self.rules_file = arguments.rules.as_deref().map(read_rules).transpose()?;
        let runtime = runtime::new()?;
        let stop = runtime.block_on(async { stop_signal_or_hangup() })?;
        let mut directory = arguments.new_directory()?;
        let flags = vec![
            ("log_level".to_owned(), "error".to_owned()),
            // A failed import becomes a finding.
            ("session_defaults".to_owned(), "{ log_min_error_statement = 'panic' }".to_owned()),
        ];
        let config = Source { data: directory.path().to_owned(), file: None, flags }.load()?;
        logging::start_for_errors(&config);
        directory::prepare(directory.path(), Some(&config))?;
        let result = runtime::block_on_statements(&runtime, || async {
            let database = database_config(directory.path(), &config);
            let database = Database::open_for_server(database).await?;
            let result = self.check_and_serve(arguments, &database, &config, stop).await;
            database.close().await;
            result
        });
        // The last task to end closes RocksDB. That must precede the exit, which destroys RocksDB's global mutexes.
        drop(runtime);
        if result.is_ok() && arguments.data.is_some() {
            directory.keep();
        }
        result
    }

    async fn check_and_serve(
        &mut self,
        arguments: &CheckArguments,
        database: &Database,
        config: &Config,
        stop: impl Future<Output = &'static str>,
    ) -> Result<(), CliError> {
        let mut stop = std::pin::pin!(stop);
        let mut session = database.session(BOOTSTRAP_ROLE)?;
        let cancel = rotabase_database::internal::session::SessionApi::cancel_handle(&session);
        let checked = async {
            load::load_all(database, &mut session, &mut self.files, arguments).await?;
            let files = self.files.iter_mut();
            let traces =
                files.map(|it| (it.path.display().to_string(), std::mem::take(&mut it.traces)));
            let report =
                session.check_schedule(traces.collect()).await.map_err(with_memory_hint)?;
            let findings =
                Findings::query(&mut session, report, &self.files, arguments.json).await?;

            if let Some(file) = &self.rules_file {
                self.rules = file.check(&mut session).await.map_err(with_memory_hint)?;
                if self.rules.is_empty() {
                    self.warnings.push(file.without_rules());
                }
            }
            Ok::<_, CliError>(findings)
        };
        self.findings = Some(tokio::select! {
            findings = checked => findings?,
            signal = &mut stop => {
                cancel();
                return Err(CliError::Usage(format!("the check was interrupted by {signal}")));
            }
        });
        session.end().await;
        if !arguments.board {
            return self.print(arguments, None);
        }
        let violations = text::violations(self, arguments);
        let board = self.findings.as_ref().and_then(Findings::board_address).unwrap_or_default();
        let console = ConsoleServer::start(database, config, violations, board).await?;
        let printed = self.print(arguments, None).and_then(|()| {
            let data = if arguments.data.is_some() { "" } else { " and removes its data" };
            let text = format!("\nconsole: {}\nCtrl-C stops the console{data}.\n", console.url());
            write_text(&text, arguments.json)
        });
        if printed.is_ok() {
            stop.await;
        }
        console.stop().await;
        printed
    }

    fn print(
        &mut self,
        arguments: &CheckArguments,
        error: Option<&CliError>,
    ) -> Result<(), CliError> {
        self.is_printed = true;
        let text =
            if arguments.json { json::report(self, error) } else { text::report(self, arguments) };
        write_text(&text, false)?;
        write_text(&messages::problems(&self.files), true)
    }
}

/// Replaces the hint of a memory error, which names a setting of the server.
fn with_memory_hint(error: SqlError) -> SqlError {
    if error.state == SqlState::OUT_OF_MEMORY {
        error.with_hint(supervisor::MEMORY_HINT)
    } else {
        error
    }
}

/// Writes to standard output or standard error. A closed pipe is no failure, so that `| head` keeps the exit status.
fn write_text(text: &str, to_stderr: bool) -> Result<(), CliError> {
    let out: &mut dyn io::Write = if to_stderr { &mut io::stderr() } else { &mut io::stdout() };
    match out.write_all(messages::printable(text).as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(CliError::io("print", error))
        }
        _ => Ok(()),
    }
}
