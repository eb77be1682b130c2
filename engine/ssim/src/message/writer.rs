//! Writes the difference between two versions of a schedule as messages.
//!
//! Each changed flight and day of origin gets one action. The caller chooses the days that become ASMs, and the other
//! dates with the same action form an SSM. A date that the requested time mode cannot represent is written in the other
//! one: two departures can share a UTC date, and a local time is ambiguous when clocks go back.
//!
//! A day is *restated*, as a cancellation and a new flight, if no single action fits or if the receiver's legs are
//! unknown because an earlier export has omitted one.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, DayOfOrigin, FlightId, Leg, LegId};

use super::clock::{self, UtcOffsets, local_date, utc_date};
use super::dates::{date_text, depends_on_week_start, period_line};
use super::difference::{Body, Notation, SentLeg, are_alike, are_renumbered};
use super::instruction::{Action, Kind};
use crate::attributes::SsimAttributes;
use crate::codeshare::{self, designator};
use crate::expansion::Period;
use crate::series;
use crate::value::{self, TimeMode};
use crate::writer::{SsimExportError, SsimLeftOut};

/// The legs of one flight at two points in time, with their filed attributes.
#[derive(Clone, Debug, Default)]
pub struct FlightVersions {
    /// The legs that the receiver has.
    pub before: Vec<(Leg, SsimAttributes)>,
    /// The legs that the receiver should have.
    pub after: Vec<(Leg, SsimAttributes)>,
    /// The days of origin that are written as ASMs. They must include each day for which the receiver has had an ASM,
    /// because it would ignore an SSM for that day.
    pub ad_hoc_days: BTreeSet<DayOfOrigin>,
}

/// The output of a [`MessageWriter`].
#[derive(Clone, Debug, Default)]
pub struct WrittenMessages {
    /// The messages, separated by empty lines.
    pub text: String,
    /// The number of dated legs that the messages add, change or cancel.
    pub legs: u64,
    /// The changed legs that were omitted, because messages cannot represent them.
    pub left_out: SsimLeftOut,
    /// The airports whose time zone local time needs. The text is incomplete unless this is empty.
    pub missing_zones: BTreeSet<AirportCode>,
}

/// The change of one flight on one day of origin. Legs are ordered by departure.
#[derive(Debug, Default)]
struct DayChange {
    day: i32,
    before: Vec<SentLeg>,
    after: Vec<SentLeg>,
    /// Whether the UTC date of the first leg in `before` denotes all of these legs and no others.
    has_utc_identity: bool,
    is_ad_hoc: bool,
    /// Whether the receiver may have legs that are not in `before`.
    is_uncertain: bool,
    /// The flight that has the same legs now.
    renumbered: Option<FlightId>,
}

/// A day's change in one time mode.
struct Described {
    kind: Kind,
    mode: TimeMode,
    date: i32,
    body: Body,
}

/// Collects changed flights and writes them as messages.
pub struct MessageWriter<'a> {
    mode: TimeMode,
    offsets: UtcOffsets<'a>,
    changes: BTreeMap<FlightId, Vec<DayChange>>,
    written: WrittenMessages,
}

impl<'a> MessageWriter<'a> {
    /// Creates a writer for UTC, or for local time if `utc` is false.
    pub fn new(utc: bool, offsets: UtcOffsets<'a>) -> Self {
        let mode = if utc { TimeMode::Utc } else { TimeMode::Local };
        Self { mode, offsets, changes: BTreeMap::new(), written: WrittenMessages::default() }
    }

