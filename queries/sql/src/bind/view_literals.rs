//! Rewrites the date and time literals of a view's query, so that they have the same value in every session.
//!
//! Only the binder knows a literal's type, and its expressions carry no positions. The query is therefore bound twice.
//! The first pass finds the strings that depend on the session. The second appends a number to each occurrence of those
//! strings, which identifies the occurrence when it gets its type.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_executor::exec::Settings;
use rotabase_values::error::Result;
use rotabase_values::text::{self, ReadContext};
use rotabase_values::{Datum, PgType};
use sqlparser::tokenizer::Span;

use super::expression::coerce::is_relative;

/// Separates a string from the number of its occurrence. No date or time literal contains it.
const SEPARATOR: char = '\0';

/// The literals of one query whose values depend on the session.
pub(crate) struct ViewLiterals {
    /// The settings that format a value unambiguously: ISO dates, with the offset of the session's time zone.
    output: Settings,
    /// The time of the view's creation, which determines the offset of a `timetz`.
    now: i64,
    /// The strings that need a replacement in at least one occurrence.
    found: BTreeSet<String>,
    /// The numbered occurrences, or `None` during the first pass.
    occurrences: Option<Vec<Span>>,
    /// The unambiguous spelling of each literal.
    pub(super) replacements: BTreeMap<Span, String>,
    /// The first literal that depends on the current time. Such a literal is not rewritten.
    pub(super) relative: Option<String>,
}

impl ViewLiterals {
    pub(super) fn new(settings: &Settings, now: i64) -> Self {
        Self {
            output: Settings { time_zone: settings.time_zone.clone(), ..Settings::default() },
            now,
            found: BTreeSet::new(),
            occurrences: None,
            replacements: BTreeMap::new(),
            relative: None,
        }
    }

    /// Ends the first pass. Returns whether the query needs a second one.
    pub(super) fn begin_second_pass(&mut self) -> bool {
        self.occurrences = Some(Vec::new());
        !self.found.is_empty()
    }

    /// Returns the value to bind for the string at `span`.
    pub(crate) fn numbered(&mut self, string: &str, span: Span) -> Datum {
        match &mut self.occurrences {
            Some(occurrences) if self.found.contains(string) => {
                occurrences.push(span);
                Datum::text(format!("{string}{SEPARATOR}{}", occurrences.len() - 1))
            }
            _ => Datum::text(string),
        }
    }

    /// Notes that a string gets the type `ty`, which `read` parses. Returns the string without its number.
    pub(crate) fn note<'t>(
        &mut self,
        numbered: &'t str,
        ty: PgType,
        settings: &Settings,
        read: impl FnOnce(&str, &ReadContext<'_>) -> Result<Datum>,
    ) -> Result<&'t str> {
        let occurrence = numbered.rsplit_once(SEPARATOR).and_then(|(string, number)| {
            Some((string, *self.occurrences.as_ref()?.get(number.parse::<usize>().ok()?)?))
        });
        let string = occurrence.map_or(numbered, |(string, _)| string);
        if is_relative(string, ty) {
            self.relative.get_or_insert_with(|| string.to_owned());
            return Ok(string);
        }
        if !depends_on_session(string, ty) {
            return Ok(string);
        }
        let value = read(string, &ReadContext { settings, now: self.now })?;
        let spelling = text::to_string(&value, ty, &self.output);
        if let Some((_, span)) = occurrence {
            // The operand of BETWEEN can get two types. The longer spelling includes the fields of the shorter.
            let known = self.replacements.entry(span).or_default();
            if spelling.len() > known.len() {
                *known = spelling;
            }
        } else if spelling != string {
            self.found.insert(string.to_owned());
        }
        Ok(string)
    }
}

fn depends_on_session(string: &str, ty: PgType) -> bool {
    use PgType::{Date, Interval, TimeTz, Timestamp, TimestampTz};
    match ty.element().unwrap_or(ty) {
        Date | Timestamp | TimestampTz | TimeTz => true,
        // `IntervalStyle` determines whether a leading minus applies to all fields.
        Interval => string.contains('-'),
        _ => false,
    }
}
