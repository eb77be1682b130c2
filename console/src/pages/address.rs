//! Builds page URLs with query parameters. A filter link is the current URL with one parameter changed.

/// The URL of a page: its path and query parameters.
#[derive(Clone, Debug)]
pub(super) struct Address {
    path: String,
    query: Vec<(&'static str, String)>,
}

impl Address {
    /// Creates a URL. Parameters with empty values are omitted from its text.
    pub(super) fn new<const N: usize>(
        path: &'static str,
        query: [(&'static str, &str); N],
    ) -> Self {
        let query = query.map(|(name, value)| (name, value.to_owned()));
        Self { path: path.to_owned(), query: query.into() }
    }

    /// Appends `name` to the path.
    pub(super) fn below(mut self, name: &str) -> Self {
        self.path.push_str(name);
        self
    }

    /// Returns a copy with one parameter replaced. An empty value removes the parameter.
    pub(super) fn with(&self, name: &'static str, value: impl ToString) -> Self {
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

impl maud::Render for Address {
    fn render_to(&self, out: &mut String) {
        maud::Render::render_to(&self.to_string(), out);
    }
}

/// Percent-encodes a query parameter value.
pub(super) fn encoded(text: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    let byte =
        |byte: u8| if plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    text.bytes().map(byte).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_omits_empty_parameters_and_encodes_values() {
        let page = Address::new("/violations", [("kind", "designator"), ("airport", "")]);
        assert_eq!(page.to_string(), "/violations?kind=designator");
        assert_eq!(page.with("kind", "").to_string(), "/violations");
        assert_eq!(
            page.with("rotation", "Asia 1&2").to_string(),
            "/violations?kind=designator&rotation=Asia%201%262"
        );
    }
}
