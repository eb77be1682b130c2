//! A session that returns the parameters of each statement as a row. It runs no SQL, so an input has no other effect.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use rotabase_database::internal::scram::ScramVerifier;
use rotabase_database::internal::session::{
    Backend, CancelHandle, CopyInFormat, ExecuteOptions, Execution, Login, Notice, Notification,
    Portals, Prepared, ResultRows, RowsTag, SessionApi, SessionStart, Statements, Wakeup,
};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Batch, Settings};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::{Datum, Encoding, PgType};

type Statement = Arc<Prepared<String>>;

pub(crate) struct EchoBackend;

pub(crate) struct EchoSession {
    settings: Arc<Settings>,
    statements: Statements<String>,
    portals: Portals<String>,
}

impl Backend for EchoBackend {
    type Session = EchoSession;

    fn login(&self, name: &str) -> Option<Login> {
        let verifier = (name == "scram").then(|| ScramVerifier::mock(name, &[0; 32]));
        Some(Login { can_login: true, superuser: true, verifier, is_expired: false })
    }

    async fn connect(&self, start: SessionStart) -> Result<EchoSession> {
        let encoding = start.settings.iter().find_map(|(_, value)| Encoding::find(value));
        let settings =
            Settings { encoding: encoding.unwrap_or(Encoding::UTF8), ..Settings::default() };
        Ok(EchoSession {
            settings: Arc::new(settings),
            statements: Statements::default(),
            portals: Portals::default(),
        })
    }
}

fn prepared(sql: &str, parameters: Vec<PgType>) -> Statement {
    let columns = parameters.iter().map(|ty| OutputColumn::computed(sql, *ty));
    Arc::new(Prepared {
        columns: sql.starts_with("echo").then(|| columns.collect()),
        parameters,
        described: OnceLock::new(),
        command: "SELECT",
        requires_units: false,
        statement: sql.to_owned(),
    })
}

fn run(prepared: &Statement, values: Vec<Datum>) -> Result<Execution> {
    if let Some(columns) = prepared.columns.clone() {
        let batch = Batch { width: values.len(), rows: 1, values };
        return Ok(Execution::Rows(ResultRows::complete(
            columns,
            RowsTag::Counted("SELECT"),
            batch,
        )));
    }
    match prepared.statement.as_str() {
        "" => Ok(Execution::Empty),
        "copy" => Ok(Execution::CopyIn(CopyInFormat { binary: false, columns: 1 })),
        "insert" => Ok(Execution::Done("INSERT 0 1".to_owned())),
        _ => Err(SqlError::unsupported("unknown statement")),
    }
}

impl SessionApi for EchoSession {
    type Statement = String;

    async fn parse(&mut self, sql: &str) -> Result<Vec<Statement>> {
        Ok(sql.split_terminator(';').map(|sql| prepared(sql, Vec::new())).collect())
    }

    async fn prepare(&mut self, sql: &str, oids: &[u32]) -> Result<Statement> {
        Ok(prepared(
            sql,
            oids.iter().map(|oid| PgType::from_oid(*oid).unwrap_or(PgType::Text)).collect(),
        ))
    }

    fn statements(&mut self) -> &mut Statements<String> {
        &mut self.statements
    }

    async fn execute(
        &mut self,
        prepared: &Statement,
        parameters: Vec<Datum>,
        _: ExecuteOptions,
    ) -> Result<Execution> {
        run(prepared, parameters)
    }

    fn can_pipeline(&self, prepared: &Statement) -> bool {
        prepared.statement == "insert"
    }

    async fn execute_pipelined(
        &mut self,
        prepared: &Statement,
        runs: &mut VecDeque<Vec<Datum>>,
    ) -> Vec<Result<Execution>> {
        runs.drain(..).map(|parameters| run(prepared, parameters)).collect()
    }

    fn copy_data(&mut self, data: &[u8]) -> Result<()> {
        if data.contains(&b'!') { Err(SqlError::unsupported("bad line")) } else { Ok(()) }
    }

    async fn copy_done(&mut self, _: ExecuteOptions) -> Result<String> {
        Ok("COPY 1".to_owned())
    }

    fn copy_abort(&mut self) {}

    async fn sync(&mut self) -> Result<()> {
        self.portals.clear();
        Ok(())
    }

    fn fail(&mut self) {}

    fn transaction_status(&self) -> u8 {
        b'I'
    }

    fn transaction_time(&self) -> i64 {
        0
    }

    fn settings(&self) -> Arc<Settings> {
        Arc::clone(&self.settings)
    }

    fn take_notices(&mut self) -> Vec<Notice> {
        Vec::new()
    }

    fn reported_parameters(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    fn take_parameter_changes(&mut self) -> Vec<(String, String)> {
        Vec::new()
    }

    fn take_notifications(&mut self) -> Vec<Notification> {
        Vec::new()
    }

    fn wakeup(&self) -> Arc<Wakeup> {
        Arc::default()
    }

    fn cancel_handle(&self) -> CancelHandle {
        Arc::new(|| {})
    }

    fn portals(&mut self) -> &mut Portals<String> {
        &mut self.portals
    }

    async fn fetch(&mut self, _: &str, _: ExecuteOptions) -> Result<Execution> {
        Err(SqlError::unsupported("there are no cursors"))
    }

    async fn close(self) {}
}
