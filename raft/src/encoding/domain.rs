//! Adapters for `#[serde(with)]` that carry ids, commands and refusals in their domain's encoding, which validates them.

use std::marker::PhantomData;

use rotabase_engine::domain::Domain;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::row_locks::Row;

/// The initial capacity for an encoded value, which suffices for an id or an ordinary command.
const VALUE_BYTES: usize = 128;

/// A value in its domain's encoding.
pub(crate) struct Encoded(Vec<u8>);

impl Encoded {
    pub(crate) fn new<T>(value: &T, encode: fn(&T, &mut Vec<u8>)) -> Self {
        let mut bytes = Vec::with_capacity(VALUE_BYTES);
        encode(value, &mut bytes);
        Self(bytes)
    }
}

impl Serialize for Encoded {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

/// An aggregate id within a list or a tuple. The first invalid one ends the decoding of its list.
#[derive(Deserialize)]
#[serde(bound = "")]
pub(crate) struct DecodedId<D: Domain>(#[serde(with = "AsId::<D>")] pub(crate) D::Id);

/// The adapter for one aggregate id.
pub(crate) struct AsId<D>(PhantomData<D>);

impl<D: Domain> AsId<D> {
    pub(crate) fn serialize<S: Serializer>(id: &D::Id, to: S) -> Result<S::Ok, S::Error> {
        Encoded::new(id, D::encode_id).serialize(to)
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(from: F) -> Result<D::Id, F::Error> {
        D::decode_id(Deserialize::deserialize(from)?).map_err(F::Error::custom)
    }
}

/// The adapter for a list of aggregate ids.
pub(crate) struct AsIds<D>(PhantomData<D>);

impl<D: Domain> AsIds<D> {
    pub(crate) fn serialize<S: Serializer>(ids: &[D::Id], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(ids.iter().map(|id| Encoded::new(id, D::encode_id)))
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(from: F) -> Result<Vec<D::Id>, F::Error> {
        Ok(Vec::<DecodedId<D>>::deserialize(from)?.into_iter().map(|id| id.0).collect())
    }
}

/// The adapter for a [`Row`].
pub(crate) struct AsRow<D>(PhantomData<D>);

impl<D: Domain> AsRow<D> {
    pub(crate) fn serialize<S: Serializer>((id, part): &Row<D>, to: S) -> Result<S::Ok, S::Error> {
        (Encoded::new(id, D::encode_id), part).serialize(to)
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(from: F) -> Result<Row<D>, F::Error> {
        <(DecodedId<D>, u128)>::deserialize(from).map(|(id, part)| (id.0, part))
    }
}

/// The adapter for an optional command.
pub(crate) struct AsCommand<D>(PhantomData<D>);

impl<D: Domain> AsCommand<D> {
    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(crate) fn serialize<S: Serializer>(
        command: &Option<D::Command>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        command.as_ref().map(|command| Encoded::new(command, D::encode_command)).serialize(to)
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(
        from: F,
    ) -> Result<Option<D::Command>, F::Error> {
        let command = Option::<&[u8]>::deserialize(from)?.map(D::decode_command);
        command.transpose().map_err(F::Error::custom)
    }
}

/// The adapter for a refusal.
pub(crate) struct AsRefusal<D>(PhantomData<D>);

impl<D: Domain> AsRefusal<D> {
    pub(crate) fn serialize<S: Serializer>(refusal: &D::Refusal, to: S) -> Result<S::Ok, S::Error> {
        Encoded::new(refusal, D::encode_refusal).serialize(to)
    }

    pub(crate) fn deserialize<'de, F: Deserializer<'de>>(from: F) -> Result<D::Refusal, F::Error> {
        D::decode_refusal(Deserialize::deserialize(from)?).map_err(F::Error::custom)
    }
}
