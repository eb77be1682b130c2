//! Determines the clock of each column of times: from the layout, its heading, the options, the sheet's title or its
//! block times.

use rotabase_values::datetime::HOUR;
use rotabase_values::error::{Result, SqlState};

use super::parsed::Parsed;
use super::sheet::Sheet;
use crate::cells::{Meaning, Moment, TimeBase, UTC, clock_text, folded, offsets};
use crate::headings::{Field, Role, names, own_base, time_base_named};
use crate::options::TimeMode;
use crate::options::layout::{ColumnLayout, Layout, ZONE_PLACEHOLDER};
use crate::report::{Answer, Choice, quoted};
use crate::tables::Kind;

/// The words of a phrase such as "All times are in UTC", apart from its clock.
const PHRASE_WORDS: &str = "all time times are is in shown given stated scheduled departure arrival and \
    dates days airport station alle zeiten sind";

/// A text of the sheet that names a clock.
struct Statement {
    /// The text with its place, for a message.
    source: String,
    /// The clock, unless it is an abbreviation such as `IST`.
    base: Option<TimeBase>,
    /// Whether the text is a known phrase. "All times in local base" is none.
    is_certain: bool,
}

/// Returns the clock that a note such as "Summer 2027: all times local" names. "Printed 08:00 UTC" names none.
fn of_note(note: &str) -> Option<Statement> {
    let (offset, rest) = offsets::split_off(note);
    let words = |text: &str| -> Vec<String> {
        text.split(|it: char| !it.is_alphanumeric()).filter(|it| it.len() > 1).map(folded).collect()
    };
    let meanings: Vec<Meaning> = words(&rest).iter().map(|it| Meaning::of(it)).collect();
    let is_about_times =
        meanings.iter().any(|it| it.has("time")) || rest.to_lowercase().contains("zeiten");
    let has_clock = rest
        .as_bytes()
        .windows(3)
        .any(|it| it[1] == b':' && it[0].is_ascii_digit() && it[2].is_ascii_digit());
    let named = meanings.iter().filter_map(|it| it.base.clone());
    let bases: Vec<TimeBase> = named.chain(offset.map(TimeBase::Offset)).collect();
    if !is_about_times || has_clock || bases.is_empty() && !meanings.iter().any(|it| it.names_zone)
    {
        return None;
    }

    // A phrase ends with its sentence, and begins with "all" or after a punctuation mark.
    let is_clock = |word: &String| Meaning::of(word).base.is_some();
    let is_phrase = |text: &str| {
        let words = words(text);
        let words = &words[words.iter().rposition(|it| it == "all" || it == "alle").unwrap_or(0)..];
        (offset.is_some() && !words.is_empty() || words.iter().any(is_clock))
            && words
                .iter()
                .all(|word| is_clock(word) || PHRASE_WORDS.split_whitespace().any(|it| it == word))
    };
    let has_phrase = rest.split(['.', '|']).any(|sentence| {
        let starts = sentence.match_indices(['(', ',', ':', ';', '-', '–']).map(|(at, _)| at);
        starts.chain([0]).any(|at| is_phrase(&sentence[at..]))
    });
    let base = bases.first().filter(|first| bases.iter().all(|it| it == *first)).cloned();
    Some(Statement { source: quoted(note), is_certain: has_phrase && base.is_some(), base })
}

/// Returns the clock in a cell such as `UTC` or `local time`.
fn of_cell(text: &str) -> Option<TimeBase> {
    let meaning = Meaning::of(text);
    meaning.base.filter(|_| text.len() > 1 && meaning.words.iter().all(|it| it == "time"))
}

/// Returns whether a text ends in AM or PM, in any spelling.
fn ends_in_half_day(text: &str) -> bool {
    let mut letters = text.bytes().rev().filter(|it| *it != b'.').map(|it| it.to_ascii_lowercase());
    letters.next() == Some(b'm')
        && matches!(letters.next(), Some(b'a' | b'p'))
        && letters.next().is_none_or(|it| !it.is_ascii_alphabetic())
}

