//! Tests of the Users page, of password changes, and of the pages that each access level sees.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;
use serde_json::json;

use super::forms::{Page, shuttle};
use super::{BOARD, Client, FORM, asked, empty, enter_as, look, post};

const RETIME: &str = "UPDATE legs SET arrival_time = arrival_time + interval '1 minute'";

/// Returns the generated password on a page.
fn password(page: &Page) -> String {
    let rest = page.0.body.split_once("Password: ").unwrap_or_else(|| panic!("{}", page.text())).1;
    rest.split('<').next().unwrap().to_owned()
}

/// Adds a user and logs in with the generated password.
fn add(server: &Server, admin: &Client, name: &str, level: &str) -> Client {
    let page = admin.submit_form("/users", &format!("name={name}&level={level}"));
    Client::log_in(server, name, &password(&page)).unwrap()
}

#[test]
#[ignore = "slow"]
fn each_level_has_its_privileges_and_navigation() {
    let (server, admin) = shuttle();
    asked(&server, "CALL create_scenario('x')");
    let tables = asked(
        &server,
        "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'",
    );
    asked(&server, "CREATE VIEW verifiers AS SELECT passwd FROM pg_shadow");
    let user = add(&server, &admin, "kim", "Planner");
    for (level, statuses) in [
        ("Administrator", [200, 200, 200, 200]),
        ("Planner", [200, 200, 403, 403]),
        ("Analyst", [200, 403, 403, 403]),
        ("Viewer", [403, 403, 403, 403]),
    ] {
        admin
            .submit_form("/users", &format!("command=change&name=kim&level={level}"))
            .shows(&[&format!("kim {level}")]);
        let answers = [
            user.post("/scenario:x/api/sql", &json!({ "sql": RETIME })),
            user.sql("CALL merge_scenario('x')"),
            user.sql("TABLE verifiers"),
            user.submit_form("/users", "name=other&level=Viewer").0,
        ];
        assert_eq!(answers.map(|it| it.status), statuses, "{level}");
        let page = user.get("/keys").body;
        let navigation = page.split_once("</nav>").unwrap().0;
        for entry in [">Users<", ">SQL<", ">Server<"] {
            assert_eq!(navigation.contains(entry), level == "Administrator", "{level} {entry}");
        }
        assert_eq!(page.contains("retime"), statuses[1] == 200, "{level}");
    }
    assert_eq!(["/sql", "/cluster", "/users"].map(|it| user.get(it).status), [200, 200, 403]);
    for table in tables.lines() {
        assert_eq!(user.sql(&format!("SELECT 1 FROM {table} LIMIT 1")).status, 200, "{table}");
    }
}

#[test]
fn a_login_ignores_spaces_and_a_namesake_needs_a_confirmation() {
    const VERAS: &str = "SELECT count(*) FROM pg_roles WHERE lower(rolname) = 'vera'";
    let (server, admin) = empty();
    let page = admin.submit_form("/users", "name=vera&level=Viewer");
    let vera = Client::log_in(&server, "+vera+", &password(&page)).unwrap();
    assert_eq!(vera.value("SELECT current_user"), "vera");

    for form in ["name=Vera+&level=Viewer", "name=Vera&level=Viewer&confirmed=VERA"] {
        admin.submit_form("/users", form).shows(&["Is Vera another person?", "beside vera"]);
    }
    assert_eq!(asked(&server, VERAS), "1");
    admin.submit_form("/users", "name=Vera&level=Viewer&confirmed=Vera").shows(&["Added Vera."]);
}

#[test]
fn roles_made_in_sql_show_their_effective_access_and_can_be_changed() {
    let (server, admin) = empty();
    asked(
        &server,
        "CREATE ROLE \"Ops, west\"; GRANT ALL ON ALL TABLES IN SCHEMA public TO \"Ops, west\";
        CREATE ROLE ann LOGIN PASSWORD 'old' VALID UNTIL '2001-01-01' IN ROLE \"Ops, west\";
        CREATE ROLE bot LOGIN NOINHERIT CREATEROLE PASSWORD 'bot'; GRANT DELETE ON legs TO bot",
    );
    admin.open("/users").shows(&["ann password expired Planner member of Ops, west", "bot Custom"]);
    let page = admin.submit_form("/users", "command=reset&name=ann");
    Client::log_in(&server, "ann", &password(&page)).unwrap();
    for name in ["ann", "bot"] {
        let page = admin.submit_form("/users", &format!("command=change&name={name}&level=Viewer"));
        page.shows(&[&format!("{name} Viewer")]);
        assert_eq!(
            asked(&server, &format!("SELECT has_table_privilege('{name}', 'legs', 'DELETE')")),
            "f"
        );
    }
}

