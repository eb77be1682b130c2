//! The extended protocol: Parse, Bind, Describe, Execute and Close.

use std::cell::LazyCell;
use std::pin::pin;
use std::sync::Arc;

use rotabase_database::internal::session::api::PLAN_CHANGED;
use rotabase_database::internal::session::api::in_failed_transaction;
use rotabase_database::internal::session::portals::{Taken, cannot_run, no_portal};
use rotabase_database::internal::session::{
    ExecuteOptions, Execution, Formats, Portal, PortalState, Prepared, RowCursor, RowsTag,
    SessionApi,
};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::types::context::Meter;
use rotabase_queries::types::functions::limit::LARGE_BYTES_MIN;
use rotabase_queries::types::text::ReadContext;
use rotabase_queries::types::{Datum, PgType};

use crate::connection::Connection;
use crate::failure::Outcome;
use crate::input::{Body, Frame};
use crate::values::read_parameter;

impl<S: SessionApi> Connection<S> {
    /// Handles Parse.
    pub(crate) async fn parse(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let name = body.text()?.to_owned();
        let text = body.text()?.to_owned();
        let count = body.count()?;
        let mut oids = Vec::with_capacity(count.min(body.left() / 4));
        for _ in 0..count {
            oids.push(body.oid()?);
        }
        body.end()?;
        if name.is_empty() {
            self.unnamed = None;
        } else {
            self.session.statements().check_free(&name)?;
        }
        let prepared = self.link.drive(pin!(self.session.prepare(&text, &oids))).await?;
        if name.is_empty() {
            self.unnamed = Some(prepared);
        } else {
            self.session.statements().insert(&name, prepared)?;
        }
        self.notices();
        self.link.output.parse_complete();
        Ok(())
    }

    /// Handles Bind.
    pub(crate) fn bind(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let portal = body.text()?;
        let statement = body.text()?;
        let prepared = find_described(&mut self.unnamed, &mut self.session, statement)?;
        if self.session.transaction_status() == b'E' && !ends_failed_transaction(prepared.command) {
            return Err(in_failed_transaction().into());
        }
        let (parameters, formats) = read_bind(body, portal, statement, &prepared, &self.session)
            .inspect_err(|error| self.session.log_rejected(&prepared, error))?;
        let hidden_tables = self.session.hidden_tables()?;
        let bound =
            Portal { prepared, parameters, formats, state: PortalState::Ready, hidden_tables };
        if portal.is_empty() {
            self.portal = Some(bound);
        } else {
            self.session.portals().bind(portal, bound)?;
        }
        self.link.output.bind_complete();
        Ok(())
    }

    /// Handles Describe for a statement or a portal.
    pub(crate) fn describe(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let kind = body.byte()?;
        let name = body.text()?;
        body.end()?;

        let aborted_now = self.session.transaction_status() == b'E';
        let output = &mut self.link.output;
        match kind {
            b'S' => {
                let prepared = find_described(&mut self.unnamed, &mut self.session, name)?;
                if aborted_now && prepared.columns.is_some() {
                    return Err(in_failed_transaction().into());
                }
                output.parameter_description(prepared.parameters.iter().map(|ty| ty.oid()));
                match &prepared.columns {
                    Some(columns) => {
                        output.row_description_of_text(columns, &prepared.described);
                    }
                    None => output.no_data(),
                }
            }
            b'P' if name.is_empty() => match &self.portal {
                None => return Err(no_portal(name).into()),
                Some(portal) => match &portal.prepared.columns {
                    Some(_) if aborted_now => return Err(in_failed_transaction().into()),
                    Some(columns) if portal.formats == Formats::Text => {
                        output.row_description_of_text(columns, &portal.prepared.described);
                    }
                    Some(columns) => {
                        output.row_description(columns, |index| portal.formats.code(index));
                    }
                    None => output.no_data(),
                },
            },
            b'P' => match self.session.portals().shape(name)? {
                (Some(_), _) if aborted_now => return Err(in_failed_transaction().into()),
                (Some(columns), formats) => {
                    output.row_description(&columns, |index| formats.code(index));
                }
                (None, _) => output.no_data(),
            },
            _ => return Err(bad_subtype("DESCRIBE", kind).into()),
        }
        Ok(())
    }

