//! The rotations assigned to an airplane: their stored rows, the current rotation at a point in time, and the
//! violations between rotations.
//!
//! An airplane's rotations are ordered by first departure. A *step* is the connection between two consecutive rotations
//! that do not overlap. It is checked like two consecutive legs of one rotation.

use rotabase_engine::schedule::{LegId, MinimumGroundTime, Registration, RotationId, UtcTime};
use rotabase_engine::threshold::Threshold;

use super::conflicts::AirplaneViolation;
use super::short_turn::AirportMinimum;
use super::turn_violation::{TurnViolation, check_turn};
use crate::layout::days::Days;
use crate::layout::key::{Key, REGISTRATION_BYTES};
use crate::layout::row::{Fields, RotationLeg};
use crate::layout::rows::{Range, ReadRows, Result};

/// The maximum number of rotation overlaps reported per airplane. An airplane assigned to a whole schedule by mistake
/// would otherwise have millions.
pub(crate) const OVERLAPS_REPORTED_MAX: Threshold = Threshold::new(10_000, 1);

/// The first and the last leg of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ends {
    /// The leg that departs first.
    pub first: RotationLeg,
    /// The leg that departs last.
    pub last: RotationLeg,
}

impl Ends {
    /// Combines the first and the last leg, which a rotation without legs lacks.
    pub(crate) fn of(first: Option<RotationLeg>, last: Option<RotationLeg>) -> Option<Self> {
        Some(Self { first: first?, last: last? })
    }

    /// Returns the days from the first departure to the last arrival.
    pub(crate) fn days(&self) -> Days {
        Days::between(self.first.departure, self.last.arrival)
    }
}

/// The assignment of a rotation to an airplane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AssignedRotation {
    /// The airplane.
    pub registration: Registration,
    /// The rotation.
    pub rotation: RotationId,
    /// The rotation's first and last leg, or `None` if it has no legs.
    pub ends: Option<Ends>,
    /// Whether the rotation is also assigned to an airplane with a lower registration.
    pub is_taken: bool,
}

/// The encoded size of the first or last leg, in bytes.
const END_BYTES: usize = 42;

/// Appends a leg to `key`. The rotation id is omitted because the row's key contains it.
fn end(key: Key, leg: &RotationLeg) -> Key {
    key.int8(leg.departure.0).uuid(leg.id.0).bytes(&leg.encode())
}

fn read_end(rotation: RotationId, bytes: &[u8]) -> Result<RotationLeg> {
    let key = Key::legs_of(rotation).bytes(&bytes[..24]);
    RotationLeg::decode(&key, &bytes[24..])
}

impl AssignedRotation {
    pub(crate) fn key(&self) -> Key {
        Key::assignment(self.registration, self.rotation)
    }

    pub(crate) fn encode(&self) -> Key {
        let key = Key::default().bytes(&[u8::from(self.is_taken), u8::from(self.ends.is_some())]);
        match &self.ends {
            Some(ends) => end(end(key, &ends.first), &ends.last),
            None => key,
        }
    }

    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        let registration = key.code(REGISTRATION_BYTES)?;
        let rotation = RotationId(key.uuid()?);
        let mut fields = Fields(value);
        let is_taken = fields.byte()? != 0;
        let ends = match fields.byte()? {
            0 => None,
            _ => Some(Ends {
                first: read_end(rotation, fields.bytes(END_BYTES)?)?,
                last: read_end(rotation, fields.bytes(END_BYTES)?)?,
            }),
        };
        Ok(Self { registration, rotation, ends, is_taken })
    }

    /// Returns the sort key: first departure, then id. Rotations without legs sort last.
    pub(crate) fn order(&self) -> (bool, Option<UtcTime>, RotationId) {
        (self.ends.is_none(), self.ends.map(|ends| ends.first.departure), self.rotation)
    }
}

/// Returns the rotations assigned to an airplane, ordered by id.
pub fn assignments_of(
    rows: &impl ReadRows,
    registration: Registration,
) -> Result<Vec<AssignedRotation>> {
    rows.decode_all(Range::prefix(Key::assignments_of(registration)), AssignedRotation::decode)
}

/// Returns an airplane's current rotation at a point in time. In order of preference, that is the one in progress, the
/// next one, the last finished one, or one without legs.
pub fn at_instant(assigned: &[AssignedRotation], instant: UtcTime) -> Option<RotationId> {
    if let [only] = assigned {
        return Some(only.rotation);
    }
    let is_over = |it: &&AssignedRotation| it.ends.is_some_and(|ends| ends.last.arrival < instant);
    let current = assigned.iter().filter(|it| it.ends.is_some() && !is_over(it));
    let current = current.min_by_key(|it| it.order());
    let last = || assigned.iter().filter(is_over).max_by_key(|it| it.order());
    let empty = || assigned.iter().min_by_key(|it| it.order());
    current.or_else(last).or_else(empty).map(|it| it.rotation)
}

/// Encoded violation rows, as pairs of key and value.
pub(crate) type ViolationRows = Vec<(Key, Key)>;

