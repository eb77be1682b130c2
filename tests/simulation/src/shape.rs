//! The shape of a run: its sizes, its kinds of requests and the speed of its disks and network. The seed chooses all of them.
//!
//! A fixed mix of all requests dilutes the few that must meet for a race. Most seeds therefore omit many kinds, as in
//! swarm testing.

use std::fmt;

use crate::random::SeededRandom;

const SHARDS_MAX: u64 = 16;
const CLIENTS_MAX: usize = 40;

/// A kind of request that clients can send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// A statement whose commands are fixed before the call.
    Statement(StatementKind),
    /// An insert of legs with the client's own ids into several rotations.
    KeyedInsert,
    /// Several writes of one key. Only [`Shape::add_key_races`] enables this kind.
    KeyRace,
    /// A transaction that reads several lists and appends to some.
    ListTransaction,
    /// The undo of a recent change.
    Undo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementKind {
    RenameGroup,
    ChangeGroundTime,
    Assign,
    AddLeg,
    RemoveLeg,
    MoveLeg,
    MoveLine,
    AddOpenLeg,
    WriteChild,
    RepeatValue,
}

impl RequestKind {
    /// Each kind with its highest weight.
    const WEIGHTS: [(Self, u64); 13] = [
        (Self::Statement(StatementKind::RenameGroup), 12),
        (Self::Statement(StatementKind::ChangeGroundTime), 4),
        (Self::Statement(StatementKind::Assign), 4),
        (Self::Statement(StatementKind::AddLeg), 24),
        (Self::Statement(StatementKind::RemoveLeg), 4),
        (Self::Statement(StatementKind::MoveLeg), 4),
        (Self::Statement(StatementKind::MoveLine), 4),
        (Self::Statement(StatementKind::AddOpenLeg), 4),
        (Self::Statement(StatementKind::WriteChild), 4),
        (Self::Statement(StatementKind::RepeatValue), 12),
        (Self::KeyedInsert, 12),
        (Self::ListTransaction, 8),
        (Self::Undo, 4),
    ];
}

/// The workload that a seed has chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shape {
    /// The number of shards.
    pub shards: u16,
    /// The number of clients, apart from those of the write nodes.
    pub clients: usize,
    /// Whether the run injects any fault.
    pub has_faults: bool,
    /// The number of rotations that hold legs.
    pub(crate) rotations: u16,
    /// The number of hours over which the legs are spread. With few, many of them overlap.
    pub(crate) hours: u64,
    /// The number of requests that the clients send without a pause, shortly before each fault.
    pub(crate) burst: usize,
    /// The share of reads among the requests, per thousand.
    pub(crate) reads: u64,
    /// The longest time that a healthy disk takes for a sync.
    pub(crate) sync_milliseconds: u64,
    /// The interval at which the network delivers messages. A longer one makes them arrive together, as on a busy host.
    pub(crate) delivery_milliseconds: u64,
    /// Whether each client keeps to one kind of write. Otherwise, most clients end up waiting in the slowest kind.
    pub(crate) has_specialists: bool,
    /// The enabled kinds, each repeated according to its weight. At least one is a statement.
    pub(crate) kinds: Vec<RequestKind>,
}

impl Shape {
    pub(crate) fn draw(random: &SeededRandom) -> Self {
        // Requests meet more often in few shards, and such a run also takes less time.
        let shards = 1 + random.below(*random.pick(&[1, 3, 4, 4, SHARDS_MAX]));
        let has_faults = !random.chance(200);

        // A run without faults is short, so it can afford a heavier load.
        let (clients_max, burst_per_client) = if has_faults {
            (*random.pick(&[8, CLIENTS_MAX]), *random.pick(&[0, 1, 3]))
        } else {
            (CLIENTS_MAX, 5)
        };
        let clients = 2 + random.index(clients_max - 1);

        Self {
            shards: u16::try_from(shards).expect("the shard count is small"),
            clients,
            has_faults,
            rotations: *random.pick(&[2, 4, 20, 40]),
            hours: *random.pick(&[200, 4000]),
            burst: clients * burst_per_client,
            reads: *random.pick(&[50, 250, 450]),
            sync_milliseconds: *random.pick(&[1, 2, 2, 8, 30]),
            delivery_milliseconds: *random.pick(&[1, 3, 6]),
            has_specialists: random.chance(500),
            kinds: draw_kinds(random),
        }
    }

    /// Limits the shards and the latencies, because the SQL mode pays for each idle moment of each shard.
    pub(crate) fn fit_to_sql(&mut self, random: &SeededRandom) {
        self.shards = *random.pick(&[1, 2, 2, 2, 3, 4]);
        self.sync_milliseconds = self.sync_milliseconds.min(8);
        self.delivery_milliseconds = self.delivery_milliseconds.min(3);
        self.has_faults = true;
    }

    /// Uses one shard, and the shortest latencies, so that only messages take noticeable time.
    pub(crate) fn fit_to_round_trips(&mut self) {
        (self.shards, self.sync_milliseconds, self.delivery_milliseconds) = (1, 1, 1);
    }

    /// Uses one shard, and lets half of the writes compete for keys.
    pub(crate) fn add_key_races(&mut self) {
        self.shards = 1;
        self.kinds.resize(2 * self.kinds.len(), RequestKind::KeyRace);
    }

    /// Removes the kind whose results rely on reservations of aggregates that are only read.
    pub(crate) fn remove_reserved_reads(&mut self) {
        self.kinds.retain(|kind| *kind != RequestKind::ListTransaction);
    }

    /// Picks one of the enabled kinds of statements.
    pub(crate) fn statement_kind(&self, random: &SeededRandom) -> StatementKind {
        loop {
            if let RequestKind::Statement(kind) = random.pick(&self.kinds) {
                return *kind;
            }
        }
    }
}

fn draw_kinds(random: &SeededRandom) -> Vec<RequestKind> {
    let enabled = *random.pick(&[150, 450, 900]);
    let mut kinds = Vec::new();
    while !kinds.iter().any(|kind| matches!(kind, RequestKind::Statement(_))) {
        kinds.clear();
        for (kind, weight_max) in RequestKind::WEIGHTS {
            // The other kinds of writes to legs need some legs.
            let inserts_legs = matches!(
                kind,
                RequestKind::KeyedInsert | RequestKind::Statement(StatementKind::AddLeg)
            );
            if random.chance(if inserts_legs { 800 } else { enabled }) {
                kinds.extend((0..=random.below(weight_max)).map(|_| kind));
            }
        }
    }
    kinds
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { shards, clients, rotations, burst, sync_milliseconds, .. } = self;
        let kinds = self.kinds.chunk_by(PartialEq::eq).count();
        write!(f, "{shards} shards, {clients} clients, {rotations} rotations, {kinds} kinds, ")?;
        write!(f, "bursts of {burst}, syncs of {sync_milliseconds} ms")
    }
}
