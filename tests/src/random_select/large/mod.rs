//! Generates SELECT statements for a large schedule, whose execution times can be compared between two servers.
//!
//! Literals come from a sample of the legs, so that conditions match rows. Joins and subqueries between legs start from
//! a restricted set of legs, and a result that may be large has a LIMIT. The statements use only the columns in
//! [`tables`].

mod form;
mod relation;
mod restriction;
mod sample;
mod select;
mod subquery;
mod tables;

use std::fmt::Write as _;

use super::Generator;
use restriction::Size;

pub use form::Form;
pub use sample::{SAMPLE_QUERY, SampleLeg};

/// Generates the SELECT statement for a seed, with literals from `sample`, the rows of [`SAMPLE_QUERY`].
pub fn random_large_select(seed: u64, sample: &[SampleLeg], form: Form) -> String {
    assert!(!sample.is_empty(), "the sample has no legs");
    let mut generator = Generator::new(seed);
    (generator.sample, generator.form) = (sample.to_vec(), form);
    let anchor = generator.below(sample.len());
    generator.sample.swap(0, anchor);
    generator.large_statement()
}

/// A query without ORDER BY.
struct Select {
    text: String,
    /// The number of output columns, which are named `c1`, `c2` and so on.
    width: usize,
    /// Whether the result has at most a few thousand rows.
    is_small: bool,
}

impl Generator {
    fn large_statement(&mut self) -> String {
        let select = match self.below(20) {
            0..5 => self.listing(),
            5..11 => self.report(),
            11 | 12 => self.window_report(),
            13 => self.distinct_values(),
            14 => self.first_of_each(),
            15 => self.compared_sets(),
            16 => self.report_of_report(),
            _ => self.per_parent(),
        };
        // The order is total, so that a LIMIT selects the same rows on both servers.
        let direction = *self.pick(&["", "", " DESC"]);
        let mut text = self.ordered(&select.text, select.width, direction);
        if !select.is_small || self.once_in(3) {
            let limit = *self.pick(&[1, 10, 20, 50, 100, 500]);
            let offset = *self.pick(&["", "", "", "", " OFFSET 100"]);
            write!(text, " LIMIT {limit}{offset}").expect("writing to a string succeeds");
        }
        text
    }

    /// Picks the number of legs that a query reads.
    fn any_size(&mut self) -> Size {
        *self.pick(&[Size::Hundreds, Size::Hundreds, Size::Thousands, Size::Thousands, Size::Any])
    }
}

/// Formats a select list whose columns are named `c1`, `c2` and so on.
fn select_list(items: &[String]) -> String {
    let named: Vec<String> = (1..).zip(items).map(|(at, it)| format!("{it} AS c{at}")).collect();
    named.join(", ")
}
