//! The `known_airports` relation: the list of airports that is bundled with the server.

use std::sync::Arc;

use rotabase_queries::catalog::KNOWN_AIRPORTS;
use rotabase_queries::error::Result;
use rotabase_queries::exec::ExecContext;
use rotabase_queries::relation::{AccessPath, Column, Index, Relation, RelationSchema, RowScan};
use rotabase_queries::types::Datum;
use rotabase_queries::types::PgType::Text;
use rotabase_sheets::known_airports::{self, KnownAirport};

/// The relation `known_airports`.
#[derive(Debug)]
pub(super) struct KnownAirportsRelation {
    schema: Arc<RelationSchema>,
}

impl KnownAirportsRelation {
    pub(super) fn new() -> Self {
        let columns = vec![
            Column { comment: "Three-letter IATA airport code.", ..Column::required("code", Text) },
            Column { comment: "Four-letter ICAO airport code.", ..Column::nullable("icao", Text) },
            Column { comment: "IANA time zone name.", ..Column::required("time_zone", Text) },
        ];
        let by_code = Index::plain(16861, "known_airports_code_idx", &[0]);
        let schema = RelationSchema {
            indexes: vec![Index { ordered: false, ..by_code }],
            comment: "Codes and time zones of the world's airports, from the list that is bundled with the server.",
            ..RelationSchema::view(16860, KNOWN_AIRPORTS, columns)
        };
        Self { schema: Arc::new(schema) }
    }
}

impl Relation for KnownAirportsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        _: &ExecContext,
        access_path: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let mut airports = known_airports::all();
        if let AccessPath::Index { prefix, .. } = access_path
            && let [Datum::Text(code)] = prefix.as_slice()
        {
            let found = airports.binary_search_by(|it| it.code.as_str().cmp(code));
            airports = found.map_or(&[], |at| &airports[at..=at]);
        }
        Ok(Box::new(KnownAirportScan { airports, columns: columns.to_vec() }))
    }

    fn can_be_shadowed(&self) -> bool {
        true
    }

    fn estimate(&self) -> u64 {
        u64::try_from(known_airports::all().len()).unwrap_or(u64::MAX)
    }

    /// The list is the same at every point in time.
    fn has_past(&self) -> bool {
        true
    }
}

struct KnownAirportScan {
    /// The airports that remain to be returned.
    airports: &'static [KnownAirport],
    columns: Vec<usize>,
}

impl RowScan for KnownAirportScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let batch;
        (batch, self.airports) = self.airports.split_at(rows_max.min(self.airports.len()));
        for airport in batch {
            let row = [Some(airport.code.as_str()), airport.icao, Some(airport.time_zone)];
            out.extend(self.columns.iter().map(|at| row[*at].map_or(Datum::Null, Datum::text)));
        }
        Ok(!self.airports.is_empty())
    }
}
