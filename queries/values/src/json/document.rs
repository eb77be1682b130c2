//! A whole `jsonb` value, which can keep the text that it was created from.

use std::sync::OnceLock;

use super::{Jsonb, read_stored, write};
use crate::size::json_bytes;

/// The estimated size of a row's tree, as a multiple of the length of its text.
const TREE_BYTES_PER_TEXT_BYTE: usize = 5;

/// The value of a [`Datum::Jsonb`](crate::Datum::Jsonb). One that has a text is parsed only when its tree is needed.
#[derive(Debug)]
pub struct Document {
    text: Option<Box<str>>,
    /// Invariant: set if there is no `text`.
    tree: OnceLock<Jsonb>,
}

impl Document {
    pub(crate) fn of_tree(tree: Jsonb) -> Self {
        Self { text: None, tree: tree.into() }
    }

    pub(crate) fn of_text(text: String) -> Self {
        Self { text: Some(text.into()), tree: OnceLock::new() }
    }

    /// Returns the tree. The first call parses the text, if the value has one.
    pub fn tree(&self) -> &Jsonb {
        self.tree.get_or_init(|| {
            read_stored(self.text().unwrap_or_default()).expect("Rotabase serialises valid JSON")
        })
    }

    /// Returns the text that the value was created from, if any.
    pub(crate) fn text(&self) -> Option<&str> {
        self.text.as_deref()
    }

    /// Writes the value as PostgreSQL does.
    pub fn write(&self, out: &mut Vec<u8>) {
        match self.text() {
            Some(text) => out.extend_from_slice(text.as_bytes()),
            None => write(self.tree(), out),
        }
    }

    /// Estimates the size in bytes. It includes a tree that is not parsed yet, because a budget counts a value only once.
    pub(crate) fn bytes(&self) -> usize {
        match self.text() {
            Some(text) => size_of::<Self>() + text.len() * (1 + TREE_BYTES_PER_TEXT_BYTE),
            None => json_bytes(self.tree()),
        }
    }
}
