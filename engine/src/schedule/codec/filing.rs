//! The binary encoding of filings: the number of runs, and for each run its first leg, a bitmap of days starting at
//! that leg's day, and its attributes.
//!
//! `FlightFiled` stores runs of legs that differ only in their day:
//!
//! ```text
//! number of runs, varint
//! run: leg of the first day, as in leg events . length and bitmap of days, lowest bit first
//!      . length and further SSIM attributes (files/ssim/src/attributes.rs)
//! ```
//!
//! On a day that an ASM has changed, the attributes start with a layer marker: `0x81` for an operating leg, `0x82` for
//! a cancelled one, and `0x83` for a leg of the superseded basic schedule.

use std::sync::Arc;

use super::leg;
use crate::domain::DecodeError;
use crate::schedule::filing::FiledLegs;
use crate::schedule::value::DayOfOrigin;
use crate::varint::{Reader, write_bytes, write_count};

/// The maximum span of a run in days. It exceeds the range of SSIM's two-digit years.
const SPAN_DAYS_MAX: usize = 1 << 16;

pub(in crate::schedule) fn encode(legs: &[FiledLegs], out: &mut Vec<u8>) {
    write_count(legs.len(), out);
    for FiledLegs { leg, attributes, days } in legs {
        leg::encode(&leg.as_filed(), out);
        let first = leg.designator.day_of_origin.0;
        assert!(
            days.first().is_some_and(|day| day.0 == first),
            "the template leg has the first day of operation"
        );
        let mut bits = Vec::new();
        for day in days {
            let place = usize::try_from(day.0 - first).expect("days are in ascending order");
            bits.resize(bits.len().max(place / 8 + 1), 0);
            bits[place / 8] |= 1 << (place % 8);
        }
        write_bytes(&bits, out);
        write_bytes(attributes, out);
    }
}

pub(in crate::schedule) fn decode(stored: &[u8]) -> Result<Vec<FiledLegs>, DecodeError> {
    let mut reader = Reader::new("a filing", stored);
    let mut legs = Vec::new();
    for _ in 0..reader.unsigned()? {
        let leg = leg::decode(&mut reader)?;
        let bits = reader.bytes()?;
        let is_shortest = bits.last().is_some_and(|last| *last != 0) && bits[0] & 1 == 1;
        if !is_shortest || bits.len() > SPAN_DAYS_MAX / 8 {
            return Err(reader.error("malformed days of operation"));
        }
        let first = leg.designator.day_of_origin.0;
        let places = (0..).zip(bits).flat_map(|(at, byte)| {
            (0..8).filter(move |bit| byte >> bit & 1 == 1).map(move |bit| at * 8 + bit)
        });
        let day = |place: i32| first.checked_add(place).map(DayOfOrigin);
        let days: Option<Vec<DayOfOrigin>> = places.map(day).collect();
        let days = days.ok_or_else(|| reader.error("a day is out of range"))?;
        legs.push(FiledLegs { leg, attributes: Arc::from(reader.bytes()?), days });
    }
    reader.finish()?;
    Ok(legs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::codec::command::tests::a_leg;

    fn filed(days: &[i32], attributes: &[u8]) -> FiledLegs {
        let mut leg = a_leg();
        leg.operating_carrier = None;
        leg.designator.day_of_origin = DayOfOrigin(days[0]);
        let days = days.iter().copied().map(DayOfOrigin).collect();
        FiledLegs { leg, attributes: attributes.into(), days }
    }

    #[test]
    fn filing_round_trips_and_truncated_one_fails() {
        let daily: Vec<i32> = (9000..9200).collect();
        let legs = vec![
            filed(&daily, b"Y"),
            filed(&[9584], b""),
            filed(&[-3, 4, 5, 11, 12, 3000], &[0; 300]),
        ];
        let mut stored = Vec::new();
        encode(&legs, &mut stored);
        assert_eq!(decode(&stored).as_ref(), Ok(&legs));
        for length in 0..stored.len() {
            assert!(decode(&stored[..length]).is_err());
        }
    }

    #[test]
    fn non_canonical_day_bitmaps_are_rejected() {
        let mut stored = vec![1];
        leg::encode(&filed(&[9000], b"").leg, &mut stored);
        let with = |bits: &[u8]| {
            let mut stored = stored.clone();
            write_bytes(bits, &mut stored);
            write_bytes(b"", &mut stored);
            decode(&stored)
        };
        assert!(with(&[1]).is_ok());
        for bits in [&[][..], &[0], &[2], &[1, 0]] {
            assert!(with(bits).is_err(), "{bits:?}");
        }
    }
}
