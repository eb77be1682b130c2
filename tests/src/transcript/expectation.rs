//! Compares the outcome of a statement with the expectations of a transcript.

use tokio_postgres::error::DbError;

/// The first words of the lines that describe a notice or an error.
const LABELS: [&str; 8] =
    ["NOTICE", "WARNING", "ERROR", "DETAIL", "HINT", "CONTEXT", "TABLE", "CONSTRAINT"];

/// The response to a statement, as lines of text.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) rows: Vec<String>,
    /// The lines `count …` and `types …`.
    pub(super) summary: Vec<String>,
    /// The fields of the notices and of the error. Each line begins with one of [`LABELS`].
    pub(super) diagnostics: Vec<String>,
}

impl Outcome {
    pub(super) fn lines(&self) -> Vec<&str> {
        self.diagnostics.iter().chain(&self.summary).chain(&self.rows).map(String::as_str).collect()
    }

    pub(super) fn has_failed(&self) -> bool {
        self.diagnostics.iter().any(|line| line.starts_with("ERROR"))
    }

    /// Returns whether the outcome meets all expectations, and has no error that they omit.
    pub(super) fn meets(&self, expected: &[String]) -> bool {
        let text = [&self.diagnostics[..], &self.rows].concat().join("\n");
        let (mut rows, mut diagnostics, mut holds) = (Vec::new(), Vec::new(), true);
        for line in expected {
            match line.split_once(' ') {
                Some(("contains", part)) => holds &= text.contains(part),
                Some(("lacks", part)) => holds &= !text.contains(part),
                Some(("count" | "types", _)) => holds &= self.summary.contains(line),
                Some(("(no", "rows)")) => holds &= self.rows.is_empty(),
                Some(("(no", "notices)")) => holds &= self.diagnostics.is_empty(),
                Some(("ERROR", state)) if !state.contains(' ') => {
                    diagnostics.push(format!("{line} …"));
                }
                Some((label, _)) if LABELS.contains(&label) => diagnostics.push(line.clone()),
                _ => rows.push(line.clone()),
            }
        }
        let is_checked = |line: &&String| {
            line.starts_with("ERROR") || diagnostics.iter().any(|pattern| matches(pattern, line))
        };
        let checked: Vec<String> = self.diagnostics.iter().filter(is_checked).cloned().collect();
        holds
            && all_match(&diagnostics, &checked)
            && (rows.is_empty() || all_match(&rows, &self.rows))
    }
}

/// Returns the lines that describe a notice or an error.
pub(super) fn fields(error: &DbError) -> Vec<String> {
    let mut lines = vec![match error.severity() {
        "ERROR" | "FATAL" => format!("ERROR {} {}", error.code().code(), error.message()),
        severity => format!("{severity} {}", error.message()),
    }];
    for (label, text) in [
        ("DETAIL", error.detail()),
        ("HINT", error.hint()),
        ("CONTEXT", error.where_()),
        ("TABLE", error.table()),
        ("CONSTRAINT", error.constraint()),
    ] {
        lines.extend(text.unwrap_or_default().lines().map(|line| format!("{label} {line}")));
    }
    lines
}

fn all_match(patterns: &[String], lines: &[String]) -> bool {
    patterns.len() == lines.len() && patterns.iter().zip(lines).all(|(it, line)| matches(it, line))
}

/// Returns whether a line equals a pattern, in which `…` matches any text.
fn matches(pattern: &str, line: &str) -> bool {
    let Some((prefix, pattern)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(prefix) else { return false };
    (0..=rest.len()).filter_map(|at| rest.get(at..)).any(|tail| matches(pattern, tail))
}

#[test]
fn an_outcome_meets_only_its_own_expectations() {
    let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
    let warned = Outcome {
        rows: lines("1|a\n2|b"),
        diagnostics: lines("WARNING x\nWARNING y"),
        summary: lines("count 2\ntypes IT"),
    };
    let failed = Outcome { diagnostics: lines("ERROR 22012 zero\nHINT h"), ..Outcome::default() };
    for (outcome, met, unmet) in [
        (&warned, "1|a\n2|…", &["1|a", "2|b\n1|a", "1|\n2|", "(no rows)", "ERROR 22012"][..]),
        (&warned, "count 2\ntypes IT", &["count 1", "types I"]),
        (&warned, "WARNING y", &["WARNING …", "NOTICE y", "WARNING y\nWARNING x"]),
        (&warned, "contains 2|\nlacks z", &["contains z", "lacks WARNING", "(no notices)"]),
        (&failed, "ERROR 22012", &["", "(no rows)", "HINT h", "ERROR 2201", "ERROR 22012 one"]),
        (&failed, "ERROR 22012 zero\nHINT h", &["ERROR 22012\nHINT g", "ERROR 22012\nDETAIL h"]),
    ] {
        assert!(outcome.meets(&lines(met)), "{met}");
        for expected in unmet {
            assert!(!outcome.meets(&lines(expected)), "{expected}");
        }
    }
}
