//! The numbers of objects that a transaction changes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The exact numbers of changed objects, and their digest. A change is saved only if both equal those of its preview.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    /// Covers the values of the changed rows, and the aircraft that fly them.
    #[serde(default)]
    pub(super) digest: String,
    pub(super) legs: LegCounts,
    pub(super) rotations: RotationCounts,
    pub(super) violations: ViolationCounts,
    /// The airplanes and airports whose own rows are written.
    pub(super) airplanes: usize,
    pub(super) airports: usize,
    /// The written maintenance periods.
    #[serde(default)]
    pub(super) periods: usize,
}

/// The numbers of changed legs. A leg that exists in both states can count in several of the kinds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LegCounts {
    /// The legs that differ in any column or in their aircraft.
    pub(super) total: usize,
    pub(super) added: usize,
    pub(super) cancelled: usize,
    pub(super) retimed: usize,
    /// The legs that get, lose or change their aircraft.
    pub(super) reassigned: usize,
    /// The legs that change their rotation but not their aircraft.
    pub(super) moved: usize,
    /// The legs with other changed columns.
    pub(super) edited: usize,
    /// The legs that keep their aircraft, and gain or lose their pin. A pin alone does not count in `total`.
    pub(super) pinned: usize,
    pub(super) unpinned: usize,
    /// The pinned legs that leave their aircraft.
    pub(super) released: usize,
    /// The legs with a new type mismatch.
    pub(super) mismatched: usize,
    /// The added or reassigned legs that end up without a rotation.
    #[serde(default)]
    pub(super) open: usize,
    /// The largest shift of a departure or an arrival, in minutes.
    #[serde(default)]
    pub(super) shift: i64,
    /// Whether only an arrival has that shift, because the block time changes.
    #[serde(default)]
    pub(super) shifts_arrival: bool,
}

/// The numbers of changed rotations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RotationCounts {
    pub(super) added: usize,
    pub(super) deleted: usize,
    pub(super) renamed: usize,
    /// The rotations that get an aircraft or another aircraft, including added ones.
    pub(super) assigned: usize,
    /// The rotations that remain but lose their aircraft.
    pub(super) unassigned: usize,
}

/// The numbers of new and resolved violations by kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ViolationCounts {
    pub(super) new: BTreeMap<String, usize>,
    pub(super) resolved: BTreeMap<String, usize>,
}
