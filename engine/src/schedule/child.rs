//! Child rows: the maintenance periods of an airplane and the ground time rules of an airport. They belong to their
//! owner's aggregate, and are removed with it.
//!
//! One shard decides the keys and cascading deletes of child rows. In return, changes to two periods of one airplane
//! conflict.

use std::collections::BTreeMap;
use std::fmt;

use super::domain::Decision;
use super::{
    AggregateId, AircraftType, AirportCode, BlockTime, Event, MinimumGroundTime, PeriodId, Refusal,
};

/// A time in which an airplane cannot fly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MaintenancePeriod {
    /// The id, which is unique among the periods of one airplane.
    pub id: PeriodId,
    /// The airport at which the airplane must be, if any.
    pub airport: Option<AirportCode>,
    /// The start and the end.
    pub time: BlockTime,
    /// Free text, such as the name of a check.
    pub description: Option<String>,
    /// The change counter for optimistic locking.
    pub revision: i64,
}

impl MaintenancePeriod {
    /// Returns whether two periods differ only in their revisions.
    #[doc(hidden)]
    pub fn has_values_of(&self, other: &Self) -> bool {
        let Self { id, airport, time, description, revision: _ } = self;
        (id, airport, time, description)
            == (&other.id, &other.airport, &other.time, &other.description)
    }
}

/// A minimum ground time that replaces an airport's own after legs of one aircraft type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroundTimeRule {
    /// The aircraft type of the arriving leg.
    pub aircraft_type: AircraftType,
    /// The minimum time on the ground after such a leg.
    pub minimum_ground_time: MinimumGroundTime,
    /// The change counter for optimistic locking.
    pub revision: i64,
}

/// A child row of an airplane or an airport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChildRow {
    /// A row of an airplane.
    Period(MaintenancePeriod),
    /// A row of an airport.
    Rule(GroundTimeRule),
}

/// Identifies a child row within its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChildKey {
    /// The id of a maintenance period.
    Period(PeriodId),
    /// The aircraft type of a ground time rule.
    Rule(AircraftType),
}

impl fmt::Display for ChildKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Period(id) => write!(f, "maintenance period {id}"),
            Self::Rule(aircraft_type) => write!(f, "ground time rule for type {aircraft_type}"),
        }
    }
}

impl ChildKey {
    /// Returns the number that identifies the row among its owner's [parts](crate::domain::Domain::changed_part).
    pub fn part(self) -> u128 {
        // An assignment's part is the id of its rotation, and a client can give a period the same id.
        const PERIOD_MASK: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c834;

        match self {
            Self::Period(id) => id.0.as_u128() ^ PERIOD_MASK,
            Self::Rule(aircraft_type) => u32::from_be_bytes(aircraft_type.stored()).into(),
        }
    }

    /// Returns whether `id` is the type of aggregate that owns such rows.
    pub(super) fn belongs_to(self, id: AggregateId) -> bool {
        matches!(
            (self, id),
            (Self::Period(_), AggregateId::Airplane(_)) | (Self::Rule(_), AggregateId::Airport(_))
        )
    }

    fn removed(self) -> Event {
        match self {
            Self::Period(id) => Event::MaintenancePeriodRemoved { id },
            Self::Rule(aircraft_type) => Event::GroundTimeRuleRemoved { aircraft_type },
        }
    }
}

impl ChildRow {
    /// Returns the row's key.
    pub fn key(&self) -> ChildKey {
        match self {
            Self::Period(period) => ChildKey::Period(period.id),
            Self::Rule(rule) => ChildKey::Rule(rule.aircraft_type),
        }
    }

    /// Returns the change counter.
    pub fn revision(&self) -> i64 {
        match self {
            Self::Period(MaintenancePeriod { revision, .. })
            | Self::Rule(GroundTimeRule { revision, .. }) => *revision,
        }
    }

    /// Returns the row with another change counter.
    #[must_use]
    pub fn with_revision(self, revision: i64) -> Self {
        match self {
            Self::Period(period) => Self::Period(MaintenancePeriod { revision, ..period }),
            Self::Rule(rule) => Self::Rule(GroundTimeRule { revision, ..rule }),
        }
    }

    /// Returns the event that adds the row.
    #[doc(hidden)]
    pub fn added(self) -> Event {
        match self {
            Self::Period(period) => Event::MaintenancePeriodAdded(Box::new(period)),
            Self::Rule(rule) => Event::GroundTimeRuleAdded(Box::new(rule)),
        }
    }

