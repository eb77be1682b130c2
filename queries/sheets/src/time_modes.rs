//! Determines the clock of each column of times: from the layout, its heading, the options, the sheet's title or its
//! block times.

use rotabase_values::datetime::HOUR;
use rotabase_values::error::{Result, SqlState};

use crate::field::{Field, Role};
use crate::findings::quoted;
use crate::layout::{ColumnLayout, ZONE_PLACEHOLDER, invalid};
use crate::options::TimeMode;
use crate::parsed::{Parsed, names};
use crate::recognise::Recognised;
use crate::report::{Answer, Choice};
use crate::sheet::{First, Sheet};
use crate::tables::{ColumnId, Kind};
use crate::values::times::{Moment, TimeBase};
use crate::values::{clock_text, offsets};
use crate::words::Meaning;

/// The clock of times that are written without one, which is UTC until the user has answered.
pub(crate) const UTC: TimeBase = TimeBase::Offset(0);

fn parse(name: &str) -> Result<TimeBase> {
    TimeBase::find(name).ok_or_else(|| {
        invalid(&format!("time mode \"{name}\" is not utc, local, an offset or a time zone"))
    })
}

fn of_option(mode: TimeMode) -> TimeBase {
    if mode == TimeMode::Local { TimeBase::Local } else { UTC }
}

/// Returns the clock that the layout or the heading gives to a column.
pub(crate) fn own_base(field: &Field<'_>) -> Result<Option<TimeBase>> {
    Ok(field
        .choices
        .time_mode
        .as_deref()
        .map(parse)
        .transpose()?
        .or_else(|| field.meaning.base.clone()))
}

/// Returns the only clock that a note such as "All times local" names. "Printed 08:00 UTC" names none.
fn of_note(note: &str) -> Option<TimeBase> {
    let (offset, rest) = offsets::split_off(note);
    let words: Vec<Meaning> = rest
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| it.len() > 1)
        .map(Meaning::of)
        .collect();
    let is_about_times =
        words.iter().any(|it| it.has("time")) || rest.to_lowercase().contains("zeiten");
    let has_clock = rest
        .as_bytes()
        .windows(3)
        .any(|it| it[1] == b':' && it[0].is_ascii_digit() && it[2].is_ascii_digit());
    let mut bases = words.into_iter().filter_map(|it| it.base).chain(offset.map(TimeBase::Offset));
    bases.next().filter(|first| is_about_times && !has_clock && bases.all(|it| it == *first))
}

/// Returns whether a text ends in AM or PM, in any spelling.
pub(crate) fn ends_in_half_day(text: &str) -> bool {
    let mut letters = text.bytes().rev().filter(|it| *it != b'.').map(|it| it.to_ascii_lowercase());
    letters.next() == Some(b'm')
        && matches!(letters.next(), Some(b'a' | b'p'))
        && letters.next().is_none_or(|it| !it.is_ascii_alphabetic())
}

