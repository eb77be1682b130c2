//! The stored scenarios with their current and former entries. No row of the plan depends on them.

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, Event, NewScenario, RowKey, RowState, ScenarioEntry, ScenarioId,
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
    /// The number of its [listed](ScenarioEntry::is_listed) entries.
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
    /// See [`Snapshot::scenario_entry_time`].
    pub since: Timestamp,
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

/// Keeps the entry under `key` as a former one, because the latest event of `scenario` ends it. Returns it with its time.
fn retire(
    rows: &mut impl WriteRows,
    scenario: &mut ScenarioRow,
    key: &Key,
    is_merged: bool,
) -> Result<Option<(Timestamp, ScenarioEntry)>> {
    let Some((since, entry)) = rows.get(key, decode_timed)? else { return Ok(None) };
    scenario.entries -= u64::from(entry.is_listed());

    // No export has a revision for a deleted row or a filing. That of an airplane shows a deleted assignment.
    let is_exported = entry.after.is_some() && !matches!(entry.key, RowKey::Filing(_));
    if is_exported || matches!(entry.key, RowKey::Assignment(_)) {
        let mut value = scenario.created_at.0.to_be_bytes().to_vec();
        value.push(u8::from(is_merged));
        encode_timed(since, &entry, &mut value);
        rows.put(
            former_entries_of(entry.key).uint8(scenario.changed_at.0).uuid(scenario.id().0),
            &value,
        );
    }
    Ok(Some((since, entry)))
}

fn encode_timed(since: Timestamp, entry: &ScenarioEntry, out: &mut Vec<u8>) {
    out.extend(since.0.to_be_bytes());
    entry.encode(out);
}

fn decode_timed(value: &[u8]) -> Result<(Timestamp, ScenarioEntry)> {
    let mut fields = Fields(value);
    let since = Timestamp(fields.uint8()?);
    Ok((since, ScenarioEntry::decode(fields.0).map_err(|error| corrupted(&error.to_string()))?))
}

fn decode_entry(value: &[u8]) -> Result<ScenarioEntry> {
    Ok(decode_timed(value)?.1)
}

/// Returns whether two entries give a leg the same designator.
fn share_designator(one: &ScenarioEntry, other: &ScenarioEntry) -> bool {
    matches!(
        (&one.after, &other.after),
        (Some(RowState::Leg(_, one)), Some(RowState::Leg(_, other))) if one.designator == other.designator
    )
}

fn all(rows: &impl ReadRows) -> Result<Vec<ScenarioRow>> {
    rows.decode_all(Range::table(table::SCENARIOS), |_, value| ScenarioRow::decode(value))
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
            let earlier = retire(rows, &mut row, &key, false)?;
            let earlier = earlier.filter(|(_, it)| share_designator(it, entry));
            row.entries += u64::from(entry.is_listed());

            let mut value = Vec::new();
            encode_timed(earlier.map_or(timestamp, |(since, _)| since), entry, &mut value);
            rows.put(key, &value);
        }
        Event::ScenarioEntryRemoved(key) => {
            let key = entry_key(id, *key);
            retire(rows, &mut row, &key, false)?;
            rows.delete(key);
        }
        Event::ScenarioEntryBackdated { id: leg, as_of } => {
            let key = entry_key(id, RowKey::Leg(*leg));
            if let Some((since, entry)) = rows.get(&key, decode_timed)? {
                let mut value = Vec::new();
                encode_timed(since.min(*as_of), &entry, &mut value);
                rows.put(key, &value);
            }
        }
        Event::ScenarioMerged | Event::ScenarioDropped => {
            for key in rows.decode_all(entries_of(id), |key, _| Ok(Key::from(key)))? {
                retire(rows, &mut row, &key, matches!(event, Event::ScenarioMerged))?;
                rows.delete(key);
            }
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
        let listed =
            rows.decode_all(entries_of(row.id()), |_, it| Ok(decode_entry(it)?.is_listed()))?;
        if listed.into_iter().map(u64::from).sum::<u64>() != row.entries {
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

    /// Returns the entries of a scenario, sorted by their keys. The result is empty if none is listed.
    pub fn scenario_entries(&self, id: ScenarioId) -> Result<Vec<ScenarioEntry>> {
        // After a large merge, the scan would pass over all deleted entries.
        if self.scenario(id)?.is_none_or(|it| it.entries == 0) {
            return Ok(Vec::new());
        }
        let mut entries = self.decode_all(entries_of(id), |_, it| decode_entry(it))?;
        entries.sort_by_key(|entry| entry.key);
        Ok(entries)
    }

    /// Returns the former and the current entries of all scenarios for a row, including those of dropped scenarios.
    pub fn entry_versions(&self, row: RowKey) -> Result<Vec<EntryVersion>> {
        let former = Range::prefix(former_entries_of(row));
        let prefix_bytes = former.from.len();
        let mut versions = self.decode_all(former, |key, value| {
            let mut fields = Fields(value);
            let (created_at, is_merged) = (Timestamp(fields.uint8()?), fields.array::<1>()? == [1]);
            let (since, entry) = decode_timed(fields.0)?;
            let ended_at = Some(Timestamp(Fields::at(key, prefix_bytes).uint8()?));
            Ok(EntryVersion { entry, since, created_at, ended_at, is_merged })
        })?;
        for scenario in all(self)? {
            let (created_at, key) = (scenario.created_at, entry_key(scenario.id(), row));
            let current = |(since, entry)| EntryVersion {
                entry,
                since,
                created_at,
                ended_at: None,
                is_merged: false,
            };
            versions.extend(self.get(&key, decode_timed)?.map(current));
        }
        Ok(versions)
    }

    /// Returns the time at which a scenario's entry for a row was stored, if it has one. That of a leg keeps its time until it
    /// is removed or backdated, or gives the leg another designator.
    pub fn scenario_entry_time(&self, id: ScenarioId, row: RowKey) -> Result<Option<Timestamp>> {
        self.get(&entry_key(id, row), |value| Ok(Timestamp(Fields(value).uint8()?)))
    }

    /// Returns a scenario's entry for a row, if it has one.
    pub fn scenario_entry(&self, id: ScenarioId, row: RowKey) -> Result<Option<ScenarioEntry>> {
        self.get(&entry_key(id, row), decode_entry)
    }
}
