//! Predicts the size of a pattern in the `regex` crate, which only reports an excess after it has used the memory.

use super::parse::{Ast, Parsed};

/// The size limit of a pattern compiled by the crate, in bytes for one direction.
pub(super) const COMPILED_BYTES_MAX: usize = 10 << 20;

/// The bytes of a state that consumes no character.
const STATE_BYTES: usize = 32;

/// The bytes of `.*?`, which may replace a back reference.
const ANY_TEXT_BYTES: usize = 1200;

/// Returns the bytes of the compiled translation in one direction, or `None` if they exceed the limit.
pub(super) fn predict(parsed: &Parsed) -> Option<usize> {
    Some(bytes(&parsed.ast, &mut vec![0; parsed.groups + 1])).filter(|it| *it <= COMPILED_BYTES_MAX)
}

/// Returns the bytes of an expression, and records those of its capture groups.
fn bytes(ast: &Ast, groups: &mut [usize]) -> usize {
    match ast {
        Ast::Set(set) => set.compiled_bytes(),
        Ast::Assert(_) | Ast::Look { .. } => STATE_BYTES,
        Ast::Back(number) => groups[*number].max(ANY_TEXT_BYTES),
        Ast::Group(inner, number) => {
            let bytes = bytes(inner, groups).saturating_add(STATE_BYTES);
            if let Some(number) = number {
                groups[*number] = bytes;
            }
            bytes
        }
        Ast::Repeat(inner, quantifier) => {
            let copies = quantifier.max.unwrap_or(quantifier.min).max(1);
            bytes(inner, groups).saturating_add(STATE_BYTES).saturating_mul(copies)
        }
        Ast::Concat(parts) | Ast::Alternate(parts) => {
            parts.iter().map(|part| bytes(part, groups)).fold(STATE_BYTES, usize::saturating_add)
        }
    }
}
