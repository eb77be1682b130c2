//! SSIM files: the result does not depend on the size of the chunks, and the legs survive an export.

use rotabase_engine::schedule::{DayOfOrigin, Leg, UtcTime};
use rotabase_ssim::{SsimAttributes, SsimOptions, SsimReader, SsimRecord, SsimRefused, SsimWriter};

use crate::inputs::{files, flags, with_options};

/// The number of legs that are taken from each record of an input. More would only slow the fuzzer down.
const RECORD_LEGS_MAX: usize = 4;

type Legs = Vec<(Leg, SsimAttributes)>;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for file in files("tests/data/ssim", &["ssim"]) {
        let lines = file.split_inclusive(|byte| *byte == b'\n');
        let records: Vec<&[u8]> =
            lines.filter(|line| matches!(line[0], b'2'..=b'4')).take(3).collect();
        seeds.extend([with_options(&[0, 99], &file), with_options(&[6, 99], &records.concat())]);
    }
    seeds
}

pub(crate) fn check(input: &[u8]) {
    let [options, chunk_bytes, file @ ..] = input else { return };
    let [strict, has_horizon, is_utc] = flags(*options);
    let horizon = DayOfOrigin::from_calendar(2027, 1, 1).filter(|_| has_horizon);
    let options = SsimOptions { horizon, strict, ..SsimOptions::default() };
    let legs = read(file, options, usize::MAX, RECORD_LEGS_MAX);
    assert_eq!(read(file, options, usize::from(*chunk_bytes) + 1, RECORD_LEGS_MAX), legs);
    let Ok(legs) = legs else { return };

    let writer = SsimWriter::new(UtcTime(0));
    let (mut writer, mut exported) = (if is_utc { writer.in_utc() } else { writer }, Vec::new());
    for (leg, attributes) in &legs {
        assert!(SsimAttributes::from_stored(attributes.stored()).is_ok());
        writer.leg_with(leg, Some(attributes), &mut exported);
    }
    let left_out = writer.finish_with(&mut exported);
    let again = read(&exported, SsimOptions::default(), usize::MAX, usize::MAX);
    let again = again.expect("an export can be imported");
    if left_out.count == 0 {
        assert_same_movements(&again, &legs);
    }
}

/// Compares the flights, airports and times of legs. A writer may number the legs differently.
#[track_caller]
pub(crate) fn assert_same_movements(left: &Legs, right: &Legs) {
    let [left, right] = [left, right].map(|legs| {
        let movement = |leg: &Leg| {
            (leg.designator, leg.arrival_airport, leg.block.departure(), leg.block.arrival())
        };
        let mut movements: Vec<_> = legs.iter().map(|(leg, _)| movement(leg)).collect();
        movements.sort_unstable();
        movements
    });
    assert_eq!(left, right);
}

/// Returns the legs in flight order.
fn read(
    file: &[u8],
    options: SsimOptions,
    chunk_bytes: usize,
    record_legs_max: usize,
) -> Result<Legs, SsimRefused> {
    let (mut reader, mut legs) = (SsimReader::new(options), Legs::new());
    let mut sink = |record: SsimRecord| {
        legs.extend(
            record.legs().take(record_legs_max).map(|leg| (leg, record.attributes.clone())),
        );
    };
    for chunk in file.chunks(chunk_bytes) {
        reader.feed_records(chunk, &mut sink);
    }
    reader.finish_records(&mut sink)?;
    legs.sort_by_key(|(leg, _)| leg.designator.flight);
    Ok(legs)
}
