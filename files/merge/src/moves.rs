//! Handles the legs to which a planner has given another day of origin.
//!
//! Such a leg belongs to its current day. If another moved leg with its route has left that day, it takes over that leg's
//! filing. A daily series that has moved by a day thus amounts to one leg that has moved from the first day to the last.
//! "Moved legs" in `docs/internals/imports.md` has the reasons.
//!
//! If a planner moves a daily series from the 1st–4th to the 2nd–5th, an agreeing file and an unchanged one have the
//! same records for the 2nd–4th. The import therefore first gives each filed day the id of the leg that is now on it,
//! so that each decision concerns one flight and day. The 5th has no filing. The merge base of its leg, or of a
//! renumbered one, is its last filing from before it left, which the log supplies. The current filing would depend on
//! the order of the files.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rotabase_engine::schedule::{AirportCode, FlightDesignator, Leg, LegId};
use rotabase_ssim::is_retimed_across_midnight;

use crate::counts::differs;
use crate::coverage::{FlightDate, dates_of};
use crate::filing::{FileLeg, on_day};
use crate::flight::{Doubt, FlightMerge, LegChange, is_elsewhere};
use crate::known::{StoredFlight, movement};
use crate::options::MergeOptions;
use crate::warnings::LegWarning;

/// The filed and the current values of a leg whose day of origin has changed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Move {
    pub(crate) filed: Leg,
    pub(crate) now: Leg,
}

impl Move {
    /// Returns the places in which the leg can succeed another, in the order of preference: its new day with its current
    /// route, and with its filed one. A planner's rerouting thus keeps the leg in its series.
    fn places(&self) -> [DatedRoute; 2] {
        [dated_route(&self.now), (self.now.designator, self.filed.arrival_airport)]
    }
}

/// A flight, day and departure airport, with the destination.
type DatedRoute = (FlightDesignator, AirportCode);

pub(crate) fn day(leg: &Leg) -> i32 {
    leg.designator.day_of_origin.0
}

fn dated_route(leg: &Leg) -> DatedRoute {
    (leg.designator, leg.arrival_airport)
}

/// Removes the `moves` that OVERWRITE reverts: the file has or cancels the filed day, and no successor stays there.
pub(crate) fn remove_reverted(
    options: &MergeOptions,
    file: &[FileLeg],
    stored: &StoredFlight,
    moves: &mut Vec<Move>,
) {
    if !options.overwrite || stored.is_mirrored || moves.is_empty() {
        return;
    }

    // A file that adds the day at the end of a moved series agrees with the move, and does not cancel its first day.
    let targets: BTreeMap<i32, i32> =
        moves.iter().map(|it| (day(&it.filed), day(&it.now))).collect();
    let is_agreed = |from: i32| {
        let series = std::iter::successors(targets.get(&from), |it| targets.get(*it));
        let end = series.take(targets.len()).last();
        end.is_some_and(|it| on_day(&stored.filed, *it).is_empty() && !on_day(file, *it).is_empty())
    };

    let scope = options.coverage.scope(&dates_of(file));
    let is_stated = |date: FlightDate| {
        if on_day(file, date.day).is_empty() {
            options.replace && options.coverage.is_complete_on(date) && !is_agreed(date.day)
        } else {
            scope.includes(date)
        }
    };
    let stated: BTreeSet<LegId> = (stored.filed.iter().zip(dates_of(&stored.filed)))
        .filter(|(_, date)| is_stated(*date))
        .map(|(it, _)| it.leg.id)
        .collect();

    let mut reverted: BTreeMap<_, Vec<Move>> = BTreeMap::new();
    for it in moves.extract_if(.., |it| stated.contains(&it.filed.id)) {
        reverted.entry(dated_route(&it.filed)).or_default().push(it);
    }

    let mut next = 0;
    while let Some(places) = moves.get(next).map(Move::places) {
        moves.extend(places.iter().find_map(|it| reverted.remove(it)).unwrap_or_default());
        next += 1;
    }
}

/// Files each moved leg on its current day if it succeeds another there, and records the remaining legs as moved. The
/// result does not depend on the file, and changes only the ids in the filing.
pub(crate) fn refile(stored: &mut StoredFlight, moves: &[Move]) {
    // The filed values of `moves[index]` pass to the leg of `moves[holders[index]]`. `held` is the inverse.
    let mut holders: Vec<usize> = (0..moves.len()).collect();
    let mut held = holders.clone();
    for (arrived, left) in successions(moves) {
        let displaced = holders[left];
        holders.swap(left, held[arrived]);
        held.swap(arrived, displaced);
    }

    let mut ids = BTreeMap::new();
    for (Move { filed, .. }, holder) in moves.iter().zip(holders) {
        let now = moves[holder].now;
        if now.id != filed.id {
            ids.insert((day(filed), filed.id), now.id);
            stored.refiled.insert(filed.id, *filed);
        }
        if day(&now) != day(filed) {
            stored.moved.insert(now.id, now);
            stored.origins.insert(now.id, Leg { id: now.id, ..*filed });
        }
    }

    for FileLeg { leg, .. } in &mut stored.filed {
        leg.id = ids.get(&(day(leg), leg.id)).copied().unwrap_or(leg.id);
    }
}

