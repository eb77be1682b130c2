//! The console as browsers meet it: real mouse, real keys, and psql asked afterwards what is stored.

mod cluster;
mod doors;
mod jobs;
mod live;
mod modules;
mod others;
mod pages;
mod picture;
mod proxy;
mod resending;
mod views;

use rotabase_tests::browser::{Browser, Place};
use rotabase_tests::http::{self, Answer};
use rotabase_tests::server::Server;
use serde_json::{Value, json};

/// Somebody who talks to the console as its pages do, but without a browser.
struct Client {
    port: u16,
    cookie: String,
}

impl Client {
    /// Logs a role in by its password.
    fn log_in(server: &Server, user: &str, password: &str) -> Result<Self, Answer> {
        Self::claim(server, &format!("user={user}&password={password}"))
    }

    /// Logs a role in by the key of the address that the server printed.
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

    /// The first value of the first row that a statement gives.
    fn value(&self, sql: &str) -> String {
        let answer = self.sql(sql);
        assert_eq!(answer.status, 200, "{}", answer.body);
        answer.json()["rows"][0][0].as_str().unwrap_or_default().to_owned()
    }
}

const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");
const CLOSE: (&str, &str) = ("Connection", "close");

/// Sends what a page of the console would send.
fn post(port: u16, path: &str, headers: &[(&str, &str)], body: &str) -> Answer {
    let own = [("Sec-Fetch-Site", "same-origin"), CLOSE];
    http::ask(port, "POST", path, &[headers, &own].concat(), body.as_bytes())
}

/// The key in the address that the server printed.
fn key(server: &Server) -> String {
    let (address, _) = server.console();
    address.split_once("key=").expect("a key").1.to_owned()
}

/// A browser that has come in by the address that the server printed.
fn enter(server: &Server) -> Browser {
    let browser = Browser::start();
    browser.open(&server.console().0);
    browser.press("Go on as rotabase");
    browser.wait("document.querySelector('nav')");
    browser
}

/// A browser in which a role has logged in. It may do without a password if the server trusts it on this machine.
fn enter_as(server: &Server, user: &str, password: &str) -> Browser {
    let browser = Browser::start();
    browser.open(&server.console().0);
    log_in(&browser, user, password);
    browser.wait("document.querySelector('nav')");
    browser
}

/// Fills in the form of the page that logs in.
fn log_in(browser: &Browser, user: &str, password: &str) {
    browser.fill("input[name=user]:not([type=hidden])", user);
    if !password.is_empty() {
        browser.fill("input[name=password]", password);
    }
    browser.press("Log in");
}

/// The day of the demo in tests, a Monday.
const DAY: &str = "2026-11-02";

/// The demo with a browser in which a role looks at the board.
fn demo_as(user: &str) -> (Server, Browser) {
    let server = Server::demo(DAY, &[]);
    let browser = enter_as(&server, user, "");
    (server, browser)
}

/// The first value that a statement gives in psql.
fn asked(server: &Server, sql: &str) -> String {
    server.psql(sql).expect_success().trim_end().to_owned()
}

/// The board in the page.
const BOARD: &str = "document.querySelector('#board').board";

/// Shows a part of the board, as an address says it, and waits until its legs are there.
fn look(server: &Server, browser: &Browser, view: &str) {
    let (address, _) = server.console();
    let base = address.split("/?").next().unwrap_or_default();
    browser.open(&format!("{base}/?{view}"));
    browser.wait(&format!("{BOARD}.drawn().legs.length"));
}

/// Where a leg is drawn.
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

/// Where a leg is drawn, once nothing has to be drawn any more.
fn bar(browser: &Browser, leg: &str) -> Bar {
    browser.run(&format!("return {BOARD}.settled()"));
    let bar = browser.wait(&format!("{BOARD}.drawn().legs.find(it => it.id === '{leg}')"));
    let [x, y, width, height] = ["x", "y", "width", "height"].map(|it| bar[it].as_f64().unwrap());
    Bar { x, y, width, height }
}

/// The middle of a line's height, by what its airplane is called.
fn line(browser: &Browser, registration: &str) -> f64 {
    let script = format!(
        "{BOARD}.drawn().lines.find(it => {BOARD}.lines.some(line => line.id === it.id && line.registration === '{registration}'))"
    );
    let top = browser.wait(&script)["y"].as_f64().unwrap();
    top + browser.run(&format!("return {BOARD}.lineHeight")).as_f64().unwrap() / 2.0
}

/// How many pixels a minute has.
fn minute(browser: &Browser) -> f64 {
    browser.run(&format!("return {BOARD}.x(6e7) - {BOARD}.x(0)")).as_f64().unwrap()
}

/// Waits until what is below the board says something.
fn said(browser: &Browser, text: &str) {
    browser.wait(&format!("{BOARD}.parts.said.textContent.includes('{text}')"));
}
