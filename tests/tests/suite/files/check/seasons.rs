//! Checks two real seasons, as published and with planted faults. They are in the directory that `SAMPLE_FILES` names.

use rotabase_tests::files::{in_repository, read};

use super::{Folder, each};

pub(super) const REGIONAL: &str = "bq_2026_regional.ssim";
pub(super) const LONG_HAUL: &str = "gna_2005_season_utc.ssim";

const SCREEN_LINES: usize = 24;

/// The start of a record, the 1-based position and the new text of a field, and the words that must report the fault.
type Fault = (&'static str, usize, &'static str, &'static str);

pub(super) fn season(name: &str) -> String {
    let samples = std::env::var("SAMPLE_FILES").expect("SAMPLE_FILES must name a directory");
    read(&in_repository(&samples).join("data/seasons").join(name))
}

/// Returns the report of a season with `faults`.
fn report(name: &str, faults: &[Fault], status: i32) -> String {
    let folder = Folder::new();
    let mut season = season(name);
    for (record, position, text, _) in faults {
        let start = season.find(record).unwrap() + position - 1;
        season.replace_range(start..start + text.len(), text);
    }
    folder.write(name, &season);
    folder.check(&format!("{name} --min-ground-time 30"), status).out
}

fn assert_on_first_screen(name: &str, faults: &[Fault]) {
    let report = report(name, faults, 1);
    for (.., words) in faults {
        assert!(
            report.lines().take(SCREEN_LINES).any(|it| it.contains(words)),
            "{words}\n{report}"
        );
    }
}

#[test]
#[ignore = "needs $SAMPLE_FILES/data/seasons"]
fn the_regional_season_is_valid_and_needs_eight_airplanes() {
    let report = report(REGIONAL, &[], 0);
    assert!(report.contains("Type DH4: 8 airplanes for 4,226 legs\n"), "{report}");
    // The only findings are two winter offsets on the day on which the clocks change.
    assert_eq!(report.matches("; line").count(), 2, "{report}");
}

#[test]
#[ignore = "needs $SAMPLE_FILES/data/seasons"]
fn an_unbalanced_type_has_no_fleet_size() {
    let report = report(LONG_HAUL, &[], 0);
    assert!(report.contains("Type 772: at least"), "{report}");
    assert!(report.contains("CDG has 194 arrivals and 175 departures"), "{report}");
    assert!(report.contains("XX977 RUN-CDG (772) has no "), "{report}");
    assert!(report.contains("Type AT7: at least 2 airplanes"), "{report}");
    // XX974 and XX975 cross every night.
    assert!(!report.contains("second airplane"), "{report}");
    // They also change gauge at RUN by design.
    assert!(!report.contains("continues as XX97"), "{report}");
    // Triangles, connected legs at the hub, a return after 28 hours, and an onward flight without its suffix are sound too.
    for flight in ["XX210", "XX203", "XX204", "XX945", "XX974 CDG", "XX777A"] {
        assert!(!report.contains(&format!("flight: {flight}")), "{report}");
    }
    // Missing arrivals in the summer do not offset missing departures in October.
    assert!(report.contains("no departure after XX974 RUN-DZA (2 days"), "{report}");
    // An airplane is delivered from Seattle on the first day.
    assert!(!report.contains("SEA has"), "{report}");
}

#[test]
#[ignore = "slow, needs $SAMPLE_FILES/data/seasons"]
fn a_round_trip_a_month_outside_a_season_changes_no_finding() {
    for (name, fleet, [base, away], days) in [
        (REGIONAL, "BQ,DH4", ["BZO", "VIE"], ["2025-11-02", "2026-11-24"]),
        (LONG_HAUL, "XX,772", ["RUN", "SEZ"], ["2005-04-22", "2005-11-29"]),
    ] {
        let folder = Folder::new();
        folder.write(name, &season(name));
        let published = folder.json(&format!("{name} --min-ground-time 30"), 0);
        let published = each(&published["findings"], "message");

        for day in days {
            let trip = format!(
                "Carrier,Type,Flight,Date,From,To,STD (UTC),STA (UTC)\n\
                 {fleet},8000,{day},{base},{away},08:00,10:00\n\
                 {fleet},8001,{day},{away},{base},11:00,13:00\n"
            );
            folder.write("trip.csv", &trip);
            let result = folder.json(&format!("{name} trip.csv --min-ground-time 30"), 0);
            assert_eq!(each(&result["findings"], "message"), published, "{day}");
        }
    }
}

#[test]
#[ignore = "needs $SAMPLE_FILES/data/seasons"]
fn faults_planted_in_the_regional_season_are_on_the_first_screen() {
    let overlapping_periods = ("3 BQ 19020201", 15, "23MAY26", "Duplicate flight: BQ1902");
    let winter_offset = ("3 BQ 19040201", 48, "+0100", "BQ1904 BZO-BDS has +0100 at BZO");
    let early_return = ("3 BQ 19090201", 40, "09550955", "BQ1909 CTA-BZO has 10 minutes at CTA");
    let missing_return = ("3 BQ 19210101", 22, "28FEB26", "BQ1920 BZO-BLL (DH4) has no return");
    let wrong_airport = ("3 BQ 19110901", 37, "OLB", "BQ1911 OLB-BZO (DH4) has no previous");
    let faults = [overlapping_periods, winter_offset, early_return, missing_return, wrong_airport];
    assert_on_first_screen(REGIONAL, &faults);
}

#[test]
#[ignore = "needs $SAMPLE_FILES/data/seasons"]
fn faults_planted_in_the_long_haul_season_are_on_the_first_screen() {
    let faults = [
        ("3 XX  9450102", 40, "06250625", "Short through stop: XX945 RUN-DZA to XX945 DZA-HAH"),
        ("3 XX  3720201", 40, "11251125", "Short onward turn: XX371 RUN-JNB to XX372 JNB-RUN"),
        ("3 XX  9750602", 58, "02300230", "XX975 RUN-CDG takes 10:15 hours"),
        ("3 XX  1280101", 138, "XX  139", "No onward flight: XX128 RUN-MRU should turn to XX139"),
        ("3 XX  1290301", 73, "733", "Type change: XX128 RUN-MRU (772) continues as XX129"),
        ("3 XX  1290201", 138, "XX  975", "Onward conflict: XX129 MRU-RUN should turn to XX975"),
    ];
    assert_on_first_screen(LONG_HAUL, &faults);
}
