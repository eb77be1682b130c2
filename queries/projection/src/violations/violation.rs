//! A common type for all kinds of violations, and its rendering as a row of `schedule_violations`.

use std::fmt::Write as _;

use rotabase_engine::schedule::{FlightDesignator, LegId, LegLabel, Registration, RotationId};
use rotabase_values::Datum;
use serde_json::Value;

use super::kind::Kind;
use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, LegState, Sharing, corrupted};
use crate::layout::rows::{self, Range, ReadRows};
use crate::lookup;
use crate::rules::conflicts::{AirplaneViolation, DesignatorViolation};
use crate::rules::maintenance::{MaintenanceProblem, MaintenanceViolation};
use crate::rules::turn_rules::NamedLeg;
use crate::rules::turn_violation::TurnViolation;

/// A violation of any kind.
#[derive(Clone, Copy, Debug)]
pub enum Violation {
    Turn(TurnViolation),
    Designator(DesignatorViolation),
    Airplane(AirplaneViolation),
    Maintenance(MaintenanceViolation),
}

/// The legs that share a designator.
#[derive(Clone, Copy, Debug)]
pub struct SharedDesignator {
    /// The number of legs, at least two.
    pub(crate) legs: u64,
    /// The two lowest leg ids.
    pub(crate) first_two: [LegId; 2],
}

/// The schedule lookups needed to render a violation as a row.
pub trait ViolationContext {
    /// Returns a leg that the violation refers to.
    fn leg_state(&self, leg: LegId) -> rows::Result<LegState>;

    /// Returns the lowest registration among the airplanes assigned to a rotation.
    fn first_airplane(&self, rotation: RotationId) -> rows::Result<Option<Registration>>;

    /// Returns the legs that share a designator, or `None` if fewer than two do.
    fn shared(&self, designator: &FlightDesignator) -> rows::Result<Option<SharedDesignator>>;
}

impl<R: ReadRows> ViolationContext for R {
    fn leg_state(&self, leg: LegId) -> rows::Result<LegState> {
        let row = lookup::leg(self, leg)?
            .ok_or_else(|| corrupted("a violation refers to a missing leg"))?;
        Ok(LegState::of(row.rotation(), &row.leg))
    }

    fn first_airplane(&self, rotation: RotationId) -> rows::Result<Option<Registration>> {
        lookup::first_airplane(self, rotation)
    }

    fn shared(&self, designator: &FlightDesignator) -> rows::Result<Option<SharedDesignator>> {
        let Some(Sharing::Many(legs)) = self.get(&Key::designator(designator), Sharing::decode)?
        else {
            return Ok(None);
        };
        let mut range = Range::prefix(Key::designator_violations(designator));
        let first = self.chunk(&mut range, 2, |key, _| Ok(LegId(Fields(&key[16..]).uuid()?)))?;
        Ok(first.try_into().ok().map(|first_two| SharedDesignator { legs, first_two }))
    }
}

impl Violation {
    /// The column names of `schedule_violations`.
    pub const COLUMNS: [&str; 6] =
        ["kind", "rotation_id", "leg_id", "other_leg_id", "detail", "registration"];

