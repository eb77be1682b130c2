//! Formats the costs of the workloads, and compares them with those of the baseline.

use super::stages::{STAGES, Shares};
use crate::parts::relative;
use crate::report::figures::quantity;
use crate::report::table;

const TOTALS: [&str; 6] =
    ["Instructions", "System calls", "Sleeps", "Gets", "Iterators", "CPU (µs)"];

/// The name, the totals, the stages and the usable cores.
const COLUMNS: usize = 1 + TOTALS.len() + STAGES.len() + 1;

/// A smaller figure is shown as 0, and has no ratio. It comes from background work.
const FIGURE_MIN: f64 = 0.005;

/// The costs of one request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Costs {
    pub(super) counts: Counts,
    pub(super) times: Times,
}

/// The costs under callgrind.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counts {
    pub(super) instructions: f64,
    pub(super) system_calls: f64,
    pub(super) gets: f64,
    pub(super) iterators: f64,
}

/// The costs at full speed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Times {
    pub(super) sleeps: f64,
    pub(super) microseconds: f64,
    pub(super) shares: Shares,
}

/// The costs of a workload on the measured server, and on any baseline.
pub(super) struct WorkloadCosts {
    pub(super) name: String,
    pub(super) own: Costs,
    pub(super) baseline: Option<Costs>,
}

impl Costs {
    /// Returns the figures of [`TOTALS`], and the microseconds of each stage.
    fn figures(&self) -> impl Iterator<Item = f64> {
        let Counts { instructions, system_calls, gets, iterators } = self.counts;
        let Times { sleeps, microseconds, shares } = self.times;
        let stages = shares.0.map(|share| share * microseconds);
        let figures = [instructions, system_calls, sleeps, gets, iterators, microseconds];
        figures.into_iter().chain(stages).map(|it| if it < FIGURE_MIN { 0.0 } else { it })
    }

    fn cells(&self) -> Vec<String> {
        let (cores, stage) = self.times.shares.usable_cores();
        let cores = format!("{cores:.1} ({})", stage.to_lowercase());
        self.figures().map(cell).chain([cores]).collect()
    }

    fn cells_relative_to(&self, baseline: &Self) -> Vec<String> {
        let cores = (self.times.shares.usable_cores().0, baseline.times.shares.usable_cores().0);
        let pairs = self.figures().zip(baseline.figures()).chain([cores]);
        pairs.map(|(own, baseline)| relative(own, baseline)).collect()
    }
}

/// Formats a table of the costs. A baseline adds a table of its own costs, and one of the ratios.
pub(super) fn tables(results: &[WorkloadCosts]) -> String {
    let tables = [
        table_of("Per request", results, |it| Some(it.own.cells())),
        table_of("On the baseline", results, |it| Some(it.baseline?.cells())),
        table_of("Relative to the baseline", results, |it| {
            Some(it.own.cells_relative_to(&it.baseline?))
        }),
    ];
    tables.into_iter().flatten().collect::<Vec<_>>().join("\n")
}

fn table_of(
    title: &str,
    results: &[WorkloadCosts],
    cells: fn(&WorkloadCosts) -> Option<Vec<String>>,
) -> Option<String> {
    let titles =
        [&[title][..], &TOTALS, &STAGES.map(|stage| stage.name), &["Usable cores"]].concat();
    let row = |costs: &WorkloadCosts| {
        let row = [vec![costs.name.clone()], cells(costs)?].concat();
        Some(row.try_into().expect("a cell per column"))
    };
    let rows: Vec<[String; COLUMNS]> = results.iter().map(row).collect::<Option<_>>()?;
    Some(table(titles.try_into().expect("a title per column"), &rows))
}

fn cell(figure: f64) -> String {
    match figure {
        ..FIGURE_MIN => "0".to_owned(),
        ..1.0 => format!("{figure:.2}"),
        _ => quantity(figure),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEFORE: Costs = Costs {
        counts: Counts { instructions: 426_400.0, system_calls: 25.0, gets: 1.3, iterators: 0.001 },
        times: Times { sleeps: 0.6, microseconds: 400.0, shares: Shares([0.05, 0.1, 0.15, 0.0]) },
    };

    fn rows(own: Costs, baseline: Option<Costs>) -> Vec<String> {
        let text = tables(&[WorkloadCosts { name: "a".to_owned(), own, baseline }]);
        text.lines().filter(|line| line.starts_with("| a |")).map(str::to_owned).collect()
    }

    #[test]
    fn a_row_has_the_time_of_each_stage() {
        let row =
            "| a | 426,000 | 25.0 | 0.60 | 1.30 | 0 | 400 | 20.0 | 40.0 | 60.0 | 0 | 10.0 (fold) |";
        assert_eq!(rows(BEFORE, None), [row]);
    }

    #[test]
    fn only_the_costs_that_the_baseline_has_get_a_ratio() {
        let after = Costs {
            counts: Counts { instructions: 213_200.0, gets: 0.0, ..BEFORE.counts },
            times: Times { microseconds: 300.0, ..BEFORE.times },
        };
        let rows = rows(after, Some(BEFORE));

        assert!(rows[1].starts_with("| a | 426,000 |"), "{rows:?}");
        assert_eq!(
            rows[2],
            "| a | 0.50 | 1.00 | 1.00 | 0.00 |  | 0.75 | 0.75 | 0.75 | 0.75 |  | 1.00 |"
        );
    }
}
