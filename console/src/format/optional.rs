//! Presents values that can be NULL, where a page or a JSON field has no other form for them than an empty text.

use serde::{Serialize, Serializer};

/// Returns the text of a table cell or a form field.
#[expect(clippy::ref_option, reason = "callers pass the fields of rows")]
pub(crate) fn or_blank(text: &Option<String>) -> &str {
    text.as_deref().unwrap_or_default()
}

/// Serialises `None` as an empty string, or as an array of them.
#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
pub(crate) fn blank_if_none<T: Default + Serialize, S: Serializer>(
    value: &Option<T>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    value.as_ref().unwrap_or(&T::default()).serialize(serializer)
}
