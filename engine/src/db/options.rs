//! Configures RocksDB with bounded memory use and without options that can silently lose data. Options that are not set
//! here keep RocksDB's defaults.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ChecksumType, DBCompactionStyle,
    DBCompressionType, DBRecoveryMode, LogLevel, Options, SliceTransform,
};

use std::sync::Arc;

use crate::db::{DiskReserve, KeyRange, MemoryDisk, Offload, after_prefix};
use crate::memory_scale::MemoryScale;

/// The version of the RocksDB library, and whether it is the system's or the bundled one.
pub const ROCKSDB_VERSION: &str = env!("ROTABASE_ROCKSDB");

/// Whether a synchronous write is known to flush the drive's cache. On macOS, that depends on a flag of RocksDB's build.
pub const SYNCS_FLUSH_THE_DRIVE: bool =
    !cfg!(target_os = "macos") || option_env!("ROTABASE_FULL_SYNC").is_some();

/// Options that apply to all column families of a database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DbOptions {
    /// The capacity of the block cache in bytes.
    pub cache_bytes: usize,
    /// The total memtable size of all column families, in bytes.
    pub write_buffer_bytes: usize,
    /// The scale of the caches and batches that the owner of the database keeps. The two sizes above are final.
    pub scale: MemoryScale,
    /// The number of threads for flushes and compactions.
    pub background_jobs: i32,
    /// The maximum number of open files.
    pub open_files_max: i32,
    /// Whether to drop stored column families that the caller did not list, such as tables of another version. If
    /// false, such families make the open fail.
    pub drop_unknown_families: bool,
    /// An in-memory disk to use instead of the file system, for simulations.
    pub memory: Option<Arc<MemoryDisk>>,
    /// The disk space reserve that writes are counted against. Callers check it before they write.
    pub reserve: Option<Arc<DiskReserve>>,
    /// Whether RocksDB appends warnings and errors to its `LOG` file. A library with assertions, such as Debian's,
    /// aborts the process at the next message after a write to that file has failed.
    pub logs_warnings: bool,
    /// The function through which other calls wait for an ingestion.
    pub offload: Offload,
}

/// The default capacity of the block cache in bytes.
pub const BLOCK_CACHE_BYTES_DEFAULT: usize = 64 << 20;

/// The default total memtable size in bytes.
pub const WRITE_BUFFER_BYTES_DEFAULT: usize = 64 << 20;

/// The default maximum number of open files.
pub const OPEN_FILES_DEFAULT: i32 = 512;

impl Default for DbOptions {
    fn default() -> Self {
        Self {
            cache_bytes: BLOCK_CACHE_BYTES_DEFAULT,
            write_buffer_bytes: WRITE_BUFFER_BYTES_DEFAULT,
            scale: MemoryScale::default(),
            background_jobs: 2,
            open_files_max: OPEN_FILES_DEFAULT,
            drop_unknown_families: false,
            memory: None,
            reserve: None,
            logs_warnings: true,
            offload: Offload::default(),
        }
    }
}

/// The name and access pattern of a column family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FamilyOptions {
    name: String,
    bloom: bool,
    prefix: Option<usize>,
    append_only: bool,
    merged_late: bool,
}

impl FamilyOptions {
    /// Creates options for a column family that is mostly read by range scans.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            bloom: false,
            prefix: None,
            append_only: false,
            merged_late: false,
        }
    }

    /// Adds a Bloom filter of ten bits per row, so that most lookups of absent keys need no disk read.
    #[must_use]
    pub fn bloom(mut self) -> Self {
        self.bloom = true;
        self
    }

    /// Adds a Bloom filter that also covers forward scans within a key prefix of length `bytes`.
    #[must_use]
    pub fn prefix(mut self, bytes: usize) -> Self {
        self.bloom = true;
        self.prefix = Some(bytes);
        self
    }

    /// Tunes the column family for a log, whose keys mostly ascend and whose rows rarely change.
    #[must_use]
    pub fn append_only(mut self) -> Self {
        self.append_only = true;
        self
    }

    /// Uses universal compaction with a higher level-0 trigger, so that each row is rewritten less often. This suits
    /// bulk loads of scattered keys. Add a Bloom filter if absent keys are looked up.
    #[must_use]
    pub fn universal_compaction(mut self) -> Self {
        self.merged_late = true;
        self
    }

    /// Returns the maximum output size of one compaction, given the column family's size in `bytes`.
    pub(crate) fn compaction_bytes_max(&self, bytes: u64) -> u64 {
        if self.merged_late { bytes } else { bytes.min(COMPACTION_BYTES_MAX) }
    }

    /// Whether the family uses universal compaction.
    pub(crate) fn uses_universal_compaction(&self) -> bool {
        self.merged_late
    }

    /// Returns the column family's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns whether all keys of `range` share one prefix, so that the prefix Bloom filter applies.
    pub(crate) fn is_within_prefix(&self, range: &KeyRange) -> bool {
        let (Some(bytes), Some(upper)) = (self.prefix, &range.upper) else { return false };
        let Some(prefix) = range.lower.get(..bytes) else { return false };
        upper.get(..bytes) == Some(prefix) || after_prefix(prefix).as_ref() == Some(upper)
    }
}

/// The block cache that all column families of a database share.
pub(crate) struct SharedCache {
    cache: Cache,
}

