//! Implements `Relation` for the virtual relations by pairing each schema definition with its row generator.

use std::sync::Arc;

use rotabase_executor::exec::ExecContext;
use rotabase_executor::relation::{AccessPath, Relation, RelationSchema, RowScan};
use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};

use super::generator::{RowGenerator, Scope, Source};
use super::shapes::{self, Shape};
use super::system::System;
use super::table::{Table, TableBuilder};
use super::{information_schema, pg, rotabase, static_rows};

/// A virtual relation. Without a generator, it has the static rows from `data/rows.txt`, if any.
#[derive(Debug)]
pub(crate) struct SystemRelation {
    shape: &'static Shape,
    /// The relation's index in `shapes::all()`.
    place: usize,
    maker: Option<&'static RowGenerator>,
}

/// Returns all virtual relations.
pub(crate) fn all() -> Vec<Arc<dyn Relation>> {
    debug_assert_eq!(unused_generator(), None, "a row generator names no relation");

    let relation = |place| -> Arc<dyn Relation> { Arc::new(SystemRelation::at(place)) };
    (0..shapes::all().len()).map(relation).collect()
}

/// Returns the row generators of a schema.
fn generators(schema: &str) -> impl Iterator<Item = &'static RowGenerator> + use<> {
    static OWN: &[&[RowGenerator]] = &[rotabase::GENERATORS];
    let groups = match schema {
        "pg_catalog" => pg::GENERATORS,
        "information_schema" => information_schema::GENERATORS,
        _ => OWN,
    };
    groups.iter().copied().flatten()
}

/// Returns the name of a generator without a relation. A misspelled name would leave the intended relation empty.
fn unused_generator() -> Option<&'static str> {
    let has_relation = |schema: &str, name: &str| {
        shapes::all().iter().any(|shape| shape.schema.name == name && shape.schema.schema == schema)
    };
    ["pg_catalog", "information_schema", "rotabase"].into_iter().find_map(|schema| {
        generators(schema).map(|maker| maker.name).find(|name| !has_relation(schema, name))
    })
}

/// Returns the rows of a `pg_catalog` relation, projected to the named columns. A column that it lacks is null.
pub(crate) fn rows_of(
    context: &EvalContext,
    relation: &str,
    columns: &[(&str, PgType)],
) -> Vec<Vec<Datum>> {
    let is_meant =
        |shape: &Shape| shape.schema.schema == "pg_catalog" && shape.schema.name == relation;
    let Some(place) = shapes::all().iter().position(is_meant) else { return Vec::new() };
    let relation = SystemRelation::at(place);
    let table = relation.table(context);
    let of = |name: &str| relation.shape.schema.columns.iter().position(|it| it.name == name);
    let places: Vec<Option<usize>> = columns.iter().map(|(name, _)| of(name)).collect();
    let row = |row: usize| {
        let row = table.row(row);
        places.iter().map(|place| place.map_or(Datum::Null, |place| row[place].clone())).collect()
    };
    (0..table.len()).map(row).collect()
}

impl SystemRelation {
    /// Creates the relation for the shape at index `place`.
    fn at(place: usize) -> Self {
        let shape = &shapes::all()[place];
        let maker = generators(shape.schema.schema).find(|maker| maker.name == shape.schema.name);
        Self { shape, place, maker }
    }

    fn table(&self, context: &EvalContext) -> Arc<Table> {
        let system = System::of(&context.settings);
        let objects = system.objects_for(&context.settings);
        let schema = &self.shape.schema;
        let build = || {
            let mut rows = TableBuilder::new(schema);
            match self.maker.map(|it| it.source) {
                None if schema.schema == "pg_catalog" => {
                    rows.push_text(static_rows::of(&schema.name));
                }
                None => {}
                Some(Source::Names(make)) => make(&objects, &mut rows),
                Some(Source::Live(make)) => {
                    let (state, settings) = (system.state(), &*context.settings);
                    make(&Scope { objects: &objects, state, settings, context }, &mut rows);
                }
            }
            rows.finish()
        };
        let is_live = self.maker.is_some_and(|it| matches!(it.source, Source::Live(_)));
        if is_live { Arc::new(build()) } else { objects.table(self.place, build) }
    }
}

impl Relation for SystemRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.shape.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        self.table(&context.eval).scan(access, columns)
    }

    fn estimate(&self) -> u64 {
        match &*self.shape.schema.name {
            "pg_attribute" | "pg_proc" | "columns" | "pg_depend" => 3000,
            "pg_class" | "pg_operator" | "pg_index" | "pg_cast" | "tables" => 400,
            _ if self.maker.is_some() => 100,
            _ => 10,
        }
    }
}
