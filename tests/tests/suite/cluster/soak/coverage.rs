//! Compares the labels of the soak test's statements with the kinds of statement in the product's source.

use std::collections::BTreeSet;

use rotabase_tests::files::{in_repository, read};

use super::script::Script;

/// The enums on which a session dispatches a statement, with their files in `queries/sql/src/`.
const ENUMS: [(&str, &str); 12] = [
    ("Bound", "bound.rs"),
    ("ConflictAction", "bound.rs"),
    ("CopyTarget", "bound.rs"),
    ("CopySource", "bound.rs"),
    ("Followed", "bound.rs"),
    ("CopyFormat", "copy_options.rs"),
    ("TemporaryStatement", "temporary.rs"),
    ("Utility", "utility.rs"),
    ("ViewChange", "utility.rs"),
    ("DefaultsChange", "utility.rs"),
    ("Discard", "utility.rs"),
    ("ProcedureId", "catalog/procedures.rs"),
];

/// Returns the variants of an enum, in the form `Bound::Insert`.
fn variants((name, file): (&str, &str)) -> Vec<String> {
    let source = read(&in_repository("queries/sql/src").join(file));
    let opening = format!("pub enum {name} {{");
    let body = source.lines().skip_while(|line| *line != opening).take_while(|line| *line != "}");
    let variants: Vec<String> = body
        .filter_map(|line| line.strip_prefix("    ")?.split(['(', ',', ' ']).next())
        .filter(|word| word.starts_with(char::is_uppercase))
        .map(|variant| format!("{name}::{variant}"))
        .collect();
    assert!(!variants.is_empty(), "{file} has no enum {name}");
    variants
}

/// Asserts that `covered` has exactly the variants of [`ENUMS`].
pub(super) fn assert_complete(covered: &BTreeSet<String>) {
    let kinds: BTreeSet<String> = ENUMS.into_iter().flat_map(variants).collect();
    let (omitted, unknown) = (&kinds - covered, covered - &kinds);
    assert!(omitted.is_empty(), "no statement in tests/soak/clients/ covers {omitted:?}");
    assert!(unknown.is_empty(), "tests/soak/clients/ has unknown labels: {unknown:?}");
}

#[test]
fn scripts_cover_every_kind_of_statement() {
    let statements = Script::of_clients().into_iter().flat_map(|script| script.statements);
    assert_complete(&statements.flat_map(|statement| statement.covers).collect());
}
