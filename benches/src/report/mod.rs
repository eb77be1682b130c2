//! Turns measurements into Markdown and charts, and writes them to the manual.

mod axis;
pub(crate) mod bars;
pub(crate) mod figures;
pub(crate) mod lines;
pub(crate) mod pages;
pub(crate) mod setup;
pub(crate) mod svg;

/// The output of a part.
#[derive(Debug, Default)]
pub(crate) struct Section {
    pub(crate) markdown: String,
    pub(crate) chart: Option<Chart>,
    pub(crate) headlines: Vec<Headline>,
    /// A paragraph below the README's table, for a result that is no comparison with PostgreSQL.
    pub(crate) summary: Option<String>,
}

impl From<String> for Section {
    fn from(markdown: String) -> Self {
        Self { markdown, ..Self::default() }
    }
}

#[derive(Debug)]
pub(crate) struct Chart {
    pub(crate) description: &'static str,
    pub(crate) svg: String,
}

/// A row of the README's table.
#[derive(Debug)]
pub(crate) struct Headline {
    pub(crate) workload: String,
    /// The speed relative to PostgreSQL without and with maintained violations. Either may be empty.
    pub(crate) ratios: [String; 2],
}

/// The titles of the columns for [`Headline::ratios`].
pub(crate) const RELATIVE: &str = "Relative to PostgreSQL";
pub(crate) const WITH_TRIGGERS: &str = "With violation triggers";

/// Formats a Markdown table whose first column has labels, and whose other columns have figures.
pub(crate) fn table<const N: usize>(titles: [&str; N], rows: &[[String; N]]) -> String {
    let mut table = format!("| {} |\n| --- |{}\n", titles.join(" | "), " ---: |".repeat(N - 1));
    table.extend(rows.iter().map(|row| format!("| {} |\n", row.join(" | "))));
    table
}
