//! SSM and ASM messages: they are parsed and applied, and the resulting legs survive an export as messages.

use rotabase_engine::schedule::{AirportCode, DayOfOrigin, Leg, UtcTime};
use rotabase_ssim::{
    FlightVersions, Instruction, MessageOptions, MessageSchedule, MessageWriter, SsimAttributes,
    is_schedule_message, parse_messages, parse_valid_messages,
};

use crate::inputs::{files, flags, with_options};
use crate::message_samples::{FLIGHT, SAMPLES};
use crate::ssim::assert_same_movements;

/// The most legs that are exported again. More would only slow the fuzzer down.
const EXPORTED_LEGS_MAX: usize = 50;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut texts = files("tests/data/sheets", &["asm"]);
    texts.extend(SAMPLES.map(Vec::from));
    texts.iter().map(|text| with_options(&[3], text)).collect()
}

fn utc_offset(airport: AirportCode, _: UtcTime) -> Option<i32> {
    match airport.as_str().as_bytes() {
        [b'X', ..] => None,
        [b'J', ..] => Some(-300),
        _ => Some(60),
    }
}

pub(crate) fn check(input: &[u8]) {
    let [options, text @ ..] = input else { return };
    let [has_date, has_horizon, skips_errors, is_utc] = flags(*options);
    let options = MessageOptions {
        sent_on: DayOfOrigin::from_calendar(2026, 11, 1).filter(|_| has_date),
        horizon: DayOfOrigin::from_calendar(2026, 12, 1).filter(|_| has_horizon),
    };
    let _ = is_schedule_message(text);
    let parse = if skips_errors { parse_valid_messages } else { parse_messages };
    let Ok(messages) = parse(text, options) else { return };
    if messages.instructions.is_empty() {
        return;
    }
    let mut schedule = schedule_of(FLIGHT);
    for instructions in messages.instructions.chunk_by(Instruction::is_sent_with) {
        schedule.apply_or_skip(instructions, &utc_offset);
    }
    let legs = effective_legs(schedule);
    if legs.len() > EXPORTED_LEGS_MAX {
        return;
    }
    let mut writer = MessageWriter::new(is_utc, &utc_offset);
    for legs in legs.chunk_by(|one, next| one.0.designator.flight == next.0.designator.flight) {
        let versions = FlightVersions { after: legs.to_vec(), ..FlightVersions::default() };
        writer.flight(legs[0].0.designator.flight, &versions);
    }
    let written = writer.finish();
    if written.legs > 0 && written.left_out.count == 0 && written.missing_zones.is_empty() {
        assert_same_movements(&effective_legs(schedule_of(&written.text)), &legs);
    }
}

/// Applies messages that must be valid to an empty schedule.
fn schedule_of(text: &str) -> MessageSchedule {
    let messages = parse_messages(text.as_bytes(), MessageOptions::default());
    let messages = messages.unwrap_or_else(|refused| panic!("{refused:?}\n{text}"));
    let mut schedule = MessageSchedule::default();
    let errors = schedule.apply_together(&messages.instructions, &utc_offset);
    assert!(errors.is_empty(), "{errors:?}\n{text}");
    schedule
}

fn effective_legs(schedule: MessageSchedule) -> Vec<(Leg, SsimAttributes)> {
    let legs = schedule.finish().filings.into_values().flatten();
    legs.filter(|it| it.layer.is_effective()).map(|it| (it.leg, it.attributes)).collect()
}
