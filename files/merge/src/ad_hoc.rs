//! Keeps an SSIM file from changing the flights that an ASM has set apart, and reports the changes that they miss.
//!
//! A file belongs to the basic schedule, like an SSM. On an ad hoc day it replaces only the superseded legs, which take
//! effect when the ad hoc change is withdrawn. `OVERWRITE` withdraws it.
//!
//! An ASM belongs to its flight. If the file gives that flight another day of origin, all its layers follow, and its
//! stored legs change only their day. Each flight of the file is either superseded or merged, so none is lost or doubled.
//! A filing cannot have basic legs on an ad hoc day, so a merged flight that ends up on such a day becomes ad hoc too.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{DayOfOrigin, FilingLayer, Leg, LegId};
use rotabase_projection::LegRow;
use rotabase_ssim::{RETIMING_MICROSECONDS_MAX, SuppressedChange, displaced_legs};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::boundary::{cut_retimings, is_at_boundary};
use crate::counts::differs;
use crate::coverage::{FlightDate, Scope, dates_of, first_legs};
use crate::filed_runs::has_same_route;
use crate::filing::{FileLeg, on_day};
use crate::flight::{Doubt, FlightMerge, LegChange, free_id};
use crate::known::{StoredFlight, movement};
use crate::options::MergeOptions;
use crate::retiming::{Departures, Retimings, departures, departures_on, retimings};
use crate::warnings::{Carried, LegWarning, LegWarnings};

/// The ad hoc days of one flight, which are excluded from the merge of a file.
#[derive(Debug, Default)]
pub(crate) struct AdHocDays {
    /// The filed legs of the days that stay ad hoc, in all layers, ordered by day.
    filed: Vec<FileLeg>,
    /// The stored legs of these days.
    rows: Vec<LegRow>,
    /// The new day of origin of each operating leg that follows its flight.
    new_days: BTreeMap<LegId, DayOfOrigin>,
    /// The number of the file's legs on these days.
    superseded: u64,
    warnings: LegWarnings,
    doubts: Vec<Doubt>,
}

/// A filed leg of an ad hoc day.
struct HeldLeg {
    filed: FileLeg,
    /// The date of its flight in the basic schedule, or else that of its ad hoc legs.
    date: FlightDate,
}

/// The flights of the basic schedule in the filing and in the file.
struct BasicFlights<'a> {
    options: &'a MergeOptions,
    scope: Scope<'a>,
    filed: Departures,
    stated: Departures,
    retimed: Retimings,
}

impl BasicFlights<'_> {
    fn is_stated(&self, date: FlightDate) -> bool {
        self.retimed.contains_key(&date)
            || (self.scope.includes(date) && departures_on(&self.stated, date.day).next().is_some())
    }

    /// Returns whether the file replaces or cancels the flight of a date.
    fn is_specified(&self, date: FlightDate) -> bool {
        let MergeOptions { coverage, replace, .. } = self.options;
        !coverage.is_partial_on(date)
            && (self.is_stated(date) || (*replace && coverage.is_complete_on(date)))
    }

    fn is_withdrawn(&self, date: FlightDate) -> bool {
        let MergeOptions { coverage, overwrite, replace, is_wiped, .. } = self.options;
        self.options.withdrawn_days.contains(&date.day)
            || (*overwrite && self.is_specified(date))
            || (*is_wiped && (self.is_stated(date) || (*replace && coverage.has_date(date))))
    }

    fn is_repeated(&self, date: FlightDate) -> bool {
        self.filed.get(&date).map(movement) == self.stated.get(&date).map(movement)
    }

    /// Adds the flights that the file has on another day with the times of their ASM, even on another UTC date.
    fn follow_agreed(&mut self, held: &[HeldLeg]) {
        let dates: FxHashMap<_, _> =
            self.stated.iter().map(|(date, it)| (movement(it), *date)).collect();
        for HeldLeg { filed, date } in held.iter().filter(|it| it.filed.layer().is_effective()) {
            if let Some(&new) = dates.get(&movement(&filed.leg))
                && new.day != date.day
                && !self.is_repeated(new)
                && !self.is_repeated(*date)
            {
                self.retimed.entry(*date).or_insert(new);
            }
        }
    }

    /// Returns whether the result for the ad hoc flight of a date can depend on the file of an adjacent period.
    fn straddles(&self, date: FlightDate) -> bool {
        let is_divided = |day: i32| {
            departures_on(&self.filed, day).any(|it| !self.scope.includes(FlightDate::of(it)))
        };
        if let Some(new) = self.retimed.get(&date) {
            return is_divided(date.day) || is_divided(new.day);
        }

        let mut stated = departures_on(&self.stated, date.day).map(FlightDate::of);
        let is_dropped = self.is_specified(date) && !self.stated.contains_key(&date);
        (is_divided(date.day) && stated.any(|it| !self.is_repeated(it)))
            || (is_dropped && is_at_boundary(self.scope, &self.filed[&date]))
    }
}

