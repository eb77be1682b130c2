//! A planner's week in the browser, without SQL. psql only reads the results. Set `WEEK_PICTURES` to a directory to keep
//! a screenshot of each step.

use std::cell::Cell;

use rotabase_tests::browser::Browser;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use tempfile::TempDir;

use super::editing::enter_values;
use super::empty_to_export::{download, open};
use super::import_page::choose;
use super::previews::{await_saving, open_with, preview, save_as_previewed, select};
use super::{BOARD, asked, download_into, enter, keep_picture, look};

/// The round trips from the hub: flight, destination, days of operation and departure in minutes.
const SEASON: [(u32, &str, &str, u32); 4] = [
    (1900, "FCO", "12345  ", 420),
    (1902, "DUS", "1 3 5 7", 450),
    (1904, "BER", "1234567", 780),
    (1906, "HAM", " 2 4 6 ", 1080),
];

const FIRST_DAY: &str = "from=2026-11-02T00:00&times=local&zone=Europe/Rome";

/// The numbers of unassigned legs and of violations.
const PROBLEMS: &str =
    "SELECT (SELECT count(*) FROM open_legs), (SELECT count(*) FROM schedule_violations)";

/// Returns an SSIM file with 18 weeks of round trips.
fn file(trips: &[(u32, &str, &str, u32)]) -> String {
    let (first, last) = ("02NOV26", "07MAR27");
    let legs = trips.iter().flat_map(|&(flight, other, days, std)| {
        [(flight, ("BZO", other), std), (flight + 1, (other, "BZO"), std + 130)].map(
            |(flight, airports, std)| Record {
                flight,
                variation: 1,
                sequence: 1,
                period: (first, last, days),
                airports,
                minutes: (std, std + 90),
                aircraft_type: "DH4",
            },
        )
    });
    ssim::file("X1", first, last, &legs.collect::<Vec<_>>())
}

struct Planner {
    server: Server,
    browser: Browser,
    directory: TempDir,
    pictures: Cell<u32>,
}

impl Planner {
    fn picture(&self, name: &str) {
        let number = self.pictures.replace(self.pictures.get() + 1);
        keep_picture(&self.browser, &format!("{number}-{name}"));
    }

    /// Saves the open dialog, whose preview must contain `headline`.
    fn save(&self, name: &str, headline: &str) {
        preview(&self.browser, headline);
        self.picture(name);
        save_as_previewed(&self.server, &self.browser, headline);
    }

    fn import_season(&self) {
        let browser = &self.browser;
        open(browser, "/data");
        choose(browser, &self.directory, "winter.ssim", file(&SEASON));
        browser.wait_for_text("684 new");
        browser.fill(".default-minutes", "30");
        for code in ["BZO", "FCO", "DUS", "BER", "HAM"] {
            browser.fill(&format!("[data-code={code}] .zone"), "Rome");
        }
        self.picture("import");
        browser.click("#decision:not([hidden]) #accept");
        browser.wait(&format!("{BOARD}.drawn().legs.length"));
        open(browser, "/data");
        choose(
            browser,
            &self.directory,
            "fleet.csv",
            "Registration,Type\nI-RBAA,DH4\nI-RBAB,DH4\nI-RBAC,DH4\n",
        );
        browser.click("#decision:not([hidden]) #accept");
        browser.wait_for_text("The file was imported.");
        look(&self.server, browser, FIRST_DAY);
        browser.press("Plan season");
        enter_values(browser, &[("start", "2026-11-02 00:00")]);
        self.save("season", "684 legs");
    }

    /// Takes 15 clicks and filled fields at most.
    fn add_weekly_round_trip(&self) {
        asked(
            &self.server,
            "INSERT INTO airports (code, minimum_ground_time) VALUES ('VIE', '0:30')",
        );

        let browser = &self.browser;
        let fields = [
            ("flight", "X1 1990"),
            ("from", "BZO"),
            ("to", "VIE"),
            ("std", "1300Z"),
            ("sta", "1410Z"),
            ("aircraft", "any aircraft"),
            ("period_from", "2026-11-02"),
            ("period_to", "2027-03-01"),
        ];
        let clicks = [
            ".edit-tools button:last-child",
            "dialog[open] [value=series]",
            "dialog[open] [name=return]",
        ];
        // Saving is one more click.
        assert!(clicks.len() + fields.len() < 15);
        for selector in clicks {
            browser.click(selector);
        }
        enter_values(browser, &fields);
        self.save("round-trip", "36 legs added");
        assert_eq!(
            asked(&self.server, "SELECT count(*) FROM airplane_legs WHERE flight_number >= 1990"),
            "36"
        );
    }

