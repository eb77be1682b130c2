//! Finds the conflicts of a file in the merge of each flight, and applies their answers.
//!
//! The merge itself never depends on an answer. An answer changes its result only for the legs in conflict, and the
//! file is filed under both, so that the same file raises the conflict only once.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, Carrier, FlightId, Leg, LegId};
use rotabase_projection::LegRow;
use rotabase_ssim::{RETIMING_MICROSECONDS_MAX, is_far_apart};
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};
use uuid::Uuid;

use crate::conflicts::{ConflictKind, Conflicts, Decision};
use crate::filed_runs::{has_same_route, route};
use crate::filing::{self, on_day};
use crate::filing_history::never_filed;
use crate::flight::{Doubt, FlightMerge, LegChange, is_elsewhere};
use crate::import::{Import, MergedFlight};
use crate::known::{movement, slot};
use crate::moves::day;
use crate::sheet_doubts::cut_legs;
use crate::sheet_flight::distance;
use crate::warnings::without_id;

use Decision::{Accept, Keep};

/// The maximum number of flights through which the return of one renumbered leg displaces others.
const DISPLACEMENTS_MAX: usize = 16;

/// Decides the conflicts of one import.
pub(crate) struct Arbiter<'a> {
    import: &'a Import<'a>,
    /// The stored legs that a conflict concerns, each with the flight whose merge may change it.
    claimed: FxHashMap<LegId, FlightId>,
    /// The deleted legs that the file omits.
    dropped_deletions: Vec<Leg>,
    /// The carriers for which the file matches a leg from a dump, without `OVERWRITE`.
    legacy_carriers: BTreeSet<Carrier>,
}

/// The conflicts of one flight.
struct FlightCase<'c, 'a> {
    import: &'a Import<'a>,
    claimed: &'c mut FxHashMap<LegId, FlightId>,
    conflicts: &'c mut Conflicts,
    flight: FlightId,
    merged: &'c mut MergedFlight,
}

impl<'a> Arbiter<'a> {
    pub(crate) fn new(import: &'a Import<'a>) -> Self {
        Self {
            import,
            claimed: FxHashMap::default(),
            dropped_deletions: Vec::new(),
            legacy_carriers: BTreeSet::new(),
        }
    }

    /// Returns whether a conflict concerns a stored leg.
    pub(crate) fn concerns(&self, leg: &Leg) -> bool {
        self.claimed.contains_key(&leg.id)
    }

    /// Decides the conflicts that do not depend on the merge of another flight.
    pub(crate) fn decide_flight(
        &mut self,
        flight: FlightId,
        merged: &mut MergedFlight,
        conflicts: &mut Conflicts,
    ) -> Result<()> {
        let mut case = self.case(flight, merged, conflicts);
        case.deleted_part()?;
        case.ad_hoc_days()?;
        for doubt in std::mem::take(&mut case.merged.compared.doubts) {
            case.doubt(&doubt)?;
        }
        case.displaced_legs()?;
        case.operating_carriers()?;
        case.cut_legs()?;
        case.gained_legs()?;
        case.unlisted_legs()?;
        case.deleted_unfiled_legs()?;
        case.dropped_legs()?;
        self.dropped_deletions.append(&mut merged.compared.dropped_deletions);
        if merged.compared.matches_legacy_leg && !self.import.overwrites(flight) {
            self.legacy_carriers.insert(flight.carrier);
        }
        Ok(())
    }

    /// Decides the conflicts between `flights`, which are all that have new legs or omit one in the slot of a new leg.
    pub(crate) fn decide_across(
        &mut self,
        flights: &mut BTreeMap<FlightId, MergedFlight>,
        conflicts: &mut Conflicts,
    ) -> Result<()> {
        let added = flights.values().flat_map(|it| it.scheduled().chain(it.rerouted()));
        let mut added: NewLegs = added.map(|leg| (key(leg), *leg)).collect();

        let mut pairs = Vec::new();
        for deleted in std::mem::take(&mut self.dropped_deletions) {
            // A part omits most flights, so another number is only suspect in the same slot.
            let is_whole = self.import.replaces(deleted.designator.flight);
            let candidates = near(&added, &deleted, DAY).into_iter().filter(|it| {
                is_whole || it.flight() == deleted.flight() || slot(it) == slot(&deleted)
            });
            pairs.extend(candidates.map(|new| (deleted, new)));
        }
        for (deleted, new) in nearest_pairs(pairs) {
            let flight = new.designator.flight;
            added.remove(&key(&new));
            if let Some(merged) = flights.get_mut(&flight) {
                self.case(flight, merged, conflicts).returning(&deleted, &new)?;
            }
        }

        self.decide_lost_deletions(flights, conflicts)?;
        for (flight, merged) in flights {
            for omitted in merged.compared.omitted.clone() {
                let filed = merged.compared.omitted_as_filed.get(&omitted.id);
                let same_slot: Vec<Leg> = [&omitted]
                    .into_iter()
                    .chain(filed)
                    .flat_map(|it| near(&added, it, 0))
                    .collect();
                if let Some(new) = same_slot.iter().find(|it| it.flight() != omitted.flight()) {
                    self.case(*flight, merged, conflicts).omitted(&omitted, Some(new))?;
                }
            }
        }
        Ok(())
    }

