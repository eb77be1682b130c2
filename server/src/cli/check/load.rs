//! Loads the files with `COPY schedule`, and registers their airports.

use std::convert::Infallible;
use std::io::{IsTerminal as _, Read as _, Seek as _};
use std::time::Duration;

use indicatif::{HumanCount, ProgressBar, ProgressFinish, ProgressStyle};
use rotabase_database::internal::database::Database;
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_database::internal::session::{Notice, Session, SessionApi as _, Severity};
use rotabase_queries::error::{Remedy, Result, SqlError, SqlState};
use rotabase_queries::types::wording::counted;
use rotabase_sheets::tables::Table;
use rotabase_sheets::{Answer, Format};

use super::CheckArguments;
use super::findings::{count, rows};
use super::input::{InputFile, ReadArguments, read_error};
use crate::cli::error::CliError;

const PIECE_BYTES: usize = 256 << 10;

/// The number of errors that are listed for a file without a valid row.
const REASONS_MAX: usize = 20;

/// The time before progress is first shown, and between its updates.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(300);

/// Selects the unregistered airports of legs and maintenance periods.
const UNREGISTERED: &str = "SELECT code FROM unregistered_airports UNION \
    SELECT airport FROM maintenance_periods WHERE airport IS NOT NULL";

/// Loads all files that can be loaded, and fails if any other remains.
///
/// A file that refers to missing rows waits for the others. `ON_ERROR ignore` would skip those references, so it
/// applies to such a file only when no other file can supply them.
pub(super) async fn load_all(
    database: &Database,
    session: &mut Session,
    files: &mut [InputFile],
    arguments: &CheckArguments,
) -> Result<(), CliError> {
    session.trace_imports();
    let mut loader = Loader { database, session, arguments: &arguments.read };
    let mut waiting: Vec<&mut InputFile> =
        files.iter_mut().filter(|it| it.error.is_none()).collect();
    while !waiting.is_empty() {
        let before = waiting.len();
        for file in std::mem::take(&mut waiting) {
            loader.load(file, false).await?;
            if lacks_references(file) {
                waiting.push(file);
            } else {
                loader.load_good_rows(file).await?;
            }
        }
        if waiting.len() == before {
            loader.load_good_rows(waiting.remove(0)).await?;
        }
    }
    let failed = files.iter().filter(|file| !file.is_loaded).count();
    if failed > 0 {
        let files = counted(failed, "file", "files");
        return Err(CliError::Usage(format!(
            "the schedule was not checked, because {files} could not be loaded"
        )));
    }
    if arguments.board || arguments.data.is_some() || arguments.min_ground_time.is_some() {
        register_airports(session, UNREGISTERED).await?;
    }
    if let Some(minutes) = arguments.min_ground_time {
        let set = format!(
            "SET minimum_ground_time = '{minutes} minutes' WHERE minimum_ground_time = '0'"
        );
        rows(session, &format!("UPDATE airports {set}")).await?;
    }
    Ok(())
}

/// Returns whether the last attempt failed for lack of rows or time zones that another file can supply.
fn lacks_references(file: &InputFile) -> bool {
    let states = [
        SqlState::FOREIGN_KEY_VIOLATION,
        SqlState::NO_DATA_FOUND,
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
    ];
    let mut choices = file.open_questions().flat_map(|question| &question.choices);
    file.error.as_ref().is_some_and(|error| states.contains(&error.state))
        || choices.any(|choice| matches!(choice.answer, Answer::Zones(_)))
}

/// Returns whether the last attempt may have failed for lack of registered airports, which only rules need.
fn may_lack_airports(file: &InputFile) -> bool {
    let mut sheets = file.report.iter().flat_map(|report| &report.sheets);
    let has_rules = sheets.any(|sheet| sheet.table.is_ok_and(|it| it.name == "ground_time_rules"));
    has_rules && file.error.is_some() && file.open_questions().next().is_none()
}