impl Recognised<'_> {
    /// Of several columns of days, uses the one in the clock of the departures, or else one that names no clock.
    pub(crate) fn prefer_days_in_clock_of_times(&mut self, option: Option<TimeMode>) -> Result<()> {
        let position =
            |id| self.fields.iter().position(|it| it.column().is_some_and(|it| it.id == id));
        let (Some(used), Some(times)) =
            (position(ColumnId::DaysOfOperation), position(ColumnId::DepartureTime))
        else {
            return Ok(());
        };
        let of_layout = self.layout.time_mode.as_deref().map(parse).transpose()?;
        let base = own_base(&self.fields[times])?.or(of_layout).or(option.map(of_option));

        let rank = |it: &Field<'_>| (it.meaning.base != base, it.meaning.base.is_some());
        let (own, role) = (rank(&self.fields[used]), self.fields[used].role);
        let is_chosen = self.fields[used].choices.column.is_some();
        let twins = self.fields.iter_mut().filter(|field| {
            matches!(field.role, Role::Twin(it) if it.kind == Kind::Days) && !field.is_empty()
        });
        if let Some(twin) = twins.min_by_key(|it| rank(it))
            && base.is_some()
            && !is_chosen
            && own.1
            && rank(twin) < own
        {
            let unused = std::mem::replace(&mut twin.role, role);
            self.fields[used].role = unused;
        }
        Ok(())
    }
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
        let stated = self.stated_bases();
        let of_layout = self.layout.time_mode.as_deref().map(parse).transpose()?;
        let option = of_layout.clone().or(self.options.time_mode.map(of_option));
        let general = match (&option, stated.first()) {
            (Some(_), _) => option.clone(),
            (None, Some((_, first))) if stated.iter().all(|(_, it)| it == first) => first.clone(),
            (None, Some(_)) => None,
            (None, None) => fitting().inspect(|it| self.report_fitting(*it)).map(of_option),
        };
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
            // Only a layout overrules the abbreviation of a time zone in a heading.
            let fallback = if field.meaning.names_zone { &of_layout } else { &general };
            *base = own_base(field)?.or(fallback.clone());
            match base {
                Some(base) => self.report_base(field, base, option.as_ref(), &stated),
                None => open.push((field, value.row, moment)),
            }
        }
        if let Some((field, row, moment)) = open.first() {
            let fields: Vec<&Field<'_>> = open.iter().map(|it| it.0).collect();
            self.ask_time_mode(
                &fields,
                &format!(
                    "{} is {}",
                    self.example(field, *row),
                    clock_text(moment.clock.unwrap_or(0))
                ),
                zone_in(*row),
            );
        }
        Ok(if self.options.assumes_answers { bases.map(|it| it.or(Some(UTC))) } else { bases })
    }

    fn report_fitting(&self, mode: TimeMode) {
        self.state_reading(format!(
            "The times agree with the block times only in {}.",
            of_option(mode).title()
        ));
        if mode == TimeMode::Utc {
            let text = "the times were read in UTC, but any other single time zone would also \
                        agree with the block times";
            self.doubt(|| text.to_owned());
        }
    }

    /// States the clock of a column, and warns if the user's `option` or a `stated` clock differs.
    fn report_base(
        &self,
        field: &Field<'_>,
        base: &TimeBase,
        option: Option<&TimeBase>,
        stated: &[(String, Option<TimeBase>)],
    ) {
        let (name, title) = (field.name(), base.title());
        self.state_reading(format!("The times in {name} are in {title}."));
        self.findings.borrow_mut().time_modes.insert(title.clone());
        if field.choices.time_mode.is_some() {
            return;
        }
        if field.meaning.base.is_some() {
            if option.is_some_and(|it| it != base) {
                self.doubt(|| {
                    format!(
                        "{name} was read in {title}, as its heading states, \
                         and not in the given time mode"
                    )
                });
            }
        } else if let Some((text, other)) = stated.iter().find(|(_, it)| it.as_ref() != Some(base))
        {
            let other = other.as_ref().map_or_else(|| "a time zone".to_owned(), TimeBase::title);
            self.doubt(|| format!("{name} was read in {title}, although {text} suggests {other}"));
        }
    }

    /// Returns the notes and the cells of unused columns that name a clock. An abbreviation such as `IST` has no certain one.
    fn stated_bases(&self) -> Vec<(String, Option<TimeBase>)> {
        let is_open = self.layout.time_mode.is_none();
        let of_notes = self.notes.iter().filter_map(|note| {
            let meaning = Meaning::of(note);
            let is_abbreviated = meaning.names_zone && meaning.has("time") && is_open;
            let base = of_note(note).map(Some).or(is_abbreviated.then_some(None))?;
            Some((quoted(note), base))
        });
        let of_cell = |text: &str| {
            let meaning = Meaning::of(text);
            meaning.base.filter(|_| text.len() > 1 && meaning.words.iter().all(|it| it == "time"))
        };
        let unused = self.fields.iter().filter(|field| {
            matches!(field.role, Role::Unused(_))
                && (is_open && field.meaning.has("zone") && field.meaning.unknown == 0
                    || field.texts().all(|it| of_cell(it.text()).is_some()))
        });
        let of_cells = unused.flat_map(|field| {
            field.texts().map(move |it| {
                (format!("{} in {}", quoted(it.text()), field.name()), of_cell(it.text()))
            })
        });
        of_notes.chain(of_cells).collect()
    }

    /// Warns about a time without AM or PM beside others that have it.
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
            if let Some(clock) = clock.filter(|it| (HOUR..13 * HOUR).contains(it)) {
                column.doubt(value.row, || {
                    format!(
                        "other times have AM or PM, and this one was read as {}",
                        clock_text(clock)
                    )
                });
            }
        }
    }

    fn ask_time_mode(&self, fields: &[&Field<'_>], example: &str, zone: Option<String>) {
        let texts = [
            (TimeMode::Utc, format!("In UTC, {example} UTC")),
            (
                TimeMode::Local,
                format!(
                    "In local time, {example} {}",
                    zone.map_or_else(|| "at the airport".to_owned(), |it| format!("in {it}"))
                ),
            ),
        ];
        let with_mode = |text: String, name: &str| {
            self.choice_for(
                text,
                fields,
                &ColumnLayout { time_mode: Some(name.to_owned()), ..ColumnLayout::default() },
            )
        };
        let (text, choices) = if fields.iter().any(|it| it.meaning.names_zone) {
            let one_zone = with_mode(
                "All times are in one time zone. Fill in its name or offset".to_owned(),
                ZONE_PLACEHOLDER,
            );
            let choices = texts
                .into_iter()
                .map(|(mode, text)| with_mode(text, mode.name()))
                .chain([one_zone.into_example()])
                .collect();
            (format!("the time zone of {} is only abbreviated", names(fields)), choices)
        } else {
            let choices = texts
                .into_iter()
                .map(|(mode, text)| Choice { text, answer: Answer::TimeMode(mode) })
                .collect();
            (format!("the times in {} can be in UTC or in local time", names(fields)), choices)
        };
        self.ask(SqlState::INVALID_DATETIME_FORMAT, text, choices, First::Customary);
    }
}
