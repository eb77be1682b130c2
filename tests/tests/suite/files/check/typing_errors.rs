//! Plants random typing errors in the two real seasons, one at a time, and counts those that become a finding.
//! `TYPING_SEED` selects other errors.

use std::collections::BTreeSet;

use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::Folder;
use super::imports::load;
use super::seasons::{LONG_HAUL, REGIONAL, season};

const DIGITS: &str = "0123456789";

/// The mistyped characters: their name, their 1-based positions, and the keys that can replace them. A time has two
/// positions, because a scheduling system derives the passenger time from the aircraft time.
const FIELDS: [(&str, &[usize], &str); 10] = [
    ("flight number", &[8], DIGITS),
    ("first day", &[15], "0123"),
    ("last day", &[22], "0123"),
    ("weekday", &[], ""),
    ("departure hour", &[41, 45], DIGITS),
    ("offset", &[50], "012345"),
    ("airport", &[56], "ABCDEFGHIJKLMNOPQRSTUVWXYZ"),
    ("arrival hour", &[59, 63], DIGITS),
    ("arrival minutes", &[60, 64], "012345"),
    ("aircraft type", &[75], DIGITS),
];

/// Returns a checksum of the legs, and then one line for each finding.
const QUERY: &str = "SELECT md5(string_agg(concat(id, arrival_airport, departure_time, arrival_time, aircraft_type, \
        departure_utc_offset), '' ORDER BY id)) FROM legs;
    INSERT INTO airports (code, minimum_ground_time) SELECT code, '30 minutes' FROM unregistered_airports;
    SELECT message, days FROM schedule_findings";

/// Returns `record` with one wrong key in a field.
fn mistyped(record: &str, positions: &[usize], keys: &str, random: &SplitMix) -> String {
    let mut record = record.as_bytes().to_vec();
    if positions.is_empty() {
        let day = random.index(7);
        record[28 + day] = if record[28 + day] == b' ' { b"1234567"[day] } else { b' ' };
    } else {
        let key = keys.as_bytes()[random.index(keys.len())];
        for position in positions {
            record[position - 1] = key;
        }
    }
    String::from_utf8(record).unwrap()
}

/// Returns the checksum and the findings of a file, unless COPY refuses it.
fn queried(server: &Server, text: &str) -> Option<(String, BTreeSet<String>)> {
    let loaded = load(server, &[text], "", QUERY);
    let mut lines = loaded.out.lines().map(str::to_owned);
    Some((lines.next()?, lines.collect()))
}

fn checked(text: &str) -> BTreeSet<String> {
    let folder = Folder::new();
    folder.write("season.ssim", text);
    let report = folder.finish(folder.spawn("season.ssim --json --min-ground-time 30")).out;
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    findings
        .map(|it| {
            format!("{}|{}", it["message"].as_str().unwrap(), it["days"].as_array().unwrap().len())
        })
        .collect()
}

#[test]
#[ignore = "slow, needs $SAMPLE_FILES/data/seasons"]
fn nine_in_ten_typing_errors_become_a_finding_that_names_the_flight() {
    let server = Server::start();
    let seed = std::env::var("TYPING_SEED").unwrap_or_else(|_| "1".to_owned());
    let random = SplitMix::new(seed.parse().expect("TYPING_SEED is a whole number"));
    let mut missed = Vec::new();
    for season in [REGIONAL, LONG_HAUL].map(season) {
        let records: Vec<&str> = season.lines().filter(|it| it.starts_with('3')).collect();
        let (published, known) = queried(&server, &season).unwrap();

        for (field, positions, keys) in FIELDS.repeat(5) {
            // An error that COPY refuses, or that changes no leg, needs no finding.
            let (wrong, text, findings) = loop {
                let record = records[random.index(records.len())];
                let wrong = mistyped(record, positions, keys, &random);
                let text = season.replace(record, &wrong);
                if wrong != record
                    && let Some((legs, findings)) = queried(&server, &text)
                    && legs != published
                {
                    break (wrong, text, findings);
                }
            };
            assert_eq!(checked(&text), findings, "{wrong}");

            let number: u16 = wrong[5..9].trim().parse().unwrap();
            let flight = format!("{}{number}{}", wrong[2..5].trim(), wrong[1..2].trim());
            let mut words = findings.difference(&known).flat_map(|it| it.split([' ', ',', ';']));
            if !words.any(|word| word == flight) {
                missed.push(format!("{field}: {}", &wrong[..75]));
            }
        }
    }

    println!("seed {seed}: {} of 100 missed: {missed:#?}", missed.len());
    assert!(missed.len() <= 10);
}
