//! Compares the files of a sender and a receiver of messages. They may differ only as the export's warning reports.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::details::{dated_records, with_fields};

const CLASSES: &str = "booking classes";
const SEGMENT_DATA: &str = "segment data";

/// The names in the warning, and their bytes in a leg record. Messages carry terminals as segment data.
#[expect(clippy::single_range_in_vec_init, reason = "a field is a list of ranges")]
const FIELDS: [(&str, &[RangeInclusive<usize>]); 4] = [
    ("aircraft owner", &[129..=131]),
    (CLASSES, &[76..=100]),
    ("operating airline disclosure", &[149..=149]),
    (SEGMENT_DATA, &[53..=54, 71..=72]),
];

/// Returns the number of legs that the warning reports for a field.
pub(crate) fn warned_legs(notices: &str, field: &str) -> usize {
    let line = notices.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(" of "));
    let Some(legs) = line else { return 0 };
    legs.split_once(" legs, such as ").map_or(1, |(count, _)| count.parse().unwrap())
}

/// Checks that the files differ only in the reported fields, and in at most the reported number of legs for each.
pub(super) fn compare(files: [&str; 2], notices: &str) -> Result<(), String> {
    let warned: Vec<&str> =
        FIELDS.iter().map(|it| it.0).filter(|field| warned_legs(notices, field) > 0).collect();

    let [sent, received] = files.map(|file| records_without(file, &warned));
    if sent != received {
        return Err(differences(&sent, &received));
    }

    for field in &warned {
        let others: Vec<&str> = warned.iter().copied().filter(|it| it != field).collect();
        let [sent, received] = files.map(|file| records_without(file, &others));
        let differing = sent.iter().filter(|record| !received.contains(record)).count();
        if differing > warned_legs(notices, field) {
            return Err(format!("{field} of {differing} legs\n{}", differences(&sent, &received)));
        }
    }
    Ok(())
}

fn records_without(file: &str, fields: &[&str]) -> Vec<String> {
    let blanks = " ".repeat(200);
    let ranges = FIELDS.iter().filter(|it| fields.contains(&it.0)).flat_map(|it| it.1);
    let values: Vec<(usize, &str)> = ranges.map(|it| (*it.start(), &blanks[it.clone()])).collect();

    // Element 106 is segment data, and holds the booking classes that exceed their field.
    let omits = |element: &str| {
        fields.contains(&SEGMENT_DATA) || (element == "106" && fields.contains(&CLASSES))
    };
    let is_kept = |record: &&str| !(record.starts_with('4') && omits(&record[30..33]));
    let records: Vec<&str> = file.lines().filter(is_kept).collect();
    dated_records(&with_fields(&records.join("\n"), &values))
}

/// Lists the lines that only one side has.
pub(super) fn differences(sent: &[String], received: &[String]) -> String {
    let [sent, received] = [sent, received].map(BTreeSet::from_iter);
    let side = |line| if sent.contains(line) { "sent    " } else { "received" };
    let lines = sent.symmetric_difference(&received).map(|line| format!("{}: {line}", side(line)));
    lines.collect::<Vec<_>>().join("\n")
}
