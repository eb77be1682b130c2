//! Filings: a flight's legs as the most recent SSIM import specified them, regardless of later edits by planners. The
//! next import is compared with the filing, so that it applies only the carrier's changes.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use uuid::Uuid;

use super::codec;
use super::leg::Leg;
use super::leg_field::LegField;
use super::value::{BlockTime, DayOfOrigin, LegId, UtcTime};
use crate::domain::DecodeError;

const DAY_MICROSECONDS: i64 = 86_400_000_000;

/// A run of filed legs of one flight that differ only in their day of origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FiledLegs {
    /// The leg of the first day, as filed.
    pub leg: Leg,
    /// The file's additional data for these legs. Apart from its [`FilingLayer`], it is opaque to the engine.
    pub attributes: Arc<[u8]>,
    /// The days of origin in ascending order. Never empty.
    pub days: Vec<DayOfOrigin>,
}

/// The layer of a filed leg. An ad hoc message (ASM) sets a flight's day apart from the basic schedule, which files and
/// standard messages (SSM) continue to change beneath it.
///
/// Any layer but the basic one is stored as a marker byte in front of the leg's attributes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FilingLayer {
    /// A leg of the basic schedule that is in effect.
    Basic,
    /// A leg that operates on an ad hoc day.
    AdHoc,
    /// A leg that an ASM has cancelled, and that another one can reinstate.
    Cancelled,
    /// A leg of the basic schedule on an ad hoc day.
    Superseded,
}

impl FilingLayer {
    const MARKERS: [(Self, u8, &'static str); 3] = [
        (Self::AdHoc, 0x81, "ad_hoc"),
        (Self::Cancelled, 0x82, "cancelled"),
        (Self::Superseded, 0x83, "superseded"),
    ];

    /// Splits stored attributes into the layer and the attributes proper.
    pub fn split(stored: &[u8]) -> (Self, &[u8]) {
        let marked = Self::MARKERS.iter().find(|it| stored.first() == Some(&it.1));
        marked.map_or((Self::Basic, stored), |it| (it.0, &stored[1..]))
    }

    /// Returns the stored form of `attributes` in this layer.
    pub fn mark(self, attributes: &[u8]) -> Arc<[u8]> {
        let marker = Self::MARKERS.iter().find(|it| it.0 == self).map(|it| it.1);
        marker.into_iter().chain(attributes.iter().copied()).collect()
    }

    /// Returns whether the carrier's schedule contains the legs of this layer.
    pub fn is_effective(self) -> bool {
        matches!(self, Self::Basic | Self::AdHoc)
    }

    /// Returns the name of the layer in event payloads. The basic layer has none.
    pub(super) fn name(self) -> Option<&'static str> {
        Self::MARKERS.iter().find(|it| it.0 == self).map(|it| it.2)
    }
}

/// The encoded filing of a flight. It is empty if no imported file contained the flight.
///
/// ```
/// # use rotabase_engine::schedule::Filing;
/// assert!(Filing::default().is_empty());
/// assert_eq!(Filing::of(&[]), Filing::default());
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filing(Option<Arc<[u8]>>);

impl Filing {
    /// Creates a filing from runs of legs.
    pub fn of(legs: &[FiledLegs]) -> Self {
        if legs.is_empty() {
            return Self::default();
        }
        let mut stored = Vec::new();
        codec::filing::encode(legs, &mut stored);
        Self(Some(stored.into()))
    }

    /// Creates a filing by grouping dated legs and their attributes into runs. The legs must be sorted by day of
    /// origin.
    pub fn of_dated<'l>(legs: impl IntoIterator<Item = (&'l Leg, &'l Arc<[u8]>)>) -> Self {
        let mut runs: Vec<(Option<Leg>, FiledLegs)> = Vec::new();
        let mut by_id: FxHashMap<LegId, Vec<usize>> = FxHashMap::default();
        for (leg, attributes) in legs {
            // Shifted to day 0, all legs of a run are equal, so this value identifies the run.
            let common = leg.days_later(-leg.designator.day_of_origin.0);
            let same = common.and_then(|common| by_id.get(&common.id));
            let is_same =
                |run: &&usize| runs[**run].0 == common && runs[**run].1.attributes == *attributes;
            let day = leg.designator.day_of_origin;
            // A run has one leg per day, so a second leg on the same day starts a new run.
            let run = same.into_iter().flatten().rev().find(is_same).copied();
            if let Some(run) = run.filter(|run| runs[*run].1.days.last() != Some(&day)) {
                runs[run].1.days.push(day);
                continue;
            }
            if let Some(common) = &common {
                by_id.entry(common.id).or_default().push(runs.len());
            }
            let run = FiledLegs { leg: *leg, attributes: Arc::clone(attributes), days: vec![day] };
            runs.push((common, run));
        }
        let runs: Vec<FiledLegs> = runs.into_iter().map(|(_, run)| run).collect();
        Self::of(&runs)
    }

    /// Validates an encoded filing and keeps its bytes unchanged.
    pub fn from_stored(stored: &[u8]) -> Result<Self, DecodeError> {
        let legs = codec::filing::decode(stored)?;
        Ok(Self((!legs.is_empty()).then(|| stored.into())))
    }

    /// Returns whether the filing has no legs.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the encoded filing.
    pub fn stored(&self) -> &[u8] {
        self.0.as_deref().unwrap_or(&[0])
    }

    /// Decodes the runs of legs.
    pub fn legs(&self) -> Result<Vec<FiledLegs>, DecodeError> {
        codec::filing::decode(self.stored())
    }

    /// Decodes the runs of legs that are in effect. Their attributes have no layer marker.
    pub fn effective_legs(&self) -> Result<Vec<FiledLegs>, DecodeError> {
        let mut runs = self.legs()?;
        runs.retain_mut(|run| {
            let (layer, attributes) = FilingLayer::split(&run.attributes);
            if layer == FilingLayer::AdHoc {
                run.attributes = attributes.into();
            }
            layer.is_effective()
        });
        Ok(runs)
    }

    /// Returns the CRC-32C of the encoded filing, which serves to detect a concurrent import.
    pub fn checksum(&self) -> u32 {
        crc32c::crc32c(self.stored())
    }
}

