//! Sends every route that writes without the privilege, stale, and twice.

use std::collections::BTreeSet;
use std::path::Path;

use rotabase_tests::http::Answer;
use rotabase_tests::server::Server;
use serde_json::json;

use super::forms::{Page, shuttle};
use super::{Client, FORM, asked, post};

/// The routes that accept other methods than GET, but change nothing in the database.
const READING: &str = "/api/breaches /api/change/cancel /api/days /api/legs /api/lines /api/login \
    /api/series /data/airports/zones /login /logout /times /unsaved/{id}";

const STATE: &str = "SELECT count(*) FROM events; TABLE pg_authid; TABLE pg_auth_members;
    SELECT name, version FROM scenarios; SELECT md5(definition) FROM pg_views ORDER BY 1";

const SHORTEN: &str = "UPDATE legs SET arrival_time = arrival_time - interval '1 minute'";
const EDIT_SCENARIO: &str = "SET rotabase.scenario = 'x';
    UPDATE airports SET minimum_ground_time = minimum_ground_time + '0:01' WHERE code = 'FRA'";
const EDIT_AIRPLANE: &str =
    "UPDATE airplanes SET minimum_ground_time = minimum_ground_time + '0:01'";

/// The address and the body of a request.
type Request = (String, String);

struct Tester {
    server: Server,
    admin: Client,
    viewer: Client,
    tested: BTreeSet<String>,
}

fn send(client: &Client, (path, body): &Request) -> Answer {
    let kind = if body.starts_with('{') { ("Content-Type", "application/json") } else { FORM };
    post(client.port, path, &[("Cookie", &client.cookie), kind], body)
}

/// Opens a page, and returns the request of one of its buttons.
fn form(client: &Client, page: &str, button: &str, typed: &str) -> Request {
    let (action, fields) = client.open(page).submission(button, typed);
    (action.unwrap_or_else(|| page.to_owned()), fields)
}

fn is_repeat(answer: &Answer) -> bool {
    answer.body.contains("already saved") || answer.body.contains("\"repeated\":true")
}

impl Tester {
    /// Tests the request that `prepare` returns. The SQL of the `colleague` makes it stale, unless it has no version.
    fn check(
        &mut self,
        route: &str,
        colleague: Option<&str>,
        prepare: impl Fn(&Client) -> Request,
    ) {
        let state = || asked(&self.server, STATE);
        let stale = colleague.map(|sql| (prepare(&self.admin), asked(&self.server, sql)).0);
        let before = state();
        if let Some(stale) = stale {
            let answer = send(&self.admin, &stale);
            let is_reported =
                ["role=\"alert\"", "\"outdated\":1"].iter().any(|it| answer.body.contains(it));
            assert!(is_reported, "{route}: {}", Page(answer).text());
        }

        let request = prepare(&self.admin);
        let denied = send(&self.viewer, &request);
        assert!(denied.status == 403 || denied.body.contains("42501"), "{route}: {}", denied.body);
        assert_eq!(state(), before, "{route}");

        let answers = std::thread::scope(|scope| {
            [(); 2]
                .map(|()| scope.spawn(|| send(&self.admin, &request)))
                .map(|it| it.join().unwrap())
        });
        assert_eq!(
            answers.iter().filter(|it| is_repeat(it)).count(),
            1,
            "{route}: {}",
            answers[0].body
        );
        let saved = state();
        assert_ne!(saved, before, "{route}");

        let repeat = send(&self.admin, &request);
        assert!(is_repeat(&repeat) && !repeat.body.contains("Password: "), "{route}");
        assert_eq!(state(), saved, "{route}");
        self.tested.insert(route.to_owned());
    }

    fn check_form(
        &mut self,
        route: &str,
        colleague: Option<&str>,
        [page, button, typed]: [&str; 3],
    ) {
        self.check(route, colleague, |client| form(client, page, button, typed));
    }

