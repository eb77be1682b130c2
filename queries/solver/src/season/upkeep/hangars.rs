//! Lets the flow plan around the checks at a *hangar*, which is an airport without scheduled departures.
//!
//! In the flow, any airplane can serve any check, so one would wait at the hangar for all of them. A check at the busiest
//! airport that includes the time of both ferry flights takes an airplane away only for as long as it must.

use std::cmp::Reverse;

use crate::problem::{Airport, Period};
use crate::season::FerryRules;
use crate::season::ferries::last_leg;
use crate::season::slot::Slot;

/// Returns the slots with their checks moved from the hangars to the busiest airport, or `None` if no check can move.
pub(super) fn move_checks(slots: &[Slot], rules: &FerryRules) -> Option<Vec<Slot>> {
    let (_, base) = rules.departures.iter().zip(0..).min_by_key(|(it, _)| Reverse(**it))?;

    let (mut moved, mut has_moved) = (Vec::new(), false);
    for slot in slots {
        let mut periods = slot.airplane.periods.clone();
        for period in &mut periods {
            if let Some(absence) = absence(slot, period, base, rules) {
                (*period, has_moved) = (absence, true);
            }
        }
        moved.push(slot.with_periods(periods));
    }
    has_moved.then_some(moved)
}

/// Returns the time for which a check at a hangar takes the airplane from the `base`, if the slot has that time.
fn absence(slot: &Slot, check: &Period, base: Airport, rules: &FerryRules) -> Option<Period> {
    let hangar = check.airport.filter(|it| rules.is_hangar(*it))?;

    let in_time =
        |time| rules.free_leg(slot, base, hangar, time).filter(|it| it.arrival <= check.starts);
    let out = last_leg(rules.window.start..check.starts, in_time)?;
    let turn_time = slot.airplane.minimum.max(rules.minimums[usize::from(base)]);
    let starts = out.departure.saturating_sub(turn_time);

    let back = rules.free_leg(slot, hangar, base, slot.airplane.ready(&out).max(check.ends));
    let ends = back.map_or(check.ends, |leg| slot.airplane.ready(&leg));
    let fits = slot.bounds().starts() <= starts && ends <= slot.bounds().ends();
    fits.then_some(Period { starts, ends, airport: Some(base) })
}