    /// Handles Close for a statement or a portal. Closing one that does not exist is not an error.
    pub(crate) fn close(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let kind = body.byte()?;
        let name = body.text()?;
        body.end()?;
        match kind {
            b'S' if name.is_empty() => self.unnamed = None,
            b'S' => {
                self.session.statements().remove(name);
            }
            b'P' if name.is_empty() => self.portal = None,
            b'P' => {
                self.session.portals().close(name);
            }
            _ => return Err(bad_subtype("CLOSE", kind).into()),
        }
        self.link.output.close_complete();
        Ok(())
    }

    /// Handles Execute: starts a portal or resumes a suspended one.
    pub(crate) async fn execute(&mut self, frame: &Frame) -> Outcome<()> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let name = body.text()?;
        let limit = u64::try_from(body.int32()?).unwrap_or(0);
        body.end()?;
        if !name.is_empty() {
            let name = name.to_owned();
            return self.execute_named(&name, limit).await;
        }
        let Some(mut portal) = self.portal.take() else { return Err(no_portal(name).into()) };
        let status = self.session.transaction_status();
        self.run_portal("", &mut portal, limit).await?;
        // After COMMIT or ROLLBACK, the portal is dropped with its transaction.
        if status == b'I' || self.session.transaction_status() != b'I' {
            self.portal = Some(portal);
        }
        Ok(())
    }

    async fn execute_named(&mut self, name: &str, limit: u64) -> Outcome<()> {
        match self.session.portals().take(name)? {
            Taken::Portal(mut portal) => {
                self.run_portal(name, &mut portal, limit).await?;
                self.session.portals().put_back(name, portal);
                Ok(())
            }
            Taken::Cursor(formats, tag) => {
                let sent = self.execute_cursor(name, &formats, limit).await?;
                if limit != 0 && sent == limit {
                    self.notices();
                    self.link.output.portal_suspended();
                } else {
                    self.complete_rows(&RowsTag::Counted(tag), sent);
                }
                Ok(())
            }
        }
    }

    /// Sends rows from a cursor that SQL declared or fetched from, and returns their number.
    async fn execute_cursor(&mut self, name: &str, formats: &Formats, limit: u64) -> Outcome<u64> {
        let options = self.options(limit);
        self.metrics.statement("FETCH");
        let execution = self.link.drive(pin!(self.session.fetch(name, options))).await?;
        let Execution::Rows(rows) = execution else { return Err(cannot_run(name).into()) };
        let mut cursor = RowCursor::new(rows);
        let (sent, _) = self.send_rows(&mut cursor, formats, 0).await?;
        Ok(sent)
    }

    async fn run_portal(
        &mut self,
        name: &str,
        portal: &mut Portal<S::Statement>,
        limit: u64,
    ) -> Outcome<()> {
        match std::mem::replace(&mut portal.state, PortalState::Spent) {
            PortalState::Ready => self.start(name, portal, limit).await,
            PortalState::Rows(mut cursor) => {
                self.session.resume_portal(&portal.prepared);
                cursor.rows.resume(self.session.statement_timeout());
                self.read_portal(portal, cursor, limit).await
            }
            PortalState::Exhausted(tag) => {
                self.complete_rows(&tag, 0);
                portal.state = PortalState::Exhausted(tag);
                Ok(())
            }
            PortalState::Spent => Err(cannot_run(name).into()),
        }
    }

    /// Returns the execution options for an Execute with this row limit.
    fn options(&self, limit: u64) -> ExecuteOptions {
        ExecuteOptions {
            row_limit: usize::try_from(limit).unwrap_or(usize::MAX),
            ends_transaction: self.link.input.peek_type() == Some(b'S'),
        }
    }

    /// Executes a portal for the first time.
    async fn start(
        &mut self,
        name: &str,
        portal: &mut Portal<S::Statement>,
        limit: u64,
    ) -> Outcome<()> {
        if !ends_failed_transaction(portal.prepared.command) {
            portal.check_hidden_tables(&self.session.hidden_tables()?)?;
        }

        if self.session.describe_again(&portal.prepared).is_some() {
            let error = SqlError::unsupported(PLAN_CHANGED)
                .with_detail("The cursor or the prepared statement was replaced after Bind.")
                .with_hint("Bind the statement again.");
            return Err(error.into());
        }

        let options = self.options(limit);
        let parameters = std::mem::take(&mut portal.parameters);
        if options.ends_transaction && name.is_empty() {
            let further = self.take_pipelined(&portal.prepared);
            if !further.is_empty() {
                self.metrics.statement(portal.prepared.command);
                return self.execute_pipelined(&portal.prepared, parameters, further).await;
            }
        }

        let execute = self.session.execute(&portal.prepared, parameters, options);
        let executed = self.link.drive(pin!(execute)).await;
        self.metrics.executed(portal.prepared.command, &executed);

        match executed? {
            Execution::Rows(rows) => {
                self.read_portal(portal, RowCursor::new(rows), limit).await?;
            }
            Execution::Done(tag) => self.complete(&tag),
            Execution::CopyIn(format) => self.copy_in(format, None).await?,
            Execution::CopyOut(copy) => self.copy_out(copy).await?,
            Execution::Empty => {
                portal.state = PortalState::Ready;
                self.link.output.empty_query();
            }
        }
        Ok(())
    }

    /// Sends the next rows of a portal.
    async fn read_portal(
        &mut self,
        portal: &mut Portal<S::Statement>,
        mut cursor: RowCursor,
        limit: u64,
    ) -> Outcome<()> {
        let (sent, ended) = self.send_rows(&mut cursor, &portal.formats, limit).await?;
        cursor.given += sent;
        if ended {
            let tag = cursor.rows.tag;
            self.complete_rows(&tag, sent);
            portal.state = PortalState::Exhausted(tag);
        } else {
            cursor.rows.pause();
            portal.state = PortalState::Rows(cursor);
            self.notices();
            self.link.output.portal_suspended();
        }
        Ok(())
    }
}

