//! The cost of a call, which determines whether a thread that serves other sessions may make it.

use super::estimate::digits;
use crate::size::heap_bytes;
use crate::text::Expansion;
use crate::{Datum, PgType};

/// The steps of any call. One step takes about as long as scanning one byte.
const CALL_STEPS: usize = 32;

/// The total size of a call's arguments, in bytes, beyond which no call is cheap.
const ARGUMENT_BYTES_MAX: usize = 16 << 10;

/// A call counts the size of its largest argument times that of the others, divided by this. Functions such as `LIKE`
/// and `@>` only need the full product for rare arguments.
const PRODUCT_DIVISOR: usize = 32;

/// Converting a number takes quadratic time, which matters beyond this many digits.
const LINEAR_DIGITS_MAX: usize = 256;

/// The bound on the duration of a function's calls.
#[derive(Clone, Copy, Debug)]
pub enum Cost {
    /// No bound is known, which is the default. The function must poll for cancellation in its long loops.
    Unbounded,
    /// The duration grows at most with the product of the arguments' sizes, plus the estimated size of the result. A
    /// set-returning function must also produce each row in that time.
    Cheap,
    /// The function is cheap for the arguments that pass the test.
    CheapIf(fn(&[Datum]) -> bool),
}

impl Cost {
    /// Estimates the work of a call in steps. Returns `usize::MAX` if it has no bound.
    #[inline]
    pub fn steps(self, arguments: &[Datum]) -> usize {
        if matches!(self, Self::Unbounded) {
            return usize::MAX;
        }

        let (mut total, mut largest) = (0_usize, 0);
        for bytes in arguments.iter().map(operand_bytes) {
            (total, largest) = (total.saturating_add(bytes), largest.max(bytes));
        }
        // The size comes first, because a function's test may read its arguments.
        if total > ARGUMENT_BYTES_MAX || matches!(self, Self::CheapIf(test) if !test(arguments)) {
            return usize::MAX;
        }
        CALL_STEPS + total + largest * (total - largest) / PRODUCT_DIVISOR
    }
}

/// Returns the size of a value, with its numbers written out in full.
#[inline]
fn operand_bytes(value: &Datum) -> usize {
    match value {
        Datum::Numeric(_) | Datum::Json(_) | Datum::Array(_) | Datum::Record(_) => {
            expanded_bytes(value)
        }
        _ => heap_bytes(value),
    }
}

fn expanded_bytes(value: &Datum) -> usize {
    let part = |sum: usize, part| {
        sum.saturating_add(size_of::<Datum>()).saturating_add(operand_bytes(part))
    };
    match value {
        Datum::Numeric(number) => number_bytes(digits(number)),
        Datum::Json(text) if text.len() <= ARGUMENT_BYTES_MAX => {
            number_bytes(Expansion::steps_of(PgType::Jsonb, text)).saturating_add(text.len())
        }
        Datum::Array(array) if array.elements.len() > ARGUMENT_BYTES_MAX => usize::MAX,
        Datum::Array(array) => array.elements.iter().fold(0, part),
        Datum::Record(fields) => fields.iter().map(|(_, field)| field).fold(0, part),
        _ => heap_bytes(value),
    }
}

fn number_bytes(digits: usize) -> usize {
    digits.saturating_mul(1 + digits / LINEAR_DIGITS_MAX)
}
