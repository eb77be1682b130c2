//! The output buffer, and the encoders that append server messages to it.

use std::fmt::NumBuffer;
use std::sync::OnceLock;

use rotabase_database::internal::session::{Notification, Severity};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Remedy, SqlError};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::Encoding;

use crate::encoding::outgoing;

/// The messages that wait to be sent to the client.
#[derive(Debug, Default)]
pub(crate) struct Output {
    bytes: Vec<u8>,
    /// The length of the prefix that is already converted to the client's encoding.
    converted: usize,
}

impl Output {
    /// Returns the buffered bytes.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the number of buffered bytes.
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns whether there is nothing to send.
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Converts the messages written since the last conversion to the client's encoding.
    pub(crate) fn convert(&mut self, encoding: Encoding) {
        let messages = self.bytes.split_off(self.converted);
        self.bytes.append(&mut outgoing(&messages, encoding));
        self.converted = self.bytes.len();
    }

    /// Empties the buffer, and frees it if its capacity exceeds `bytes_kept`.
    pub(crate) fn clear(&mut self, bytes_kept: usize) {
        self.converted = 0;
        if self.bytes.capacity() > bytes_kept {
            self.bytes = Vec::new();
        } else {
            self.bytes.clear();
        }
    }

    /// Writes a message: its type byte, length and body.
    pub(crate) fn message(&mut self, letter: u8, body: impl FnOnce(&mut Vec<u8>)) {
        self.bytes.push(letter);
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&[0; 4]);
        body(&mut self.bytes);
        self.patch_length(start);
    }

    /// Writes a message whose body may fail to encode. On failure, the buffer is unchanged.
    pub(crate) fn try_message<E>(
        &mut self,
        letter: u8,
        body: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let start = self.bytes.len();
        self.bytes.push(letter);
        self.bytes.extend_from_slice(&[0; 4]);
        if let Err(error) = body(&mut self.bytes) {
            self.bytes.truncate(start);
            return Err(error);
        }
        self.patch_length(start + 1);
        Ok(())
    }

    /// Removes a message whose writer has panicked. Such a message is the last one, and its length is still zero.
    pub(crate) fn discard_incomplete_message(&mut self) {
        let mut end = self.converted;
        while let Some([_, length @ ..]) = self.bytes[end..].first_chunk::<5>() {
            match usize::try_from(u32::from_be_bytes(*length)) {
                Ok(length) if length >= 4 && end + length < self.bytes.len() => end += 1 + length,
                _ => break,
            }
        }
        self.bytes.truncate(end);
    }

    fn patch_length(&mut self, start: usize) {
        let length = i32::try_from(self.bytes.len() - start)
            .expect("row lengths are checked, and other messages are small");
        self.bytes[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }

    /// Writes ParseComplete.
    pub(crate) fn parse_complete(&mut self) {
        self.bytes.extend_from_slice(&[b'1', 0, 0, 0, 4]);
    }

    /// Writes BindComplete.
    pub(crate) fn bind_complete(&mut self) {
        self.bytes.extend_from_slice(&[b'2', 0, 0, 0, 4]);
    }

    /// Writes CloseComplete.
    pub(crate) fn close_complete(&mut self) {
        self.bytes.extend_from_slice(&[b'3', 0, 0, 0, 4]);
    }

    /// Writes NoData.
    pub(crate) fn no_data(&mut self) {
        self.bytes.extend_from_slice(&[b'n', 0, 0, 0, 4]);
    }

    /// Writes PortalSuspended.
    pub(crate) fn portal_suspended(&mut self) {
        self.bytes.extend_from_slice(&[b's', 0, 0, 0, 4]);
    }

    /// Writes EmptyQueryResponse.
    pub(crate) fn empty_query(&mut self) {
        self.bytes.extend_from_slice(&[b'I', 0, 0, 0, 4]);
    }

    /// Writes CopyDone.
    pub(crate) fn copy_done(&mut self) {
        self.bytes.extend_from_slice(&[b'c', 0, 0, 0, 4]);
    }

    /// Writes ReadyForQuery.
    pub(crate) fn ready(&mut self, status: u8) {
        self.bytes.extend_from_slice(&[b'Z', 0, 0, 0, 5, status]);
    }

    /// Writes CommandComplete.
    pub(crate) fn command_complete(&mut self, tag: &str) {
        self.message(b'C', |body| put_text(body, tag));
    }

    /// Writes CommandComplete with a tag of `word` and a row count.
    pub(crate) fn command_complete_counted(&mut self, word: &str, rows: u64) {
        self.message(b'C', |body| {
            body.extend_from_slice(word.as_bytes());
            body.push(b' ');
            body.extend_from_slice(rows.format_into(&mut NumBuffer::new()).as_bytes());
            body.push(0);
        });
    }

    /// Writes ParameterStatus.
    pub(crate) fn parameter_status(&mut self, name: &str, value: &str) {
        self.message(b'S', |body| {
            put_text(body, name);
            put_text(body, value);
        });
    }

    /// Writes BackendKeyData.
    pub(crate) fn backend_key(&mut self, pid: i32, key: &[u8]) {
        self.message(b'K', |body| {
            body.extend_from_slice(&pid.to_be_bytes());
            body.extend_from_slice(key);
        });
    }

    /// Appends the authentication message with the protocol's `code`.
    pub(crate) fn authentication(&mut self, code: i32, data: &str) {
        self.message(b'R', |body| {
            body.extend_from_slice(&code.to_be_bytes());
            body.extend_from_slice(data.as_bytes());
        });
    }

    /// Writes NotificationResponse.
    pub(crate) fn notification(&mut self, notification: &Notification) {
        self.message(b'A', |body| {
            body.extend_from_slice(&notification.pid.to_be_bytes());
            put_text(body, &notification.channel);
            put_text(body, &notification.payload);
        });
    }

    /// Writes ParameterDescription.
    pub(crate) fn parameter_description(&mut self, oids: impl ExactSizeIterator<Item = u32>) {
        self.message(b't', |body| {
            put_count(body, oids.len());
            for oid in oids {
                body.extend_from_slice(&oid.to_be_bytes());
            }
        });
    }

    /// Writes RowDescription. `format` returns the format code of each column.
    pub(crate) fn row_description(
        &mut self,
        columns: &[OutputColumn],
        format: impl Fn(usize) -> i16,
    ) {
        self.message(b'T', |body| {
            put_count(body, columns.len());
            for (index, column) in columns.iter().enumerate() {
                put_text(body, &column.name);
                body.extend_from_slice(&column.origin.0.to_be_bytes());
                body.extend_from_slice(&column.origin.1.to_be_bytes());
                body.extend_from_slice(&column.ty.oid().to_be_bytes());
                body.extend_from_slice(&column.ty.row().length.to_be_bytes());
                body.extend_from_slice(&column.typmod.to_be_bytes());
                body.extend_from_slice(&format(index).to_be_bytes());
            }
        });
    }

    /// Writes RowDescription with all columns in text format, and caches the message in `described`.
    pub(crate) fn row_description_of_text(
        &mut self,
        columns: &[OutputColumn],
        described: &OnceLock<Box<[u8]>>,
    ) {
        if let Some(described) = described.get() {
            return self.bytes.extend_from_slice(described);
        }
        let start = self.bytes.len();
        self.row_description(columns, |_| 0);
        described.get_or_init(|| self.bytes[start..].into());
    }

    /// Writes CopyInResponse (`G`) or CopyOutResponse (`H`).
    pub(crate) fn copy_response(&mut self, letter: u8, binary: bool, columns: usize) {
        self.message(letter, |body| {
            body.push(u8::from(binary));
            put_count(body, columns);
            for _ in 0..columns {
                body.extend_from_slice(&i16::from(binary).to_be_bytes());
            }
        });
    }

    /// Writes CopyData.
    pub(crate) fn copy_data(&mut self, data: &[u8]) {
        self.message(b'd', |body| body.extend_from_slice(data));
    }

    /// Writes an ErrorResponse with severity ERROR, after which the session continues.
    pub(crate) fn error(&mut self, error: &SqlError) {
        self.report(b'E', "ERROR", error);
    }

    /// Writes an ErrorResponse with severity FATAL, after which the session ends.
    pub(crate) fn fatal(&mut self, error: &SqlError) {
        self.report(b'E', "FATAL", error);
    }

    /// Writes NoticeResponse.
    pub(crate) fn notice(&mut self, severity: Severity, notice: &SqlError) {
        let severity = match severity {
            Severity::Warning => "WARNING",
            Severity::Notice => "NOTICE",
            Severity::Info => "INFO",
            Severity::Log => "LOG",
            Severity::Debug => "DEBUG",
        };
        self.report(b'N', severity, notice);
    }

    fn report(&mut self, letter: u8, severity: &str, error: &SqlError) {
        self.message(letter, |body| {
            put_field(body, b'S', severity);
            put_field(body, b'V', severity);
            put_field(body, b'C', error.state.0);
            put_field(body, b'M', &error.message);

            // Errors name only schedule tables, which are all in `public`.
            let schema = error.table.as_ref().map(|_| PUBLIC.to_owned());
            let is_plan_outdated = error.remedy() == Some(Remedy::PrepareAgain);
            let optional = [
                (b'D', &error.detail),
                (b'H', &error.hint),
                (b'W', &error.context),
                (b's', &schema),
                (b't', &error.table),
                (b'c', &error.column),
                (b'n', if is_plan_outdated { &None } else { &error.constraint }),
            ];
            for (field, text) in optional {
                if let Some(text) = text {
                    put_field(body, field, text);
                }
            }

            if let Some(position) = error.position {
                put_field(body, b'P', &position.to_string());
            }
            // Drivers recognise this PostgreSQL routine name as the signal to prepare the statement again.
            if is_plan_outdated {
                put_field(body, b'R', "RevalidateCachedQuery");
            }
            body.push(0);
        });
    }
}