impl Sheet<'_> {
    /// Returns the clock of each column for the cells that state none, or `None` where the user must still answer.
    /// `zone_in` names the time zone of a row's local time, for the example. `fitting` returns the mode that the block times prove.
    pub(crate) fn time_bases<const N: usize>(
        &self,
        columns: [&Parsed<'_, Moment>; N],
        zone_in: &dyn Fn(usize) -> Option<String>,
        fitting: &dyn Fn() -> Option<TimeMode>,
    ) -> Result<[Option<TimeBase>; N]> {
        self.check_half_days(&columns);
        let of_layout = self.layout.time_mode.as_deref().map(time_base_named).transpose()?;
        let (option, stated) = (self.options.time_mode.map(TimeBase::of_mode), self.statements());
        let certain = stated.first().filter(|it| it.is_certain).and_then(|it| it.base.clone());
        let general = match option.or(certain) {
            None if stated.is_empty() => {
                fitting().inspect(|it| self.report_fitting(*it)).map(TimeBase::of_mode)
            }
            general => general,
        };
        // Only a layout overrules the file, or interprets an abbreviation in it.
        let objection = stated.iter().find(|it| general.is_none() || it.base != general);
        let general = of_layout.clone().or(general.filter(|_| objection.is_none()));

        let (mut bases, mut open) = ([const { Some(UTC) }; N], Vec::new());
        for (column, base) in columns.into_iter().zip(&mut bases) {
            let Some(field) = column.field else { continue };
            let mut of_cells: Vec<_> =
                column.values.iter().flatten().filter_map(|it| it.base.as_ref()).collect();
            of_cells.dedup();
            self.findings.borrow_mut().time_modes.extend(of_cells.into_iter().map(TimeBase::title));

            let mut cells = column.values.iter().zip(&field.values);
            let bare =
                cells.find(|(moment, _)| moment.as_ref().is_some_and(|it| it.base.is_none()));
            let Some((Some(moment), value)) = bare else { continue };
            let is_vague = field.meaning.names_zone && field.choices.time_mode.is_none();
            let own = own_base(field)?.filter(|it| !is_vague || *it != TimeBase::Local);
            *base = own.or(if is_vague { &of_layout } else { &general }.clone());
            match base {
                Some(base) => self.report_base(field, base),
                None => open.push((field, value.row, moment)),
            }
        }
        if let Some((field, row, moment)) = open.first() {
            let fields: Vec<&Field<'_>> = open.iter().map(|it| it.0).collect();
            let clock = clock_text(moment.clock.unwrap_or(0));
            let example = format!("{} is {clock}", self.example(field, *row));
            self.ask_time_mode(&fields, &example, zone_in(*row), objection);
        }
        Ok(bases)
    }

    fn report_fitting(&self, mode: TimeMode) {
        self.state_reading(format!(
            "The times agree with the block times only in {}.",
            TimeBase::of_mode(mode).title()
        ));
    }

    fn report_base(&self, field: &Field<'_>, base: &TimeBase) {
        self.state_reading(format!("The times in {} are in {}.", field.name(), base.title()));
        self.findings.borrow_mut().time_modes.insert(base.title());
    }

    /// Returns whether an unused field names the clock of the times in its row.
    pub(crate) fn states_clock(&self, field: &Field<'_>) -> bool {
        let has_abbreviations = field.meaning.has("zone")
            && field.meaning.unknown == 0
            && self.states_zones(field).is_none();
        matches!(field.role, Role::Unused(_))
            && self.table.columns.iter().any(|it| matches!(it.kind, Kind::Time(_) | Kind::Instant))
            && (has_abbreviations || field.texts().all(|it| of_cell(it.text()).is_some()))
    }

    /// Returns the notes and the cells of unused columns that name a clock.
    fn statements(&self) -> Vec<Statement> {
        let fields = self.fields.iter().filter(|it| self.states_clock(it));
        let of_cells = fields.flat_map(|field| {
            field.texts().map(move |it| {
                let (source, base) =
                    (format!("{} in {}", quoted(it.text()), field.name()), of_cell(it.text()));
                Statement { source, is_certain: base.is_some(), base }
            })
        });
        let mut statements: Vec<_> =
            self.notes.iter().filter_map(|it| of_note(it)).chain(of_cells).collect();
        statements.sort_by_key(|it| it.is_certain);
        statements
    }

    /// Refuses a time without AM or PM beside others that have it.
    fn check_half_days(&self, columns: &[&Parsed<'_, Moment>]) {
        let cells = || {
            columns.iter().flat_map(|column| {
                column.field.into_iter().flat_map(Field::texts).map(move |it| (*column, it))
            })
        };
        if !cells().any(|(_, it)| ends_in_half_day(it.text())) {
            return;
        }
        for (column, value) in cells().filter(|(_, it)| !ends_in_half_day(it.text())) {
            let clock = column.valid(value.row).and_then(|it| it.clock);
            let is_padded = value.text().starts_with('0');
            if !is_padded && clock.is_some_and(|it| (HOUR..13 * HOUR).contains(&it)) {
                column.refuse(value.row, "lacks AM or PM, which other times have");
            }
        }
    }

    fn ask_time_mode(
        &self,
        fields: &[&Field<'_>],
        example: &str,
        zone: Option<String>,
        objection: Option<&Statement>,
    ) {
        let place = zone.map_or_else(|| "at the airport".to_owned(), |it| format!("in {it}"));
        let texts = [
            (TimeMode::Utc, format!("In UTC, {example} UTC")),
            (TimeMode::Local, format!("In local time, {example} {place}")),
        ];
        let has_vague_heading = fields.iter().any(|it| it.meaning.names_zone);
        let with_mode = |text: String, name: &str| {
            let time_mode = Some(name.to_owned());
            if has_vague_heading {
                let choices = ColumnLayout { time_mode, ..ColumnLayout::default() };
                self.choice_for(text, fields, &choices)
            } else {
                self.choice(text, Layout { time_mode, ..Layout::default() })
            }
        };
        let (text, choices) = if has_vague_heading || objection.is_some() {
            let one_zone = "All times are in one time zone. Fill in its name or offset";
            let one_zone = with_mode(one_zone.to_owned(), ZONE_PLACEHOLDER).into_example();
            let choices = texts.into_iter().map(|(mode, text)| with_mode(text, mode.name()));
            let reason =
                objection.map_or_default(|it| format!(", because the file has {}", it.source));
            let text = format!("the time zone of {} is not certain{reason}", names(fields));
            (text, choices.chain([one_zone]).collect())
        } else {
            let choices =
                texts.map(|(mode, text)| Choice::new(text, Answer::TimeMode(mode))).into();
            (format!("the times in {} can be in UTC or in local time", names(fields)), choices)
        };
        self.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
    }
}