/// Registers the airports that the query `codes` selects, and gives all known airports without a time zone theirs.
async fn register_airports(session: &mut Session, codes: &str) -> Result<()> {
    let sql = format!(
        "INSERT INTO airports (code, time_zone) SELECT code, k.time_zone \
           FROM ({codes} EXCEPT SELECT code FROM airports) new (code) LEFT JOIN known_airports k USING (code); \
         UPDATE airports a SET time_zone = k.time_zone FROM known_airports k \
           WHERE k.code = a.code AND a.time_zone IS NULL"
    );
    rows(session, &sql).await.map(drop)
}

struct Loader<'l> {
    database: &'l Database,
    session: &'l mut Session,
    arguments: &'l ReadArguments,
}

impl Loader<'_> {
    /// Repeats a failed attempt with `ON_ERROR ignore`, unless a flag or a file would make the skipped input valid.
    async fn load_good_rows(&mut self, file: &mut InputFile) -> Result<()> {
        let remedy = file.error.as_ref().and_then(SqlError::remedy);
        let is_question =
            matches!(remedy, Some(Remedy::SetHorizon | Remedy::SetSentOn | Remedy::SetTimeZones));
        if !file.is_loaded && (!is_question || self.arguments.ignores_faults()) {
            self.load(file, true).await?;
        }
        Ok(())
    }

    /// Attempts to load a file, and records the result in it.
    async fn load(&mut self, file: &mut InputFile, skips_errors: bool) -> Result<()> {
        if file.has_sheets() {
            let last = rows(self.session, "SELECT max(flight_number) FROM legs").await?;
            let last = last.iter().flatten().flatten().find_map(|it| it.parse().ok());
            file.number_flights_after(last.unwrap_or(0));
        }
        let sql = self.arguments.statement(file, skips_errors);
        // An attempt that skips errors would skip the rows with unregistered airports too.
        if !skips_errors {
            self.copy(file, &sql).await?;
        }
        let lacks_airports = may_lack_airports(file);
        if lacks_airports && !self.register_airports_of(file, &sql).await? {
            return Ok(());
        }
        if lacks_airports || skips_errors {
            self.copy(file, &sql).await?;
        }
        Ok(())
    }

    /// Registers the airports that a file needs. To find them, it loads the file in a transaction that has all known
    /// airports, and rolls back. Returns whether that load succeeded.
    async fn register_airports_of(&mut self, file: &mut InputFile, sql: &str) -> Result<bool> {
        rows(self.session, "BEGIN").await?;
        register_airports(self.session, "SELECT code FROM known_airports").await?;
        self.copy(file, sql).await?;
        let used = "SELECT quote_literal(array_agg(DISTINCT airport)::text) FROM ground_time_rules";
        let succeeded = std::mem::take(&mut file.is_loaded);
        let used = if succeeded { rows(self.session, used).await? } else { Vec::new() };
        rows(self.session, "ROLLBACK").await?;
        for codes in used.iter().flatten().flatten() {
            register_airports(self.session, &format!("SELECT unnest({codes}::text[])")).await?;
        }
        Ok(succeeded)
    }

    /// Runs the statement `sql` on a file, and records the result in it.
    async fn copy(&mut self, file: &mut InputFile, sql: &str) -> Result<()> {
        let legs_before = count(self.session, "legs").await?;
        self.session.take_notices();
        let result = tokio::select! {
            result = send(self.session, file, sql) => result,
            never = show_progress(self.database, file) => match never {},
        };
        file.note_reading(self.session.take_import_report(), self.session.take_import_traces());
        file.notices = self.session.take_notices();
        (file.is_loaded, file.error) = (result.is_ok(), result.as_ref().err().cloned());
        let Ok(tag) = result else {
            self.session.copy_abort();
            self.session.fail();
            return self.session.sync().await;
        };
        let copied: u64 = tag.trim_start_matches("COPY ").parse().unwrap_or(0);
        // A valid row that yields to an earlier file does not count as copied.
        let may_yield = self.arguments.ignores_conflicts() && legs_before > 0;
        // With warnings instead of violations, a check of nothing would pass.
        let ignores_faults = self.arguments.ignores_faults() && file.skipped > 0;
        if ignores_faults && !may_yield && (copied == 0 || skips_all_legs(file)) {
            (file.is_loaded, file.error) = (false, Some(all_skipped(file)));
            return Ok(());
        }
        let message = if file.format == Format::Ssim && legs_before > 0 {
            let repeated =
                (legs_before + copied).saturating_sub(count(self.session, "legs").await?);
            (repeated > 0).then(|| {
                format!("the file replaced {} of an earlier file", counted(repeated, "leg", "legs"))
            })
        } else {
            let sheets = file.report.iter().flat_map(|report| &report.sheets);
            // Changing legs is the purpose of this table.
            let sheets = sheets.filter(|it| it.table.is_ok_and(|it| it.name != "leg_rotations"));
            let changed: u64 = sheets.map(|sheet| sheet.counts.changed).sum();
            (changed > 0).then(|| {
                format!(
                    "the file changed {} of an earlier file or sheet",
                    counted(changed, "row", "rows")
                )
            })
        };
        let warning = |text| Notice {
            severity: Severity::Warning,
            error: SqlError::new(SqlState::WARNING, text),
        };
        file.notices.extend(message.map(warning));
        Ok(())
    }
}

