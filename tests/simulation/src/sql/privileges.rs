//! Checks that a GRANT or a REVOKE applies to each statement that begins after its acknowledgement, on any member.
//!
//! The member of the role's session gets the change late or is cut off, so its own catalog is outdated.

use std::time::Duration;

use futures::future::join;
use rotabase_raft::type_config::NodeId;
use tokio::time::{Instant, sleep};

use super::session::{OpenSession, SUPERUSER};
use crate::Simulation;
use crate::host::Role;

const ROLES: &str =
    "CREATE ROLE planners; GRANT ALL ON airports TO planners; CREATE ROLE planner LOGIN";

/// The ways to give the role its privileges, and to take them away.
const CHANGES: [[&str; 2]; 2] = [
    ["GRANT ALL ON airports TO planner", "REVOKE ALL ON airports FROM planner"],
    ["GRANT planners TO planner", "REVOKE planners FROM planner"],
];

/// Statements that need those privileges.
const USES: [&str; 3] = [
    "SELECT code FROM airports",
    "SELECT code FROM airports WHERE code = 'FRA' FOR UPDATE",
    "INSERT INTO airports (code) VALUES ('HAM') ON CONFLICT DO NOTHING",
];

const INSUFFICIENT_PRIVILEGE: &str = "42501";

/// A pause after which all members have the first grant, even if it was not announced.
const REPLICATION_TIME: Duration = Duration::from_millis(200);

/// Revokes and grants privileges for a session on each member in turn. A change that fails after a fault ends the check.
pub(super) async fn check(simulation: &Simulation) -> Result<(), String> {
    let Simulation { world, conditions, random, .. } = simulation;
    let mut members = world.processes(Role::Member);
    let [grant, revoke] = *random.pick(&CHANGES);
    let created =
        OpenSession::new(world, &members[0], SUPERUSER).run(format!("{ROLES}; {grant}")).await;
    created.map_err(|error| format!("a healthy node cannot create roles: {error:?}"))?;
    sleep(REPLICATION_TIME).await;

    for _ in 0..members.len() {
        members.rotate_left(1);
        let admin = OpenSession::new(world, &members[members.len() - 1], SUPERUSER);
        let planner = OpenSession::new(world, &members[0], "planner");
        // This run caches the plan, which must not keep the privilege.
        let statement = *random.pick(&USES);
        match planner.run(statement).await {
            Err(error) if !error.is_outage() => return Err(format!("`{statement}` got {error:?}")),
            _ => {}
        }

        for (change, expected) in [(revoke, Some(INSUFFICIENT_PRIVILEGE)), (grant, None)] {
            let has_fault = planner.node_id != admin.node_id;
            if has_fault {
                keep_behind(simulation, planner.node_id, expected.is_some());
            }
            match admin.run(change).await {
                Ok(_) => {}
                Err(error) if has_fault && error.is_outage() => return Ok(()),
                Err(error) => return Err(format!("`{change}` got {error:?}")),
            }

            let healing = async {
                sleep(random.milliseconds(10, 50)).await;
                conditions.clear();
            };
            let (result, ()) = join(planner.run(statement), healing).await;
            let error = result.as_ref().err();
            if error.map(|it| it.sqlstate) != expected
                && !(has_fault && error.is_some_and(|it| it.sqlstate == "57P03"))
            {
                return Err(format!("after `{change}`, `{statement}` got {result:?}"));
            }
        }
    }
    Ok(())
}

/// Delays the messages to a member. Only some changes cut it off, because they then wait for its lease.
fn keep_behind(simulation: &Simulation, member: NodeId, may_cut_off: bool) {
    let Simulation { world, conditions, random, .. } = simulation;
    if may_cut_off && random.chance(250) {
        return conditions.isolate(member, world);
    }

    let until = Instant::now() + random.milliseconds(60, 120);
    world.hosts().iter().for_each(|other| conditions.hold(other.id, member, until));
}