/// Returns the violations between an airplane's rotations as encoded rows, sorted by key.
pub(crate) fn check_rotations(
    registration: Registration,
    minimum: MinimumGroundTime,
    mut assigned: Vec<AssignedRotation>,
    airport: &mut dyn FnMut(&RotationLeg) -> Result<AirportMinimum>,
) -> Result<ViolationRows> {
    let mut rows = ViolationRows::new();
    let mut overlaps_max = OVERLAPS_REPORTED_MAX.get();
    assigned.sort_by_key(AssignedRotation::order);
    let mut check = StepCheck { registration, minimum, airport };
    for (at, rotation) in assigned.iter().enumerate() {
        check.rotation(rotation, assigned[at + 1..].iter(), &mut overlaps_max, &mut rows)?;
    }
    rows.sort_unstable();
    Ok(rows)
}

/// The airplane and the minimum ground times against which consecutive rotations are checked.
pub(crate) struct StepCheck<'a> {
    pub(crate) registration: Registration,
    pub(crate) minimum: MinimumGroundTime,
    /// Returns the minimum of the arrival airport after a leg.
    pub(crate) airport: &'a mut dyn FnMut(&RotationLeg) -> Result<AirportMinimum>,
}

impl StepCheck<'_> {
    /// Appends the violations between a rotation and the airplane's `later` ones, which must be in order. Reports at
    /// most `overlaps_max` overlaps, and subtracts their number from it.
    pub(crate) fn rotation<'r>(
        &mut self,
        assigned: &AssignedRotation,
        later: impl Iterator<Item = &'r AssignedRotation>,
        overlaps_max: &mut usize,
        rows: &mut ViolationRows,
    ) -> Result<()> {
        let Some(Ends { first, last }) = &assigned.ends else { return Ok(()) };
        let registration = self.registration;
        let rotation = assigned.rotation;
        let mut conflict = |other_leg: Option<LegId>| {
            let violation = AirplaneViolation { rotation, registration, leg: first.id, other_leg };
            rows.push((violation.key(), violation.encode()));
        };
        if assigned.is_taken {
            conflict(None);
        }

        // A rotation that overlaps the next one has no turn to it, so only its overlaps are reported.
        let mut later = later.map_while(|it| Some(it.ends?.first)).peekable();
        let Some(next) = later.next_if(|next| next.departure >= last.arrival) else {
            for next in later.take_while(|next| next.departure < last.arrival).take(*overlaps_max) {
                conflict(Some(next.id));
                *overlaps_max -= 1;
            }
            return Ok(());
        };

        let airport = (self.airport)(last)?;
        for violation in check_turn(last, &next, || airport, Some((registration, self.minimum))) {
            let violation = TurnViolation { is_step: true, ..violation };
            rows.push((violation.key(), violation.encode()));
        }
        Ok(())
    }
}

/// Encodes the keys of the violations between an airplane's rotations as one value, each prefixed by its length.
pub(crate) fn encode_keys<'k>(keys: impl Iterator<Item = &'k Key>) -> Vec<u8> {
    let mut value = Vec::new();
    for key in keys {
        value.push(u8::try_from(key.len()).expect("keys of violations are short"));
        value.extend_from_slice(key);
    }
    value
}

/// Decodes a value written by [`encode_keys`].
pub(crate) fn decode_keys(value: &[u8]) -> Result<Vec<Key>> {
    let mut keys = Vec::new();
    let mut fields = Fields(value);
    while !fields.0.is_empty() {
        let length = usize::from(fields.byte()?);
        keys.push(Key::from(fields.bytes(length)?));
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use rotabase_model::{leg_of, registration, rotation};

    use super::*;
    use crate::layout::row::RotationLeg;

    /// Returns an assigned rotation with one leg, or with none if `span` is `None`.
    fn assigned(number: u8, span: Option<(u8, u8)>) -> AssignedRotation {
        let leg = |(departure, minutes)| {
            RotationLeg::of(rotation(number), &leg_of(number, 0, 0, 0, 1, departure, minutes))
        };
        let ends = span.map(leg).map(|leg| Ends { first: leg, last: leg });
        let registration = registration(0);
        AssignedRotation { registration, rotation: rotation(number), ends, is_taken: number == 2 }
    }

    #[test]
    fn assigned_rotation_encoding_round_trips() {
        for it in [assigned(1, Some((3, 20))), assigned(2, None)] {
            assert_eq!(AssignedRotation::decode(&it.key(), &it.encode()).unwrap(), it);
        }
    }

    #[test]
    fn current_rotation_is_the_active_then_the_next_then_the_last() {
        // One rotation without legs, one from minute 100 to 120, and one from minute 10 to 30.
        let all = [assigned(0, None), assigned(1, Some((20, 20))), assigned(2, Some((2, 20)))];
        let at =
            |minutes: i64| at_instant(&all, UtcTime(minutes * rotabase_model::MINUTE)).unwrap();
        assert_eq!(at(0), rotation(2));
        assert_eq!(at(30), rotation(2));
        assert_eq!(at(31), rotation(1));
        assert_eq!(at(1000), rotation(1));
        assert_eq!(at_instant(&all[..1], UtcTime(0)), Some(rotation(0)));
        assert_eq!(at_instant(&[], UtcTime(0)), None);
    }
}