    /// Decides about the new legs of a file that matches legs from a dump. A dump has no filings, so a new leg can be one
    /// that a planner had deleted, renumbered or moved. The file's next version finds the matched legs filed.
    fn decide_lost_deletions(
        &mut self,
        flights: &mut BTreeMap<FlightId, MergedFlight>,
        conflicts: &mut Conflicts,
    ) -> Result<()> {
        for carrier in std::mem::take(&mut self.legacy_carriers) {
            for (_, merged) in flights.iter_mut().filter(|(it, _)| it.carrier == carrier) {
                for new in merged.scheduled().copied().collect::<Vec<_>>() {
                    let (kind, leg) = (ConflictKind::Returning, without_id(&new));
                    let cause = || format!("{leg} is new, or was deleted before a dump.");
                    if conflicts.decide(kind, &[new.flight()], day(&new), cause)? == Some(Keep) {
                        merged.withhold(new.id);
                    }
                }
            }
        }
        Ok(())
    }

    fn case<'c>(
        &'c mut self,
        flight: FlightId,
        merged: &'c mut MergedFlight,
        conflicts: &'c mut Conflicts,
    ) -> FlightCase<'c, 'a> {
        FlightCase { import: self.import, claimed: &mut self.claimed, conflicts, flight, merged }
    }
}

/// Keeps one pair for each deleted and each new leg, preferring close departures. A deleted leg of a daily series would
/// otherwise take the new legs of the adjacent days too.
pub(crate) fn nearest_pairs(mut pairs: Vec<(Leg, Leg)>) -> Vec<(Leg, Leg)> {
    pairs.sort_by_key(|(deleted, new)| distance(deleted, new));
    let (mut returned, mut taken) = (FxHashSet::default(), FxHashSet::default());
    pairs.retain(|(deleted, new)| {
        !returned.contains(&deleted.id)
            && taken.insert((new.designator, new.block.departure().0))
            && returned.insert(deleted.id)
    });
    pairs
}

/// Legs by their route, departure and id.
type NewLegs = BTreeMap<LegKey, Leg>;
type LegKey = ([AirportCode; 2], i64, LegId);

fn key(leg: &Leg) -> LegKey {
    (route(leg), leg.block.departure().0, leg.id)
}

/// Returns the legs with the carrier and the route of `leg` that depart at most `limit` before or after it.
fn near(added: &NewLegs, leg: &Leg, limit: i64) -> Vec<Leg> {
    let (route, departure, _) = key(leg);
    let first = (route, departure - limit, LegId(Uuid::nil()));
    let within = added.range(first..=(route, departure + limit, LegId(Uuid::max())));
    within.map(|(_, it)| *it).filter(|it| it.carrier() == leg.carrier()).collect()
}

/// Returns whether two legs of one flight number may be versions of each other.
fn resembles(one: &Leg, other: &Leg) -> bool {
    let ([from, to], [other_from, other_to]) = (route(one), route(other));
    !is_far_apart(one, other) && (from == other_from || to == other_to)
}

impl FlightCase<'_, '_> {
    /// Records a conflict between two legs, and returns its answer. `cause` gets their descriptions.
    fn decide(
        &mut self,
        kind: ConflictKind,
        [one, other]: [&Leg; 2],
        cause: fn(String, String) -> String,
    ) -> Result<Option<Decision>> {
        let cause = || cause(without_id(one), without_id(other));
        self.conflicts.decide(kind, &[one.flight(), other.flight()], day(one), cause)
    }

