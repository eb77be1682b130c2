//! Writes the difference between two versions of a schedule as messages.
//!
//! The caller chooses the days of origin that become ASMs, and the other dates with the same action form an SSM. A date
//! that the requested time mode cannot represent is written in the other one: a UTC date can denote several days of
//! origin, and a local time is ambiguous when clocks go back.
//!
//! A day is *restated*, as a cancellation and a new flight, if no other actions fit or if the receiver's legs are unknown
//! because an earlier export has omitted one.
//!
//! A receiver applies one message at a time, so each must be right after its predecessors. A flight's cancellations come
//! first. Next are the changes that need UTC although their date is only [`Identity::Initial`], in an order in which no
//! flight moves onto a date that a later message names. The order of the remaining changes does not matter. FLT adds
//! dates to another flight, so it follows all other actions.
//!
//! The round trip matters more than a uniform time mode. Once a day has had several UTC dates, the receiver's scheduled
//! date depends on its earlier inputs, but the day of origin does not. The writer prefers narrow actions to RPL, which
//! erases every value that it does not repeat.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, DayOfOrigin, FlightId, Leg, LegEnd, LegId};

use super::clock::{self, UtcOffsets, local_date, utc_date};
use super::dates::period_line;
use super::difference::{Body, Notation};
use super::instruction::{Action, Kind, OTHER_DAYS_REMARK};
use super::retiming::is_far_apart;
use super::sent_leg::{SentLeg, are_alike, are_renumbered};
use super::syntax;
use super::unsent::{UnsentField, UnsentFields};
use super::utc_dates::{Identity, UtcDates};
use crate::attributes::SsimAttributes;
use crate::codeshare::designator;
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
#[derive(Debug)]
struct DayChange {
    day: i32,
    kind: Kind,
    before: Vec<SentLeg>,
    after: Vec<SentLeg>,
    identity: Identity,
    /// Whether the receiver may have legs that are not in `before`.
    is_uncertain: bool,
    /// Whether an adjacent day has a leg that the receiver could take for the former version of one in `after`.
    has_near_twin: bool,
    /// The flight that has the same legs now.
    renumbered: Option<FlightId>,
}

/// A day's change in one time mode.
struct Described {
    kind: Kind,
    mode: TimeMode,
    date: i32,
    bodies: Vec<Body>,
}

/// Collects changed flights and writes them as messages.
pub struct MessageWriter<'a> {
    mode: TimeMode,
    offsets: UtcOffsets<'a>,
    changes: BTreeMap<FlightId, Vec<DayChange>>,
    dates: BTreeMap<FlightId, UtcDates>,
    unsent: UnsentFields,
    written: WrittenMessages,
}

impl<'a> MessageWriter<'a> {
    /// Creates a writer for UTC, or for local time if `utc` is false.
    pub fn new(utc: bool, offsets: UtcOffsets<'a>) -> Self {
        let mode = if utc { TimeMode::Utc } else { TimeMode::Local };
        Self {
            mode,
            offsets,
            changes: BTreeMap::new(),
            dates: BTreeMap::new(),
            unsent: UnsentFields::default(),
            written: WrittenMessages::default(),
        }
    }

    /// Compares the two versions of a flight, and keeps the days that differ.
    pub fn flight(&mut self, flight: FlightId, versions: &FlightVersions) {
        let day_of = |leg: &Leg| leg.designator.day_of_origin.0;
        let empty = |day: &i32| {
            let is_ad_hoc = versions.ad_hoc_days.contains(&DayOfOrigin(*day));
            DayChange::new(*day, if is_ad_hoc { Kind::Asm } else { Kind::Ssm })
        };
        let mut days: BTreeMap<i32, DayChange> = BTreeMap::new();
        let mut omitted: BTreeMap<(i32, LegId), (SsimExportError, bool)> = BTreeMap::new();
        for (leg, attributes) in &versions.after {
            let day = days.entry(day_of(leg)).or_insert_with_key(empty);
            match SsimExportError::reason_for(leg) {
                None => day.after.push(SentLeg::new(*leg, attributes)),
                Some(reason) => {
                    omitted
                        .insert((day_of(leg), leg.id), (SsimExportError::new(leg, reason), true));
                }
            }
        }
        for (leg, attributes) in &versions.before {
            let day = days.entry(day_of(leg)).or_insert_with_key(empty);
            if let Some((now, is_changed)) = omitted.get_mut(&(day_of(leg), leg.id)) {
                *is_changed = !now.leg.eq_as_filed(leg);
            } else if SsimExportError::reason_for(leg).is_none() {
                day.before.push(SentLeg::new(*leg, attributes));
            } else {
                // The receiver keeps the last version that could be written, if there was one.
                day.is_uncertain |= can_be_named(flight, day_of(leg));
            }
        }

        let mut dates = UtcDates::default();
        for DayChange { day, kind, before, after, .. } in days.values_mut() {
            for legs in [&mut *before, &mut *after] {
                legs.sort_by_key(|it| {
                    (it.leg.block.departure(), it.route(), it.leg.block.arrival())
                });
            }
            dates.add_day(*day, *kind, before, after);
        }

        mark_near_twins(&mut days);
        days.retain(|_, change| {
            let is_changed = change.is_uncertain || !are_alike(&change.before, &change.after);
            if !is_changed {
                self.unsent.add_kept(&change.before, &change.after);
            }
            is_changed
        });
        for ((day, _), (error, is_changed)) in omitted {
            let restated = days.get_mut(&day).map(|change| change.is_uncertain = true);
            if is_changed || restated.is_some() {
                self.written.left_out.add(error);
            }
        }

        if !days.is_empty() {
            self.changes.entry(flight).or_default().extend(days.into_values());
            self.dates.insert(flight, dates);
        }
    }

