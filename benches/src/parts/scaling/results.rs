//! Formats the costs as a table and a chart.

use super::measure::{Measurement, Workload};
use crate::report::figures::ratio;
use crate::report::lines::{self, LineChart, Series};
use crate::report::{Chart, Section, table};
use crate::systems::deployment::Topology;

pub(super) fn section(measurements: &[Measurement]) -> Section {
    let row = |it: &Measurement| {
        [format!("{}, {}", it.workload, it.topology), format!("{:.2}", highest(&it.costs))]
    };
    let rows: Vec<_> = measurements.iter().map(row).collect();

    let chart = Chart {
        description: "Cost of an INSERT by node count",
        svg: lines::draw(&chart(measurements)),
    };
    let summary = summarise(measurements);
    Section { chart: Some(chart), summary, ..table(["Workload", "Cost"], &rows).into() }
}

/// States the capacity that the cost of the write scenario implies for the last and largest cluster of write nodes.
fn summarise(measurements: &[Measurement]) -> Option<String> {
    let last = measurements.iter().rfind(|it| matches!(it.workload, Workload::Plan))?;
    let Topology::Write { nodes } = last.topology else { return None };
    Some(format!(
        "Writes scale out: {nodes} write nodes and a query node can take {} times the INSERTs of a single \
         node. This is a model on one host, from the CPU time of the busiest node.",
        ratio(highest(&last.costs).recip()),
    ))
}

fn highest(costs: &[f64]) -> f64 {
    costs.iter().copied().fold(0.0, f64::max)
}

fn chart(measurements: &[Measurement]) -> LineChart {
    let [mut full, mut write, mut query] = ["full nodes", "write nodes", "their query node"]
        .map(|label| Series { label, points: Vec::new() });

    for Measurement { topology, workload, costs } in measurements {
        match (*topology, workload) {
            (Topology::Full { nodes, .. }, Workload::Insert) => {
                full.points.push((nodes, highest(costs)));
            }
            (Topology::Write { nodes }, Workload::Insert) => {
                query.points.push((nodes, costs[0]));
                write.points.push((nodes, highest(&costs[1..])));
            }
            _ => {}
        }
    }

    LineChart {
        title: "Cost of an INSERT",
        axis: "nodes",
        series: vec![full, write, query],
        caption: "CPU time of the busiest node, relative to a single node (dashed)",
        reference: |_| 1.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_query_node_determines_the_cost_of_its_cluster() {
        let measurements = [Measurement {
            topology: Topology::Write { nodes: 3 },
            workload: Workload::Insert,
            costs: vec![0.8, 0.4, 0.5, 0.3],
        }];
        assert!(section(&measurements).markdown.ends_with("| 0.80 |\n"));
        assert_eq!(chart(&measurements).series[1].points, [(3, 0.5)]);
    }

    #[test]
    fn the_summary_inverts_the_cost_of_the_largest_cluster() {
        let measurements = [(3, 0.8), (6, 0.4)].map(|(nodes, cost)| Measurement {
            topology: Topology::Write { nodes },
            workload: Workload::Plan,
            costs: vec![0.1, cost],
        });
        let summary = summarise(&measurements).unwrap();
        assert!(summary.contains("6 write nodes and a query node can take 2.5 times"), "{summary}");
    }
}
