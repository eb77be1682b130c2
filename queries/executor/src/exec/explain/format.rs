//! Lays out a described plan as PostgreSQL does, either as text lines or as a document for the structured formats.

use std::fmt::Write;

use super::analysis::milliseconds;
use super::document::Value;
use super::node::PropertyValue;
use super::tree::{Actual, ExplainNode};
use super::{ExplainOptions, Summary};

/// Returns the lines of the text format.
pub(super) fn text(
    root: &ExplainNode,
    options: &ExplainOptions,
    summary: Option<Summary>,
) -> Vec<String> {
    let mut lines = Vec::new();
    node_text(root, options, 0, true, &mut lines);
    if let Some(summary) = summary {
        lines.push(format!("Planning Time: {:.3} ms", milliseconds(summary.planning)));
        if let Some(execution) = summary.execution {
            lines.push(format!("Execution Time: {:.3} ms", milliseconds(execution)));
        }
    }
    lines
}

fn node_text(
    node: &ExplainNode,
    options: &ExplainOptions,
    indent: usize,
    root: bool,
    lines: &mut Vec<String>,
) {
    let mut indent = indent;
    if let Some(label) = &node.label {
        lines.push(format!("{:indent$}{label}", ""));
        indent += 2;
    }
    let arrow = if root { "" } else { "->  " };
    let mut line = format!("{:indent$}{arrow}{}", "", node.shape.title);
    if options.costs {
        let it = &node.estimate;
        let _ = write!(
            line,
            "  (cost={:.2}..{:.2} rows={:.0} width={})",
            it.startup, it.total, it.rows, it.width
        );
    }
    line.extend(node.actual.as_ref().map(Actual::text));
    lines.push(line);
    let inner = indent + arrow.len() + 2;
    for (name, property_value) in node.properties() {
        let value = match property_value {
            PropertyValue::Text(value) => value,
            PropertyValue::List(values) => values.join(", "),
        };
        lines.push(format!("{:inner$}{name}: {value}", ""));
    }
    for child in &node.children {
        node_text(child, options, inner, false, lines);
    }
}

impl Actual {
    fn text(&self) -> String {
        match self.milliseconds {
            _ if self.loops == 0 => " (never executed)".to_owned(),
            Some((first, all)) => format!(
                " (actual time={first:.3}..{all:.3} rows={} loops={})",
                self.rows, self.loops
            ),
            None => format!(" (actual rows={} loops={})", self.rows, self.loops),
        }
    }
}

/// Builds the document that is serialised as JSON, XML or YAML.
pub(super) fn document(
    root: &ExplainNode,
    options: &ExplainOptions,
    summary: Option<Summary>,
) -> Value {
    let mut object = vec![("Plan", node_value(root, None, options))];
    if let Some(summary) = summary {
        object.push(("Planning Time", number(milliseconds(summary.planning), 3)));
    }
    if options.analyze {
        object.push(("Triggers", Value::Array(Vec::new())));
    }
    if let Some(execution) = summary.and_then(|summary| summary.execution) {
        object.push(("Execution Time", number(milliseconds(execution), 3)));
    }
    Value::Array(vec![Value::Object(object)])
}

fn number(value: f64, places: usize) -> Value {
    Value::Plain(format!("{value:.places$}"))
}

fn node_value(
    node: &ExplainNode,
    relationship: Option<&'static str>,
    options: &ExplainOptions,
) -> Value {
    let mut object = vec![("Node Type", Value::String(node.shape.node_type.clone()))];
    // Attributes that refine the node type come first. The others follow the common fields.
    let is_kind = |name: &str| matches!(name, "Strategy" | "Operation");
    let (kinds, attributes): (Vec<_>, Vec<_>) = node
        .shape
        .attributes
        .iter()
        .map(|(name, value)| (*name, Value::String(value.clone())))
        .partition(|(name, _)| is_kind(name));
    object.extend(kinds);
    if let Some(relationship) = relationship {
        object.push(("Parent Relationship", Value::String(relationship.to_owned())));
    }
    if let Some(label) = &node.label {
        object.push(("Subplan Name", Value::String(label.clone())));
    }
    object.push(("Parallel Aware", Value::Plain("false".to_owned())));
    object.push(("Async Capable", Value::Plain("false".to_owned())));
    object.extend(attributes);
    if options.costs {
        let it = &node.estimate;
        object.push(("Startup Cost", number(it.startup, 2)));
        object.push(("Total Cost", number(it.total, 2)));
        object.push(("Plan Rows", number(it.rows, 0)));
        object.push(("Plan Width", Value::Plain(it.width.to_string())));
    }
    if let Some(actual) = &node.actual {
        if let Some((first, all)) = actual.milliseconds {
            object.push(("Actual Startup Time", number(first, 3)));
            object.push(("Actual Total Time", number(all, 3)));
        }
        object.push(("Actual Rows", Value::Plain(actual.rows.to_string())));
        object.push(("Actual Loops", Value::Plain(actual.loops.to_string())));
    }
    object.extend(node.properties().map(|(name, property_value)| {
        let value = match property_value {
            PropertyValue::Text(value) if name == "Rows Removed by Filter" => Value::Plain(value),
            PropertyValue::Text(value) => Value::String(value),
            PropertyValue::List(values) => {
                Value::Array(values.into_iter().map(Value::String).collect())
            }
        };
        (name, value)
    }));
    if !node.children.is_empty() {
        object.push(("Plans", Value::Array(children(node, options))));
    }
    Value::Object(object)
}

/// Returns the children of a node, each with its `Parent Relationship`.
fn children(node: &ExplainNode, options: &ExplainOptions) -> Vec<Value> {
    let last_input = node.children.iter().rposition(|child| child.label.is_none());
    let children = node.children.iter().enumerate().map(|(place, child)| {
        let relationship = match &child.label {
            Some(label) if label.starts_with("SubPlan") => "SubPlan",
            Some(_) => "InitPlan",
            None if Some(place) == last_input && node.shape.joins => "Inner",
            None if node.shape.appends => "Member",
            None => "Outer",
        };
        node_value(child, Some(relationship), options)
    });
    children.collect()
}
