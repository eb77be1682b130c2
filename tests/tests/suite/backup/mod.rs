//! Stored data: crashes, corruption, backups, archives, restores and the directories of earlier releases.

mod archive_outage;
mod backup_faults;
mod backup_sources;
mod backups;
mod corrupt_survivors;
mod crash;
mod crash_transactions;
mod damaged_files;
mod disk_full;
mod diverged_histories;
mod formats;
mod log_repair;
mod moved_directory;
mod object_storage;
mod recovery;
mod released;
pub(super) mod repairs;
mod repeated_versions;
mod resharding;
