//! A client that reads the console's pages and submits their forms over plain HTTP, and the schedule that its tests use.

use std::collections::BTreeMap;

use rotabase_tests::http::Answer;
use rotabase_tests::server::Server;

use super::{Client, FORM, post};

/// Starts a server with one rotation of a 320. RB100 FRA–MUC and RB101 MUC–FRA fly daily for two weeks, with an hour
/// on the ground at MUC.
pub(super) fn shuttle() -> (Server, Client) {
    shuttle_on(Server::start())
}

/// Like [`shuttle`], on the given server.
pub(super) fn shuttle_on(server: Server) -> (Server, Client) {
    const SCHEDULE: &str = "
        INSERT INTO airports (code, minimum_ground_time, time_zone)
            VALUES ('FRA', '0:45', 'Europe/Berlin'), ('MUC', '0:45', 'Europe/Berlin');
        INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-AAAA', '320'), ('D-BBBB', '359');
        INSERT INTO rotations (name) VALUES ('Shuttle');
        INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AAAA', 'Shuttle');
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time, aircraft_type)
            SELECT id, 'RB', flight, day, origin, destination, day + departs, day + departs + interval '1 hour', '320'
            FROM rotations, generate_series(timestamptz '2026-11-02Z', '2026-11-15Z', '24 hours') day,
                (VALUES (100, 'FRA', 'MUC', interval '6:00'), (101, 'MUC', 'FRA', '8:00')) AS leg (flight, origin, destination, departs)";
    server.psql(&format!("SET TimeZone = 'UTC'; {SCHEDULE}")).expect_success();
    let client = Client::with_key(&server, "rotabase");
    (server, client)
}

/// A response with an HTML page.
pub(super) struct Page(pub(super) Answer);

impl Page {
    /// Returns the page's text, with a space between table cells.
    pub(super) fn text(&self) -> String {
        let html = self.0.body.replace("</td>", " ").replace("<div", " <div");
        let text: String =
            html.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect();
        text.split_whitespace().collect::<Vec<_>>().join(" ").replace("&quot;", "\"")
    }

    /// Asserts that the page's text contains each of `parts`.
    #[track_caller]
    pub(super) fn shows(self, parts: &[&str]) -> Self {
        let text = self.text();
        for part in parts {
            assert!(text.contains(part), "\"{part}\" is not on the page: {text}");
        }
        self
    }

    /// Asserts that the page's text does not contain `part`.
    #[track_caller]
    pub(super) fn lacks(self, part: &str) -> Self {
        assert!(!self.text().contains(part), "\"{part}\" is on the page: {}", self.text());
        self
    }

    /// Returns the URL of the first link that contains `part`.
    #[track_caller]
    pub(super) fn link(&self, part: &str) -> String {
        let mut links =
            self.0.body.split("href=\"").skip(1).filter_map(|rest| rest.split('"').next());
        let link = links.find(|link| link.starts_with('/') && link.contains(part));
        link.unwrap_or_else(|| panic!("no link contains {part}: {}", self.0.body))
            .replace("&amp;", "&")
    }

    /// Returns the address and the fields that a browser submits for the button `label`, after the user has `typed`
    /// encoded fields. The address is `None` if the form posts to its own page.
    #[track_caller]
    pub(super) fn submission(&self, label: &str, typed: &str) -> (Option<String>, String) {
        let (html, label) = (&self.0.body, format!(">{label}</button>"));
        let mut forms = html.split("<form").filter_map(|it| Some(it.split_once("</form>")?.0));
        let form = forms.find(|it| it.contains(&label));
        let form = form.unwrap_or_else(|| panic!("no form has {label}: {}", self.text()));

        let id = attribute(form, "id");
        let linked = html.split("<input").filter(|it| id.is_some() && attribute(it, "form") == id);
        let button = form.split("<button").find(|it| it.contains(&label));
        let mut fields = BTreeMap::new();
        for tag in button.into_iter().chain(form.split("<input").skip(1)).chain(linked) {
            let is_choice = matches!(attribute(tag, "type").as_deref(), Some("radio" | "checkbox"));
            if let Some(name) = attribute(tag, "name").filter(|_| !is_choice) {
                let value = attribute(tag, "value").unwrap_or_default();
                fields.insert(
                    name,
                    value.replace('%', "%25").replace('+', "%2B").replace('&', "%26"),
                );
            }
        }

        for (name, value) in typed.split('&').filter_map(|it| it.split_once('=')) {
            fields.insert(name.to_owned(), value.to_owned());
        }
        let fields: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        (attribute(form, "action"), fields.join("&"))
    }

    /// Returns the form fields that confirm the page's preview.
    #[track_caller]
    pub(super) fn confirmation(&self) -> String {
        let rest = self.0.body.split_once("name=\"seen\" value=\"");
        let (_, rest) = rest.unwrap_or_else(|| panic!("the page has no preview: {}", self.text()));
        format!("do=save&seen={}", rest.split('"').next().unwrap_or_default())
    }
}

/// Returns an attribute of the tag with which `html` begins.
fn attribute(html: &str, name: &str) -> Option<String> {
    let (_, rest) = html.split('>').next()?.split_once(&format!(" {name}=\""))?;
    Some(rest.split('"').next()?.replace("&quot;", "\"").replace("&amp;", "&"))
}

impl Client {
    pub(super) fn open(&self, path: &str) -> Page {
        Page(self.get(path))
    }

    /// Submits a form and follows a redirect.
    pub(super) fn submit_form(&self, path: &str, fields: &str) -> Page {
        let answer = post(self.port, path, &[("Cookie", self.cookie.as_str()), FORM], fields);
        match answer.header("location") {
            Some(location) => self.open(location),
            None => Page(answer),
        }
    }
}
