//! Lists the house rules for the console and for `rotabase check`. A user's view can shadow `house_rules`, so they
//! cannot rely on that name.

use super::client::Session;

/// A view named `house_rule_NAME`.
#[derive(Clone, Debug)]
pub struct HouseRule {
    /// The name without its prefix.
    pub name: String,
    /// The comment on the view.
    pub description: Option<String>,
}

impl HouseRule {
    /// Returns the rules of a session's catalog, sorted by name.
    pub fn all(session: &Session) -> Vec<Self> {
        let (catalog, _) = session.context.names.catalog();
        let mut rules = Vec::new();
        for (name, view) in catalog.house_rules() {
            rules.push(Self { name: name.to_owned(), description: view.comments.view.clone() });
        }
        rules
    }

    /// Returns the `FROM` item that has the rule's breaches.
    pub fn breaches(&self) -> String {
        format!("breaches_of(E'{}')", self.name.replace('\\', "\\\\").replace('\'', "''"))
    }
}