impl AdHocDays {
    /// Removes the ad hoc days from `stored` and `file`. Also finds the retimings that the file's period cuts, because
    /// that needs the whole basic schedule.
    pub(crate) fn set_apart(
        options: &MergeOptions,
        stored: &mut StoredFlight,
        file: &mut Vec<FileLeg>,
    ) -> Self {
        let dates = dates_of(file);
        let is_basic = stored.filed.iter().all(|it| it.layer() == FilingLayer::Basic);
        if is_basic && dates_of(&stored.filed) == dates {
            return Self::default();
        }

        let coverage = &options.coverage;
        let scope = coverage.scope(&dates);
        let (mut held, filed) = take_held(&mut stored.filed);
        let stated = departures(&*file);
        let retimed = retimings(options, &filed, &stated, stored);
        let mut flights = BasicFlights { options, scope, filed, stated, retimed };
        if !held.is_empty() && !stored.is_mirrored {
            flights.follow_agreed(&held);
        }

        let mut apart = Self::default();
        let both = [&flights.filed, &flights.stated];
        for warning in cut_retimings(coverage, scope, both, &flights.retimed, stored) {
            apart.warnings.push(&warning);
        }
        flights.retimed.retain(|date, _| scope.includes(*date) && !coverage.may_omit(*date));

        withdraw(&flights, &mut held, stored);
        release_unmarked(&flights.retimed, &mut held);
        if held.is_empty() {
            return apart;
        }

        let held_dates: BTreeSet<FlightDate> = held.iter().map(|it| it.date).collect();
        for date in held_dates.iter().filter(|it| !coverage.is_export && flights.straddles(**it)) {
            apart.warnings.push(&LegWarning::Straddling(flights.filed[date]));
        }
        apart.follow(&flights.retimed, &mut held);

        let new_date = |date: &FlightDate| *flights.retimed.get(date).unwrap_or(date);
        let merged = flights.filed.keys().filter(|it| !held_dates.contains(it));
        let merged: BTreeSet<FlightDate> = merged.map(new_date).collect();
        let held_dates: BTreeSet<FlightDate> = held_dates.iter().map(new_date).collect();
        let days: BTreeSet<i32> = held_dates.iter().map(|it| it.day).collect();

        let mut superseded = Vec::new();
        for (leg, date) in std::mem::take(file).into_iter().zip(dates) {
            if held_dates.contains(&date) || (days.contains(&date.day) && !merged.contains(&date)) {
                stored.superseded.insert(date);
                superseded.push(leg.in_layer(FilingLayer::Superseded));
                apart.superseded += 1;
            } else {
                file.push(leg);
            }
        }

        apart.take_rows(&held, &days, stored);
        for day in held.chunk_by(|one, next| one.date.day == next.date.day) {
            apart.file_day(&flights, day, on_day(&superseded, day[0].date.day), stored);
        }
        apart
    }

    /// Moves the legs of the retimed flights to their new days.
    fn follow(&mut self, retimed: &Retimings, held: &mut [HeldLeg]) {
        for HeldLeg { filed, date } in &mut *held {
            let Some(new) = retimed.get(date) else { continue };
            let (layer, day) = (filed.layer(), DayOfOrigin(new.day));
            if layer != FilingLayer::Superseded {
                self.warnings.push(&LegWarning::Redated {
                    leg: filed.leg,
                    day,
                    carried: Carried::Asm,
                });
            }
            if layer.is_effective() {
                self.new_days.insert(filed.leg.id, day);
            }

            *date = *new;
            filed.leg.designator.day_of_origin = day;
            if let Some(attributes) = filed.decoded() {
                filed.attributes = layer.mark(attributes.without_scheduled_date().stored());
            }
        }
        held.sort_by_key(|it| it.date.day);
    }