    /// Returns a stored leg, unless the conflict of another flight already concerns it.
    fn claim(&mut self, id: LegId) -> Result<Option<LegRow>> {
        let row = self.import.snapshot.leg(id)?;
        Ok(row.filter(|_| *self.claimed.entry(id).or_insert(self.flight) == self.flight))
    }

    /// Decides about the deleted legs of a file that has no stored leg.
    fn deleted_part(&mut self) -> Result<()> {
        if !self.import.doubted_deletions.contains(&self.flight.carrier) {
            return Ok(());
        }
        let mut decision = None;
        for leg in self.merged.compared.kept_deleted.clone() {
            if self.import.snapshot.leg(leg.id)?.is_none() {
                let cause = |leg, _| format!("{leg} is deleted, like the file's other legs.");
                decision = self.decide(ConflictKind::Returning, [&leg, &leg], cause)?;
            }
        }
        if decision == Some(Accept) {
            *self.merged = self.import.reloaded_flight(self.flight)?;
        }
        Ok(())
    }

    /// Merges the flight again without the ASMs that `ACCEPT` ends.
    fn ad_hoc_days(&mut self) -> Result<()> {
        let mut withdrawn = BTreeSet::new();
        for doubt in self.merged.compared.doubts.clone() {
            let Doubt::AdHoc { old, new } = doubt else { continue };
            let cause = |old, new| format!("The ASM of {old} would pass to {new}.");
            if self.decide(ConflictKind::Carried, [&old, &new], cause)? == Some(Accept) {
                withdrawn.extend([day(&old), day(&new)]);
            }
        }
        if !withdrawn.is_empty() {
            *self.merged = self.import.flight_without_asms(self.flight, withdrawn)?;
        }
        Ok(())
    }

    fn doubt(&mut self, doubt: &Doubt) -> Result<()> {
        match *doubt {
            Doubt::AdHoc { .. } => {}
            Doubt::Moved { now, filed, new } => self.moved(&now, &filed, new)?,
            Doubt::CancelledOnNewDay { now, filed } => {
                let cause = |now, _| format!("The file cancels the day to which {now} has moved.");
                if self.decide(ConflictKind::Moved, [&now, &filed], cause)? == Some(Keep) {
                    self.merged.withhold(now.id);
                }
            }
            Doubt::EditCarried { now, new } => {
                let cause = |now, new| format!("The edit of {now} would pass to {new}.");
                match self.decide(ConflictKind::Carried, [&now.leg, &new], cause)? {
                    Some(Accept) => self.merged.operate(Some(now), new),
                    Some(Keep) => self.merged.withhold_day(day(&now.leg)),
                    None => {}
                }
            }
            Doubt::DeletionCarried { deleted, new } => {
                let cause = |deleted, new| format!("{deleted} is deleted, and the file has {new}.");
                if self.decide(ConflictKind::Returning, [&deleted, &new], cause)? == Some(Accept) {
                    self.merged.operate(None, new);
                }
            }
            Doubt::Revived { deleted, new } => self.returning(&deleted, &new)?,
            Doubt::Unfiled { now, new } => {
                let cause = |now, new| {
                    format!("Unfiled {now} differs from {new} in route, times, type or service.")
                };
                if self.decide(ConflictKind::Unfiled, [&now, &new], cause)? == Some(Keep) {
                    self.merged.withhold(now.id);
                    self.merged.operate(self.import.snapshot.leg(now.id)?, now);
                    let unknown = &mut self.merged.compared.tally.counts.unknown;
                    *unknown = unknown.saturating_sub(1);
                }
            }
        }
        Ok(())
    }

    /// Decides about a leg that has left the flight `filed`, which the file changes to `new` or cancels.
    fn moved(&mut self, now: &Leg, filed: &Leg, new: Option<Leg>) -> Result<()> {
        let Some(row) = self.claim(now.id)? else { return Ok(()) };
        let cause: fn(String, String) -> String = match new {
            Some(_) => |filed, now| format!("The file has {filed}, whose leg is now {now}."),
            None => |filed, now| format!("The file cancels {filed}, whose leg is now {now}."),
        };
        let legs = [new.as_ref().unwrap_or(filed), now];
        match (self.decide(ConflictKind::Moved, legs, cause)?, new) {
            (Some(decision), Some(new)) => self.merged.adopt(&new, row, decision),
            (Some(Accept), None) => self.merged.cancel(row),
            _ => {}
        }
        Ok(())
    }

