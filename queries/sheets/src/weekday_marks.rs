//! Recognises the unused columns that mark a weekday, in a timetable that has columns for only some of the others.
//!
//! A timetable without weekend flights needs no such columns, so a missing one is no fault by itself.

use crate::field::{Field, Role};
use crate::sheet::Sheet;
use crate::tables::{ColumnId, WEEKDAY_COLUMNS};
use crate::values::days::{LANGUAGES, Names, day_named, mark};
use crate::values::whole_number;
use crate::words::folded;

/// A style in which each weekday has its own mark.
#[derive(Clone, Copy)]
enum Style {
    Digit,
    Initial,
    Name,
}

impl Style {
    const ALL: [Self; 3] = [Self::Digit, Self::Initial, Self::Name];

    fn marks(self, text: &str, day: usize) -> bool {
        match self {
            Self::Digit => whole_number(text).parse() == Ok(day + 1),
            Self::Initial => {
                // Spanish has X for Wednesday, because M is Tuesday.
                let is_initial = |names: &Names| names[day][..1].eq_ignore_ascii_case(text);
                LANGUAGES.iter().any(is_initial) || (day == 2 && text.eq_ignore_ascii_case("x"))
            }
            Self::Name => LANGUAGES.iter().any(|names| abbreviates(text, names[day])),
        }
    }
}

/// Returns whether a text is an abbreviation such as `Thr` or `Weds`: the initial, and further letters in their order.
fn abbreviates(text: &str, name: &str) -> bool {
    let text = folded(text);
    let mut letters = name.chars().chain(['s']);
    text.len() > 1
        && text.starts_with(&name[..1])
        && text.chars().all(|own| letters.any(|it| it == own))
}

/// Two columns under the heading of one weekday, of which one may be meant for a missing weekday.
pub(crate) struct RepeatedWeekday<'s> {
    /// The one that is not read.
    pub(crate) twin: &'s Field<'s>,
    pub(crate) misplaced: &'s Field<'s>,
    /// The missing weekday.
    pub(crate) day: usize,
    /// Whether the other headings exclude a mere copy of a column.
    pub(crate) is_clear: bool,
}

/// Returns the weekday that the heading of a field names.
fn weekday_of(field: &Field<'_>) -> Option<usize> {
    let (Role::Used(column) | Role::Twin(column)) = field.role else { return None };
    WEEKDAY_COLUMNS.iter().position(|it| *it == column.id)
}

fn has_flights(field: &Field<'_>, day: usize) -> bool {
    field.texts().any(|it| mark(it.text(), day) != Some(false))
}

