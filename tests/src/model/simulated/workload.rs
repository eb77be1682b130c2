//! The transactions with which simulated sessions compete. Most values repeat, so that many writes change nothing.

use super::forms::{Clause, Derived, VersionedWrite};
use super::script::{Consistency, Framing, Script, Step};
use super::state::State;
use crate::model::concurrent::Workload as Concurrent;
use crate::model::concurrent::workload::{LEGS, leg};
use crate::model::generator::{AIRPLANES, AIRPORTS, Generator, ISOLATION_LEVELS};
use crate::model::schema::Column::*;
use crate::model::schema::{Column, GENERATED_ROTATIONS, Key, Row, Table, Value};
use crate::model::statement::{
    Condition, Expression, Isolation, Label, Lock, OnConflict, Statement, Write, by_key,
};
use crate::random::SplitMix;

/// The rotation that clients rename.
const RENAMED_ROTATION: i64 = 2;

/// The number of pipelined rotations beyond which a setup deletes them. The model copies all rows at each step.
const PIPELINED_ROTATIONS_MAX: usize = 8;

/// The kind of transactions in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// A workload of the model on real processes, without COPY.
    Concurrent(Concurrent),
    /// Clients bump the revisions of legs that others change or move.
    Revisions,
    /// Clients upsert and update the same two rows.
    Upserts,
    /// Clients upsert and update an airplane's rotation.
    Assignments,
    /// Clients update, lock and delete the same two rows.
    Updates,
    /// Clients read a row, take a lock, and write the row.
    LockedReads,
    /// Clients look for a leg by id, and insert it.
    GetOrCreate,
    /// Each client changes its own leg of one rotation, so none may fail.
    OwnLegs,
    /// Clients list, lock, retime and move the legs of one rotation, which can then overlap.
    OneRotation,
    /// Clients read one row and write another, so that many shards are only read.
    WriteSkew,
    /// One client assigns a rotation, whose shard it only reads, and the others delete that rotation.
    DeletedRotations,
    /// Clients write different rows with one idempotency key.
    Retries,
    /// Single statements depend on rows that the previous round has deleted or changed.
    StaleRows,
    /// One transaction needs several log entries, while a query reads the past.
    LargeWrites,
    /// One client reads an airport and inserts a leg. The others look for that leg, and change the airport.
    AbsentIds,
    /// Under SERIALIZABLE, one client reads a row and writes another. The others change or read those rows.
    SnapshotOrder,
    /// Under SERIALIZABLE, one client lists the rotations and writes, while a pipeline inserts more of them.
    Pipelines,
    /// One client reads an airport and changes a leg. Another does the reverse, with an overflowed read set.
    OverflowedReads,
    /// Each client reads or locks its own leg, and then writes it depending on the changes of the previous round.
    KnownLegs,
    /// Clients add to the same two rows, and read them.
    Increments,
    /// Clients upsert and insert a row that does not exist yet.
    NewKeys,
    /// Clients move two legs towards each other, and then read the other leg.
    Overlaps,
    /// Under REPEATABLE READ, clients read or lock one leg and write another, often in the same rotation.
    ReadLegs,
    /// A transaction adds to a row while a leader changes, and single statements add to it too.
    LostLocks,
    /// The same, mostly under one leader, so that a lock is granted while a single statement waits for its sync.
    WritesInFlight,
    /// Each client writes its own row, by key or by a condition, with a result that depends on the previous round.
    StaleWrites,
    /// Clients read one row, and then overwrite it, add to it or require its revision.
    LostUpdates,
    /// Clients read a value that is computed from a leg, and then overwrite that leg.
    DerivedReads,
    /// Clients change one of two airports if it, or the other one, still has its version.
    Versions,
}

impl Workload {
    /// The workloads from which a seed chooses.
    pub const ALL: [Self; 33] = [
        Self::Concurrent(Concurrent::Keys),
        Self::Concurrent(Concurrent::References),
        Self::Concurrent(Concurrent::RowLocks),
        Self::Concurrent(Concurrent::ChangeGuards),
        Self::Concurrent(Concurrent::Serializable),
        Self::Revisions,
        Self::Upserts,
        Self::Assignments,
        Self::Updates,
        Self::LockedReads,
        Self::GetOrCreate,
        Self::OwnLegs,
        Self::OneRotation,
        Self::WriteSkew,
        Self::DeletedRotations,
        Self::Retries,
        Self::StaleRows,
        Self::LargeWrites,
        Self::AbsentIds,
        Self::SnapshotOrder,
        Self::Pipelines,
        Self::OverflowedReads,
        Self::KnownLegs,
        Self::Increments,
        Self::NewKeys,
        Self::Overlaps,
        Self::ReadLegs,
        Self::LostLocks,
        Self::WritesInFlight,
        Self::StaleWrites,
        Self::LostUpdates,
        Self::DerivedReads,
        Self::Versions,
    ];

