//! The two layers of a flight's schedule, by day of origin, and the lookup of a message's dates in them.
//!
//! Files and SSMs change the basic layer. The first ASM for a day copies the day's legs to the ad hoc layer, which then
//! hides the basic one. The legs of one day and itinerary variation form a *departure*. A day usually has one.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, Leg};

use super::clock::{local_date, utc_date};
use super::instruction::{Kind, Route};
use crate::attributes::SsimAttributes;
use crate::value::TimeMode;

/// The maximum number of days between a flight's date in a message and its day of origin.
pub(super) const DATE_DISTANCE_MAX: i32 = 10;

/// A leg as the carrier's files and messages specify it.
#[derive(Clone, Debug)]
pub(super) struct PlannedLeg {
    pub(super) leg: Leg,
    pub(super) attributes: SsimAttributes,
    /// The index of the leg from before the messages that this one continues.
    pub(super) source: Option<usize>,
    /// Whether a message has specified values for the leg.
    pub(super) is_named: bool,
    /// Whether a message has stated that the leg operates.
    pub(super) is_stated: bool,
}

impl PlannedLeg {
    pub(super) fn route(&self) -> Route {
        (self.leg.designator.departure_airport, self.leg.arrival_airport)
    }
}

/// The legs of a day that an ASM has changed.
#[derive(Clone, Debug, Default)]
pub(super) struct AdHocLegs {
    pub(super) operating: Vec<PlannedLeg>,
    /// The legs that RIN can reinstate.
    pub(super) cancelled: Vec<PlannedLeg>,
}

/// The legs of one flight and day of origin.
#[derive(Clone, Debug, Default)]
pub(super) struct FlightDay {
    pub(super) basic: Vec<PlannedLeg>,
    pub(super) ad_hoc: Option<AdHocLegs>,
    /// The stored legs that no file or message has specified.
    pub(super) manual: Vec<PlannedLeg>,
    /// The UTC date of the first departure before the messages.
    pub(super) original_date: Option<i32>,
}

/// The days of one flight, by day of origin.
pub(super) type FlightDays = BTreeMap<i32, FlightDay>;

/// The legs that a date of a message denotes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Selection {
    pub(super) day: i32,
    /// The itinerary variation, if the day has other departures that the date does not denote.
    pub(super) variation: Option<i32>,
}

impl Selection {
    pub(super) fn contains(self, planned: &PlannedLeg) -> bool {
        self.variation.is_none_or(|it| it == planned.leg.itinerary_variation)
    }
}

/// Returns the leg that departs first.
pub(super) fn first_leg<'l>(legs: impl IntoIterator<Item = &'l PlannedLeg>) -> Option<&'l Leg> {
    legs.into_iter().map(|it| &it.leg).min_by_key(|leg| leg.block.departure())
}

/// Returns the itinerary variation and the UTC date of each departure.
pub(super) fn departures<'l>(legs: impl IntoIterator<Item = &'l PlannedLeg>) -> BTreeMap<i32, i32> {
    let mut dates = BTreeMap::new();
    for PlannedLeg { leg, .. } in legs {
        let date = dates.entry(leg.itinerary_variation).or_insert(i32::MAX);
        *date = utc_date(leg).min(*date);
    }
    dates
}

impl FlightDay {
    /// Returns the filed legs that are in effect.
    pub(super) fn effective(&self) -> &[PlannedLeg] {
        self.ad_hoc.as_ref().map_or(&self.basic, |it| &it.operating)
    }

    pub(super) fn effective_mut(&mut self) -> &mut Vec<PlannedLeg> {
        self.ad_hoc.as_mut().map_or(&mut self.basic, |it| &mut it.operating)
    }

    /// Returns the legs that a message of this kind refers to.
    pub(super) fn visible(&self, kind: Kind) -> &[PlannedLeg] {
        match (kind, &self.ad_hoc) {
            (Kind::Ssm, Some(_)) => &self.basic,
            _ if self.effective().is_empty() => &self.manual,
            _ => self.effective(),
        }
    }

    /// Returns the layer that a message of this kind changes, and creates it if necessary.
    pub(super) fn layer(&mut self, kind: Kind) -> &mut Vec<PlannedLeg> {
        if kind == Kind::Ssm {
            return &mut self.basic;
        }
        let copy = || AdHocLegs { operating: self.basic.clone(), cancelled: Vec::new() };
        &mut self.ad_hoc.get_or_insert_with(copy).operating
    }

