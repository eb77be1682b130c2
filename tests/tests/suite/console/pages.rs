//! Tests of the console's file import, printing, search, SQL and cluster pages.

use std::fs;
use std::path::Path;

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;
use serde_json::json;

use super::{BOARD, Client, asked, bar, demo_as, enter, enter_as, look, open_page};

/// Returns the logged-in role.
fn role(browser: &Browser) -> String {
    browser.wait("document.querySelector('.role').textContent").as_str().unwrap().to_owned()
}

#[test]
#[ignore = "slow"]
fn planner_previews_loads_and_undoes_an_ssim_file() {
    let (server, browser) = demo_as("anna");
    load_schedule(&server, &browser);
}

pub(super) fn load_schedule(server: &Server, browser: &Browser) {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    let file = Path::new(&tests).join("data/ssim/me_2022_netline.ssim");
    let times = "SELECT count(*), min(departure_time)::time FROM legs WHERE carrier = 'ME' AND flight_number = 501
        AND departure_airport = 'EVN' AND extract(isodow FROM day_of_origin) = 7";
    browser.press("Data");
    browser.choose("input[type=file]", &file);
    browser.wait_for_text("168 new");
    assert_eq!(asked(server, times), "0|");
    browser.press("Import");
    browser.wait_for_text("The file was imported");
    assert_eq!(asked(server, times), "17|03:00:00");

    // The next version of the file delays one flight by 15 minutes and omits one leg.
    let first = fs::read_to_string(&file).unwrap();
    let next = first.replace("EVN07000700+0400  HRG08400840", "EVN07150715+0400  HRG08550855");
    let next: Vec<&str> =
        next.split_inclusive('\n').filter(|it| !it.starts_with("3 ME  5040401")).collect();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("next.ssim");
    fs::write(&file, next.concat()).unwrap();
    browser.choose("input[type=file]", &file);
    browser.click("#version [data-parameter=replace]");
    browser.wait_for_text("17 retimed");
    browser.wait_for_text("07:15\t08:55");
    browser.wait_for_text("1 leg cancelled");
    browser.press("Discard file");
    assert_eq!(asked(server, times), "17|03:00:00");
    browser.choose("input[type=file]", &file);
    browser.click("#version [data-parameter=partial]");
    browser.wait_for_text("17 retimed");
    browser.fill("input[name=note]", "slots at EVN");
    browser.press("Import");
    browser.wait_for_text("The file was imported");
    assert_eq!(asked(server, times), "17|03:15:00");
    let change = "SELECT changed_by FROM changes WHERE note = 'Import of next.ssim: slots at EVN'";
    assert_eq!(asked(server, change), role(browser));

    browser.press("View or undo the change");
    browser.press("Undo this change");
    browser.wait_for_text("17 legs retimed (largest shift −0:15)");
    browser.press("Undo this change");
    browser.wait_for_text("undo of an earlier change");
    assert_eq!(asked(server, times), "17|03:00:00");
}

