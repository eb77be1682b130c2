//! An offline consistency check of every projection row.

mod histories;
pub(crate) mod recompute;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::Registration;
use rotabase_engine::threshold::Threshold;

use crate::layout::count::Count;
use crate::layout::key::{Key, table};
use crate::layout::row::{AirplaneRow, LegRow, RotationLeg, RotationRow, Sharing};
use crate::layout::rows::{MemoryRows, Range, ReadRows, Result, all};
use crate::lookup::flights::filed_id_keys;
use crate::lookup::leg_ids::HiddenLeg;
use crate::lookup::{legs_of_rotations, scenarios};
use crate::rules::assignment::{AssignedRotation, Ends, encode_keys};
use crate::rules::maintenance::Period;
use crate::store::snapshot::Snapshot;
use crate::violations::{Kind, Violation};
use recompute::{maintained, maintenance_agrees, recomputed};

/// The maximum number of problems listed in a report. Further ones are only counted.
const FINDINGS_MAX: usize = 100;

/// The number of groups of index entries that are compared by their digests.
const DIGESTS: Threshold = Threshold::new(1 << 10, 2);

/// The tables whose entries follow from other rows.
pub(crate) const INDEXES: [u8; 10] = [
    table::ROTATION_AIRPLANES,
    table::ASSIGNMENTS,
    table::EMPTY_ASSIGNMENTS,
    table::PERIOD_AIRPLANES,
    table::STEPS,
    table::ROTATION_NAMES,
    table::ROTATION_LEGS,
    table::DESIGNATORS,
    table::DEPARTURES,
    table::FILED_IDS,
];

/// A callback that receives the key and value of each index entry.
type EntrySink<'a> = dyn FnMut(&[u8], &[u8]) + 'a;

/// The result of verifying the projections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The number of rows read, all with valid checksums.
    pub rows: u64,
    /// Descriptions of the first problems found.
    pub findings: Vec<String>,
    /// The total number of problems, including those not listed.
    pub findings_count: u64,
}

impl Report {
    /// Returns whether no problem was found.
    pub fn is_clean(&self) -> bool {
        self.findings_count == 0
    }

    /// Adds a finding for each leg that is hidden by another leg with its id. The projections are right in that case, but the
    /// log violates the primary key.
    pub fn add_duplicate_leg_ids(&mut self, snapshot: &Snapshot) -> Result<()> {
        let describe = |row: &LegRow| {
            let place = row.rotation().map_or("open".to_owned(), |it| format!("rotation {it}"));
            format!("leg {} ({place})", row.leg.label())
        };
        for HiddenLeg { hidden, visible } in snapshot.hidden_legs(usize::MAX)? {
            self.add(|| {
                let id = hidden.leg.id;
                let hidden = describe(&hidden);
                let visible = describe(&visible);
                format!(
                    "duplicate leg id {id}: {hidden} is hidden by {visible}; \
                     start the server to give it a new id"
                )
            });
        }
        Ok(())
    }

    fn add(&mut self, finding: impl FnOnce() -> String) {
        self.findings_count += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding());
        }
    }
}

/// Verifies the checksum of every row, recomputes the indexes, counts and violations, and compares the histories with
/// the current rows. Inconsistencies go into the report, but a checksum mismatch is an error.
pub fn verify(snapshot: &Snapshot) -> Result<Report> {
    let mut report = check(snapshot)?;
    let at = snapshot.as_of().unwrap_or(Timestamp(u64::MAX));
    if let Some(feed) = snapshot.feed() {
        histories::verify(snapshot, &**feed, at, &mut |finding| report.add(|| finding))?;
    }
    Ok(report)
}

/// Like [`verify`], but does not compare the rows with their histories, and so does not read the log.
pub fn verify_rows(snapshot: &Snapshot) -> Result<Report> {
    check(snapshot)
}

/// Like [`verify`], but accepts any rows and skips the histories.
pub(crate) fn check(source: &impl ReadRows) -> Result<Report> {
    let (mut report, mut digests) = (Report::default(), Digests::new());
    let mut table_rows = [0; 256];
    let everything = Range { from: Key::default(), to: None };
    source.each(&everything, |key, value| {
        report.rows += 1;
        let table = key.first().copied().unwrap_or_default();
        table_rows[usize::from(table)] += 1;
        if INDEXES.contains(&table) {
            digests.add(key, value, u64::wrapping_sub);
        }
        Ok(())
    })?;

    if maintained(source)? != recomputed(source)? || !maintenance_agrees(source)? {
        report.add(|| "the stored violations differ from the recomputed violations".to_owned());
    }
    check_indexes(source, digests, &mut report)?;
    check_counts(source, &table_rows, &mut report)?;
    scenarios::verify(source, &mut |finding| report.add(|| finding))?;
    Ok(report)
}