/// Writes a zero-terminated string. Drops embedded zero bytes, which would end it early and desynchronise the client.
pub(crate) fn put_text(out: &mut Vec<u8>, text: &str) {
    if memchr::memchr(0, text.as_bytes()).is_none() {
        out.extend_from_slice(text.as_bytes());
    } else {
        out.extend(text.bytes().filter(|byte| *byte != 0));
    }
    out.push(0);
}

fn put_field(out: &mut Vec<u8>, field: u8, text: &str) {
    out.push(field);
    put_text(out, text);
}

/// Writes a number of columns or parameters, of which the protocol allows 65,535.
pub(crate) fn put_count(out: &mut Vec<u8>, count: usize) {
    let count =
        u16::try_from(count).expect("the binder limits the number of columns and parameters");
    out.extend_from_slice(&count.to_be_bytes());
}

#[cfg(test)]
mod tests {
    use rotabase_queries::error::error;

    use super::*;

    #[test]
    fn a_zero_byte_in_an_error_does_not_end_its_field() {
        let mut output = Output::default();
        output.error(&error!(INTERNAL_ERROR, "a\0b"));
        assert!(output.bytes().windows(5).any(|window| window == b"Mab\0\0"));
    }

    #[test]
    fn failed_message_leaves_the_buffer_unchanged() {
        let mut output = Output::default();
        output.parse_complete();
        let failed = output.try_message(b'D', |body| {
            body.push(1);
            Err(())
        });
        assert_eq!(failed, Err(()));
        assert_eq!(output.bytes(), [b'1', 0, 0, 0, 4]);
    }

