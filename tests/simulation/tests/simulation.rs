//! Runs the simulation over a range of seeds. Replay a failure with `cargo simulate --seed N`.
//!
//! Only the full size has enough seeds to check that every fault and every rare path has occurred.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rotabase_simulation::{
    Bug, Fault, Options, Report, STEPS_DEFAULT, SqlWorkload, Thresholds, run,
};
use rotabase_test_size::sized;
use rotabase_tests::model::simulated::{ErrorResponse, Incident, Response, Rounds, SessionResult};

/// The number of seeds to run.
const SEEDS: u64 = 200;

/// The number of seeds that run SQL sessions.
const SQL_SEEDS: u64 = 500;

/// The number of seeds that run a cluster with write nodes, with commands and with SQL sessions.
const WRITE_NODE_SEEDS: [u64; 2] = [9, 6];

/// The number of seeds that run with shrunk thresholds: plain, with SQL sessions, and with write nodes.
const SHRUNK_SEEDS: [u64; 3] = [28, 14, 4];

/// The number of seeds whose writes compete for keys: with full thresholds, and with shrunk ones.
const KEY_RACE_SEEDS: [u64; 2] = [28, 28];

/// The number of seeds that run without reservations.
const UNRESERVED_SEEDS: u64 = 28;

fn is_full_size() -> bool {
    sized(false, true)
}

/// Maps `work` over `items` on all cores, preserving their order.
fn for_all<I: Sync, O: Send>(items: &[I], work: impl Fn(&I) -> O + Sync) -> Vec<O> {
    let next = AtomicUsize::new(0);
    let work = || {
        let mut done = Vec::new();
        while let Some((at, item)) =
            items.iter().enumerate().nth(next.fetch_add(1, Ordering::Relaxed))
        {
            done.push((at, work(item)));
        }
        done
    };
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    let mut done: Vec<(usize, O)> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|worker| worker.join().expect("the observer thread finishes"))
            .collect()
    });
    done.sort_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, output)| output).collect()
}

/// Runs the first `count` seeds, or one at the quick size, and asserts that no oracle fails.
fn run_all(count: u64, options: Options) -> Vec<(u64, Report)> {
    let seeds: Vec<u64> = sized(1..2, 0..count).collect();
    let reports = for_all(&seeds, |seed| (*seed, run(Options { seed: *seed, ..options })));
    let wrong: Vec<String> = reports
        .iter()
        .filter(|(_, report)| !report.wrong.is_empty())
        .map(|(seed, report)| format!("seed {seed}: {report}"))
        .collect();
    assert!(
        wrong.is_empty(),
        "{} seeds of {}, {options:?}:\n{}",
        wrong.len(),
        seeds.len(),
        wrong.join("\n")
    );
    reports
}

/// `.ci/run` includes few runs, because an unoptimised seed takes seconds.
#[test]
fn a_seed_of_each_kind_passes_and_a_planted_bug_is_detected() {
    let seed = |seed| Options { seed, steps: sized(4, STEPS_DEFAULT), ..Options::default() };
    let single_node = (0..SEEDS).map(seed).find(Options::is_single_node).expect("one seed in four");
    let runs = [
        Options { write_nodes: true, ..seed(1) },
        seed(1),
        single_node,
        Options { key_races: true, ..seed(1) },
        Options { thresholds: Thresholds::Shrunk, ..seed(9) },
    ];
    for (options, report) in runs.iter().zip(for_all(&runs, |options| run(*options))) {
        assert!(report.wrong.is_empty(), "{options:?}: {report}");
    }

    // Any code change alters a seed's execution, so other seeds follow the first.
    let planted = |seed| Options { seed, ..Options::default() }.with_bug(Bug::ExpectedLegOmitted);
    assert!((7..19).any(|seed| !run(planted(seed)).wrong.is_empty()));
}

#[test]
#[ignore = "slow"]
fn sql_seed_passes_twice_with_the_same_trace() {
    let options = Options { seed: 19, sql: true, notes: true, ..Options::default() };
    let reports = for_all(&[options; 2], |options| run(*options));

    assert!(reports[0].wrong.is_empty(), "{}", reports[0]);
    assert!(reports[0].statements[0] > 20 && !reports[0].faults.is_empty(), "{}", reports[0]);
    assert_eq!(reports[0], reports[1]);
}

