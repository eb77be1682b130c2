//! The in-memory tree of a `jsonb` value.
//!
//! `serde_json::Value` keeps exact numbers and key order only with cargo features, which would also change the JSON
//! handling of every program that embeds Rotabase. These types need no feature.

use std::fmt;
use std::ops::Index;

use smol_str::SmolStr;

use super::compare_keys;

/// A `jsonb` value. Numbers are exact, and objects keep PostgreSQL's key order (shorter keys first, then bytewise).
///
/// `Display` writes compact JSON, and [`json::to_text`](super::to_text) writes PostgreSQL's format. `==` compares the
/// text of numbers, so `1.0` differs from `1`. [`json::compare`](super::compare) implements SQL's comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Jsonb {
    /// JSON's `null`, which is not SQL's NULL.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number.
    Number(Number),
    /// A string.
    String(String),
    /// An array.
    Array(Vec<Jsonb>),
    /// An object.
    Object(Object),
}

impl Jsonb {
    /// Returns an object's field for a string, or an array's element for a `usize`.
    pub fn get(&self, index: impl JsonbIndex) -> Option<&Self> {
        index.find_in(self)
    }

    /// Returns the value of a boolean.
    pub fn as_bool(&self) -> Option<bool> {
        if let Self::Bool(it) = self { Some(*it) } else { None }
    }

    /// Returns the value of a number.
    pub fn as_number(&self) -> Option<&Number> {
        if let Self::Number(it) = self { Some(it) } else { None }
    }

    /// Returns a number that has no decimal places and fits in `i64`.
    pub fn as_i64(&self) -> Option<i64> {
        self.as_number()?.as_i64()
    }

    /// Returns the contents of a string.
    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(it) = self { Some(it) } else { None }
    }

    /// Returns the elements of an array.
    pub fn as_array(&self) -> Option<&Vec<Self>> {
        if let Self::Array(it) = self { Some(it) } else { None }
    }

    /// Returns the fields of an object.
    pub fn as_object(&self) -> Option<&Object> {
        if let Self::Object(it) = self { Some(it) } else { None }
    }

    /// Whether the value is JSON's `null`.
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Returns the name of the value's JSON type, as `jsonb_typeof` does.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Bool(_) => "boolean",
            Self::Number(_) => "number",
            Self::String(_) => "string",
            Self::Array(_) => "array",
            Self::Object(_) => "object",
        }
    }

    /// Whether the value is a number.
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Number(_))
    }

    /// Whether the value is a string.
    pub fn is_string(&self) -> bool {
        matches!(self, Self::String(_))
    }

    /// Whether the value is an array.
    pub fn is_array(&self) -> bool {
        matches!(self, Self::Array(_))
    }

    /// Whether the value is an object.
    pub fn is_object(&self) -> bool {
        matches!(self, Self::Object(_))
    }
}

impl fmt::Display for Jsonb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = Vec::new();
        super::write_spaced::<false>(self, &mut out);
        f.write_str(&String::from_utf8_lossy(&out))
    }
}

/// An object key or an array position, for [`Jsonb::get`] and for indexing.
pub trait JsonbIndex {
    /// Returns the field or element that `self` selects in `value`.
    fn find_in<'v>(&self, value: &'v Jsonb) -> Option<&'v Jsonb>;
}

impl JsonbIndex for usize {
    fn find_in<'v>(&self, value: &'v Jsonb) -> Option<&'v Jsonb> {
        value.as_array()?.get(*self)
    }
}

impl JsonbIndex for str {
    fn find_in<'v>(&self, value: &'v Jsonb) -> Option<&'v Jsonb> {
        value.as_object()?.get(self)
    }
}

impl JsonbIndex for String {
    fn find_in<'v>(&self, value: &'v Jsonb) -> Option<&'v Jsonb> {
        self.as_str().find_in(value)
    }
}

impl<T: JsonbIndex + ?Sized> JsonbIndex for &T {
    fn find_in<'v>(&self, value: &'v Jsonb) -> Option<&'v Jsonb> {
        (**self).find_in(value)
    }
}

/// Indexing returns `Jsonb::Null` for a missing field or element.
impl<I: JsonbIndex> Index<I> for Jsonb {
    type Output = Self;

    fn index(&self, index: I) -> &Self {
        static NULL: Jsonb = Jsonb::Null;
        self.get(index).unwrap_or(&NULL)
    }
}

/// An exact JSON number, stored as the text of a finite `numeric`. It keeps its trailing zeros.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Number(pub(super) SmolStr);

impl Number {
    /// Returns the number's text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the number if it has no decimal places and fits in `i64`.
    pub fn as_i64(&self) -> Option<i64> {
        self.0.parse().ok()
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The fields of a `jsonb` object. Keys are unique and sorted by length, then bytewise.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Object(Vec<(String, Jsonb)>);

/// An iterator over the fields of an [`Object`], in key order.
pub type Fields<'a> = std::iter::Map<
    std::slice::Iter<'a, (String, Jsonb)>,
    fn(&'a (String, Jsonb)) -> (&'a String, &'a Jsonb),
>;

impl Object {
    /// Returns the value of a field.
    pub fn get(&self, key: &str) -> Option<&Jsonb> {
        self.search(key).ok().map(|index| &self.0[index].1)
    }

    pub(crate) fn get_mut(&mut self, key: &str) -> Option<&mut Jsonb> {
        self.search(key).ok().map(|index| &mut self.0[index].1)
    }

    /// Adds a field, or replaces its value.
    pub(crate) fn insert(&mut self, key: &str, value: Jsonb) {
        match self.search(key) {
            Ok(index) => self.0[index].1 = value,
            Err(index) => self.0.insert(index, (key.to_owned(), value)),
        }
    }

    /// Removes a field if it exists.
    pub(crate) fn remove(&mut self, key: &str) {
        if let Ok(index) = self.search(key) {
            self.0.remove(index);
        }
    }

    /// Returns the position of a field, or else the position at which it belongs.
    fn search(&self, key: &str) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| compare_keys(other, key))
    }

    /// Whether the object has a field with this key.
    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Returns the number of fields.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the object has no fields.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the fields in key order.
    pub fn iter(&self) -> Fields<'_> {
        self.0.iter().map(|(key, value)| (key, value))
    }

    /// Returns the keys in order.
    pub fn keys(&self) -> impl Iterator<Item = &String> {
        self.0.iter().map(|(key, _)| key)
    }

    /// Returns the values in key order.
    pub fn values(&self) -> impl Iterator<Item = &Jsonb> {
        self.0.iter().map(|(_, value)| value)
    }
}

/// Sorts the fields. The last duplicate key wins.
impl From<Vec<(String, Jsonb)>> for Object {
    fn from(mut fields: Vec<(String, Jsonb)>) -> Self {
        if !fields.is_sorted_by(|(a, _), (b, _)| compare_keys(a, b).is_lt()) {
            // The sort is stable and `dedup_by` keeps the first of a run, so the reversal makes the last duplicate win.
            fields.reverse();
            fields.sort_by(|(a, _), (b, _)| compare_keys(a, b));
            fields.dedup_by(|(a, _), (b, _)| a == b);
            fields.shrink_to_fit();
        }
        Self(fields)
    }
}

impl IntoIterator for Object {
    type Item = (String, Jsonb);
    type IntoIter = std::vec::IntoIter<(String, Jsonb)>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a> IntoIterator for &'a Object {
    type Item = (&'a String, &'a Jsonb);
    type IntoIter = Fields<'a>;

    fn into_iter(self) -> Fields<'a> {
        self.iter()
    }
}