/// Returns the prepared statement called `name`, or the unnamed one if `name` is empty.
pub(crate) fn find<S: SessionApi>(
    unnamed: Option<&Arc<Prepared<S::Statement>>>,
    session: &mut S,
    name: &str,
) -> Result<Arc<Prepared<S::Statement>>> {
    if !name.is_empty() {
        return session.statements().get(name).cloned();
    }
    unnamed.cloned().ok_or_else(|| {
        error!(INVALID_SQL_STATEMENT_NAME, "unnamed prepared statement does not exist")
    })
}

/// Like [`find`], but first replaces a statement whose description is outdated.
fn find_described<S: SessionApi>(
    unnamed: &mut Option<Arc<Prepared<S::Statement>>>,
    session: &mut S,
    name: &str,
) -> Result<Arc<Prepared<S::Statement>>> {
    let prepared = find(unnamed.as_ref(), session, name)?;
    let Some(current) = session.describe_again(&prepared) else { return Ok(prepared) };

    if name.is_empty() {
        *unnamed = Some(Arc::clone(&current));
    } else {
        session.statements().remove(name);
        session.statements().insert(name, Arc::clone(&current))?;
    }
    Ok(current)
}

/// Reads the parameters and result formats that follow the two names in a Bind message.
pub(crate) fn read_bind<S: SessionApi>(
    mut body: Body<'_>,
    portal: &str,
    statement: &str,
    prepared: &Prepared<S::Statement>,
    session: &S,
) -> Result<(Vec<Datum>, Formats)> {
    let (formats_given, parameter_formats) = read_formats(&mut body)?;
    let count = body.count()?;
    if formats_given > 1 && formats_given != count {
        bail!(
            PROTOCOL_VIOLATION,
            "bind message has {formats_given} parameter formats but {count} parameters"
        );
    }
    let required = prepared.parameters.len();
    if count != required {
        bail!(
            PROTOCOL_VIOLATION,
            "bind message supplies {count} parameters, but prepared statement \"{statement}\" requires {required}"
        );
    }

    let settings = session.settings();
    // Read the clock only if a parameter's type accepts values such as `now` or `today`.
    let timeless = prepared.parameters.iter().all(|ty| is_timeless(*ty));
    let now = if timeless { 0 } else { session.transaction_time() };
    let context = &ReadContext { settings: &settings, now };

    let (mut total_bytes, mut share) = (0_usize, None::<PoolShare>);
    let mut reserve = |bytes: usize| -> Result<()> {
        total_bytes += bytes;
        if total_bytes < LARGE_BYTES_MIN {
            return Ok(());
        }
        share = share.take().or_else(|| session.memory_share());
        share.as_mut().map_or(Ok(()), |share| share.resize(total_bytes))
    };

    let conversion = LazyCell::new(|| session.begin_conversion());
    let meter = || conversion.as_deref().map(|it| Meter::new(it));

    let mut parameters = Vec::with_capacity(required);
    for (index, ty) in prepared.parameters.iter().enumerate() {
        let value = match usize::try_from(body.int32()?) {
            Ok(length) => {
                let is_binary = parameter_formats.is_binary(index);
                body.take(length)
                    .and_then(|bytes| {
                        if !is_binary {
                            prepared.check_text_parameter(*ty, bytes)?;
                        }
                        read_parameter(*ty, is_binary, bytes, context, &mut reserve, meter)
                    })
                    .map_err(|error| at_parameter(error, portal, index, is_binary))?
            }
            // A negative length means NULL.
            Err(_) => Datum::Null,
        };
        parameters.push(value);
    }

    let (given, result_formats) = read_formats(&mut body)?;
    body.end()?;
    let columns = prepared.columns.as_ref().map_or(0, |columns| columns.len());
    if given > 1 && given != columns {
        bail!(
            PROTOCOL_VIOLATION,
            "bind message has {given} result formats but query has {columns} columns"
        );
    }
    Ok((parameters, result_formats))
}

