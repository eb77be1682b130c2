//! Compares this build with `--baseline` in the parts that measure one binary at a time.
//!
//! A *pass* is a child process that runs these parts on one of the binaries. The binaries alternate, and the median
//! of each pass counts as one run.

use std::path::Path;
use std::process::{Command, Stdio};

use rotabase_tests::binary::VARIABLE;
use serde_json::Value;

use crate::report::{Report, some};
use crate::{Options, PARTS, baseline};

/// The parts that cannot run without PostgreSQL. A pass without them saves the time of measuring it.
pub(crate) const NEED_POSTGRES: [&str; 2] = ["random", "temporary"];

/// Runs the passes, and adds their figures to the report.
pub(crate) fn run(options: &Options, report: &mut Report) {
    let passes = baseline::alternate(options.passes, options, run_pass);
    let [ours, theirs] = passes.map(|passes| {
        let reports = passes.into_iter().filter_map(|it| it.map_err(|it| report.fail(it)).ok());
        reports.collect::<Vec<_>>()
    });
    compare(&ours, &theirs, report);
}

/// Repeats this program's command line as a pass on `server`, and returns the JSON report.
fn run_pass(server: &Path) -> Result<Value, String> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let mut pass = Command::new(std::env::current_exe().expect("a program knows its path"));
    pass.args(std::env::args_os().skip(1)).arg("--pass").arg(file.path());
    let server = std::path::absolute(server).expect("a working directory");
    let output = pass.env(VARIABLE, &server).stderr(Stdio::inherit()).output();
    let output = output.expect("this program starts");
    if !output.status.success() {
        let printed = String::from_utf8_lossy(&output.stdout);
        return Err(format!("a pass on {} failed:\n{printed}", server.display()));
    }
    Ok(serde_json::from_reader(file).expect("a pass writes its report"))
}

/// Adds each figure of our passes to the report, beside the same figure of the baseline's passes.
fn compare(ours: &[Value], theirs: &[Value], report: &mut Report) {
    report.compare_with(baseline::NAME);
    let Some(first) = ours.first() else { return };
    for (index, figure) in figures(first).enumerate() {
        // Details repeat their labels, and the baseline can lack a figure.
        let is_alike = |other: &&Value| ["part", "what"].iter().all(|it| other[it] == figure[it]);
        let occurrence = figures(first).take(index).filter(is_alike).count();
        let medians = |passes: &[Value]| {
            let same = passes.iter().filter_map(|it| figures(it).filter(is_alike).nth(occurrence));
            same.filter_map(|it| it["rotabase"]["median"].as_f64()).collect::<Vec<_>>()
        };
        let Some(runs) = some(medians(ours)) else { continue };
        let text = |name: &str| figure[name].as_str().expect("a text");
        report.begin(PARTS.into_iter().find(|it| *it == text("part")).expect("a part"));
        let add = if figure["higher_is_better"] == true { Report::rate } else { Report::cost };
        add(report, text("what"), text("unit"), runs, some(medians(theirs)));
    }
}

fn figures(report: &Value) -> impl Iterator<Item = &Value> {
    report["figures"].as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the report of a pass whose times are multiplied by `factor`.
    fn pass(factor: f64, has_undo: bool) -> Value {
        let mut report = Report::default();
        report.begin("history");
        if has_undo {
            report.cost("undo", "s", vec![factor], None);
        }
        report.rate("INSERT", "legs/s", vec![100.0 / factor], None);
        report.cost("  p99", "ms", vec![factor], None);
        report.cost("  p99", "ms", vec![10.0 * factor], None);
        report.json()
    }

    #[test]
    fn each_figure_is_compared_with_the_same_one_of_the_baseline() {
        let mut report = Report::default();
        let ours = [9.0, 2.0, 1.0].map(|factor| pass(factor, true));
        compare(&ours, &[pass(4.0, false)], &mut report);
        let report = report.json();
        let rows = figures(&report).map(|it| json!([it["rotabase"]["median"], it["ratio"]]));
        let expected = json!([[2.0, null], [50.0, 2.0], [2.0, 2.0], [20.0, 2.0]]);
        assert_eq!(rows.collect::<Value>(), expected);
    }
}
