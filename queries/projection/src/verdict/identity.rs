//! The identity of a violation across changes.

use rotabase_engine::schedule::{FlightDesignator, LegId};

use super::super::finding::Finding;

/// Identifies a violation by its kind and legs. A change of ground time, rotation or airplane does not make it a
/// different violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity {
    Continuity(LegId, LegId),
    GroundTime(LegId, LegId),
    Designator(FlightDesignator, LegId),
    Airplane(LegId, Option<LegId>),
}

impl Identity {
    pub(super) fn of(finding: &Finding) -> Self {
        match finding {
            Finding::Continuity(it) => Self::Continuity(it.leg, it.next_leg),
            Finding::GroundTime(it) => Self::GroundTime(it.leg, it.next_leg),
            Finding::Designator(it) => Self::Designator(it.designator, it.leg),
            Finding::Airplane(it) => Self::Airplane(it.leg, it.other_leg),
        }
    }

    /// The one or two legs of the violation.
    pub(super) fn legs(self) -> impl Iterator<Item = LegId> {
        let (leg, other) = match self {
            Self::Continuity(leg, next) | Self::GroundTime(leg, next) => (leg, Some(next)),
            Self::Designator(_, leg) => (leg, None),
            Self::Airplane(leg, other) => (leg, other),
        };
        std::iter::once(leg).chain(other)
    }
}
