//! Serialises `EXPLAIN` output as JSON, XML or YAML, with PostgreSQL's layout.

use std::fmt::Write as _;

use super::Format;

/// A format-independent document value. Numbers are preformatted as `Plain`, because PostgreSQL prints costs with
/// exactly two decimal places.
#[derive(Debug)]
pub(super) enum Value {
    Plain(String),
    String(String),
    Array(Vec<Self>),
    Object(Vec<(&'static str, Self)>),
}

impl Value {
    /// Serialises this value as a complete document.
    pub(super) fn write(&self, format: Format) -> String {
        let mut text = String::new();
        match format {
            Format::Xml => {
                text.push_str("<explain xmlns=\"http://www.postgresql.org/2009/explain\">");
                self.xml_members("Query", 2, &mut text);
                text.push_str("\n</explain>");
            }
            Format::Yaml => self.yaml(0, &mut text),
            Format::Json | Format::Text => self.json(0, &mut text),
        }
        text
    }

    fn json(&self, indent: usize, text: &mut String) {
        let inner = indent + 2;
        match self {
            Self::Plain(value) => text.push_str(value),
            Self::String(value) => text.push_str(&quoted(value)),
            Self::Array(items) if items.is_empty() => {
                let _ = write!(text, "[\n{:indent$}]", "");
            }
            Self::Array(items) => {
                // A list of strings is written on one line.
                let short = items.iter().all(|item| matches!(item, Self::String(_)));
                text.push('[');
                for (place, item) in items.iter().enumerate() {
                    text.push_str(match (place, short) {
                        (0, _) => "",
                        (_, true) => ", ",
                        (_, false) => ",",
                    });
                    if !short {
                        let _ = write!(text, "\n{:inner$}", "");
                    }
                    item.json(inner, text);
                }
                if short {
                    text.push(']');
                } else {
                    let _ = write!(text, "\n{:indent$}]", "");
                }
            }
            Self::Object(members) => {
                text.push('{');
                for (place, (name, value)) in members.iter().enumerate() {
                    let comma = if place > 0 { "," } else { "" };
                    let _ = write!(text, "{comma}\n{:inner$}\"{name}\": ", "");
                    value.json(inner, text);
                }
                let _ = write!(text, "\n{:indent$}}}", "");
            }
        }
    }

    /// Writes this value as the XML element `name`.
    fn xml(&self, name: &str, indent: usize, text: &mut String) {
        let tag = name.replace(' ', "-");
        let _ = write!(text, "\n{:indent$}<{tag}>", "");
        match self {
            Self::Plain(value) => text.push_str(value),
            Self::String(value) => {
                let value = value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
                text.push_str(&value);
            }
            Self::Array(_) | Self::Object(_) => {
                self.xml_members(if name == "Plans" { "Plan" } else { "Item" }, indent + 2, text);
                let _ = write!(text, "\n{:indent$}", "");
            }
        }
        let _ = write!(text, "</{tag}>");
    }

    /// Writes the child elements of this value. The parameter `item` is the element name for the items of an array.
    fn xml_members(&self, item: &str, indent: usize, text: &mut String) {
        match self {
            Self::Array(items) => items.iter().for_each(|it| it.xml(item, indent, text)),
            Self::Object(members) => {
                for (name, value) in members {
                    value.xml(name, indent, text);
                }
            }
            Self::Plain(_) | Self::String(_) => {}
        }
    }

    fn yaml(&self, indent: usize, text: &mut String) {
        match self {
            Self::Plain(value) => text.push_str(value),
            Self::String(value) => text.push_str(&quoted(value)),
            Self::Array(items) => {
                for item in items {
                    new_line(indent, text);
                    text.push_str("- ");
                    item.yaml(indent + 2, text);
                }
            }
            Self::Object(members) => {
                for (place, (name, value)) in members.iter().enumerate() {
                    // The first member shares a line with the object's dash.
                    if place > 0 {
                        new_line(indent, text);
                    }
                    let _ = write!(text, "{name}: ");
                    if matches!(value, Self::Object(_)) {
                        new_line(indent + 2, text);
                    }
                    value.yaml(indent + 2, text);
                }
            }
        }
    }
}

/// Quotes a string for JSON. The result is also valid YAML.
fn quoted(value: &str) -> String {
    serde_json::Value::from(value).to_string()
}

fn new_line(indent: usize, text: &mut String) {
    if !text.is_empty() {
        let _ = write!(text, "\n{:indent$}", "");
    }
}