    /// Files the manual legs that a message refers to: all on a day without filed legs, and otherwise those whose
    /// departure airport satisfies `is_named`.
    pub(super) fn adopt(&mut self, kind: Kind, is_named: impl Fn(AirportCode) -> bool) {
        if self.manual.is_empty() || (kind == Kind::Ssm && self.ad_hoc.is_some()) {
            return;
        }
        let is_unfiled = self.effective().is_empty();
        let is_adopted =
            |it: &mut PlannedLeg| is_unfiled || is_named(it.leg.designator.departure_airport);
        let mut adopted: Vec<PlannedLeg> = self.manual.extract_if(.., is_adopted).collect();
        self.effective_mut().append(&mut adopted);
    }

    /// Ends the ad hoc state, so that the basic layer is in effect again.
    pub(super) fn withdraw_ad_hoc(&mut self) {
        let Some(ad_hoc) = self.ad_hoc.take() else { return };
        inherit_sources(&mut self.basic, &ad_hoc.operating);
        self.basic.iter_mut().for_each(|it| it.is_named = true);
    }

    /// Returns how well the day matches a date, and the matching variations. A higher rank is a better match.
    fn rank(
        &self,
        day: i32,
        date: i32,
        kind: Kind,
        mode: TimeMode,
    ) -> Option<(u8, Vec<Option<i32>>)> {
        let visible = self.visible(kind);
        let cancelled =
            self.ad_hoc.iter().filter(|_| kind == Kind::Asm).flat_map(|it| &it.cancelled);
        let all = || visible.iter().chain(cancelled.clone());
        if mode == TimeMode::Local {
            let first = first_leg(all())?;
            let has_moved = kind == Kind::Asm && local_date(first) == date;
            return (day == date || has_moved).then(|| (u8::from(day == date), vec![None]));
        }
        let on_date = |dates: BTreeMap<i32, i32>| -> Vec<Option<i32>> {
            if !dates.is_empty() && dates.values().all(|it| *it == date) {
                return vec![None];
            }
            dates.into_iter().filter(|it| it.1 == date).map(|it| Some(it.0)).collect()
        };
        let (current, basic) = (on_date(departures(visible)), on_date(departures(&self.basic)));
        if !current.is_empty() {
            // A flight that a message has moved onto the date yields to the one that was scheduled on it.
            let is_scheduled = self.ad_hoc.is_none() || !basic.is_empty();
            return Some((
                1 + u8::from(is_scheduled) + 2 * u8::from(self.original_date == Some(date)),
                current,
            ));
        }
        let former = if basic.is_empty() { on_date(departures(all())) } else { basic };
        (!former.is_empty() && all().next().is_some()).then_some((0, former))
    }
}

/// Returns the departures that `date` denotes in a message. In local time it is the day of origin, and in UTC the date
/// of the first departure. An ASM also finds a flight under the date that it had before an earlier ASM.
pub(super) fn select(days: &FlightDays, date: i32, kind: Kind, mode: TimeMode) -> Vec<Selection> {
    let near = days.range(date.saturating_sub(DATE_DISTANCE_MAX)..=date.saturating_add(2));
    let ranked: Vec<_> =
        near.filter_map(|(day, legs)| Some((*day, legs.rank(*day, date, kind, mode)?))).collect();
    let best = ranked.iter().map(|(_, (rank, _))| *rank).max();
    let best = ranked.into_iter().filter(|(_, (rank, _))| Some(*rank) == best);
    best.flat_map(|(day, (_, variations))| {
        variations.into_iter().map(move |variation| Selection { day, variation })
    })
    .collect()
}

/// Lets each leg of `new` that continues no leg yet continue one of `old`. As in a file import, legs match by departure
/// airport, or else by leg sequence.
pub(super) fn inherit_sources(new: &mut [PlannedLeg], old: &[PlannedLeg]) {
    let rules: [fn(&Leg, &Leg) -> bool; 4] = [
        |one, other| same_airport(one, other) && one.block == other.block,
        |one, other| same_airport(one, other) && one.leg_sequence == other.leg_sequence,
        same_airport,
        |one, other| one.leg_sequence == other.leg_sequence,
    ];
    for rule in rules {
        for at in 0..new.len() {
            let is_free = |it: &&PlannedLeg| {
                it.source.is_some() && new.iter().all(|new| new.source != it.source)
            };
            if new[at].source.is_none() {
                let found = old.iter().filter(is_free).find(|it| rule(&it.leg, &new[at].leg));
                new[at].source = found.and_then(|it| it.source);
            }
        }
    }
}

fn same_airport(one: &Leg, other: &Leg) -> bool {
    one.designator.departure_airport == other.designator.departure_airport
}
