//! Writes a season as an SSIM file, with CSV files for the data that SSIM lacks.

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use rotabase_database::ssim::{SsimAttributes, SsimWriter, leg_id};
use rotabase_engine::schedule::{
    BlockTime, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, Suffix, UtcTime,
};

use super::airports::airport;
use super::schedule::{PlannedLeg, Schedule, date};
use super::season::Season;
use super::{rows, violations};
use crate::cli::error::CliError;

/// The stored form of the attributes of every leg: format version 1, no flags, and four booking classes at byte 76. The
/// standard requires booking classes or an aircraft configuration.
const BOOKING_CLASSES: &[u8] = &[1, 0, 76, 4, b'J', b'C', b'Y', b'M'];

/// Writes the season's files into an existing directory. Calls `progress` with the number of legs after each hub.
pub(in crate::cli) fn write(
    season: &Season,
    directory: &Path,
    progress: impl Fn(usize),
) -> Result<(), CliError> {
    let create = |name: &str, header: &str| Output::create(directory.join(name), header);
    create("airports.csv", "code,time_zone,minimum_ground_time\n")?
        .write(csv(&rows::airports()))?;
    let mut airplanes =
        create("airplanes.csv", "registration,aircraft_type,minimum_ground_time\n")?;
    let header = "rotation,carrier,flight_number,suffix,departure_airport,day_of_origin\n";
    let mut leg_rotations = create("leg_rotations.csv", header)?;
    let mut airplane_rotations = create("airplane_rotations.csv", "registration,rotation\n")?;
    let mut answer_key = create("violations.csv", violations::HEADER)?;
    let mut ssim = create("schedule.ssim", "")?;
    // A fixed creation date makes the file reproducible.
    let mut writer = SsimWriter::new(UtcTime((Season::first_day() - 60) * 86_400_000_000));
    let attributes = SsimAttributes::from_stored(BOOKING_CLASSES).expect("the encoding is valid");
    let mut records = Vec::new();
    for mut hub in season.hubs() {
        answer_key.write(violations::plant(&mut hub, season))?;
        let schedule = &hub.schedule;
        airplanes.write(csv(&rows::airplanes(schedule)))?;
        leg_rotations.write(leg_assignments(schedule))?;
        airplane_rotations.write(airplane_assignments(schedule))?;
        for leg in ssim_legs(schedule) {
            writer.leg_with(&leg, Some(&attributes), &mut records);
        }
        ssim.write(std::mem::take(&mut records))?;
        progress(schedule.legs.len());
    }
    let finished = writer.finish(&mut records).map_err(std::io::Error::other);
    finished.map_err(|error| CliError::io("write the SSIM file", error))?;
    ssim.write(records)
}

/// A file that is being written, with its path for error messages.
struct Output {
    file: File,
    path: PathBuf,
}

impl Output {
    fn create(path: PathBuf, header: &str) -> Result<Self, CliError> {
        let file = File::create(&path).map_err(CliError::of_path("create", &path))?;
        let mut output = Self { file, path };
        output.write(header)?;
        Ok(output)
    }

    fn write(&mut self, bytes: impl AsRef<[u8]>) -> Result<(), CliError> {
        self.file.write_all(bytes.as_ref()).map_err(CliError::of_path("write", &self.path))
    }
}

/// Converts rows from `COPY`'s text format. No generated value needs quoting.
fn csv(rows: &str) -> String {
    rows.replace('\t', ",")
}

fn leg_assignments(schedule: &Schedule) -> String {
    let (mut rows, carrier) = (String::new(), &schedule.carrier);
    for leg in &schedule.legs {
        let Some(rotation) = leg.rotation else { continue };
        let (name, day) = (&schedule.rotations[rotation].name, date(schedule.today + leg.day));
        let _ = writeln!(rows, "{name},{carrier},{},,{},{day}", leg.number, leg.from);
    }
    rows
}

fn airplane_assignments(schedule: &Schedule) -> String {
    let rows = schedule.rotations.iter().filter_map(|rotation| {
        let airplane = &schedule.airplanes[rotation.airplane?];
        Some(format!("{},{}\n", airplane.registration, rotation.name))
    });
    rows.collect()
}

/// Returns the schedule's legs in flight order, as the SSIM writer requires.
fn ssim_legs(schedule: &Schedule) -> Vec<Leg> {
    let convert = |leg| ssim_leg(schedule, leg).expect("generated values are valid");
    let mut legs: Vec<Leg> = schedule.legs.iter().map(convert).collect();
    legs.sort_by_key(|leg| leg.designator);
    legs
}

fn ssim_leg(schedule: &Schedule, leg: &PlannedLeg) -> Option<Leg> {
    let day = |offset: i64| i32::try_from(schedule.today + offset).ok().map(DayOfOrigin);
    let time = |minutes| UtcTime::at_minute(day(0)?, minutes);
    let offset = |code| i32::try_from(airport(code).summer_offset).ok();
    let designator = FlightDesignator {
        flight: FlightId {
            carrier: schedule.carrier.parse().ok()?,
            number: FlightNumber::new(i64::try_from(leg.number).ok()?)?,
            suffix: Suffix::NONE,
        },
        departure_airport: leg.from.parse().ok()?,
        day_of_origin: day(leg.day)?,
    };
    Some(Leg {
        id: leg_id(&designator, 1, 1),
        designator,
        arrival_airport: leg.to.parse().ok()?,
        block: BlockTime::new(time(leg.departure)?, time(leg.arrival)?)?,
        departure_utc_offset_minutes: offset(leg.from)?,
        arrival_utc_offset_minutes: offset(leg.to)?,
        leg_sequence: 1,
        itinerary_variation: 1,
        service_type: leg.service.to_string().parse().ok()?,
        aircraft_type: leg.aircraft_type.parse().ok(),
        operating_carrier: None,
        revision: 1,
        is_pinned: false,
    })
}
