//! Transcodes the text inside binary values for clients whose encoding is not UTF-8.

use super::nested::DEPTH_MAX;
use crate::context::Meter;
use crate::error::Result;
use crate::{Datum, Encoding, PgType};

/// Transcodes one string and appends it to the output.
type Convert<'a> = &'a dyn Fn(&[u8], &mut Vec<u8>) -> Result<()>;

/// Transcodes the text in a binary value from the client encoding to UTF-8.
pub fn decode(ty: PgType, bytes: &[u8], encoding: Encoding) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(bytes.len());
    recode(ty, bytes, &mut out, DEPTH_MAX + 1, &|text, out| {
        out.extend_from_slice(encoding.decode(text)?.as_bytes());
        Ok(())
    })?;
    Ok(out)
}

/// Decodes a binary value whose text is in the client encoding.
pub fn read(ty: PgType, bytes: &[u8], encoding: Encoding) -> Result<Datum> {
    read_metered(ty, bytes, encoding, &mut Meter::for_input(bytes.len()))
}

/// Like [`read`], for a statement. `meter` counts the memory of parsed JSON and JSON paths, and interrupts the decoding.
pub fn read_metered(
    ty: PgType,
    bytes: &[u8],
    encoding: Encoding,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    if encoding.is_utf8() {
        return super::read_metered(ty, bytes, meter);
    }
    super::read_metered(ty, &decode(ty, bytes, encoding)?, meter)
}

/// Transcodes the text in a binary value from UTF-8 to the client encoding.
pub fn encode(ty: PgType, bytes: &[u8], encoding: Encoding) -> Result<Vec<u8>> {
    let mut out = Vec::with_capacity(bytes.len());
    recode(ty, bytes, &mut out, usize::MAX, &|text, out| {
        encoding.encode(&String::from_utf8_lossy(text), out)
    })?;
    Ok(out)
}

/// Copies a value and transcodes its text. Malformed framing is copied unchanged, for the value's decoder to report.
/// So are the records below the first `levels` levels.
fn recode(
    ty: PgType,
    bytes: &[u8],
    out: &mut Vec<u8>,
    levels: usize,
    convert: Convert<'_>,
) -> Result<()> {
    match ty {
        PgType::Text
        | PgType::Varchar
        | PgType::Bpchar
        | PgType::Name
        | PgType::Unknown
        | PgType::Cstring
        | PgType::Json => convert(bytes, out),
        PgType::Jsonb | PgType::Jsonpath if !bytes.is_empty() => {
            out.push(bytes[0]);
            convert(&bytes[1..], out)
        }
        PgType::Record if levels > 0 => record(bytes, out, levels - 1, convert),
        _ if ty.is_array() => array(ty, bytes, out, levels, convert),
        _ => {
            out.extend_from_slice(bytes);
            Ok(())
        }
    }
}

/// Transcodes an array. The layout is dimension count, flags, element type, two integers per dimension, then elements.
fn array(
    ty: PgType,
    bytes: &[u8],
    out: &mut Vec<u8>,
    levels: usize,
    convert: Convert<'_>,
) -> Result<()> {
    let dimensions = bytes.first_chunk::<4>().map_or(0, |it| i32::from_be_bytes(*it));
    let head = usize::try_from(dimensions).ok().and_then(|it| it.checked_mul(8)?.checked_add(12));
    let (Some((head, mut rest)), Some(element)) =
        (head.and_then(|it| bytes.split_at_checked(it)), ty.element())
    else {
        out.extend_from_slice(bytes);
        return Ok(());
    };
    out.extend_from_slice(head);
    while !rest.is_empty() {
        rest = sized(element, rest, out, levels, convert)?;
    }
    Ok(())
}

/// Transcodes a record. The layout is the field count, then each field's type and value.
fn record(bytes: &[u8], out: &mut Vec<u8>, levels: usize, convert: Convert<'_>) -> Result<()> {
    let Some((count, mut rest)) = bytes.split_at_checked(4) else {
        out.extend_from_slice(bytes);
        return Ok(());
    };
    out.extend_from_slice(count);
    while let Some((oid, field)) = rest.split_first_chunk::<4>() {
        out.extend_from_slice(oid);
        let ty = PgType::from_oid(u32::from_be_bytes(*oid)).unwrap_or(PgType::Bytea);
        rest = sized(ty, field, out, levels, convert)?;
    }
    out.extend_from_slice(rest);
    Ok(())
}

/// Transcodes a length-prefixed value and returns the remaining input.
fn sized<'a>(
    ty: PgType,
    bytes: &'a [u8],
    out: &mut Vec<u8>,
    levels: usize,
    convert: Convert<'_>,
) -> Result<&'a [u8]> {
    let value = bytes.split_first_chunk::<4>().and_then(|(length, rest)| {
        let length = usize::try_from(i32::from_be_bytes(*length)).ok()?;
        rest.split_at_checked(length)
    });
    let Some((value, rest)) = value else {
        // Null, or malformed.
        let (length, rest) = bytes.split_at(bytes.len().min(4));
        out.extend_from_slice(length);
        return Ok(rest);
    };
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    recode(ty, value, out, levels, convert)?;
    let length = i32::try_from(out.len() - start - 4).unwrap_or(i32::MAX);
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    Ok(rest)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ArrayValue;
    use crate::binary::write;

    #[test]
    fn transcodes_text_in_scalars_arrays_and_records() {
        let latin1 = Encoding::find("latin1").unwrap();
        let texts = vec![Datum::text("Zürich"), Datum::Null, Datum::text("Genève")];
        let array = Datum::Array(Arc::new(ArrayValue {
            element: PgType::Text,
            dimensions: vec![(3, 1)],
            elements: texts,
        }));
        for (value, ty) in [
            (Datum::text("Zürich"), PgType::Text),
            (array.clone(), PgType::TextArray),
            (
                Datum::Record(
                    [(PgType::Int4, Datum::Int4(252)), (PgType::TextArray, array)].into(),
                ),
                PgType::Record,
            ),
        ] {
            let mut utf8 = Vec::new();
            write(&value, ty, &mut utf8);
            let sent = encode(ty, &utf8, latin1).unwrap();
            assert!(sent.len() < utf8.len() && sent.windows(6).any(|it| it == b"Z\xfcrich"));
            assert_eq!(decode(ty, &sent, latin1).unwrap(), utf8);
            assert!(read(ty, &sent, latin1).is_ok());
        }
    }

    #[test]
    fn malformed_values_pass_through_unchanged() {
        let latin1 = Encoding::find("latin1").unwrap();
        for bytes in [&b""[..], b"\0\0", b"\0\0\0\x01", b"\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\0\0"] {
            for ty in [PgType::TextArray, PgType::Record] {
                assert_eq!(decode(ty, bytes, latin1).unwrap(), bytes);
            }
        }
        assert_eq!(decode(PgType::Jsonb, b"", latin1).unwrap(), b"");
    }
}