    /// Decides about the renumbered legs whose new number `ACCEPT` would give back to another leg, as after a swap.
    fn displaced_legs(&mut self) -> Result<()> {
        let mut merges = BTreeMap::new();
        for filed in self.merged.compared.kept_deleted.clone() {
            if !self.claimed.contains_key(&filed.id)
                && let Some(row) = self.import.snapshot.leg(filed.id)?
                && self.is_displaced(row.leg, &mut merges)?
            {
                self.moved(&row.leg, &filed, Some(filed))?;
            }
        }
        Ok(())
    }

    /// Returns whether a conflict can return another leg to the designator of `leg`. `merges` has the flights so far.
    fn is_displaced(
        &self,
        mut leg: Leg,
        merges: &mut BTreeMap<FlightId, FlightMerge>,
    ) -> Result<bool> {
        for _ in 0..DISPLACEMENTS_MAX {
            let place = leg.designator;
            if place.flight == self.flight || !self.import.has_rows_of(place.flight) {
                break;
            }
            let merge = match merges.entry(place.flight) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.import.flight(place.flight)?.compared),
            };

            let returns = |doubt: &Doubt| match doubt {
                Doubt::Moved { new: Some(new), .. } => new.designator == place,
                _ => false,
            };
            if merge.doubts.iter().any(returns) {
                return Ok(true);
            }
            let Some(former) = merge.kept_deleted.iter().find(|it| it.designator == place) else {
                break;
            };
            let Some(row) = self.import.snapshot.leg(former.id)? else { break };
            leg = row.leg;
        }
        Ok(false)
    }

    fn returning(&mut self, deleted: &Leg, new: &Leg) -> Result<()> {
        let cause = |deleted, new| format!("{deleted} is deleted, and the file adds {new}.");
        if self.decide(ConflictKind::Returning, [deleted, new], cause)? == Some(Keep) {
            self.merged.withhold(new.id);
        }
        Ok(())
    }

    /// Decides about the code shares that a sheet without operating carriers gives another route.
    fn operating_carriers(&mut self) -> Result<()> {
        let rerouted: Vec<Leg> = self.merged.rerouted().copied().collect();
        for new in rerouted {
            if self.import.without_operator.contains(&new.designator)
                && let Some(now) = self.import.snapshot.leg(new.id)?
                && now.leg.operating_carrier.is_some()
            {
                let cause =
                    |now, new| format!("The operating carrier of {now} would pass to {new}.");
                if self.decide(ConflictKind::Carried, [&now.leg, &new], cause)? == Some(Keep) {
                    self.merged.withhold_day(day(&now.leg));
                }
            }
        }
        Ok(())
    }

    fn cut_legs(&mut self) -> Result<()> {
        let Some(period) = self.import.complete_sheet_period(self.flight) else { return Ok(()) };
        for (cancelled, previous) in cut_legs(period, self.merged) {
            self.claimed.insert(cancelled.id, self.flight);
            let cause = |cancelled, previous| {
                format!("The file ends with {previous}, and omits {cancelled} after its period.")
            };
            if self.decide(ConflictKind::CutOff, [&cancelled, &previous], cause)? == Some(Keep) {
                self.merged.withhold(cancelled.id);
            }
        }
        Ok(())
    }

    /// Decides about the new legs of the days on which a planner has deleted or moved a leg, and of the night to which
    /// a renumbered leg has moved.
    fn gained_legs(&mut self) -> Result<()> {
        if self.merged.scheduled().next().is_none() {
            return Ok(());
        }
        let compared = &self.merged.compared;
        let absent = compared.kept_deleted.iter().chain(&compared.dropped_deletions);
        for absent in absent.copied().collect::<Vec<_>>() {
            let now = self.import.snapshot.leg(absent.id)?.map(|row| row.leg);
            let renumbered = now.filter(|it| it.designator.flight != self.flight);
            let added = self.merged.scheduled().filter(|it| {
                day(it) == day(&absent) || renumbered.is_some_and(|now| !is_elsewhere(&now, it))
            });
            let added: Vec<Leg> = added.filter(|it| it.id != absent.id).copied().collect();
            let Some(first) = added.first() else { continue };

            let is_listed = self.merged.compared.kept_deleted.contains(&absent);
            let decision = if let Some(row) = self.claim(absent.id)? {
                let cause =
                    |new, now| format!("The file adds {new} to the former flight of {now}.");
                let decision = self.decide(ConflictKind::Moved, [first, &row.leg], cause)?;
                decision.inspect(|it| self.merged.adopt(&absent, row, *it))
            } else if self.claimed.contains_key(&absent.id) {
                continue;
            } else {
                let cause =
                    |deleted, new| format!("{deleted} is deleted, and the file adds {new}.");
                let decision = self.decide(ConflictKind::Returning, [&absent, first], cause)?;
                if decision == Some(Accept) && is_listed {
                    self.merged.operate(None, absent);
                }
                decision
            };
            if decision == Some(Keep) {
                for leg in &added {
                    self.merged.withhold(leg.id);
                }
            }
        }
        Ok(())
    }

    /// Compares the new, rerouted and redated legs with the stored legs that the file neither lists nor cancels.
    fn unlisted_legs(&mut self) -> Result<()> {
        let mut added: Vec<Leg> = self.merged.scheduled().copied().collect();
        let mut rerouted: BTreeSet<i32> = self.merged.rerouted().map(day).collect();
        for (_, change) in &self.merged.compared.changes {
            let LegChange::Rescheduled(row, leg) = change else { continue };
            // A leg that moves to another night is new there.
            added.extend(is_far_apart(&row.leg, leg).then_some(*leg));
            rerouted.extend((day(&row.leg) != day(leg)).then_some(day(&row.leg)));
        }
        if added.is_empty() && rerouted.is_empty() {
            return Ok(());
        }
        added.sort_by_key(|it| it.block.departure());
        let days: BTreeSet<i32> = added.iter().map(day).chain(rerouted).collect();
        let (listed, filed) = (self.merged.listed_ids(), self.merged.filed_ids());
        let is_partial_sheet = self.import.partial_sheet_period(self.flight).is_some();

        for row in self.import.snapshot.legs_of_flight(self.flight)? {
            let other = row.leg;
            if listed.contains(&other.id) || self.claimed.contains_key(&other.id) {
                continue;
            }
            let is_earlier = |it: &Leg| {
                it.block.departure() < other.block.departure()
                    && distance(it, &other) > RETIMING_MICROSECONDS_MAX
            };
            let near = added.iter().enumerate().skip(added.partition_point(is_earlier));
            let alike = near
                .take_while(|(_, it)| !is_far_apart(it, &other))
                .filter(|(_, it)| resembles(it, &other))
                .min_by_key(|(_, it)| (!has_same_route(it, &other), distance(it, &other)));

            let is_filed = filed.contains(&other.id);
            let may_be_part = is_filed && is_partial_sheet;
            match alike.map(|(at, new)| (at, *new)) {
                Some((at, new)) if has_same_route(&new, &other) => {
                    self.doubled(&new, row)?;
                    added.remove(at);
                }
                Some((at, new)) if !is_filed && self.merged.rescheduled(new.id).is_none() => {
                    self.unfiled(&new, row)?;
                    added.remove(at);
                }
                alike if may_be_part && (alike.is_some() || days.contains(&day(&other))) => {
                    self.omitted(&other, None)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn doubled(&mut self, new: &Leg, other: LegRow) -> Result<()> {
        self.claimed.insert(other.leg.id, self.flight);
        // A carrier without legs loads its deleted legs again, which must not repeat a conflict that KEEP has decided.
        let before = filing::dated(&self.merged.before)?;
        let was_filed =
            on_day(&before, day(new)).iter().any(|it| movement(&it.leg) == movement(new));
        if was_filed && !self.import.overwrites(self.flight) {
            self.merged.withhold(new.id);
            return Ok(());
        }

        let cause = |new, other| format!("The file adds {new} beside {other}.");
        let Some(decision) = self.decide(ConflictKind::Doubled, [new, &other.leg], cause)? else {
            return Ok(());
        };
        let displaced = self.merged.rescheduled(new.id);
        match decision {
            Accept => self.merged.adopt(new, other, Accept),
            Keep => self.merged.withhold(new.id),
        }

        // The stored leg that had matched `new` is that of another night, which the file omits or has under the next day.
        let Some(displaced) = displaced else { return Ok(()) };
        let FlightMerge { filed, changes, .. } = &self.merged.compared;
        let repeats = |it: &Leg| !is_elsewhere(it, &displaced.leg);
        let is_cancelled = if filed.iter().any(|it| it.record > 0 && repeats(&it.leg)) {
            // `KEEP` can have withheld the file's leg of that night too.
            decision == Accept || changes.iter().any(|(_, it)| repeats(it.leg()))
        } else {
            self.import.replaces(self.flight) && before.iter().any(|it| it.leg.id == new.id)
        };
        if is_cancelled {
            self.claimed.insert(new.id, self.flight);
            self.merged.displace(displaced, self.import.snapshot)?;
        } else if decision == Accept {
            self.merged.refile(new.id)?;
        }
        Ok(())
    }

    /// Decides about a new leg that is probably a stored one without a filing, whose airports or number differ.
    fn unfiled(&mut self, new: &Leg, other: LegRow) -> Result<()> {
        self.claimed.insert(other.leg.id, self.flight);
        let cause = |new, now| format!("The file has {new}, and {now} has no filing.");
        if let Some(decision) = self.decide(ConflictKind::Unfiled, [new, &other.leg], cause)? {
            self.merged.adopt(new, other, decision);
        }
        Ok(())
    }

    /// Decides about the rows whose legs an unfiled sheet has added, and a planner has deleted or changed since.
    fn deleted_unfiled_legs(&mut self) -> Result<()> {
        let Import { snapshot, cancel, edit_id, .. } = *self.import;
        let Some(edit_id) = edit_id else { return Ok(()) };
        let is_wiped = self.import.is_wiped(self.flight);
        let mut former = BTreeMap::new();
        let scheduled: Vec<_> =
            self.merged.scheduled().map(|it| (edit_id(&it.designator), it)).collect();
        let created = snapshot.legs_created(scheduled.iter().map(|(id, _)| *id))?;
        for ((id, new), created) in scheduled.into_iter().zip(created) {
            let is_known = if is_wiped { snapshot.leg(id)?.is_some() } else { created.is_some() };
            if is_known && !self.claimed.contains_key(&id) {
                former.insert(id, *new);
            }
        }

        for id in never_filed(snapshot, cancel, self.flight, former.keys().copied().collect())? {
            let new = former[&id];
            let Some(row) = snapshot.leg(id)? else {
                let cause = |new, _| format!("The file restores {new}, which was deleted.");
                if self.decide(ConflictKind::Unfiled, [&new, &new], cause)? == Some(Keep) {
                    self.merged.withhold(new.id);
                }
                continue;
            };
            let now = row.leg.designator.flight;
            let is_filed = if now == self.flight {
                self.merged.filed_ids().contains(&id)
            } else if self.import.covers(now) {
                self.import.flight(now)?.filed_ids().contains(&id)
            } else {
                filing::dated(&snapshot.filing(now)?)?.iter().any(|it| it.leg.id == id)
            };
            if !is_filed {
                self.unfiled(&new, row)?;
            }
        }
        Ok(())
    }

    /// Decides about the legs that a part drops from its own flights.
    fn dropped_legs(&mut self) -> Result<()> {
        if self.import.replaces(self.flight) {
            return Ok(());
        }
        let series = self.import.series(self.flight);
        let adds = self.merged.scheduled().next().is_some();
        let is_dropped =
            |leg: &&Leg| adds || series.iter().any(|(from, to)| (*from..=*to).contains(&day(leg)));

        let dropped = self.merged.compared.omitted.iter().filter(is_dropped);
        for leg in self.merged.cancelled().chain(dropped).copied().collect::<Vec<_>>() {
            self.omitted(&leg, None)?;
        }
        Ok(())
    }

    /// Decides about a leg that a part omits, although it has the leg's flight, or a `new` leg in its slot.
    fn omitted(&mut self, leg: &Leg, new: Option<&Leg>) -> Result<()> {
        if self.claimed.contains_key(&leg.id) {
            return Ok(());
        }
        if self.import.has_unreadable_flight {
            return self.merged.keep_filed(leg.id);
        }
        let Some(row) = self.claim(leg.id)? else { return Ok(()) };
        let cause: fn(String, String) -> String = match new {
            Some(_) => |leg, new| format!("The file omits {leg}, and adds {new} in its slot."),
            None => |leg, _| format!("The file has other legs of this flight, but omits {leg}."),
        };
        match self.decide(ConflictKind::Omitted, [leg, new.unwrap_or(leg)], cause)? {
            Some(Accept) => self.merged.cancel(row),
            Some(Keep) => self.merged.keep_filed(leg.id)?,
            None => {}
        }
        Ok(())
    }
}
