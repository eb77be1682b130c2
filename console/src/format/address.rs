//! Builds the addresses of pages. An address gets its scenario when it is created, and a filter link is the current
//! address with one parameter changed.

use axum::response::{IntoResponse as _, Redirect, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// The start of the path of a scenario. The name follows in the same segment, because browsers remove a segment such as
/// `..`.
pub(crate) const SCENARIO_PREFIX: &str = "/scenario:";

/// The characters of a scenario's name that are percent-encoded.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The URL of a page: its path and query parameters. Parameters with empty values are omitted from its text.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    path: String,
    query: Vec<(&'static str, String)>,
}

impl Address {
    /// Returns the address of `path` in a scenario, or in the plan.
    pub(crate) fn new(scenario: Option<&str>, path: &str) -> Self {
        let prefix =
            scenario.map(|name| format!("{SCENARIO_PREFIX}{}", utf8_percent_encode(name, ENCODED)));
        Self { path: prefix.unwrap_or_default() + path, query: Vec::new() }
    }

    /// Returns the address of `path` in the plan, even for a page of a scenario.
    pub(crate) fn in_plan(path: &str) -> Self {
        Self::new(None, path)
    }

    /// Returns the address of a page of the change `id`. Changes belong to the plan.
    pub(crate) fn of_change(id: &(impl std::fmt::Display + ?Sized), page: &str) -> Self {
        Self::in_plan(&format!("/changes/{id}{page}"))
    }

    /// Appends query parameters.
    pub(crate) fn and<const N: usize>(mut self, query: [(&'static str, &str); N]) -> Self {
        self.query.extend(query.map(|(name, value)| (name, value.to_owned())));
        self
    }

    /// Returns the response that sends the browser to this address.
    pub(crate) fn redirect(&self) -> Response {
        Redirect::to(&self.to_string()).into_response()
    }

    /// Returns a copy with one parameter replaced. An empty value removes the parameter.
    pub(crate) fn with(&self, name: &'static str, value: impl ToString) -> Self {
        let mut other = self.clone();
        other.query.retain(|(it, _)| *it != name);
        other.query.push((name, value.to_string()));
        other
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.path)?;
        let pairs = self.query.iter().filter(|(_, value)| !value.is_empty());
        for (at, (name, value)) in pairs.enumerate() {
            write!(f, "{}{name}={}", if at == 0 { '?' } else { '&' }, encoded(value))?;
        }
        Ok(())
    }
}

impl maud::ToHtml for Address {
    fn append_html_to(&self, output: &mut maud::Output) {
        output.push(maud::display(self));
    }
}

/// Percent-encodes a query parameter value.
pub(crate) fn encoded(text: &str) -> String {
    const IN_QUERY: &AsciiSet = &ENCODED.remove(b'~').remove(b'/');
    utf8_percent_encode(text, IN_QUERY).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_omits_empty_parameters_and_encodes_values() {
        let page = Address::in_plan("/violations").and([("kind", "designator"), ("airport", "")]);
        assert_eq!(page.to_string(), "/violations?kind=designator");
        assert_eq!(page.with("kind", "").to_string(), "/violations");
        assert_eq!(
            page.with("rotation", "Asia 1&2").to_string(),
            "/violations?kind=designator&rotation=Asia%201%262"
        );
    }

    #[test]
    fn name_of_a_scenario_stays_in_one_segment() {
        let page = Address::new(Some("a/ü b"), "/flights").with("x", 1);
        assert_eq!(page.to_string(), "/scenario:a%2F%C3%BC%20b/flights?x=1");
    }
}
