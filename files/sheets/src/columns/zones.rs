//! Finds the time zone of an airport: that of the layout, or else the stored one, or else that of the bundled list.

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::{Offset, TimeZone};
use rotabase_airports as known_airports;
use rotabase_engine::schedule::{AirportCode, TimeZoneName};
use rotabase_values::datetime::{DAY, HOUR, SECOND, zone};
use rotabase_values::error::{Result, SqlState};
use rustc_hash::FxHashMap;

use super::sheet::Sheet;
use super::stated_zones::StatedZones;
use crate::cells::{TimeBase, clock_text, date_text};
use crate::options::layout::{ClockChange, Layout, invalid};
use crate::report::{Answer, Choice, listed};

pub(crate) struct AirportZone {
    pub(crate) zone: TimeZone,
    /// Whether the zone is stored or chosen. A UTC offset in the file takes precedence only over the bundled list.
    pub(crate) is_binding: bool,
}

/// The time zones of the airports in one sheet.
pub(crate) struct Zones(FxHashMap<AirportCode, AirportZone>);

/// Parses the name or the offset of a zone.
pub(crate) fn chosen(name: &str) -> Result<TimeZone> {
    let zone = match TimeBase::find(name) {
        Some(TimeBase::Zone(zone)) => Some(zone),
        Some(TimeBase::Offset(offset)) => i32::try_from(offset / SECOND)
            .ok()
            .and_then(|it| Offset::from_seconds(it).ok())
            .map(TimeZone::fixed),
        Some(TimeBase::Local) | None => None,
    };
    zone.ok_or_else(|| invalid(&format!("time zone \"{name}\" not recognized")))
}

/// Returns the earlier meaning of a `local` time, whose `later` one is known. They are equal unless the clocks change.
fn earlier_meaning(zone: &TimeZone, local: i64, later: i64) -> i64 {
    /// No change of summer time is greater.
    const CHANGE_MAX: i64 = 2 * HOUR;
    let by_offset_at = |time| local - zone::offset_at(zone, time) * SECOND;
    match (by_offset_at(later), by_offset_at(later - CHANGE_MAX)) {
        (skipped, _) if skipped != later => skipped,
        (_, repeated) if repeated < later && by_offset_at(repeated) == repeated => repeated,
        _ => later,
    }
}

/// Converts a local time to UTC. Without a choice, it has its later meaning.
pub(crate) fn to_utc(zone: &TimeZone, local: i64, choice: Option<ClockChange>) -> i64 {
    let later = zone::to_utc(zone, local);
    if choice == Some(ClockChange::Earlier) { earlier_meaning(zone, local, later) } else { later }
}

impl Zones {
    pub(crate) fn new(
        sheet: &Sheet<'_>,
        airports: impl Iterator<Item = AirportCode>,
        stored: &BTreeMap<AirportCode, TimeZoneName>,
    ) -> Result<Self> {
        let layout = sheet
            .layout
            .zones
            .iter()
            .map(|(code, name)| Ok((code.to_ascii_uppercase(), chosen(name)?)));
        let layout: BTreeMap<String, TimeZone> = layout.collect::<Result<_>>()?;
        let mut zones = FxHashMap::default();
        for code in airports.collect::<BTreeSet<_>>() {
            let stored = || zone::find(stored.get(&code)?.as_str());
            let binding = layout.get(code.as_str()).cloned().or_else(stored);
            let is_binding = binding.is_some();
            let listed = || zone::find(known_airports::find(code)?.time_zone);
            if let Some(zone) = binding.or_else(listed).or_else(|| layout.get("*").cloned()) {
                zones.insert(code, AirportZone { zone, is_binding });
            }
        }
        Ok(Self(zones))
    }

    pub(crate) fn get(&self, airport: AirportCode) -> Option<&AirportZone> {
        self.0.get(&airport)
    }

    pub(crate) fn name(&self, airport: AirportCode) -> Option<String> {
        self.get(airport)?.zone.iana_name().map(str::to_owned)
    }
}

impl Sheet<'_> {
    /// Asks about the first local time that a change of the clocks skips or repeats. `time` is the result of [`to_utc`].
    pub(crate) fn check_clock_change(
        &self,
        zone: &TimeZone,
        [local, time]: [i64; 2],
        place: impl FnOnce() -> String,
    ) {
        let is_open =
            self.layout.clock_change.is_none() && !self.findings.borrow().has_clock_change;
        let Some(earlier) =
            is_open.then(|| earlier_meaning(zone, local, time)).filter(|it| *it != time)
        else {
            return;
        };

        let choice = |(choice, word, time): (_, &str, i64)| {
            let text =
                format!("Take the {word} time, here {} UTC", clock_text(time.rem_euclid(DAY)));
            self.choice(text, Layout { clock_change: Some(choice), ..Layout::default() })
        };
        let choices =
            [(ClockChange::Earlier, "earlier", earlier), (ClockChange::Later, "later", time)];
        let verb = if zone::to_local(zone, time) == local { "repeats" } else { "skips" };
        let (clock, date) = (clock_text(local.rem_euclid(DAY)), date_text(local.div_euclid(DAY)));
        let text = format!("{}: a clock change {verb} {clock} on {date}", place());
        self.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices.map(choice).into());
        self.findings.borrow_mut().has_clock_change = true;
    }

    /// Asks for the time zones of `airports`, unless there are none.
    pub(crate) fn ask_zones(&self, airports: BTreeSet<AirportCode>) {
        let subject = match airports.len() {
            0 => return,
            1 => "airport has",
            _ => "airports have",
        };
        let text = format!("{subject} no time zone: {}", listed(airports.iter()));
        let choice = "For local times and dates, store the time zones in the table of airports, or give them here";
        let mut choices = Vec::from_iter(StatedZones::read(self).choice(&airports));
        choices.push(Choice::new(choice, Answer::Zones(airports.into_iter().collect())));
        self.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
    }
}
