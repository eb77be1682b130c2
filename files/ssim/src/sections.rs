//! Divides a carrier's export into sections, so that no period claims a day whose legs the export omits.

use std::collections::BTreeSet;

use super::export_scope::ExportScope;
use super::value::TimeMode;

/// A range of days of origin with one carrier record. The ranges of a carrier's sections do not overlap.
#[derive(Clone, Copy, Debug)]
pub(super) struct Section {
    /// The first and the last day of origin.
    pub(super) days: (i32, i32),
    /// The first and the last date of a flight, in the file's time mode.
    period: (i32, i32),
    /// Whether the export omits no leg of these days.
    pub(super) is_complete: bool,
}

/// The claims of a section's carrier record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Heading {
    pub(super) period: (i32, i32),
    pub(super) scope: ExportScope,
}

/// The dates of one carrier's exported, cancelled and omitted flights.
#[derive(Debug, Default)]
pub(super) struct Sections {
    /// The day of origin, and the date in the file's time mode, of the flights that the periods must include.
    pub(super) covered: BTreeSet<(i32, i32)>,
    /// The days of origin of the legs that are not selected.
    pub(super) omitted: BTreeSet<i32>,
    /// Whether a receiver must keep its positioning flights, even on complete days.
    pub(super) omits_ferries: bool,
}

impl Sections {
    /// Returns the sections that cover a flight, in ascending order.
    pub(super) fn divide(&self) -> Vec<Section> {
        let mut sections: Vec<Section> = Vec::new();
        for &(day, date) in &self.covered {
            let is_complete = !self.omitted.contains(&day);
            let continues = |last: &Section| {
                if last.is_complete {
                    self.omitted.range(last.days.1..=day).next().is_none()
                } else {
                    !is_complete
                }
            };

            match sections.last_mut() {
                Some(last) if continues(last) => {
                    last.days.1 = day;
                    last.period = (last.period.0.min(date), last.period.1.max(date));
                }
                _ => sections.push(Section { days: (day, day), period: (date, date), is_complete }),
            }
        }
        sections
    }

    /// Returns the heading of a section. With `selects_flights`, days are complete only for the flights in the file.
    pub(super) fn heading(
        &self,
        section: Section,
        mode: TimeMode,
        selects_flights: bool,
    ) -> Heading {
        let complete_days = if selects_flights || !section.is_complete {
            None
        } else if mode == TimeMode::Local || self.omitted.is_empty() {
            ExportScope::ALL_DAYS
        } else {
            Some(section.days)
        };

        let scope = ExportScope {
            complete_days,
            omits_unwritable: false,
            omits_ferries: self.omits_ferries,
            selects_flights,
            flight_days: (selects_flights && section.is_complete).then_some(section.days),
        };
        Heading { period: section.period, scope }
    }
}
