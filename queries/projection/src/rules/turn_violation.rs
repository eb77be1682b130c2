//! Checks a turn against the [rules](super::turn_rules), and encodes its violations.

use rotabase_engine::schedule::{
    AirportCode, LegId, MinimumGroundTime, Registration, RotationId, UtcTime,
};

use super::short_turn::{AirportMinimum, ShortTurn};
use super::turn_rules::{Check, NamedLeg, TURN_RULES, TurnRule};
use crate::layout::encoded::TurnValue;
use crate::layout::key::{Key, REGISTRATION_BYTES};
use crate::layout::row::{Fields, RotationLeg, corrupted};
use crate::layout::rows::Result;

/// Two consecutive legs that break a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TurnViolation {
    /// The broken rule.
    pub rule: &'static TurnRule,
    /// The rotation that holds `leg`.
    pub rotation: RotationId,
    /// The departure of `leg`.
    pub departure: UtcTime,
    /// The earlier leg.
    pub leg: LegId,
    /// The leg that follows `leg`.
    pub next_leg: LegId,
    /// The airplane of a step or of a short turn. Other violations concern all airplanes of the rotation.
    pub registration: Option<Registration>,
    /// Whether `next_leg` is the first leg of the airplane's next rotation.
    pub(crate) is_step: bool,
    /// The arrival airport of `leg`.
    pub airport: AirportCode,
    pub(crate) values: TurnValues,
}

/// The stored values that differ by the rule's [`Check`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TurnValues {
    NextAirport(AirportCode),
    Short(ShortTurn),
}

/// The airplane that flies a turn, with its minimum ground time. It is `None` for an unassigned rotation.
pub type TurnAirplane = Option<(Registration, MinimumGroundTime)>;

/// Returns the violations of all rules if `airplane` flies `next` after `leg`.
pub fn check_turn(
    leg: &RotationLeg,
    next: &RotationLeg,
    airport: impl Fn() -> AirportMinimum,
    airplane: TurnAirplane,
) -> impl Iterator<Item = TurnViolation> {
    TURN_RULES.iter().filter_map(move |rule| rule.check(leg, next, &airport, airplane))
}

impl TurnRule {
    /// Returns the violation of this rule if `airplane` flies `next` after `leg`. Calls `airport` only if the rule reads
    /// the minimum of the arrival airport.
    #[inline]
    pub fn check(
        &'static self,
        leg: &RotationLeg,
        next: &RotationLeg,
        airport: impl FnOnce() -> AirportMinimum,
        airplane: TurnAirplane,
    ) -> Option<TurnViolation> {
        let values = match self.check {
            Check::Legs { is_broken, .. } => {
                is_broken(leg, next).then_some(TurnValues::NextAirport(next.departure_airport))?
            }
            Check::GroundTime => {
                let ground_time = next.departure.0.saturating_sub(leg.arrival.0);
                TurnValues::Short(ShortTurn::check(ground_time, airport(), airplane)?)
            }
        };
        Some(TurnViolation {
            rule: self,
            rotation: leg.rotation,
            departure: leg.departure,
            leg: leg.id,
            next_leg: next.id,
            registration: airplane.map(|(registration, _)| registration),
            is_step: false,
            airport: leg.arrival_airport,
            values,
        })
    }

    /// Returns the airplanes for which a violation within a rotation has a row, given those of the rotation.
    #[inline]
    pub(crate) fn airplanes<'a>(&self, of_rotation: &'a [TurnAirplane]) -> &'a [TurnAirplane] {
        match self.check {
            Check::Legs { .. } => &[None],
            Check::GroundTime => of_rotation,
        }
    }
}

impl TurnViolation {
    /// Returns the ground time and its minimum, if this violates the rule about them.
    pub fn short_turn(&self) -> Option<ShortTurn> {
        match self.values {
            TurnValues::NextAirport(_) => None,
            TurnValues::Short(short) => Some(short),
        }
    }

    /// Returns the airplane if the violation lies between two of its rotations.
    pub(crate) fn step_of(&self) -> Option<Registration> {
        self.registration.filter(|_| self.is_step)
    }

    /// Describes the violation, given its two legs.
    pub fn describe(&self, leg: &NamedLeg<'_>, next: &NamedLeg<'_>) -> String {
        if let Check::Legs { describe, .. } = self.rule.check {
            return describe(leg, next);
        }

        let short = self.short_turn().expect("the rule about ground times yields a short turn");
        let shortfall = short.describe(self.airport, self.registration);
        format!("ground time at {} between {leg} and {next} is {shortfall}", self.airport)
    }

    pub(crate) fn key(&self) -> Key {
        let registration = self.registration.as_ref().map_or("", Registration::as_str);
        let key = Key::turn(self.rule.table, self.rotation, self.departure, self.leg)
            .code(registration, REGISTRATION_BYTES);

        // When a leg is appended to a rotation, a short turn to it and the former step can briefly both have a row.
        if self.is_step && self.short_turn().is_some() { key.bytes(&[1]) } else { key }
    }

    pub(crate) fn encode(&self) -> Key {
        let value = Key::default().uuid(self.next_leg.0).code(self.airport.as_str(), 3);
        match self.values {
            TurnValues::NextAirport(airport) => value.code(airport.as_str(), 3),
            TurnValues::Short(short) => short.encode(value),
        }
    }

    pub(crate) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(key);
        let table = key.byte()?;
        let rule = TURN_RULES.iter().find(|rule| rule.table == table);
        let rule = rule.ok_or_else(|| corrupted("invalid violation key"))?;
        let rotation = RotationId(key.uuid()?);
        let departure = UtcTime(key.int8()?);
        let leg = LegId(key.uuid()?);
        let registration = key.optional_code(REGISTRATION_BYTES)?;

        let value = TurnValue(value);
        let next_leg = value.next_leg()?;
        let airport = value.airport()?;
        let (values, is_step) = match rule.check {
            Check::Legs { .. } => {
                (TurnValues::NextAirport(value.next_departure_airport()?), registration.is_some())
            }
            Check::GroundTime => (TurnValues::Short(value.short_turn()?), !key.0.is_empty()),
        };
        Ok(Self {
            rule,
            rotation,
            departure,
            leg,
            next_leg,
            registration,
            is_step,
            airport,
            values,
        })
    }
}
