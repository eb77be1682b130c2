//! Functions and operators of `json` and `jsonb`.

pub(super) mod access;
pub(super) mod build;
pub(super) mod contain;
pub(super) mod expand;
pub(super) mod modify;
pub(super) mod path;
pub(super) mod record;

use crate::context::{EvalContext, Meter};
use crate::error::Result;
use crate::json::{self, Event};
use crate::{Datum, Jsonb};

/// The top-level fields of a `json` object, or the elements of a `json` array.
#[derive(Debug)]
pub(super) struct Children {
    /// Whether the container is an object.
    pub(super) object: bool,
    /// Each child's key (empty in an array) and the byte range of its value.
    pub(super) items: Vec<(String, (usize, usize))>,
}

/// Splits `json` text into its top-level children. Returns `None` for a scalar.
pub(super) fn children(context: &EvalContext, text: &str) -> Result<Option<Children>> {
    let (mut is_object, mut items) = (None, Vec::new());
    let (mut depth, mut key, mut from) = (0, String::new(), 0);

    json::events(text, &mut Meter::new(context), |event, meter| {
        let mut range = None;
        match event {
            Event::Start { object, at } => {
                is_object.get_or_insert(object);
                if depth == 1 {
                    from = at;
                }
                depth += 1;
            }
            Event::End(at) => {
                depth -= 1;
                range = Some((from, at));
            }
            Event::Key(name) if depth == 1 => key = name,
            Event::Key(_) => {}
            Event::Scalar { start, end } => range = Some((start, end)),
        }

        if let Some(range) = range.filter(|_| depth == 1) {
            meter.count(size_of::<(String, (usize, usize))>() + key.len())?;
            items.push((std::mem::take(&mut key), range));
        }
        Ok(())
    })?;
    Ok(is_object.map(|object| Children { object, items }))
}

/// Converts a `json` value to text as `->>` does: a string is unquoted, and JSON null gives `None`.
pub(super) fn unquoted(text: &str) -> Result<Option<String>> {
    let trimmed = text.trim_matches([' ', '\t', '\n', '\r']);
    if trimmed == "null" {
        return Ok(None);
    }
    if trimmed.starts_with('"') {
        return Ok(match json::read(trimmed)? {
            Jsonb::String(text) => Some(text),
            _ => None,
        });
    }
    Ok(Some(trimmed.to_owned()))
}

/// Converts a `jsonb` value to text as `->>` does: a string is unquoted, and JSON null gives `None`.
pub(super) fn unquoted_jsonb(value: &Jsonb) -> Option<String> {
    match value {
        Jsonb::Null => None,
        Jsonb::String(text) => Some(text.clone()),
        other => Some(json::to_text(other)),
    }
}

/// Resolves an array index, where a negative index counts from the end. Returns `None` if it is out of bounds.
pub(super) fn place(index: i64, length: usize) -> Option<usize> {
    let length = i64::try_from(length).ok()?;
    let index = if index < 0 { index + length } else { index };
    (0..length).contains(&index).then(|| usize::try_from(index).ok()).flatten()
}

/// Returns the content of a text element of an array, or `None` for null.
fn text_of(element: &Datum) -> Option<&str> {
    if let Datum::Text(text) = element { Some(text) } else { None }
}

/// Returns the values of a variadic `text[]`, given as one array or as separate arguments.
fn spread(arguments: &[Datum]) -> &[Datum] {
    if let [Datum::Array(array)] = arguments { &array.elements } else { arguments }
}
