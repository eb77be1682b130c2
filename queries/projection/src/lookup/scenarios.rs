//! The stored scenarios with their current and former entries. No row of the plan depends on them.

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, Event, LegId, NewScenario, RowKey, ScenarioEntry, ScenarioId,
};

use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted};
use crate::layout::rows::{Range, ReadRows, Result, WriteRows};
use crate::store::snapshot::Snapshot;

/// A row of `scenarios`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioRow {
    /// The name, comment and author.
    pub attributes: NewScenario,
    /// The time of its creation.
    pub created_at: Timestamp,
    /// The time of its latest event.
    pub changed_at: Timestamp,
    /// The number of its entries.
    pub entries: u64,
}

impl ScenarioRow {
    /// Returns the scenario's id.
    pub fn id(&self) -> ScenarioId {
        ScenarioId::of(&self.attributes.name)
    }

    fn encode(&self) -> Vec<u8> {
        let numbers = [self.created_at.0, self.changed_at.0, self.entries];
        let mut value: Vec<u8> = numbers.into_iter().flat_map(u64::to_be_bytes).collect();
        self.attributes.encode(&mut value);
        value
    }

    fn decode(value: &[u8]) -> Result<Self> {
        let mut fields = Fields(value);
        Ok(Self {
            created_at: Timestamp(fields.uint8()?),
            changed_at: Timestamp(fields.uint8()?),
            entries: fields.uint8()?,
            attributes: NewScenario::decode(fields.0).map_err(|it| corrupted(&it.to_string()))?,
        })
    }
}

/// An entry that a scenario has or once had. Rows that were exported from the scenario outlast it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryVersion {
    /// The entry.
    pub entry: ScenarioEntry,
    /// The time of the scenario's creation.
    pub created_at: Timestamp,
    /// The time at which the entry was replaced, dropped or merged, if it was.
    pub ended_at: Option<Timestamp>,
    /// Whether a merge has ended it.
    pub is_merged: bool,
}

fn scenario_key(id: ScenarioId) -> Key {
    Key::table(table::SCENARIOS).uuid(id.0)
}

fn entries_of(id: ScenarioId) -> Range {
    Range::prefix(Key::table(table::SCENARIO_ENTRIES).uuid(id.0))
}

fn entry_key(id: ScenarioId, row: RowKey) -> Key {
    let mut encoded = Vec::new();
    row.encode(&mut encoded);
    entries_of(id).from.bytes(&encoded)
}

fn former_entries_of(row: RowKey) -> Key {
    let mut encoded = Vec::new();
    row.encode(&mut encoded);
    Key::table(table::FORMER_ENTRIES).bytes(&encoded)
}

/// Keeps the entry under `key` as a former one, because the latest event of `scenario` ends it. Returns whether it exists.
fn retire(
    rows: &mut impl WriteRows,
    scenario: &ScenarioRow,
    key: &Key,
    is_merged: bool,
) -> Result<bool> {
    let Some(entry) = rows.get(key, decode_entry)? else { return Ok(false) };
    // No export has a revision for a deleted row or a filing.
    if entry.after.is_some() && !matches!(entry.key, RowKey::Filing(_)) {
        let mut value = scenario.created_at.0.to_be_bytes().to_vec();
        value.push(u8::from(is_merged));
        entry.encode(&mut value);
        rows.put(
            former_entries_of(entry.key).uint8(scenario.changed_at.0).uuid(scenario.id().0),
            &value,
        );
    }
    Ok(true)
}

fn decode_entry(value: &[u8]) -> Result<ScenarioEntry> {
    ScenarioEntry::decode(value).map_err(|error| corrupted(&error.to_string()))
}

fn all(rows: &impl ReadRows) -> Result<Vec<ScenarioRow>> {
    let mut range = Range::prefix(Key::table(table::SCENARIOS));
    rows.chunk(&mut range, usize::MAX, |_, value| ScenarioRow::decode(value))
}

