//! Chooses random edits, and converts between a [`Fleet`] and SQL.

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;

use super::oracle::{Fleet, Placement, Row, Values};

pub(super) const AIRPLANES: [char; 5] = ['A', 'B', 'C', 'D', 'E'];

pub(super) const ROWS: [Row; 7] = [
    Row::Rotation(1),
    Row::Rotation(2),
    Row::Rotation(3),
    Row::Rotation(4),
    Row::Period(1),
    Row::Period(2),
    Row::Period(3),
];

/// The new placement of each row that one transaction writes.
pub(super) type Edit = Vec<(Row, Placement)>;

/// Returns an assignment, swap, move, edit or deletion in `fleet`. New values derive from `step`, so they never repeat.
pub(super) fn random_edit(random: &SplitMix, fleet: &Fleet, step: u32) -> Edit {
    let row = *random.pick(&ROWS);
    let (mut placement, is_period) = (fleet.of(row), matches!(row, Row::Period(_)));
    let mut free: Vec<char> = fleet.types.keys().copied().collect();
    free.retain(|it| !placement.contains_key(it));
    let held: Vec<char> = placement.keys().copied().collect();
    let new = if is_period { [step; 2] } else { [0; 2] };
    if held.is_empty() {
        return vec![(row, [(*random.pick(&free), new)].into())];
    }

    let from = *random.pick(&held);
    let mut values = placement.remove(&from).expect("it is on that airplane");
    match random.below(20) {
        _ if held.len() > 1 && (free.is_empty() || random.chance(700)) => {}
        0..3 => {}
        3 if !is_period => placement.extend([(from, values), (*random.pick(&free), values)]),
        3..9 if is_period => {
            values[random.index(2)] = step;
            placement.insert(if random.chance(200) { *random.pick(&free) } else { from }, values);
        }
        choice => {
            let to = *random.pick(&free);
            placement.insert(to, values);
            let mut others = fleet.rotations_on(to).into_iter();
            if let Some(other) = others.find(|it| !fleet.of(*it).contains_key(&from))
                && choice < 11
            {
                let mut swapped = fleet.of(other);
                swapped.remove(&to);
                swapped.insert(from, [0; 2]);
                return vec![(row, placement), (other, swapped)];
            }
        }
    }
    vec![(row, placement)]
}

/// Returns the statements that make an edit in `fleet`.
pub(super) fn statements(fleet: &Fleet, edit: &Edit) -> Vec<String> {
    edit.iter().flat_map(|(row, new)| placing(*row, &fleet.of(*row), new)).collect()
}

fn placing(row: Row, old: &Placement, new: &Placement) -> Vec<String> {
    let (id, is_period) = (row.id(), matches!(row, Row::Period(_)));
    let (table, column) = (row.table(), if is_period { "id" } else { "rotation_id" });
    // Each period has its own month, by which the review page shows it.
    let (Row::Rotation(number) | Row::Period(number)) = row;
    let start = format!("timestamptz '2027-0{number}-01 00:00Z'");
    let at = |airplane: char| format!("WHERE registration = 'X-{airplane}' AND {column} = '{id}'");
    let end = |values: Values| format!("{start} + interval '{} min'", values[0]);

    let mut left = old.keys().copied().filter(|it| !new.contains_key(it));
    let mut statements = Vec::new();
    for (&to, &values) in new.iter().filter(|(at, values)| old.get(*at) != Some(*values)) {
        let from = if old.contains_key(&to) { Some(to) } else { left.next() };
        statements.push(match from {
            Some(from) => {
                let was = old[&from];
                let set = [
                    (from != to).then(|| format!("registration = 'X-{to}'")),
                    (was[0] != values[0]).then(|| format!("ends_at = {}", end(values))),
                    (was[1] != values[1]).then(|| format!("description = '{}'", values[1])),
                ];
                let set: Vec<String> = set.into_iter().flatten().collect();
                format!("UPDATE {table} SET {} {}", set.join(", "), at(from))
            }
            None if is_period => format!(
                "INSERT INTO {table} (registration, id, starts_at, ends_at, description) \
                 VALUES ('X-{to}', '{id}', {start}, {}, '{}')",
                end(values),
                values[1]
            ),
            None => {
                format!("INSERT INTO {table} (registration, {column}) VALUES ('X-{to}', '{id}')")
            }
        });
    }
    statements.extend(left.map(|from| format!("DELETE FROM {table} {}", at(from))));
    statements
}

/// Reads the fleet that a session sees.
pub(super) async fn read(client: &TestClient) -> Fleet {
    const FLEET: &str = "SELECT right(registration, 1), '', aircraft_type::int, 0 FROM airplanes
        UNION ALL SELECT right(registration, 1), rotation_id::text, 0, 0 FROM airplane_rotations
        UNION ALL SELECT right(registration, 1), id::text,
            (extract(epoch FROM ends_at - starts_at) / 60)::int, description::int FROM maintenance_periods";
    let mut fleet = Fleet::default();
    for line in client.rows(FLEET).await {
        let fields: Vec<&str> = line.split('|').collect();
        let airplane = fields[0].parse().unwrap();
        let values = [fields[2], fields[3]].map(|it| it.parse().unwrap());
        match ROWS.into_iter().find(|it| it.id() == fields[1]) {
            Some(row) => drop(fleet.rows.entry(row).or_default().insert(airplane, values)),
            None => drop(fleet.types.insert(airplane, values[0])),
        }
    }
    fleet
}
