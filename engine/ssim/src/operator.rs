//! Who operates a leg, where its carrier only sells it: the leg record says that somebody else does (byte 149), and names
//! them itself (129 to 131) or in its segment data (050, 127).

use rotabase_engine::schedule::Carrier;

use super::leg_fields;
use super::record::Line;

/// The data elements of segment data that name the operating carrier: by the flight that it operates, and with its name.
const OPERATED_FLIGHT: &str = "050";
const DISCLOSURE: &str = "127";

/// The carrier that a leg record names, by its bytes 149 and 129 to 131.
pub(super) fn of_leg(disclosure: u8, owner: [u8; 3]) -> Option<Carrier> {
    // An X stands for a name in the segment data.
    let is_named = matches!(disclosure, b'L' | b'S') && !matches!(&owner, b"X  " | b"XX ");
    leg_fields::carrier(owner).filter(|_| is_named)
}

/// The carrier that is named by a leg record and segment data behind it, once `before` was.
pub(super) fn of_segment(before: Option<Carrier>, element: &str, data: &str) -> Option<Carrier> {
    match element {
        OPERATED_FLIGHT => data.get(..3).and_then(designator).or(before),
        // Such as `CPB/CORPORATE EXPRESS`.
        DISCLOSURE => before.or_else(|| data.split('/').next().and_then(designator)),
        _ => before,
    }
}

/// Whether segment data may name the operating carrier.
pub(super) fn is_named_by(element: &str) -> bool {
    matches!(element, OPERATED_FLIGHT | DISCLOSURE)
}

/// Has a leg record name the operating carrier, or none.
pub(super) fn put(line: &mut Line, operator: Option<Carrier>) {
    line.put(129, b"   ");
    line.put(149, if operator.is_some() { b"L" } else { b" " });
    if let Some(operator) = operator {
        line.put(129, operator.as_str().as_bytes());
    }
}

fn designator(text: &str) -> Option<Carrier> {
    let text = text.trim_matches(' ').as_bytes();
    let mut bytes = [b' '; 3];
    bytes.get_mut(..text.len())?.copy_from_slice(text);
    leg_fields::carrier(bytes)
}
