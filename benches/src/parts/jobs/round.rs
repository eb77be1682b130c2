//! Runs the statements of one round of a job, through the interface that each names.

use std::ffi::{OsStr, OsString};
use std::ops::ControlFlow;
use std::path::Path;

use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::action::Action;
use super::console::Console;
use super::cost::Cost;
use crate::connection::{Connection, CopyOutput, Response};
use crate::entries::Step;
use crate::placeholders::{self, Parameters, fill};

/// A running server, with a login to its console.
pub(super) struct Node {
    pub(super) server: Server,
    console: Console,
}

impl Node {
    pub(super) fn new(server: Server) -> Self {
        Self { console: Console::log_in(&server), server }
    }
}

/// The state that the statements of a round share.
pub(super) struct Round<'a> {
    node: &'a Node,
    /// The working directory, in which file names start.
    directory: &'a Path,
    placeholders: Parameters,
    session: Connection,
    subscription: Option<(CopyOutput, Connection)>,
    /// The cost of the shell commands since the start of the measurement.
    commands: Cost,
}

impl<'a> Round<'a> {
    pub(super) fn new(node: &'a Node, directory: &'a Path, placeholders: Parameters) -> Self {
        let session = Connection::open(&node.server.conninfo());
        let commands = Cost::default();
        Self { node, directory, placeholders, session, subscription: None, commands }
    }

    pub(super) fn into_placeholders(self) -> Parameters {
        self.placeholders
    }

    /// Runs steps without measuring them. A statement can use the placeholders that an earlier one has defined.
    pub(super) fn run(&mut self, steps: &[Step]) -> Result<(), String> {
        for step in steps {
            for statement in self.expand(step)? {
                self.perform(&statement)?;
            }
        }
        Ok(())
    }

    pub(super) fn measure(&mut self, steps: &[Step]) -> Result<Cost, String> {
        let expanded: Result<Vec<_>, _> = steps.iter().map(|step| self.expand(step)).collect();
        let statements = expanded?.concat();

        self.commands = Cost::default();
        Cost::of_job(self.node.server.pid(), || {
            statements.iter().try_for_each(|statement| self.perform(statement))?;
            Ok(self.commands)
        })
    }

    /// Returns the statements of a step, with their placeholders filled in.
    fn expand(&self, step: &Step) -> Result<Vec<String>, String> {
        let (query, body) = match step {
            Step::Once(template) => return Ok(vec![fill(template, &self.placeholders)?]),
            Step::ForEach { query, body } => (fill(query, &self.placeholders)?, body),
        };

        let mut statements = Vec::new();
        for row in placeholders::parameters(&self.query(&query)?) {
            let values: Parameters = self.placeholders.clone().into_iter().chain(row).collect();
            for template in body {
                statements.push(fill(template, &values)?);
            }
        }
        Ok(statements)
    }

    fn perform(&mut self, statement: &str) -> Result<(), String> {
        let console = &self.node.console;
        match Action::parse(statement)? {
            Action::Sql(sql) => _ = self.query(sql)?,
            Action::Define(sql) => {
                let rows = placeholders::parameters(&self.query(sql)?);
                self.placeholders.extend(rows.into_iter().take(1).flatten());
            }
            Action::CopyIn { sql, file } => {
                _ = self.session.try_copy_in(&sql, &self.read(file)?)?;
            }
            Action::CopyOut { sql, file } => self.copy_out(&sql, file)?,
            Action::Subscribe(sql) => {
                let session = Connection::open(&self.node.server.conninfo());
                self.subscription = Some((session.start_copy_out(sql)?, session));
                self.read_subscription(is_heartbeat)?;
            }
            Action::Follow => self.read_subscription(|row| row.starts_with(b"commit\t"))?,
            Action::Get { path, file } => self.write(file, &console.get(path)?.bytes)?,
            Action::Post { path, json } => {
                console.post(path, "application/json", json.as_bytes())?;
            }
            Action::Upload { path, file } => {
                console.post(path, "application/octet-stream", &self.read(file)?)?;
            }
            Action::Shell(command) => {
                self.commands = self.commands.followed_by(self.shell(command)?);
            }
        }
        Ok(())
    }

    /// Runs SQL. A query or a write without any row fails, because its job would measure nothing.
    fn query(&self, sql: &str) -> Result<Response, String> {
        let response = self.session.timed(&[sql])?.0.remove(0);
        let needs_rows =
            ["SELECT", "INSERT", "UPDATE", "DELETE"].iter().any(|it| sql.starts_with(it));
        if needs_rows && response.count == 0 {
            return Err(format!("no rows, in: {sql}"));
        }
        Ok(response)
    }

    fn copy_out(&self, sql: &str, file: Option<&str>) -> Result<(), String> {
        let (mut data, mut has_rows) = (Vec::new(), false);
        self.session.read_rows(&mut self.session.start_copy_out(sql)?, |row| {
            has_rows = true;
            if file.is_some() {
                data.extend_from_slice(row);
            }
            ControlFlow::Continue(())
        })?;

        if has_rows { self.write(file, &data) } else { Err(format!("no rows, in: {sql}")) }
    }

    fn read_subscription(&mut self, is_last: fn(&[u8]) -> bool) -> Result<(), String> {
        let (output, session) = self.subscription.as_mut().ok_or("no subscription is open")?;
        session.read_rows(output, |row| {
            if is_last(row) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })
    }

    /// Runs a command that finds `rotabase` on its `PATH`, and the server in libpq's variables.
    fn shell(&self, command: &str) -> Result<Cost, String> {
        let mut search_path = OsString::from(self.directory);
        search_path.extend([":".into(), std::env::var_os("PATH").unwrap_or_default()]);
        let (port, python) = (self.node.server.port.to_string(), tool::python_with_drivers());

        let environment: [(&str, &OsStr); _] = [
            ("PATH", &search_path),
            ("PGHOST", "127.0.0.1".as_ref()),
            ("PGPORT", port.as_ref()),
            ("PGUSER", "rotabase".as_ref()),
            ("PGDATABASE", "rotabase".as_ref()),
            ("PYTHON", python.as_ref()),
            ("PYTHONPATH", "repository/python/src".as_ref()),
            ("PYTHONDONTWRITEBYTECODE", "1".as_ref()),
        ];
        Cost::of_command(command, self.directory, &environment)
    }

    fn read(&self, file: &str) -> Result<Vec<u8>, String> {
        std::fs::read(self.directory.join(file))
            .map_err(|error| format!("could not read {file}: {error}"))
    }

    fn write(&self, file: Option<&str>, data: &[u8]) -> Result<(), String> {
        let Some(file) = file else { return Ok(()) };
        std::fs::write(self.directory.join(file), data)
            .map_err(|error| format!("could not write {file}: {error}"))
    }
}

/// Recognises a heartbeat of the leg feed or of a view, and one of `events`, whose first columns are different.
fn is_heartbeat(row: &[u8]) -> bool {
    row.starts_with(b"heartbeat\t") || row.starts_with(b"-1\t\\N\t\\N\t\\N\t\\N\theartbeat\t")
}