/// Each of these seeds has found a fault of COMMIT. Replay one with `cargo simulate --seed N --sql WORKLOAD`.
#[test]
#[ignore = "slow"]
fn commit_stores_what_its_transaction_saw() {
    let runs = [
        // A revision bump stored nothing.
        (SqlWorkload::Revisions, 7),
        // Half of each of two transactions survived.
        (SqlWorkload::Upserts, 8),
        // `FOR UPDATE` returned an outdated row under REPEATABLE READ.
        (SqlWorkload::Updates, 8),
        // `SELECT 1 … FOR UPDATE` removed the protection of an earlier read.
        (SqlWorkload::LockedReads, 8),
    ];
    for (workload, seed) in runs {
        let sql_workload = Some(workload);
        let report = run(Options { seed, sql: true, sql_workload, ..Options::default() });
        assert!(report.wrong.is_empty(), "seed {seed}: {report}");
    }
}

/// Replay a failure with `cargo simulate --seed 0 --round-trips yes`.
#[test]
fn requests_take_their_documented_round_trips() {
    let report = run(Options { sql: true, round_trips: true, ..Options::default() });
    assert!(report.wrong.is_empty(), "{report}");
}

/// Returns whether the checker accepts an error after `seconds`, for the only transaction on an empty database.
fn accepts(sqlstate: &'static str, seconds: u64, incidents: &[Incident], at_commit: bool) -> bool {
    let mut rounds = Rounds::new(0, Some(SqlWorkload::Updates));
    let round = rounds.plan();
    let response =
        |result| Response { began: Duration::ZERO, ended: Duration::from_secs(seconds), result };

    let successes = if at_commit { round.sessions[0].requests.len() - 1 } else { 1 };
    let mut responses = vec![response(Ok(vec![("INSERT 0 1".to_owned(), Vec::new())])); successes];
    responses.push(response(Err(ErrorResponse {
        sqlstate,
        constraint: None,
        message: String::new(),
    })));

    let session = SessionResult { responses, is_stale: false, has_crashed: false };
    let stored = vec![Vec::new(); round.state_queries().len()];
    rounds.check(&round, &[session], &stored, &incidents.iter().copied().collect()).is_ok()
}

#[test]
fn checker_rejects_errors_without_their_documented_cause() {
    let outage = [Incident::LeaderChange, Incident::BrokenConnection];
    assert!(accepts("08007", 10, &outage, true));
    assert!(!accepts("08007", 9, &outage, true));
    assert!(!accepts("08007", 10, &outage, false));
    assert!(!accepts("08007", 10, &[Incident::LeaderChange], true));

    assert!(accepts("57P03", 5, &outage, false));
    assert!(!accepts("57P03", 4, &outage, false));
    assert!(!accepts("57P03", 5, &[], false));

    let constraints = ["21000", "23502", "23503", "23505", "23514", "23P01", "55000", "P0002"];
    for sqlstate in constraints.into_iter().chain(["40001", "40P01", "53300", "58030"]) {
        assert!(!accepts(sqlstate, 10, &outage, false), "{sqlstate} of a statement");
        assert!(!accepts(sqlstate, 10, &outage, true), "{sqlstate} of COMMIT");
    }
}

/// Replay a failure with `cargo simulate --seed N --sql yes`.
#[test]
#[ignore = "slow"]
fn sql_transactions_have_a_serial_order_under_faults() {
    let reports = run_all(SQL_SEEDS, Options { sql: true, ..Options::default() });
    if !is_full_size() {
        return;
    }

    let committed: usize = reports.iter().map(|(_, report)| report.statements[0]).sum();
    assert!(committed > 35 * reports.len(), "only {committed} transactions committed");
    for fault in [
        Fault::TransferAtCommit,
        Fault::TransferBeforeDecision,
        Fault::StallAfterDecision,
        Fault::LaggingProjections,
        Fault::LaggingLog,
        Fault::DeposedLeader,
        Fault::Crash,
    ] {
        let times: u32 = reports.iter().filter_map(|(_, report)| report.faults.get(&fault)).sum();
        assert!(times >= 50, "{fault:?} was injected only {times} times");
    }
}

