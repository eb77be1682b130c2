//! Formats a path in the canonical form that PostgreSQL displays for a `jsonpath` value.
//!
//! Each construct has a template, which is a list of [`Piece`]s. The writer replaces the leftmost piece with its
//! template until only text remains, so a long chain of operators needs no recursion.

use super::{Accessor, Binary, Node, Path};
use crate::json::write_string;
use Piece::{Bare, Formatted, Operand, Quoted, Step, Text};

/// A part of the text that is still to be written.
enum Piece<'a> {
    Text(&'a str),
    Formatted(String),
    /// A string in JSON notation.
    Quoted(&'a str),
    /// An expression between delimiters, which needs no parentheses of its own.
    Bare(&'a Node),
    /// An expression in parentheses if it has an operator of at most the given precedence.
    Operand(&'a Node, u8),
    Step(&'a Accessor),
}

/// Returns the canonical text of a path.
pub(super) fn write(path: &Path) -> String {
    let mut out = Vec::with_capacity(64);
    // The leftmost piece is last.
    let mut pending = Vec::with_capacity(16);
    pending.push(Operand(&path.root, Binary::NONE));
    if path.strict {
        pending.push(Text("strict "));
    }

    while let Some(piece) = pending.pop() {
        let template_start = pending.len();
        match piece {
            Text(text) => out.extend_from_slice(text.as_bytes()),
            Formatted(text) => out.extend_from_slice(text.as_bytes()),
            Quoted(text) => write_string(text, &mut out),
            Operand(node, limit) if precedence(node).is_some_and(|it| it <= limit) => {
                pending.extend([Text("("), Bare(node), Text(")")]);
            }
            Operand(node, _) | Bare(node) => expression_template(node, &mut pending),
            Step(accessor) => accessor_template(accessor, &mut pending),
        }
        pending[template_start..].reverse();
    }

    String::from_utf8_lossy(&out).into_owned()
}

/// Returns the precedence of an expression's operator, or `None` if the expression never gets parentheses for it.
fn precedence(node: &Node) -> Option<u8> {
    match node {
        Node::Binary(op, ..) => Some(op.priority()),
        Node::StartsWith(..) => Some(Binary::Equal.priority()),
        Node::Sign { .. } => Some(Binary::UNARY),
        Node::LikeRegex { .. } => Some(Binary::NONE),
        _ => None,
    }
}

fn expression_template<'a>(node: &'a Node, pieces: &mut Vec<Piece<'a>>) {
    let limit = precedence(node).unwrap_or(Binary::NONE);
    let operand = |inner: &'a Node| Operand(inner, limit);

    match node {
        Node::Root => pieces.push(Text("$")),
        Node::Current => pieces.push(Text("@")),
        Node::Last => pieces.push(Text("last")),
        Node::Null => pieces.push(Text("null")),
        Node::Boolean(value) => pieces.push(Text(if *value { "true" } else { "false" })),
        Node::Number(value) => pieces.push(Text(value.as_str())),
        Node::Text(text) => pieces.push(Quoted(text)),
        Node::Variable(name) => pieces.extend([Text("$"), Quoted(name)]),
        Node::Not(inner) => pieces.extend([Text("!("), Bare(inner), Text(")")]),
        Node::IsUnknown(inner) => pieces.extend([Text("("), Bare(inner), Text(") is unknown")]),
        Node::Exists(inner) => pieces.extend([Text("exists ("), Bare(inner), Text(")")]),
        Node::Sign { negative, inner } => {
            pieces.extend([Text(if *negative { "-" } else { "+" }), operand(inner)]);
        }
        Node::Binary(op, left, right) => {
            pieces.extend([operand(left), Text(" "), Text(op.text()), Text(" "), operand(right)]);
        }
        Node::StartsWith(value, prefix) => {
            pieces.extend([operand(value), Text(" starts with "), operand(prefix)]);
        }
        Node::LikeRegex { value, pattern, flags, .. } => {
            pieces.extend([operand(value), Text(" like_regex "), Quoted(pattern)]);
            if !flags.is_empty() {
                let set: String = "ismxq".chars().filter(|flag| flags.contains(*flag)).collect();
                pieces.extend([Text(" flag \""), Formatted(set), Text("\"")]);
            }
        }
        Node::Steps(head, accessors) => {
            match **head {
                // Without parentheses, the dot of an accessor would be read as a decimal point.
                Node::Number(_) => pieces.extend([Text("("), Bare(head), Text(")")]),
                _ => pieces.push(operand(head)),
            }
            pieces.extend(accessors.iter().map(Step));
        }
    }
}

fn accessor_template<'a>(accessor: &'a Accessor, pieces: &mut Vec<Piece<'a>>) {
    let depth = |it: Option<u32>| it.map_or(Text("last"), |it| Formatted(it.to_string()));

    match accessor {
        Accessor::Key(key) => pieces.extend([Text("."), Quoted(key)]),
        Accessor::AnyKey => pieces.push(Text(".*")),
        Accessor::AnyElement => pieces.push(Text("[*]")),
        Accessor::Filter(condition) => pieces.extend([Text("?("), Bare(condition), Text(")")]),
        Accessor::Method(method) => pieces.extend([Text("."), Text(method.name()), Text("()")]),
        Accessor::AnyLevel { first: Some(0), last: None } => pieces.push(Text(".**")),
        Accessor::AnyLevel { first, last } if first == last => {
            pieces.extend([Text(".**{"), depth(*first), Text("}")]);
        }
        Accessor::AnyLevel { first, last } => {
            pieces.extend([Text(".**{"), depth(*first), Text(" to "), depth(*last), Text("}")]);
        }
        Accessor::Subscript(ranges) => {
            for (position, (from, to)) in ranges.iter().enumerate() {
                pieces.extend([Text(if position == 0 { "[" } else { "," }), Bare(from)]);
                if let Some(to) = to {
                    pieces.extend([Text(" to "), Bare(to)]);
                }
            }
            pieces.push(Text("]"));
        }
    }
}
