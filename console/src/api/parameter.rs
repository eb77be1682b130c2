//! Converts the statement parameters of a JSON request to PostgreSQL's text format.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// The maximum nesting of arrays in a parameter, as in PostgreSQL. Each level doubles the backslashes of the inner ones.
const DIMENSIONS_MAX: usize = 6;

/// A parameter in text format, or `None` for NULL. A JSON array becomes an array literal.
///
/// Numbers and objects keep the request's text. `serde_json::Value` would round the numbers and reorder the keys.
#[derive(Clone, Debug)]
pub(crate) struct Parameter(pub(crate) Option<String>);

impl<'de> Deserialize<'de> for Parameter {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Box::<RawValue>::deserialize(deserializer)?;
        text_of(json.get(), 0).map(Self).map_err(D::Error::custom)
    }
}

fn text_of(json: &str, depth: usize) -> serde_json::Result<Option<String>> {
    match json.bytes().next() {
        Some(b'n') => Ok(None),
        Some(b'"') => serde_json::from_str(json),
        Some(b'[') if depth == DIMENSIONS_MAX => Err(serde_json::Error::custom(format!(
            "array parameter has more than {DIMENSIONS_MAX} dimensions"
        ))),
        Some(b'[') => {
            let mut items = Vec::new();
            for item in serde_json::from_str::<Vec<&RawValue>>(json)? {
                items.push(match text_of(item.get(), depth + 1)? {
                    Some(text) => {
                        format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
                    }
                    None => "NULL".to_owned(),
                });
            }
            Ok(Some(format!("{{{}}}", items.join(","))))
        }
        _ => Ok(Some(json.to_owned())),
    }
}