#[test]
#[ignore = "slow"]
fn nodes_converge_without_data_loss_under_all_faults() {
    let reports = run_all(SEEDS, Options::default());
    if !is_full_size() {
        return;
    }

    for fault in Fault::ALL.into_iter().chain([Fault::DeposedLeader]) {
        let times: u32 = reports.iter().filter_map(|(_, report)| report.faults.get(&fault)).sum();
        assert!(times > 0, "{fault:?} never came");
    }
    for (counter, name) in ["held appends", "waves"].into_iter().enumerate() {
        let seeds = reports.iter().filter(|(_, report)| report.batched[counter] > 0).count();
        assert!(seeds >= 20, "only {seeds} seeds had {name}");
    }
    let recoveries = reports.iter().filter(|(_, report)| report.dropped > 0).count();
    assert!(recoveries >= 15, "only {recoveries} recoveries dropped a transaction");
    let lone =
        (0..SEEDS).filter(|seed| Options { seed: *seed, ..Options::default() }.is_single_node());
    assert!(lone.count() >= 48, "one seed in four simulates a single node");
    let stored: usize = reports.iter().map(|(_, report)| report.statements[0]).sum();
    assert!(stored > 5000, "clients are served: {stored}");
}

/// Replay a failure with `cargo simulate --seed N --write-nodes yes`.
#[test]
#[ignore = "slow"]
fn write_nodes_lose_no_data_when_shards_move_or_full_nodes_are_lost() {
    let reports = run_all(WRITE_NODE_SEEDS[0], Options { write_nodes: true, ..Options::default() });
    if !is_full_size() {
        return;
    }

    for fault in Fault::OF_WRITE_NODES {
        let times: u32 = reports.iter().filter_map(|(_, report)| report.faults.get(&fault)).sum();
        assert!(times >= 3, "{fault:?} was injected only {times} times");
    }
    let deleted: usize = reports.iter().map(|(_, report)| report.deleted_replicas).sum();
    assert!(deleted >= 16, "only {deleted} replicas were deleted");
}

/// Replay a failure with `cargo simulate --seed N --write-nodes yes --sql yes`.
#[test]
#[ignore = "slow"]
fn sql_transactions_have_a_serial_order_with_write_nodes() {
    run_all(WRITE_NODE_SEEDS[1], Options { write_nodes: true, sql: true, ..Options::default() });
}

/// Replay a failure with `cargo simulate --seed N --key-races yes`, and possibly `--shrink yes`.
#[test]
#[ignore = "slow"]
fn one_shard_stores_each_key_once_with_and_without_locks() {
    for (count, thresholds) in
        KEY_RACE_SEEDS.into_iter().zip([Thresholds::Full, Thresholds::Shrunk])
    {
        let options = Options { key_races: true, thresholds, ..Options::default() };
        let reports = run_all(count, options);
        if !is_full_size() {
            continue;
        }

        for is_single_node in [true, false] {
            let uses_both = |(seed, report): &(u64, Report)| {
                Options { seed: *seed, ..options }.is_single_node() == is_single_node
                    && report.key_winners.iter().all(|it| *it >= 5)
            };
            assert!(reports.iter().any(uses_both), "{thresholds:?}, single node: {is_single_node}");
        }
    }
}

/// Replay a failure with `cargo simulate --seed N --shrink yes`, and `--sql yes` or `--write-nodes yes`.
#[test]
#[ignore = "slow"]
fn all_checks_hold_with_shrunk_thresholds() {
    let shrunk = Options { thresholds: Thresholds::Shrunk, ..Options::default() };
    let kinds = [shrunk, Options { sql: true, ..shrunk }, Options { write_nodes: true, ..shrunk }];
    for (count, options) in SHRUNK_SEEDS.into_iter().zip(kinds) {
        let reports = run_all(count, options);
        let stored: usize = reports.iter().map(|(_, report)| report.statements[0]).sum();
        assert!(stored > sized(1, 25) * reports.len(), "only {stored} statements were stored");
        assert!(reports.iter().all(|(_, report)| report.shrunk.len() > 30));
    }
}