impl FiledLegs {
    /// Expands the run into one leg per day.
    pub fn dated(&self) -> impl Iterator<Item = Leg> {
        let first = self.leg.designator.day_of_origin.0;
        self.days.iter().filter_map(move |day| self.leg.days_later(day.0 - first))
    }
}

impl Leg {
    /// Returns the leg as a file would state it. Files have no revisions and no pins.
    #[doc(hidden)]
    #[must_use]
    pub fn as_filed(&self) -> Self {
        Self { revision: 1, is_pinned: false, ..*self }
    }

    /// Returns whether two legs agree in their ids, and in all values that a file states.
    #[doc(hidden)]
    pub fn eq_as_filed(&self, other: &Self) -> bool {
        self.with_filed_values(other) == *self
    }

    /// Returns the `filed` leg with the revision and the pin of this one.
    #[doc(hidden)]
    #[must_use]
    pub fn with_filed_values(&self, filed: &Self) -> Self {
        Self { revision: self.revision, is_pinned: self.is_pinned, ..*filed }
    }

    /// Returns the leg with the carrier's change from `filed` to `file`. All other fields keep their values. The route and
    /// the times change as one unit.
    #[doc(hidden)]
    #[must_use]
    pub fn with_filed_change(&self, filed: &Self, file: &Self) -> Self {
        let is_changed = |unit: &&[LegField]| unit.iter().any(|it| it.differs(filed, file));
        let mut leg = *self;
        for field in LegField::import_units().filter(is_changed).flatten() {
            field.copy(&mut leg, file);
        }
        leg
    }

    /// Returns whether two legs have the same flight and day of origin.
    #[doc(hidden)]
    pub fn has_flight_and_day_of(&self, other: &Self) -> bool {
        self.designator.flight == other.designator.flight
            && self.designator.day_of_origin == other.designator.day_of_origin
    }

    /// Returns the leg shifted by `days`, with the id for its new day. Returns `None` if the id does not encode a day
    /// or the result is out of range.
    #[must_use]
    pub fn days_later(&self, days: i32) -> Option<Self> {
        if days == 0 {
            return Some(*self);
        }
        let by = i64::from(days) * DAY_MICROSECONDS;
        let later = |time: UtcTime| time.0.checked_add(by).map(UtcTime);
        let times = later(self.block.departure()).zip(later(self.block.arrival()));
        let block = times.and_then(|(departure, arrival)| BlockTime::new(departure, arrival))?;
        let mut leg = Self { id: self.id.days_later(days)?, block, ..*self };
        leg.designator.day_of_origin =
            DayOfOrigin(self.designator.day_of_origin.0.checked_add(days)?);
        Some(leg)
    }
}

impl LegId {
    /// A version 8 UUID encodes the leg's day of origin in 20 bits. The upper 12 follow the version field, and the
    /// lower 8 follow the variant field ("Leg ids" in `docs/internals/imports.md`).
    const DAY_HIGH: u128 = 0xfff << 64;
    const DAY_LOW: u128 = 0xff << 54;

    /// Returns the id of the same leg shifted by `days`. Returns `None` if the id does not encode a day or the day is
    /// out of range.
    #[must_use]
    pub fn days_later(self, days: i32) -> Option<Self> {
        if self.0.get_version_num() != 8 {
            return None;
        }
        let bits = self.0.as_u128();
        let day = (bits & Self::DAY_HIGH) >> 56 | (bits & Self::DAY_LOW) >> 54;
        let day = i32::try_from(day).ok()?.checked_add(days)?;
        let day = u128::try_from(day).ok().filter(|day| *day < 1 << 20)?;
        let bits = bits & !(Self::DAY_HIGH | Self::DAY_LOW);
        Some(Self(Uuid::from_u128(bits | (day >> 8) << 64 | (day & 0xff) << 54)))
    }
}
