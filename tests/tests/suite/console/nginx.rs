//! Two planners work through nginx, with the manual's configuration and an unreliable network behind it.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rotabase_tests::browser::Browser;
use rotabase_tests::certificates;
use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::Server;
use serde_json::json;
use tempfile::TempDir;

use super::forms::shuttle_on;
use super::previews::{open_with, preview};
use super::{BOARD, asked, leg, log_in, said};

const LATENCY: Duration = Duration::from_millis(400);
const TIMEOUT: &str = "HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 0\r\n\r\n";

/// A dropped connection, for which nginx returns 502.
const DROPPED: &str = "";

/// The start of the next request whose response is lost, and the bytes that replace that response.
type Fault = Arc<Mutex<Option<(&'static str, &'static str)>>>;

struct Nginx {
    process: Child,
    port: u16,
    fault: Fault,
    directory: TempDir,
}

impl Nginx {
    fn start(server: &Server) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let upstream = listener.local_addr().unwrap().to_string();
        let fault = Fault::default();
        let (shared, http) = (Arc::clone(&fault), server.http);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let fault = Arc::clone(&shared);
                std::thread::spawn(move || relay(&client, http, &fault));
            }
        });

        let tests = std::env::var("CARGO_MANIFEST_DIR").unwrap();
        let manual =
            std::fs::read_to_string(format!("{tests}/../docs/operations/security.md")).unwrap();
        let block = manual.split("```").find_map(|it| it.strip_prefix("nginx")).unwrap();
        let (before, after) = block.split_once("127.0.0.1:7480").unwrap();

        let (directory, port) = (tempfile::tempdir().unwrap(), free_port());
        certificates::make(directory.path(), "root", "proxy");
        let configuration = format!(
            "daemon off; master_process off; pid pid; error_log stderr; events {{}}
            http {{
                log_format short '$server_protocol $status $uri'; access_log access.log short;
                client_body_temp_path body; proxy_temp_path proxy;
                fastcgi_temp_path unused; uwsgi_temp_path unused; scgi_temp_path unused;
                server {{
                    listen 127.0.0.1:{port} ssl http2;
                    ssl_certificate proxy.crt; ssl_certificate_key proxy.key;
                    {before}{upstream}{after}
                }}
            }}"
        );
        std::fs::write(directory.path().join("nginx.conf"), configuration).unwrap();

        let mut command = Command::new("nginx");
        command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
        command.args(["-c", "nginx.conf", "-p"]).arg(directory.path());
        let nginx = Self { process: command.spawn().unwrap(), port, fault, directory };
        let pid_file = nginx.directory.path().join("pid");
        eventually("nginx listens", || pid_file.metadata().map_err(|it| it.to_string()));
        nginx
    }

    fn open(&self, browser: &Browser, path: &str) {
        browser.open(&format!("https://127.0.0.1:{}{path}", self.port));
    }

    fn lose_response(&self, request: &'static str, replacement: &'static str) {
        assert_eq!(self.fault.lock().unwrap().replace((request, replacement)), None);
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Passes one request to the server after a delay, and returns its response unless `fault` applies.
fn relay(mut client: &TcpStream, port: u16, fault: &Fault) -> std::io::Result<()> {
    let mut server = &TcpStream::connect(("127.0.0.1", port))?;
    std::thread::sleep(LATENCY);
    let mut head = [0; 64];
    client.peek(&mut head)?;
    let lost = fault.lock().unwrap().take_if(|it| head.starts_with(it.0.as_bytes()));

    std::thread::scope(|scope| {
        scope.spawn(move || {
            let _ = std::io::copy(&mut client, &mut server);
            server.shutdown(Shutdown::Both)
        });
        let sent = match lost {
            Some((_, text)) => server.read_exact(&mut [0]).and(client.write_all(text.as_bytes())),
            None => std::io::copy(&mut server, &mut client).map(drop),
        };
        sent.and(client.shutdown(Shutdown::Both))
    })
}

/// Sends the clicks with these numbers within a double click, without waiting for their effects.
fn click(browser: &Browser, selector: &str, numbers: &[u8]) {
    let bounds = browser
        .wait(&format!("document.querySelector('{selector}').getBoundingClientRect().toJSON()"));
    let [x, y] = ["x", "y"].map(|it| bounds[it].as_f64().unwrap() + 8.0);
    for number in numbers {
        for kind in ["mousePressed", "mouseReleased"] {
            let event =
                json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": number });
            browser.devtools("Input.dispatchMouseEvent", &event);
        }
    }
}

#[test]
#[ignore = "slow"]
fn two_planners_store_exactly_the_changes_that_they_confirm() {
    const SAVE: &str = "dialog[open] [type=submit]";
    const RUN: &str = "#statement button.main";
    let (server, _) =
        shuttle_on(Server::start_with(&["--set", "console_trusted_proxies=127.0.0.1"]));
    let nginx = Nginx::start(&server);
    let id = leg(&server, "flight_number = 101");

    // Both preview a delay of the same leg.
    let [anna, ben] = [("anna", "+10"), ("ben", "+5")].map(|(name, delay)| {
        asked(&server, &format!("CREATE ROLE {name} LOGIN SUPERUSER PASSWORD 'secret'"));
        let browser = Browser::start();
        nginx.open(&browser, &format!("/?from=2026-11-02T00:00&leg={id}"));
        log_in(&browser, name, "secret");
        browser.wait(&format!("{BOARD}.planning && {BOARD}.picked.size === 1"));
        browser.wait_for_text("live");
        open_with(&browser, "t");
        browser.keys(delay);
        preview(&browser, "1 leg retimed");
        browser
    });
    let log = std::fs::read_to_string(nginx.directory.path().join("access.log")).unwrap();
    assert!(log.contains("HTTP/2.0 200 /assets") && !log.contains(" 502 "), "{log}");

    nginx.lose_response("POST /api/change", TIMEOUT);
    click(&anna, SAVE, &[1, 2]);
    said(&anna, "· saved");
    click(&ben, SAVE, &[1, 2]);
    ben.wait_for_text("Nothing was saved");
    preview(&ben, "1 leg retimed");
    click(&ben, SAVE, &[1, 2]);
    said(&ben, "· saved");

    nginx.open(&anna, "/data/rotations");
    anna.fill("[form=new]", "Spare");
    nginx.lose_response("POST /data/rotations", DROPPED);
    click(&anna, "#new button", &[1, 2]);
    nginx.open(&ben, "/users");
    ben.fill(".account [name=name]", "kim");
    click(&ben, ".account button", &[1, 2]);
    ben.wait_for_text("Password: ");
    anna.wait_for_text("Saved: ");

    nginx.open(&ben, "/sql");
    ben.fill("textarea", "UPDATE legs SET arrival_time = arrival_time + '0:01'");
    ben.click("[name=write]");
    nginx.lose_response("POST /sql", DROPPED);
    click(&ben, RUN, &[1, 2]);
    ben.wait_for_text("unknown whether");
    click(&ben, RUN, &[1]);
    ben.wait_for_text("already saved");
    click(&ben, RUN, &[2]);
    ben.wait("document.querySelector('#cancel').hidden");

    let changes =
        "SELECT changed_by, legs FROM changes WHERE application = 'console' ORDER BY changed_at";
    assert_eq!(asked(&server, changes), "anna|1\nben|1\nanna|0\nben|28");
    let arrival =
        format!("SELECT (arrival_time AT TIME ZONE 'UTC')::time FROM legs WHERE id = '{id}'");
    assert_eq!(asked(&server, &arrival), "09:16:00");
}
