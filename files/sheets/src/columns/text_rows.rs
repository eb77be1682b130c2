//! Asks about the lines of text that may concern the rows around them.

use std::collections::BTreeSet;

use super::sheet::{REPEATED_HEADINGS, Sheet, TEXT_ROWS, WORD_ROW};
use crate::cells::codes::{self, Flight};
use crate::cells::{mentions_date, names_days};
use crate::headings::{Field, are_headings};
use crate::options::layout::Layout;
use crate::report::{Choice, quoted};
use crate::tables::ColumnId;

pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty())
}

/// Returns whether a word of a text marks rows as not operating.
pub(crate) fn is_cancelled(text: &str) -> bool {
    const WORDS: [&str; 8] =
        ["canx", "cnl", "cnx", "cxl", "xld", "deleted", "inactive", "suspended"];
    const STEMS: [&str; 6] = ["cancel", "annul", "anulad", "gestrichen", "withdrawn", "noop"];
    words(text).any(|word| {
        let begins =
            |stem: &&str| word.get(..stem.len()).is_some_and(|it| it.eq_ignore_ascii_case(stem));
        WORDS.iter().any(|it| it.eq_ignore_ascii_case(word)) || STEMS.iter().any(begins)
    })
}

/// Returns the flights in a text such as "RB1 and RB 2 end early". `W26` is a season, and `OCT 26` a date.
fn flights_in(text: &str) -> Vec<Flight> {
    let words: Vec<&str> = words(text).collect();
    let pairs = words.windows(2).filter(|it| it[0].len() == 2).map(|it| it.join(" "));
    let texts = words.iter().filter(|it| it.len() > 3 || !it.starts_with(['S', 'W']));
    let texts = texts.map(|it| (*it).to_owned()).chain(pairs);
    let codes = texts.filter(|it| !it.contains(char::is_lowercase) && !mentions_date(it));
    codes.filter_map(|it| codes::designator(&it)).collect()
}

impl Sheet<'_> {
    /// Asks about the first ignored line that may change the rows. Each of `rows` has its reason to be ignored.
    pub(crate) fn check_text_rows(&self, rows: &[(usize, &str)]) {
        if self.layout.text_rows.is_some() || rows.is_empty() {
            return;
        }
        let cells = self.field(ColumnId::FlightNumber).into_iter().flat_map(Field::texts);
        let own: BTreeSet<_> = cells
            .filter_map(|it| codes::flight(it.text()))
            .map(|it| (it.carrier, it.number))
            .collect();
        let is_own =
            |it: &Flight| [it.carrier, None].iter().any(|code| own.contains(&(*code, it.number)));

        let doubt = |&(row, reason): &(usize, &str)| {
            let mut texts: Vec<&str> = self.grid.texts(row).map(|(_, text)| text).collect();
            texts.dedup();
            let (text, is_above) = (texts.join(" "), self.rows.last() > Some(&row));
            let (flights, cancels) = (flights_in(&text), is_cancelled(&text));
            let is_section = TEXT_ROWS.contains(&reason) && !self.begins_like_total(row);
            let is_title = cancels && flights.is_empty() && reason != REPEATED_HEADINGS;
            let is_note = flights.iter().any(is_own) || text.starts_with('*') && !own.is_empty();

            let doubt = if is_above && (is_section || is_title) {
                "apply to the rows below it"
            } else if reason == WORD_ROW {
                "be a note or an airplane"
            } else if is_note && (cancels || names_days(&text) || mentions_date(&text)) {
                "change the days of a flight"
            } else {
                return None;
            };
            let line = self.grid.lines[row];
            Some((
                format!("line {line} has only {}, which may {doubt}", quoted(&text)),
                reason == WORD_ROW,
            ))
        };
        let Some((text, is_word)) = rows.iter().find_map(doubt) else { return };

        let mut choices = vec![self.choice_of_text_rows(
            "Ignore such lines, and load all rows as they are written",
            false,
        )];
        if is_word {
            choices.push(self.choice_of_text_rows("Read such lines as airplanes", true));
        }
        self.ask(text, choices);
    }

    /// Asks before `ON_ERROR ignore` skips a bad row of other headings, which may give the rows below another meaning.
    pub(crate) fn check_later_headings(&self, row: usize) {
        let is_open = self.options.skips_errors && self.layout.text_rows.is_none();
        let has_words = || self.grid.texts(row).all(|(_, it)| !it.starts_with(char::is_numeric));
        if is_open && !self.has_questions() && has_words() && are_headings(self.grid, row) {
            let line = self.grid.lines[row];
            let choice = "Skip the line, and read the rows below it by the first headings";
            let text =
                format!("line {line} has other headings, which may apply to the rows below it");
            self.ask(text, vec![self.choice_of_text_rows(choice, false)]);
        }
    }

    fn choice_of_text_rows(&self, text: &str, reads: bool) -> Choice {
        self.choice(text, Layout { text_rows: Some(reads), ..Layout::default() })
    }
}