    /// Returns the flights so far that get a message.
    pub fn changed_flights(&self) -> BTreeSet<FlightId> {
        self.changes.keys().copied().collect()
    }

    /// Returns the days of origin of a flight that get a message.
    pub fn changed_days(&self, flight: FlightId) -> BTreeSet<DayOfOrigin> {
        self.changes.get(&flight).into_iter().flatten().map(|it| DayOfOrigin(it.day)).collect()
    }

    /// Adds a value that a leg of a flight had on an ad hoc day, earlier than [`FlightVersions::before`]. After a delay
    /// or a cancellation, the receiver still knows the day under the UTC date of that value. Call this after
    /// [`Self::flight`].
    pub fn former_leg(&mut self, flight: FlightId, leg: &Leg) {
        if let Some(dates) = self.dates.get_mut(&flight)
            && SsimExportError::reason_for(leg).is_none()
        {
            dates.add_former(leg);
        }
    }

    /// Writes the messages.
    pub fn finish(self) -> WrittenMessages {
        self.finish_with_unsent().0
    }

    /// Writes the messages, and returns the fields that they erase or leave outdated at the receiver.
    pub fn finish_with_unsent(mut self) -> (WrittenMessages, Vec<UnsentField>) {
        for (flight, changes) in &mut self.changes {
            for it in changes {
                it.identity = self.dates[flight].identity(it.day, it.kind, &it.before, &it.after);
            }
        }
        self.find_renumbered();

        let mut renumbered = Vec::new();
        for (flight, mut changes) in std::mem::take(&mut self.changes) {
            self.written.legs += changes.iter().map(DayChange::affected_legs).sum::<u64>();
            if self.mode == TimeMode::Local {
                for change in &changes {
                    self.check_zones(change);
                }
            }
            renumbered
                .push((flight, changes.extract_if(.., |it| it.renumbered.is_some()).collect()));
            self.write_flight(flight, changes);
        }
        for (flight, changes) in renumbered {
            self.write_flight(flight, changes);
        }
        (self.written, self.unsent.finish())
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
                    pairs.push((*flight, at, other, other_at, new.kind, new.identity));
                }
            }
        }
        for (flight, at, other, other_at, kind, identity) in pairs {
            let old = &mut self.changes.entry(flight).or_default()[at];
            old.renumbered = Some(other);
            if kind == Kind::Asm {
                old.kind = kind;
            }
            if [old.identity, identity] != [Identity::Stable; 2] {
                old.identity = Identity::Ambiguous;
            }
            self.changes.entry(other).or_default()[other_at].after.clear();
        }
        for changes in self.changes.values_mut() {
            changes.retain(|it| it.is_uncertain || !(it.before.is_empty() && it.after.is_empty()));
        }
    }

    /// Records the airports without a time zone, if the change has local times.
    fn check_zones(&mut self, change: &DayChange) {
        if self.describe(change, TimeMode::Local).is_some() {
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

    fn describe(&self, change: &DayChange, mode: TimeMode) -> Option<Described> {
        let kind = change.kind;
        let date = match (mode, change.before.first(), change.after.first()) {
            (TimeMode::Local, ..) => change.day,
            (TimeMode::Utc, Some(first), _) => {
                (change.identity != Identity::Ambiguous).then_some(utc_date(&first.leg))?
            }
            (TimeMode::Utc, None, first) => {
                let shift = change.day - self.zone_date(&first?.leg);
                // Other systems would take the shifted date for that of another day's flight.
                if shift != 0 && self.describe(change, TimeMode::Local).is_some() {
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
        let mut bodies = match change.renumbered {
            Some(flight) => vec![Body { renumbered: Some(flight), ..Body::of(Action::Flt) }],
            None => Notation { kind, mode, date, offsets: self.offsets }
                .describe(&change.before, &change.after)?,
        };
        if change.has_near_twin || (mode == TimeMode::Utc && change.identity != Identity::Stable) {
            for body in bodies.iter_mut().filter(|it| it.action == Action::New) {
                body.segments.push(OTHER_DAYS_REMARK.to_owned());
            }
        }
        Some(Described { kind, mode, date, bodies })
    }

    /// Describes a change in the requested time mode if that is safe, and otherwise in the other one.
    fn describe_any(&self, change: &DayChange) -> Option<Described> {
        // Local times would replace the receiver's offsets with those of the time zones.
        let has_own_offsets = || change.after.iter().any(|it| !self.follows_zones(&it.leg));
        let prefers_utc = self.mode == TimeMode::Utc
            && (change.identity == Identity::Stable
                || (change.kind == Kind::Ssm && !change.before.is_empty() && has_own_offsets()));

        let modes = if prefers_utc {
            [TimeMode::Utc, TimeMode::Local]
        } else {
            [TimeMode::Local, TimeMode::Utc]
        };
        modes.into_iter().find_map(|mode| self.describe(change, mode))
    }

    /// Returns whether the UTC offsets of a leg are those of its airports' time zones.
    fn follows_zones(&self, leg: &Leg) -> bool {
        LegEnd::both(leg)
            .iter()
            .all(|end| (self.offsets)(end.airport, end.time) == Some(end.offset))
    }

    fn write_flight(&mut self, flight: FlightId, mut changes: Vec<DayChange>) {
        let (mut cancellations, mut ordered, mut others) = (Vec::new(), Vec::new(), Vec::new());
        // The UTC dates onto which the changes in `ordered` move flights.
        let mut occupied = BTreeSet::new();

        changes.sort_by_key(DayChange::move_order);
        for change in changes {
            let is_ordered = |it: &Described| {
                it.mode == TimeMode::Utc
                    && change.identity != Identity::Stable
                    && !change.before.is_empty()
            };
            let described = self.describe_any(&change).filter(|it| {
                !(change.needs_restating() || (is_ordered(it) && occupied.contains(&it.date)))
            });
            let Some(described) = described else {
                self.restate(change, &mut cancellations, &mut others);
                continue;
            };

            let states_all =
                |it: &Body| matches!(it.action, Action::New | Action::Rpl | Action::Rrt);
            if described.bodies.iter().any(states_all) {
                self.unsent.add_stated(&change.after, change.kind);
            } else {
                self.unsent.add_kept(&change.before, &change.after);
            }
            if described.bodies.iter().any(|it| states_all(it) || it.action == Action::Tim) {
                self.unsent.add_offsets(&change.after, self.offsets);
            }

            if change.after.is_empty() {
                cancellations.push(described);
            } else if is_ordered(&described) {
                occupied.insert(utc_date(&change.after[0].leg));
                ordered.push(described);
            } else {
                others.push(described);
            }
        }

        self.write_changes(flight, &cancellations);
        self.write_in_order(flight, &ordered);
        self.write_changes(flight, &others);
    }

    /// Describes a day as a cancellation and a new flight.
    fn restate(
        &mut self,
        mut change: DayChange,
        cancellations: &mut Vec<Described>,
        additions: &mut Vec<Described>,
    ) {
        if !change.after.is_empty() {
            change.before.clear();
            change.identity = Identity::Ambiguous;
            let Some(added) = self.describe_any(&change) else {
                for sent in &change.after {
                    let reason = "it is too far from its day of origin";
                    self.written.left_out.add(SsimExportError::new(&sent.leg, reason));
                }
                return;
            };
            self.unsent.add_stated(&change.after, change.kind);
            self.unsent.add_offsets(&change.after, self.offsets);
            additions.push(added);
        }

        // Only the local date identifies the old legs in every case.
        cancellations.push(Described {
            kind: change.kind,
            mode: TimeMode::Local,
            date: change.day,
            bodies: vec![Body::of(Action::Cnl)],
        });
    }

    /// Writes an SSM for each set of dates with the same action, and then the ASMs.
    fn write_changes(&mut self, flight: FlightId, changes: &[Described]) {
        let mut series: BTreeMap<(&Body, TimeMode), BTreeSet<i32>> = BTreeMap::new();
        for change in changes.iter().filter(|it| it.kind == Kind::Ssm) {
            for body in &change.bodies {
                series.entry((body, change.mode)).or_default().insert(change.date);
            }
        }
        let mut series: Vec<_> = series.into_iter().collect();
        series.sort_by_key(|(_, dates)| dates.first().copied());
        for ((body, mode), dates) in series {
            self.write_ssm(flight, mode, dates, body.clone());
        }

        let mut ad_hoc: Vec<&Described> =
            changes.iter().filter(|it| it.kind == Kind::Asm).collect();
        ad_hoc.sort_by_key(|it| it.date);
        for change in ad_hoc {
            self.write_in_order(flight, std::slice::from_ref(change));
        }
    }

    /// Writes changes in their order. Only neighbours share an SSM.
    fn write_in_order(&mut self, flight: FlightId, changes: &[Described]) {
        let is_series = |one: &Described, next: &Described| {
            [one.kind, next.kind] == [Kind::Ssm; 2]
                && (one.mode, &one.bodies) == (next.mode, &next.bodies)
        };
        for run in changes.chunk_by(is_series) {
            let Described { kind, mode, date, .. } = run[0];
            for body in run[0].bodies.iter().cloned() {
                match kind {
                    Kind::Ssm => {
                        self.write_ssm(flight, mode, run.iter().map(|it| it.date).collect(), body);
                    }
                    Kind::Asm => self.write_asm(flight, mode, date, body),
                }
            }
        }
    }

    fn write_ssm(&mut self, flight: FlightId, mode: TimeMode, dates: BTreeSet<i32>, body: Body) {
        let mut lines = vec![body.action.code().to_owned(), designator(flight) + &body.elements];
        lines.extend(series::cover(&Vec::from_iter(dates)).iter().map(period_line));
        lines.extend(body.renumbered.map(designator));
        lines.extend(body.lines);
        lines.extend(Some(body.stations).filter(|it| !it.is_empty()));
        lines.extend(body.segments);
        self.write(Kind::Ssm, mode, &lines);
    }

    fn write_asm(&mut self, flight: FlightId, mode: TimeMode, date: i32, body: Body) {
        let dated = |flight| format!("{}/{}", designator(flight), value::date_name(date));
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
    fn new(day: i32, kind: Kind) -> Self {
        Self {
            day,
            kind,
            before: Vec::new(),
            after: Vec::new(),
            identity: Identity::Ambiguous,
            is_uncertain: false,
            has_near_twin: false,
            renumbered: None,
        }
    }

    /// Returns the first leg before and after the change, if their UTC dates differ.
    fn date_change(&self) -> Option<(&Leg, &Leg)> {
        let (old, new) = (&self.before.first()?.leg, &self.after.first()?.leg);
        (utc_date(old) != utc_date(new)).then_some((old, new))
    }

    /// Returns a sort key under which a flight leaves its UTC date before a neighbour moves onto it.
    fn move_order(&self) -> (u8, i32) {
        match self.date_change() {
            None => (0, self.day),
            Some((old, new)) if utc_date(new) < utc_date(old) => (1, self.day),
            Some(_) => (2, -self.day),
        }
    }

    /// Returns whether only a cancellation and a new flight are right. A leg in front of the first one can give a flight
    /// another scheduled date, which no other ASM does.
    fn needs_restating(&self) -> bool {
        let is_preceded =
            |(old, _): (&Leg, &Leg)| self.after[1..].iter().any(|it| it.leg.id == old.id);
        self.is_uncertain || (self.kind == Kind::Asm && self.date_change().is_some_and(is_preceded))
    }

    /// Returns the number of legs that are added, changed or cancelled.
    fn affected_legs(&self) -> u64 {
        let is_kept = |old: &&SentLeg| self.after.iter().any(|new| old.is_like(new));
        let kept = self.before.iter().filter(is_kept).count();
        u64::try_from(self.before.len().max(self.after.len()) - kept).unwrap_or(0).max(1)
    }
}

/// Sets [`DayChange::has_near_twin`] for all days of a flight.
fn mark_near_twins(days: &mut BTreeMap<i32, DayChange>) {
    let has_twin = |own: &&DayChange| {
        let adjacent = [-1, 1].into_iter().filter_map(|it| days.get(&own.day.checked_add(it)?));
        adjacent
            .flat_map(|it| it.before.iter().chain(&it.after).filter(|_| !it.after.is_empty()))
            .any(|other| {
                own.after
                    .iter()
                    .any(|it| it.route() == other.route() && !is_far_apart(&it.leg, &other.leg))
            })
    };
    let marked: Vec<i32> = days.values().filter(has_twin).map(|it| it.day).collect();
    for day in marked {
        days.entry(day).and_modify(|it| it.has_near_twin = true);
    }
}

/// Returns whether a message can name a flight and day.
fn can_be_named(flight: FlightId, day: i32) -> bool {
    syntax::can_name(flight) && value::date_text(day).is_some()
}