    #[test]
    fn cached_row_description_equals_the_original() {
        let columns = [OutputColumn::computed("count", rotabase_queries::types::PgType::Int8)];
        let described = OnceLock::new();
        let (mut first, mut second) = (Output::default(), Output::default());
        first.row_description_of_text(&columns, &described);
        second.parse_complete();
        second.row_description_of_text(&columns, &described);
        assert_eq!(first.bytes(), &second.bytes()[5..]);
        assert_eq!(first.bytes()[..5], [b'T', 0, 0, 0, 30]);
    }

    #[test]
    fn only_the_message_of_a_panicking_writer_is_discarded() {
        let mut output = Output::default();
        output.parse_complete();
        output.command_complete("SET");
        let complete = output.bytes().to_vec();
        output.discard_incomplete_message();
        assert_eq!(output.bytes(), complete);
        let write = || {
            output.message(b'D', |body| {
                body.extend_from_slice(&[b'1', 0, 0, 0, 4]);
                panic!("a value cannot be encoded");
            });
        };
        assert!(rotabase_database::internal::session::catch_panic(write).is_err());
        output.discard_incomplete_message();
        assert_eq!(output.bytes(), complete);
    }

    #[test]
    fn a_counted_tag_is_decimal() {
        for rows in [0, 9, 10, 1_000_000, u64::MAX] {
            let mut output = Output::default();
            output.command_complete_counted("SELECT", rows);
            assert_eq!(&output.bytes()[5..], format!("SELECT {rows}\0").as_bytes());
        }
    }
}