    /// Compares the two versions of a flight, and keeps the days that differ.
    pub fn flight(&mut self, flight: FlightId, versions: &FlightVersions) {
        let day_of = |leg: &Leg| leg.designator.day_of_origin.0;
        let mut days: BTreeMap<i32, DayChange> = BTreeMap::new();
        let mut omitted: BTreeMap<(i32, LegId), (SsimExportError, bool)> = BTreeMap::new();
        for (leg, attributes) in &versions.after {
            let day = days.entry(day_of(leg)).or_default();
            match SsimExportError::reason_for(leg) {
                None => day.after.push(SentLeg::new(*leg, attributes)),
                Some(reason) => {
                    omitted
                        .insert((day_of(leg), leg.id), (SsimExportError::new(leg, reason), true));
                }
            }
        }
        for (leg, attributes) in &versions.before {
            let day = days.entry(day_of(leg)).or_default();
            if let Some((now, is_changed)) = omitted.get_mut(&(day_of(leg), leg.id)) {
                *is_changed = !now.leg.eq_ignoring_revision(leg);
            } else if SsimExportError::reason_for(leg).is_none() {
                day.before.push(SentLeg::new(*leg, attributes));
            } else {
                // The receiver keeps the last version that could be written, if there was one.
                day.is_uncertain |= can_be_named(flight, day_of(leg));
            }
        }
        let mut utc_dates: BTreeMap<i32, usize> = BTreeMap::new();
        for change in days.values_mut() {
            change
                .before
                .sort_by_key(|it| (it.leg.block.departure(), it.route(), it.leg.block.arrival()));
            change
                .after
                .sort_by_key(|it| (it.leg.block.departure(), it.route(), it.leg.block.arrival()));
            // Any leg of a day with several departures can be the first of one.
            let firsts = if is_one_departure(&change.before) { 1 } else { change.before.len() };
            for sent in change.before.iter().take(firsts) {
                *utc_dates.entry(utc_date(&sent.leg)).or_default() += 1;
            }
        }
        days.retain(|_, change| change.is_uncertain || !are_alike(&change.before, &change.after));
        for ((day, _), (error, is_changed)) in omitted {
            let restated = days.get_mut(&day).map(|change| change.is_uncertain = true);
            if is_changed || restated.is_some() {
                self.written.left_out.add(error);
            }
        }
        for (day, mut change) in days {
            let is_unique = |first: &SentLeg| utc_dates.get(&utc_date(&first.leg)) == Some(&1);
            change.day = day;
            change.has_utc_identity =
                is_one_departure(&change.before) && change.before.first().is_none_or(is_unique);
            change.is_ad_hoc = versions.ad_hoc_days.contains(&DayOfOrigin(day));
            self.changes.entry(flight).or_default().push(change);
        }
    }

    /// Writes the messages.
    pub fn finish(mut self) -> WrittenMessages {
        self.find_renumbered();
        for (flight, changes) in std::mem::take(&mut self.changes) {
            self.written.legs += changes.iter().map(DayChange::affected_legs).sum::<u64>();
            if self.mode == TimeMode::Local {
                for change in &changes {
                    self.check_zones(change);
                }
            }
            self.write_flight(flight, &changes);
        }
        self.written
    }

    /// Merges the cancellation of a flight and the addition of the same legs to another flight into one change.
    fn find_renumbered(&mut self) {
        let mut added: BTreeMap<LegId, (FlightId, usize)> = BTreeMap::new();
        for (flight, changes) in &self.changes {
            let new = changes
                .iter()
                .enumerate()
                .filter(|(_, it)| it.before.is_empty() && !it.is_uncertain);
            added.extend(new.map(|(at, it)| (it.after[0].leg.id, (*flight, at))));
        }
        let mut pairs = Vec::new();
        for (flight, changes) in &self.changes {
            for (at, old) in
                changes.iter().enumerate().filter(|(_, it)| it.after.is_empty() && !it.is_uncertain)
            {
                let Some(&(other, other_at)) = added.get(&old.before[0].leg.id) else { continue };
                let new = &self.changes[&other][other_at];
                if new.day == old.day && are_renumbered(&old.before, &new.after) {
                    pairs.push((*flight, at, other, other_at, new.is_ad_hoc));
                }
            }
        }
        for (flight, at, other, other_at, is_ad_hoc) in pairs {
            let old = &mut self.changes.entry(flight).or_default()[at];
            old.renumbered = Some(other);
            old.is_ad_hoc |= is_ad_hoc;
            self.changes.entry(other).or_default()[other_at].after.clear();
        }
        for changes in self.changes.values_mut() {
            changes.retain(|it| it.is_uncertain || !(it.before.is_empty() && it.after.is_empty()));
        }
    }

