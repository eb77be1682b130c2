//! Drives a headless Chromium through `WebDriver`, with simulated mouse and keyboard input.
//!
//! The browser can reach only the loopback interface.

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::http;
use crate::server::DEADLINE;
use crate::tool::PACKAGES;

/// The `WebDriver` codes of special keys.
pub mod key {
    /// Enter.
    pub const ENTER: char = '\u{E007}';
    /// Escape.
    pub const ESCAPE: char = '\u{E00C}';
    /// Shift.
    pub const SHIFT: char = '\u{E008}';
    /// Ctrl.
    pub const CONTROL: char = '\u{E009}';
    /// Tab.
    pub const TAB: char = '\u{E004}';
    /// Left arrow.
    pub const LEFT: char = '\u{E012}';
    /// Right arrow.
    pub const RIGHT: char = '\u{E014}';
    /// Down arrow.
    pub const DOWN: char = '\u{E015}';
}

/// Chromium's command-line arguments, which disable all external network access.
const ARGUMENTS: [&str; 8] = [
    "--headless=new",
    "--force-color-profile=srgb",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--disable-sync",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
];

/// Stops Chromium from preloading its own interface, which would double the CPU time of a start.
const NO_PRELOADING: &str = "--disable-features=InitialWebUI,PreloadTopChromeWebUI,WebUIOmniboxAimPopup,\
    WebUIOmniboxFullPopup,WebUIOmniboxPopup,WebUIReloadButton";

/// The JSON key of an element reference in `WebDriver`.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// The duration of one pointer move.
const MOVE: Duration = Duration::from_millis(30);

/// The first and the longest pause while waiting for a condition. Each check takes CPU time from the page.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(120);

/// The maximum number of attempts to start the driver. It picks a port that is free for IPv6, and exits if the port is
/// in use for IPv4.
const DRIVER_STARTS_MAX: usize = 5;

/// A point in the viewport, in pixels.
pub type Place = (f64, f64);

/// A running browser with one window. Dropping it closes the browser.
#[derive(Debug)]
pub struct Browser {
    driver: Child,
    port: u16,
    session: String,
    /// The temporary directory of the driver and the browser, which do not delete all their files.
    _directory: TempDir,
}

impl Browser {
    /// Starts a browser with a viewport of 1,440 by 900 pixels.
    pub fn start() -> Self {
        Self::start_sized(1440, 900)
    }

