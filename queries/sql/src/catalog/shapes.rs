//! The schema definitions of the virtual relations: PostgreSQL 15's, column for column, and Rotabase's own.
//!
//! They are parsed from the text files in `shapes/`. Each relation starts with `r` or `v` (table or view), its OID and
//! its name. Its typed columns follow, with `!` for NOT NULL, and then its indexes. Columns of unsupported types, such
//! as the planner statistics, are `text`. The domains of `information_schema` appear as their base types, as on the
//! wire.

use std::sync::{Arc, LazyLock};

use rotabase_executor::relation::{Column, Index, RelationSchema};
use rotabase_values::PgType;

/// The schema definition of a virtual relation.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    /// The relation's name, columns and indexes.
    pub(crate) schema: Arc<RelationSchema>,
    /// `pg_class.relkind`: `r` or `v`.
    pub(crate) kind: u8,
}

/// Returns all virtual relations, in the order of the definition files.
pub(crate) fn all() -> &'static [Shape] {
    &SHAPES
}

/// Returns the `pg_class.relkind` of the virtual relation with this OID.
pub(crate) fn kind(oid: u32) -> Option<u8> {
    SHAPES.iter().find(|shape| shape.schema.oid == oid).map(|shape| shape.kind)
}

static FILES: [(&str, &str); 4] = [
    ("pg_catalog", include_str!("shapes/pg_tables.txt")),
    ("pg_catalog", include_str!("shapes/pg_views.txt")),
    ("information_schema", include_str!("shapes/information_schema.txt")),
    ("rotabase", include_str!("shapes/rotabase.txt")),
];

static SHAPES: LazyLock<Vec<Shape>> =
    LazyLock::new(|| FILES.iter().flat_map(|(schema, text)| read(schema, text)).collect());

fn read(schema: &'static str, text: &'static str) -> Vec<Shape> {
    let mut shapes: Vec<(u8, RelationSchema)> = Vec::new();
    for line in text.lines() {
        let Some(rest) = line.strip_prefix("  ") else {
            shapes.push(head(schema, line));
            continue;
        };
        let (_, relation) = shapes.last_mut().expect("a shape file begins with a relation");
        if let Some(index) = rest.strip_prefix("index ") {
            relation.indexes.extend(read_index(&relation.columns, index));
        } else if let Some(comment) = rest.strip_prefix("comment ") {
            relation.comment = comment;
        } else {
            relation
                .columns
                .extend(rest.split(',').map(str::trim).filter(|it| !it.is_empty()).map(column));
        }
    }
    shapes.into_iter().map(|(kind, schema)| Shape { schema: Arc::new(schema), kind }).collect()
}

fn head(schema: &'static str, line: &'static str) -> (u8, RelationSchema) {
    let mut words = line.split(' ');
    let mut word = || words.next().expect("a relation line has a kind, an OID and a name");
    let kind = word().as_bytes()[0];
    let oid = word().parse().expect("the field is an OID");
    (kind, RelationSchema { schema, ..RelationSchema::view(oid, word(), Vec::new()) })
}

fn column(text: &'static str) -> Column {
    let (name, ty) = text.split_once(' ').expect("a column has a name and a type");
    let not_null = ty.ends_with('!');
    let ty = PgType::from_typname(ty.trim_end_matches('!')).expect("the column type is supported");
    Column { not_null, ..Column::required(name, ty) }
}

/// Parses an index definition of the form `OID name primary|unique|plain columns`. Returns `None` if an indexed column
/// is nullable or its type has no ordering.
fn read_index(columns: &[Column], text: &'static str) -> Option<Index> {
    let mut words = text.splitn(4, ' ');
    let mut word = || words.next().expect("a line has an OID, a name, a kind and columns");
    let (oid, name, kind) = (word().parse().expect("the field is an OID"), word(), word());
    let place = |name: &str| columns.iter().position(|it| it.name == name).expect("a column");
    let places: Vec<usize> = word().split(", ").map(place).collect();
    let ordered = places.iter().all(|place| {
        let column = &columns[*place];
        column.not_null && rotabase_values::is_ordered(column.ty)
    });
    let (unique, primary) = (kind != "plain", kind == "primary");
    ordered.then(|| Index { unique, primary, ..Index::plain(oid, name, &places) })
}
