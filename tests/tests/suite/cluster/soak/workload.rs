//! Chooses the scripts and the clients of a soak test.

use std::sync::Arc;

use rotabase_tests::binary::is_development_build;
use rotabase_tests::random::SplitMix;
use rotabase_tests::shape::Shape;

use super::script::{Script, servers};

#[derive(Clone, Debug)]
pub(super) struct Workload {
    /// The number of runtime workers of each server.
    pub(super) workers: usize,
    pub(super) shape: Shape,
    pub(super) scripts: Vec<Arc<Script>>,
}

impl Workload {
    /// Returns the workload with every script and the smallest crowd.
    pub(super) fn complete(workers: usize) -> Self {
        let shards = if is_development_build() { 3 } else { 16 };
        let mut scripts = Script::of_clients();
        for script in scripts.iter_mut().filter(|script| script.is_for_crowd) {
            script.clients.push(servers("nodes"));
        }
        Self {
            workers,
            shape: Shape::small(shards),
            scripts: scripts.into_iter().map(Arc::new).collect(),
        }
    }

    /// Returns the workload of a seed: a crowd of any size, beside a subset of the other scripts.
    pub(super) fn draw(seed: u64) -> Self {
        let random = SplitMix::new(seed);
        let shape = Shape::draw(&random);
        let (mut crowd, mut others): (Vec<_>, Vec<_>) =
            Script::of_clients().into_iter().partition(|script| script.is_for_crowd);

        for _ in 0..shape.clients {
            let chosen = random.index(crowd.len());
            crowd[chosen].clients.push(servers("nodes"));
        }
        crowd.retain(|script| !script.clients.is_empty());

        let kept = *random.pick(&[150, 400]);
        others.retain(|_| random.chance(kept));

        let scripts = crowd.into_iter().chain(others).map(Arc::new).collect();
        Self { workers: 1 + random.index(2), shape, scripts }
    }
}
