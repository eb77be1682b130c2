//! Members, failover, shard placement, write nodes and read replicas.

mod catalog_replication;
mod clocks;
mod cluster_key;
mod cluster_writes;
mod demo_cluster;
mod diverged_members;
pub(super) mod freshness;
mod hung_disk;
mod idle;
mod interrupted_creation;
mod lost_disk;
mod majority;
mod members;
mod moved_leaders;
mod name_resolution;
mod older_directory;
mod partitions;
mod placement;
mod pool_races;
mod readiness;
mod replica;
mod replica_balancing;
mod replica_connections;
mod replica_faults;
mod replication_view;
mod rolled_back_disk;
mod session_features;
mod soak;
mod tokens;
mod unresponsive_node;
mod write_cost;
mod write_nodes;

super::transcripts! {
    consistency,
}
