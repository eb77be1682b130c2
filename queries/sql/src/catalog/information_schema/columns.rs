//! The rows of `information_schema.columns`.

use rotabase_values::{Datum, PgType, typmod};

use super::{database, visible};
use crate::catalog::cell::{int4, text, text_or_null, yes_or_no};
use crate::catalog::definitions;
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[RowGenerator::live("columns", columns)];

fn columns(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for class in visible(scope) {
        for (place, column) in scope.objects.attributes(class).iter().enumerate() {
            let [length, octets, precision, radix, scale, moments] =
                modified_sizes(column.ty, column.typmod);
            rows.push([
                ("table_catalog", database(scope)),
                ("table_schema", text(&class.schema)),
                ("table_name", text(&class.name)),
                ("column_name", text(&column.name)),
                ("ordinal_position", int4(place + 1)),
                (
                    "column_default",
                    text_or_null(
                        column
                            .default
                            .as_deref()
                            .map(|it| definitions::expression(it, scope.settings)),
                    ),
                ),
                ("is_nullable", yes_or_no(!column.not_null)),
                ("data_type", data_type(column.ty)),
                ("character_maximum_length", length),
                ("character_octet_length", octets),
                ("numeric_precision", precision),
                ("numeric_precision_radix", radix),
                ("numeric_scale", scale),
                ("datetime_precision", moments),
                ("udt_catalog", database(scope)),
                ("udt_schema", text("pg_catalog")),
                ("udt_name", text(column.ty.typname())),
                ("dtd_identifier", text((place + 1).to_string())),
                ("is_self_referencing", yes_or_no(false)),
                ("is_identity", yes_or_no(false)),
                ("identity_cycle", yes_or_no(false)),
                ("is_generated", text(if column.generated.is_some() { "ALWAYS" } else { "NEVER" })),
                ("generation_expression", text_or_null(column.generated.as_deref())),
                ("is_updatable", yes_or_no(class.is_writable())),
            ]);
        }
    }
}

/// Returns a type's name for `data_type`, where every array type is `ARRAY`.
pub(super) fn data_type(ty: PgType) -> Datum {
    text(if ty.is_array() || ty.is_vector() { "ARRAY" } else { ty.name() })
}

/// Returns a type's maximum length in characters, followed by its [`sizes`], under a type modifier.
fn modified_sizes(ty: PgType, modifier: i32) -> [Datum; 6] {
    let [mut octets, mut precision, radix, mut scale, mut moments] = sizes(ty);
    let mut length = Datum::Null;
    match (ty, typmod::length(modifier), typmod::precision_and_scale(modifier)) {
        (PgType::Varchar | PgType::Bpchar, Some(characters), _) => {
            (length, octets) = (int4(characters), int4(characters * 4));
        }
        (PgType::Numeric, _, Some((digits, places))) => {
            (precision, scale) = (int4(digits), int4(places));
        }
        (PgType::Time | PgType::TimeTz | PgType::Timestamp | PgType::TimestampTz, ..)
            if modifier >= 0 =>
        {
            moments = int4(modifier);
        }
        _ => {}
    }
    [length, octets, precision, radix, scale, moments]
}

/// Returns a type's maximum octet length, numeric precision, radix, scale and datetime precision. Each is null if it
/// does not apply.
fn sizes(ty: PgType) -> [Datum; 5] {
    let mut sizes = [Datum::Null, Datum::Null, Datum::Null, Datum::Null, Datum::Null];
    let mut number = |precision: i32, scale: Datum| {
        sizes[1] = int4(precision);
        sizes[2] = int4(2);
        sizes[3] = scale;
    };
    match ty {
        PgType::Int2 => number(16, int4(0)),
        PgType::Int4 => number(32, int4(0)),
        PgType::Int8 => number(64, int4(0)),
        PgType::Float4 => number(24, Datum::Null),
        PgType::Float8 => number(53, Datum::Null),
        PgType::Numeric => sizes[2] = int4(10),
        PgType::Text | PgType::Varchar | PgType::Bpchar => sizes[0] = int4(1 << 30),
        PgType::Date => sizes[4] = int4(0),
        PgType::Time
        | PgType::TimeTz
        | PgType::Timestamp
        | PgType::TimestampTz
        | PgType::Interval => sizes[4] = int4(6),
        _ => {}
    }
    sizes
}
