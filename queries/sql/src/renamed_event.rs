//! The former name of the event `OpenLegRemoved`.
//!
//! A comparison with that name would silently match no event. Statements that have it therefore fail, and stored views
//! get the current name. A text with both names was written for both releases, and keeps its meaning.

use rotabase_values::error::{Result, error};
use rotabase_values::{Datum, json};
use sqlparser::tokenizer::Token;

use crate::view_text::ViewText;

const FORMER_NAME: &str = "OpenLegCancelled";
const CURRENT_NAME: &str = "OpenLegRemoved";

/// The name of the columns that hold the names of events.
const COLUMN: &str = "event_type";

/// A statement's use of the event's two names.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventNames {
    /// Whether the statement's strings may be compared with the names of events.
    is_checked: bool,
    has_former: bool,
    has_current: bool,
}

impl EventNames {
    /// Fails with 22023 if the statement's constants and `parameters` have the former name without the current one.
    pub fn check(mut self, parameters: &[Datum]) -> Result<()> {
        if !self.is_checked {
            return Ok(());
        }

        for parameter in parameters {
            self.note_value(parameter);
        }
        if !self.has_former || self.has_current {
            return Ok(());
        }
        Err(error!(INVALID_PARAMETER_VALUE, "event type \"{FORMER_NAME}\" has been renamed")
            .with_detail("No event has this name, not even one that an earlier release has stored.")
            .with_hint(format!("Use \"{CURRENT_NAME}\", or list both names.")))
    }

    /// Subjects the statement to the check, whichever relations it reads.
    pub(crate) fn require_check(&mut self) {
        self.is_checked = true;
    }

    /// Records the columns of a relation that the statement reads.
    pub(crate) fn note_columns<'c>(&mut self, mut names: impl Iterator<Item = &'c str>) {
        self.is_checked |= names.any(|name| name == COLUMN);
    }

    /// Records a string of the statement.
    pub(crate) fn note_string(&mut self, string: &str) {
        self.has_former |= string.contains(FORMER_NAME);
        self.has_current |= string.contains(CURRENT_NAME);
    }

    fn note_value(&mut self, value: &Datum) {
        match value {
            Datum::Text(text) => self.note_string(text),
            Datum::Json(text) => self.note_string(text),
            Datum::Jsonb(document) => self.note_string(&json::to_text(document.tree())),
            Datum::Array(array) => array.elements.iter().for_each(|it| self.note_value(it)),
            Datum::Record(fields) => fields.iter().for_each(|(_, it)| self.note_value(it)),
            _ => {}
        }
    }
}

/// Returns the query of a stored view with the current name in its string constants, or `None` if it needs no change.
/// A view that `may_be_adapted` to the renaming stays as it is if it has both names.
pub fn with_current_event_name(query: &str, may_be_adapted: bool) -> Option<String> {
    // Most views need no parsing. Only an escape, or a constant that continues on another line, can hide the name.
    let is_continued = |line: &str| line.trim_start().starts_with('\'');
    if !query.contains(FORMER_NAME) && !query.contains('\\') && !query.lines().any(is_continued) {
        return None;
    }

    // The readers of an invalid query get its error.
    let text = ViewText::parse(query).ok()?;
    let mut edits = Vec::new();
    for token in &text.tokens {
        let Some(string) = string_value(&token.token) else { continue };
        if may_be_adapted && string.contains(CURRENT_NAME) {
            return None;
        }
        if string.contains(FORMER_NAME) {
            let renamed = string.replace(FORMER_NAME, CURRENT_NAME).replace('\'', "''");
            edits.push((text.range(token.span), format!("'{renamed}'")));
        }
    }
    (!edits.is_empty()).then(|| text.edited(edits))
}

fn string_value(token: &Token) -> Option<&str> {
    match token {
        Token::SingleQuotedString(value)
        | Token::EscapedStringLiteral(value)
        | Token::UnicodeStringLiteral(value)
        | Token::NationalStringLiteral(value) => Some(value),
        Token::DollarQuotedString(string) => Some(&string.value),
        _ => None,
    }
}
