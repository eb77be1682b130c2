//! How a database is opened: what a program that links the library can choose.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::{Disk, OPEN_FILES_DEFAULT};
use rotabase_engine::env::{Clock, Random};
use rotabase_queries::projection::PAST_BYTES_DEFAULT;
use rotabase_raft::node::CLOCK_OFFSET_DEFAULT;
use serde::{Deserialize, Serialize};

use crate::backup::ArchiveOptions;
use crate::cluster::PeerOptions;
use crate::env::{SystemClock, SystemRandom};
use crate::replica::ReplicaOptions;

/// The queries that may run at once beside those that are answered directly; others wait their turn.
pub const QUERIES_MAX: usize = 16;

/// The longest that a command may wait until it is stored, where no `statement_timeout` is shorter.
pub const COMMAND_DEADLINE: Duration = Duration::from_secs(30);

/// The one database that a server has, as clients name it.
pub const DATABASE_NAME: &str = "rotabase";

/// Names of databases that every PostgreSQL has, and that tools therefore connect to before they know of another.
const DATABASE_ALIASES: [&str; 2] = ["postgres", "template1"];

/// Whether a client that names this database means the one that there is.
pub fn is_database_name(name: &str) -> bool {
    name == DATABASE_NAME || DATABASE_ALIASES.contains(&name)
}

/// For how long what has changed is kept, where nothing else is said.
pub const HISTORY_RETENTION_DEFAULT: Duration = Duration::from_secs(7 * 24 * 3600);

/// The shards that a database of one node gets when nothing else is said: whatever happens at once is one entry then
/// (`docs/internals/decisions/0019-one-shard-for-one-node.md`).
pub const SHARDS_OF_ONE_NODE: u16 = 1;

/// The shards that a cluster gets when nothing else is said: enough to be led by several nodes evenly.
pub const SHARDS_OF_CLUSTER: u16 = 16;

/// What a SELECT has to see.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Consistency {
    /// At least what any session of the node was told is stored.
    #[default]
    Session,
    /// Whatever there is.
    Eventual,
    /// Everything that was acknowledged anywhere before.
    Strong,
}

impl Consistency {
    /// Its name in SQL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Session => "session",
            Self::Eventual => "eventual",
            Self::Strong => "strong",
        }
    }
}

/// What sessions begin with. It can be changed while the database is open.
#[derive(Clone, Debug)]
pub struct SessionDefaults {
    /// `rotabase.consistency`.
    pub consistency: Consistency,
    /// Names and values of settings.
    pub settings: Vec<(String, String)>,
    /// The bytes of memory that one statement's sorts and hashes may take.
    pub work_bytes: usize,
    /// The bytes on disk that one statement's temporary files may take.
    pub spill_bytes: u64,
}

impl SessionDefaults {
    /// All of them that are settings, by name.
    pub(crate) fn by_name(&self) -> BTreeMap<String, String> {
        let consistency = self.consistency.name().to_owned();
        let settings =
            self.settings.iter().map(|(name, value)| (name.to_lowercase(), value.clone()));
        std::iter::once(("rotabase.consistency".to_owned(), consistency)).chain(settings).collect()
    }
}

/// How a database is opened.
#[derive(Clone, Debug)]
pub struct DatabaseConfig {
    /// Its directory; made if it is not there.
    pub path: PathBuf,
    /// The number of shards of a new database, 1 to 1024; if none is given, [`SHARDS_OF_CLUSTER`] for one that is
    /// founded with [`DatabaseConfig::peer`], and [`SHARDS_OF_ONE_NODE`] otherwise.
    pub shards: Option<u16>,
    /// The bytes of memory that storage may use for blocks and unwritten rows.
    pub storage_cache_bytes: usize,
    /// The files that the log and the projections may each hold open.
    pub open_files_max: i32,
    /// The bytes of memory that aggregates may take.
    pub aggregate_cache_bytes: usize,
    /// The bytes of memory that one statement's sorts and hashes may take.
    pub work_bytes: usize,
    /// The bytes on disk that one statement's temporary files may take.
    pub spill_bytes: u64,
    /// For how long what has changed is kept, so that a past instant can be shown without a replay.
    pub history_retention: Duration,
    /// The bytes on disk that the schedule as of past instants may take.
    pub past_bytes_max: u64,
    /// The bytes of its disk that stay free: where less is, writes are refused. None: 1 GiB, and a twentieth of a smaller
    /// disk.
    pub disk_reserve: Option<u64>,
    /// The disk, for whoever knows better than the system how much is free.
    pub disk: Option<Arc<dyn Disk>>,
    /// By how much clocks may differ before one counts as wrong.
    pub clock_offset_max: Duration,
    /// The longest round-trip time between cluster nodes, in milliseconds. Raft's timeouts scale with it.
    pub peer_round_trip_ms: u16,
    /// `rotabase.consistency` of sessions that do not set it.
    pub consistency: Consistency,
    /// Names and values of settings that every session begins with.
    pub session_defaults: Vec<(String, String)>,
    /// What it follows, if it is a read replica.
    pub replica: Option<ReplicaOptions>,
    /// Where the oldest part of its log goes; none keeps all of it here.
    pub archive: Option<ArchiveOptions>,
    /// How it finds the others, if it is a node of a cluster.
    pub peer: Option<PeerOptions>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub random: Arc<dyn Random>,
}

impl DatabaseConfig {
    /// The number of shards, if the database is new.
    pub(crate) fn shards_of_new(&self) -> u16 {
        let default = if self.peer.is_some() { SHARDS_OF_CLUSTER } else { SHARDS_OF_ONE_NODE };
        self.shards.unwrap_or(default)
    }

    /// What sessions begin with at first.
    pub(crate) fn session_defaults(&self) -> SessionDefaults {
        SessionDefaults {
            consistency: self.consistency,
            settings: self.session_defaults.clone(),
            work_bytes: self.work_bytes,
            spill_bytes: self.spill_bytes,
        }
    }

    /// The defaults, on a directory, with the real clock.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            shards: None,
            storage_cache_bytes: 128 << 20,
            open_files_max: OPEN_FILES_DEFAULT,
            aggregate_cache_bytes: 128 << 20,
            work_bytes: 256 << 20,
            spill_bytes: 16 << 30,
            history_retention: HISTORY_RETENTION_DEFAULT,
            past_bytes_max: PAST_BYTES_DEFAULT,
            disk_reserve: None,
            disk: None,
            clock_offset_max: CLOCK_OFFSET_DEFAULT,
            peer_round_trip_ms: rotabase_raft::config::ROUND_TRIP_DEFAULT_MS,
            consistency: Consistency::default(),
            session_defaults: Vec::new(),
            replica: None,
            archive: None,
            peer: None,
            clock: Arc::new(SystemClock),
            random: Arc::new(SystemRandom::default()),
        }
    }
}