    fn statements_and_files(&mut self) {
        self.check_form("/sql", None, ["/sql", "Run", &format!("write=on&sql={SHORTEN}")]);
        self.check("/api/sql", None, |_| {
            ("/api/sql?submission=a".into(), json!({ "sql": SHORTEN }).to_string())
        });
        self.check("/api/change", Some(SHORTEN), |client| {
            let statements = json!([{ "sql": SHORTEN }]);
            let preview = json!({ "statements": statements, "preview": true, "effects": true });
            let preview = client.post("/api/change", &preview).json();
            let counts = &preview["effects"]["counts"];
            let save = json!({ "statements": statements, "previewed": counts, "key": "b" });
            ("/api/change".into(), save.to_string())
        });

        let file = |kind| format!("Registration,Type\nD-CCCC,{kind}\n");
        self.check("/api/load", None, |_| {
            ("/api/load?format=auto&submission=c".into(), file("319"))
        });
        let retype = "UPDATE airplanes SET aircraft_type = '318' WHERE registration = 'D-CCCC'";
        self.check("/data/load", Some(retype), |client| {
            let path = "/data/load?format=auto&update=true";
            let preview = client.submit_form(&format!("{path}&preview=true"), &file("321"));
            (format!("{path}&submission=d&{}", preview.confirmation()), file("321"))
        });

        let change = asked(&self.server, "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1");
        let undo = format!("/changes/{change}/undo");
        self.check_form("/changes/{id}/undo", Some(EDIT_AIRPLANE), [&undo, "Undo this change", ""]);
    }

    fn data(&mut self) {
        self.check_form("/data/{table}", None, ["/data/rotations", "Add", "name=Spare"]);
        let edit = ["/data/airplanes?edit=D-CCCC", "Save", "aircraft_type=320"];
        self.check_form("/data/{table}", Some(EDIT_AIRPLANE), edit);
        let delete = ["/data/airplanes/delete?key=D-CCCC", "Delete aircraft", ""];
        self.check_form("/data/{table}/delete", Some(EDIT_AIRPLANE), delete);
        asked(&self.server, "DELETE FROM airports WHERE code = 'FRA'");
        self.check_form(
            "/data/{table}",
            Some("DELETE FROM airports"),
            ["/data/airports", "Register all", ""],
        );

        let ban = ["/data/closures", "Add", "airport=LCY"];
        self.check_form("/data/closures", None, ban);

        let id = asked(&self.server, "SELECT id FROM rotations WHERE name = 'Shuttle'");
        let cancel =
            Some("DELETE FROM legs WHERE day_of_origin = (SELECT max(day_of_origin) FROM legs)");
        let route = "/data/airplane_rotations/preview";
        self.check_form(
            route,
            cancel,
            [&format!("{route}?do=delete&key=D-AAAA+{id}"), "Unassign", ""],
        );
        let route = "/data/rotations/assign";
        self.check_form(
            route,
            cancel,
            [&format!("{route}?key={id}&registration=D-AAAA"), "Assign to D-AAAA", ""],
        );
    }

    fn violations(&mut self) {
        asked(&self.server, "UPDATE airports SET minimum_ground_time = '1:30' WHERE code = 'MUC'");
        let leg = asked(&self.server, "SELECT leg_id FROM schedule_violations LIMIT 1");
        let fixes = format!("/violations/fixes?kind=ground_time&leg={leg}");
        self.check_form("/violations/fixes", Some(SHORTEN), [&fixes, "Apply", ""]);

        let series = self.admin.open("/violations").link("/violations/series");
        let colleague = format!("{SHORTEN} WHERE flight_number = 101");
        self.check_form("/violations/series", Some(&colleague), [&series, "Save", ""]);
    }

    fn scenarios(&mut self) {
        let (review, edit) = ("/scenario:x/changes", Some(EDIT_SCENARIO));
        self.check_form("/scenarios", None, ["/scenarios", "Start scenario", "name=x"]);

        asked(&self.server, EDIT_SCENARIO);
        self.check_form("/scenario/decide", edit, [review, "Drop…", ""]);

        asked(&self.server, EDIT_SCENARIO);
        self.check("/scenario/merge", edit, |client| {
            form(client, &client.open(review).link("/scenario/merge"), "Merge", "")
        });
        self.check_form(
            "/scenario/delete",
            edit,
            ["/scenario:x/scenario/delete", "Delete scenario", ""],
        );
    }

    fn users(&mut self) {
        self.check_form("/users", None, ["/users", "Add user", "name=kim&level=Planner"]);
        for (command, button, colleague) in [
            ("change", "Change access", "ALTER ROLE kim SUPERUSER"),
            ("reset", "Reset password", "ALTER ROLE kim PASSWORD 'another'"),
            ("remove", "Remove user", "DROP ROLE kim; CREATE ROLE kim LOGIN"),
        ] {
            let page = format!("/users?command={command}&name=kim");
            self.check_form("/users", Some(colleague), [&page, button, "level=Viewer"]);
        }
    }