    /// Returns the approximate memory of the row in its owner, in bytes.
    fn bytes(&self) -> usize {
        let text = match self {
            Self::Period(period) => period.description.as_ref().map_or(0, String::len),
            Self::Rule(_) => 0,
        };
        2 * size_of::<(ChildKey, Self)>() + text
    }

    fn changed(self) -> Event {
        match self {
            Self::Period(period) => Event::MaintenancePeriodChanged(Box::new(period)),
            Self::Rule(rule) => Event::GroundTimeRuleChanged(Box::new(rule)),
        }
    }
}

/// The child rows of one airplane or airport, in key order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Children {
    rows: BTreeMap<ChildKey, ChildRow>,
    /// The total of [`ChildRow::bytes`]. It is needed after every command, so it must not take a scan.
    bytes: usize,
}

impl FromIterator<ChildRow> for Children {
    fn from_iter<I: IntoIterator<Item = ChildRow>>(rows: I) -> Self {
        let rows: BTreeMap<_, _> = rows.into_iter().map(|row| (row.key(), row)).collect();
        Self { bytes: rows.values().map(ChildRow::bytes).sum(), rows }
    }
}

impl Children {
    /// Returns the row with this key, if it exists.
    pub fn get(&self, key: ChildKey) -> Option<&ChildRow> {
        self.rows.get(&key)
    }

    /// Returns all rows.
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &ChildRow> {
        self.rows.values()
    }

    /// Returns each row that differs in `after`: its key, its value here, and its value there.
    pub fn differences<'a>(
        &'a self,
        after: &'a Self,
    ) -> impl Iterator<Item = (ChildKey, Option<&'a ChildRow>, Option<&'a ChildRow>)> {
        let added = after.rows.keys().filter(|key| !self.rows.contains_key(key));
        let all = self.rows.keys().chain(added).map(|key| (*key, self.get(*key), after.get(*key)));
        all.filter(|(_, was, is)| was != is)
    }

    /// Replaces a row, or removes it for `None`.
    pub fn set(&mut self, key: ChildKey, row: Option<ChildRow>) {
        self.bytes += row.as_ref().map_or(0, ChildRow::bytes);
        let replaced = match row {
            Some(row) => self.rows.insert(key, row),
            None => self.rows.remove(&key),
        };
        self.bytes -= replaced.as_ref().map_or(0, ChildRow::bytes);
    }

    /// Applies an event if it concerns a child row.
    pub fn apply(&mut self, event: &Event) {
        if let Some(key) = event.child_key() {
            self.set(key, event.child());
        }
    }

    /// Returns the approximate heap memory in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn add(&self, id: AggregateId, row: &ChildRow) -> Result<Decision, Refusal> {
        match self.get(row.key()) {
            Some(_) => Err(Refusal::ChildExists(id, row.key())),
            None => Ok(Decision::from([row.clone().added()])),
        }
    }

    /// Any difference from the current row counts as one change, even one in the revision alone.
    pub(super) fn change(&self, id: AggregateId, row: &ChildRow) -> Result<Decision, Refusal> {
        let current = self.get(row.key()).ok_or(Refusal::ChildMissing(id, row.key()))?;
        let changed = || row.clone().with_revision(current.revision().wrapping_add(1)).changed();
        Ok((current != row).then(changed).into_iter().collect())
    }

    pub(super) fn remove(&self, id: AggregateId, key: ChildKey) -> Result<Decision, Refusal> {
        self.get(key).ok_or(Refusal::ChildMissing(id, key))?;
        Ok(Decision::from([key.removed()]))
    }

    /// Returns the events that remove all rows.
    pub(super) fn remove_all(&self) -> Decision {
        self.rows.keys().map(|key| key.removed()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::UtcTime;
    use super::*;

    #[test]
    fn size_follows_additions_replacements_and_removals() {
        let period = |id, text: &str| {
            ChildRow::Period(MaintenancePeriod {
                id: PeriodId(uuid::Uuid::from_u128(id)),
                airport: None,
                time: BlockTime::new(UtcTime(0), UtcTime(1)).unwrap(),
                description: Some(text.to_owned()),
                revision: 1,
            })
        };
        let mut children = Children::default();
        for row in [period(1, "A check"), period(2, "tyres"), period(1, "wash")] {
            children.set(row.key(), Some(row));
        }
        children.set(period(2, "").key(), None);
        children.set(period(3, "").key(), None);
        assert_eq!(children.bytes(), period(1, "wash").bytes());
        assert_eq!(children, Children::from_iter([period(1, "wash")]));
    }
}
