//! Pairs a flight's filed and stored legs, and assigns each pair to the day on which a file can match it.
//!
//! A leg belongs to its current flight and day of origin. After a renumbering or a move, it counts as deleted where it
//! was filed, and as entered by hand where it is now.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, Leg, LegId, UtcTime};
use rotabase_projection::LegRow;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::boundary::is_at_boundary;
use crate::coverage::{Coverage, FlightDate, Scope, date, dates_of, first_legs};
use crate::filing::{FileLeg, on_day};
use crate::missed_changes::ReturnedLeg;
use crate::options::MergeOptions;
use crate::retiming::{departures, retimings};

/// The state of one flight before an import.
#[derive(Debug, Default)]
pub(crate) struct StoredFlight {
    /// The legs of the filing, ordered by day.
    pub(crate) filed: Vec<FileLeg>,
    /// The legs that have the flight's number.
    pub(crate) legs: Vec<LegRow>,
    /// Whether the file is an export of the flight's current legs.
    pub(crate) is_mirrored: bool,
    /// The current values of the filed legs that have another flight or day.
    pub(crate) moved: BTreeMap<LegId, Leg>,
    /// The filed values of the `legs` that come from another flight or day.
    pub(crate) origins: BTreeMap<LegId, Leg>,
    /// The stored filing's values for the moved legs that have taken over those of another leg in `filed`.
    pub(crate) refiled: BTreeMap<LegId, Leg>,
    /// The filed values of the `legs` that come from another flight or day, from before they left.
    pub(crate) bases: BTreeMap<LegId, Leg>,
    /// The merge bases of the `legs` that have returned to a flight and day on which they were filed.
    pub(crate) returned: BTreeMap<LegId, ReturnedLeg>,
    /// The ids that new legs must avoid, in addition to those of `filed` and `legs`.
    pub(crate) taken: BTreeSet<LegId>,
    /// The imported legs that never had a filing, because they come from a dump or from a release without filings.
    pub(crate) legacy: BTreeSet<LegId>,
    /// The filed legs that have left the flight and no longer keep a file's leg from loading.
    pub(crate) released: BTreeSet<LegId>,
    /// The dates of the file's flights that an ASM supersedes, and that the merge therefore does not get.
    pub(crate) superseded: BTreeSet<FlightDate>,
}

/// A filed or stored leg that a leg of the file can be matched with.
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct KnownLeg<'a> {
    /// The date of the filed flight, or else of the stored one.
    pub(crate) date: FlightDate,
    pub(crate) filed: Option<&'a FileLeg>,
    /// The stored leg, unless a planner has deleted or moved it.
    pub(crate) now: Option<&'a LegRow>,
    /// Whether a file has put the leg on this day, so that a file can cancel it.
    pub(crate) is_imported: bool,
    pub(crate) reach: Reach,
    /// The date of the flight's departure, if a planner has retimed it into or out of the file's dates.
    pub(crate) crossing: Option<FlightDate>,
    /// Whether the carrier can have retimed the filed flight out of the file's dates, across only one midnight.
    pub(crate) is_at_boundary: bool,
    /// Whether the leg has followed its flight across local midnight.
    pub(crate) is_retimed: bool,
    pub(crate) is_matched: bool,
}

/// The relation of a known leg's flight to the dates of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Outside,
    /// Only a planner's edit can have brought the flight into these dates. It matches if the file agrees with a leg.
    IfAgreed,
    Inside,
}

impl KnownLeg<'_> {
    /// Returns the filed leg, or the stored one if it is not filed.
    pub(crate) fn leg(&self) -> &Leg {
        let now = self.now.map(|row| &row.leg);
        self.filed.map(|filed| &filed.leg).or(now).expect("a known leg is filed, stored or both")
    }
}

/// The airports and times of a leg. A file *agrees* with a leg if it has the same movement.
pub(crate) type Movement = ([AirportCode; 2], [UtcTime; 2]);

