//! Tests of the formats of single fields.

use rotabase_ssim::internal::{
    Limit, OPEN_DATE, arrival_time, date, date_text, days, days_moved, days_text, flight_number,
    limit, time, time_text, variation, variation_text,
};

#[test]
fn values_parse_according_to_the_standard() {
    assert_eq!(date(*b"29MAR26"), Some(9584));
    assert_eq!(date(*b"30FEB26"), None);
    assert_eq!(date(*b"00NOV26"), None);
    assert_eq!(date(*b"02XYZ26"), None);
    assert_eq!(date(*b" 2NOV26"), None);
    assert_eq!(date(*b"31DEC99"), Some(-1));
    assert_eq!(limit(OPEN_DATE), Some(Limit::Open));
    assert_eq!((time(*b"2359"), time(*b"2400"), time(*b"1260")), (Some(1439), None, None));
    assert_eq!((arrival_time(*b"2400"), arrival_time(*b"2401")), (Some(1440), None));
    assert_eq!(
        (variation(*b"+0530"), variation(*b"-1200"), variation(*b"+1401")),
        (Some(330), Some(-720), None)
    );
    assert_eq!((variation(*b" 0100"), variation(*b"+0160")), (None, None));
    assert_eq!(
        (days(*b"1 3 5 7"), days(*b"       "), days(*b"21     ")),
        (Some(0b101_0101), None, None)
    );
    assert_eq!(
        (flight_number(*b"  83"), flight_number(*b"0083"), flight_number(*b"83  ")),
        (Some(83), Some(83), None)
    );
    assert_eq!((flight_number(*b"0000"), flight_number(*b"    ")), (None, None));
    assert_eq!(days_moved(0b100_0001, 1), 0b000_0011);
    assert_eq!(days_moved(0b000_0011, -1), 0b100_0001);
}

#[test]
fn formatted_values_parse_back() {
    for day in [-10_957, -1, 0, 9584, 25_000] {
        assert_eq!(date(date_text(day).unwrap()), Some(day));
    }
    assert_eq!(date_text(-10_958), None);
    for minutes in [-720, -210, 0, 345, 840] {
        assert_eq!(variation(variation_text(minutes).unwrap()), Some(minutes));
    }
    assert_eq!(days(days_text(0b101_0101)), Some(0b101_0101));
    assert_eq!(time_text(1440), *b"2400");
}