    /// Returns the name that selects it on the command line.
    pub fn name(self) -> String {
        match self {
            Self::Concurrent(workload) => format!("{workload:?}"),
            workload => format!("{workload:?}"),
        }
    }

    /// Whether the model predicts the legs' revisions. It does not after an undo or a cascade.
    pub(super) fn counts_revisions(self) -> bool {
        !matches!(self, Self::Concurrent(_) | Self::DeletedRotations)
    }

    /// Whether most of its transactions use READ COMMITTED in all rounds.
    pub(super) fn aims_at_locking(self) -> bool {
        matches!(
            self,
            Self::Increments
                | Self::NewKeys
                | Self::Overlaps
                | Self::LostUpdates
                | Self::DerivedReads
                | Self::Versions
        )
    }

    /// Gives most transactions the default isolation level, unless their statements need SERIALIZABLE.
    pub(super) fn prefer_read_committed(self, scripts: &mut [Script], random: &SplitMix) {
        let needs_serializable =
            matches!(self, Self::Concurrent(_) | Self::SnapshotOrder | Self::Pipelines);
        for script in scripts.iter_mut().filter(|_| random.chance(700)) {
            if !(needs_serializable && script.is_serializable()) {
                script.isolation = Isolation::ReadCommitted;
                script.is_protected |= script.framing == Framing::Single;
            }
        }
    }

    /// Returns a transaction that restores the rows for the next round, unless they are in place.
    pub(super) fn setup(
        self,
        generator: &Generator<'_>,
        label: Label,
        is_first: bool,
    ) -> Option<Script> {
        let clear = |table| Statement::Write(Write::Delete { table, filter: Vec::new() });
        let mut statements = Vec::new();
        let legs = generator.model.committed.table(Table::Legs).count();
        let inserts_legs = matches!(self, Self::GetOrCreate | Self::AbsentIds | Self::NewKeys);
        if is_first || self == Self::Overlaps || (inserts_legs && legs > 2) {
            statements.extend([Table::Legs, Table::AirplaneRotations].map(clear));
        }
        statements.extend(delete_pipelined_rotations(generator, is_first));
        if let Self::Concurrent(workload) = self {
            statements.extend(workload.setup(generator));
        } else {
            statements.extend(Concurrent::Serializable.setup(generator));
            if !inserts_legs {
                let rows = LEGS.map(|id| first_leg(generator, id)).to_vec();
                statements.push(Statement::Write(insert(Table::Legs, rows, OnConflict::Skip)));
            }
        }

        let mut rows = generator.model.committed.clone();
        statements.retain(|statement| {
            let Statement::Write(write) = statement else { return true };
            let Ok((after, _)) = rows.after(write) else { return false };
            std::mem::replace(&mut rows, after) != rows
        });
        let steps: Vec<_> = statements.into_iter().map(Step::Plain).collect();
        (!steps.is_empty()).then(|| explicit(label, steps, Isolation::ReadCommitted))
    }

    /// Returns the tables whose past a further session reads during a round.
    pub(super) fn past_reads(self, generator: &Generator<'_>) -> Vec<Table> {
        let tables = [Table::Airports, Table::Rotations, Table::Legs];
        match self {
            Self::LargeWrites => vec![Table::Rotations; 2],
            _ if generator.random.chance(700) => Vec::new(),
            _ => generator.several(2, || *generator.random.pick(&tables)),
        }
    }