pub(crate) fn movement(leg: &Leg) -> Movement {
    (
        [leg.designator.departure_airport, leg.arrival_airport],
        [leg.block.departure(), leg.block.arrival()],
    )
}

/// The route and the departure time of a leg.
pub(crate) type Slot = ([AirportCode; 2], UtcTime);

pub(crate) fn slot(leg: &Leg) -> Slot {
    (movement(leg).0, leg.block.departure())
}

/// Returns the known legs of a flight, ordered by day. On each day, stored and imported legs come first.
pub(crate) fn known_legs<'a>(
    options: &MergeOptions,
    scope: Scope<'_>,
    file: &[FileLeg],
    stored: &'a StoredFlight,
) -> Vec<KnownLeg<'a>> {
    let filed_firsts = first_legs(stored.filed.iter().map(|it| &it.leg));
    let firsts = current_first_legs(stored, &filed_firsts);
    let mut unpaired: FxHashMap<LegId, usize> =
        stored.legs.iter().map(|row| row.leg.id).zip(0..).collect();
    let reach = |date, current| reach_of(&options.coverage, scope, file, date, current);

    let mut known = Vec::with_capacity(stored.filed.len().max(stored.legs.len()));
    for (filed, first) in stored.filed.iter().zip(filed_firsts) {
        let index = unpaired.get(&filed.leg.id).copied();
        let index = index.filter(|_| !stored.moved.contains_key(&filed.leg.id));
        if index.is_some() {
            unpaired.remove(&filed.leg.id);
        } else if stored.released.contains(&filed.leg.id) {
            continue;
        }

        let date = FlightDate::of(first);
        let now = index.map(|it| &stored.legs[it]);
        let crossing = index.map(|it| FlightDate::of_departure(firsts[it])).filter(|it| {
            *it != FlightDate::of_departure(first)
                && scope.includes(*it) != scope.includes(date)
                && !options.coverage.is_export
        });
        let reach = if regains_first_leg(filed, &stored.filed, file) {
            Reach::Inside
        } else {
            reach(date, index.map(|it| FlightDate::of(firsts[it])))
        };
        known.push(KnownLeg {
            date,
            filed: Some(filed),
            now,
            is_imported: true,
            reach,
            crossing,
            is_at_boundary: !options.coverage.is_export && is_at_boundary(scope, first),
            is_retimed: false,
            is_matched: false,
        });
    }

    let local_days = local_days(stored);
    for (now, mut date) in stored.legs.iter().zip(firsts.into_iter().map(FlightDate::of)) {
        if !unpaired.contains_key(&now.leg.id) {
            continue;
        }
        let is_imported = stored.legacy.contains(&now.leg.id);
        // An export has the stored day of origin.
        if is_imported
            && !options.coverage.is_export
            && let Some(day) = local_days.get(&(date.day, now.leg.itinerary_variation))
        {
            date.day = *day;
        }
        let reach = reach(date, None);
        known.push(KnownLeg {
            date,
            filed: None,
            now: Some(now),
            is_imported,
            reach,
            crossing: None,
            is_at_boundary: false,
            is_retimed: false,
            is_matched: false,
        });
    }

    follow_redated(options, file, stored, &mut known);
    follow_retimed(options, file, stored, &mut known);
    known.sort_by_key(|known| (known.date.day, known.now.is_none(), !known.is_imported));
    known
}

/// Returns the first leg of the flight of each stored leg. A leg that has lost its first leg does not join another filed
/// flight: the earliest remaining leg of its own flight starts it.
fn current_first_legs<'a>(stored: &'a StoredFlight, filed_firsts: &[&Leg]) -> Vec<&'a Leg> {
    let legs = || stored.legs.iter().map(|row| &row.leg);
    let mut firsts = first_legs(legs());
    if legs().all(|leg| leg.leg_sequence == 1) {
        return firsts;
    }

    let flights: FxHashMap<LegId, LegId> = (stored.filed.iter().zip(filed_firsts))
        .map(|(filed, first)| (filed.leg.id, first.id))
        .filter(|(id, _)| !stored.moved.contains_key(id))
        .collect();
    let mut earliest: FxHashMap<LegId, &Leg> = FxHashMap::default();
    for leg in legs() {
        let Some(flight) = flights.get(&leg.id) else { continue };
        let first = earliest.entry(*flight).or_insert(leg);
        *first = std::cmp::min_by_key(*first, leg, |it| it.block.departure());
    }

    for (leg, first) in legs().zip(&mut firsts) {
        if let Some((own, joined)) = flights.get(&leg.id).zip(flights.get(&first.id))
            && own != joined
        {
            *first = earliest[own];
        }
    }
    firsts
}

