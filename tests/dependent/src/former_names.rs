//! Uses the items of earlier releases that are now deprecated.

#![expect(deprecated, reason = "these are the deprecated items")]

use std::collections::VecDeque;
use std::path::Path;

use rotabase_database::backup::{self, SurvivorKind};
use rotabase_database::session::SessionApi;
use rotabase_database::{Database, Result, Uuid, cluster};
use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::{Leg, LegId, Schedule};
use rotabase_queries::projection::{LegEdit, Snapshot};
use rotabase_queries::types::Datum;
use rotabase_queries::undo::Stopped;
use rotabase_raft::WriteError;
use rotabase_raft::transport::{AppendAnswers, AppendResponses};
use rotabase_raft::type_config::{Machine, MachineId};

const INSERT_LEG: &str = "
    INSERT INTO legs (carrier, flight_number, day_of_origin,
                      departure_airport, arrival_airport, departure_time, arrival_time)
    VALUES ('LH', $1, '2026-03-29', 'FRA', 'MUC', '2026-03-29 08:00Z', '2026-03-29 09:00Z')
    RETURNING id";

const _: fn(AppendAnswers<'static>) -> AppendResponses<'static> = |responses| responses;

/// Creates the directory `former` in the working directory.
pub async fn check() -> Result<()> {
    let directory = Path::new("former");
    let db = Database::open(directory).await?;
    leg_history(&db).await?;
    pipelined_statements(&db).await?;
    db.close().await;
    assert!(!cluster::is_damaged(directory));
    assert!(matches!(backup::inspect_directory(directory)?.kind, SurvivorKind::Alone));

    let leader = Machine { id: MachineId(3), address: String::new() };
    let error = WriteError::<Schedule>::NotLeader { shard: ShardId(0), leader };
    assert!(matches!(
        error,
        WriteError::NotLeader { leader: Machine { id: MachineId(3), .. }, .. }
    ));
    Ok(())
}

async fn leg_history(db: &Database) -> Result<()> {
    let conn = db.connect()?;
    let deleted = LegId(conn.query_one(INSERT_LEG, &[&100]).await?.get(0));
    conn.query_one(INSERT_LEG, &[&101]).await?;
    conn.batch_execute("UPDATE legs SET arrival_airport = 'HAM'").await?;
    conn.execute("DELETE FROM legs WHERE id = $1", &[&deleted.0]).await?;
    // A query waits until the projections have the deletion.
    let newest = "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1";
    let deletion: Uuid = conn.query_one(newest, &[]).await?.get(0);
    let snapshot: Snapshot = db.projections().snapshot();
    let arrival = |leg: &Leg| leg.arrival_airport.to_string();

    let edits: Vec<LegEdit> =
        snapshot.leg_edits([deleted].into_iter(), snapshot.newest()).expect("edits");
    assert_eq!(edits.iter().map(|edit| arrival(&edit.leg)).collect::<Vec<_>>(), ["MUC", "HAM"]);
    let earlier = snapshot.leg_edits([deleted].into_iter(), edits[0].timestamp).expect("edits");
    assert_eq!(earlier.len(), 1);

    let never: Stopped<'_> = &|| false;
    let legs = snapshot.deleted_legs(never).expect("deleted legs");
    assert_eq!(
        legs.iter().map(|leg| (leg.id, arrival(leg))).collect::<Vec<_>>(),
        [(deleted, "HAM".to_owned())]
    );

    let change = snapshot.change(deletion).expect("a lookup").expect("the deletion");
    let mut entries = 0;
    let mut count = |_: &_| {
        entries += 1;
        Ok(())
    };
    snapshot.visit_change(&change, &mut count).expect("entries");
    assert_eq!(entries, 1);
    Ok(())
}

async fn pipelined_statements(db: &Database) -> Result<()> {
    let mut session = db.session("rotabase")?;
    let insert = session.prepare("INSERT INTO rotations (name) VALUES ($1)", &[]).await?;
    assert!(session.takes_series(&insert));
    let mut runs = VecDeque::from(["R1", "R2"].map(|name| vec![Datum::Text(name.into())]));
    while !runs.is_empty() {
        for result in session.execute_series(&insert, &mut runs).await {
            result?;
        }
    }
    let count = db.connect()?.query_one("SELECT count(*) FROM rotations", &[]).await?;
    assert_eq!(count.get::<_, i64>(0), 2);
    Ok(())
}
