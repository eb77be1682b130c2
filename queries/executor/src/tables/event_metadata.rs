//! The column `metadata` of `events`.

use rotabase_engine::entry::Metadata;
use rotabase_engine::schedule::jsonb_text;
use rotabase_values::Datum;
use serde::Serialize;
use uuid::Uuid;

/// The metadata that a reader has serialised last. The events of a transaction are adjacent, and share its value.
#[derive(Debug, Default)]
pub(crate) struct LastMetadata(Option<(Metadata, Datum)>);

impl LastMetadata {
    /// Returns the `jsonb` value of an event's metadata.
    pub(super) fn value(&mut self, metadata: &Metadata) -> Datum {
        if let Some((last, value)) = &self.0
            && last == metadata
        {
            return value.clone();
        }

        let value = Datum::jsonb_text(jsonb_text(&MetadataJson::of(metadata)));
        self.0 = Some((metadata.clone(), value.clone()));
        value
    }
}

/// The keys of `metadata`, in the order of `jsonb`. Absent fields are omitted.
#[derive(Serialize)]
struct MetadataJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<&'a str>,
    user: &'a str,
    #[serde(skip_serializing_if = "<[Uuid]>::is_empty")]
    undoes: &'a [Uuid],
    application: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<Uuid>,
    #[serde(skip_serializing_if = "Option::is_none")]
    correlation_id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    idempotency_key: Option<&'a str>,
}

impl<'a> MetadataJson<'a> {
    fn of(metadata: &'a Metadata) -> Self {
        let Metadata { user, application, correlation, transaction, note, undoes, idempotency_key } =
            metadata;
        Self {
            note: note.as_deref(),
            user,
            undoes,
            application,
            transaction: *transaction,
            correlation_id: correlation.as_deref(),
            idempotency_key: idempotency_key.as_deref(),
        }
    }
}