/// Returns the reach of a flight that is known on `date`, and that a planner may have given another `current` date.
fn reach_of(
    coverage: &Coverage,
    scope: Scope<'_>,
    file: &[FileLeg],
    date: FlightDate,
    current: Option<FlightDate>,
) -> Reach {
    // An export by number has whole days of origin, but its period lacks the UTC dates that flights have left.
    let is_selected =
        || coverage.periods.iter().any(|it| it.whole_flights) && !on_day(file, date.day).is_empty();
    if scope.includes(date) || is_selected() {
        Reach::Inside
    } else if coverage.is_export || current.is_some_and(|it| scope.includes(it)) {
        // An export can write a later leg as a flight of its own, with its own date.
        Reach::IfAgreed
    } else {
        Reach::Outside
    }
}

/// Returns whether a file continues a flight with a `leg` that is filed without its first leg, and so without a UTC date.
fn regains_first_leg(leg: &FileLeg, filed: &[FileLeg], file: &[FileLeg]) -> bool {
    let is_later = |it: &FileLeg| it.leg.leg_sequence > 1;
    is_later(leg)
        && on_day(filed, leg.day()).iter().all(is_later)
        && on_day(file, leg.day())
            .iter()
            .any(|it| is_later(it) && it.leg.designator == leg.leg.designator)
}

/// Maps the day of origin and itinerary variation of legacy flights to their local date. Earlier releases imported UTC
/// files with the UTC date of the first departure as the day of origin.
fn local_days(stored: &StoredFlight) -> FxHashMap<(i32, i32), i32> {
    let mut days = FxHashMap::default();
    for LegRow { leg, .. } in stored.legs.iter().filter(|row| stored.legacy.contains(&row.leg.id)) {
        let day = leg.designator.day_of_origin.0;
        let local = date(leg.block.departure(), leg.departure_utc_offset_minutes);
        if leg.leg_sequence == 1 && date(leg.block.departure(), 0) == day && local != day {
            days.insert((day, leg.itinerary_variation), local);
        }
    }
    days
}