/// Returns whether a file has rows of legs, and all of them were skipped.
fn skips_all_legs(file: &InputFile) -> bool {
    let sheets = file.report.iter().flat_map(|report| &report.sheets);
    let mut of_legs = sheets.filter(|sheet| sheet.table.is_ok_and(Table::has_legs));
    of_legs.clone().any(|it| it.counts.skipped > 0) && of_legs.all(|it| it.counts.rows == 0)
}

/// Returns the error for a file of which nothing is left to check.
fn all_skipped(file: &InputFile) -> SqlError {
    let unit = match file.format {
        Format::Ssim => "record",
        Format::Messages => "message",
        _ => "row",
    };
    let reasons: Vec<&str> = file.faults.iter().take(REASONS_MAX).map(|it| &*it.message).collect();
    SqlError::new(SqlState::BAD_COPY_FILE_FORMAT, format!("every {unit} was skipped"))
        .with_detail(reasons.join("\n"))
        .with_hint("Correct the file. Add --verbose to see how it was read.")
}

/// Sends a file to the statement `sql`, and returns the command tag.
async fn send(session: &mut Session, file: &InputFile, sql: &str) -> Result<String> {
    let mut content = file.content.as_ref().expect("only open files are loaded");
    content.rewind().map_err(read_error)?;
    session.begin_copy(sql).await?;
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        match content.read(&mut piece).map_err(read_error)? {
            0 => return session.finish_copy().await,
            bytes => session.copy_data(&piece[..bytes])?,
        }
        // Signals and progress share this task.
        tokio::task::yield_now().await;
    }
}

/// Shows the progress of the running COPY on standard error if that is a terminal, until the future is dropped.
async fn show_progress(database: &Database, file: &InputFile) -> Infallible {
    let session = std::io::stderr().is_terminal().then(|| database.session(BOOTSTRAP_ROLE));
    let Some(Ok(mut session)) = session else { std::future::pending().await };
    tokio::time::sleep(PROGRESS_INTERVAL).await;
    let style = ProgressStyle::with_template("{spinner} {elapsed} {wide_msg}")
        .expect("the template is valid");
    let bar = ProgressBar::new_spinner().with_style(style).with_finish(ProgressFinish::AndClear);
    loop {
        let progress =
            rows(&mut session, "SELECT tuples_processed FROM pg_stat_progress_copy").await;
        let read = progress.iter().flatten().flatten().flatten().find_map(|it| it.parse().ok());
        let read =
            read.filter(|rows| *rows > 0).map(|rows| format!(": {} rows read", HumanCount(rows)));
        bar.set_message(format!("loading {}{}", file.path.display(), read.unwrap_or_default()));
        bar.tick();
        tokio::time::sleep(PROGRESS_INTERVAL).await;
    }
}