#[test]
fn refused_commands_change_no_role() {
    let (server, owner) = empty();
    let admin = add(&server, &owner, "kim", "Administrator");
    asked(
        &server,
        "GRANT UPDATE ON legs TO PUBLIC; CREATE ROLE team;
        CREATE ROLE max LOGIN SUPERUSER; CREATE ROLE rotabase_planners IN ROLE max",
    );
    let before = asked(&server, "TABLE pg_authid");
    for (form, message) in [
        ("name=lee&level=Viewer", "Viewer access would allow changes to legs"),
        // The last statement fails, after the first has revoked SUPERUSER.
        ("command=change&name=max&level=Planner", "is a member of"),
        ("name=lee", "Choose an access level"),
        ("name=lee&level=Planner&password=short", "at least 8 characters"),
        ("name=kim&level=Planner", "already exists"),
        ("name=+&level=Planner", "1 to 63 bytes"),
        ("name=a%00b&level=Planner", "1 to 63 bytes"),
        (&format!("name={}&level=Planner", "%C3%A4".repeat(32)), "1 to 63 bytes"),
        ("name=public&level=Planner", "reserved"),
        ("name=rotabase_viewers&level=Planner", "reserved"),
        ("command=remove&name=kim", "yourself"),
        ("command=change&name=kim&level=Planner", "yourself"),
        ("command=change&name=rotabase&level=Planner", "yourself"),
        ("command=remove&name=team", "does not exist"),
    ] {
        assert_eq!(admin.submit_form("/users", form).shows(&[message]).0.status, 400, "{form}");
    }
    assert_eq!(asked(&server, "TABLE pg_authid"), before);
}

#[test]
fn names_are_taken_literally() {
    let (server, admin) = empty();
    for (encoded, name) in [
        ("Zo%C3%AB+O'Neil%22%3B%5C", "Zoë O'Neil\";\\"),
        ("current_user", "current_user"),
        ("PUBLIC", "PUBLIC"),
    ] {
        let user = add(&server, &admin, encoded, "Planner");
        assert_eq!(user.value("SELECT session_user"), name);
        admin
            .submit_form("/users", &format!("command=change&name={encoded}&level=Viewer"))
            .shows(&[&format!("{name} Viewer")]);
        admin.submit_form("/users", &format!("command=remove&name={encoded}")).shows(&["Removed"]);
    }
    assert_eq!(
        asked(&server, "SELECT rolname FROM pg_roles WHERE rolcanlogin AND rolsuper"),
        "rotabase"
    );
}

#[test]
fn views_and_scenarios_outlast_their_user() {
    let (server, admin) = shuttle();
    let user = add(&server, &admin, "kim", "Administrator");
    user.value("CREATE VIEW total AS SELECT count(*) FROM legs");
    add(&server, &admin, "lee", "Analyst").value("CALL create_scenario('x')");
    admin.open("/users?command=remove&name=kim").shows(&["a Viewer's privileges: total"]);
    for name in ["kim", "lee"] {
        admin
            .submit_form("/scenario:x/users", &format!("command=remove&name={name}"))
            .shows(&["Removed"]);
        admin.open("/users").lacks(name);
    }
    assert_eq!(user.get("/api/me").status, 401);
    assert_eq!(asked(&server, "SELECT count, created_by FROM total, scenarios"), "28|lee");
    let superusers = "SELECT string_agg(rolname, ',') FROM pg_roles WHERE rolsuper";
    assert_eq!(asked(&server, superusers), "rotabase");
    let owner = "SELECT pg_get_userbyid(relowner) FROM pg_class WHERE relname = 'total'";
    assert_eq!(asked(&server, owner), "rotabase_view_owner_1");
}

