//! One client runs random statements, and the model predicts every result.

use super::Failure;
use super::deployment::Topology;
use super::generator::Generator;
use super::harness::Harness;
use crate::random::SplitMix;

/// Runs `steps` statements of a seed against a new database.
pub async fn run(topology: Topology, seed: u64, steps: u32) -> Result<(), Failure> {
    let random = SplitMix::new(seed);
    let mut harness = Harness::start(topology, &random).await?;
    let result = run_steps(&mut harness, &random, steps).await;
    harness.finish(result)
}

async fn run_steps(harness: &mut Harness, random: &SplitMix, steps: u32) -> Result<(), Failure> {
    for step in 0..steps {
        let statement = Generator { random, model: &harness.model, step }.statement();
        harness.execute(&statement, random.chance(500)).await?;
        // A transaction tracks its reads, so a comparison after every statement would hide faults in that tracking.
        if random.chance(350) {
            harness.compare().await?;
        }
    }
    harness.compare().await
}
