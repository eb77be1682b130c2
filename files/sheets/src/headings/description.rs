//! Adds the recognised tables and columns to the report.

use super::field::Field;
use super::recognise::Recognised;
use crate::options::layout::{ColumnLayout, Layout};
use crate::report::{Counts, HeadingReport, Report, SheetReport};

/// Describes the sheets of a file, and completes the user's `layout` with their tables and columns.
pub(crate) fn describe(report: &mut Report, found: &[Recognised<'_>], layout: &Layout) {
    report.layout.clone_from(layout);
    for sheet in found {
        let heading = |field: &Field<'_>| HeadingReport {
            at: field.at,
            key: field.key.clone(),
            text: field.heading.to_owned(),
            sample: field.texts().next().map_or_default(|it| it.text().to_owned()),
            column: field.column(),
        };
        let table = sheet.assignment.as_ref().map(|it| it.table).map_err(|reason| *reason);
        let headings: Vec<HeadingReport> = sheet.fields.iter().map(heading).collect();
        if let Ok(table) = table {
            let columns = headings
                .iter()
                .filter_map(|it| Some((it.key.clone(), ColumnLayout::named(it.column?.name))));
            let own = Layout { columns: columns.collect(), ..Layout::of_table(table.name) };
            report.layout.merge(&own.for_sheet(sheet.name));
        }
        report.sheets.push(SheetReport {
            index: sheet.index,
            name: sheet.name.map(str::to_owned),
            table,
            headings,
            counts: Counts::default(),
            bad_lines: Vec::new(),
        });
    }
}
