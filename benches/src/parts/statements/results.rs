//! Summarises the times of the statements in tables and a chart.

use std::collections::BTreeMap;

use super::round::{Mode, Times};
use super::sessions::System;
use crate::entries::Entry;
use crate::report::bars::{self, Bar};
use crate::report::figures::{count, quantity, ratio};
use crate::report::{Chart, Headline, RELATIVE, Section, WITH_TRIGGERS, table};
use crate::statistics::geometric_mean;

/// The median times of an entry in each of its modes.
pub(super) struct Timing<'a> {
    pub(super) entry: &'a Entry,
    pub(super) modes: BTreeMap<Mode, Times>,
}

/// An entry in one mode.
#[derive(Clone, Copy)]
struct Case<'a> {
    timing: &'a Timing<'a>,
    mode: Mode,
}

/// The time with which Rotabase's is compared.
#[derive(Clone, Copy)]
enum Reference {
    System(System),
    /// Rotabase's own time for the same read in [`Mode::Alone`].
    OwnAlone,
}

const POSTGRES: Reference = Reference::System(System::Postgres);
const TRIGGERS: Reference = Reference::System(System::WithTriggers);
const BASELINE: Reference = Reference::System(System::Baseline);

impl Timing<'_> {
    fn cases(&self) -> impl Iterator<Item = Case<'_>> {
        self.modes.keys().map(|mode| Case { timing: self, mode: *mode })
    }
}

impl Case<'_> {
    fn milliseconds(self) -> f64 {
        self.timing.modes[&self.mode][&System::Rotabase]
    }

    /// Returns Rotabase's speed relative to a reference, if this case has it.
    fn speed(self, reference: Reference) -> Option<f64> {
        let modes = &self.timing.modes;
        let theirs = match reference {
            Reference::System(system) => modes[&self.mode].get(&system)?,
            Reference::OwnAlone if self.mode == Mode::Alone => return None,
            Reference::OwnAlone => &modes[&Mode::Alone][&System::Rotabase],
        };
        Some(theirs / self.milliseconds())
    }

    fn label(self) -> String {
        let name = &self.timing.entry.name;
        if self.timing.entry.is_write() {
            return name.clone();
        }
        format!("{name}, {}", self.mode.label())
    }

    fn group(self) -> String {
        if self.timing.entry.is_write() {
            return "writes".to_owned();
        }
        format!("reads {}", self.mode.label())
    }
}

/// Formats a table of every entry in every mode, with the baseline's column if it ran.
pub(super) fn all(timings: &[Timing<'_>]) -> String {
    let cases: Vec<_> = timings.iter().flat_map(Timing::cases).collect();
    let cells = |case: &Case<'_>| {
        let [plain, with_triggers, alone] =
            [POSTGRES, TRIGGERS, Reference::OwnAlone].map(|it| mean(&[*case], it));
        [case.label(), quantity(case.milliseconds()), plain, with_triggers, alone]
    };

    let titles = ["Statement", "Time (ms)", RELATIVE, WITH_TRIGGERS, "Relative to the read alone"];
    if worst(&cases, BASELINE).is_none() {
        return table(titles, &cases.iter().map(cells).collect::<Vec<_>>());
    }

    let with_baseline = |case: &Case<'_>| {
        let [label, time, plain, with_triggers, alone] = cells(case);
        [label, time, plain, with_triggers, alone, mean(&[*case], BASELINE)]
    };
    let [label, time, plain, with_triggers, alone] = titles;
    let titles = [label, time, plain, with_triggers, alone, "Relative to the baseline"];
    table(titles, &cases.iter().map(with_baseline).collect::<Vec<_>>())
}