/// Files a returned leg that has lost its filing in place of a leg that has moved to another day, if it has missed a change
/// there. An unchanged file would otherwise match only the absent leg.
pub(crate) fn refile_returned(stored: &mut StoredFlight) {
    let StoredFlight { legs, filed, moved, returned, .. } = stored;

    for now in legs.iter().map(|row| &row.leg) {
        let Some(bases) = returned.get(&now.id) else { continue };
        if filed.iter().any(|it| it.leg.id == now.id) {
            continue;
        }

        let has_same_flight = |it: &Leg| it.designator.flight == now.designator.flight;
        let vacant = filed.iter_mut().find(|it| {
            it.layer().is_effective()
                && it.leg.designator == now.designator
                && moved.get(&it.leg.id).is_some_and(has_same_flight)
                && bases.with_missed_changes(*now, &it.leg) != *now
        });
        if let Some(FileLeg { leg, .. }) = vacant {
            moved.remove(&leg.id);
            leg.id = now.id;
        }
    }
}

/// Pairs the index of each move with that of a move which has left one of its places. Equal movements pair first.
fn successions(moves: &[Move]) -> Vec<(usize, usize)> {
    let mut arrived: Vec<usize> = (0..moves.len()).collect();
    arrived.sort_by_key(|index| (moves[*index].now.block.departure(), moves[*index].now.id));
    let mut left: Vec<usize> = (0..moves.len()).collect();

    let mut pairs = Vec::new();
    for (place, is_exact) in [(0, true), (0, false), (1, false)] {
        let key = |route: DatedRoute, leg: &Leg| (route, is_exact.then(|| movement(leg)));
        let mut vacant: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
        for index in left {
            let filed = &moves[index].filed;
            vacant.entry(key(dated_route(filed), filed)).or_default().push_back(index);
        }

        arrived.retain(|index| {
            let wanted = key(moves[*index].places()[place], &moves[*index].now);
            let taken = vacant.get_mut(&wanted).and_then(VecDeque::pop_front);
            pairs.extend(taken.map(|it| (*index, it)));
            taken.is_none()
        });
        left = vacant.into_values().flatten().collect();
    }
    pairs
}

/// Adds a doubt for each moved leg whose two days conflict in the new filing.
pub(crate) fn doubt_moved(stored: &StoredFlight, merge: &mut FlightMerge) {
    let FlightMerge { filed, doubts, tally, .. } = merge;
    if stored.moved.is_empty() && stored.refiled.is_empty() {
        return;
    }
    let mut by_id: BTreeMap<LegId, Vec<&FileLeg>> = BTreeMap::new();
    for it in filed.iter().filter(|it| it.layer().is_effective()) {
        by_id.entry(it.leg.id).or_default().push(it);
    }

    for (id, &now) in &stored.moved {
        let Some(&before) = stored.origins.get(id) else { continue };
        let filings = by_id.get(id).map_or(&[][..], Vec::as_slice);
        let is_former = |filed: &Leg| {
            let is_agreed = day(filed) == day(&now) || filed.block == now.block;
            day(filed) == day(&before) || (is_retimed_across_midnight(&before, filed) && !is_agreed)
        };
        match *filings {
            [] => doubts.push(Doubt::Moved { now, filed: before, new: None }),
            [filed] if is_former(&filed.leg) => doubts.extend(changed(stored, now, before, filed)),
            [_] => {}
            _ => tally.warnings.push(&LegWarning::DayVacant { now, filed: before }),
        }
    }

    let unfiled = stored.legs.iter().map(|row| row.leg).filter(|it| !by_id.contains_key(&it.id));
    for now in unfiled.filter(|it| !stored.moved.contains_key(&it.id)) {
        if let Some(&filed) = stored.refiled.get(&now.id) {
            doubts.push(Doubt::CancelledOnNewDay { now, filed });
        }
    }
}

/// Adds a doubt for each renumbered leg whose former flight the new filing changes or cancels. `is_agreed` returns
/// whether a file has a leg under its new number.
pub(crate) fn doubt_renumbered(
    stored: &StoredFlight,
    is_agreed: &dyn Fn(LegId) -> bool,
    FlightMerge { filed, changes, doubts, .. }: &mut FlightMerge,
) {
    if stored.moved.is_empty() {
        return;
    }
    let effective = filed.iter().filter(|it| it.layer().is_effective());
    let by_id: BTreeMap<LegId, &FileLeg> = effective.map(|it| (it.leg.id, it)).collect();

    for before in stored.filed.iter().map(|it| it.leg) {
        let Some(&now) = stored.moved.get(&before.id) else { continue };
        if now.flight() == before.flight() || stored.released.contains(&now.id) || is_agreed(now.id)
        {
            continue;
        }
        if let Some(filed) = by_id.get(&now.id) {
            doubts.extend(changed(stored, now, before, filed));
            continue;
        }

        // `OVERWRITE` has added the former flight again.
        let new = changes.iter().find_map(|(_, change)| match change {
            LegChange::Scheduled(leg) if dated_route(leg) == dated_route(&before) => Some(*leg),
            _ => None,
        });
        doubts.push(Doubt::Moved { now, filed: before, new });
    }
}

/// Adds a doubt for each new leg that may only retime the `former` one, which has counted as deleted since its leg was
/// filed under another number.
pub(crate) fn doubt_reused(former: &Leg, FlightMerge { changes, doubts, .. }: &mut FlightMerge) {
    for (_, change) in changes {
        if let LegChange::Scheduled(new) = change
            && !is_elsewhere(former, new)
        {
            doubts.push(Doubt::Revived { deleted: *former, new: *new });
        }
    }
}

/// Returns a doubt if a file changes the values or the attributes of the flight `filed`, which the leg `now` has left.
fn changed(stored: &StoredFlight, now: Leg, filed: Leg, new: &FileLeg) -> Option<Doubt> {
    let mut former = on_day(&stored.filed, day(&filed)).iter();
    let is_changed = differs(&new.leg, &filed)
        || former.any(|it| it.leg.id == now.id && !it.has_attributes_of(new));
    is_changed.then_some(Doubt::Moved { now, filed, new: Some(new.leg) })
}
