//! Checks the complete Rust programs that the manual prints. `python/tests` runs those in Python.

use super::page::{Page, root};

#[test]
fn pages_print_the_compiled_examples() {
    for (page, example) in [
        ("docs/guide/embedding.md", "database/examples/embedded.rs"),
        ("docs/guide/event-streams.md", "database/examples/read_model.rs"),
    ] {
        let example = std::fs::read_to_string(root().join(example)).unwrap();
        let printed = Page::read(page).code("rust");
        assert!(printed.starts_with("use ") && printed.contains("fn main"), "{printed}");
        assert!(example.trim_end().ends_with(&printed), "{page} differs from the example");
    }
}
