//! Draws cost against the number of servers as an SVG line chart.

use std::collections::BTreeSet;
use std::fmt::Write as _;

/// The size of one panel, in pixels.
const PANEL: (f64, f64) = (420.0, 330.0);

/// The edges of a panel's plot area, in pixels.
const LEFT: f64 = 50.0;
const RIGHT: f64 = 390.0;
const TOP: f64 = 60.0;
const BOTTOM: f64 = 260.0;

/// The number of intervals on the cost axis.
const COST_STEPS: u32 = 5;

/// The colours of a panel's series, which readers with a colour vision deficiency can distinguish.
const COLOURS: [&str; 3] = ["#0072b2", "#d55e00", "#009e73"];

/// One plot of the chart.
#[derive(Debug)]
pub(super) struct Panel {
    pub(super) title: &'static str,
    /// The label of the horizontal axis.
    pub(super) axis: &'static str,
    pub(super) series: Vec<Series>,
}

/// One line of a panel.
#[derive(Debug)]
pub(super) struct Series {
    pub(super) label: &'static str,
    /// The number of servers and the cost, by ascending number.
    pub(super) points: Vec<(u32, f64)>,
}

/// Returns an SVG document with the panels side by side.
pub(super) fn draw(panels: &[Panel; 2]) -> String {
    let (width, height) = (PANEL.0 * 2.0, PANEL.1);
    let mut svg = format!(
        "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {width} {height}' width='{width}' height='{height}' \
         font-family='sans-serif' font-size='12' role='img'>\n\
         <title>CPU cost by number of servers</title>\n<rect width='{width}' height='{height}' fill='white'/>\n"
    );
    for (offset, panel) in [0.0, PANEL.0].into_iter().zip(panels) {
        let _ = writeln!(svg, "<g transform='translate({offset})'>\n{}</g>", draw_panel(panel));
    }
    let caption = "Cost is the CPU time of the busiest server per statement. A single node has cost 1 (dashed).";
    svg + &text((width / 2.0, height - 10.0), "middle", "#555", caption) + "</svg>\n"
}

fn text((x, y): (f64, f64), anchor: &str, colour: &str, content: &str) -> String {
    format!("<text x='{x:.1}' y='{y:.1}' text-anchor='{anchor}' fill='{colour}'>{content}</text>\n")
}

fn horizontal(y: f64, style: &str) -> String {
    format!("<line x1='{LEFT}' x2='{RIGHT}' y1='{y:.1}' y2='{y:.1}' {style}/>\n")
}

fn draw_panel(panel: &Panel) -> String {
    let points = || panel.series.iter().flat_map(|series| &series.points);
    let counts: BTreeSet<u32> = points().map(|(count, _)| *count).chain([1]).collect();
    let count_max = f64::from(counts.last().map_or(2, |count| 2.max(*count)));
    // A step of a multiple of 0.25 keeps the labels short.
    let highest = points().map(|(_, cost)| *cost).fold(1.0, f64::max);
    let step = (highest / f64::from(COST_STEPS) * 4.0).ceil() / 4.0;
    let x =
        |count: u32| LEFT + 20.0 + (RIGHT - LEFT - 40.0) * f64::from(count - 1) / (count_max - 1.0);
    let y = |cost: f64| BOTTOM - (BOTTOM - TOP) * cost / (step * f64::from(COST_STEPS));
    let mut svg = format!("<text x='{LEFT}' y='22' font-weight='bold'>{}</text>\n", panel.title);
    for cost in (0..=COST_STEPS).map(|line| step * f64::from(line)) {
        svg += &horizontal(y(cost), "stroke='#ddd'");
        svg += &text((LEFT - 6.0, y(cost) + 4.0), "end", "#555", &format!("{cost:.2}"));
    }
    svg += &horizontal(y(1.0), "stroke='#555' stroke-dasharray='4 3'");
    for count in counts {
        svg += &text((x(count), BOTTOM + 16.0), "middle", "#555", &count.to_string());
    }
    svg += &text((f64::midpoint(LEFT, RIGHT), BOTTOM + 34.0), "middle", "#555", panel.axis);
    let measured = panel.series.iter().zip(COLOURS).filter(|(it, _)| !it.points.is_empty());
    for (column, (series, colour)) in (0..).zip(measured) {
        let legend = (LEFT + 110.0 * f64::from(column), 42.0);
        svg += &text(legend, "start", colour, &format!("● {}", series.label));
        let mut path = String::new();
        for (count, cost) in &series.points {
            let (x, y) = (x(*count), y(*cost));
            let _ = write!(path, "{x:.1},{y:.1} ");
            let _ = writeln!(svg, "<circle cx='{x:.1}' cy='{y:.1}' r='3.5' fill='{colour}'/>");
            // The third series runs close below the second, so its values go under its line.
            let shift = if column == 2 { 16.0 } else { -8.0 };
            svg += &text((x, y + shift), "middle", colour, &format!("{cost:.2}"));
        }
        let _ = writeln!(
            svg,
            "<polyline points='{path}' fill='none' stroke='{colour}' stroke-width='2'/>"
        );
    }
    svg
}
