//! Asks about known time zones that make a block time implausible. An operator's private code for an airstrip can be the
//! IATA code of an airport on another continent.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_airports as known_airports;
use rotabase_engine::schedule::AirportCode;
use rotabase_values::datetime::{DAY, HOUR, MINUTE};
use rotabase_values::error::SqlState;

use super::timing::{RowTimes, Timing};
use crate::cells::{TimeBase, clock_text};
use crate::columns::{Sheet, Zones};
use crate::options::layout::Layout;
use crate::report::{Answer, Choice, listed};
use crate::rows::Value;

/// The smallest difference of two UTC offsets that puts a leg's airports far apart.
const DISTANT_OFFSETS_MIN: i64 = 3 * HOUR;

/// The longest time between the written departure and arrival that suggests a short hop.
const HOP_MAX: i64 = 2 * HOUR;

/// No airliner is faster over the ground, in kilometres per hour.
const SPEED_MAX: i64 = 1400;

/// The airports whose known zones are in doubt, each with the block time of one of its legs.
#[derive(Default)]
pub(super) struct PrivateCodes {
    distant: BTreeMap<AirportCode, i64>,
    /// Those with similar zones. A mistyped time looks alike, so they count only if no leg of theirs is `plausible`.
    near: BTreeMap<AirportCode, i64>,
    plausible: BTreeSet<AirportCode>,
}

impl PrivateCodes {
    /// Notes a leg that is written as a short hop, if its airports are too far apart or one has no IATA code.
    pub(super) fn add(&mut self, cells: &RowTimes<'_>, timing: Option<&Timing>, zones: &Zones) {
        let Some(Timing { times, offsets: [Value::Derived(one), Value::Derived(other)], .. }) =
            timing
        else {
            return;
        };
        let (block_time, shift) = (times[1] - times[0], i64::from(other - one) * MINUTE);
        let is_local = [0, 1].into_iter().all(|end| *cells.base(end) == TimeBase::Local);
        let is_hop = (1..=HOP_MAX).contains(&(block_time + shift).rem_euclid(DAY));
        let airports = cells.places.map(|it| it.airport);
        let is_distant = shift.abs() >= DISTANT_OFFSETS_MIN;
        let speed_max = if is_distant { SPEED_MAX } else { 2 * SPEED_MAX };
        let is_implausible = || match known_airports::distance(airports[0], airports[1]) {
            Some(distance) => i64::from(distance) * HOUR / speed_max > block_time,
            None => is_distant && airports.iter().any(|it| known_airports::find(*it).is_none()),
        };
        if !is_local || !is_hop || !is_implausible() {
            return self.plausible.extend(airports);
        }

        let is_guessed = |code: &AirportCode| {
            known_airports::find(*code).is_some()
                && zones.get(*code).is_some_and(|it| !it.is_binding)
        };
        let doubted = if is_distant { &mut self.distant } else { &mut self.near };
        doubted.extend(airports.into_iter().filter(is_guessed).map(|it| (it, block_time)));
    }

    pub(super) fn ask(self, sheet: &Sheet<'_>, zones: &Zones) {
        let Self { distant: mut doubted, near, plausible } = self;
        doubted.extend(near.into_iter().filter(|(code, _)| !plausible.contains(code)));
        let Some(block_time) = doubted.values().next() else { return };
        let known = doubted.keys().filter_map(|it| Some((it.to_string(), zones.name(*it)?)));
        let layout = Layout { zones: known.collect(), ..Layout::default() };
        let names = listed(layout.zones.iter().map(|(code, zone)| format!("{code} ({zone})")));
        let text = format!(
            "a leg would take {} hours by the known time zones, but these codes may be private: {names}",
            clock_text(*block_time)
        );

        let answer = Answer::Zones(doubted.keys().copied().collect());
        let own = Choice {
            text: "The codes denote other places, with these time zones".to_owned(),
            answer,
        };
        let choices = vec![sheet.choice("The known time zones apply", layout), own];
        sheet.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
    }
}
