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

/// States the capacities that the costs of an INSERT imply for the last and largest cluster of each kind.
fn summarise(measurements: &[Measurement]) -> Option<String> {
    let (mut full, mut write) = (None, None);
    for Measurement { topology, workload, costs } in measurements {
        let capacity = ratio(highest(costs).recip());
        match (*topology, workload) {
            (Topology::Full { nodes, .. }, Workload::Insert) => full = Some((nodes, capacity)),
            (Topology::Write { nodes }, Workload::Insert) => write = Some((nodes, capacity)),
            _ => {}
        }
    }

    let ((full_nodes, full), (write_nodes, write)) = full.zip(write)?;
    Some(format!(
        "Writes scale out: {full_nodes} full nodes take {full} times the INSERTs of one node. \
         {write_nodes} write nodes, which leave the projections to one query node, take {write} \
         times. This is a model on one host, from the CPU time of the busiest node."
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
    fn the_summary_inverts_the_costs_of_the_largest_clusters() {
        let measurements = [
            (Topology::full(3), Workload::Insert, 0.9),
            (Topology::full(6), Workload::Insert, 0.625),
            (Topology::full(6), Workload::Update, 0.8),
            (Topology::Write { nodes: 3 }, Workload::Insert, 0.8),
            (Topology::Write { nodes: 6 }, Workload::Insert, 0.4),
            (Topology::Write { nodes: 6 }, Workload::Plan, 0.2),
        ];
        let measurements = measurements.map(|(topology, workload, cost)| Measurement {
            topology,
            workload,
            costs: vec![0.1, cost],
        });

        let summary = summarise(&measurements).unwrap();
        assert!(summary.contains("6 full nodes take 1.6 times"), "{summary}");
        assert!(summary.contains("6 write nodes,") && summary.contains("take 2.5"), "{summary}");
    }
}