/// Reads format codes, and returns their number too. Zero means text for all values, and one applies to all values.
fn read_formats(body: &mut Body<'_>) -> Result<(usize, Formats)> {
    let given = body.count()?;
    let is_binary = |code: i16| match code {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(error!(INVALID_PARAMETER_VALUE, "unsupported format code: {code}")),
    };

    let formats = match given {
        1 if is_binary(body.int16()?)? => Formats::Binary,
        0 | 1 => Formats::Text,
        _ => {
            let codes = body.take(given * 2)?;
            if codes.as_chunks().0.iter().all(|code| *code == [0, 1]) {
                Formats::Binary
            } else if codes.iter().all(|byte| *byte == 0) {
                Formats::Text
            } else {
                let each = codes.as_chunks().0.iter().map(|it| is_binary(i16::from_be_bytes(*it)));
                Formats::Mixed(each.collect::<Result<_>>()?)
            }
        }
    };

    Ok((given, formats))
}

/// Adds the parameter number as the error's context, unless it already has a context.
fn at_parameter(mut error: SqlError, portal: &str, index: usize, is_binary: bool) -> SqlError {
    let number = index + 1;
    // As in PostgreSQL, show a `'...'` placeholder if the parameter is valid text.
    let is_text = !is_binary && error.state != SqlState::CHARACTER_NOT_IN_REPERTOIRE;
    let value =
        if is_text && error.state != SqlState::PROTOCOL_VIOLATION { " = '...'" } else { "" };
    error.context.get_or_insert_with(|| match portal {
        "" => format!("unnamed portal parameter ${number}{value}"),
        _ => format!("portal \"{portal}\" parameter ${number}{value}"),
    });
    error
}

/// Returns whether parsing a value of this type is known not to depend on the current time.
fn is_timeless(ty: PgType) -> bool {
    use PgType::{Bool, Float8, Int2, Int4, Int8, Numeric, Text, Uuid, Varchar};
    matches!(ty, Bool | Float8 | Int2 | Int4 | Int8 | Numeric | Text | Uuid | Varchar)
}

fn ends_failed_transaction(command: &str) -> bool {
    matches!(command, "COMMIT" | "ROLLBACK" | "")
}

fn bad_subtype(message: &str, kind: u8) -> SqlError {
    error!(PROTOCOL_VIOLATION, "invalid {message} message subtype {kind}")
}
