//! Reads and updates the Markdown pages of the manual.

use std::ops::Range;
use std::path::{Path, PathBuf};

/// The root of the repository.
pub(super) fn root() -> PathBuf {
    let tests = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets CARGO_MANIFEST_DIR");
    Path::new(&tests).parent().expect("the crate is in a workspace").to_owned()
}

/// Lists the files below a directory, recursively and sorted.
pub(super) fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).expect("a readable directory") {
        let path = entry.expect("a readable entry").path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// A Markdown file.
#[derive(Debug)]
pub(super) struct Page {
    /// The path, relative to the repository root.
    pub(super) name: String,
    pub(super) lines: Vec<String>,
}

/// A fenced code block.
#[derive(Debug)]
pub(super) struct CodeBlock {
    pub(super) language: String,
    /// The indexes of the lines between the fences.
    pub(super) lines: Range<usize>,
}

impl Page {
    pub(super) fn read(name: &str) -> Self {
        let text = std::fs::read_to_string(root().join(name))
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        Self { name: name.to_owned(), lines: text.lines().map(str::to_owned).collect() }
    }

    /// Reads the README and every page of the manual.
    pub(super) fn all() -> Vec<Self> {
        let mut paths = files(&root().join("docs"));
        paths.retain(|path| path.extension().is_some_and(|extension| extension == "md"));
        paths.push(root().join("README.md"));
        let read = |path: &PathBuf| {
            Self::read(&path.strip_prefix(root()).expect("below the root").to_string_lossy())
        };
        paths.iter().map(read).collect()
    }

    pub(super) fn code_blocks(&self) -> Vec<CodeBlock> {
        let is_fence = |index: &usize| self.lines[*index].starts_with("```");
        let fences: Vec<usize> = (0..self.lines.len()).filter(is_fence).collect();
        let pairs = fences.chunks(2).map(|pair| {
            let &[open, close] = pair else { panic!("{}: unclosed code block", self.name) };
            let language = self.lines[open].trim_start_matches('`').to_owned();
            CodeBlock { language, lines: open + 1..close }
        });
        pairs.collect()
    }

    /// Returns the text of the first code block in a language.
    pub(super) fn code(&self, language: &str) -> String {
        let block = self.code_blocks().into_iter().find(|block| block.language == language);
        let block = block.unwrap_or_else(|| panic!("{} has no {language} block", self.name));
        self.lines[block.lines].join("\n")
    }

    /// Returns the lines outside code blocks.
    pub(super) fn prose(&self) -> Vec<&str> {
        let mut in_code = false;
        let is_prose = |line: &&str| {
            let is_fence = line.starts_with("```");
            in_code ^= is_fence;
            !in_code && !is_fence
        };
        self.lines.iter().map(String::as_str).filter(is_prose).collect()
    }

    /// Compares the page with its up-to-date lines and describes the first difference. With `UPDATE_MANUAL` set,
    /// writes those lines to the page instead.
    pub(super) fn check_or_update(&self, current: &[String]) -> Option<String> {
        let length = self.lines.len().max(current.len());
        let first = (0..length).find(|&index| self.lines.get(index) != current.get(index))?;
        if std::env::var_os("UPDATE_MANUAL").is_some() {
            let text = current.join("\n") + "\n";
            std::fs::write(root().join(&self.name), text).expect("a writable page");
            return None;
        }
        let excerpt = |lines: &[String]| lines[first..lines.len().min(first + 6)].join("\n");
        Some(format!(
            "{}:{} is stale; rerun with UPDATE_MANUAL=1 and review the diff\n--- page\n{}\n--- server\n{}",
            self.name,
            first + 1,
            excerpt(&self.lines),
            excerpt(current)
        ))
    }
}
