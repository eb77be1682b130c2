//! Undoes an SSIM import's change to a flight's filing, leg by leg. Values that later imports filed for other legs are
//! kept.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rotabase_engine::schedule::{DayOfOrigin, Filing, FilingLayer, Leg, LegId};

use super::fields::{Conflict, Tolerance};

/// One leg of a filing, with its encoded SSIM attributes.
type FiledLeg = (Leg, Arc<[u8]>);

/// Indexes the legs of a filing. On an ad hoc day, a leg can appear in several layers.
fn by_leg(filing: &Filing) -> BTreeMap<(LegId, FilingLayer), FiledLeg> {
    let runs = filing.legs().expect("validated during decoding");
    let dated =
        runs.iter().flat_map(|run| run.dated().map(|leg| (leg, Arc::clone(&run.attributes))));
    dated.map(|filed| ((filed.0.id, FilingLayer::split(&filed.1).0), filed)).collect()
}

fn day((leg, _): &FiledLeg) -> DayOfOrigin {
    leg.designator.day_of_origin
}

/// Undoes the change from `found` to `left` on the current filing `now`.
pub(super) fn revert(
    found: &Filing,
    left: &Filing,
    now: &Filing,
    tolerance: Tolerance,
) -> Result<Filing, Conflict> {
    if left == now {
        return Ok(found.clone());
    }
    let (whole, mut left, mut back) = (by_leg(found), by_leg(left), by_leg(now));
    let mut found = whole.clone();
    found.retain(|leg, filed_value| match left.get(leg) {
        Some(same) if same == filed_value => {
            left.remove(leg);
            false
        }
        _ => true,
    });
    if tolerance == Tolerance::ExpectedOrTarget {
        left.retain(|leg, _| back.get(leg) != found.get(leg));
        found.retain(|leg, filed_value| back.get(leg) != Some(filed_value));
    }
    let is_changed = left.iter().any(|(leg, filed_value)| back.get(leg) != Some(filed_value))
        || found.keys().any(|leg| !left.contains_key(leg) && back.contains_key(leg));
    let days: BTreeSet<_> = left.values().chain(found.values()).map(day).collect();
    back.retain(|leg, _| !left.contains_key(leg));
    back.append(&mut found);
    let days_of = |is_basic: bool| -> BTreeSet<_> {
        let legs = back.iter().filter(|((_, layer), _)| (*layer == FilingLayer::Basic) == is_basic);
        legs.map(|(_, filed)| day(filed)).filter(|day| days.contains(day)).collect()
    };
    // An ad hoc day has no leg in the basic layer.
    if is_changed || !days_of(true).is_disjoint(&days_of(false)) {
        if tolerance != Tolerance::Any {
            return Err(Conflict::Field("filing"));
        }
        // The layers of a day belong together, so the whole day is replaced.
        let whole: BTreeMap<_, _> =
            whole.into_iter().filter(|(_, filed)| days.contains(&day(filed))).collect();
        let ids: BTreeSet<LegId> = whole.keys().map(|(id, _)| *id).collect();
        back.retain(|(id, _), filed| !days.contains(&day(filed)) && !ids.contains(id));
        back.extend(whole);
    }
    let mut legs: Vec<FiledLeg> = back.into_values().collect();
    legs.sort_by_key(|(leg, _)| (leg.designator.day_of_origin, leg.leg_sequence, leg.id));
    Ok(Filing::of_dated(legs.iter().map(|(leg, attributes)| (leg, attributes))))
}