#[test]
fn changing_ones_password_ends_other_logins_and_logs_no_secret() {
    let server = Server::start();
    asked(&server, "ALTER DATABASE rotabase SET log_statement = 'all'");
    let admin = Client::with_key(&server, "rotabase");
    let page = admin.submit_form("/users", "name=kim&level=Viewer&password=first-secret");
    assert!(!page.0.body.contains("first-secret"));
    let [user, other] = [(); 2].map(|()| Client::log_in(&server, "kim", "first-secret").unwrap());
    user.submit_form("/password", "current=wrong&new=next'secret&repeated=next'secret")
        .shows(&["current password is wrong"]);
    user.submit_form("/password", "current=first-secret&new=next'secret&repeated=next")
        .shows(&["differ"]);

    let form = "current=first-secret&new=next'secret&repeated=next'secret";
    let answer = post(user.port, "/password", &[("Cookie", &user.cookie), FORM], form);
    let cookie = answer.header("set-cookie").unwrap().split(';').next().unwrap().to_owned();
    Client { cookie, port: user.port }
        .open(answer.header("location").unwrap())
        .shows(&["password was changed"]);
    assert_eq!(other.get("/api/me").status, 401);
    assert!(Client::log_in(&server, "kim", "first-secret").is_err());
    Client::log_in(&server, "kim", "next'secret").unwrap();
    server.wait_for_log("ALTER ROLE SESSION_USER PASSWORD ***");
    assert!(!server.log().contains("secret") && !server.log().contains("SCRAM-SHA-256$"));
}

#[test]
fn replica_lists_users_without_commands() {
    let (primary, admin) = empty();
    add(&primary, &admin, "kim", "Planner");
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    replica.retry("SET ROLE kim");
    let admin = Client::with_key(&replica, "rotabase");
    admin
        .open("/users")
        .shows(&["kim Planner", "read replica"])
        .lacks("Remove")
        .lacks("Add user")
        .lacks("Change password");
    assert_eq!(admin.submit_form("/users", "command=remove&name=kim").0.status, 403);
}

#[test]
fn header_counts_the_unassigned_legs_that_need_an_aircraft() {
    let (server, client) = shuttle();
    assert!(client.get("/keys").body.contains("unassigned\" hidden"));
    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL WHERE day_of_origin < '2026-11-05';
        UPDATE legs SET service_type = 'V' WHERE day_of_origin = '2026-11-02';
        CALL create_scenario('x'); SET rotabase.scenario = 'x'; UPDATE legs SET rotation_id = NULL",
    );
    assert!(!client.open("/keys").shows(&["Unassigned 4"]).0.body.contains("unassigned\" hidden"));
    client.open("/scenario:x/keys").shows(&["Unassigned 26"]);
    let link = client.open("/unassigned").link("leg=");
    let leg = link.strip_prefix("/?leg=").unwrap();
    assert_eq!(asked(&server, &format!("SELECT count(*) FROM open_legs WHERE id = '{leg}'")), "1");
}

#[test]
fn websocket_receives_no_change_after_its_access_has_ended() {
    assert_closes_websocket("DROP ROLE kim");
    assert_closes_websocket("REVOKE rotabase_viewers FROM kim");
}

fn assert_closes_websocket(sql: &str) {
    let (server, admin) = shuttle();
    let user = add(&server, &admin, "kim", "Viewer");
    let mut socket = TcpStream::connect(("127.0.0.1", server.http)).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    write!(
        socket,
        "GET /api/live HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nCookie: {}\r\nConnection: Upgrade\r\n\
         Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
        user.cookie
    )
    .unwrap();
    let mut received = vec![0; 12];
    socket.read_exact(&mut received).unwrap();
    assert_eq!(received, b"HTTP/1.1 101");
    asked(&server, &format!("{sql}; {RETIME}"));
    socket.read_to_end(&mut received).unwrap();
    assert!(!String::from_utf8_lossy(&received).contains("rotations"));
}

