//! Tests of the console on a cluster, with planners on different nodes while a node is killed.

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;

use super::{BOARD, DAY, asked, bar, enter, enter_as, look, minute, pages, planner_tasks, said};

/// An airplane that flies to Munich and back each morning.
const SCHEDULE: &str = "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '45 minutes'), ('MUC', '45 minutes');
    INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-RBCA', '320');
    INSERT INTO rotations (name) VALUES ('Europe 1');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-RBCA', 'Europe 1');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
      SELECT r.id, 'RB', number, day, origin, destination, day + departs, day + departs + interval '1 hour'
      FROM rotations r CROSS JOIN generate_series(timestamptz '2026-11-02Z', '2026-11-06Z', '1 day') day
      CROSS JOIN (VALUES (200, 'FRA', 'MUC', interval '6 hours'), (201, 'MUC', 'FRA', '8 hours')) AS leg (number, origin, destination, departs);";

#[test]
#[ignore = "slow"]
fn planners_continue_when_a_node_is_killed() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    cluster.node(1).psql(SCHEDULE).expect_success();
    let find = "SELECT id FROM legs WHERE flight_number = 201 AND day_of_origin = '2026-11-03'";
    let leg = asked(cluster.node(1), find);
    let (anna, ben) = (enter(cluster.node(1)), enter(cluster.node(2)));
    eventually("the second node has the schedule", || {
        let found = asked(cluster.node(2), find);
        if found == leg { Ok(()) } else { Err(found) }
    });
    for (number, browser) in [(1, &anna), (2, &ben)] {
        look(cluster.node(number), browser, "from=2026-11-03T00:00");
    }
    let before = bar(&ben, &leg);
    let departure =
        format!("SELECT to_char(departure_time, 'HH24:MI') FROM legs WHERE id = '{leg}'");
    let drag = |minutes: f64| {
        let (x, y) = bar(&anna, &leg).middle();
        let by = minutes * minute(&anna);
        anna.grab(&[(x, y), (x + by / 2.0, y), (x + by, y)]);
        anna.drop();
        said(&anna, "· saved");
    };
    drag(30.0);
    cluster.kill(3);
    // The change is stored even if the killed node led the leg's shard.
    anna.run(&format!("{BOARD}.say('')"));
    drag(30.0);
    assert_eq!(asked(cluster.node(2), &departure), "09:00");
    let place = format!("{BOARD}.drawn().legs.find(it => it.id === '{leg}').x");
    let wanted = before.x + 60.0 * minute(&ben);
    ben.wait(&format!("Math.abs({place} - {wanted}) < 1"));
}

/// Starts three nodes with the demo's schedule and history.
fn demo_cluster() -> Cluster {
    // A demo that is killed leaves its directory behind.
    let mut demo = Server::demo(DAY, &[]);
    demo.kill();
    let mut left = std::fs::read_dir(demo.data()).unwrap().map(|it| it.unwrap().path());
    let data = left.find(|it| it.is_dir()).expect("the demo's directory");
    let mut cluster = Cluster::start(0);
    std::fs::rename(data, cluster.data(1)).unwrap();
    let nodes = [(); 3].map(|()| cluster.add());
    cluster.wait_for_voters(&nodes);
    cluster
}

#[test]
#[ignore = "slow"]
fn two_planners_do_their_jobs_while_a_leader_is_killed() {
    let mut cluster = demo_cluster();
    let leader: usize = cluster.shards(1)[0].0.parse().unwrap();
    let [hers, his] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    for node in [hers, his] {
        asked(cluster.node(node), "SET rotabase.consistency = 'strong'; SELECT count(*) FROM legs");
    }
    let anna = enter_as(cluster.node(hers), "anna", "");
    let ben = enter_as(cluster.node(his), "ben", "");
    planner_tasks::undo_from_history(cluster.node(hers), &anna);
    // Restore the violation, because the next task fixes it in another way.
    let undo = asked(cluster.node(hers), "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1");
    asked(cluster.node(hers), &format!("CALL undo('{undo}')"));
    cluster.kill(leader);
    let (hers, his) = (cluster.node(hers), cluster.node(his));
    std::thread::scope(|scope| {
        scope.spawn(|| pages::print_week(his, &ben));
        planner_tasks::fix_short_turn(hers, &anna);
    });
    std::thread::scope(|scope| {
        scope.spawn(|| pages::load_schedule(his, &ben));
        planner_tasks::follow_slot(hers, &anna);
        planner_tasks::swap_airplanes(hers, &anna);
        planner_tasks::place_open_legs(hers, &anna);
    });
}
