//! Formats the result of a check as text or JSON.

use rotabase_queries::error::SqlError;
use rotabase_queries::types::wording::counted;
use rotabase_sheets::{Answer, Format, Layout, Question};
use serde_json::{Value, json};

use super::findings::{Findings, Violations};
use super::input::{InputFile, ReadArguments};
use super::load::lacks_references;
use super::{Check, CheckArguments};
use crate::cli::error::CliError;
use crate::session::Severity;

/// Returns the text for standard output: the reading of each loaded file, followed by the findings.
pub(super) fn text(check: &Check, arguments: &CheckArguments) -> String {
    let mut lines = Vec::new();
    for file in check.files.iter().filter(|file| file.is_loaded) {
        lines.push(file.path.display().to_string());
        lines.extend(notices(file).map(|notice| indented(&notice)));
        lines.extend(warnings(file).map(|warning| indented(&format!("warning: {warning}"))));
    }
    lines.extend(check.warnings.iter().map(|warning| format!("warning: {warning}")));
    if let Some(findings) = &check.findings {
        lines.extend(findings.kinds.iter().flat_map(violation_lines));
        lines.push(
            if findings.unchecked.is_empty() { "\nNot checked: nothing" } else { "\nNot checked" }
                .to_owned(),
        );
        lines.extend(findings.unchecked.iter().map(|part| indented(&part.message)));
        lines.push(format!("\n{}", summary(findings)));
        let kept = arguments.data.iter().map(|data| quoted(&data.display().to_string()));
        lines.extend(kept.map(|data| {
            format!("The database is kept. Open it with: rotabase start --data {data}")
        }));
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

fn violation_lines(violations: &Violations) -> Vec<String> {
    let title = match violations.kind.as_str() {
        "airplane" => "Airplane on two rotations at once, or rotation with two airplanes",
        "continuity" => "Continuity: the next leg departs from another airport",
        "designator" => "Duplicate flight designator",
        "ground_time" => "Ground time below the minimum",
        "maintenance" => "Conflict with maintenance",
        other => other,
    };
    let mut lines =
        vec![format!("\n{title} ({})", counted(violations.count, "violation", "violations"))];
    for row in &violations.rows {
        let owner = row.registration.as_ref().or(row.rotation.as_ref()).map(|it| format!("{it}: "));
        lines.push(format!(
            "  {}{}",
            owner.unwrap_or_default(),
            row.detail.as_deref().unwrap_or_default()
        ));
    }
    // Each leg of a duplicate has a row with the same text.
    lines.dedup();
    let more =
        violations.count.saturating_sub(u64::try_from(violations.rows.len()).unwrap_or(u64::MAX));
    if more > 0 {
        lines.push(format!(
            "  … and {}. Add --json or --board to see all.",
            counted(more, "more", "more")
        ));
    }
    lines
}

fn summary(findings: &Findings) -> String {
    format!(
        "{} in {}, {} and {}.{}",
        counted(
            findings.kinds.iter().map(|kind| kind.count).sum::<u64>(),
            "violation",
            "violations"
        ),
        counted(findings.legs, "leg", "legs"),
        counted(findings.rotations, "rotation", "rotations"),
        counted(findings.airplanes, "airplane", "airplanes"),
        if findings.unchecked.is_empty() { "" } else { " Some parts were not checked." }
    )
}

/// Returns the text for standard error: the questions or the error of each file that could not be loaded.
pub(super) fn problems(files: &[InputFile], arguments: &ReadArguments) -> String {
    let mut lines = Vec::new();
    for file in files {
        let (Some(error), name) = (&file.error, file.path.display()) else { continue };
        for question in file.open_questions() {
            let sheet =
                question.sheet.as_ref().map(|it| format!(", sheet \"{it}\"")).unwrap_or_default();
            lines.push(format!("error: {name}{sheet}: {}", question.text));
            let choices = question.choices.iter();
            lines.extend(
                choices.map(|it| format!("  {}:\n    {}", it.text, flag(&it.answer, file, files))),
            );
        }
        if file.open_questions().next().is_some() {
            continue;
        }
        lines.push(format!("error: {name}: {}", message(error)));
        let has_bad_rows = file.report.iter().flat_map(|it| &it.sheets).any(|it| it.table.is_ok());
        if lacks_references(file)
            && files.iter().any(|it| it.error.is_some() && !lacks_references(it))
        {
            lines.push(
                "  The missing rows may be in another file that could not be loaded.".to_owned(),
            );
        } else if (has_bad_rows || file.format == Format::Messages) && !arguments.skips_errors(file)
        {
            lines.push(
                "  To skip bad rows or messages and check the others, add --on-error ignore."
                    .to_owned(),
            );
        }
        if error.hint.is_some() && !file.has_sheets() {
            lines.push(
                "  The options HORIZON and SENT_ON of COPY are the flags --horizon and --sent-on."
                    .to_owned(),
            );
        }
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

/// Returns the flag that gives an answer for `file`, with an example where only the user knows the value.
fn flag(answer: &Answer, file: &InputFile, files: &[InputFile]) -> String {
    let layout = |layout: &Layout| {
        let is_only_one = files.iter().filter(|it| it.has_sheets()).count() == 1;
        let name = if is_only_one { String::new() } else { format!("{}=", file.path.display()) };
        format!("--layout {}", quoted(&format!("{name}{layout}")))
    };
    match answer {
        Answer::TimeMode(mode) => format!("--time-mode {}", mode.name()),
        Answer::DateOrder(order) => format!("--date-order {}", order.name()),
        Answer::Layout(choices) | Answer::LayoutLike(choices) => layout(choices),
        Answer::Carrier => "--carrier CODE".to_owned(),
        Answer::Days => "--date YYYY-MM-DD or --period YYYY-MM-DD/YYYY-MM-DD".to_owned(),
        Answer::Horizon => "--horizon YYYY-MM-DD".to_owned(),
        Answer::Zones(airports) => {
            let zones =
                airports.iter().map(|code| (code.as_str().to_owned(), "AREA/CITY".to_owned()));
            let mut example = Layout::default();
            example.zones.extend(zones);
            layout(&example)
        }
        _ => answer.to_string(),
    }
}

/// Returns the result as one JSON object.
pub(super) fn json(check: &Check, error: Option<&CliError>) -> String {
    let mut all_warnings: Vec<Value> =
        check.warnings.iter().map(|it| json!({"file": null, "message": it})).collect();
    for file in check.files.iter().filter(|file| file.is_loaded) {
        all_warnings.extend(
            warnings(file).map(|it| json!({"file": file.path.to_string_lossy(), "message": it})),
        );
    }
    let findings = check.findings.as_ref();
    let result = json!({
        "error": error.map(ToString::to_string),
        "files": check.files.iter().map(|file| file_json(file, &check.files)).collect::<Value>(),
        "warnings": all_warnings,
        "legs": findings.map(|it| it.legs),
        "rotations": findings.map(|it| it.rotations),
        "airplanes": findings.map(|it| it.airplanes),
        "violations": findings.map(|it| it.kinds.iter().flat_map(|kind| &kind.rows).collect::<Vec<_>>()),
        "unchecked": findings.map(|it| &it.unchecked),
    });
    format!("{result:#}\n")
}

fn file_json(file: &InputFile, files: &[InputFile]) -> Value {
    let question = |question: &Question| {
        let choices = question
            .choices
            .iter()
            .map(|it| json!({"text": it.text, "flag": flag(&it.answer, file, files)}));
        json!({"sheet": question.sheet, "text": question.text, "choices": choices.collect::<Value>()})
    };
    let sheets = file.report.iter().flat_map(|report| &report.sheets).map(|sheet| {
        let (table, counts) = (sheet.table.ok().map(|table| table.name), sheet.counts);
        json!({
            "name": sheet.name,
            "table": table,
            "rows": counts.rows,
            "changed": counts.changed,
            "skipped": counts.skipped,
        })
    });
    let error = file.error.as_ref().map(|error| {
        json!({
            "code": error.state.0,
            "message": error.message,
            "detail": error.detail,
            "hint": error.hint,
            "context": error.context,
        })
    });
    json!({
        "path": file.path.to_string_lossy(),
        "format": file.content.as_ref().map(|_| file.format.name()),
        "loaded": file.is_loaded,
        "sheets": sheets.collect::<Value>(),
        "notices": notices(file).collect::<Value>(),
        "error": error,
        "questions": file.open_questions().map(question).collect::<Value>(),
    })
}

/// Returns the notices that state how a file was read. Their hints are for SQL clients.
fn notices(file: &InputFile) -> impl Iterator<Item = String> {
    let notices = file.notices.iter().filter(|notice| notice.severity != Severity::Warning);
    // Later files and --min-ground-time can register the airports, and the unchecked parts list the others.
    let notices = notices.filter(|it| it.error.table.as_deref() != Some("unregistered_airports"));
    notices.map(|notice| message(&SqlError { hint: None, ..notice.error.clone() }))
}

fn warnings(file: &InputFile) -> impl Iterator<Item = String> {
    file.notices.iter().filter(|it| it.severity == Severity::Warning).map(|it| message(&it.error))
}

/// Returns the message, followed by the indented context, detail and hint.
fn message(error: &SqlError) -> String {
    let parts = [&error.context, &error.detail, &error.hint].into_iter().flatten();
    parts.fold(error.message.clone(), |text, part| format!("{text}\n{}", indented(part)))
}

fn indented(text: &str) -> String {
    format!("  {}", text.replace('\n', "\n  "))
}

/// Quotes a word for the shell, if it needs that.
fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}
