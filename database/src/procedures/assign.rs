//! `CALL assign_open_rotations()`.

use std::sync::Arc;

use rotabase_queries::error::Result;
use rotabase_queries::planning::{LeftBecause, assign};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::Request;

use super::{add_notice, check_privileges, counted, first_lines};
use crate::copy::{CommandSink, store_planned};
use crate::roles::Privilege::{Insert, Select};
use crate::session::access::Access;
use crate::session::running;

/// Assigns each rotation without an airplane to a suitable airplane that is free at that time.
pub(super) async fn assign_open_rotations(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    check_privileges(access, &[(Select, "legs"), (Insert, "airplane_rotations")])?;
    access.require_planning("assigning several rotations to an airplane")?;
    let plan = |snapshot: &Snapshot, output: &mut CommandSink| {
        let assigned = assign(snapshot)?;
        let requests = assigned.commands().map(|it| Request::new(it.id, it.command));
        output.send(0, requests)?;
        let left = assigned.left.len();
        let rotations = counted(assigned.airplanes.len(), "rotation");
        let mut message = format!("{rotations} assigned to airplanes");
        if left > 0 {
            message = format!("{message}; {} left unassigned", counted(left, "rotation"));
        }
        let lines = assigned.left.iter().map(|(name, why)| format!("{name}: {}", reason(*why)));
        add_notice(output, message, &first_lines(left, lines));
        Ok(())
    };
    store_planned(access, "airplane_rotations", Arc::new(plan), statement).await
}

fn reason(why: LeftBecause) -> String {
    match why {
        LeftBecause::NoType => "its legs have no aircraft type in common".to_owned(),
        LeftBecause::NoAirplane(ty) => format!("there is no airplane of type {ty}"),
        LeftBecause::NoneFree(ty) => format!("no airplane of type {ty} is available at that time"),
        LeftBecause::NoneThere(ty, airport) => {
            format!(
                "no airplane of type {ty} is available at {airport} without breaking continuity"
            )
        }
    }
}
