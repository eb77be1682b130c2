//! Classifies a field by its shape and its context.

use super::date::{PartialDate, Progress};
use super::time::PartialTime;
use super::{split_fraction, starts_with_digit};
use crate::datetime::parts::{DateField, Kind};

/// The syntax in which an unlabelled field is read.
#[derive(Clone, Copy, Debug)]
pub(super) enum Form {
    /// A keyword, a zone abbreviation or a zone name without punctuation.
    Word,
    /// `-08:00`.
    Offset,
    /// `America/New_York`.
    ZoneName,
    /// `1999-01-08`, `08-Jan-1999` or `1999.008`.
    SeparatedDate,
    /// `19990108`.
    PackedDate,
    /// `04:05:06`.
    ColonTime,
    /// `040506`.
    PackedTime,
    /// `040506-08`.
    PackedTimeWithOffset,
    /// The next component of the date, or a packed time after a complete date.
    Number,
}

impl Form {
    /// Classifies a field of a date or timestamp. The components that are still missing resolve an ambiguous shape.
    pub(super) fn in_timestamp(field: &DateField, date: &PartialDate, time: &PartialTime) -> Self {
        match field.kind {
            Kind::Date if !date.has_month_and_day() => Self::SeparatedDate,
            Kind::Number => Self::of_number(&field.text, date.progress(), time),
            _ => Self::after_date(field),
        }
    }

    /// Classifies a field of a time. Only the first field can be a date, and only if a time or a zone name shows that
    /// it is not the time itself.
    pub(super) fn in_time(fields: &[DateField], position: usize) -> Self {
        let field = &fields[position];
        let [_, second, ..] = fields else { return Self::after_date(field) };
        let ends_like_date = fields.last().is_some_and(|last| last.kind == Kind::Date);

        let is_date = match field.kind {
            Kind::Date => ends_like_date || second.kind == Kind::Time,
            Kind::Number => ends_like_date && field.text.contains('.'),
            _ => false,
        };
        if position == 0 && is_date { Self::SeparatedDate } else { Self::after_date(field) }
    }

    /// Classifies a field that cannot be part of the date.
    fn after_date(field: &DateField) -> Self {
        match field.kind {
            Kind::Word | Kind::Special => Self::Word,
            Kind::Zone => Self::Offset,
            Kind::Time => Self::ColonTime,
            Kind::Number => Self::PackedTime,
            Kind::Date if starts_with_digit(&field.text) => Self::PackedTimeWithOffset,
            Kind::Date => Self::ZoneName,
        }
    }

    /// Six or more digits are packed, unless they follow both a time and a part of the date. There they can be a year,
    /// as in `January 8 04:05 123456`.
    fn of_number(text: &str, date: Progress, time: &PartialTime) -> Self {
        let (whole, decimals) = split_fraction(text);
        match (date, whole.len(), decimals, text.len()) {
            (Progress::Empty, _, Some(_), _) => Self::SeparatedDate,
            (Progress::Empty, 6.., None, _) => Self::PackedDate,
            (_, 3.., Some(_), _) => Self::PackedTime,
            (Progress::Partial, _, _, 6..) if time.is_empty() => Self::PackedDate,
            (Progress::Complete, _, _, 6..) if time.is_empty() => Self::PackedTime,
            _ => Self::Number,
        }
    }
}
