//! The rules about *turns*. A turn is two consecutive legs of a rotation, or a *step*: the last leg of an airplane's
//! rotation and the first leg of its next one.
//!
//! The fold, verdicts, `verify`, `schedule_violations`, the planners and the console all loop over [`TURN_RULES`].

use std::cmp::Ordering;
use std::fmt;

use crate::layout::count::Count;
use crate::layout::key::table;
use crate::layout::row::{LegState, RotationLeg};

/// All rules about turns, in the order of their tables.
pub const TURN_RULES: &[TurnRule] = &[TurnRule::CONTINUITY, TurnRule::GROUND_TIME];

impl TurnRule {
    /// The next leg departs from the airport where a leg arrives.
    pub const CONTINUITY: Self = Self {
        kind: "continuity",
        label: "Station mismatch",
        table: table::CONTINUITY,
        count: Count::ContinuityViolations,
        check: Check::Legs {
            is_broken: |leg, next| leg.arrival_airport != next.departure_airport,
            describe: |leg, next| {
                let arrival = leg.state.arrival_airport;
                let departure = next.state.designator.departure_airport;
                format!(
                    "leg {leg} arrives at {arrival}, but the next leg, {next}, departs from {departure}"
                )
            },
        },
    };

    /// The time between two legs reaches the minimum of the airport and of the airplane.
    pub const GROUND_TIME: Self = Self {
        kind: "ground_time",
        label: "Ground time",
        table: table::GROUND_TIME,
        count: Count::GroundTimeViolations,
        check: Check::GroundTime,
    };

    /// Returns whether the rule may depend on a leg's aircraft type other than through the airport's minimum. Every
    /// rule may unless it is listed here, so that a new one misses no recheck.
    pub(crate) fn may_read_aircraft_type(&self) -> bool {
        ![Self::CONTINUITY, Self::GROUND_TIME].contains(self)
    }
}

/// A rule about two consecutive legs. Rules are compared by their tables.
#[derive(Debug)]
pub struct TurnRule {
    /// The value of the column `kind` in `schedule_violations`.
    pub kind: &'static str,
    /// The name of a violation for planners.
    pub label: &'static str,
    /// The table that stores the violations.
    pub table: u8,
    /// The counter of that table's rows.
    pub(crate) count: Count,
    pub(crate) check: Check,
}

/// The inputs of a rule, which decide when it is rechecked and how many rows a violation has.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Check {
    /// The rule reads only the two legs.
    Legs {
        is_broken: fn(leg: &RotationLeg, next: &RotationLeg) -> bool,
        /// Returns the description of a violation. It should contain no date, because `rotabase check` joins equal
        /// descriptions into a series.
        describe: fn(leg: &NamedLeg<'_>, next: &NamedLeg<'_>) -> String,
    },
    /// The rule also reads the minimum ground times. A violation has a row for each airplane of the rotation, and is
    /// rechecked when a minimum or an assignment changes.
    GroundTime,
}

/// A leg in the description of a violation, which displays as its name.
pub struct NamedLeg<'a> {
    /// The name, with or without the leg's date.
    pub name: &'a dyn fmt::Display,
    /// The leg's times, airports and aircraft type.
    pub state: LegState,
}

impl fmt::Display for NamedLeg<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl PartialEq for TurnRule {
    fn eq(&self, other: &Self) -> bool {
        self.table == other.table
    }
}

impl Eq for TurnRule {}

impl PartialOrd for TurnRule {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for TurnRule {
    fn cmp(&self, other: &Self) -> Ordering {
        self.table.cmp(&other.table)
    }
}