    /// Records the airports without a time zone, if the change has local times.
    fn check_zones(&mut self, change: &DayChange) {
        if self.describe(change, Kind::Asm, TimeMode::Local).is_some() {
            return;
        }
        for sent in &change.after {
            let airports = <[AirportCode; 2]>::from(sent.route()).into_iter();
            let missing =
                airports.filter(|it| (self.offsets)(*it, sent.leg.block.departure()).is_none());
            self.written.missing_zones.extend(missing);
        }
    }

    /// Returns the local departure date by the airport's time zone, which a receiver uses.
    fn zone_date(&self, leg: &Leg) -> i32 {
        let offset = (self.offsets)(leg.designator.departure_airport, leg.block.departure());
        let local = |offset| clock::date(clock::minutes(leg.block.departure()) + i64::from(offset));
        offset.map_or_else(|| local_date(leg), local)
    }

    fn describe(&self, change: &DayChange, kind: Kind, mode: TimeMode) -> Option<Described> {
        let date = match (mode, change.before.first(), change.after.first()) {
            (TimeMode::Local, ..) => change.day,
            (TimeMode::Utc, Some(first), _) => {
                Some(utc_date(&first.leg)).filter(|_| change.has_utc_identity)?
            }
            (TimeMode::Utc, None, first) => {
                let shift = change.day - self.zone_date(&first?.leg);
                // Other systems would take the shifted date for that of another day's flight.
                if shift != 0 && self.describe(change, kind, TimeMode::Local).is_some() {
                    return None;
                }
                utc_date(&first?.leg) + shift
            }
        };
        // The receiver of an SSM in UTC would move this flight to another day of origin.
        let would_move = |SentLeg { leg, .. }: &SentLeg| {
            utc_date(leg) == date && [local_date(leg), self.zone_date(leg)] != [change.day; 2]
        };
        if (kind, mode) == (Kind::Ssm, TimeMode::Utc)
            && !change.before.is_empty()
            && change.after.first().is_some_and(would_move)
        {
            return None;
        }
        let body = match change.renumbered {
            Some(flight) => Body { renumbered: Some(flight), ..Body::of(Action::Flt) },
            None => Notation { kind, mode, date, offsets: self.offsets }
                .describe(&change.before, &change.after)?,
        };
        Some(Described { kind, mode, date, body })
    }

    /// Describes a change in the requested time mode if possible, and otherwise in the other one.
    fn describe_any(&self, change: &DayChange, kind: Kind) -> Option<Described> {
        let other = if self.mode == TimeMode::Utc { TimeMode::Local } else { TimeMode::Utc };
        self.describe(change, kind, self.mode).or_else(|| self.describe(change, kind, other))
    }

    fn write_flight(&mut self, flight: FlightId, changes: &[DayChange]) {
        let (mut cancellations, mut others) = (Vec::new(), Vec::new());
        for change in changes {
            let kind = if change.is_ad_hoc { Kind::Asm } else { Kind::Ssm };
            if let Some(described) =
                self.describe_any(change, kind).filter(|_| !change.is_uncertain)
            {
                others.push(described);
                continue;
            }
            if !change.after.is_empty() {
                let added = DayChange {
                    day: change.day,
                    after: change.after.clone(),
                    ..DayChange::default()
                };
                let Some(added) = self.describe_any(&added, kind) else {
                    for sent in &change.after {
                        self.written.left_out.add(SsimExportError::new(
                            &sent.leg,
                            "it is too far from its day of origin",
                        ));
                    }
                    continue;
                };
                others.push(added);
            }
            // Only the local date identifies the old legs in every case.
            cancellations.push(Described {
                kind,
                mode: TimeMode::Local,
                date: change.day,
                body: Body::of(Action::Cnl),
            });
        }
        self.write_changes(flight, cancellations);
        self.write_changes(flight, others);
    }

