//! The frames and messages between nodes. Their types are private, so the raft crate has the check.

use rotabase_engine::domain::Domain as _;
use rotabase_engine::schedule::{Command, Event, Schedule};
use rotabase_raft::Request;
pub(crate) use rotabase_raft::net::fuzzing::check;

use crate::log::{airport, golden_events};

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut commands = vec![Command::CreateRotation(Some("R1".to_owned()))];
    for (kind, payload) in golden_events() {
        let event: Event = Schedule::decode_event(kind, &payload).expect("a golden event is valid");
        commands.extend(event.leg().map(|leg| Command::AddLeg(Box::new(*leg))));
        commands.extend(event.child().map(|row| Command::AddChild(Box::new(row))));
        if event.is_of_scenario() {
            commands.push(Command::ChangeScenario(Box::new(event)));
        }
    }
    let requests = commands.into_iter().map(|command| Request::new(airport(), command));
    rotabase_raft::net::fuzzing::seeds(requests.collect())
}
