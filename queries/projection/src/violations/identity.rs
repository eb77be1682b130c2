//! The identity of a violation across changes.

use rotabase_engine::schedule::{FlightDesignator, LegId, PeriodId, Registration};

use super::violation::Violation;
use crate::rules::turn_rules::TurnRule;
use crate::rules::turn_violation::TurnViolation;

/// Identifies a violation by its kind, legs and maintenance period. A change of ground time, rotation or airplane does
/// not make it a different violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Identity {
    Turn(&'static TurnRule, LegId, LegId),
    Designator(FlightDesignator, LegId),
    Airplane(LegId, Option<LegId>),
    Maintenance(LegId, Registration, PeriodId),
}

impl Identity {
    pub fn of(violation: &Violation) -> Self {
        match violation {
            Violation::Turn(it) => Self::from(*it),
            Violation::Designator(it) => Self::Designator(it.designator, it.leg),
            Violation::Airplane(it) => Self::Airplane(it.leg, it.other_leg),
            Violation::Maintenance(it) => {
                Self::Maintenance(it.leg, it.period.registration, it.period.id)
            }
        }
    }

    /// The one or two legs of the violation.
    pub(crate) fn legs(self) -> impl Iterator<Item = LegId> {
        let (leg, other) = match self {
            Self::Turn(_, leg, next) => (leg, Some(next)),
            Self::Designator(_, leg) | Self::Maintenance(leg, ..) => (leg, None),
            Self::Airplane(leg, other) => (leg, other),
        };
        std::iter::once(leg).chain(other)
    }
}

impl From<TurnViolation> for Identity {
    fn from(violation: TurnViolation) -> Self {
        Self::Turn(violation.rule, violation.leg, violation.next_leg)
    }
}
