//! The files of a season from `rotabase workload generate`, and the psql commands that load them.

use std::path::Path;
use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;
use tempfile::TempDir;

/// The COPY targets of a whole season, in the order in which they are loaded.
pub(crate) const TARGETS: [&str; 5] =
    ["airports", "airplanes", "ssim", "leg_rotations", "airplane_rotations"];

/// The columns of `legs` that a client can write. Rotabase maintains the others.
pub(crate) const WRITABLE_COLUMNS: &str = "id, rotation_id, carrier, flight_number, suffix, day_of_origin, \
    departure_airport, arrival_airport, departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, \
    leg_sequence, itinerary_variation, service_type, aircraft_type, operating_carrier";

/// A generated season in a temporary directory.
#[derive(Debug)]
pub(crate) struct Season {
    directory: TempDir,
}

impl Season {
    /// Generates a season with 50 violations of each check. Each airplane has one rotation, because PostgreSQL's views
    /// compare only the legs within a rotation.
    pub(crate) fn with_long_rotations(legs: u32) -> Self {
        Self::generate(legs, &["--rotation-days", "366", "--violations", "50"])
    }

    /// Generates a valid season in which each airplane has one rotation per week.
    pub(crate) fn with_weekly_rotations(legs: u32) -> Self {
        Self::generate(legs, &[])
    }

    /// Generates a season with weekly rotations, and 50 violations of each check.
    pub(crate) fn with_weekly_rotations_and_violations(legs: u32) -> Self {
        Self::generate(legs, &["--violations", "50"])
    }

    fn generate(legs: u32, arguments: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let mut generator = Command::new(binary());
        generator.args(["workload", "generate", "--seed", "7", "--legs", &legs.to_string()]);
        tool::run(generator.args(arguments).arg(directory.path()), "").expect_success();
        Self { directory }
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Starts a server with the whole season.
    pub(crate) fn start_server(&self) -> Server {
        let server = Server::start();
        self.load(&server, &TARGETS);
        server
    }

    /// Copies the season's files into the given COPY targets, and waits until their rows are readable.
    pub(crate) fn load(&self, server: &Server, targets: &[&str]) {
        let directory = self.directory.path().display();
        let commands = targets.iter().map(|&target| match target {
            "ssim" => format!("\\copy ssim from '{directory}/schedule.ssim'\n"),
            _ => format!("\\copy {target} from '{directory}/{target}.csv' (format csv, header)\n"),
        });
        server.run(&(commands.collect::<String>() + "SELECT count(*) FROM legs"));
    }
}
