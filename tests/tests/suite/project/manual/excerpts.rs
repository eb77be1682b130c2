//! Keeps the code excerpts of the internals pages equal to the source.
//!
//! Each `rust` block there quotes the last Rust file that the paragraph above it links to. Indentation is ignored.

use super::page::{CodeBlock, Page, root};

const DIRECTORY: &str = "docs/internals";

/// The line of an excerpt that replaces any number of source lines.
const OMISSION: &str = "// …";

/// Returns the link to the file that a block quotes.
fn source_link<'p>(page: &'p Page, block: &CodeBlock) -> Option<&'p str> {
    let fence = block.lines.start - 1;
    let paragraph = page.lines[..fence].iter().rfind(|line| !line.is_empty())?;

    let targets = paragraph.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    targets.filter(|target| target.rsplit('.').next() == Some("rs")).last()
}

/// Returns whether `source` has the lines of `excerpt` in order, with gaps only at its omissions.
fn quotes(excerpt: &str, source: &str) -> bool {
    let excerpt: Vec<&str> = excerpt.lines().map(str::trim).collect();
    let source: Vec<&str> = source.lines().map(str::trim).collect();

    let mut rest = source.as_slice();
    for run in excerpt.split(|line| *line == OMISSION) {
        if run.is_empty() {
            return false;
        }
        let Some(start) = rest.windows(run.len()).position(|it| it == run) else { return false };
        rest = &rest[start + run.len()..];
    }
    true
}

fn check(page: &Page, block: &CodeBlock) -> Result<(), String> {
    let link = source_link(page, block).ok_or("the paragraph above links to no Rust file")?;
    let file = root().join(&page.name).with_file_name(link);
    let source = std::fs::read_to_string(file).map_err(|error| format!("{link}: {error}"))?;

    if quotes(&page.lines[block.lines.clone()].join("\n"), &source) {
        Ok(())
    } else {
        Err(format!("the excerpt differs from {link}; update it and the text around it"))
    }
}

#[test]
fn excerpts_equal_their_source() {
    let (mut problems, mut checked) = (Vec::new(), 0);
    for page in Page::all().iter().filter(|page| page.name.starts_with(DIRECTORY)) {
        for block in page.code_blocks().iter().filter(|block| block.language == "rust") {
            checked += 1;
            if let Err(problem) = check(page, block) {
                problems.push(format!("{}:{}: {problem}", page.name, block.lines.start));
            }
        }
    }

    assert!(checked > 10, "found only {checked} excerpts");
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn changed_missing_and_reordered_lines_are_detected() {
    let source = "fn f() {\n    a();\n    b();\n    c();\n}";
    for excerpt in ["a();\nb();", "a();\n// …\nc();"] {
        assert!(quotes(excerpt, source), "{excerpt}");
    }
    for excerpt in ["a();\nb(1);", "a(", "a();\nc();", "c();\n// …\na();", "// …", ""] {
        assert!(!quotes(excerpt, source), "{excerpt}");
    }
}