/// Gives a stored leg the day of origin under which the file has its movement, as after a delay past midnight.
fn follow_redated(
    options: &MergeOptions,
    file: &[FileLeg],
    flight: &StoredFlight,
    known: &mut [KnownLeg<'_>],
) {
    if known.is_empty() {
        return;
    }
    let dated = |it: &FileLeg| (it.day(), movement(&it.leg));
    let current = |it: &KnownLeg<'_>| it.now.map(|row| (it.date.day, movement(&row.leg)));
    let stored: FxHashSet<_> = known.iter().filter_map(current).collect();
    let mut unmatched: FxHashSet<_> =
        file.iter().map(dated).filter(|it| !stored.contains(it)).collect();
    if unmatched.is_empty() {
        return;
    }

    let filed = flight.filed.as_slice();
    let [stated, repeated] =
        [file, filed].map(|legs| legs.iter().map(dated).collect::<FxHashSet<_>>());
    let is_dropped = |it: &KnownLeg<'_>| {
        it.reach == Reach::Inside && it.filed.is_some_and(|filed| !stated.contains(&dated(filed)))
    };
    let changes_flight =
        !stated.is_subset(&repeated) || (options.replace && known.iter().any(is_dropped));
    if !changes_flight {
        return;
    }

    let mut days: FxHashMap<Movement, i32> =
        unmatched.iter().map(|(day, it)| (*it, *day)).collect();
    let mut moves = BTreeMap::new();
    for (index, leg) in known.iter().enumerate() {
        let Some((_, now)) = current(leg).filter(|it| !stated.contains(it)) else { continue };
        let Some(&day) = days.get(&now) else { continue };
        let is_new = !repeated.contains(&(day, now));
        let follows = match leg.filed {
            Some(filed) => {
                leg.reach != Reach::Outside
                    || leg.crossing.is_some()
                    || (is_new && movement(&filed.leg) != now)
            }
            // A planner has chosen this leg's day, so it does not return to its filed one.
            None => is_new && on_day(filed, day).iter().all(|it| it.leg.id != leg.leg().id),
        };
        if follows {
            days.remove(&now);
            unmatched.remove(&(day, now));
            moves.insert(((leg.date.day, movement(leg.leg())), index), (day, now));
        }
    }

    if !flight.is_mirrored {
        unmatched.extend(drop_displacing_moves(known, &mut moves));
    }

    // A leg stays if the file repeats its filed values and no other leg arrives for them. In a daily series that a planner
    // has delayed by a day, that holds back one leg after the other.
    let mut waiting: Vec<_> = unmatched.into_iter().collect();
    while let Some(needed) = waiting.pop() {
        waiting.extend(
            moves
                .extract_if((needed, 0)..=(needed, usize::MAX), |_, _| true)
                .map(|(_, target)| target),
        );
    }

    for ((_, index), (day, _)) in moves {
        known[index].date.day = day;
        known[index].reach = Reach::Inside;
    }
}

/// A day of origin and a movement.
type DatedMovement = (i32, Movement);

/// Drops the first move of each series that would displace a filed leg at its end, and returns their targets. A file
/// repeats most legs of a series that is delayed by a day, without agreeing. The series remains if it starts within the
/// file's dates and the displaced leg departs beyond them.
fn drop_displacing_moves(
    known: &[KnownLeg<'_>],
    moves: &mut BTreeMap<(DatedMovement, usize), DatedMovement>,
) -> Vec<DatedMovement> {
    let targets: FxHashMap<_, _> = moves.iter().map(|((from, _), to)| (*from, *to)).collect();
    let arrivals: FxHashSet<_> = moves.values().copied().collect();
    let filed = known.iter().filter(|it| it.now.is_some() && it.filed.is_some());
    let occupants: FxHashMap<_, _> =
        filed.map(|it| ((it.date.day, movement(it.leg())), it)).collect();
    let displaces = |first: &KnownLeg<'_>, target: DatedMovement| {
        let series = std::iter::successors(Some(target), |it| targets.get(it).copied());
        let last = series.take(targets.len()).last().and_then(|end| occupants.get(&end));
        last.is_some_and(|it| first.reach != Reach::Inside || it.crossing.is_none())
    };

    moves
        .extract_if(.., |(from, index), to| {
            !arrivals.contains(from) && displaces(&known[*index], *to)
        })
        .map(|(_, target)| target)
        .collect()
}

/// Gives a filed flight its new day of origin if a file retimes it across local midnight.
fn follow_retimed(
    options: &MergeOptions,
    file: &[FileLeg],
    stored: &StoredFlight,
    known: &mut [KnownLeg<'_>],
) {
    if stored.filed.is_empty() || dates_of(&stored.filed) == dates_of(file) {
        return;
    }
    let coverage = &options.coverage;
    let retimed = retimings(options, &departures(&stored.filed), &departures(file), stored);

    for leg in known.iter_mut().filter(|it| it.filed.is_some() && it.reach == Reach::Inside) {
        let Some(&date) = retimed.get(&leg.date).filter(|_| !coverage.may_omit(leg.date)) else {
            continue;
        };
        let current = leg.now.map(|row| movement(&row.leg));
        if on_day(file, leg.date.day).iter().all(|it| Some(movement(&it.leg)) != current) {
            leg.date = date;
            leg.is_retimed = true;
        }
    }
}
