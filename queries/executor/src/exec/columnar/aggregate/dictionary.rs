//! Dictionary encoding of computed values, so that values of any type can be group keys of a fixed width.

use parking_lot::Mutex;
use rotabase_projection::column::{Column, ColumnKind, Values, index};
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};

use crate::exec::environment::ExecState;
use crate::exec::row_table::RowTable;

/// Numbers the distinct values of a column. All reader threads share it, and each locks it once per chunk.
#[derive(Debug)]
pub(super) struct Dictionary {
    values: Mutex<RowTable>,
    /// Whether the numbers are decoded again. Equal values must then also look the same, unlike `1.0` and `1.00`.
    is_decoded: bool,
}

impl Dictionary {
    pub(super) fn new(is_decoded: bool, statement: &ExecState) -> Self {
        Self { values: Mutex::new(RowTable::new(1, statement)), is_decoded }
    }

    /// Replaces each value of a column of the kind `Any` by its number, an `int4`. Returns `None` if the dictionary does
    /// not fit in memory, or if decoding would not return the same value.
    pub(super) fn encode(&self, column: &Column) -> Result<Option<Column>> {
        const UNUSED: i32 = -1;
        let Values::Placed(places, values) = &column.values else { return Ok(None) };
        let mut numbers = vec![UNUSED; values.len()];
        for (row, place) in places.iter().enumerate() {
            if !column.is_null(row) {
                numbers[index(*place)] = 0;
            }
        }
        let mut table = self.values.lock();
        for (number, value) in numbers.iter_mut().zip(values.iter()).filter(|it| *it.0 != UNUSED) {
            let Some((found, is_new)) = table.try_insert(std::slice::from_ref(value))? else {
                return Ok(None);
            };
            let differs = self.is_decoded && !is_new && !looks_same(&table.row(found)[0], value);
            match i32::try_from(found) {
                Ok(found) if !differs => *number = found,
                _ => return Ok(None),
            }
        }
        drop(table);
        let encoded = places.iter().map(|place| numbers.get(index(*place)).copied().unwrap_or(0));
        let values = Values::Int4(encoded.collect());
        Ok(Some(Column { kind: ColumnKind::Int4, values, nulls: column.nulls.clone() }))
    }

    /// Replaces each number that [`Dictionary::encode`] assigned by its value, and keeps nulls.
    pub(super) fn decode(&self, numbers: &mut [Datum]) {
        let table = self.values.lock();
        for value in numbers {
            if let Datum::Int4(number) = *value {
                *value = table.row(index(number.cast_unsigned()))[0].clone();
            }
        }
    }
}

/// Returns whether two equal values are known to have the same text format.
fn looks_same(left: &Datum, right: &Datum) -> bool {
    match (left, right) {
        (Datum::Numeric(l), Datum::Numeric(r)) => l.scale() == r.scale(),
        (Datum::Interval(l), Datum::Interval(r)) => (l.months, l.days) == (r.months, r.days),
        (Datum::Float4(l), Datum::Float4(r)) => l.to_bits() == r.to_bits(),
        (Datum::Float8(l), Datum::Float8(r)) => l.to_bits() == r.to_bits(),
        (Datum::Array(l), Datum::Array(r)) => {
            l.element != PgType::Bpchar
                && l.elements.iter().zip(&r.elements).all(|(l, r)| looks_same(l, r))
        }
        (Datum::Jsonb(_) | Datum::Record(_), _) => false,
        _ => true,
    }
}