/// Applies an event of a scenario.
pub(crate) fn apply(
    rows: &mut impl WriteRows,
    aggregate: &AggregateId,
    timestamp: Timestamp,
    event: &Event,
) -> Result<()> {
    let AggregateId::Scenario(id) = *aggregate else {
        return Err(corrupted("an event of a scenario belongs to another aggregate"));
    };
    let mut row = match (rows.get(&scenario_key(id), ScenarioRow::decode)?, event) {
        (Some(row), _) => row,
        (None, Event::ScenarioCreated(new)) => ScenarioRow {
            attributes: (**new).clone(),
            created_at: timestamp,
            changed_at: timestamp,
            entries: 0,
        },
        // Only a log with repeated versions changes a dropped scenario.
        (None, _) => return Ok(()),
    };

    row.changed_at = timestamp;
    match event {
        Event::ScenarioEntryStored(entry) => {
            let key = entry_key(id, entry.key);
            let existed = retire(rows, &row, &key, false)?;
            if !existed {
                row.entries += 1;
            }

            let mut value = Vec::new();
            entry.encode(&mut value);
            rows.put(key, &value);
        }
        Event::ScenarioEntryRemoved(key) => {
            let key = entry_key(id, *key);
            let existed = retire(rows, &row, &key, false)?;
            if existed {
                row.entries -= 1;
            }
            rows.delete(key);
        }
        Event::ScenarioMerged | Event::ScenarioDropped => {
            for key in rows.chunk(&mut entries_of(id), usize::MAX, |key, _| Ok(Key::from(key)))? {
                retire(rows, &row, &key, matches!(event, Event::ScenarioMerged))?;
                rows.delete(key);
            }
            row.entries = 0;
        }
        _ => {}
    }

    match event {
        Event::ScenarioDropped => rows.delete(scenario_key(id)),
        _ => rows.put(scenario_key(id), &row.encode()),
    }
    Ok(())
}

/// Reports each scenario whose number of entries is wrong.
pub(crate) fn verify(rows: &impl ReadRows, report: &mut dyn FnMut(String)) -> Result<()> {
    for row in all(rows)? {
        let mut range = entries_of(row.id());
        let found = rows.chunk(&mut range, usize::MAX, |_, value| decode_entry(value).map(drop))?;
        if u64::try_from(found.len()) != Ok(row.entries) {
            report(format!("scenario \"{}\" has a wrong number of entries", row.attributes.name));
        }
    }
    Ok(())
}

impl Snapshot {
    /// Returns all scenarios, in no particular order.
    pub fn scenarios(&self) -> Result<Vec<ScenarioRow>> {
        all(self)
    }

    /// Returns a scenario, if it exists.
    pub fn scenario(&self, id: ScenarioId) -> Result<Option<ScenarioRow>> {
        self.get(&scenario_key(id), ScenarioRow::decode)
    }

    /// Returns the number of events of all scenarios that have had this id.
    pub fn scenario_version(&self, id: ScenarioId) -> Result<Version> {
        self.version(&AggregateId::Scenario(id))
    }

    /// Returns the entries of a scenario, sorted by their keys.
    pub fn scenario_entries(&self, id: ScenarioId) -> Result<Vec<ScenarioEntry>> {
        // After a large merge, the scan would pass over all deleted entries.
        if self.scenario(id)?.is_none_or(|it| it.entries == 0) {
            return Ok(Vec::new());
        }
        let mut entries = self.chunk(&mut entries_of(id), usize::MAX, |_, it| decode_entry(it))?;
        entries.sort_by_key(|entry| entry.key);
        Ok(entries)
    }

    /// Returns the entries of a scenario for airplanes and maintenance periods, in no particular order.
    pub fn scenario_fleet_entries(&self, id: ScenarioId) -> Result<Vec<ScenarioEntry>> {
        if self.scenario(id)?.is_none_or(|it| it.entries == 0) {
            return Ok(Vec::new());
        }

        // Most entries are those of legs, which are stored last.
        let first_leg = entry_key(id, RowKey::Leg(LegId(uuid::Uuid::nil())));
        let mut range = Range { to: Some(first_leg), ..entries_of(id) };
        let mut entries = self.chunk(&mut range, usize::MAX, |_, it| decode_entry(it))?;
        entries.retain(|entry| matches!(entry.key, RowKey::Airplane(_) | RowKey::Period(..)));
        Ok(entries)
    }

    /// Returns the former and the current entries of all scenarios for a row, including those of dropped scenarios.
    pub fn entry_versions(&self, row: RowKey) -> Result<Vec<EntryVersion>> {
        let mut former = Range::prefix(former_entries_of(row));
        let prefix_bytes = former.from.len();
        let mut versions = self.chunk(&mut former, usize::MAX, |key, value| {
            let mut fields = Fields(value);
            Ok(EntryVersion {
                ended_at: Some(Timestamp(Fields::at(key, prefix_bytes).uint8()?)),
                created_at: Timestamp(fields.uint8()?),
                is_merged: fields.array::<1>()? == [1],
                entry: decode_entry(fields.0)?,
            })
        })?;
        for scenario in all(self)?.iter().filter(|it| it.entries > 0) {
            let created_at = scenario.created_at;
            let current =
                |entry| EntryVersion { entry, created_at, ended_at: None, is_merged: false };
            versions.extend(self.scenario_entry(scenario.id(), row)?.map(current));
        }
        Ok(versions)
    }

    /// Returns a scenario's entry for a row, if it has one.
    pub fn scenario_entry(&self, id: ScenarioId, row: RowKey) -> Result<Option<ScenarioEntry>> {
        self.get(&entry_key(id, row), decode_entry)
    }
}