    /// The current password is both the privilege and the version of this form.
    fn password(&mut self) {
        asked(&self.server, "CREATE ROLE lee LOGIN PASSWORD 'first'");
        let lee = Client::log_in(&self.server, "lee", "first").unwrap();
        let [wrong, right] = ["former", "first"].map(|current| {
            form(
                &lee,
                "/password",
                "Change password",
                &format!("current={current}&new=the-second&repeated=the-second"),
            )
        });
        assert_eq!([&wrong, &right].map(|it| send(&lee, it).status), [401, 303]);

        let lee = Client::log_in(&self.server, "lee", "the-second").unwrap();
        assert!(is_repeat(&send(&lee, &right)));
        self.tested.insert("/password".to_owned());
    }

    /// This form changes a session instead of stored data.
    fn cancellation(&mut self) {
        let stop = |seconds: u32| {
            let sql = format!(
                "SELECT state FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep({seconds})%'"
            );
            self.server.wait_for_output(&sql, "active");
            form(&self.admin, "/cluster", "Stop", "")
        };
        std::thread::scope(|scope| {
            let script = "\\set ON_ERROR_STOP off\nSELECT pg_sleep(50);\nSELECT pg_sleep(51);";
            scope.spawn(|| self.server.psql(script));
            let [first, stale] = [50; 2].map(stop);
            assert_ne!(send(&self.viewer, &first).status, 303);
            assert_eq!(send(&self.admin, &first).status, 303);

            stop(51);
            assert!(is_repeat(&send(&self.admin, &first)));
            assert_eq!(send(&self.admin, &stale).status, 409);
            assert_eq!(send(&self.admin, &stop(51)).status, 303);
        });
        self.tested.insert("/cluster/cancel".to_owned());
    }
}

/// Adds the routes in a directory of sources that have another handler than a single one for GET.
fn collect_routes(directory: &Path, routes: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let file = entry.unwrap().path();
        if file.is_dir() {
            collect_routes(&file, routes);
            continue;
        }

        let source = std::fs::read_to_string(file).unwrap();
        for call in source.split(".route(").skip(1) {
            let (path, handlers) = call.split_once(',').unwrap();
            let rest = handlers.trim().strip_prefix("get(").and_then(|it| it.split_once(')'));
            if rest.is_some_and(|(_, rest)| !rest.trim().starts_with('.')) {
                continue;
            }

            let definition = path.trim().strip_suffix("::PATH").map(|module| {
                let source = std::fs::read_to_string(directory.join(format!("{module}.rs")));
                source.unwrap().split_once("const PATH").unwrap().1.to_owned()
            });
            routes.insert(
                definition.as_deref().unwrap_or(path).split('"').nth(1).unwrap().to_owned(),
            );
        }
    }
}

#[test]
fn every_writing_route_stores_a_current_and_permitted_request_once() {
    let (server, admin) = shuttle();
    asked(
        &server,
        "DELETE FROM legs WHERE day_of_origin > '2026-11-07';
        CREATE ROLE viewer LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO viewer",
    );
    let viewer = Client::with_key(&server, "viewer");
    let tested = READING.split(' ').map(str::to_owned).collect();
    let mut tester = Tester { server, admin, viewer, tested };

    tester.statements_and_files();
    tester.data();
    tester.violations();
    tester.scenarios();
    tester.users();
    tester.password();
    tester.cancellation();

    let mut routes = BTreeSet::new();
    let tests = std::env::var("CARGO_MANIFEST_DIR").unwrap();
    collect_routes(&Path::new(&tests).join("../console/src"), &mut routes);
    assert_eq!(tester.tested, routes);
}

#[test]
fn a_key_outlasts_a_restart() {
    let (mut server, client) = shuttle();
    let requests = [
        form(&client, "/data/rotations", "Add", "name=Spare"),
        form(&client, "/sql", "Run", &format!("write=on&sql=CREATE ROLE team; {SHORTEN}")),
    ];
    assert!(!requests.iter().any(|it| is_repeat(&send(&client, it))));
    let role = form(&client, "/sql", "Run", "write=on&sql=CREATE ROLE other");
    Page(send(&client, &role)).lacks("Warning");
    let saved = asked(&server, STATE);

    server.kill();
    let restarted = Server::start_on(server.data(), &[]);
    let client = Client::with_key(&restarted, "rotabase");
    for request in &requests {
        Page(send(&client, request)).shows(&["already saved", "Undo…"]);
    }
    assert_eq!(asked(&restarted, STATE), saved);
}
