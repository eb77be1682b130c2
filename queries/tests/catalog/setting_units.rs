//! Tests of the units in the values of settings.

use rotabase_queries::catalog::setting_unit::{ParseSettingError, SettingUnit, read_integer};

#[test]
fn parses_units_and_formats_with_the_largest_exact_unit() {
    let time = |text| read_integer(text, Some(SettingUnit::Milliseconds));
    for (text, shown) in [
        ("1500ms", "1500ms"),
        ("1.5s", "1500ms"),
        ("90 s", "90s"),
        (" 1 d ", "1d"),
        ("1000us", "1ms"),
        ("0x10", "16ms"),
        ("0x1d", "29ms"),
        ("017s", "15s"),
        ("09s", "9s"),
        ("017.0s", "17s"),
        (".25s", "250ms"),
        ("2500us", "2ms"),
        ("0.51h", "31min"),
        ("1e3", "1s"),
        ("0.4", "0"),
        ("120000", "2min"),
    ] {
        let read = time(text).unwrap();
        assert_eq!(SettingUnit::Milliseconds.show(read), shown, "{text}");
        assert_eq!(time(shown), Ok(read));
    }
    for text in ["1 sec", "1kB", "1 s s"] {
        assert!(matches!(time(text), Err(ParseSettingError::Unit(_))), "{text}");
    }
    assert_eq!(time("30d"), Err(ParseSettingError::Range));
    for text in ["", "soon", "inf", "+.5s", "1e400", "1e-400s"] {
        assert_eq!(time(text), Err(ParseSettingError::Malformed), "{text}");
    }
    let size = |text| read_integer(text, Some(SettingUnit::Kilobytes));
    assert_eq!(size("1.5MB").map(|it| SettingUnit::Kilobytes.show(it)), Ok("1536kB".to_owned()));
    assert_eq!(size("65536B"), Ok(64));
    assert!(size("64mb").is_err());
    assert_eq!(read_integer("3ms", None), Err(ParseSettingError::Malformed));
}