    /// Writes an SSM for each set of dates with the same action, and then the ASMs.
    fn write_changes(&mut self, flight: FlightId, mut changes: Vec<Described>) {
        let mut series: BTreeMap<(Body, TimeMode), BTreeSet<i32>> = BTreeMap::new();
        for Described { mode, date, body, .. } in changes.extract_if(.., |it| it.kind == Kind::Ssm)
        {
            series.entry((body, mode)).or_default().insert(date);
        }
        let mut series: Vec<_> = series.into_iter().collect();
        series.sort_by_key(|(_, dates)| dates.first().copied());
        for ((body, mode), dates) in series {
            let mut lines = vec![
                body.action.code().to_owned(),
                format!("{}{}", designator(flight), body.elements),
            ];
            lines.extend(periods(&Vec::from_iter(dates)).iter().map(period_line));
            lines.extend(body.renumbered.map(designator));
            lines.extend(body.lines);
            lines.extend(Some(body.stations).filter(|it| !it.is_empty()));
            lines.extend(body.segments);
            self.write(Kind::Ssm, mode, &lines);
        }
        for change in changes {
            self.write_asm(flight, change);
        }
    }

    fn write_asm(&mut self, flight: FlightId, Described { mode, date, body, .. }: Described) {
        let dated = |flight| format!("{}/{}", designator(flight), date_text(date));
        let mut words = vec![dated(flight)];
        words.extend(Some(body.stations).filter(|it| !it.is_empty()));
        words.extend(body.renumbered.map(dated));
        let mut lines = vec![body.action.code().to_owned(), words.join(" ") + &body.elements];
        lines.extend(body.lines);
        lines.extend(body.segments);
        self.write(Kind::Asm, mode, &lines);
    }

    fn write(&mut self, kind: Kind, mode: TimeMode, lines: &[String]) {
        let text = &mut self.written.text;
        if !text.is_empty() {
            text.push('\n');
        }
        let heading = [kind.code(), if mode == TimeMode::Utc { "UTC" } else { "LT" }];
        for line in heading.into_iter().chain(lines.iter().map(String::as_str)) {
            text.extend([line, "\n"]);
        }
    }
}

impl DayChange {
    /// Returns the number of legs that are added, changed or cancelled.
    fn affected_legs(&self) -> u64 {
        let is_kept = |old: &&SentLeg| {
            self.after
                .iter()
                .any(|new| are_alike(std::slice::from_ref(*old), std::slice::from_ref(new)))
        };
        let kept = self.before.iter().filter(is_kept).count();
        u64::try_from(self.before.len().max(self.after.len()) - kept).unwrap_or(0).max(1)
    }
}

/// Returns whether an SSIM export writes the legs of a day under one itinerary variation.
fn is_one_departure(legs: &[SentLeg]) -> bool {
    let airports: BTreeSet<AirportCode> = legs.iter().map(|it| it.route().0).collect();
    airports.len() == legs.len()
        && legs.iter().all(|it| it.leg.itinerary_variation == legs[0].leg.itinerary_variation)
}

/// Returns whether a message can name a flight and day.
fn can_be_named(flight: FlightId, day: i32) -> bool {
    codeshare::flight(&designator(flight)) == Some(flight) && value::date_text(day).is_some()
}

/// Returns periods that contain exactly `dates`, wherever the receiver starts to count fortnights.
fn periods(dates: &[i32]) -> Vec<Period> {
    let mut periods = Vec::new();
    for period in series::cover(dates) {
        if !depends_on_week_start(&period) {
            periods.push(period);
            continue;
        }
        for weekday in 0..7 {
            let dates: Vec<i32> =
                period.dates().filter(|it| DayOfOrigin(*it).weekday() == weekday).collect();
            periods.append(&mut series::cover(&dates));
        }
    }
    periods
}
