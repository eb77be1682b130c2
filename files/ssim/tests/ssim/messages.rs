//! Feeds mutated SSM and ASM messages to the parser, and applies those that it accepts.

use rotabase_engine::schedule::{AirportCode, DayOfOrigin, UtcTime};
use rotabase_ssim::{ERRORS_MAX, MessageOptions, MessageSchedule, parse_messages};

use crate::message_samples::{FLIGHT, SAMPLES};

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }
}

fn mutate(input: &mut Vec<u8>, random: &mut Random) {
    const BYTES: &[u8] = b"0123456789//  \n\n.=AMQWXZa\r\0\xc3\xff";
    let at = random.below(input.len() + 1);
    let end = (at + 1 + random.below(8)).min(input.len());
    let byte = BYTES[random.below(BYTES.len())];
    let other = SAMPLES[random.below(SAMPLES.len())];
    match random.below(6) {
        0 => input.insert(at, byte),
        1 => drop(input.drain(at..end)),
        2 => input.truncate(at),
        3 => {
            let lines: Vec<&str> = other.split_inclusive('\n').collect();
            let start = input[..at].iter().rposition(|it| *it == b'\n').map_or(0, |it| it + 1);
            input.splice(start..start, lines[random.below(lines.len())].bytes());
        }
        _ => input.iter_mut().skip(at).take(1).for_each(|it| *it = byte),
    }
}

#[test]
#[ignore = "slow"]
fn mutated_messages_are_applied_or_rejected_without_a_panic() {
    let options = MessageOptions {
        sent_on: DayOfOrigin::from_calendar(2026, 11, 1),
        horizon: DayOfOrigin::from_calendar(2026, 12, 1),
    };
    let offsets = |airport: AirportCode, _: UtcTime| (airport.as_str() < "X").then_some(60);
    for sample in SAMPLES {
        assert_eq!(parse_messages(sample.as_bytes(), options).err(), None, "{sample}");
    }
    let flight = parse_messages(FLIGHT.as_bytes(), options).unwrap().instructions;
    let (mut accepted, mut rejected) = (0, 0);
    for seed in 0..20_000 {
        let mut random = Random(seed);
        let mut input = SAMPLES[random.below(SAMPLES.len())].as_bytes().to_vec();
        for _ in 0..=random.below(3) {
            mutate(&mut input, &mut random);
        }
        match parse_messages(&input, options) {
            Ok(messages) => {
                accepted += 1;
                let mut schedule = MessageSchedule::default();
                for instruction in flight.iter().chain(&messages.instructions) {
                    let _ = schedule.apply(instruction, &offsets);
                }
                schedule.finish();
            }
            Err(refused) => {
                rejected += 1;
                assert!((1..=ERRORS_MAX).contains(&refused.errors.len()), "seed {seed}");
                assert!(
                    refused.errors.iter().all(|it| it.line > 0 && !it.cause.is_empty()),
                    "seed {seed}"
                );
            }
        }
    }
    assert!(accepted > 1000 && rejected > 10_000, "{accepted} accepted, {rejected} rejected");
}

/// Returns everything that an input causes: its errors, or the filings and the notices.
fn effect(input: &str) -> String {
    let options =
        MessageOptions { sent_on: DayOfOrigin::from_calendar(2026, 11, 1), horizon: None };
    let messages =
        match parse_messages(format!("{FLIGHT}{}", input.replace('|', "\n")).as_bytes(), options) {
            Ok(messages) => messages,
            Err(refused) => return format!("{refused:?}"),
        };
    let mut schedule = MessageSchedule::default();
    let errors = schedule.apply_together(&messages.instructions, &|_, _| Some(60));
    let leftovers = messages.leftovers_with_reasons(&[], true);
    format!("{errors:?} {:?} {leftovers:?} {:?}", schedule.finish(), messages.ignored)
}

#[test]
fn changing_any_value_changes_the_result_or_the_notices() {
    // Each action gets each kind of line, whether it uses that or not.
    let parts = [
        "",
        "J 321 CY/N.C12 DXAAB 3/ZZ",
        "MUC1010/1005 FCO1140 6/RB201/1",
        "MUCFCO 10/ZZ900",
        "MUCFCO 8/A",
        "SI TEXT 1",
    ];
    let mut compared = 0;
    for (heading, needed) in [
        (
            "QD FRAXXRB|.HDQXXRB 011200|ASM|01OCT00017E001/A|NEW TECH|RB200/04NOV26 4/ZZ",
            "J 319 Y|FRA0700 MUC0800",
        ),
        ("ASM|RPL/EQT|RB100/04NOV26 2/ZZ/NAME", "J 319 Y|FRA0700 MUC0800"),
        ("ASM|RRT|RB100/04NOV26 7/B", "FRA0700 MUC0800"),
        ("ASM|CNL|RB100/04NOV26 MUC/FCO 5/ZZ", ""),
        ("ASM|CNL|RB100/04NOV26|//|RIN|RB100/04NOV26", ""),
        ("ASM|TIM|RB100/04NOV26 FRA/MUC/FCO", "FRA0700 MUC0800"),
        ("ASM|FLT|RB100/04NOV26 RB101/04NOV26", ""),
        ("ASM|ADM|RB100/04NOV26 9/ZZ 101/A", ""),
        ("ASM|EQT|RB100/04NOV26", "J 319 Y"),
        ("SSM|CNL|RB100|02NOV26 08NOV26 1234567 1/RB/ZZ", ""),
        ("SSM|SKD|RB100|04NOV26 05NOV26", ""),
        ("SSM|REV|RB100 02NOV26 08NOV26 1234567|11NOV26 18NOV26 1234567 3/ZZ", "FRA/MUC"),
        ("SSM|ACK", ""),
    ] {
        for part in parts {
            let input = format!("{heading}|{needed}|{part}").replace("||", "|");
            let original = effect(&input);
            // A second equipment line of EQT is an error, which hides the other values.
            for (at, old) in input
                .char_indices()
                .filter(|it| it.1.is_ascii_alphanumeric() && original.starts_with("[]"))
            {
                let new = char::from_u32(u32::from(old) + 1)
                    .filter(char::is_ascii_alphanumeric)
                    .unwrap_or('A');
                let changed = format!("{}{new}{}", &input[..at], &input[at + 1..]);
                assert!(effect(&changed) != original, "{changed} has the effect of {input}");
                compared += 1;
            }
        }
    }
    assert!(compared > 3000, "{compared}");
}