/// Passes each row of a table to `take`, without holding the table in memory.
fn each_row<T>(
    source: &impl ReadRows,
    table: u8,
    decode: impl Fn(&[u8], &[u8]) -> Result<T>,
    mut take: impl FnMut(T),
) -> Result<()> {
    source.each(&Range::table(table), |key, value| decode(key, value).map(&mut take))
}

/// The sums of the hashes of index entries, in groups by key.
struct Digests(Vec<u64>);

impl Digests {
    fn new() -> Self {
        Self(vec![0; DIGESTS.get()])
    }

    fn hash(data: impl Hash) -> u64 {
        BuildHasherDefault::<DefaultHasher>::new().hash_one(data)
    }

    fn group(&self, key: &[u8]) -> usize {
        usize::try_from(Self::hash(key) >> 32).unwrap_or(0) % self.0.len()
    }

    fn add(&mut self, key: &[u8], value: &[u8], sign: fn(u64, u64) -> u64) {
        let group = self.group(key);
        self.0[group] = sign(self.0[group], Self::hash((key, value)));
    }
}

/// Compares the stored index entries with the recomputed ones. Those arrive in another order, and would take hundreds of
/// bytes per leg. They are therefore added to `digests`, from which the stored ones are subtracted, and only the groups
/// that differ are held in memory.
fn check_indexes(source: &impl ReadRows, mut digests: Digests, report: &mut Report) -> Result<()> {
    expect_entries(source, &mut |key, value| digests.add(key, value, u64::wrapping_add))?;
    if digests.0.iter().all(|digest| *digest == 0) {
        return Ok(());
    }

    let differs = |key: &[u8]| digests.0[digests.group(key)] != 0;
    let mut expected = MemoryRows::new();
    expect_entries(source, &mut |key, value| {
        if differs(key) {
            expected.insert(Key::from(key), value.to_vec());
        }
    })?;
    stored_entries(source, &mut |key, value| {
        if differs(key) && expected.remove(key).is_none_or(|expected| expected != value) {
            report.add(|| format!("table {:02x} has a wrong entry {key:02x?}", key[0]));
        }
    })?;
    for key in expected.keys() {
        report.add(|| format!("table {:02x} lacks the entry {:02x?}", key[0], &key[..]));
    }
    Ok(())
}

fn stored_entries(source: &impl ReadRows, stored: &mut EntrySink<'_>) -> Result<()> {
    INDEXES.into_iter().try_for_each(|table| {
        source.each(&Range::table(table), |key, value| {
            stored(key, value);
            Ok(())
        })
    })
}

/// Recomputes the entries of all indexes from the base rows.
fn expect_entries(source: &impl ReadRows, expect: &mut EntrySink<'_>) -> Result<()> {
    expect_assignments(source, expect)?;
    expect_steps(source, expect)?;

    each_row(source, table::PERIODS, Period::decode, |period| {
        expect(&Key::period_airplane(period.id, period.registration), &[]);
    })?;

    each_row(source, table::FILINGS, filed_id_keys, |keys| {
        for key in keys {
            expect(&key, &[]);
        }
    })?;

    each_row(source, table::ROTATIONS, RotationRow::decode, |rotation| {
        if let Some(name) = &rotation.name {
            expect(&Key::rotation_name(name, rotation.id), &[]);
        }
    })?;

    let mut designated = Vec::new();
    each_row(source, table::LEGS, LegRow::decode, |LegRow { leg, owner, .. }| {
        designated.push((leg.designator, leg.id));
        let airport = leg.designator.departure_airport;
        expect(&Key::departure(airport, leg.block.departure(), leg.id), &[]);
        if let Some(rotation) = owner.rotation() {
            let entry = RotationLeg::of(rotation, &leg);
            expect(&entry.key(), &entry.encode());
        }
    })?;

    designated.sort_unstable();
    for legs in designated.chunk_by(|a, b| a.0 == b.0) {
        let sharing = match legs {
            [(_, leg)] => Sharing::One(*leg),
            _ => Sharing::Many(u64::try_from(legs.len()).unwrap_or(u64::MAX)),
        };
        expect(&Key::designator(&legs[0].0), &sharing.encode());
    }
    Ok(())
}

