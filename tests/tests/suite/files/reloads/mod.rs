//! The laws of SSIM reloads in `docs/reference/merging.md`, on generated schedules and on real seasons.

mod absences;
mod affected_edits;
mod cases;
mod database;
mod edit;
mod former_places;
mod laws;
mod moves;
mod nights;
mod scenarios;
mod sheets;
mod timetable;

use std::ops::Range;
use std::panic::AssertUnwindSafe;

use database::Database;
use futures::FutureExt as _;
use laws::Airline;
use rotabase_test_size::sized;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use sheets::Formats;
use timetable::{SEASON, Timetable};

/// An export reads the history of all legs, so a server slows down with each seed.
const SEEDS_PER_SERVER: usize = 10;

/// The flights that a seed generates.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Flights {
    AnyTime,
    /// One flight departs near local midnight, and the carrier often retimes it across.
    Night,
}

/// Checks all laws for each seed, with night flights in the odd ones. Prints every violation, and lists the failed seeds.
async fn check_seeds(seeds: Range<u64>, formats: Formats) {
    let mut failed = Vec::new();
    for seeds in seeds.collect::<Vec<_>>().chunks(SEEDS_PER_SERVER) {
        let mut server = Server::start();
        for &seed in seeds {
            let flights = if seed % 2 == 1 { Flights::Night } else { Flights::AnyTime };
            let checked = AssertUnwindSafe(check_seed_with(&server, seed, flights, formats))
                .catch_unwind()
                .await;
            if checked.is_err() {
                failed.push(seed);
                // The seed can have left a scenario behind, or have stopped the server.
                server = Server::start();
            }
        }
    }
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
}

async fn check_seed(server: &Server, seed: u64, flights: Flights) {
    check_seed_with(server, seed, flights, Formats::Ssim).await;
}

async fn check_seed_with(server: &Server, seed: u64, flights: Flights, formats: Formats) {
    let random = SplitMix::new(seed);
    let database = Database::new(server, &format!("R{}", seed % 10)).await;
    let timetable = Timetable::generate(&random);
    let mut airline = Airline::new(database, random, timetable);
    airline.formats = formats;
    if formats != Formats::Ssim {
        airline.timetable.add_unedited_flights();
    }
    if flights == Flights::Night {
        airline.timetable.add_night_flight(&airline.random);
        airline.retimes_nights = true;
    }

    airline.start_afresh().await;
    airline.check_agreement(SEASON).await;
    airline.check_scenario().await;
    for _ in 0..2 {
        airline.check_week(SEASON).await;
    }

    if flights == Flights::Night {
        airline.check_time_modes(SEASON).await;
        airline.check_night_retiming().await;
    } else {
        airline.check_renumbering().await;
    }
    airline.check_former_places().await;
    assert!(airline.violations.is_empty(), "seed {seed}: {}", airline.violations.join("\n"));
}

#[tokio::test]
async fn the_laws_hold_for_a_few_seeds() {
    check_seeds(0..5, Formats::Ssim).await;
}

/// In this seed, a flight loses its first leg, and the remainder shares its day of origin with another flight.
#[tokio::test]
async fn a_leg_does_not_continue_another_flight_from_its_own_airport() {
    check_seed(&Server::start(), 400, Flights::AnyTime).await;
}

/// In this seed, a planner deletes a first leg, and a file adds another flight to that day of origin.
#[tokio::test]
async fn a_leg_does_not_continue_another_filed_flight() {
    check_seed(&Server::start(), 971, Flights::AnyTime).await;
}

/// In this seed, the first leg returns in one period, and the later legs are filed in the next one.
#[tokio::test]
async fn a_flight_that_regains_its_first_leg_across_a_boundary_causes_a_warning() {
    check_seed(&Server::start(), 681, Flights::AnyTime).await;
}

/// In this seed, a leg returns to a day on which a file has agreed with another flight.
#[tokio::test]
async fn a_returned_leg_does_not_become_a_leg_of_another_flight() {
    check_seed(&Server::start(), 373, Flights::AnyTime).await;
}

/// In this seed, two legs swap their numbers back after a file has agreed with the swap.
#[tokio::test]
async fn a_leg_that_regains_its_number_does_not_take_over_a_filing() {
    check_seed(&Server::start(), 780, Flights::AnyTime).await;
}

/// In these seeds, a deletion follows its flight across midnight, and another night's flight takes the former day.
#[tokio::test]
#[ignore = "slow"]
async fn a_deletion_that_changes_its_day_is_not_listed_as_overruled() {
    for seed in [271, 533, 1477] {
        check_seed(&Server::start(), seed, Flights::Night).await;
    }
}

/// In this seed, a planner gives a first leg another itinerary variation, and the second leg departs after the period.
#[tokio::test]
async fn a_file_cancels_all_legs_of_a_split_itinerary_at_once() {
    check_seed(&Server::start(), 1085, Flights::Night).await;
}

/// In this seed, a deleted flight loses its first leg, and the second one resembles the cancelled flight of the night before.
#[tokio::test]
async fn a_former_later_leg_is_not_a_retimed_night_flight() {
    check_seed(&Server::start(), 1108, Flights::AnyTime).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn the_laws_hold_for_many_seeds() {
    check_seeds(many_seeds("0..2000"), Formats::Ssim).await;
}

/// Returns the range in `RELOAD_SEEDS`. Its default at the full size is `all`.
fn many_seeds(all: &str) -> Range<u64> {
    let seeds = std::env::var("RELOAD_SEEDS").unwrap_or_else(|_| sized("100..104", all).to_owned());
    let (from, to) = seeds.split_once("..").expect("RELOAD_SEEDS is a range such as 0..100");
    from.parse().unwrap()..to.parse().unwrap()
}

#[tokio::test]
#[ignore = "needs $SAMPLE_FILES/data/seasons"]
async fn the_laws_hold_for_weekly_reloads_of_real_seasons() {
    let samples = std::env::var("SAMPLE_FILES").expect("SAMPLE_FILES must name a directory");
    // The first weeks include the clock change of March 2026, and the start of summer 2005.
    for (name, carrier, start) in
        [("bq_2026_regional.ssim", "BQ", 9555), ("gna_2005_season_utc.ssim", "XX", 1912)]
    {
        let server = Server::start();
        let database = Database::new(&server, carrier).await;
        let season = read(&in_repository(&samples).join("data/seasons").join(name));
        database.load(&season, "(STRICT)").await;

        let timetable = Timetable::of(database.legs().await.into_values());
        let mut airline = Airline::new(database, SplitMix::new(1), timetable);
        airline.edits_max = 12;
        let weeks = (0..sized(2, 10)).map(|week| (start + 7 * week, start + 7 * week + 27));
        for days in weeks.clone() {
            airline.check_agreement(days).await;
        }
        for days in weeks {
            airline.check_week(days).await;
        }
        assert!(airline.violations.is_empty(), "{name}: {}", airline.violations.join("\n"));
    }
}