    fn plan_check(&self) {
        let browser = &self.browser;
        look(&self.server, browser, FIRST_DAY);
        select(&self.server, browser, 1900);
        browser.press("More");
        browser.press("Take out of service");
        enter_values(
            browser,
            &[
                ("start", "2026-11-11T00:00"),
                ("end", "2026-11-13T00:00"),
                ("description", "C check"),
            ],
        );
        assert!(!preview(browser, "no new violation").contains("unassigned"));
        self.picture("check");
        await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
        let period = "SELECT starts_at, ends_at - starts_at FROM maintenance_periods";
        assert_eq!(asked(&self.server, period), "2026-11-10 23:00:00+00|2 days");
    }

    fn try_and_merge(&self) {
        let browser = &self.browser;
        look(&self.server, browser, FIRST_DAY);
        browser.click("#scenarios summary");
        browser.press("Start scenario");
        browser.wait(&format!(
            "{BOARD}.past.place.innerText.includes('No changes') && {BOARD}.drawn().legs.length"
        ));
        select(&self.server, browser, 1904);
        browser.press("More");
        browser.press("Select round trip");
        open_with(browser, "t");
        browser.keys("+15");
        browser.click("dialog[open] [value=series]");
        preview(browser, "252 legs retimed (largest shift +0:15)");
        await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
        self.picture("what-if");
        browser.press("Review and merge");
        browser.press("Merge into the plan…");
        browser.wait_for_text("252 legs retimed (largest shift +0:15)");
        self.picture("merge");
        browser.click("button[value=save]");
        browser.wait("location.pathname.startsWith('/changes/')");
    }

    /// The file adds a round trip, and has other times for X1 1904 than the planner chose.
    fn load_next_file(&self) {
        let browser = &self.browser;
        open(browser, "/data");
        let mut trips = [SEASON.as_slice(), &[(1908, "FCO", "     6 ", 480)]].concat();
        trips[2].3 += 5;
        choose(browser, &self.directory, "week 46.ssim", file(&trips));
        browser.wait_for_text("The file overrules planners' edits of 252 legs");
        self.picture("next-file");
        browser.click("#decision:not([hidden]) #accept");
        browser.wait_for_text("The file was imported.");
        assert_eq!(asked(&self.server, PROBLEMS), "36|0");
        look(&self.server, browser, FIRST_DAY);
        browser.press("Week");
        browser.press("Plan season");
        enter_values(browser, &[("start", "2026-11-02 00:00")]);
        self.save("refit", "36 legs");
        self.picture("board");
    }

    fn send(&self, since: &str) {
        let (browser, directory) = (&self.browser, self.directory.path());
        open(browser, "/data");
        browser.fill("#export [name=since]", since);
        browser.press("Messages…");
        browser.wait_for_text("Download");
        self.picture("messages");
        browser.press("Download");
        let messages = eventually("the messages", || {
            std::fs::read_to_string(directory.join("schedule.ssm"))
                .ok()
                .filter(|it| !it.is_empty())
                .ok_or_else(|| browser.text())
        });
        assert_eq!(
            ["NEW", "TIM"].map(|action| messages.matches(action).count()),
            [4, 2],
            "{messages}"
        );
        open(browser, "/data");
        let timetable = String::from_utf8(download(browser, directory, "timetable.csv")).unwrap();
        assert_eq!(timetable.lines().count(), 13, "{timetable}");
    }
}

#[test]
#[ignore = "slow"]
fn planner_works_through_a_week() {
    let server = Server::start();
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.resize(1280, 800);
    download_into(&browser, directory.path());
    let planner = Planner { server, browser, directory, pictures: Cell::new(1) };
    planner.import_season();
    let published = asked(&planner.server, "SELECT now() AT TIME ZONE 'UTC'");
    planner.add_weekly_round_trip();
    planner.plan_check();
    planner.try_and_merge();
    planner.load_next_file();
    assert_eq!(asked(&planner.server, PROBLEMS), "0|0");
    planner.send(&published);
}
