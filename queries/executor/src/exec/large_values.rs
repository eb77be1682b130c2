//! Limits the total size of the large values that a statement has computed and still holds.
//!
//! The size limit on a single value does not bound a statement's memory, because a statement can hold any number of
//! values in its expressions and batches. Values are reference-counted, so this module keeps its own reference to each
//! large result. A value is no longer in use once this module's reference is the only one left.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rotabase_projection::memory_pool::{MemoryPool, PoolShare};
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::ScalarFunction;
use rotabase_values::functions::limit::{LARGE_BYTES_MIN, VALUE_BYTES_MAX, too_long};
use rotabase_values::size::heap_bytes;

/// The maximum total size of a statement's large values, in bytes. It allows one value of the maximum size plus some
/// smaller ones.
const HELD_BYTES_MAX: usize = VALUE_BYTES_MAX + (128 << 20);

/// The maximum total size of a call's arguments, in bytes. A function may need twice that size to build its result.
const ARGUMENT_BYTES_MAX: usize = VALUE_BYTES_MAX / 2;

/// A `jsonb` tree takes up to this multiple of its estimated size while a function copies it.
const JSONB_WEIGHT: usize = 3;

/// The large values of one statement, each with its size in bytes. A `jsonb` value counts [`JSONB_WEIGHT`] times its
/// size.
#[derive(Debug, Default)]
pub(crate) struct LargeValues {
    held: Mutex<Vec<(Allocation, usize)>>,
    /// The part of the node's memory that covers `held`.
    share: Mutex<Option<PoolShare>>,
    /// Whether the statement has computed any large value. Most statements never do.
    is_used: AtomicBool,
}

/// A reference to the allocation of a value.
#[derive(Debug)]
enum Allocation {
    Text(Arc<str>),
    Bytes(Arc<[u8]>),
    Other(Arc<dyn std::any::Any + Send + Sync>),
}

impl LargeValues {
    /// Rejects a call whose arguments are too large to be combined, before the function allocates its result. Only
    /// calls with several arguments are checked, and only after the statement has computed a large value.
    #[inline]
    pub(crate) fn check_arguments(&self, arguments: &[Datum]) -> Result<()> {
        if arguments.len() < 2 || !self.is_used.load(Ordering::Relaxed) {
            return Ok(());
        }
        let bytes: usize = arguments.iter().map(|it| weight(it, heap_bytes(it))).sum();
        if bytes > ARGUMENT_BYTES_MAX { Err(exceeded()) } else { Ok(()) }
    }

    /// Estimates the size of a call's result. Unless the function has an estimate, its result is assumed to be as large
    /// as its arguments.
    #[inline]
    pub(crate) fn result_bytes(
        &self,
        function: &ScalarFunction,
        arguments: &[Datum],
    ) -> Result<usize> {
        Ok(match function.estimated_bytes(arguments)? {
            Some(bytes) => bytes,
            None if self.is_used.load(Ordering::Relaxed) && function.result.length() < 0 => {
                arguments.iter().map(heap_bytes).sum()
            }
            None => 0,
        })
    }

    /// Counts a function's result toward the statement's large values if it has at least [`LARGE_BYTES_MIN`] bytes.
    /// Fails with 54000 if a size limit is exceeded, and with 53200 if `pool` is exhausted.
    #[inline]
    pub(crate) fn admit(&self, value: &Datum, pool: &Arc<MemoryPool>) -> Result<()> {
        match heap_bytes(value) {
            bytes if bytes < LARGE_BYTES_MIN => Ok(()),
            bytes if bytes > VALUE_BYTES_MAX => Err(too_long()),
            bytes => self.track(value, weight(value, bytes), pool),
        }
    }

    fn track(&self, value: &Datum, bytes: usize, pool: &Arc<MemoryPool>) -> Result<()> {
        // Each level adds to the size, so only a large value can be too deep.
        if let Datum::Jsonb(json) = value {
            rotabase_values::json::check_depth(json.tree())?;
        }
        let Some(shared) = Allocation::of(value) else { return Ok(()) };
        self.is_used.store(true, Ordering::Relaxed);
        let mut held = self.held.lock();
        held.retain(|(it, _)| it.references() > 1 && it.address() != shared.address());
        held.push((shared, bytes));
        let total: usize = held.iter().map(|(_, bytes)| bytes).sum();
        if total > HELD_BYTES_MAX {
            return Err(exceeded());
        }
        self.share.lock().get_or_insert_with(|| PoolShare::new(pool)).resize(total)
    }
}

/// Reserves the node's memory for a large result before a function allocates it. Building a value takes up to twice its
/// size.
#[inline]
pub(crate) fn reserve_result(bytes: usize, pool: &Arc<MemoryPool>) -> Result<Option<PoolShare>> {
    if !(LARGE_BYTES_MIN..=VALUE_BYTES_MAX).contains(&bytes) {
        return Ok(None);
    }
    let mut share = PoolShare::new(pool);
    share.grow(2 * bytes).map(|()| Some(share))
}

fn weight(value: &Datum, bytes: usize) -> usize {
    if matches!(value, Datum::Jsonb(_)) { bytes.saturating_mul(JSONB_WEIGHT) } else { bytes }
}

fn exceeded() -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "statement holds too many large values")
        .with_detail(
            "A statement can hold about 1 GB of computed values, and combine 512 MB in one call.",
        )
        .with_hint("Compute fewer or smaller values in one statement.")
}

impl Allocation {
    fn of(value: &Datum) -> Option<Self> {
        Some(match value {
            Datum::Text(text) => Self::Text(text.clone().into()),
            Datum::Json(text) => Self::Text(Arc::clone(text)),
            Datum::Bytea(bytes) => Self::Bytes(Arc::clone(bytes)),
            Datum::Jsonb(json) => Self::Other(Arc::<rotabase_values::json::Document>::clone(json)),
            Datum::Array(array) => Self::Other(Arc::<rotabase_values::ArrayValue>::clone(array)),
            _ => return None,
        })
    }

    fn references(&self) -> usize {
        match self {
            Self::Text(it) => Arc::strong_count(it),
            Self::Bytes(it) => Arc::strong_count(it),
            Self::Other(it) => Arc::strong_count(it),
        }
    }

    fn address(&self) -> usize {
        match self {
            Self::Text(it) => Arc::as_ptr(it).addr(),
            Self::Bytes(it) => Arc::as_ptr(it).addr(),
            Self::Other(it) => Arc::as_ptr(it).addr(),
        }
    }
}