#[test]
#[ignore = "slow"]
fn import_rejects_invalid_files_and_accepts_spreadsheet_csv() {
    let server = Server::start();
    let browser = enter(&server);
    browser.press("Data");
    let directory = tempfile::tempdir().unwrap();
    let choose = |name: &str, bytes: &[u8]| {
        let file = directory.path().join(name);
        fs::write(&file, bytes).unwrap();
        browser.choose("input[type=file]", &file);
    };
    choose("empty.ssim", b"");
    browser.wait_for_text("This file is empty.");
    choose("picture.ssim", b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR");
    browser.wait_for_text("not a text file");
    choose("cut.ssim", b"1AIRLINE STANDARD SCHEDULE DATA SET     1\n");
    browser.wait_for_text("there is no carrier record");
    // A single-byte encoding and semicolons, as a Polish spreadsheet program writes them.
    choose("rotations.csv", b"Name\r\n\xA3\xF3d\x9F 1\r\n");
    browser.wait_for_text("Select the file's encoding");
    browser.click("[name=encoding] [value=WIN1250]");
    browser.wait_for_text("1 new");
    browser.press("Import");
    browser.wait_for_text("The file was imported");
    choose("airports.csv", b"code;minimum_ground_time\r\nFRA;00:45\r\nADD;01:00\r\n");
    browser.wait_for_text("2 new");
    browser.press("Import");
    browser.wait_for_text("The file was imported");
    let stored = "SELECT (SELECT string_agg(name, ' ') FROM rotations), (SELECT string_agg(code, ' ' ORDER BY code) FROM airports)";
    assert_eq!(asked(&server, stored), "Łódź 1|ADD FRA");
}

#[test]
fn pages_report_errors() {
    let mut server = Server::start();
    server.psql("CREATE ROLE crew LOGIN").expect_success();
    let browser = enter_as(&server, "crew", "");
    browser.wait_for_text("crew does not have access to this page");
    open_page(&server, &browser, "/nowhere");
    browser.wait_for_text("Page not found");
    browser.press("Server");
    browser.wait_for_text("Healthy");
    server.kill();
    // Hold the mouse button for a moment, as a person does.
    let link = browser.run(
        "const place = document.querySelector('nav a[href=\"/sql\"]').getBoundingClientRect();
        return [place.x + place.width / 2, place.y + place.height / 2]",
    );
    browser.grab(&[(link[0].as_f64().unwrap(), link[1].as_f64().unwrap())]);
    std::thread::sleep(std::time::Duration::from_millis(200));
    browser.drop();
    browser.wait_for_text("The server is not responding");
    browser.wait_for_text("Healthy");
}

#[test]
#[ignore = "slow"]
fn planner_prints_a_week_of_one_fleet() {
    let (server, browser) = demo_as("anna");
    print_week(&server, &browser);
}

pub(super) fn print_week(server: &Server, browser: &Browser) {
    look(server, browser, "from=2026-11-09T00:00&hour=7&filter=type:359");
    // Suppress the browser's print dialog.
    browser.run("window.print = () => {}");
    browser.press("View");
    browser.press("Print");
    browser.wait("document.querySelector('dialog[open] input[type=number]')");
    browser.fill("dialog[open] input[type=number]", "7");
    browser.press("Print");
    let pages = browser.wait("document.querySelectorAll('.paper svg').length");
    let paper = browser.run("return document.querySelector('.paper').textContent");
    let paper = paper.as_str().unwrap();
    for wanted in ["Mon 9", "type 359", "D-RBAA", "D-RBAM", "870", &role(browser)] {
        assert!(paper.contains(wanted), "{wanted} is not on paper: {paper}");
    }
    assert!(!paper.contains("D-RBCA"), "{paper}");
    let printed = browser.print();
    assert!(printed.starts_with(b"%PDF"));
    let text = String::from_utf8_lossy(&printed);
    let found = text.matches("/Type /Page\n").count();
    assert_eq!(json!(found), pages, "each has a page of its own");
}

#[test]
#[ignore = "slow"]
fn search_selects_a_leg_and_updates_the_url() {
    let (server, browser) = demo_as("anna");
    look(&server, &browser, "from=2026-10-20T00:00");
    let leg = asked(
        &server,
        "SELECT id FROM legs WHERE flight_number = 870 AND day_of_origin = '2026-11-05'",
    );
    browser.keys("/");
    browser.keys("RB870 5nov");
    browser.wait("document.querySelector('#found:not([hidden]) li')?.innerText.includes('RB870')");
    browser.chord(&[], key::ENTER);
    bar(&browser, &leg);
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
    // The URL encodes the view, so it can be shared.
    browser.wait(&format!("location.search.includes('{leg}')"));
    let address = browser.address();
    browser.open("about:blank");
    browser.open(&address);
    bar(&browser, &leg);
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
}

#[test]
#[ignore = "slow"]
fn sql_page_is_read_only_by_default() {
    let server = Server::start();
    let browser = enter(&server);
    browser.press("SQL");
    let run = |sql| {
        browser.fill("textarea", sql);
        browser.press("Run");
    };
    run("INSERT INTO airports (code) VALUES ('FRA')");
    browser.wait_for_text("read-only transaction");
    run("SELECT 6 * 7 AS answer, '<b>text</b>' AS markup");
    browser.wait_for_text("42");
    browser.wait_for_text("<b>text</b>");
    browser.click("input[name=write]");
    run("INSERT INTO airports (code) VALUES ('FRA')");
    browser.wait_for_text("INSERT 0 1");
    assert_eq!(asked(&server, "SELECT code FROM airports"), "FRA");
}

#[test]
#[ignore = "slow"]
fn cluster_page_shows_a_down_node_and_cancels_a_statement() {
    let mut cluster = Cluster::start(3);
    let browser = enter(cluster.node(1));
    browser.press("Cluster");
    browser.wait_for_text("Healthy: 3 nodes");
    cluster.kill(3);
    // The page updates without a reload.
    browser.wait_for_text("Node 3 at");
    browser.wait_for_text("is unreachable");
    browser.wait_for_text("rotabase cluster remove 3");

    let slow = Client::with_key(cluster.node(1), "rotabase");
    let slow = std::thread::spawn(move || slow.sql("SELECT pg_sleep(29)"));
    browser.wait_for_text("pg_sleep(29)");
    browser.press("Stop");
    let answer = slow.join().unwrap();
    assert_eq!(answer.json()["sqlstate"], "57014", "{}", answer.body);
    eventually("it is not shown any more", || {
        let text = browser.text();
        if text.contains("pg_sleep(29)") && text.contains("Stop") { Err(text) } else { Ok(()) }
    });
}

#[test]
#[ignore = "slow"]
fn lines_are_requested_once() {
    let (server, browser) = demo_as("anna");
    for view in ["from=2026-11-03T00:00", "from=2026-11-03T00:00&filter=type:359&sort=hours"] {
        look(&server, &browser, view);
        let asked = "performance.getEntriesByType('resource').filter(it => /api.(lines|me)$/.test(it.name)).length";
        assert_eq!(browser.run(&format!("return {asked}")), json!(2), "{view}");
    }
}

#[test]
#[ignore = "slow"]
fn names_are_html_escaped_on_every_page() {
    const NAME: &str = "<img id=markup>";
    let (server, browser) = demo_as("anna");
    let leg = asked(
        &server,
        "SELECT next_leg_id FROM ground_time_violations WHERE airport = 'DEL' LIMIT 1",
    );
    let rename = format!(
        "SET rotabase.note = '{NAME}';
         UPDATE rotations SET name = '{NAME}' WHERE id = (SELECT rotation_id FROM legs WHERE id = '{leg}')"
    );
    server.psql(&rename).expect_success();
    for page in ["/violations", "/changes", "/data/rotations", &format!("/?leg={leg}")] {
        open_page(&server, &browser, page);
        browser.wait(&format!(
            "document.body.innerText.includes('{NAME}') || document.querySelector('input[value=\"{NAME}\"]')"
        ));
        assert_eq!(browser.run("return document.querySelector('#markup')"), json!(null), "{page}");
    }
}

#[test]
#[ignore = "slow"]
fn the_browser_stores_no_password_of_a_statement() {
    let server = Server::start();
    let browser = enter(&server);
    browser.press("SQL");
    browser.wait("document.querySelector('#save:not([hidden])')");
    browser.fill("#statement textarea", "CREATE ROLE anna PASSWORD 'swordfish'");
    browser.click("#statement button.main");
    let draft = browser.wait("localStorage.getItem('rotabase.sql.draft')");
    assert_eq!(draft, "CREATE ROLE anna PASSWORD ***");
}