#[test]
#[ignore = "slow"]
fn board_needs_only_select_on_legs_and_closes_when_its_user_is_removed() {
    let (server, admin) = shuttle();
    asked(&server, "CREATE ROLE dashboard LOGIN; GRANT SELECT ON legs TO dashboard");
    let browser = enter_as(&server, "dashboard", "");
    look(&server, &browser, "from=2026-11-02T00:00");
    browser.wait(&format!("{BOARD}.lines[0].registration === 'D-AAAA'"));
    asked(&server, "UPDATE legs SET flight_number = 7 WHERE flight_number = 100");
    browser.wait(&format!("{BOARD}.drawn().legs.some(it => {BOARD}.leg(it.id).number === 7)"));
    assert!(!browser.text().contains("permission denied"), "{}", browser.text());
    assert!(!browser.text().contains("Reports"), "{}", browser.text());
    asked(&server, "GRANT UPDATE ON legs TO dashboard");
    browser.wait("!document.querySelector('.edit-tools').hidden");
    asked(&server, "REVOKE UPDATE ON legs FROM dashboard");
    browser.wait("document.querySelector('.edit-tools').hidden");
    admin.submit_form("/users", "command=remove&name=dashboard").shows(&["Removed"]);
    browser.wait_for_text("Your login has ended");
}

#[tokio::test]
async fn a_removed_owner_of_views_loses_the_sessions_on_other_nodes() {
    let cluster = Cluster::start_with_shards(3, 1);
    let (first, second) = (cluster.node(1), cluster.node(2));
    first.retry(
        "BEGIN; CREATE ROLE team; CREATE ROLE kim LOGIN IN ROLE team; GRANT ALL ON legs TO team;
        GRANT ALL ON airports TO kim; CREATE VIEW total AS SELECT count(*) FROM legs, airports;
        ALTER VIEW total OWNER TO kim; COMMIT",
    );
    second.retry("SET ROLE kim");
    let session = second.connect().await;
    session.batch_execute("SET SESSION AUTHORIZATION kim").await.unwrap();

    let admin = Client::with_key(first, "rotabase");
    admin.submit_form("/users", "command=remove&name=kim").shows(&["Removed"]);
    second.wait_for_output("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'kim'", "f");
    for sql in [RETIME, "INSERT INTO airports (code) VALUES ('FRA')", "TABLE total"] {
        let error = session.batch_execute(sql).await.unwrap_err();
        assert_eq!(error.code().unwrap().code(), "42501", "{sql}");
    }
    assert_eq!(second.retry("TABLE total").trim(), "0");
}

#[test]
fn changing_the_access_revokes_the_grants_of_other_grantors() {
    let (server, admin) = shuttle();
    let user = add(&server, &admin, "kim", "Planner");
    asked(
        &server,
        "CREATE ROLE chief; GRANT DELETE ON legs TO chief WITH GRANT OPTION;
        GRANT CREATE ON SCHEMA public TO chief WITH GRANT OPTION; GRANT CREATE ON SCHEMA public TO kim;
        SET ROLE chief; GRANT DELETE ON legs TO kim; GRANT CREATE ON SCHEMA public TO kim",
    );

    admin.submit_form("/users", "command=change&name=kim&level=Viewer").shows(&["kim Viewer"]);
    assert_eq!(user.sql("DELETE FROM legs").status, 403);
    assert_eq!(user.sql("CREATE VIEW planning_closures AS SELECT 1").status, 403);
}

