//! Tests of the console in a real browser, with mouse and keyboard input. psql then checks what was stored.

mod authentication;
mod board;
mod closures;
mod cluster;
mod clutter;
mod complete_sheets;
mod concurrent_users;
mod defaults;
mod edited_workbooks;
mod editing;
mod empty_to_export;
mod figures;
mod files;
mod flights_page;
mod forms;
mod house_rules;
mod import_choices;
mod import_page;
mod libreoffice;
mod live;
mod modules;
mod move_model;
mod next_version;
mod nginx;
mod nodes;
mod null_values;
mod page_labels;
mod page_previews;
mod pages;
mod parameters;
mod picture;
mod pins;
mod planner_tasks;
mod positions;
mod previews;
mod proxy;
mod quick_keys;
mod readability;
mod reports;
mod resending;
mod retiming;
mod review_pages;
mod round_trips;
mod routing;
mod row_locks;
mod running_season;
mod scenario_decisions;
mod scenarios;
mod search;
mod season;
mod series;
mod sheets;
mod stale_forms;
mod users;
mod views;
mod week;
mod writing_routes;

use rotabase_tests::browser::{Browser, Place};
use rotabase_tests::http::{self, Answer};
use rotabase_tests::server::Server;
use serde_json::{Value, json};

/// A logged-in HTTP client that calls the console's API without a browser.
struct Client {
    port: u16,
    cookie: String,
}

impl Client {
    /// Logs in with a password.
    fn log_in(server: &Server, user: &str, password: &str) -> Result<Self, Answer> {
        Self::claim(server, &format!("user={user}&password={password}"))
    }

    /// Logs in with the key from the URL that the server printed.
    fn with_key(server: &Server, user: &str) -> Self {
        let key = key(server);
        Self::claim(server, &format!("user={user}&key={key}")).unwrap_or_else(|it| panic!("{it:?}"))
    }

    fn claim(server: &Server, form: &str) -> Result<Self, Answer> {
        let port = server.http;
        let answer = post(port, "/api/login", &[FORM], form);
        match answer.header("set-cookie") {
            Some(cookie) if answer.status == 200 => {
                let cookie = cookie.split(';').next().unwrap_or_default().to_owned();
                Ok(Self { port, cookie })
            }
            _ => Err(answer),
        }
    }

    fn get(&self, path: &str) -> Answer {
        http::ask(self.port, "GET", path, &[("Cookie", &self.cookie), CLOSE], b"")
    }

    fn post(&self, path: &str, body: &Value) -> Answer {
        let headers = [("Cookie", self.cookie.as_str()), ("Content-Type", "application/json")];
        post(self.port, path, &headers, &body.to_string())
    }

    /// Runs SQL.
    fn sql(&self, sql: &str) -> Answer {
        self.post("/api/sql", &json!({ "sql": sql }))
    }

    /// Runs SQL and returns the first value of the first row.
    fn value(&self, sql: &str) -> String {
        let answer = self.sql(sql);
        assert_eq!(answer.status, 200, "{}", answer.body);
        answer.json()["rows"][0][0].as_str().unwrap_or_default().to_owned()
    }
}

const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");
const CLOSE: (&str, &str) = ("Connection", "close");

/// Sends a same-origin POST request, as the console's pages do.
fn post(port: u16, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
    let own = [("Sec-Fetch-Site", "same-origin"), CLOSE];
    http::ask(port, "POST", path, &[headers, &own].concat(), body.as_bytes())
}

/// Returns the key from the URL that the server printed.
fn key(server: &Server) -> String {
    let (address, _) = server.console();
    address.split_once("key=").expect("a key").1.to_owned()
}

/// Starts a browser on the login page. Its user has chosen UTC, in which the tests state their times.
fn at_login(server: &Server) -> Browser {
    let browser = Browser::start();
    browser.open(&server.console().0);
    browser.run("document.cookie = 'rotabase_times=utc; Path=/'");
    browser
}

/// Starts a browser and logs in through the URL that the server printed.
fn enter(server: &Server) -> Browser {
    let browser = at_login(server);
    browser.press("Continue as rotabase");
    browser.wait("document.querySelector('nav')");
    browser
}

/// Starts a browser and logs in as `user`. The password may be empty if the server trusts the role locally.
fn enter_as(server: &Server, user: &str, password: &str) -> Browser {
    let browser = at_login(server);
    log_in(&browser, user, password);
    browser.wait("document.querySelector('nav')");
    browser
}

