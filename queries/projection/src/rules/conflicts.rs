//! The violations of designators and of assignments, and their encodings.

use rotabase_engine::schedule::{FlightDesignator, LegId, Registration, RotationId};

use crate::layout::key::{Key, REGISTRATION_BYTES};
use crate::layout::row::Fields;
use crate::layout::rows::Result;

/// A leg that shares its designator with another leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DesignatorViolation {
    /// The shared designator.
    pub designator: FlightDesignator,
    /// One of the legs with that designator.
    pub leg: LegId,
}

/// An assignment conflict: a rotation overlaps another rotation of the same airplane, or is assigned to several
/// airplanes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AirplaneViolation {
    /// The rotation. For an overlap, this is the one that starts first.
    pub rotation: RotationId,
    /// The airplane.
    pub registration: Registration,
    /// The first leg of the rotation.
    pub leg: LegId,
    /// The first leg of the overlapping rotation. `None` means that the rotation is also assigned to an airplane with a
    /// lower registration.
    pub other_leg: Option<LegId>,
}

impl AirplaneViolation {
    pub(crate) fn key(&self) -> Key {
        Key::airplane_violation(self.rotation, self.registration, self.other_leg)
    }

    pub(crate) fn encode(&self) -> Key {
        Key::default().uuid(self.leg.0)
    }

    pub(crate) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        Ok(Self {
            rotation: RotationId(key.uuid()?),
            registration: key.code(REGISTRATION_BYTES)?,
            other_leg: if key.0.is_empty() { None } else { Some(LegId(key.uuid()?)) },
            leg: LegId(Fields(value).uuid()?),
        })
    }
}

impl DesignatorViolation {
    pub(crate) fn decode(key: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        Ok(Self { designator: key.designator()?, leg: LegId(key.uuid()?) })
    }
}