#[test]
#[ignore = "slow"]
fn same_seed_reproduces_the_same_run() {
    for seed in [1, 4, 11].into_iter().take(sized(1, 3)) {
        let options = Options { seed, ..Options::default() };
        assert_eq!(run(options), run(options), "seed {seed}");
    }
    if !is_full_size() {
        return;
    }

    let partial = Options { seed: 1, write_nodes: true, ..Options::default() };
    assert_eq!(run(partial), run(partial), "seed 1 with write nodes");
    let shrunk = Options { seed: 1, thresholds: Thresholds::Shrunk, ..Options::default() };
    assert_eq!(run(shrunk), run(shrunk), "seed 1 with shrunk thresholds");
    let other = run(Options { seed: 2, ..Options::default() });
    assert_ne!(run(Options { seed: 1, ..Options::default() }).trace, other.trace);
}

/// Replay a failure with `cargo simulate --seed N --planted ReservationsIgnored`.
#[test]
#[ignore = "slow"]
fn claims_alone_keep_the_log_correct() {
    let planted = Some(Bug::ReservationsIgnored);
    let seeds: Vec<u64> = (0..sized(1, UNRESERVED_SEEDS)).collect();
    let reports = for_all(&seeds, |&seed| run(Options { seed, planted, ..Options::default() }));

    for (seed, report) in reports.iter().enumerate() {
        let expected = usize::from(report.claim_conflicts > 0);
        assert_eq!(report.wrong.len(), expected, "seed {seed}: {report}");
    }
    if !is_full_size() {
        return;
    }

    let changes_leaders = |report: &&Report| report.faults.contains_key(&Fault::DeposedLeader);
    let conflicts: u64 = reports.iter().filter(changes_leaders).map(|it| it.claim_conflicts).sum();
    assert!(conflicts > 1000, "only {conflicts} writes met a claim");
}

#[test]
fn seeds_choose_small_and_large_workloads_with_and_without_faults() {
    let shapes: Vec<_> =
        (0..SEEDS).map(|seed| Options { seed, ..Options::default() }.shape()).collect();

    assert!(shapes.iter().any(|it| it.shards == 1 && it.clients >= 36));
    assert!(shapes.iter().any(|it| it.shards == 16));
    assert!(shapes.iter().any(|it| it.clients == 2));
    assert!((20..60).contains(&shapes.iter().filter(|it| !it.has_faults).count()));
}