/// Recomputes the derived fields of rotation assignments, and the index of airplanes by rotation.
fn expect_assignments(source: &impl ReadRows, expect: &mut EntrySink<'_>) -> Result<()> {
    let airplanes = all(source, table::AIRPLANES, AirplaneRow::decode)?.into_iter();
    let minimums: BTreeMap<_, _> =
        airplanes.map(|row| (row.registration, row.minimum_ground_time)).collect();
    let mut taken = BTreeSet::new();
    // Rows are ordered by registration, so a rotation's lowest registration comes first.
    let assignments = all(source, table::ASSIGNMENTS, AssignedRotation::decode)?;
    let legs = legs_of_rotations(source, assignments.iter().map(|it| it.rotation));
    for (&assigned, legs) in assignments.iter().zip(legs) {
        let AssignedRotation { registration, rotation, .. } = assigned;
        let legs = legs?;
        let ends = Ends::of(legs.first().copied(), legs.last().copied());
        let is_taken = !taken.insert(rotation);
        let row = AssignedRotation { ends, is_taken, ..assigned };
        expect(&row.key(), &row.encode());
        if ends.is_none() {
            expect(&Key::empty_assignments_of(registration).uuid(rotation.0), &[]);
        }
        if let Some(minimum) = minimums.get(&registration) {
            let key = Key::rotation_airplane(rotation, registration);
            expect(&key, &Key::default().minimum(*minimum));
        }
    }
    Ok(())
}

/// Recomputes each airplane's list of the violations between its rotations.
fn expect_steps(source: &impl ReadRows, expect: &mut EntrySink<'_>) -> Result<()> {
    let mut steps: BTreeMap<Registration, BTreeSet<Key>> = BTreeMap::new();
    for kind in Kind::by_rotation() {
        source.each(&Range::table(kind.table), |key, value| {
            let airplane = match Violation::decode(key, value)? {
                Violation::Turn(it) => it.step_of(),
                Violation::Airplane(it) => Some(it.registration),
                Violation::Designator(_) | Violation::Maintenance(_) => None,
            };
            if let Some(registration) = airplane {
                steps.entry(registration).or_default().insert(Key::from(key));
            }
            Ok(())
        })?;
    }
    for (registration, keys) in steps {
        expect(&Key::steps_of(registration), &encode_keys(keys.iter()));
    }
    Ok(())
}

/// Compares the stored counts with the number of rows of each table, and each rotation with its legs.
fn check_counts(source: &impl ReadRows, table_rows: &[u64], report: &mut Report) -> Result<()> {
    let counted = [
        (Count::Airports, table::AIRPORTS),
        (Count::Airplanes, table::AIRPLANES),
        (Count::Rotations, table::ROTATIONS),
        (Count::Legs, table::LEGS),
        (Count::AirplaneRotations, table::ASSIGNMENTS),
        (Count::MaintenancePeriods, table::PERIODS),
        (Count::GroundTimeRules, table::RULES),
    ];
    let violations = Kind::with_rows().map(|kind| (kind.count, kind.table));
    for (count, table) in counted.into_iter().chain(violations) {
        let (stored, rows) = (count.read(source)?, table_rows[usize::from(table)]);
        if stored != rows {
            report.add(|| {
                format!("the stored count of {count:?} is {stored}, but there are {rows} rows")
            });
        }
    }

    let rotations = all(source, table::ROTATIONS, RotationRow::decode)?;
    let legs = legs_of_rotations(source, rotations.iter().map(|it| it.id));
    for (rotation, legs) in rotations.iter().zip(legs) {
        let legs = legs?;
        let counted = u64::try_from(legs.len()).unwrap_or(u64::MAX);
        let first = legs.first().map(|leg| leg.departure);
        let last = legs.last().map(|leg| leg.arrival);
        if (rotation.legs, rotation.first_departure, rotation.last_arrival)
            != (counted, first, last)
        {
            report.add(|| format!("rotation {} has a wrong leg count or wrong times", rotation.id));
        }
    }
    Ok(())
}