    /// Returns the transactions of one round.
    pub(super) fn scripts(
        self,
        generator: &Generator<'_>,
        state: &State,
        labels: impl Iterator<Item = Label>,
    ) -> Vec<Script> {
        let random = generator.random;
        let mut scripts: Vec<_> = match self {
            Self::Concurrent(it) => {
                labels.map(|label| without_copy(it, generator, label)).collect()
            }
            _ => self.scripts_for_two_rows(generator, state, labels),
        };

        for script in &mut scripts {
            script.returns_rows = random.chance(if self == Self::StaleRows { 800 } else { 250 });
            if random.chance(250) {
                script.consistency = Consistency::Session;
            }
        }
        scripts
    }

    fn scripts_for_two_rows(
        self,
        generator: &Generator<'_>,
        state: &State,
        labels: impl Iterator<Item = Label>,
    ) -> Vec<Script> {
        let random = generator.random;
        let mut rows = vec![airport(0), airport(1), leg_key(LEGS[0]), leg_key(LEGS[1])];
        rows.push((Table::Rotations, vec![RENAMED_ROTATION.into()]));
        let rows = [(); 2].map(|()| rows.swap_remove(random.index(rows.len())));
        let common_level = match self {
            Self::SnapshotOrder | Self::Pipelines => Some(Isolation::Serializable),
            Self::KnownLegs | Self::LostLocks | Self::WritesInFlight | Self::StaleWrites => {
                Some(Isolation::ReadCommitted)
            }
            Self::StaleRows => Some(*random.pick(&ISOLATION_LEVELS[..2])),
            // READ COMMITTED does not validate the rows that a transaction only reads.
            Self::AbsentIds | Self::OverflowedReads | Self::ReadLegs => {
                Some(Isolation::RepeatableRead)
            }
            _ => random.chance(500).then(|| *random.pick(&ISOLATION_LEVELS)),
        };

        let script = |(number, label): (usize, Label)| {
            let first = if self == Self::SnapshotOrder { number.min(1) } else { random.index(2) };
            let client =
                Client { generator, state, label, own: &rows[first], other: &rows[1 - first] };
            let isolation = common_level.unwrap_or_else(|| *random.pick(&ISOLATION_LEVELS));
            let mut script = explicit(label, client.steps(self, number), isolation);

            let takes_no_locks =
                matches!(self, Self::LostLocks | Self::WritesInFlight) && number > 0;
            let shares_string = self == Self::LostUpdates && random.chance(400);
            if self == Self::StaleRows || takes_no_locks || script.is_pipelined() {
                script.framing = Framing::Single;
            } else if (shares_string || script.steps.iter().all(Step::is_write))
                && random.chance(500)
            {
                let is_single = script.steps.len() == 1 && random.chance(700);
                script.framing = if is_single { Framing::Single } else { Framing::QueryString };
            }
            script.idempotency_key = (self == Self::Retries).then_some(generator.step);
            // The server recomputes a single statement instead of reporting a conflict.
            script.is_protected = self == Self::OwnLegs
                || (script.framing == Framing::Single && !script.is_serializable());
            script
        };
        labels.enumerate().map(script).collect()
    }
}

fn delete_pipelined_rotations(generator: &Generator<'_>, is_first: bool) -> Option<Statement> {
    let ids = generator.model.committed.table(Table::Rotations).map(|it| it[&RotationKey].clone());
    let ids: Vec<_> = ids.filter(|id| id.number() >= Some(GENERATED_ROTATIONS)).collect();

    (is_first || ids.len() > PIPELINED_ROTATIONS_MAX).then(|| {
        let filter = vec![Condition::In(RotationKey, ids)];
        Statement::Write(Write::Delete { table: Table::Rotations, filter })
    })
}

fn explicit(label: Label, steps: Vec<Step>, isolation: Isolation) -> Script {
    Script {
        label,
        steps,
        framing: Framing::Explicit,
        isolation,
        consistency: Consistency::Default,
        returns_rows: false,
        idempotency_key: None,
        is_protected: false,
    }
}

fn without_copy(workload: Concurrent, generator: &Generator<'_>, label: Label) -> Script {
    let is_copy = |statement: &Statement| {
        use Write::{CopyAssignments, CopyLegRotations, Insert};
        matches!(
            statement,
            Statement::Write(Insert { copy: true, .. } | CopyAssignments(_) | CopyLegRotations(_))
        )
    };
    let mut scripts = std::iter::repeat_with(|| workload.script(generator, label));
    let script = scripts.find(|it| !it.statements.iter().any(is_copy)).expect("they are endless");

    let (framing, isolation, body) = match script.statements.as_slice() {
        [Statement::Begin(isolation), body @ .., _] => (Framing::Explicit, *isolation, body),
        single => (Framing::Single, Isolation::ReadCommitted, single),
    };
    Script {
        framing,
        is_protected: script.is_protected || framing == Framing::Single,
        ..explicit(label, body.iter().cloned().map(Step::Plain).collect(), isolation)
    }
}

