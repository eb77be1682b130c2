//! Finds the rotations that an airplane may have had on some days, at any point in history.
//!
//! The *extent* of a rotation covers every version of every leg that it has ever had. It only grows, so it does not
//! depend on the order in which shards are applied. Each airplane that was ever assigned to the rotation has an index
//! row for it. These rows are grouped by the bit length of the extent, which bounds how early an overlapping one starts.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Registration, RotationId};

use crate::layout::days::Days;
use crate::layout::key::{Key, REGISTRATION_BYTES, table};
use crate::layout::row::Fields;
use crate::layout::rows::{Direction, Range, ReadRows, Result, WriteRows};

/// The days and the airplanes that a rotation has ever had.
#[derive(Debug, Default, PartialEq, Eq)]
struct Extent {
    days: Option<Days>,
    airplanes: BTreeSet<Registration>,
}

impl Extent {
    fn key(rotation: RotationId) -> Key {
        Key::table(table::EXTENTS).uuid(rotation.0)
    }

    fn read(rows: &impl ReadRows, rotation: RotationId) -> Result<Self> {
        let stored = rows.get(&Self::key(rotation), |value| {
            let mut fields = Fields(value);
            let mut extent = Self::default();
            if fields.byte()? != 0 {
                extent.days = Some(Days { first: fields.int4()?, last: fields.int4()? });
            }
            while !fields.0.is_empty() {
                extent.airplanes.insert(fields.code(REGISTRATION_BYTES)?);
            }
            Ok(extent)
        })?;
        Ok(stored.unwrap_or_default())
    }

    fn encode(&self) -> Key {
        let days = match self.days {
            Some(days) => Key::default().bytes(&[1]).int4(days.first).int4(days.last),
            None => Key::default().bytes(&[0]),
        };
        self.airplanes.iter().fold(days, |value, it| value.code(it.as_str(), REGISTRATION_BYTES))
    }

    fn index_rows(&self, rotation: RotationId) -> BTreeMap<Key, Key> {
        let Some(Days { first, last }) = self.days else { return BTreeMap::new() };
        let bits = last.abs_diff(first).bit_width();
        let bits = u8::try_from(bits).expect("at most 32");

        let key = |airplane| index_of(airplane).bytes(&[bits]).int4(first).uuid(rotation.0);
        self.airplanes.iter().map(|it| (key(*it), Key::default().int4(last))).collect()
    }
}

fn index_of(airplane: Registration) -> Key {
    Key::table(table::AIRPLANE_EXTENTS).code(airplane.as_str(), REGISTRATION_BYTES)
}

/// The days and airplanes that the events of one batch give to rotations.
#[derive(Debug, Default)]
pub(crate) struct ExtentWriter(BTreeMap<RotationId, Extent>);

impl ExtentWriter {
    pub(crate) fn add_days(&mut self, rotation: RotationId, days: Days) {
        let known = self.0.entry(rotation).or_default().days.get_or_insert(days);
        *known = known.hull(days);
    }

    pub(super) fn add_airplane(&mut self, rotation: RotationId, airplane: Registration) {
        self.0.entry(rotation).or_default().airplanes.insert(airplane);
    }

    /// Writes the extents that have grown.
    pub(super) fn end_batch(&mut self, rows: &mut impl WriteRows) -> Result<()> {
        for (rotation, mut extent) in std::mem::take(&mut self.0) {
            let stored = Extent::read(rows, rotation)?;
            extent.days = extent.days.into_iter().chain(stored.days).reduce(Days::hull);
            extent.airplanes.extend(&stored.airplanes);
            if extent == stored {
                continue;
            }

            rows.put(Extent::key(rotation), &extent.encode());
            let mut outdated = stored.index_rows(rotation);
            for (key, value) in extent.index_rows(rotation) {
                if outdated.remove(&key).as_ref() != Some(&value) {
                    rows.put(key, &value);
                }
            }
            for key in outdated.into_keys() {
                rows.delete(key);
            }
        }
        Ok(())
    }
}

/// Returns the extent of a rotation, or `None` if it has never had a leg.
pub(crate) fn days_of(rows: &impl ReadRows, rotation: RotationId) -> Result<Option<Days>> {
    Ok(Extent::read(rows, rotation)?.days)
}

/// Returns the rotations that were ever assigned to an airplane, and whose extent overlaps `days`.
pub(crate) fn rotations_on(
    rows: &impl ReadRows,
    airplane: Registration,
    days: Days,
) -> Result<BTreeSet<RotationId>> {
    let mut groups = Range::prefix(index_of(airplane));
    let width = groups.from.len();
    let mut found = BTreeSet::new();

    while let Some(bits) =
        rows.first(&groups, Direction::Forward, |key, _| Fields::at(key, width).byte())?
    {
        let group = index_of(airplane).bytes(&[bits]);
        let earliest = days.widened(2_i32.saturating_pow(bits.into()) - 1).first;
        let starts =
            Range { from: group.clone().int4(earliest), to: group.int4(days.last).successor() };

        rows.each(&starts, |key, value| {
            if Fields(value).int4()? >= days.first {
                found.insert(RotationId(Fields::at(key, width + 1 + 4).uuid()?));
            }
            Ok(())
        })?;
        groups.from = index_of(airplane).bytes(&[bits + 1]);
    }
    Ok(found)
}
