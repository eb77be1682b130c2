//! The stored maintenance periods and ground time rules: their encodings and lookups.

use rotabase_engine::schedule::{
    AggregateId, AircraftType, AirportCode, BlockTime, ChildKey, ChildRow, Children,
    GroundTimeRule, MaintenancePeriod, MinimumGroundTime, PeriodId, Registration, UtcTime,
};

use super::short_turn::AirportMinimum;
use crate::layout::count::Count;
use crate::layout::encoded::{PeriodKey, RuleKey};
use crate::layout::key::{Key, REGISTRATION_BYTES, table};
use crate::layout::row::{AirportRow, Fields, corrupted, rotation_name};
use crate::layout::rows::{Range, ReadRows, Result};
use crate::store::snapshot::Snapshot;

/// Returns the key prefix of an aggregate's child rows and the counter of their table, if it can have any.
pub(crate) fn prefix_of(owner: AggregateId) -> Option<(Key, Count)> {
    match owner {
        AggregateId::Airplane(it) => {
            let key = Key::table(table::PERIODS).code(it.as_str(), REGISTRATION_BYTES);
            Some((key, Count::MaintenancePeriods))
        }
        AggregateId::Airport(it) => {
            Some((Key::table(table::RULES).code(it.as_str(), 3), Count::GroundTimeRules))
        }
        AggregateId::Rotation(_)
        | AggregateId::Flight(_)
        | AggregateId::IdempotencyKey(_)
        | AggregateId::Scenario(_) => None,
    }
}

/// Appends a child's key to the prefix of its owner.
pub(crate) fn key_of(prefix: Key, key: ChildKey) -> Key {
    match key {
        ChildKey::Period(id) => prefix.uuid(id.0),
        ChildKey::Rule(aircraft_type) => prefix.bytes(&aircraft_type.stored()),
    }
}

pub(crate) fn encode(row: &ChildRow) -> Key {
    match row {
        ChildRow::Period(MaintenancePeriod { airport, time, description, revision, .. }) => {
            let key = Key::default().period(*time, *airport).int8(*revision);
            key.bytes(&[u8::from(description.is_some())])
                .bytes(description.as_deref().unwrap_or_default().as_bytes())
        }
        ChildRow::Rule(rule) => {
            Key::default().minimum(rule.minimum_ground_time).int8(rule.revision)
        }
    }
}

/// Decodes a row of `maintenance_periods`, without its registration.
pub fn decode_period(key: &[u8], value: &[u8]) -> Result<MaintenancePeriod> {
    let id = PeriodKey(key).id()?;
    let mut fields = Fields(value);
    let (time, airport) = fields.period()?;
    let revision = fields.int8()?;
    let description = rotation_name(fields)?.map(str::to_owned);
    Ok(MaintenancePeriod { id, airport, time, description, revision })
}

/// Decodes a row of `ground_time_rules`, without its airport.
pub fn decode_rule(key: &[u8], value: &[u8]) -> Result<GroundTimeRule> {
    let aircraft_type = RuleKey(key).aircraft_type()?;
    let mut fields = Fields(value);
    let minimum_ground_time = fields.minimum()?;
    let revision = fields.int8()?;
    Ok(GroundTimeRule { aircraft_type, minimum_ground_time, revision })
}

impl Key {
    /// Appends the times and the airport of a maintenance period.
    pub(crate) fn period(self, time: BlockTime, airport: Option<AirportCode>) -> Self {
        let airport = airport.map_or([0; 3], |it| it.stored());
        self.int8(time.departure().0).int8(time.arrival().0).bytes(&airport)
    }
}

impl Fields<'_> {
    /// Reads the fields that [`Key::period`] appends.
    pub(crate) fn period(&mut self) -> Result<(BlockTime, Option<AirportCode>)> {
        let time = BlockTime::new(UtcTime(self.int8()?), UtcTime(self.int8()?));
        Ok((time.ok_or_else(|| corrupted("invalid period"))?, self.optional_code(3)?))
    }
}

