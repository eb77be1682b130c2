//! The number of rows of each relation, maintained with the rows.

use std::sync::atomic::{AtomicU64, Ordering};

use rotabase_engine::schedule::LegId;

use super::key::{Key, table};
use super::row::Fields;
use super::rows::{ReadRows, Result};

/// The number of [`Count`] variants.
pub(crate) const COUNTS: usize = Count::ALL.len();

/// A relation, or a subset of one, whose row count is maintained. A count is stored under its discriminant, so a new
/// variant goes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
#[allow(missing_docs, reason = "the variants are named after the relations")]
pub enum Count {
    Airports,
    Airplanes,
    Rotations,
    Legs,
    Events,
    ContinuityViolations,
    GroundTimeViolations,
    DesignatorViolations,
    /// Legs whose id is a name-based UUID, as older SSIM imports assigned.
    NamedLegs,
    AirplaneRotations,
    AirplaneViolations,
    MaintenancePeriods,
    GroundTimeRules,
    MaintenanceViolations,
}

impl Count {
    /// All variants, in discriminant order.
    pub(crate) const ALL: &[Self] = &[
        Self::Airports,
        Self::Airplanes,
        Self::Rotations,
        Self::Legs,
        Self::Events,
        Self::ContinuityViolations,
        Self::GroundTimeViolations,
        Self::DesignatorViolations,
        Self::NamedLegs,
        Self::AirplaneRotations,
        Self::AirplaneViolations,
        Self::MaintenancePeriods,
        Self::GroundTimeRules,
        Self::MaintenanceViolations,
    ];

    /// Returns the leg's contribution to [`Count::NamedLegs`]: 1 for a name-based (version 5) UUID, otherwise 0.
    pub(crate) fn named(leg: LegId) -> i64 {
        i64::from(leg.0.get_version_num() == 5)
    }

    /// Returns the index in [`Count::ALL`].
    #[expect(clippy::as_conversions, reason = "the discriminants are the indexes")]
    pub(crate) fn place(self) -> usize {
        self as usize
    }

    /// Returns the key under which the count is stored.
    pub(crate) fn key(self) -> Key {
        Key::table(table::COUNTS)
            .bytes(&[u8::try_from(self.place()).expect("there are fewer than 256 counts")])
    }

    /// Reads the stored count.
    pub(crate) fn read(self, rows: &impl ReadRows) -> Result<u64> {
        Ok(rows.get(&self.key(), |value| Fields(value).uint8())?.unwrap_or(0))
    }
}

/// The latest row counts, readable without a snapshot.
#[derive(Debug, Default)]
pub struct Estimates([AtomicU64; COUNTS]);

impl Estimates {
    pub(crate) fn set(&self, count: Count, rows: u64) {
        self.0[count.place()].store(rows, Ordering::Relaxed);
    }

    /// Returns the estimated number of rows.
    pub fn get(&self, count: Count) -> u64 {
        self.0[count.place()].load(Ordering::Relaxed)
    }
}