    /// Takes the stored legs that are `held`, and those that a planner has put on their `days`.
    fn take_rows(&mut self, held: &[HeldLeg], days: &BTreeSet<i32>, stored: &mut StoredFlight) {
        let ids = |layer| {
            let legs = held.iter().filter(move |it| it.filed.layer() == layer);
            legs.map(|it| it.filed.leg.id)
        };
        stored.taken.extend(ids(FilingLayer::AdHoc).chain(ids(FilingLayer::Cancelled)));
        self.new_days.retain(|id, _| !stored.moved.contains_key(id));

        let basic = stored.filed.iter().map(|it| (it.leg.id, false));
        let mut is_held: BTreeMap<LegId, bool> =
            ids(FilingLayer::AdHoc).map(|id| (id, true)).chain(basic).collect();
        is_held.retain(|id, _| !stored.moved.contains_key(id));

        let rows = stored.legs.extract_if(.., |row| {
            let is_on_held_day = days.contains(&row.leg.designator.day_of_origin.0);
            is_held.get(&row.leg.id).copied().unwrap_or(is_on_held_day)
        });
        self.rows = rows.collect();
    }

    /// Files the `held` legs of one day, with the legs that the file has `stated` beneath them.
    fn file_day(
        &mut self,
        flights: &BasicFlights<'_>,
        held: &[HeldLeg],
        stated: &[FileLeg],
        stored: &StoredFlight,
    ) {
        let is_specified = held.iter().any(|it| flights.is_specified(it.date));
        let is_basic = |it: &HeldLeg| it.filed.layer() == FilingLayer::Superseded;
        let is_replaced = |it: &HeldLeg| is_basic(it) && flights.is_specified(it.date);
        self.filed.extend(held.iter().filter(|it| !is_replaced(it)).map(|it| it.filed.clone()));
        if is_specified {
            self.filed.extend_from_slice(stated);
        }

        let is_current = |it: &FileLeg| self.rows.iter().any(|row| !differs(&row.leg, &it.leg));
        if stored.is_mirrored && stated.iter().all(is_current) {
            return;
        }

        // A file that has only a part of the day cancels nothing.
        let is_compared = |it: &&HeldLeg| {
            let is_named = stated.iter().any(|new| new.leg.designator == it.filed.leg.designator);
            is_replaced(it) || (!is_specified && is_basic(it) && is_named)
        };
        let decoded = |it: &FileLeg| Some((it.leg, it.decoded()?));
        let before: Vec<_> =
            held.iter().filter(is_compared).filter_map(|it| decoded(&it.filed)).collect();
        let after: Vec<_> = stated.iter().filter_map(decoded).collect();
        let operating = held.iter().filter(|it| {
            it.filed.layer().is_effective() && (!is_specified || flights.is_specified(it.date))
        });
        let operating: Vec<_> = operating.filter_map(|it| decoded(&it.filed)).collect();

        let has_route =
            |legs: &[(Leg, _)], leg: &Leg| legs.iter().any(|it| has_same_route(&it.0, leg));
        let left = before.iter().map(|it| it.0).find(|it| !has_route(&after, it));
        let mut new_routes = after.iter().map(|it| it.0).filter(|it| !has_route(&before, it));
        let rerouted = left.zip(new_routes.find(|it| !has_route(&operating, it)));
        let carried = displaced_legs(&before, &after, &operating).into_iter().chain(rerouted);
        // A part leaves the basic schedule of the day as it is.
        self.doubts
            .extend(carried.filter(|_| is_specified).map(|(old, new)| Doubt::AdHoc { old, new }));
        for change in SuppressedChange::find(&before, &after, &operating) {
            self.warnings.push(&LegWarning::Suppressed(change));
        }
    }

    /// Adds the ad hoc days to the result of merging the other days of `stored`.
    pub(crate) fn restore(&self, stored: &StoredFlight, merge: &mut FlightMerge) {
        merge.tally.warnings.add(self.warnings.clone());
        merge.doubts.extend(&self.doubts);
        if self.filed.is_empty() {
            return;
        }

        for row in &self.rows {
            let Some(day) = self.new_days.get(&row.leg.id) else { continue };
            let mut leg = row.leg;
            leg.designator.day_of_origin = *day;
            merge.changes.push((0, LegChange::Rescheduled(*row, leg)));
        }

        // The merge has counted the violations without these days.
        merge.tally.counts.appeared = 0;
        merge.tally.counts.ended = 0;
        merge.tally.count_designators(&[&stored.legs[..], &self.rows[..]].concat(), &merge.changes);
        merge.tally.counts.same += self.superseded;
        merge.tally.counts.superseded += self.superseded;
        self.restore_filing(merge);
    }

