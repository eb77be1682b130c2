//! Airport time zones whose names `AT TIME ZONE` reads as fixed offsets.

use rotabase_tests::server::Server;

const WARNING: &str = "is also the abbreviation of a fixed UTC offset";

#[test]
fn a_zone_name_that_is_also_an_abbreviation_causes_a_warning() {
    let server = Server::start();
    for (sql, warnings) in [
        ("INSERT INTO airports (code, time_zone) VALUES ('FRA', 'CET'), ('MUC', 'cet');", 1),
        ("UPDATE airports SET time_zone = 'MET' WHERE code = 'FRA';", 1),
        ("COPY airports (code, time_zone) FROM STDIN;\nATH\tEET\nLIS\tWET\n\\.\n", 2),
        ("BEGIN; INSERT INTO airports (code, time_zone) VALUES ('HAM', 'CET'); COMMIT;", 1),
        ("UPDATE airports SET time_zone = 'Europe/Berlin' WHERE code = 'FRA';", 0),
        ("INSERT INTO airports (code, time_zone) VALUES ('PTY', 'EST'), ('KEF', 'UTC');", 0),
    ] {
        let printed = server.psql(sql);
        assert!(printed.success, "{sql}: {printed:?}");
        assert_eq!(printed.err.matches(WARNING).count(), warnings, "{sql}: {printed:?}");
    }
}

#[test]
fn pg_timezone_names_shows_the_offset_from_utc() {
    let offset = "SELECT utc_offset FROM pg_timezone_names WHERE name = 'Asia/Kolkata';";
    assert_eq!(Server::start().run(offset).trim(), "05:30:00");
}