fn airport(number: usize) -> Key {
    (Table::Airports, vec![AIRPORTS[number].into()])
}

fn leg_key(id: i64) -> Key {
    (Table::Legs, vec![id.into()])
}

/// Returns a leg of the first rotation.
fn first_leg(generator: &Generator<'_>, id: i64) -> Row {
    let mut row = leg(generator, id);
    row.insert(RotationId, 0.into());
    row
}

fn insert(table: Table, rows: Vec<Row>, on_conflict: OnConflict) -> Write {
    Write::Insert { table, rows, on_conflict, copy: false }
}

fn select(key: &Key, lock: Option<Lock>) -> Statement {
    Statement::Select { table: key.0, filter: by_key(key), lock }
}

fn read(key: &Key) -> Step {
    Step::Plain(select(key, None))
}

fn read_whole_leg(key: &Key) -> Step {
    Step::ReadWithRevision(select(key, None))
}

fn lock(key: &Key) -> Step {
    Step::Plain(select(key, Some(Lock::Update)))
}

fn update(key: &Key, (column, value): (Column, Value)) -> Step {
    let set = vec![(column, Expression::Constant(value))];
    Write::Update { table: key.0, filter: by_key(key), set }.into()
}

fn increment(airport: &Key) -> Step {
    let set = vec![(MinimumGroundTime, Expression::Plus(1))];
    Write::Update { table: Table::Airports, filter: by_key(airport), set }.into()
}

fn shift(key: &Key, minutes: i64) -> Step {
    let set = [DepartureTime, ArrivalTime].map(|it| (it, Expression::Plus(minutes))).to_vec();
    Write::Update { table: Table::Legs, filter: by_key(key), set }.into()
}

/// The last two legs start with a gap of an hour. The client with the later one is slow, so the other invalidates it.
fn approach_and_read(number: usize) -> Vec<Step> {
    let [earlier, later] = [LEGS[2], LEGS[3]].map(leg_key);
    match number {
        0 => vec![shift(&later, -40), read(&earlier), read(&earlier), read(&earlier)],
        1 | 3 => vec![shift(&earlier, 40)],
        _ => vec![read(&earlier), read(&later)],
    }
}

/// Generates the statements of one client. `own` and `other` are the two rows for which its round competes.
struct Client<'a> {
    generator: &'a Generator<'a>,
    state: &'a State,
    label: Label,
    own: &'a Key,
    other: &'a Key,
}