    /// Returns the value of the column `kind`.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Turn(violation) => violation.rule.kind,
            Self::Designator(_) => Kind::DESIGNATOR.name,
            Self::Airplane(_) => Kind::AIRPLANE.name,
            Self::Maintenance(_) => Kind::MAINTENANCE.name,
        }
    }

    /// Returns the violation's row as a JSON object keyed by column name.
    pub(crate) fn json(&self, context: &impl ViolationContext) -> rows::Result<String> {
        let mut json = String::from("{");
        for (at, column) in Self::COLUMNS.iter().enumerate() {
            let value = match self.value(at, context)? {
                Datum::Uuid(uuid) => Value::String(uuid.to_string()),
                Datum::Text(text) => Value::String(text.to_string()),
                _ => Value::Null,
            };
            let separator = if at == 0 { "" } else { ", " };
            write!(json, "{separator}\"{column}\": {value}")
                .expect("writing to a string cannot fail");
        }
        json.push('}');
        Ok(json)
    }

    /// Decodes a row of any kind except maintenance.
    pub fn decode(key: &[u8], value: &[u8]) -> rows::Result<Self> {
        match key.first() {
            Some(&table::DESIGNATOR) => DesignatorViolation::decode(key).map(Self::Designator),
            Some(&table::AIRPLANE) => AirplaneViolation::decode(key, value).map(Self::Airplane),
            _ => TurnViolation::decode(key, value).map(Self::Turn),
        }
    }

    /// Returns the value of the column with this index in [`Self::COLUMNS`].
    pub fn value(&self, column: usize, context: &impl ViolationContext) -> rows::Result<Datum> {
        Ok(match column {
            0 => Datum::text(self.kind()),
            1 => self.rotation(context)?.map_or(Datum::Null, |rotation| Datum::Uuid(rotation.0)),
            2 => Datum::Uuid(self.leg().0),
            3 => self.other_leg(context)?.map_or(Datum::Null, |leg| Datum::Uuid(leg.0)),
            4 => Datum::text(self.detail(context)?),
            5 => self.registration(context)?.map_or(Datum::Null, |it| Datum::text(it.as_str())),
            _ => return Err(corrupted("invalid column index for a violation")),
        })
    }

    pub fn rotation(&self, context: &impl ViolationContext) -> rows::Result<Option<RotationId>> {
        match self {
            Self::Turn(violation) => Ok(Some(violation.rotation)),
            Self::Designator(violation) => Ok(context.leg_state(violation.leg)?.rotation),
            Self::Airplane(violation) => Ok(Some(violation.rotation)),
            Self::Maintenance(violation) => Ok(Some(violation.rotation)),
        }
    }

    /// Returns the airplane that the violation concerns. If none is stored with the violation, returns the lowest
    /// registration assigned to its rotation. A ground time violation always returns the stored value.
    fn registration(&self, context: &impl ViolationContext) -> rows::Result<Option<Registration>> {
        let stored = match self {
            Self::Turn(it) if it.short_turn().is_some() => return Ok(it.registration),
            Self::Turn(violation) => violation.registration,
            Self::Designator(_) => None,
            Self::Airplane(violation) => Some(violation.registration),
            Self::Maintenance(violation) => Some(violation.period.registration),
        };
        match (stored, self.rotation(context)?) {
            (None, Some(rotation)) => context.first_airplane(rotation),
            _ => Ok(stored),
        }
    }

    /// Returns the value of the column `leg_id`.
    pub fn leg(&self) -> LegId {
        match self {
            Self::Turn(violation) => violation.leg,
            Self::Designator(violation) => violation.leg,
            Self::Airplane(violation) => violation.leg,
            Self::Maintenance(violation) => violation.leg,
        }
    }

    /// Returns `other_leg_id`: the next leg, another leg with the same designator, or the first leg of the overlapping
    /// rotation. It is `None` for a rotation that is assigned to several airplanes.
    pub fn other_leg(&self, context: &impl ViolationContext) -> rows::Result<Option<LegId>> {
        match self {
            Self::Turn(violation) => Ok(Some(violation.next_leg)),
            Self::Airplane(violation) => Ok(violation.other_leg),
            Self::Maintenance(_) => Ok(None),
            Self::Designator(violation) => {
                let first_two = shared(context, &violation.designator)?.first_two;
                Ok(first_two.into_iter().find(|leg| *leg != violation.leg))
            }
        }
    }

    /// Returns the value of the column `detail`.
    pub fn detail(&self, context: &impl ViolationContext) -> rows::Result<String> {
        Ok(match self {
            Self::Turn(violation) => {
                let leg = context.leg_state(violation.leg)?;
                let next = context.leg_state(violation.next_leg)?;
                violation.describe(
                    &NamedLeg { name: &leg.label(), state: leg },
                    &NamedLeg { name: &next.label(), state: next },
                )
            }

            Self::Maintenance(violation) => {
                maintenance_detail(violation, label(context, violation.leg)?)
            }

            Self::Designator(violation) => {
                let legs = shared(context, &violation.designator)?.legs;
                format!("{legs} legs share the flight designator {}", violation.designator.label())
            }

            Self::Airplane(violation) => {
                let AirplaneViolation { rotation, registration, leg, other_leg } = violation;
                let leg = label(context, *leg)?;
                match other_leg {
                    Some(other) => {
                        let other = label(context, *other)?;
                        format!(
                            "airplane {registration} has overlapping rotations, starting with {leg} and {other}"
                        )
                    }
                    None => {
                        let first = context.first_airplane(*rotation)?;
                        let first =
                            first.ok_or_else(|| corrupted("a shared rotation has no airplane"))?;
                        format!(
                            "the rotation starting with {leg} is assigned to both airplane {registration} and airplane {first}"
                        )
                    }
                }
            }
        })
    }
}

fn maintenance_detail(violation: &MaintenanceViolation, leg: LegLabel) -> String {
    let MaintenanceViolation { period, departure, problem, .. } = violation;
    let airplane = period.registration;
    let place = period.airport.map_or_default(|airport| format!(" at {airport}"));
    let maintenance = format!("maintenance{place} from {} to {}", period.starts(), period.ends());
    match problem {
        MaintenanceProblem::Overlap => {
            format!("leg {leg} overlaps airplane {airplane}'s {maintenance}")
        }
        MaintenanceProblem::Location(airport) if *departure < period.starts() => {
            format!("airplane {airplane} has {maintenance}, but leg {leg} leaves it at {airport}")
        }
        MaintenanceProblem::Location(airport) => format!(
            "airplane {airplane} has {maintenance}, but its first leg, {leg}, departs from {airport}"
        ),
    }
}

fn shared(
    context: &impl ViolationContext,
    designator: &FlightDesignator,
) -> rows::Result<SharedDesignator> {
    context
        .shared(designator)?
        .ok_or_else(|| corrupted("a designator violation has fewer than two legs"))
}

/// Returns the label of a leg for the `detail` column.
fn label(context: &impl ViolationContext, id: LegId) -> rows::Result<LegLabel> {
    Ok(context.leg_state(id)?.label())
}