/// Reads the child rows of an aggregate. An empty table costs one lookup and no scan.
pub(crate) fn read<T>(
    rows: &impl ReadRows,
    owner: AggregateId,
    decode: impl Fn(&[u8], &[u8]) -> Result<T>,
) -> Result<Vec<T>> {
    match prefix_of(owner) {
        Some((prefix, count)) if count.read(rows)? > 0 => {
            rows.decode_all(Range::prefix(prefix), decode)
        }
        _ => Ok(Vec::new()),
    }
}

/// Returns the maintenance periods of an airplane, or the ground time rules of an airport.
pub(crate) fn children_of(rows: &impl ReadRows, owner: AggregateId) -> Result<Children> {
    let decode = |key: &[u8], value: &[u8]| match key[0] {
        table::PERIODS => decode_period(key, value).map(ChildRow::Period),
        _ => decode_rule(key, value).map(ChildRow::Rule),
    };
    Ok(read(rows, owner, decode)?.into_iter().collect())
}

/// An airport's own minimum ground time, which is zero if it is not registered, and its rules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AirportMinimums {
    pub(crate) own: MinimumGroundTime,
    pub(crate) rules: Vec<(AircraftType, MinimumGroundTime)>,
}

impl AirportMinimums {
    /// Reads the minimums of an airport.
    pub(crate) fn read(rows: &impl ReadRows, code: AirportCode) -> Result<Self> {
        let Some(row) = rows.row(&Key::airport(code), AirportRow::decode)? else {
            return Ok(Self::default());
        };
        let rules = read(rows, AggregateId::Airport(code), |key, value| {
            decode_rule(key, value).map(|rule| (rule.aircraft_type, rule.minimum_ground_time))
        })?;
        Ok(Self { own: row.minimum_ground_time, rules })
    }

    /// Returns the minimum after a leg of this aircraft type.
    #[inline]
    pub fn after(&self, aircraft_type: Option<AircraftType>) -> AirportMinimum {
        match self.rules.iter().find(|(ty, _)| Some(*ty) == aircraft_type) {
            Some((_, minimum)) => AirportMinimum::Rule(*minimum),
            None => AirportMinimum::Airport(self.own),
        }
    }

    /// Returns whether the minimum after some leg is longer than in `before`.
    pub(crate) fn exceed(&self, before: &Self) -> bool {
        let types = self.rules.iter().chain(&before.rules).map(|(ty, _)| Some(*ty));
        types
            .chain([None])
            .any(|ty| self.after(ty).microseconds() > before.after(ty).microseconds())
    }
}

impl Snapshot {
    /// Returns the maintenance periods of an airplane, or the ground time rules of an airport.
    pub fn children(&self, owner: AggregateId) -> Result<Children> {
        children_of(self, owner)
    }

    /// Returns whether an airplane or airport has a child row with this key.
    pub fn has_child(&self, owner: AggregateId, key: ChildKey) -> Result<bool> {
        let Some((prefix, _)) = prefix_of(owner) else { return Ok(false) };
        Ok(self.get(&key_of(prefix, key), |_| Ok(()))?.is_some())
    }

    /// Returns the rows of `maintenance_periods` with an id, ordered by registration.
    pub fn periods_with_id(&self, id: PeriodId) -> Result<Vec<(Registration, MaintenancePeriod)>> {
        let range = Range::prefix(Key::airplanes_of_period(id));
        let at = range.from.len();
        let airplane = |key: &[u8], _: &[u8]| Fields::at(key, at).code(REGISTRATION_BYTES);
        let row = |registration: Registration| {
            let key = Key::table(table::PERIODS).code(registration.as_str(), REGISTRATION_BYTES);
            let key = key_of(key, ChildKey::Period(id));
            let period = self.row(&key, decode_period)?;
            let period = period.ok_or_else(|| corrupted("an index refers to a missing period"))?;
            Ok((registration, period))
        };
        self.decode_all(range, airplane)?.into_iter().map(row).collect()
    }

    /// Returns an airport's minimum ground times for all aircraft types.
    pub fn airport_minimums(&self, code: AirportCode) -> Result<AirportMinimums> {
        AirportMinimums::read(self, code)
    }
}
