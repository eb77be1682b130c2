//! Lets a version check survive changes to the parts of an aggregate that its write did not read.
//!
//! The write sends its [checks](Request::check) as usual, and beside them the values that it read at those versions. If an
//! aggregate has a later version but still has those values, the leader *renews* the check: it decides it as a check of the
//! later version. The write could have read the same values there, and have sent that check itself.
//!
//! Reservations, claims, row locks and timestamps see only the request, so they treat it like any version check. The leader
//! compares and decides in one step, on the same state. Without its values, a check is only stricter.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::encoding::domain::{DecodedId, Encoded};
use crate::request::Request;

/// The key of a part, and its [encoded value](Domain::encode_part).
type PartValue = (u128, Vec<u8>);

type PartsByAggregate<Id> = BTreeMap<Id, Vec<PartValue>>;

/// The parts that a write has read in some aggregates. An aggregate that is listed must have all parts on which its check
/// depends.
#[derive(Debug)]
pub struct ReadValues<D: Domain>(Option<Arc<PartsByAggregate<D::Id>>>);

impl<D: Domain> Default for ReadValues<D> {
    fn default() -> Self {
        Self(None)
    }
}

impl<D: Domain> Clone for ReadValues<D> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<D: Domain> ReadValues<D> {
    /// Adds a part's value, in the encoding of [`Domain::encode_part`].
    pub fn add(&mut self, id: D::Id, part: u128, value: Vec<u8>) {
        Arc::make_mut(self.0.get_or_insert_default()).entry(id).or_default().push((part, value));
    }

    /// Returns whether the aggregate `id` is listed.
    pub fn contains(&self, id: &D::Id) -> bool {
        self.parts(id).is_some()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns only the values for the aggregates of `requests`.
    pub(crate) fn for_requests(&self, requests: &[Request<D>]) -> Self {
        let listed = |id: &D::Id| self.parts(id).map(|parts| (id.clone(), parts.clone()));
        let kept: BTreeMap<_, _> = requests.iter().filter_map(|it| listed(&it.id)).collect();
        Self((!kept.is_empty()).then(|| Arc::new(kept)))
    }

    /// Returns whether the aggregate `id` is listed, and `state` has all its values.
    pub(crate) fn match_state(&self, id: &D::Id, state: &D::State) -> bool {
        let is_unchanged = |(part, value): &PartValue| {
            D::encode_part(state, *part)
                .is_some_and(|current| current == *value || planted::has(Bug::ReadValuesIgnored))
        };
        self.parts(id).is_some_and(|parts| parts.iter().all(is_unchanged))
    }

    fn parts(&self, id: &D::Id) -> Option<&Vec<PartValue>> {
        self.0.as_ref()?.get(id)
    }
}

impl<D: Domain> Serialize for ReadValues<D> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let none = BTreeMap::new();
        let aggregates = self.0.as_deref().unwrap_or(&none);
        to.collect_seq(aggregates.iter().map(|(id, parts)| (Encoded::new(id, D::encode_id), parts)))
    }
}

impl<'de, D: Domain> Deserialize<'de> for ReadValues<D> {
    fn deserialize<F: Deserializer<'de>>(from: F) -> Result<Self, F::Error> {
        let mut values = Self::default();
        for (DecodedId(id), parts) in Vec::<(DecodedId<D>, Vec<PartValue>)>::deserialize(from)? {
            for (part, value) in parts {
                values.add(id.clone(), part, value);
            }
        }
        Ok(values)
    }
}