    fn restore_filing(&self, merge: &mut FlightMerge) {
        let mut held = self.filed.clone();
        let superseded = held.iter().filter(|it| it.layer() == FilingLayer::Superseded);
        let mut ids: FxHashSet<LegId> = superseded.map(|it| it.leg.id).collect();

        for merged in &mut merge.filed {
            let day = on_day(&self.filed, merged.day());
            if day.iter().any(|it| it.layer() != FilingLayer::Cancelled) {
                let mut basic = merged.in_layer(FilingLayer::Superseded);
                basic.leg.id = free_id(&basic.leg, &mut ids);
                held.push(basic);
                *merged = merged.in_layer(FilingLayer::AdHoc);
                merge.tally.warnings.push(&LegWarning::SharesAdHocDay(merged.leg));
            } else if !day.is_empty() {
                // The cancellation has ended with its basic flight.
                held.retain(|it| it.day() != merged.day());
            }
        }

        merge.filed.append(&mut held);
        merge.filed.sort_by_key(|leg| (leg.day(), leg.layer()));
    }
}

/// Removes the legs of the ad hoc days from a filing. Also returns the flights of the whole basic schedule, and those
/// that only ASMs have specified.
fn take_held(filing: &mut Vec<FileLeg>) -> (Vec<HeldLeg>, Departures) {
    let superseded: Vec<FileLeg> =
        filing.extract_if(.., |it| it.layer() == FilingLayer::Superseded).collect();
    let ad_hoc: Vec<FileLeg> =
        filing.extract_if(.., |it| it.layer() != FilingLayer::Basic).collect();
    let mut flights = departures(filing.iter().chain(&superseded));
    let [basic, changed] = [&superseded, &ad_hoc].map(departures);

    let mut held = Vec::new();
    for (filed, first) in ad_hoc.iter().zip(first_legs(ad_hoc.iter().map(|it| &it.leg))) {
        let is_only = departures_on(&changed, filed.day()).count() == 1;
        let distance = |it: &&Leg| it.block.departure().0.abs_diff(first.block.departure().0);
        let scheduled = departures_on(&basic, filed.day())
            .min_by_key(distance)
            .filter(|it| is_only || distance(it) < RETIMING_MICROSECONDS_MAX);

        let date = FlightDate::of(scheduled.unwrap_or(first));
        flights.entry(date).or_insert(*first);
        held.push(HeldLeg { filed: filed.clone(), date });
    }

    for (filed, first) in superseded.iter().zip(first_legs(superseded.iter().map(|it| &it.leg))) {
        let date = FlightDate::of(first);
        flights.entry(date).or_insert(*first);
        held.push(HeldLeg { filed: filed.clone(), date });
    }
    (held, flights)
}

/// Moves the operating legs to the basic layer on the days whose ad hoc changes the file withdraws.
fn withdraw(flights: &BasicFlights<'_>, held: &mut Vec<HeldLeg>, stored: &mut StoredFlight) {
    let withdrawn = held.iter().filter(|it| flights.is_withdrawn(it.date));
    let days: BTreeSet<i32> = withdrawn.map(|it| it.date.day).collect();
    for HeldLeg { filed, .. } in held.extract_if(.., |it| days.contains(&it.date.day)) {
        if filed.layer().is_effective() {
            stored.filed.push(filed.in_layer(FilingLayer::Basic));
        }
    }
    if !days.is_empty() {
        stored.filed.sort_by_key(FileLeg::day);
    }
}

/// Forgets the superseded flights that a retiming separates from the ASM of their day, so that a file can add them.
fn release_unmarked(retimed: &Retimings, held: &mut Vec<HeldLeg>) {
    let new_day = |it: &HeldLeg| retimed.get(&it.date).unwrap_or(&it.date).day;
    let ad_hoc = held.iter().filter(|it| it.filed.layer() != FilingLayer::Superseded);
    let days: BTreeSet<i32> = ad_hoc.map(new_day).collect();
    held.retain(|it| days.contains(&new_day(it)));
}