/// The seed to try first for a planted bug. Other seeds follow, because any code change alters a seed's execution.
const FIRST_SEEDS: &[(Bug, u64)] = &[
    (Bug::AckBeforeSync, 1),
    (Bug::VoteNotSynced, 109),
    (Bug::SyncErrorIgnored, 29),
    (Bug::ChecksumUnchecked, 34),
    (Bug::StaleLeaderRead, 1),
    (Bug::LostPrepare, 9),
    (Bug::DroppedOutcome, 1),
    (Bug::DecisionBeforePrepares, 1),
    (Bug::StatementRepeated, 3),
    (Bug::PositionAheadOfRows, 1),
    (Bug::ResumeOffByOne, 0),
    (Bug::HalfShown, 6),
    (Bug::SpeculationKept, 0),
    (Bug::ClockGoesBack, 11),
    (Bug::ReservationForgotten, 9),
    (Bug::SessionKept, 4),
    (Bug::ReadOlder, 0),
    (Bug::OrphansForgotten, 1),
    (Bug::ResolvedWithoutAsking, 1),
    (Bug::CatchUpSkips, 8),
    (Bug::FeedKept, 0),
    (Bug::NumberGivenTwice, 1),
    (Bug::StaleTaken, 8),
    (Bug::CommittedWhenGiven, 7),
    (Bug::PipelinedStatementOvertakes, 7),
    (Bug::RowLocksIgnored, 7),
    (Bug::RowLocksNotRetaken, 0),
    (Bug::DeadlockUndetected, 0),
    (Bug::CascadeSkipped, 7),
    (Bug::KeyLocksSkipped, 13),
    (Bug::KeyFencesSkipped, 2),
    (Bug::ReplicaIdReused, 2),
    (Bug::OutcomeAssumed, 9),
    (Bug::TornKept, 47),
    (Bug::EarlierEntryConfirms, 4),
    (Bug::PartRefusedWithoutProof, 1),
    (Bug::MinorityConfirms, 1),
    (Bug::LaterVoteCounted, 1),
    (Bug::BindingIgnored, 17),
    (Bug::StoredWriteOverlooked, 2),
    (Bug::DeadVoterPreferred, 50),
    (Bug::MembersNotExchanged, 3),
    (Bug::ElectionsNotDelayed, 45),
    (Bug::ReferenceFencesSkipped, 20),
    (Bug::AbsenceAssumedLocked, 12),
    (Bug::ExpectedLegOmitted, 7),
    (Bug::ShardsAwaitedAtOnce, 3),
    (Bug::ReadersIgnored, 3),
    (Bug::PipelineIgnoresIsolation, 7),
    (Bug::ReadGuardSkipped, 5),
    (Bug::NewKeysUnlocked, 7),
    (Bug::StrongQueriesLag, 1),
    (Bug::WritesInFlightSkipped, 4),
    (Bug::EarlierLeadersKeysIgnored, 1),
    (Bug::PreparedKeysIgnored, 5),
    (Bug::EvictedKeysIgnored, 16),
    (Bug::KeyFenceIgnored, 2),
    (Bug::InstantIgnoresPreparedParts, 3),
    (Bug::SerializableWritersUnordered, 3),
    (Bug::WrittenRowsUnlocked, 7),
    (Bug::LockedWriteNotRepeated, 7),
    (Bug::ConstraintReportedAsConflict, 7),
    (Bug::ReadValuesIgnored, 7),
    (Bug::LostLockTrusted, 1),
    (Bug::GrantPositionIgnored, 2),
    (Bug::MissedKeyTrusted, 1),
    (Bug::ConditionWithoutBarrier, 1),
    (Bug::EmptyCommitUnproven, 1),
    (Bug::LostUpdateUnchecked, 7),
    (Bug::ExemptionTooWide, 7),
    (Bug::VersionUnbound, 7),
    (Bug::GeneratedIdUnchecked, 7),
    (Bug::CatalogChangeUnannounced, 0),
];

/// The planted bugs of the quick size: one of the log, and those of the rules of READ COMMITTED.
const QUICK_BUGS: [Bug; 11] = [
    Bug::AckBeforeSync,
    Bug::RowLocksIgnored,
    Bug::GrantPositionIgnored,
    Bug::MissedKeyTrusted,
    Bug::ConditionWithoutBarrier,
    Bug::EmptyCommitUnproven,
    Bug::LostUpdateUnchecked,
    Bug::ExemptionTooWide,
    Bug::VersionUnbound,
    Bug::GeneratedIdUnchecked,
    Bug::CatalogChangeUnannounced,
];

/// Returns whether some seed detects a planted bug. That seed must pass without the bug.
fn is_detected(bug: Bug) -> bool {
    let first = FIRST_SEEDS.iter().find(|it| it.0 == bug).map_or(0, |it| it.1);
    (first..SEEDS).chain(0..first).any(|seed| {
        let options = Options { seed, ..Options::default() }.with_bug(bug);
        if run(options).wrong.is_empty() {
            return false;
        }

        let sound = run(Options { planted: None, ..options });
        assert!(sound.wrong.is_empty(), "seed {seed} also fails without {bug:?}: {sound}");
        true
    })
}

#[test]
#[ignore = "slow"]
fn planted_bugs_are_detected() {
    let bugs: &[Bug] = sized(&QUICK_BUGS[..], Bug::ALL);
    let found = for_all(bugs, |bug| is_detected(*bug));
    let missed: Vec<_> = bugs.iter().zip(found).filter(|it| !it.1).map(|it| it.0).collect();
    assert!(missed.is_empty(), "no seed finds {missed:?}");
}
