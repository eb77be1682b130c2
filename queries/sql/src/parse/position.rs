//! Converts `sqlparser`'s line and column locations into byte offsets, and into the 1-based character positions that
//! PostgreSQL reports in errors.

use std::sync::Arc;

use sqlparser::tokenizer::{Location, Span};

/// The distance, in characters, between two entries of [`Positions::checkpoints`].
const CHECKPOINT_CHARACTERS: usize = 64;

/// A text with an index of its lines, for converting locations.
#[derive(Debug)]
pub(crate) struct Positions {
    text: Arc<str>,
    /// The byte offset and the character offset at which each line starts.
    lines: Vec<(usize, usize)>,
    /// The byte offsets of evenly spaced characters, so that no lookup scans a whole line. Empty for ASCII.
    checkpoints: Vec<usize>,
    ascii: bool,
}

impl Positions {
    pub(crate) fn new(text: &Arc<str>) -> Self {
        let ascii = text.is_ascii();
        let mut lines = vec![(0, 0)];
        let (mut characters, mut start) = (0, 0);
        for end in memchr::memchr_iter(b'\n', text.as_bytes()) {
            let line = &text[start..=end];
            characters += if ascii { line.len() } else { line.chars().count() };
            start = end + 1;
            lines.push((start, characters));
        }
        let offsets = text.char_indices().step_by(CHECKPOINT_CHARACTERS).map(|(byte, _)| byte);
        let checkpoints = if ascii { Vec::new() } else { offsets.collect() };
        Self { text: Arc::clone(text), lines, checkpoints, ascii }
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns the 1-based character position of a location, or `None` if the location is unknown.
    pub(crate) fn character(&self, location: Location) -> Option<usize> {
        let line = usize::try_from(location.line).ok()?.checked_sub(1)?;
        let column = usize::try_from(location.column).ok()?;
        let (_, characters) = self.lines.get(line)?;
        Some(characters + column)
    }

    /// Returns the byte offset of a location, or the text's length if the location is out of range.
    pub(crate) fn byte(&self, location: Location) -> usize {
        let line = usize::try_from(location.line).ok().and_then(|line| line.checked_sub(1));
        let Some((start, characters)) = line.and_then(|line| self.lines.get(line)) else {
            return self.text.len();
        };
        let column = usize::try_from(location.column).unwrap_or(1).saturating_sub(1);
        if self.ascii {
            return (start + column).min(self.text.len());
        }
        let character = characters + column;
        let Some(start) = self.checkpoints.get(character / CHECKPOINT_CHARACTERS) else {
            return self.text.len();
        };
        let found = self.text[*start..].char_indices().nth(character % CHECKPOINT_CHARACTERS);
        found.map_or(self.text.len(), |(byte, _)| start + byte)
    }

    /// The text of a token.
    pub(crate) fn slice(&self, span: Span) -> &str {
        let start = self.byte(span.start);
        &self.text[start..self.byte(span.end).max(start)]
    }

    /// Returns the 1-based character position just after the end of the text.
    pub(crate) fn end(&self) -> usize {
        self.character_of_byte(self.text.len())
    }

    /// Converts a byte offset into a 1-based character position.
    pub(crate) fn character_of_byte(&self, byte: usize) -> usize {
        1 + if self.ascii { byte } else { self.text[..byte].chars().count() }
    }
}
