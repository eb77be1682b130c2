//! Checks links, anchors and file paths in the manual, and references to the manual in the source.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::page::{Page, files, root};

/// The top-level directories that hold source code.
const SOURCE_DIRECTORIES: [&str; 6] = ["benches", "engine", "queries", "raft", "tests", "wire"];

/// The maximum length of a page.
const PAGE_WORDS_MAX: usize = 3500;

/// Returns the anchor that GitHub derives from a heading line.
fn anchor(heading: &str) -> String {
    let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    title.chars().filter(|it| it.is_alphanumeric() || matches!(it, '-' | '_')).collect()
}

fn has_anchor(page: &Page, wanted: &str) -> bool {
    page.prose().iter().any(|line| line.starts_with('#') && anchor(line) == wanted)
}

/// Returns the targets of a page's relative links and images.
fn relative_links(page: &Page) -> Vec<&str> {
    let starts = page.prose().into_iter().flat_map(|line| line.split("](").skip(1));
    let targets = starts.filter_map(|rest| rest.split(')').next());
    targets.filter(|target| !target.contains("://")).collect()
}

fn canonical(page: &Page) -> PathBuf {
    root().join(&page.name).canonicalize().expect("the page exists")
}

#[test]
fn relative_links_and_anchors_resolve_and_reach_every_page() {
    let pages = Page::all();
    let (mut problems, mut linked) = (Vec::new(), BTreeSet::new());
    for page in &pages {
        let own = canonical(page);
        for link in relative_links(page) {
            let (file, fragment) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { own.clone() } else { own.with_file_name(file) };
            let Ok(target) = target.canonicalize() else {
                problems.push(format!("{}: {link}: no such file", page.name));
                continue;
            };
            let defines_anchor = |it: &Page| canonical(it) == target && has_anchor(it, fragment);
            if !fragment.is_empty() && !pages.iter().any(defines_anchor) {
                problems.push(format!("{}: {link}: no such heading", page.name));
            }
            if target != own {
                linked.insert(target);
            }
        }
    }
    for page in pages.iter().filter(|page| page.name != "README.md") {
        if !linked.contains(&canonical(page)) {
            problems.push(format!("{}: no other page links to it", page.name));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn source_paths_in_the_manual_exist() {
    let (mut missing, mut checked) = (Vec::new(), 0);
    for page in Page::all() {
        let spans = page.prose().into_iter().flat_map(|line| line.split('`').skip(1).step_by(2));
        for path in spans.filter(|span| !span.contains([' ', '*'])) {
            if path.split_once('/').is_some_and(|(top, _)| SOURCE_DIRECTORIES.contains(&top)) {
                checked += 1;
                if !root().join(path).exists() {
                    missing.push(format!("{}: {path}", page.name));
                }
            }
        }
    }
    assert!(checked > 100, "found only {checked} paths");
    assert!(missing.is_empty(), "paths that do not exist:\n{}", missing.join("\n"));
}

#[test]
fn manual_pages_named_in_the_source_exist() {
    let (mut missing, mut checked) = (Vec::new(), 0);
    for file in SOURCE_DIRECTORIES.iter().flat_map(|directory| files(&root().join(directory))) {
        // Skips binary test data.
        let Ok(text) = std::fs::read_to_string(&file) else { continue };
        let words = text.split(|it: char| !it.is_alphanumeric() && !"/._-".contains(it));
        let paths = words.map(|word| word.trim_matches(['.', '/']));
        for path in paths.filter(|path| path.starts_with("docs/")) {
            checked += 1;
            if !root().join(path).exists() {
                missing.push(format!("{}: {path}", file.display()));
            }
        }
    }
    assert!(checked > 10, "found only {checked} references");
    assert!(missing.is_empty(), "pages that do not exist:\n{}", missing.join("\n"));
}

#[test]
fn pages_are_short() {
    for page in Page::all() {
        // Count as `wc -w` does.
        let count = page.lines.iter().flat_map(|line| line.split_whitespace()).count();
        assert!(count <= PAGE_WORDS_MAX, "{} has {count} words; split it", page.name);
    }
}
