//! Undoes an SSIM import's change to a flight's filing, leg by leg. Values that later imports filed for other legs are
//! kept.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_engine::schedule::{Filing, FilingLayer, Leg, LegId};

use super::fields::Conflict;

/// One leg of a filing, with its encoded SSIM attributes.
type FiledLeg = (Leg, Arc<[u8]>);

/// Indexes the legs of a filing. On an ad hoc day, a leg can appear in several layers.
fn by_leg(filing: &Filing) -> BTreeMap<(LegId, FilingLayer), FiledLeg> {
    let runs = filing.legs().expect("validated during decoding");
    let dated =
        runs.iter().flat_map(|run| run.dated().map(|leg| (leg, Arc::clone(&run.attributes))));
    dated.map(|filed| ((filed.0.id, FilingLayer::split(&filed.1).0), filed)).collect()
}

/// Undoes the change from `found` to `left` on the current filing `now`.
pub(super) fn revert(found: &Filing, left: &Filing, now: &Filing) -> Result<Filing, Conflict> {
    if left == now {
        return Ok(found.clone());
    }
    let (mut found, mut left, mut back) = (by_leg(found), by_leg(left), by_leg(now));
    found.retain(|leg, filed_value| match left.get(leg) {
        Some(same) if same == filed_value => {
            left.remove(leg);
            false
        }
        _ => true,
    });
    if left.iter().any(|(leg, filed_value)| back.get(leg) != Some(filed_value))
        || found.keys().any(|leg| !left.contains_key(leg) && back.contains_key(leg))
    {
        return Err(Conflict::Field("filing"));
    }
    back.retain(|leg, _| !left.contains_key(leg));
    back.append(&mut found);
    let mut legs: Vec<FiledLeg> = back.into_values().collect();
    legs.sort_by_key(|(leg, _)| (leg.designator.day_of_origin, leg.leg_sequence, leg.id));
    Ok(Filing::of_dated(legs.iter().map(|(leg, attributes)| (leg, attributes))))
}