#[test]
#[ignore = "slow"]
fn a_demoted_administrator_can_neither_change_views_nor_read_private_ones_through_them() {
    const CLOSURES: &str = "/data/closures";
    let (server, admin) = shuttle();
    let [kim, lee] = ["kim", "lee"].map(|name| add(&server, &admin, name, "Administrator"));
    let save = |client: &Client, typed: &str| {
        client.submit_form(CLOSURES, &client.open(CLOSURES).submission("Add", typed).1)
    };
    save(&kim, "airport=MUC&registration=D-AAAA").shows(&["Saved"]);
    asked(&server, "CREATE VIEW salaries AS SELECT 1 AS amount");
    assert_eq!(lee.sql("CREATE VIEW bonuses AS SELECT 2 AS amount").status, 200);

    // Kim prepares views that all roles may read, and the role that would get them.
    let prepared = kim.sql(
        "CREATE VIEW of_salaries AS TABLE salaries; CREATE VIEW of_bonuses AS TABLE bonuses;
        CREATE VIEW verifiers AS SELECT passwd FROM pg_shadow; CREATE VIEW notes AS SELECT 3;
        GRANT SELECT ON of_salaries, of_bonuses, verifiers TO PUBLIC;
        CREATE ROLE rotabase_view_owner_1 LOGIN SUPERUSER",
    );
    assert_eq!(prepared.status, 200, "{}", prepared.body);

    let change = |name: &str, level: &str| {
        admin.submit_form("/users", &format!("command=change&name={name}&level={level}"))
    };
    change("kim", "Administrator").lacks("now owns");
    admin.open("/users?command=change&name=kim").shows(&["loses these SQL views"]);
    change("lee", "Planner").shows(&["rotabase_view_owner_2", "owns these SQL views: bonuses."]);
    change("kim", "Viewer").shows(&["kim Viewer", "rotabase_view_owner_3", "planning_closures"]);

    for sql in [
        "DROP VIEW planning_closures CASCADE",
        "DROP VIEW house_rule_closures",
        "DROP VIEW console_closures_guard",
        "ALTER VIEW planning_closures OWNER TO kim",
        "REVOKE SELECT ON notes FROM PUBLIC",
        "SET ROLE rotabase_view_owner_3",
        "TABLE of_salaries",
        "TABLE of_bonuses",
        "TABLE notes",
    ] {
        assert_eq!(kim.sql(sql).json()["sqlstate"], "42501", "{sql}");
    }
    assert_eq!(kim.value("SELECT count(passwd) FROM verifiers"), "0");
    let owner = "SELECT rolcanlogin, rolsuper, has_table_privilege(rolname, 'legs', 'UPDATE'),
            (SELECT count(*) FROM pg_auth_members WHERE roleid = r.oid)
        FROM pg_roles r WHERE rolname = 'rotabase_view_owner_3'";
    assert_eq!(asked(&server, owner), "f|f|f|0");

    // The closures still apply, and another administrator can edit them.
    assert_eq!(kim.value("SELECT count(*) FROM breaches_of('closures')"), "28");
    save(&admin, "airport=LCY").shows(&["Saved"]);
}

#[test]
fn an_administrator_whose_view_needs_a_superuser_is_not_demoted() {
    let (server, admin) = empty();
    let kim = add(&server, &admin, "kim", "Administrator");
    assert_eq!(kim.sql("CREATE OR REPLACE VIEW ground_times AS SELECT 1").status, 200);
    let before = asked(&server, "TABLE pg_authid");

    let page = admin.submit_form("/users", "command=change&name=kim&level=Viewer");
    page.shows(&["ground_times", "Drop or rename that view", "kim Administrator"]);
    assert_eq!(asked(&server, "TABLE pg_authid"), before);
}

#[test]
fn a_login_ends_with_any_change_of_its_credentials() {
    let (server, admin) = empty();
    asked(&server, "CREATE ROLE kim LOGIN");
    for (sql, status) in [
        ("GRANT SELECT ON legs TO kim", 200),
        ("ALTER ROLE kim NOLOGIN; ALTER ROLE kim LOGIN", 401),
        ("ALTER ROLE kim PASSWORD 'first'", 401),
    ] {
        let user = Client::with_key(&server, "kim");
        asked(&server, sql);
        assert_eq!([&user, &admin].map(|it| it.get("/api/me").status), [status, 200], "{sql}");

        let logout = post(user.port, "/logout", &[("Cookie", &user.cookie)], "");
        assert_eq!(logout.header("location"), Some("/login"));
    }
}

#[test]
fn the_logins_of_one_user_evict_only_their_own() {
    let (server, admin) = empty();
    asked(&server, "CREATE ROLE bot LOGIN");
    let bots = [(); 70].map(|()| Client::with_key(&server, "bot"));
    assert_eq!([&admin, &bots[0], &bots[69]].map(|it| it.get("/api/me").status), [200, 401, 200]);
}
