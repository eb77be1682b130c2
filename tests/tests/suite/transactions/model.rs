//! Random statements against an independent model. `MODEL_SEEDS=A..B` selects other seeds.

use std::cell::Cell;

use rotabase_test_size::sized;
use rotabase_tests::model::concurrent::{self, Workload};
use rotabase_tests::model::{
    Topology, extremes, faults, for_each_seed, imports, scenarios, sequential,
};

const SINGLE_NODES: [Topology; 2] = [Topology::SingleNode(1), Topology::SingleNode(16)];

/// The statements of one sequential seed.
const STEPS: u32 = 250;

/// The rounds of one concurrent seed.
const ROUNDS: u32 = 40;

#[tokio::test]
async fn histories_of_moved_legs_match_the_model_on_eight_shards() {
    let test =
        async |seed| sequential::run_moves(Topology::SingleNode(8), seed, sized(12, 100)).await;
    for_each_seed(0..1, test).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn one_client_matches_the_model_on_one_shard() {
    for_each_seed(0..sized(1, 6), async |seed| sequential::run(SINGLE_NODES[0], seed, STEPS).await)
        .await;
}

#[tokio::test]
#[ignore = "slow"]
async fn one_client_matches_the_model_on_sixteen_shards() {
    for_each_seed(6..sized(7, 10), async |seed| {
        sequential::run(SINGLE_NODES[1], seed, STEPS).await
    })
    .await;
}

#[tokio::test]
#[ignore = "slow"]
async fn scenarios_follow_the_plan_and_merge_as_the_model_predicts() {
    let reached = Cell::new([0; 3]);
    let test = async |seed: u64| {
        let found = scenarios::run(SINGLE_NODES[usize::from(seed % 2 == 1)], seed, STEPS).await?;
        let [values, constraints, merges] = reached.get();
        reached.set([
            values + found.value_conflicts,
            constraints + found.constraint_conflicts,
            merges + found.merges,
        ]);
        Ok(())
    };
    for_each_seed(0..4, test).await;
    assert!(!reached.get().contains(&0), "the seeds missed conflicts or merges: {reached:?}");
}

#[tokio::test]
#[ignore = "slow"]
async fn every_accepted_extreme_value_can_be_applied() {
    for_each_seed(0..sized(1, 2), async |seed| {
        extremes::run(if seed % 2 == 0 { 1 } else { 4 }, seed).await
    })
    .await;
}

async fn contend(workload: Workload, topologies: &[Topology], rounds: u32) {
    let test = async |seed| {
        for topology in topologies {
            concurrent::run(workload, *topology, seed, rounds).await?;
        }
        Ok(())
    };
    for_each_seed(0..1, test).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn leg_ids_stay_unique_on_a_single_node() {
    contend(Workload::Keys, &SINGLE_NODES, sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn leg_ids_stay_unique_across_leader_transfers() {
    contend(Workload::Keys, &[Topology::Cluster], sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn references_hold_on_a_single_node() {
    contend(Workload::References, &SINGLE_NODES, sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn references_hold_across_leader_transfers() {
    contend(Workload::References, &[Topology::Cluster], sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn row_locks_neither_lose_updates_nor_hang_on_a_single_node() {
    contend(Workload::RowLocks, &SINGLE_NODES, sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn row_locks_neither_lose_updates_nor_hang_across_leader_transfers() {
    contend(Workload::RowLocks, &[Topology::Cluster], sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn serializable_transactions_track_reads_of_changes() {
    contend(Workload::ChangeGuards, &[SINGLE_NODES[1], Topology::Cluster], ROUNDS / 2).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn arbitrary_serializable_transactions_have_a_serial_order() {
    contend(Workload::Serializable, &[SINGLE_NODES[1], Topology::Cluster], sized(10, ROUNDS)).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn workloads_that_seeds_choose_have_a_serial_order() {
    for_each_seed(0..sized(1, 6), async |seed| concurrent::run_drawn(seed, ROUNDS / 2).await).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn concurrent_ssim_loads_succeed_and_keep_leg_ids_unique() {
    let test = async |seed| {
        for topology in [SINGLE_NODES[0], SINGLE_NODES[1], Topology::Cluster] {
            imports::run(topology, seed, sized(2, 6)).await?;
        }
        Ok(())
    };
    for_each_seed(0..1, test).await;
}

/// `MODEL_FAULTS` sets the number of faults for each seed.
#[test]
#[ignore = "slow, needs root"]
fn answers_are_right_under_faults() {
    let count = std::env::var("MODEL_FAULTS")
        .map_or(10, |text| text.parse().expect("MODEL_FAULTS must be a number"));
    faults::run_seeds(count);
}