/// Fills in and submits the login form.
fn log_in(browser: &Browser, user: &str, password: &str) {
    browser.fill("input[name=user]:not([type=hidden])", user);
    if !password.is_empty() {
        browser.fill("input[name=password]", password);
    }
    browser.press("Log in");
}

/// The demo date used in tests, a Monday.
const DAY: &str = "2026-11-02";

/// Starts the demo and a browser that is logged in as `user`.
fn demo_as(user: &str) -> (Server, Browser) {
    let server = Server::demo(DAY, &[]);
    let browser = enter_as(&server, user, "");
    (server, browser)
}

/// Runs SQL in psql and returns its trimmed output.
fn asked(server: &Server, sql: &str) -> String {
    server.psql(sql).expect_success().trim_end().to_owned()
}

/// Returns the id of the first leg that meets an SQL condition.
fn leg(server: &Server, condition: &str) -> String {
    asked(server, &format!("SELECT id FROM legs WHERE {condition} ORDER BY departure_time LIMIT 1"))
}

/// A JavaScript expression for the page's board object.
const BOARD: &str = "document.querySelector('#board').board";

/// Starts a server without data, and logs a client in.
fn empty() -> (Server, Client) {
    let server = Server::start();
    let client = Client::with_key(&server, "rotabase");
    (server, client)
}

/// Opens the console's page at `path`.
fn open_page(server: &Server, browser: &Browser, path: &str) {
    browser.open(&format!("http://127.0.0.1:{}{path}", server.http));
}

/// Saves a screenshot if the variable `WEEK_PICTURES` names a directory.
fn keep_picture(browser: &Browser, name: &str) {
    if let Some(directory) = std::env::var_os("WEEK_PICTURES") {
        let path = std::path::Path::new(&directory).join(format!("{name}.png"));
        std::fs::write(path, browser.picture()).unwrap();
    }
}

/// Makes the browser save its downloads in `directory`.
fn download_into(browser: &Browser, directory: &std::path::Path) {
    browser.devtools(
        "Browser.setDownloadBehavior",
        &json!({ "behavior": "allow", "downloadPath": directory }),
    );
}

/// Starts a browser that shows the server's board with the query string `view`.
fn with_board(server: Server, view: &str) -> (Server, Browser) {
    let browser = enter(&server);
    look(&server, &browser, view);
    (server, browser)
}

/// Opens the board with the query string `view`, and waits until legs are drawn.
fn look(server: &Server, browser: &Browser, view: &str) {
    open_page(server, browser, &format!("/?{view}"));
    browser.wait(&format!("{BOARD}.drawn().legs.length"));
}

/// The rectangle of a leg on the board.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Bar {
    x: f64,
    y: f64,
    width: f64,
    height: f64,
}

impl Bar {
    fn middle(self) -> Place {
        (self.x + self.width / 2.0, self.y + self.height / 2.0)
    }
}

/// Waits until drawing has settled and returns the rectangle of a leg.
fn bar(browser: &Browser, leg: &str) -> Bar {
    browser.run(&format!("return {BOARD}.settled()"));
    let bar = browser.wait(&format!("{BOARD}.drawn().legs.find(it => it.id === '{leg}')"));
    let [x, y, width, height] = ["x", "y", "width", "height"].map(|it| bar[it].as_f64().unwrap());
    Bar { x, y, width, height }
}

/// Returns the vertical centre of an airplane's line.
fn line(browser: &Browser, registration: &str) -> f64 {
    let script = format!(
        "{BOARD}.drawn().lines.find(it => {BOARD}.lines.some(line => line.id === it.id && line.registration === '{registration}'))"
    );
    let top = browser.wait(&script)["y"].as_f64().unwrap();
    top + browser.run(&format!("return {BOARD}.lineHeight")).as_f64().unwrap() / 2.0
}

/// Returns the width of one minute in pixels.
fn minute(browser: &Browser) -> f64 {
    browser.run(&format!("return {BOARD}.x(6e7) - {BOARD}.x(0)")).as_f64().unwrap()
}

/// Waits until the status line below the board contains `text`. The board reports a saved change before it has reloaded
/// the legs, and rejects a drag of them until then, so this function also waits for the reload.
fn said(browser: &Browser, text: &str) {
    browser.wait(&format!("{BOARD}.parts.said.textContent.includes('{text}')"));
    browser.wait(&format!("{BOARD}.planning.draft.isRead"));
}
