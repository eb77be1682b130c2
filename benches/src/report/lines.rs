//! Draws a ratio against the number of servers as an SVG line chart.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::svg::{self, Colour, text};

/// The size of the chart, in pixels.
const SIZE: (f64, f64) = (420.0, 330.0);

/// The edges of the plot area, in pixels.
const LEFT: f64 = 50.0;
const RIGHT: f64 = 390.0;
const TOP: f64 = 60.0;
const BOTTOM: f64 = 260.0;

/// The number of intervals on the value axis.
const VALUE_STEPS: u32 = 5;

/// The colours of the series.
const COLOURS: [Colour; 3] = [Colour::Blue, Colour::Orange, Colour::Green];

/// A chart with up to three lines, and a dashed one at 1.
#[derive(Debug)]
pub(crate) struct LineChart {
    pub(crate) title: &'static str,
    /// The label of the horizontal axis.
    pub(crate) axis: &'static str,
    pub(crate) series: Vec<Series>,
    pub(crate) caption: &'static str,
}

/// One line of a chart.
#[derive(Debug)]
pub(crate) struct Series {
    pub(crate) label: &'static str,
    /// The number of servers and the value, by ascending number.
    pub(crate) points: Vec<(u32, f64)>,
}

/// Returns the SVG document of a chart.
pub(crate) fn draw(chart: &LineChart) -> String {
    let caption = text((SIZE.0 / 2.0, SIZE.1 - 10.0), "middle", Colour::Muted, chart.caption);
    svg::document(SIZE, chart.title, &(draw_plot(chart) + &caption))
}

fn draw_plot(chart: &LineChart) -> String {
    let points = || chart.series.iter().flat_map(|series| &series.points);
    let counts: BTreeSet<u32> = points().map(|(count, _)| *count).chain([1]).collect();
    let count_max = counts.last().map_or(2, |count| 2.max(*count));

    // A step of a multiple of 0.25 keeps the labels short.
    let highest = points().map(|(_, value)| *value).fold(1.0, f64::max);
    let step = (highest / f64::from(VALUE_STEPS) * 4.0).ceil() / 4.0;
    let x = |count: u32| {
        LEFT + 20.0 + (RIGHT - LEFT - 40.0) * f64::from(count - 1) / f64::from(count_max - 1)
    };
    let y = |value: f64| BOTTOM - (BOTTOM - TOP) * value / (step * f64::from(VALUE_STEPS));

    let mut svg = svg::heading((LEFT, 22.0), chart.title);
    for value in (0..=VALUE_STEPS).map(|line| step * f64::from(line)) {
        svg += &svg::grid_line((LEFT, y(value)), (RIGHT, y(value)));
        svg += &text((LEFT - 6.0, y(value) + 4.0), "end", Colour::Muted, &format!("{value:.2}"));
    }
    svg += &svg::reference_line((x(1), y(1.0)), (x(count_max), y(1.0)));
    for count in counts {
        svg += &text((x(count), BOTTOM + 16.0), "middle", Colour::Muted, &count.to_string());
    }
    svg += &text((f64::midpoint(LEFT, RIGHT), BOTTOM + 34.0), "middle", Colour::Muted, chart.axis);

    let measured = chart.series.iter().zip(COLOURS).filter(|(it, _)| !it.points.is_empty());
    for (column, (series, colour)) in (0..).zip(measured) {
        let legend = (LEFT + 110.0 * f64::from(column), 42.0);
        svg += &text(legend, "start", colour, &format!("● {}", series.label));
        let mut path = String::new();
        for (count, value) in &series.points {
            let (x, y) = (x(*count), y(*value));
            let _ = write!(path, "{x:.1},{y:.1} ");
            let _ = writeln!(svg, "<circle cx='{x:.1}' cy='{y:.1}' r='3.5' {}/>", colour.fill());
            // The last series runs close below another, so its values go under its line.
            let shift =
                if usize::try_from(column + 1) == Ok(chart.series.len()) { 16.0 } else { -8.0 };
            svg += &text((x, y + shift), "middle", colour, &format!("{value:.2}"));
        }
        let _ = writeln!(svg, "<polyline points='{path}' {} stroke-width='2'/>", colour.stroke());
    }
    svg
}