impl Sheet<'_> {
    /// Returns the weekdays that belong in the place of a field, according to its left and its right neighbour.
    fn places_of(&self, field: &Field<'_>) -> [Option<usize>; 2] {
        let day_at = |at: usize| weekday_of(self.fields.iter().find(|it| it.at == at)?);
        let before = field.at.checked_sub(1).and_then(day_at);
        [before.map(|it| (it + 1) % 7), day_at(field.at + 1).map(|it| (it + 6) % 7)]
    }

    /// Returns the repeated headings that may be mistyped. More repetitions than missing days are a second week.
    pub(crate) fn repeated_weekdays(&self) -> Vec<RepeatedWeekday<'_>> {
        let missing = self.missing_weekdays();
        let twins = self.fields.iter().filter(|it| matches!(it.role, Role::Twin(_)));
        let twins: Vec<_> = twins.filter_map(|it| Some((it, weekday_of(it)?))).collect();
        if twins.len() > missing.len() || self.has(ColumnId::DaysOfOperation) {
            return Vec::new();
        }

        let fills_week = twins.len() == missing.len();
        let repeats = twins.into_iter().zip(&missing).filter_map(|((twin, named), unplaced)| {
            let pair = [twin, self.field(WEEKDAY_COLUMNS[named])?];
            let placed = pair.into_iter().find_map(|field| {
                let mut places = self.places_of(field).into_iter().flatten();
                Some((field, places.find(|it| missing.contains(it))?))
            });

            // Seven columns for six days are suspect in any order.
            let (misplaced, day) = placed.or(fills_week.then_some((twin, *unplaced)))?;
            let is_clear =
                placed.is_some() && (fills_week || self.places_of(misplaced) == [Some(day); 2]);
            has_flights(misplaced, day).then_some(RepeatedWeekday {
                twin,
                misplaced,
                day,
                is_clear,
            })
        });
        repeats.collect()
    }

    /// Returns whether a field has marks between the neighbours of a day, or under its initial beside one of them.
    fn has_place_of(&self, field: &Field<'_>, day: usize) -> bool {
        let places = self.places_of(field);
        let is_initial = places.contains(&Some(day)) && Style::Initial.marks(field.heading, day);
        let is_mark = |text: &str| text.eq_ignore_ascii_case("x") || self.is_weekday_mark(text);

        (places == [Some(day); 2] || is_initial)
            && has_flights(field, day)
            && field.texts().all(|it| is_mark(it.text()) || mark(it.text(), day) == Some(false))
    }

    /// Returns the columns of weekdays, each with its day.
    fn weekday_fields(&self) -> impl Iterator<Item = (usize, &Field<'_>)> {
        let ids = WEEKDAY_COLUMNS.into_iter().enumerate();
        ids.filter_map(|(day, id)| Some((day, self.field(id)?)))
    }

    /// Returns the weekdays without a column, if any other has one.
    pub(crate) fn missing_weekdays(&self) -> Vec<usize> {
        if self.weekday_fields().next().is_none() {
            return Vec::new();
        }
        (0..7).filter(|day| !self.has(WEEKDAY_COLUMNS[*day])).collect()
    }

    /// Returns whether a weekday is missing, and a field mostly has the same texts as the columns of the others.
    pub(crate) fn shares_weekday_marks(&self, field: &Field<'_>) -> bool {
        !self.missing_weekdays().is_empty() && field.is_mostly(|it| self.is_weekday_mark(it))
    }

    fn is_weekday_mark(&self, text: &str) -> bool {
        self.weekday_fields().any(|(_, field)| field.texts().any(|it| it.text() == text))
    }

    /// Returns the missing weekdays that a field's own marks, its heading or its place identify.
    pub(crate) fn weekdays_marked_by(&self, field: &Field<'_>) -> Vec<usize> {
        let mut days = self.missing_weekdays();
        if days.is_empty() || self.has(ColumnId::DaysOfOperation) {
            return Vec::new();
        }

        let styles: Vec<Style> = Style::ALL.into_iter().filter(|it| self.has_style(*it)).collect();
        days.retain(|day| {
            styles.iter().any(|style| self.has_marks_of(field, *style, *day))
                || self.has_heading_of(field, *day)
                || self.has_place_of(field, *day)
        });
        days
    }

    /// Returns whether most weekdays with flights have a style. Columns of ones have the digit of Monday only.
    fn has_style(&self, style: Style) -> bool {
        let (mut marked, mut styled) = (0, 0);
        for (day, field) in self.weekday_fields() {
            marked += usize::from(has_flights(field, day));
            styled += usize::from(field.texts().any(|it| style.marks(it.text(), day)));
        }
        2 * styled > marked
    }

    /// Returns whether a field has the mark of a day, and that of no other. Gates or terminals have several digits.
    fn has_marks_of(&self, field: &Field<'_>, style: Style, day: usize) -> bool {
        let is_own = |text: &str| style.marks(text, day);
        let is_neutral = |text: &str| mark(text, day) == Some(false) || self.is_weekday_mark(text);
        let is_foreign = |text: &str| {
            !is_own(text) && (0..7).any(|other| style.marks(text, other)) && !is_neutral(text)
        };

        field.texts().any(|it| is_own(it.text()))
            && field.is_mostly(|it| is_own(it) || is_neutral(it))
            && !field.texts().any(|it| is_foreign(it.text()))
    }

    /// Returns whether a field has any kind of marks, under an abbreviation of a day in the language of the others.
    fn has_heading_of(&self, field: &Field<'_>, day: usize) -> bool {
        let is_spoken = |names: &&Names| {
            self.weekday_fields().all(|(own, it)| day_named(it.heading, names) == Some(own))
        };
        let is_mark = |text: &str| mark(text, day).is_some() || text.eq_ignore_ascii_case("x");

        LANGUAGES.iter().filter(is_spoken).any(|names| abbreviates(field.heading, names[day]))
            && field.is_mostly(is_mark)
    }
}
