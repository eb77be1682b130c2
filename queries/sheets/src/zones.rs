//! Finds the time zone of an airport: the stored one, or else that of the layout, or else that of the bundled list.

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::{Offset, TimeZone};
use rotabase_engine::schedule::{AirportCode, TimeZoneName};
use rotabase_values::datetime::{SECOND, zone};
use rotabase_values::error::{Result, SqlState};
use rustc_hash::FxHashMap;

use crate::known_airports;
use crate::layout::invalid;
use crate::report::{Answer, Choice};
use crate::sheet::{First, Sheet};
use crate::stated_zones::StatedZones;
use crate::values::times::TimeBase;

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
            let own = stored.get(&code).and_then(|name| zone::find(name.as_str()));
            if own.as_ref().zip(layout.get(code.as_str())).is_some_and(|(own, other)| own != other)
            {
                sheet.doubt(|| {
                    format!("the stored time zone of {code} was used, and not that of the layout")
                });
            }
            let binding = own
                .or_else(|| layout.get(code.as_str()).cloned())
                .map(|zone| AirportZone { zone, is_binding: true });
            let listed = || {
                known_airports::find(code)
                    .and_then(|it| zone::find(it.time_zone))
                    .or_else(|| layout.get("*").cloned())
            };
            zones.extend(
                binding
                    .or_else(|| Some(AirportZone { zone: listed()?, is_binding: false }))
                    .map(|zone| (code, zone)),
            );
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
    /// Asks for the time zones of `airports`, unless there are none.
    pub(crate) fn ask_zones(&self, airports: BTreeSet<AirportCode>) {
        let subject = match airports.len() {
            0 => return,
            1 => "airport has",
            _ => "airports have",
        };
        let text = format!("{subject} no time zone: {}", crate::findings::listed(airports.iter()));
        let choice = "For local times and dates, store the time zones in the table of airports, or give them here";
        let mut choices = Vec::from_iter(StatedZones::read(self).choice(&airports));
        choices.push(Choice {
            text: choice.to_owned(),
            answer: Answer::Zones(airports.into_iter().collect()),
        });
        self.ask(SqlState::INVALID_DATETIME_FORMAT, text, choices, First::NotCustomary);
    }
}