    /// Starts a browser with the given viewport size in pixels.
    pub fn start_sized(width: u32, height: u32) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let started = (0..DRIVER_STARTS_MAX).find_map(|_| start_driver(directory.path()));
        let (driver, port) = started.expect("chromedriver prints its port");
        let mut arguments: Vec<String> = ARGUMENTS.map(str::to_owned).to_vec();
        arguments.push(NO_PRELOADING.to_owned());
        arguments.push(format!("--window-size={width},{height}"));
        // Chromium's sandbox does not work as root.
        if std::fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0) {
            arguments.push("--no-sandbox".to_owned());
        }
        let wanted = json!({ "capabilities": { "alwaysMatch": {
            "browserName": "chrome",
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": arguments },
            "goog:loggingPrefs": { "browser": "ALL" },
        } } });
        let mut browser = Self { driver, port, session: String::new(), _directory: directory };
        let session = browser.command("POST", "/session", &wanted);
        browser.session = text(&session["sessionId"]);
        browser.resize(width, height);
        browser
    }

    /// Sets the viewport size, independent of window decorations.
    pub fn resize(&self, width: u32, height: u32) {
        let metrics =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics);
    }

    /// Navigates to a URL and waits for the page to load.
    pub fn open(&self, address: &str) {
        self.post("url", &json!({ "url": address }));
    }

    /// Returns the current URL.
    pub fn address(&self) -> String {
        text(&self.get("url"))
    }

    /// Returns the visible text of the page.
    pub fn text(&self) -> String {
        text(&self.run("return document.body.innerText"))
    }

    /// Runs JavaScript in the page and returns its result.
    pub fn run(&self, script: &str) -> Value {
        self.run_with(script, &[])
    }

    /// Runs JavaScript with `arguments` in the page and returns its result. Awaits a returned promise.
    pub fn run_with(&self, script: &str, arguments: &[Value]) -> Value {
        self.post("execute/sync", &json!({ "script": script, "args": arguments }))
    }

    /// Waits until a JavaScript expression is truthy, and returns its value.
    pub fn wait(&self, expression: &str) -> Value {
        let script =
            format!("try {{ return ({expression}) || null }} catch (error) {{ return null }}");
        let until = Instant::now() + DEADLINE;
        let mut pause = PAUSE_MIN;
        loop {
            let value = self.run(&script);
            if !value.is_null() {
                return value;
            }
            let is_late = Instant::now() > until;
            assert!(
                !is_late,
                "not: {expression}\n{}\n{}\n{}",
                self.address(),
                self.text(),
                self.log()
            );
            std::thread::sleep(pause);
            pause = (2 * pause).min(PAUSE_MAX);
        }
    }

    /// Waits until the visible text of the page contains `wanted`.
    pub fn wait_for_text(&self, wanted: &str) {
        self.wait(&format!("document.body.innerText.includes({})", json!(wanted)));
    }

    /// Returns the console messages and script errors since the last call.
    pub fn log(&self) -> String {
        let entries = self.post("se/log", &json!({ "type": "browser" }));
        let mut log = String::new();
        for entry in entries.as_array().into_iter().flatten() {
            let _ = writeln!(log, "{}: {}", text(&entry["level"]), text(&entry["message"]));
        }
        log
    }

    /// Waits for an element that matches a CSS selector, and clicks the first match. Waits for a form that it submits.
    pub fn click(&self, selector: &str) {
        let element = self.element(selector);
        self.post(&format!("element/{element}/click"), &json!({}));
        self.wait("!document.querySelector('form[aria-busy]')");
    }

    /// Clicks the button or link with the given label.
    pub fn press(&self, name: &str) {
        let name = json!(name);
        self.wait(&format!(
            "(() => {{
                document.querySelectorAll('[data-wanted]').forEach(it => it.removeAttribute('data-wanted'));
                const all = [...document.querySelectorAll('button, a, summary, [role=button], [role=menuitem]')];
                const seen = all.filter(it => it.checkVisibility() && !it.disabled);
                const said = it => (it.innerText || it.getAttribute('aria-label') || '').trim();
                const found = seen.find(it => said(it) === {name}) ?? seen.find(it => said(it).startsWith({name}));
                found?.setAttribute('data-wanted', '');
                return found;
            }})()"
        ));
        self.click("[data-wanted]");
    }

    /// Replaces the text of an input field.
    pub fn fill(&self, selector: &str, typed: &str) {
        let element = self.element(selector);
        self.post(&format!("element/{element}/clear"), &json!({}));
        self.post(&format!("element/{element}/value"), &json!({ "text": typed }));
    }

    /// Selects a file in a file input.
    pub fn choose(&self, selector: &str, path: &Path) {
        let element = self.element(selector);
        self.post(&format!("element/{element}/value"), &json!({ "text": path }));
    }

    fn element(&self, selector: &str) -> String {
        let found = self.wait(&format!("document.querySelector({})", json!(selector)));
        text(&found[ELEMENT])
    }

    /// Types a sequence of keys into the focused element.
    pub fn keys(&self, keys: &str) {
        let typed =
            keys.chars().flat_map(|it| [key_action("keyDown", it), key_action("keyUp", it)]);
        self.act_with_keys(typed.collect());
    }

    /// Presses `key` while holding the `held` keys.
    pub fn chord(&self, held: &[char], key: char) {
        let down = held.iter().chain([&key]).map(|it| key_action("keyDown", *it));
        let up = [&key].into_iter().chain(held).map(|it| key_action("keyUp", *it));
        self.act_with_keys(down.chain(up).collect());
    }

    /// Holds a key down until [`Self::release`] releases it.
    pub fn hold(&self, key: char) {
        self.act_with_keys(vec![key_action("keyDown", key)]);
    }

    /// Releases a held key.
    pub fn release(&self, key: char) {
        self.act_with_keys(vec![key_action("keyUp", key)]);
    }

    fn act_with_keys(&self, actions: Vec<Value>) {
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": actions });
        self.post("actions", &json!({ "actions": [keyboard] }));
    }

    /// Moves the mouse to a point.
    pub fn point(&self, place: Place) {
        self.act_with_mouse(&[move_to(place)]);
    }

    /// Clicks at a point.
    pub fn click_at(&self, place: Place) {
        self.act_with_mouse(&[move_to(place), button("pointerDown"), button("pointerUp")]);
    }

    /// Presses the mouse button at the first point and drags through the others, without releasing it.
    pub fn grab(&self, places: &[Place]) {
        let mut actions = vec![move_to(places[0]), button("pointerDown")];
        actions.extend(places[1..].iter().copied().map(move_to));
        self.act_with_mouse(&actions);
    }

    /// Releases the mouse button at its current position.
    pub fn drop(&self) {
        self.act_with_mouse(&[button("pointerUp")]);
    }

    /// Scrolls the mouse wheel at a point.
    pub fn scroll(&self, (x, y): Place, by: Place) {
        let turn = json!({ "type": "scroll", "x": whole(x), "y": whole(y), "deltaX": whole(by.0),
            "deltaY": whole(by.1), "duration": 0, "origin": "viewport" });
        let wheel = json!({ "type": "wheel", "id": "wheel", "actions": [turn] });
        self.post("actions", &json!({ "actions": [wheel] }));
    }

    fn act_with_mouse(&self, actions: &[Value]) {
        let mouse = json!({ "type": "pointer", "id": "mouse", "parameters": { "pointerType": "mouse" },
            "actions": actions });
        self.post("actions", &json!({ "actions": [mouse] }));
    }

    /// Returns the cookies of the page.
    pub fn cookies(&self) -> Vec<Value> {
        self.get("cookie").as_array().cloned().unwrap_or_default()
    }

    /// Returns a screenshot as PNG.
    pub fn picture(&self) -> Vec<u8> {
        BASE64_STANDARD.decode(text(&self.get("screenshot"))).expect("a picture")
    }

    /// Prints the page to PDF.
    pub fn print(&self) -> Vec<u8> {
        let printed = self.post("print", &json!({ "background": true }));
        BASE64_STANDARD.decode(text(&printed)).expect("a PDF")
    }

    /// Sends a command of the Chrome `DevTools` protocol.
    pub fn devtools(&self, command: &str, parameters: &Value) -> Value {
        self.post("goog/cdp/execute", &json!({ "cmd": command, "params": parameters }))
    }

    fn get(&self, what: &str) -> Value {
        self.command("GET", &format!("/session/{}/{what}", self.session), &Value::Null)
    }

    fn post(&self, what: &str, body: &Value) -> Value {
        self.command("POST", &format!("/session/{}/{what}", self.session), body)
    }

    fn command(&self, method: &str, path: &str, body: &Value) -> Value {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("Content-Type", "application/json"), ("Connection", "close")];
        let mut answer = http::ask(self.port, method, path, &headers, text.as_bytes()).json();
        let value = answer["value"].take();
        if let Some(error) = value["error"].as_str() {
            panic!("{method} {path} {text}: {error}: {}", value["message"]);
        }
        value
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let path = format!("/session/{}", self.session);
        if !self.session.is_empty() {
            let _ = http::try_ask(self.port, "DELETE", &path, &[("Connection", "close")], b"");
        }
        let _ = self.driver.kill();
        let _ = self.driver.wait();
    }
}