/// Returns the mean and the worst statement of each mode of the reads, and of the writes.
pub(super) fn section(legs: u32, timings: &[Timing<'_>]) -> Section {
    let mut cases: Vec<_> = timings.iter().flat_map(Timing::cases).collect();
    cases.sort_by_key(|case| (case.timing.entry.is_write(), case.mode));
    let groups: Vec<_> = cases.chunk_by(|a, b| a.group() == b.group()).collect();

    let tables = [
        (RELATIVE, POSTGRES),
        (WITH_TRIGGERS, TRIGGERS),
        ("Relative to the same reads alone", Reference::OwnAlone),
        ("Relative to the baseline", BASELINE),
    ];
    let tables = tables.iter().filter_map(|(title, it)| summary(title, &groups, *it));

    let headline = |workload, cases: &[Case<'_>]| Headline {
        workload,
        ratios: [POSTGRES, TRIGGERS].map(|it| mean(cases, it)),
    };
    let mut headlines = Vec::new();
    for group in &groups {
        let (size, name, legs) = (group.len(), group[0].group(), count(legs));
        headlines.push(headline(
            format!("{size} everyday {name}, geometric mean on {legs} legs"),
            group,
        ));
    }
    if let Some((case, _)) = worst(&cases, POSTGRES) {
        headlines.push(headline(format!("Worst everyday statement: {}", case.label()), &[case]));
    }

    let markdown = tables.collect::<Vec<_>>().join("\n");
    Section { markdown, chart: Some(chart(timings)), headlines, summary: None }
}

/// Formats a table with a row for each group that has the reference, if there is one.
fn summary(title: &str, groups: &[&[Case<'_>]], reference: Reference) -> Option<String> {
    let row = |group: &&[Case<'_>]| {
        let (case, lowest) = worst(group, reference)?;
        let faster = group.iter().filter(|case| case.speed(reference) > Some(1.0)).count();
        Some([
            capitalise(&case.group()),
            format!("{faster} of {}", group.len()),
            mean(group, reference),
            ratio(lowest),
            case.timing.entry.name.clone(),
        ])
    };
    let rows: Vec<_> = groups.iter().filter_map(row).collect();
    (!rows.is_empty()).then(|| table([title, "Faster", "Mean", "Worst", "Worst statement"], &rows))
}

fn capitalise(text: &str) -> String {
    let (first, rest) = text.split_at(1);
    first.to_uppercase() + rest
}

/// Formats the geometric mean of the speeds, or nothing if no case has the reference.
fn mean(cases: &[Case<'_>], reference: Reference) -> String {
    let speeds: Vec<_> = cases.iter().filter_map(|case| case.speed(reference)).collect();
    geometric_mean(&speeds).map_or_default(ratio)
}

/// Returns the case with the lowest speed, and that speed.
fn worst<'a>(cases: &[Case<'a>], reference: Reference) -> Option<(Case<'a>, f64)> {
    let speeds = cases.iter().filter_map(|case| Some((*case, case.speed(reference)?)));
    speeds.min_by(|(_, a), (_, b)| a.total_cmp(b))
}

fn chart(timings: &[Timing<'_>]) -> Chart {
    let bar = |timing: &Timing<'_>| {
        let speeds: Vec<_> = timing.cases().filter_map(|case| case.speed(POSTGRES)).collect();
        Some(Bar { label: timing.entry.name.clone(), ratio: geometric_mean(&speeds)? })
    };
    let mut bars: Vec<_> = timings.iter().filter_map(bar).collect();
    bars.sort_by(|a, b| b.ratio.total_cmp(&a.ratio));

    let subtitle = "Speed relative to PostgreSQL without violation triggers (dashed), on a logarithmic axis. \
        A read has the mean of its modes.";
    Chart {
        description: "PostgreSQL's time divided by Rotabase's, for each statement",
        svg: bars::draw("Everyday statements", subtitle, &bars),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries;

    fn entries() -> Vec<Entry> {
        let text = "-- @statement scan\nSELECT 1;\n-- @statement join\nSELECT 2;\n\
            -- @statement edit\nDELETE FROM legs;";
        entries::parse(text).unwrap()
    }

    /// Returns a read that takes these times on Rotabase, 4 ms on PostgreSQL, and 2 ms on the baseline.
    fn read(entry: &Entry, milliseconds: [f64; 3]) -> Timing<'_> {
        let times = |ours| {
            [(System::Rotabase, ours), (System::Postgres, 4.0), (System::Baseline, 2.0)].into()
        };
        Timing { entry, modes: Mode::ALL.into_iter().zip(milliseconds.map(times)).collect() }
    }

    #[test]
    fn each_mode_has_its_own_mean_and_worst_statement() {
        let entries = entries();
        let timings = [read(&entries[0], [1.0, 16.0, 1.0]), read(&entries[1], [4.0, 4.0, 64.0])];

        let markdown = section(1000, &timings).markdown;
        let tables: Vec<Vec<_>> =
            markdown.split("\n\n").map(|table| table.lines().skip(2).collect()).collect();
        let postgres = [
            "| Reads alone | 1 of 2 | 2.0 | 1.0 | join |",
            "| Reads between BEGIN and COMMIT | 0 of 2 | 0.50 | 0.25 | scan |",
            "| Reads after an unrelated UPDATE | 1 of 2 | 0.50 | 0.062 | join |",
        ];
        let alone = [
            "| Reads between BEGIN and COMMIT | 0 of 2 | 0.25 | 0.062 | scan |",
            "| Reads after an unrelated UPDATE | 0 of 2 | 0.25 | 0.062 | join |",
        ];
        assert_eq!(tables[..2], [&postgres[..], &alone[..]]);
        assert_eq!(
            tables[2][1],
            "| Reads between BEGIN and COMMIT | 0 of 2 | 0.25 | 0.12 | scan |"
        );
    }

    #[test]
    fn the_headlines_name_the_worst_statement_of_any_mode() {
        let entries = entries();
        let times = [(System::Rotabase, 2.0), (System::Postgres, 1.0), (System::WithTriggers, 6.0)];
        let write = Timing { entry: &entries[2], modes: [(Mode::Alone, times.into())].into() };

        let headlines = section(1000, &[write, read(&entries[0], [1.0, 16.0, 2.0])]).headlines;
        let rows: Vec<_> = headlines
            .iter()
            .map(|it| format!("{}: {}", it.workload, it.ratios.join("/")))
            .collect();
        let expected = [
            "1 everyday reads alone, geometric mean on 1,000 legs: 4.0/",
            "1 everyday reads between BEGIN and COMMIT, geometric mean on 1,000 legs: 0.25/",
            "1 everyday reads after an unrelated UPDATE, geometric mean on 1,000 legs: 2.0/",
            "1 everyday writes, geometric mean on 1,000 legs: 0.50/3.0",
            "Worst everyday statement: scan, between BEGIN and COMMIT: 0.25/",
        ];
        assert_eq!(rows, expected);
    }
}