pub(crate) fn shared_resources(options: &DbOptions) -> SharedCache {
    SharedCache { cache: Cache::new_lru_cache(options.cache_bytes) }
}

pub(crate) fn database_options(options: &DbOptions) -> Options {
    let mut database = Options::default();
    database.create_if_missing(true);
    database.create_missing_column_families(true);
    // Drop a torn tail, but fail the open on earlier corruption. The default mode would silently drop all records after
    // the corruption.
    database.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    database.set_recycle_log_file_num(0);
    database.set_paranoid_checks(true);
    // `fdatasync` suffices, because it also syncs the file's size.
    database.set_use_fsync(false);
    // `manual_wal_flush` has lost data (facebook/rocksdb#3599). The other options do not help a single writer thread.
    database.set_manual_wal_flush(false);
    database.set_enable_pipelined_write(false);
    database.set_unordered_write(false);
    database.set_atomic_flush(false);
    database.set_bytes_per_sync(1 << 20);
    database.set_max_background_jobs(options.background_jobs);
    database.set_max_open_files(options.open_files_max);
    database.set_max_total_wal_size(WAL_BYTES_MAX);
    // This limit triggers early flushes instead of write stalls. A stalled log would block Raft elections.
    database.set_db_write_buffer_size(options.write_buffer_bytes);
    database.set_keep_log_file_num(2);
    database.set_max_log_file_size(1 << 20);
    database.set_log_level(if options.logs_warnings { LogLevel::Warn } else { LogLevel::Fatal });
    database.set_stats_dump_period_sec(0);
    database.set_stats_persist_period_sec(0);
    database
}

/// The write-ahead log size at which the column families with the oldest unflushed data are flushed. It bounds the
/// recovery time.
const WAL_BYTES_MAX: u64 = 256 << 20;

/// The maximum size of one memtable. The database-wide limit usually triggers a flush earlier.
const MEMTABLE_BYTES_MAX: usize = 32 << 20;

/// The maximum size of one levelled compaction: RocksDB's default `max_compaction_bytes`.
const COMPACTION_BYTES_MAX: u64 = 25 * (64 << 20);

/// The number of level-0 files that triggers a universal compaction: eight full ingestions.
const UNIVERSAL_TRIGGER_FILES: i32 = 16;

/// The compression of all SST files. It includes flushed files, because writing them competes with the log's syncs for
/// the disk.
const COMPRESSION: DBCompressionType = DBCompressionType::Lz4;

/// Returns the options of a column family's SST files, without a Bloom filter.
fn table_options(family: &FamilyOptions) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_block_size(if family.append_only { 32 << 10 } else { 8 << 10 });
    table.set_checksum_type(ChecksumType::XXH3);
    table.set_format_version(5);
    // Index and filter blocks count against the cache, so that memory stays bounded however much is stored.
    table.set_cache_index_and_filter_blocks(true);
    table.set_cache_index_and_filter_blocks_with_high_priority(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // Partition indexes and filters, and pin only their small top level. An unpartitioned block would take a megabyte
    // per file, exceed a cache shard, and be reread for every row.
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_metadata_block_size(4 << 10);
    table.set_pin_top_level_index_and_filter(true);
    table
}

/// Returns the options for writing an SST file of a column family without a Bloom filter.
pub(crate) fn unfiltered_file_options(family: &FamilyOptions) -> Options {
    let mut options = Options::default();
    options.set_block_based_table_factory(&table_options(family));
    options.set_compression_type(COMPRESSION);
    options
}

pub(crate) fn family_options(
    family: &FamilyOptions,
    options: &DbOptions,
    shared: &SharedCache,
) -> Options {
    let mut table = table_options(family);
    table.set_block_cache(&shared.cache);
    if family.bloom {
        table.set_bloom_filter(10.0, false);
        table.set_whole_key_filtering(true);
    }

    let mut tuned = Options::default();
    tuned.set_block_based_table_factory(&table);
    tuned.set_write_buffer_size(
        MEMTABLE_BYTES_MAX.min(options.write_buffer_bytes / 2).max(64 << 10),
    );
    tuned.set_max_write_buffer_number(4);
    tuned.set_compression_type(COMPRESSION);

    if let Some(bytes) = family.prefix {
        tuned.set_prefix_extractor(SliceTransform::create_fixed_prefix(bytes));
        tuned.set_memtable_prefix_bloom_ratio(0.05);
    }
    if family.bloom {
        tuned.set_memtable_whole_key_filtering(true);
        tuned.set_memtable_prefix_bloom_ratio(0.05);
    }

    if family.merged_late {
        // Universal compaction merges files of similar size, so a little new data does not rewrite all old data.
        tuned.set_compaction_style(DBCompactionStyle::Universal);
        tuned.set_level_zero_file_num_compaction_trigger(UNIVERSAL_TRIGGER_FILES);
        // Raise the level-0 stall thresholds so that a new compaction does not throttle bulk writes.
        tuned.set_level_zero_slowdown_writes_trigger(3 * UNIVERSAL_TRIGGER_FILES);
        tuned.set_level_zero_stop_writes_trigger(6 * UNIVERSAL_TRIGGER_FILES);
    }
    if family.append_only {
        // A write stall would block the elections of all shards, so tolerate more level-0 files.
        tuned.set_level_zero_slowdown_writes_trigger(40);
        tuned.set_level_zero_stop_writes_trigger(80);
    }
    tuned
}
