//! The binary format of arrays and records.

use std::sync::Arc;

use super::reader::Reader;
use super::{invalid, read_value, write_metered};
use crate::context::Meter;
use crate::error::{Result, bail, error};
use crate::text::{DIMENSIONS_MAX, ELEMENTS_MAX, check_bounds, too_large, too_many_dimensions};
use crate::{ArrayValue, Datum, PgType};

/// The maximum nesting depth of records.
pub(super) const DEPTH_MAX: usize = 64;

/// Reads an array or a vector.
pub(super) fn read_array(
    ty: PgType,
    reader: &mut Reader<'_>,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    let element = ty.element().ok_or_else(|| invalid("wrong element type"))?;
    let count = reader.i32()?;
    let Ok(count) = usize::try_from(count) else {
        return Err(invalid(format!("invalid number of dimensions: {count}")));
    };
    if count > DIMENSIONS_MAX {
        return Err(too_many_dimensions(count));
    }
    let flags = reader.i32()?;
    if !(0..=1).contains(&flags) {
        return Err(invalid("invalid array flags"));
    }
    let sent = reader.u32()?;
    if sent != element.oid() {
        bail!(
            DATATYPE_MISMATCH,
            "binary data has array element type {sent} ({}) instead of expected {} ({element})",
            PgType::from_oid(sent).map_or("???", PgType::name),
            element.oid()
        );
    }
    let mut dimensions = Vec::with_capacity(count);
    let mut elements_count: usize = 1;
    for _ in 0..count {
        let length = usize::try_from(reader.i32()?).map_err(|_| invalid("invalid array length"))?;
        let lower = reader.i32()?;
        check_bounds(&[(length, lower)])?;
        dimensions.push((length, lower));
        elements_count = elements_count
            .checked_mul(length)
            .filter(|it| *it <= ELEMENTS_MAX)
            .ok_or_else(too_large)?;
    }
    let elements_count = if count == 0 { 0 } else { elements_count };
    if elements_count == 0 && !ty.is_vector() {
        return Ok(Datum::Array(Arc::new(ArrayValue {
            element,
            dimensions: vec![],
            elements: vec![],
        })));
    }
    // Each element needs at least a 4-byte length, so a short message cannot force a large allocation.
    let mut elements = Vec::with_capacity(elements_count.min(reader.len() / 4));
    for _ in 0..elements_count {
        elements.push(read_sized(element, reader, meter)?);
    }
    if ty.is_vector() && (dimensions.len() > 1 || elements.iter().any(Datum::is_null)) {
        return Err(invalid(format!("invalid {} data", ty.typname())));
    }
    let dimensions = if ty.is_vector() { vec![(elements.len(), 0)] } else { dimensions };
    Ok(Datum::Array(Arc::new(ArrayValue { element, dimensions, elements })))
}

/// Reads a length-prefixed value. A length of -1 means null.
fn read_sized(ty: PgType, reader: &mut Reader<'_>, meter: &mut Meter<'_>) -> Result<Datum> {
    let length = reader.i32()?;
    if length == -1 {
        return Ok(Datum::Null);
    }
    let length =
        usize::try_from(length).map_err(|_| invalid("insufficient data left in message"))?;
    let mut inner = Reader::new(reader.take(length)?);
    inner.depth = reader.depth;
    let value = read_value(ty, &mut inner, meter)?;
    meter.step_past(&value)?;
    if inner.is_empty() {
        Ok(value)
    } else {
        Err(invalid("improper binary format in array element 1"))
    }
}

/// Writes an array or a vector.
pub(super) fn write_array(
    array: &ArrayValue,
    ty: PgType,
    out: &mut Vec<u8>,
    meter: &mut Meter<'_>,
) -> Result<()> {
    let element =
        if ty.is_vector() { ty.element().unwrap_or(array.element) } else { array.element };
    let int = |value: usize| i32::try_from(value).unwrap_or(i32::MAX).to_be_bytes();
    let has_null = array.elements.iter().any(Datum::is_null);
    out.extend_from_slice(&int(array.dimensions.len()));
    out.extend_from_slice(&i32::from(has_null).to_be_bytes());
    out.extend_from_slice(&element.oid().to_be_bytes());
    for (length, lower) in &array.dimensions {
        out.extend_from_slice(&int(*length));
        out.extend_from_slice(&lower.to_be_bytes());
    }
    for value in &array.elements {
        write_sized(value, element, out, meter)?;
    }
    Ok(())
}

fn write_sized(value: &Datum, ty: PgType, out: &mut Vec<u8>, meter: &mut Meter<'_>) -> Result<()> {
    if value.is_null() {
        out.extend_from_slice(&(-1_i32).to_be_bytes());
        return Ok(());
    }
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    write_metered(value, ty, out, meter)?;
    let length = i32::try_from(out.len() - start - 4).unwrap_or(i32::MAX);
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    meter.step_past(value)
}

/// Reads a record, in which each field is preceded by its type OID.
pub(super) fn read_record(reader: &mut Reader<'_>, meter: &mut Meter<'_>) -> Result<Datum> {
    let count = reader.i32()?;
    let count =
        usize::try_from(count).map_err(|_| invalid(format!("wrong number of columns: {count}")))?;
    if reader.depth > DEPTH_MAX {
        return Err(error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
            .with_detail(format!("Records may be nested {DEPTH_MAX} levels deep."))
            .with_hint("Send the inner records as separate values."));
    }
    reader.depth += 1;
    let mut fields = Vec::with_capacity(count.min(reader.len() / 8));
    for _ in 0..count {
        let oid = reader.u32()?;
        let ty = PgType::from_oid(oid)
            .ok_or_else(|| invalid(format!("unknown type {oid} in a record")))?;
        fields.push((ty, read_sized(ty, reader, meter)?));
    }
    Ok(Datum::Record(fields.into()))
}

pub(super) fn write_record(
    fields: &[(PgType, Datum)],
    out: &mut Vec<u8>,
    meter: &mut Meter<'_>,
) -> Result<()> {
    out.extend_from_slice(&i32::try_from(fields.len()).unwrap_or(i32::MAX).to_be_bytes());
    for (ty, value) in fields {
        out.extend_from_slice(&ty.oid().to_be_bytes());
        write_sized(value, *ty, out, meter)?;
    }
    Ok(())
}
