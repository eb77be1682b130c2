//! Decodes a text file to UTF-8, before any parser reads it.

use std::io::{self, Cursor, Read};

use crate::encoding::{Decoder, Encoding};
use crate::error::{Remedy, SqlError, error};

/// The number of bytes that are decoded at a time.
const CHUNK_BYTES: u64 = 64 << 10;

const ENCODING_HINT: &str = "Specify the file's ENCODING, such as WIN1252 for Western or WIN1250 \
     for Central European text. Or save the file as UTF-8.";
const ZERO_BYTE_HINT: &str =
    "A file in UTF-16 must begin with a byte order mark. Add one, or save the file as UTF-8.";
const TRUNCATED_HINT: &str = "psql's \\copy can truncate a file in UTF-16. Save it as UTF-8.";

/// Yields a file as UTF-8, without its byte order mark.
///
/// At invalid bytes or a zero byte, it yields the preceding text and then fails. [`SqlError::from_file_error`] returns
/// that error as 22021, with its line as the context.
#[derive(Debug)]
pub struct TextFile<R> {
    input: R,
    encoding: Encoding,
    /// The first chunk selects the decoder.
    decoder: Option<Decoder>,
    decoded: Cursor<String>,
    /// The numbers of line feeds and of carriage returns so far. Lines can end with either or both.
    line_ends: [usize; 2],
    /// The text that precedes the line in an error's context.
    context: String,
    /// The result of all reads after `decoded`, once it is known.
    end: Option<Result<(), SqlError>>,
}

impl<R: Read> TextFile<R> {
    /// Reads `input` in `encoding`, unless it has a byte order mark.
    pub fn new(input: R, encoding: Encoding) -> Self {
        Self {
            input,
            encoding,
            decoder: None,
            decoded: Cursor::default(),
            line_ends: [0; 2],
            context: String::new(),
            end: None,
        }
    }

    /// Names the table of a COPY in the context of errors.
    #[must_use]
    pub fn of_copy(self, table: &str) -> Self {
        Self { context: format!("COPY {table}, "), ..self }
    }

    fn decode_chunk(&mut self) -> io::Result<()> {
        let (mut bytes, mut text) = (Vec::new(), String::new());
        let mut chunk = (&mut self.input).take(CHUNK_BYTES);
        chunk.read_to_end(&mut bytes)?;
        let is_last = chunk.limit() > 0;

        // psql ends each line at its first zero byte, which leaves only the mark of a big-endian file.
        let is_mark = self.decoder.is_none() && matches!(*bytes, [0xfe, 0xff] | [0xff, 0xfe]);
        let decoder = self.decoder.get_or_insert_with(|| self.encoding.file_decoder(&bytes));
        let mut error = decoder.decode(&bytes, is_last, &mut text).err().map(|error| {
            if decoder.is_utf16() {
                error.with_hint(TRUNCATED_HINT)
            } else {
                error.with_hint(ENCODING_HINT).with_remedy(Remedy::SetEncoding)
            }
        });
        if is_mark {
            let empty = error!(CHARACTER_NOT_IN_REPERTOIRE, "the file has only a byte order mark");
            error = Some(empty.with_hint(TRUNCATED_HINT));
        } else if let Some(at) = memchr::memchr(0, text.as_bytes()) {
            text.truncate(at);
            error = Some(decoder.malformed(&[0]).with_hint(ZERO_BYTE_HINT));
        }

        for (count, byte) in self.line_ends.iter_mut().zip(*b"\n\r") {
            *count += memchr::memchr_iter(byte, text.as_bytes()).count();
        }
        if let Some(error) = error {
            let line = 1 + self.line_ends[0].max(self.line_ends[1]);
            let context = Some(format!("{}line {line}", self.context));
            self.end = Some(Err(SqlError { context, ..error }));
        } else if is_last {
            self.end = Some(Ok(()));
        }
        self.decoded = Cursor::new(text);
        Ok(())
    }
}

impl<R: Read> Read for TextFile<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            match (self.decoded.read(out)?, &self.end) {
                (0, _) if out.is_empty() => return Ok(0),
                (0, None) => self.decode_chunk()?,
                (0, Some(Err(error))) => return Err(io::Error::other(error.clone())),
                (read, _) => return Ok(read),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], encoding: &str) -> Result<String, SqlError> {
        let mut text = String::new();
        let read =
            TextFile::new(bytes, Encoding::find(encoding).unwrap()).read_to_string(&mut text);
        read.map(|_| text).map_err(|error| SqlError::from_file_error("read", &error))
    }

    #[test]
    fn byte_order_mark_overrides_the_encoding() {
        // The lines have an odd length, so that chunks end within characters.
        let text = "LCJ,Łódź 🛫\r\n".repeat(20_000);
        let marked = format!("\u{feff}{text}");
        let little = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();

        assert!(read(text.as_bytes(), "utf8").unwrap() == text);
        for bytes in [little, big, marked.into_bytes()] {
            assert!(read(&bytes, "latin1").unwrap() == text);
        }
    }

    #[test]
    fn invalid_bytes_are_reported_with_their_line() {
        for end in ["\n", "\r\n", "\r"] {
            let bytes =
                [format!("FRA,a{end}").repeat(30_000).as_bytes(), b"\xa3\xf3d\x9f"].concat();
            let error = read(&bytes, "utf8").unwrap_err();

            assert_eq!(error.message, "invalid byte sequence for encoding \"UTF8\": 0xa3");
            assert_eq!(error.context.as_deref(), Some("line 30001"));
            assert_eq!(error.remedy(), Some(Remedy::SetEncoding));
            assert!(read(&bytes, "win1250").unwrap().ends_with("Łódź"));
        }
    }

    #[test]
    fn unmarked_or_truncated_utf16_gets_a_hint() {
        for bytes in [&b"a\0\xfc\0"[..], b"\0a", b"\xff\xfec", b"\xfe\xff", b"\xff\xfea\0\0\xd8"] {
            for encoding in ["utf8", "latin1"] {
                let error = read(bytes, encoding).unwrap_err();
                assert_eq!(error.state.0, "22021");
                assert!(error.hint.unwrap().contains("UTF-16"), "{bytes:?}");
            }
        }
    }
}