impl Client<'_> {
    fn steps(&self, workload: Workload, number: usize) -> Vec<Step> {
        let Self { generator, own, other, .. } = *self;
        match (workload, generator.random.below(10)) {
            (Workload::Revisions, _) => generator.several(2, || self.revision_step()),
            (Workload::Assignments, _) => generator.several(2, || self.assignment_step()),
            (Workload::GetOrCreate, _) => self.get_or_create(),
            (Workload::OwnLegs, _) => self.own_leg(number),
            (Workload::OneRotation, _) => self.one_rotation(),
            (Workload::DeletedRotations, _) => vec![self.assign_or_delete(number).into()],
            (Workload::StaleRows, _) => vec![self.stale_row_step(number)],
            (Workload::AbsentIds, _) => self.insert_or_miss(number),
            (Workload::Pipelines, _) => self.list_or_pipeline(number),
            (Workload::OverflowedReads, _) => self.skew_with_overflow(number),
            (Workload::KnownLegs, _) => self.known_leg(number),
            (Workload::Increments, _) => generator.several(3, || self.increment_step()),
            (Workload::NewKeys, _) => vec![self.new_key_step()],
            (Workload::Overlaps, _) => approach_and_read(number),
            (Workload::ReadLegs, _) => self.read_and_write_legs(number),
            (Workload::LostLocks | Workload::WritesInFlight, _) => vec![increment(&airport(0))],
            (Workload::StaleWrites, _) => vec![self.stale_write(number)],
            (Workload::LostUpdates, _) => self.read_and_overwrite(number),
            (Workload::DerivedReads, _) => self.derive_and_overwrite(number),
            (Workload::Versions, _) => vec![self.versioned_write(number)],
            (Workload::LargeWrites, 0..5) if number == 0 => self.large_write(),

            (Workload::SnapshotOrder, _) if number == 0 => vec![read(other), self.change(own)],
            (Workload::SnapshotOrder, 0..3) => vec![read(own), read(other)],

            (Workload::Upserts, 0..5) => vec![self.upsert(own), self.upsert(other)],
            (Workload::Upserts, 5) => vec![self.upsert(own)],
            (Workload::Upserts, 6) => vec![self.upsert_airports()],
            (Workload::Upserts, _) | (Workload::Updates, 0..3) => {
                vec![self.repeat(own), self.repeat(other)]
            }

            (Workload::Updates, 3..5) => vec![read(other), self.repeat(own)],
            (Workload::Updates, 5) => vec![read(other), lock(own)],
            (Workload::Updates, 6) => vec![lock(own), self.repeat(other)],
            (Workload::Updates, 7) => {
                vec![Write::Delete { table: own.0, filter: by_key(own) }.into()]
            }
            (Workload::Updates, _) => vec![self.repeat(own)],

            (Workload::LockedReads, 0..3) => {
                vec![read(own), Step::LockWithoutColumns(own.clone()), self.change(own)]
            }
            (Workload::LockedReads, 3..6) => {
                vec![Step::ReadBesideLock(select(own, None)), self.change(own)]
            }
            (Workload::LockedReads, 6) => vec![read(own), lock(own), self.change(own)],

            (Workload::WriteSkew, 0..6) => vec![read(other), self.change(own)],
            (Workload::WriteSkew, 6) => vec![read(own), read(other)],
            (Workload::Retries, 0..3) => vec![self.change(own), self.change(other)],
            _ => vec![self.change(own)],
        }
    }

    /// Returns a column of a row, and a different value for each `number`.
    fn value(key: &Key, number: i64) -> (Column, Value) {
        match key.0 {
            Table::Airports => (MinimumGroundTime, (30 + number).into()),
            Table::Rotations => (Name, Value::Text(format!("Name {number}"))),
            _ => (AircraftType, Value::Text((100 + number % 900).to_string())),
        }
    }

    /// Sets a row to one of two values.
    fn repeat(&self, key: &Key) -> Step {
        update(key, Self::value(key, self.generator.below(2)))
    }

    /// Sets a row to a value that no other client writes.
    fn change(&self, key: &Key) -> Step {
        update(key, Self::value(key, 2 + i64::from(self.label)))
    }

    fn repeated_row(&self, key: &Key) -> Row {
        let mut row = self.generator.model.committed.rows.get(key).cloned().unwrap_or_default();
        row.extend([Self::value(key, self.generator.below(2))]);
        row
    }

    fn upsert(&self, key: &Key) -> Step {
        insert(key.0, vec![self.repeated_row(key)], OnConflict::Update).into()
    }

    fn upsert_airports(&self) -> Step {
        let rows = [0, 1].map(|number| self.repeated_row(&airport(number))).to_vec();
        insert(Table::Airports, rows, OnConflict::Update).into()
    }

    fn move_leg(&self, key: &Key) -> Step {
        let targets = [0.into(), 0.into(), 1.into(), Value::Null];
        update(key, (RotationId, self.generator.random.pick(&targets).clone()))
    }

    fn revision_step(&self) -> Step {
        let id = *self.generator.random.pick(&LEGS[..2]);
        match self.generator.random.below(6) {
            0..3 => Step::BumpRevision(id),
            3 => self.move_leg(&leg_key(id)),
            _ => self.repeat(&leg_key(id)),
        }
    }

    fn increment_step(&self) -> Step {
        let (airport, leg) = (airport(0), leg_key(LEGS[0]));
        match self.generator.random.below(10) {
            0..3 => increment(&airport),
            3..6 => shift(&leg, -1),
            6 => self.move_leg(&leg),
            7 => read(&leg),
            _ => read(&airport),
        }
    }

    /// Rounds take turns between a leg, whose rivals choose different rotations, and an airplane.
    fn new_key_step(&self) -> Step {
        let Generator { random, model, step } = self.generator;
        let (table, row) = if step.is_multiple_of(2) {
            (Table::Legs, leg(self.generator, self.legs_absent_first()[0]))
        } else {
            let values = [AIRPLANES[2].into(), Value::Null, i64::from(self.label).into()];
            (Table::Airplanes, Table::Airplanes.row(values))
        };

        let key = table.key(&row);
        if model.committed.rows.contains_key(&key) && random.chance(700) {
            return Write::Delete { table, filter: by_key(&key) }.into();
        }
        let on_conflict = match random.below(10) {
            0 => OnConflict::Fail,
            1..4 => OnConflict::Skip,
            _ => OnConflict::Update,
        };
        insert(table, vec![row], on_conflict).into()
    }

    fn assignment_step(&self) -> Step {
        let (airplane, rotation) = (AIRPLANES[0], self.generator.below(3));
        let set = |rotation| Write::SetAirplaneRotation { registration: airplane.into(), rotation };
        match self.generator.random.below(7) {
            0..3 => Step::UpsertRotation(airplane, rotation),
            3..5 => set(rotation.into()).into(),
            5 => set(Value::Null).into(),
            _ => self.repeat(self.own),
        }
    }

    fn assign_or_delete(&self, number: usize) -> Write {
        let rotation = Value::from(i64::from(self.generator.step % 3));
        if number > 0 {
            let filter = by_key(&(Table::Rotations, vec![rotation]));
            return Write::Delete { table: Table::Rotations, filter };
        }

        let registration = Value::from(*self.generator.random.pick(&AIRPLANES[..2]));
        if self.generator.random.chance(300) {
            return Write::SetAirplaneRotation { registration, rotation };
        }
        let table = Table::AirplaneRotations;
        insert(table, vec![table.row([registration, rotation])], OnConflict::Fail)
    }

    /// Each client has its own row, so that no concurrent write can explain the result of a stale read.
    fn stale_row_step(&self, number: usize) -> Step {
        let (table, row) = match number {
            0 => (Table::Rotations, vec![3.into(), Value::Null]),
            1 => return self.change(&airport(1)),
            2 => return Step::CopyGroundTime { from: 1, to: 0 },
            3 => (Table::Airplanes, vec![AIRPLANES[2].into(), Value::Null, 0.into()]),
            _ if self.generator.random.chance(500) => return self.move_leg(&leg_key(LEGS[0])),
            _ => return self.upsert(&leg_key(LEGS[0])),
        };
        let row = table.row(row);
        let key = table.key(&row);

        let Generator { random, model, .. } = self.generator;
        if model.committed.rows.contains_key(&key) && random.chance(600) {
            return Write::Delete { table, filter: by_key(&key) }.into();
        }
        insert(table, vec![row], OnConflict::Skip).into()
    }

    /// Each step reverts the change of the previous round, so a stale node finds no row or nothing to change.
    fn stale_write(&self, number: usize) -> Step {
        let rows = &self.generator.model.committed.rows;
        let toggle = |key: &Key, [one, other]: [i64; 2]| {
            let current = rows.get(key).and_then(|row| row[&MinimumGroundTime].number());
            let next = if current == Some(one) { other } else { one };
            (current.filter(|it| [one, other].contains(it)), (MinimumGroundTime, next.into()))
        };

        match number {
            0 => update(&airport(0), toggle(&airport(0), [20, 21]).1),
            1 => match toggle(&airport(1), [22, 23]) {
                (None, next) => update(&airport(1), next),
                (Some(current), (column, next)) => {
                    let filter = vec![Condition::In(column, vec![current.into()])];
                    let set = vec![(column, Expression::Constant(next))];
                    Write::Update { table: Table::Airports, filter, set }.into()
                }
            },
            2 => self.stale_row_step(3),
            3 => increment(&airport(2)),
            _ => read(&airport(self.generator.random.index(3))),
        }
    }

    /// The second client only changes the row, so that it often commits between the statements of the others.
    fn read_and_overwrite(&self, number: usize) -> Vec<Step> {
        let (random, leg) = (self.generator.random, leg_key(LEGS[0]));
        let is_leg = self.generator.step.is_multiple_of(2);
        let (row, add) = if is_leg {
            (leg, shift(&leg_key(LEGS[0]), -1))
        } else {
            (airport(0), increment(&airport(0)))
        };
        let (query, overwrite) = (read(&row), self.change(&row));

        match (random.below(10), overwrite) {
            (_, overwrite) if number == 1 => vec![overwrite],
            (0..2, Step::Plain(update)) if is_leg => {
                let revision = self.state.revisions.get(&row.1[0]).copied().unwrap_or(0);
                vec![query, Step::AtRevision(update, revision + self.generator.below(2))]
            }
            (0..3, _) => vec![query, add],
            (3..6, overwrite) => vec![query, add, overwrite],
            (6, overwrite) => vec![query.clone(), query, overwrite],
            (7, overwrite) => vec![query, lock(&row), overwrite],
            (_, overwrite) => vec![query, overwrite],
        }
    }

    fn derive_and_overwrite(&self, number: usize) -> Vec<Step> {
        let Generator { random, step, .. } = self.generator;
        let rounds = usize::try_from(*step).expect("a run is short");
        let (derived, key) = (Derived::ALL[rounds % Derived::ALL.len()], leg_key(LEGS[3]));
        let overwrite = if derived.column() == ArrivalTime {
            let planned = leg(self.generator, LEGS[3])[&ArrivalTime].number().unwrap_or(0);
            update(&key, (ArrivalTime, (planned + 1 + i64::from(self.label % 500)).into()))
        } else {
            self.change(&key)
        };

        let query = Step::ReadDerived(derived, LEGS[3]);
        match random.below(5) {
            _ if number == 1 => vec![overwrite],
            // Only REPEATABLE READ and SERIALIZABLE fail for a leg that they do not write.
            0 => vec![query, self.change(&leg_key(LEGS[0]))],
            _ => vec![query, overwrite],
        }
    }

    /// Two writes that each expect the version of the other's airport must not both commit.
    fn versioned_write(&self, number: usize) -> Step {
        let (target, other) = (airport(number % 2), airport(1 - number % 2));
        let (clause, stream) = match self.generator.random.below(9) {
            0 => return self.change(&target),
            1 => (Clause::Where, target.clone()),
            2 => (Clause::OnConflict, target.clone()),
            3..5 => (Clause::From, other),
            5..7 => (Clause::Subquery, other),
            _ => (Clause::InsertSelect, other),
        };
        let version = self.state.versions.get(&stream.1[0]).copied().unwrap_or(0);
        let (_, minutes) = Self::value(&target, 2 + i64::from(self.label));
        Step::AtVersion(VersionedWrite { clause, stream, version, target, minutes })
    }

    fn insert_or_miss(&self, number: usize) -> Vec<Step> {
        let id = self.legs_absent_first()[0];
        let airport = airport(usize::from(self.generator.step.is_multiple_of(2)));
        if number > 0 {
            return vec![read(&leg_key(id)), self.change(&airport)];
        }
        let rows = vec![leg(self.generator, id)];
        vec![read(&airport), insert(Table::Legs, rows, OnConflict::Fail).into()]
    }

    fn skew_with_overflow(&self, number: usize) -> Vec<Step> {
        let leg = leg_key(LEGS[0]);
        let airport = airport(usize::from(self.generator.step.is_multiple_of(2)));
        match number {
            0 => vec![read(&airport), self.change(&leg)],
            1 => vec![Step::OverflowReads, read(&leg), self.change(&airport)],
            _ => vec![read(&leg), read(&airport)],
        }
    }

    fn known_leg(&self, number: usize) -> Vec<Step> {
        let Generator { random, model, .. } = self.generator;
        let Some(own) = LEGS.iter().rev().nth(number).map(|id| leg_key(*id)) else {
            return vec![self.change(&airport(0))];
        };

        let mut steps = vec![if random.chance(200) { lock(&own) } else { read_whole_leg(&own) }];
        steps.extend(self.generator.several(2, || match random.below(6) {
            0..2 => self.retime(&own),
            2 => self.repeat(&own),
            _ => {
                // An outdated leg fails this condition.
                let mut filter = by_key(&own);
                filter.push(match model.committed.rows.get(&own).map(|row| &row[&AircraftType]) {
                    None | Some(Value::Null) => Condition::IsNull(AircraftType),
                    Some(current) => Condition::In(AircraftType, vec![current.clone()]),
                });
                let (column, value) = Self::value(&own, 2 + i64::from(self.label));
                let set = vec![(column, Expression::Constant(value))];
                Write::Update { table: Table::Legs, filter, set }.into()
            }
        }));
        steps
    }

    /// Moves a leg so far that two such moves can make it overlap a neighbour.
    fn retime(&self, key: &Key) -> Step {
        shift(key, *self.generator.random.pick(&[-40, 40]))
    }

    fn list_or_pipeline(&self, number: usize) -> Vec<Step> {
        if number > 0 {
            return vec![Step::PipelinedRotation(GENERATED_ROTATIONS + i64::from(self.label))];
        }
        // A commit in two shards takes a sync between its validation and its timestamp.
        let list = Statement::Select { table: Table::Rotations, filter: Vec::new(), lock: None };
        vec![Step::Plain(list), self.change(self.own), self.change(self.other)]
    }

    fn large_write(&self) -> Vec<Step> {
        let long_names = ('a'..='e').map(|letter| Step::LongName(RENAMED_ROTATION, letter));
        let last = self.change(&(Table::Rotations, vec![RENAMED_ROTATION.into()]));
        long_names.chain([last]).collect()
    }

    fn legs_absent_first(&self) -> [i64; 4] {
        let mut ids = LEGS;
        ids.sort_by_key(|id| self.generator.model.committed.rows.contains_key(&leg_key(*id)));
        ids
    }

    fn get_or_create(&self) -> Vec<Step> {
        let (random, ids) = (self.generator.random, self.legs_absent_first());
        let first = usize::from(random.chance(300));
        let [own, other] = [ids[first], ids[1 - first]];

        let create = |it| Step::from(insert(Table::Legs, vec![leg(self.generator, own)], it));
        match random.below(10) {
            0..6 => vec![read(&leg_key(own)), create(OnConflict::Fail)],
            6 => vec![read(&leg_key(other)), create(OnConflict::Fail)],
            7 => vec![read(&leg_key(own)), self.change(&airport(0))],
            8 => vec![create(OnConflict::Skip)],
            _ => vec![create(OnConflict::Fail)],
        }
    }

    fn own_leg(&self, number: usize) -> Vec<Step> {
        let own = LEGS.get(number).map_or_else(|| airport(0), |id| leg_key(*id));
        match self.generator.random.below(6) {
            0..2 => vec![read(&own), self.change(&own)],
            2 => vec![read(&airport(2)), self.change(&own)],
            3 => vec![lock(&own), self.repeat(&own)],
            // Transactions that leave a shared row unchanged do not conflict either.
            4 => {
                let set = vec![(MinimumGroundTime, Expression::Plus(0))];
                let filter = by_key(&airport(2));
                vec![
                    Write::Update { table: Table::Airports, filter, set }.into(),
                    self.change(&own),
                ]
            }
            _ => vec![self.repeat(&own)],
        }
    }

    /// Pairs of clients read each other's legs, which is write skew. The other pair's writes only change the versions.
    fn read_and_write_legs(&self, number: usize) -> Vec<Step> {
        let random = self.generator.random;
        let [own, other] = [number, number ^ 1].map(|it| leg_key(LEGS[it % LEGS.len()]));

        let first = match random.below(8) {
            0 => lock(&other),
            1 => self.repeat(&other),
            2..4 => read_whole_leg(&other),
            _ => read(&other),
        };
        vec![first, if random.chance(200) { self.move_leg(&own) } else { self.change(&own) }]
    }

    fn one_rotation(&self) -> Vec<Step> {
        let random = self.generator.random;
        let own = leg_key(*random.pick(&LEGS[1..]));
        // The last two legs start with a gap of an hour, which one such move keeps and two close.
        let minutes = if (own == leg_key(LEGS[3])) == random.chance(700) { -40 } else { 40 };
        let write = match random.below(4) {
            0 => self.move_leg(&own),
            1 => self.change(&own),
            _ => shift(&own, minutes),
        };

        let filter = vec![Condition::In(LegKey, LEGS.map(Value::from).to_vec())];
        match random.below(6) {
            0 => vec![
                Step::Plain(Statement::Select { table: Table::Legs, filter, lock: None }),
                write,
            ],
            1 => vec![lock(&own), write],
            2 => vec![read(&own), write],
            3 => vec![read_whole_leg(&own), write],
            _ => vec![write],
        }
    }
}