/// Starts `chromedriver` and returns it with the port that it chose.
fn start_driver(temporary_directory: &Path) -> Option<(Child, u16)> {
    let mut driver = Command::new("chromedriver")
        .arg("--port=0")
        .env("TMPDIR", temporary_directory)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap_or_else(|error| panic!("could not run chromedriver: {error}. Install: {PACKAGES}"));
    let out = BufReader::new(driver.stdout.take().expect("piped"));
    let port = out.lines().map_while(Result::ok).find_map(|line| {
        let (_, port) = line.split_once("successfully on port ")?;
        port.trim_end_matches('.').parse().ok()
    });
    if port.is_none() {
        let _ = driver.wait();
    }
    Some((driver, port?))
}

fn key_action(kind: &str, key: char) -> Value {
    json!({ "type": kind, "value": key })
}

fn button(kind: &str) -> Value {
    json!({ "type": kind, "button": 0 })
}

fn move_to((x, y): Place) -> Value {
    let duration = u64::try_from(MOVE.as_millis()).unwrap_or(0);
    json!({ "type": "pointerMove", "x": whole(x), "y": whole(y), "duration": duration, "origin": "viewport" })
}

/// Rounds a coordinate, because `WebDriver` accepts only whole pixels.
#[expect(clippy::as_conversions, clippy::cast_possible_truncation, reason = "windows are small")]
fn whole(pixels: f64) -> i64 {
    pixels.round() as i64
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
