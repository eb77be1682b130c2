//! Buffers for results that can outgrow their arguments. They draw on the node's memory before they grow.
//!
//! A function that can compute the size of its result in advance has an [estimate](super::estimate) instead.

use super::define::RowIterator;
use super::estimate::text_bytes;
use super::limit::{LARGE_BYTES_MIN, VALUE_BYTES_MAX, too_long};
use crate::context::{EvalContext, MemoryShare, Meter};
use crate::error::Result;
use crate::size::heap_bytes;
use crate::text::{self, ELEMENTS_MAX, too_large};
use crate::{Datum, PgType};

/// An allowance grows by at least one part in this many, so that few writes touch the shared pool.
const GROWTH_DIVISOR: usize = 32;

/// The part of the node's memory that covers one growing result. Dropping it returns the memory.
#[derive(Debug, Default)]
pub(crate) struct Allowance {
    /// The size of the result that `share` covers.
    bytes: usize,
    share: Option<Box<dyn MemoryShare>>,
}

impl Allowance {
    /// Covers a result of `bytes`. Fails with 54000 beyond the size limit of a value, with 53200 if the node's memory is
    /// exhausted, and with 57014 if the statement was cancelled.
    #[inline]
    pub(crate) fn cover(&mut self, context: &EvalContext, bytes: usize) -> Result<()> {
        if bytes <= self.bytes.max(LARGE_BYTES_MIN) { Ok(()) } else { self.grow(context, bytes) }
    }

    #[cold]
    fn grow(&mut self, context: &EvalContext, bytes: usize) -> Result<()> {
        if bytes > VALUE_BYTES_MAX {
            return Err(too_long());
        }
        context.cancel.check()?;

        let bytes = (bytes + bytes / GROWTH_DIVISOR).min(VALUE_BYTES_MAX);
        self.share = self.share.take().or_else(|| context.sources.memory_share());
        if let Some(share) = &mut self.share {
            // The buffer is copied when it grows, and when it becomes a value.
            share.resize(2 * bytes)?;
        }
        self.bytes = bytes;
        Ok(())
    }
}

/// Covers the copy that a buffer makes of itself if `added` items exceed its capacity. The caller counts the buffer, and
/// keeps the returned share until it has appended the items.
#[inline]
pub(crate) fn cover_growth<T>(
    context: &EvalContext,
    items: &[T],
    capacity: usize,
    added: usize,
) -> Result<Option<Box<dyn MemoryShare>>> {
    let length = items.len().saturating_add(added);
    let bytes = length.saturating_mul(size_of::<T>());
    if length <= capacity || bytes < LARGE_BYTES_MIN {
        return Ok(None);
    }
    let Some(mut share) = context.sources.memory_share() else { return Ok(None) };
    share.resize(bytes)?;
    Ok(Some(share))
}

/// A text result.
pub(crate) struct TextOutput<'a> {
    context: &'a EvalContext,
    bytes: Vec<u8>,
    allowance: Allowance,
}

impl<'a> TextOutput<'a> {
    /// Creates an empty text.
    pub(crate) fn new(context: &'a EvalContext) -> Self {
        Self { context, bytes: Vec::new(), allowance: Allowance::default() }
    }

    /// Returns the buffer, to which the caller may append up to `bytes`.
    #[inline]
    pub(crate) fn reserve(&mut self, bytes: usize) -> Result<&mut Vec<u8>> {
        self.allowance.cover(self.context, self.bytes.len().saturating_add(bytes))?;
        Ok(&mut self.bytes)
    }

    /// Appends a text.
    #[inline]
    pub(crate) fn push(&mut self, text: &str) -> Result<()> {
        self.reserve(text.len())?.extend_from_slice(text.as_bytes());
        Ok(())
    }

    /// Appends `count` spaces.
    pub(crate) fn push_spaces(&mut self, count: usize) -> Result<()> {
        let bytes = self.reserve(count)?;
        bytes.resize(bytes.len() + count, b' ');
        Ok(())
    }

    /// Appends the text format of a value.
    pub(crate) fn push_value(&mut self, value: &Datum, ty: PgType) -> Result<()> {
        let (context, out) = (self.context, self.reserve(text_bytes(value))?);
        text::write_metered(value, ty, &context.settings, out, &mut Meter::new(context))
    }

    /// Returns the text as a value.
    pub(crate) fn finish(self) -> Datum {
        text::into_string(self.bytes).into()
    }
}

/// The elements of an array result, or the rows of a function that computes all of them at once.
pub(crate) struct ListOutput<'a> {
    context: &'a EvalContext,
    values: Vec<Datum>,
    bytes: usize,
    allowance: Allowance,
}

impl<'a> ListOutput<'a> {
    /// Creates an empty list.
    pub(crate) fn new(context: &'a EvalContext) -> Self {
        Self { context, values: Vec::new(), bytes: 0, allowance: Allowance::default() }
    }

    /// Collects values that are computed one at a time.
    pub(crate) fn collect(
        context: &'a EvalContext,
        values: impl IntoIterator<Item = Datum>,
    ) -> Result<Self> {
        let mut list = Self::new(context);
        values.into_iter().try_for_each(|value| list.push(value))?;
        Ok(list)
    }

    /// Appends a value.
    pub(crate) fn push(&mut self, value: Datum) -> Result<()> {
        if self.values.len() == ELEMENTS_MAX {
            return Err(too_large());
        }
        self.bytes += size_of::<Datum>() + heap_bytes(&value);
        self.allowance.cover(self.context, self.bytes)?;
        self.values.push(value);
        Ok(())
    }

    /// Returns the values.
    pub(crate) fn finish(self) -> Vec<Datum> {
        self.values
    }

    /// Returns the values as rows of `width` columns. The rows keep their memory until they are dropped.
    pub(crate) fn into_rows(self, width: usize) -> RowIterator {
        let values = self.values.into_iter();
        Box::new(ListRows { values, width, _allowance: self.allowance })
    }
}

struct ListRows {
    values: std::vec::IntoIter<Datum>,
    width: usize,
    _allowance: Allowance,
}

impl Iterator for ListRows {
    type Item = Result<Vec<Datum>>;

    fn next(&mut self) -> Option<Self::Item> {
        let row: Vec<Datum> = self.values.by_ref().take(self.width).collect();
        (!row.is_empty()).then_some(Ok(row))
    }
}
