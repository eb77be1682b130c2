//! The text formats of `tid` (a row location) and `pg_lsn` (a log position). Each packs two numbers into an `i64`.

use super::invalid_syntax;
use super::number::write_u64;
use crate::PgType;
use crate::error::Result;

/// The number of low bits of a `tid` that hold the offset within the block.
const OFFSET_BITS: u32 = 16;

/// Reads a `tid`: `(block,offset)`.
pub(super) fn read_tid(text: &str) -> Result<i64> {
    let number = |text: &str| text.trim_start_matches(|it: char| it.is_ascii_whitespace()).parse();
    let found = text.split_once('(').and_then(|(_, inner)| {
        let (block, rest) = inner.split_once(',')?;
        let (offset, _) = rest.split_once(')')?;
        let block: i64 = number(block).ok()?;
        // As in PostgreSQL, a negative block number wraps around modulo 2^32.
        let block =
            u32::try_from(block).ok().or_else(|| i32::try_from(block).ok().map(i32::cast_unsigned));
        let offset = u16::try_from(number(offset).ok()?).ok()?;
        Some(tid(block?, offset))
    });
    found.ok_or_else(|| invalid_syntax(PgType::Tid, text))
}

/// Packs a block number and an offset into a `tid`.
pub(crate) fn tid(block: u32, offset: u16) -> i64 {
    (i64::from(block) << OFFSET_BITS) | i64::from(offset)
}

/// Splits a `tid` into its block number and offset.
pub(crate) fn tid_parts(value: i64) -> (u32, u16) {
    let part = |value: i64| u32::try_from(value).unwrap_or(u32::MAX);
    let offset = u16::try_from(value & i64::from(u16::MAX)).unwrap_or(u16::MAX);
    (part(value >> OFFSET_BITS), offset)
}

/// Writes a `tid`.
pub(super) fn write_tid(value: i64, out: &mut Vec<u8>) {
    let (block, offset) = tid_parts(value);
    out.push(b'(');
    write_u64(u64::from(block), out);
    out.push(b',');
    write_u64(u64::from(offset), out);
    out.push(b')');
}

/// Reads a `pg_lsn`: two hexadecimal numbers of 32 bits.
pub(super) fn read_lsn(text: &str) -> Result<i64> {
    let number = |text: &str| {
        let digits = (1..=8).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_hexdigit());
        digits.then(|| u64::from_str_radix(text, 16).ok()).flatten()
    };
    let parts = text.split_once('/');
    let found = parts.and_then(|(high, low)| Some((number(high)? << 32) | number(low)?));
    found.map(u64::cast_signed).ok_or_else(|| invalid_syntax(PgType::PgLsn, text))
}

/// Writes a `pg_lsn`.
pub(super) fn write_lsn(value: i64, out: &mut Vec<u8>) {
    let value = value.cast_unsigned();
    out.extend_from_slice(format!("{:X}/{:X}", value >> 32, value & 0xffff_ffff).as_bytes());
}
