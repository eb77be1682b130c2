//! Divides the server's CPU time among its serial stages, each of which can use only a fixed number of cores.

use super::perf::Sample;
use crate::rates::Request;

pub(super) const STAGES: [Stage; 4] = [
    Stage {
        name: "Leader",
        thread: None,
        functions: &["LeaderTask"],
        cores: 1.0,
        serves_reads: false,
    },
    Stage {
        name: "Fold",
        thread: Some("projections"),
        functions: &["apply_inline", "step_or_stop", "ProjectionState4step", "8Follower"],
        cores: 1.0,
        serves_reads: false,
    },
    // One thread writes while the other syncs.
    Stage {
        name: "Log",
        thread: Some("log-writer"),
        functions: &["WriterState9work_loop", "step_write", "step_sync", "step_derive"],
        cores: 2.0,
        serves_reads: false,
    },
    // Only one of Tokio's workers at a time holds its I/O driver.
    Stage {
        name: "Poll",
        thread: None,
        functions: &["6Driver4turn"],
        cores: 1.0,
        serves_reads: true,
    },
];

/// The function that wakes a task. Its name has the task's type, but it runs as a part of its caller.
const WAKER: &str = "4task3raw8schedule";

pub(super) struct Stage {
    pub(super) name: &'static str,
    /// The name of the threads that run only this stage.
    thread: Option<&'static str>,
    /// Parts of the mangled names of the functions that run the stage on any thread. A build may inline some of them.
    /// After a rename, keep the old name while a baseline needs it.
    functions: &'static [&'static str],
    cores: f64,
    serves_reads: bool,
}

/// The fraction of the CPU time that each of [`STAGES`] takes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Shares(pub(super) [f64; STAGES.len()]);

impl Shares {
    /// Fails if no sample has a function of a stage that the requests must pass. A thread's name is no substitute,
    /// because the stage's work on other threads would be missing.
    pub(super) fn of(samples: &[Sample], request: Request) -> Result<Self, String> {
        let by_function: Vec<_> = samples.iter().map(innermost_stage).collect();
        for (index, stage) in STAGES.iter().enumerate() {
            let must_run = stage.serves_reads || request.changed_legs() > 0;
            if must_run && !by_function.contains(&Some(index)) {
                return Err(format!(
                    "none of {} samples is in the stage {}, whose functions contain {:?}\n\
                     HINT: Measure a server with symbols. If those functions have other names now, add them in {}.",
                    samples.len(),
                    stage.name,
                    stage.functions,
                    file!(),
                ));
            }
        }

        let mut counts = [0.0; STAGES.len()];
        let mut total = 0.0;
        for (sample, stage) in samples.iter().zip(by_function) {
            let by_thread = || STAGES.iter().position(|it| it.thread == Some(&sample.thread));
            if let Some(index) = stage.or_else(by_thread) {
                counts[index] += 1.0;
            }
            total += 1.0;
        }
        Ok(Self(counts.map(|count| count / total)))
    }

    /// Returns the number of cores that the server can use before a stage is saturated, and that stage.
    pub(super) fn usable_cores(&self) -> (f64, &'static str) {
        let limits =
            STAGES.iter().zip(self.0).map(|(stage, share)| (stage.cores / share, stage.name));
        limits.min_by(|a, b| a.0.total_cmp(&b.0)).expect("there are stages")
    }
}

/// Returns the index of the stage whose function is nearest to the sampled instruction.
fn innermost_stage(sample: &Sample) -> Option<usize> {
    sample.functions.iter().filter(|function| !function.contains(WAKER)).find_map(|function| {
        STAGES.iter().position(|stage| stage.functions.iter().any(|part| function.contains(part)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: &str = "_RNCNvMNtCs1_13rotabase_raft6leaderINtB4_10LeaderTaskpE3run0";
    const WAKE_LEADER: &str =
        "_RINvNtNtNtCs2_5tokio7runtime4task3raw8scheduleNCINtB4_10LeaderTaskpE3runE";
    const FOLD: &str =
        "_RNvMNtCs3_19rotabase_projection11inline_stepNtB4_15ProjectionState12apply_inline";
    const SYNC: &str = "_RNvMNtCs4_15rotabase_engine6writerNtB5_11WriterState9step_sync";
    const POLL: &str = "_RNvMNtNtNtCs2_5tokio7runtime2io6driverNtB2_6Driver4turn.llvm.177";

    fn sample(thread: &str, functions: &[&str]) -> Sample {
        let functions = functions.iter().map(ToString::to_string).collect();
        Sample { thread: thread.to_owned(), functions, is_in_kernel: false }
    }

    #[test]
    fn a_sample_belongs_to_its_innermost_stage_or_else_to_its_thread() {
        let samples = [
            sample("rotabase", &["memcpy", LEADER]),
            sample("rotabase", &[FOLD]),
            sample("projections", &["futex"]),
            sample("rotabase", &["fdatasync", SYNC, LEADER]),
            sample("rotabase", &[WAKE_LEADER, POLL]),
            sample("rotabase", &[WAKE_LEADER]),
            sample("rocksdb:low", &["memcpy"]),
            sample("rotabase", &[]),
        ];
        assert_eq!(Shares::of(&samples, Request::Update), Ok(Shares([0.125, 0.25, 0.125, 0.125])));
    }

    #[test]
    fn a_write_must_have_a_function_of_each_stage() {
        let samples = [
            sample("rotabase", &[LEADER]),
            sample("projections", &["renamed"]),
            sample("log-writer", &[SYNC]),
            sample("rotabase", &[POLL]),
        ];
        let error = Shares::of(&samples, Request::Update).unwrap_err();
        assert!(error.starts_with("none of 4 samples is in the stage Fold"), "{error}");

        assert!(Shares::of(&samples[3..], Request::Lookup).is_ok());
        assert!(Shares::of(&[], Request::Lookup).is_err());
    }

    #[test]
    fn the_log_writer_can_use_two_cores() {
        assert_eq!(Shares([0.125, 0.25, 0.375, 0.0]).usable_cores(), (4.0, "Fold"));
        assert_eq!(Shares([0.125, 0.125, 0.5, 0.0]).usable_cores(), (4.0, "Log"));
    }
}
