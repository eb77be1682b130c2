//! Parses one field of COPY input. Like a cast, it draws on the node's memory before it builds a large value.

use rotabase_queries::error::Result;
use rotabase_queries::sql::CopyColumns;
use rotabase_queries::types::binary::{self, recode};
use rotabase_queries::types::context::Meter;
use rotabase_queries::types::text::{self, Expansion, ReadContext};
use rotabase_queries::types::{Datum, Encoding, PgType};

/// Parses a field of the text or CSV format.
#[inline]
pub(crate) fn read_text(
    ty: PgType,
    field: &str,
    context: &ReadContext<'_>,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    meter.count(Expansion::before_parsing(ty, field).bytes)?;
    text::read_metered(ty, field, context, meter)
}

/// Decodes a field of the binary format.
#[inline]
pub(crate) fn read_binary(
    ty: PgType,
    field: &[u8],
    encoding: Encoding,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    // The parser of `jsonb` counts its tree itself.
    if ty != PgType::Jsonb {
        meter.count(binary::expansion(ty, field).bytes)?;
    }
    recode::read_metered(ty, field, encoding, meter)
}

/// Returns whether an option such as `FORCE_NULL` applies to the field at index `at`.
pub(crate) fn applies_to(option: &CopyColumns, at: usize) -> bool {
    match option {
        CopyColumns::None => false,
        CopyColumns::All => true,
        CopyColumns::Some(positions) => positions.contains(&at),
    }
}
