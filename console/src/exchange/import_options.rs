//! Converts the query parameters of an import to the options of `COPY schedule`.

use std::collections::BTreeMap;

use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::types::Encoding;
use rotabase_sheets::csv::DELIMITERS;
use rotabase_sheets::layout::{column_key, sheet_key};
use rotabase_sheets::tables::Table;
use rotabase_sheets::{Answer, ColumnLayout, DateOrder, Format, Layout};
use serde::Deserialize;

use super::parameters::{date_literal, literal, malformed, parse_time_mode};

/// The query parameters of an import.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent query parameter")]
pub(crate) struct ImportOptions {
    /// `ssim`, `messages`, `xlsx`, `csv`, or `auto` to recognise the type from the content.
    format: String,
    /// The table of a file whose format is `csv`. Defaults to `legs`.
    table: Option<String>,
    /// The delimiter of a CSV file. By default, it is recognised from the headings.
    delimiter: String,
    /// The value of the option `ENCODING`. Defaults to UTF-8.
    encoding: String,
    /// Whether to roll the import back.
    pub(crate) preview: bool,
    /// For tables, whether to update existing rows. For SSIM, whether the file replaces the whole schedule of its
    /// carriers.
    replace: bool,
    /// Whether to update existing rows, which makes the flights of a sheet edits unless they are `complete` or `partial`.
    /// Unlike `replace`, it is safe for a file of unknown type.
    update: bool,
    /// Whether to update the existing rows of lists and exports, without making other flights edits.
    update_rows: bool,
    /// Whether to update rows that have changed since the file was exported.
    overwrite: bool,
    /// Whether a version of the schedule reverts planners' edits and ASMs.
    revert: bool,
    /// The period for which the sheets are the complete schedule.
    complete: Option<String>,
    /// Whether the file is a part of the next version of the schedule.
    partial: bool,
    /// The conflicts in which the file prevails, and those in which the schedule does.
    accept: String,
    keep: String,
    /// A former parameter. Ignoring it would store the file.
    baseline: Option<String>,
    /// The number of legs of each carrier that a complete schedule may cancel.
    cancel_limit: Option<u64>,
    /// Whether the save confirms a preview, which has shown the cancellations.
    #[serde(skip)]
    pub(crate) is_confirmed: bool,
    /// The last day of open-ended periods.
    horizon: String,
    /// The day on which messages were sent.
    sent_on: String,
    /// Whether to skip the messages, records or rows that have errors.
    skip: bool,
    /// `dmy`, `mdy` or `ymd`, for dates that do not show their order.
    date_order: String,
    /// `utc` or `local`, for times whose heading specifies neither.
    time_mode: String,
    /// The carrier of the flights that have none.
    carrier: String,
    /// The date or the period of a file without dates.
    date: String,
    /// The user's choices by position, as JSON. The key `0` holds the table of the first sheet, and `0.2` the column
    /// under its third heading. An empty value ignores the sheet or the column.
    mapping: Option<String>,
    /// The value of the option `LAYOUT`.
    layout: Option<String>,
    /// The import target, which can only be `plan`. A scenario is part of the address instead.
    into: Option<String>,
    /// The reason for the import, stored as `rotabase.note`.
    pub(crate) note: Option<String>,
}

impl ImportOptions {
    /// Returns the session settings for the import, which has no statement timeout.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let note = self.note.clone().map(|note| ("rotabase.note".to_owned(), note));
        let timeout = ("statement_timeout".to_owned(), "0".to_owned());
        let plan = self.into.as_ref().map(|_| ("rotabase.scenario".to_owned(), String::new()));
        [timeout].into_iter().chain(note).chain(plan).collect()
    }

    /// Returns the type of the file that begins with `head`, and the statement that stores it. The statement has only
    /// the options that apply to this type, because any other is an error.
    pub(super) fn statement(&self, head: &[u8]) -> Result<(Format, String)> {
        if self.into.as_deref().is_some_and(|into| into != "plan") {
            return Err(SqlError::unsupported("\"into\" can only be \"plan\"")
                .with_hint("Begin the path with /scenario:NAME to import into a scenario."));
        }
        if self.baseline.is_some() {
            return Err(error!(
                INVALID_PARAMETER_VALUE,
                "the parameter \"baseline\" no longer exists"
            )
            .with_hint("To file the previous version, use partial=true&keep=all."));
        }
        let stated = self.stated_format()?;
        let encoding = if self.encoding.is_empty() { "UTF8" } else { &self.encoding };
        // COPY rejects an unknown encoding.
        let format = stated
            .unwrap_or_else(|| Format::of(head, Encoding::find(encoding).unwrap_or_default()));
        let mut options = vec![
            stated.map(|it| format!("FORMAT {}", it.name())),
            text("ENCODING", encoding),
            date_literal("horizon", &self.horizon)?.map(|date| format!("HORIZON {date}")),
            flag(self.skip, "ON_ERROR ignore"),
            text("ACCEPT", &self.accept),
            text("KEEP", &self.keep),
        ];
        options.extend(self.period_options());
        match format {
            Format::Ssim => {
                options.extend([flag(self.replace, "REPLACE"), flag(self.revert, "OVERWRITE")]);
            }
            Format::Messages => options.push(
                date_literal("sent_on", &self.sent_on)?.map(|date| format!("SENT_ON {date}")),
            ),
            Format::Csv | Format::Workbook => options.extend(self.sheet_options(format)?),
        }
        let options: Vec<String> = options.into_iter().flatten().collect();
        Ok((format, format!("COPY schedule FROM STDIN WITH ({})", options.join(", "))))
    }

    /// Returns whether lists and exports update existing rows. Other flights are edits only if the request specifies it.
    pub(super) fn updates_rows(&self) -> bool {
        self.update_rows || self.replace
    }

    /// Returns whether the file prevails in all conflicts.
    pub(crate) fn overwrites(&self) -> bool {
        let has_edits = self.update && self.complete.is_none() && !self.partial;
        self.overwrite || (self.revert && !has_edits)
    }

    /// Lets the schedule prevail in the unanswered conflicts of a preview, which lists them, and of its confirmation.
    pub(crate) fn preselect_keep(&mut self) {
        let accepts_all = self.revert
            || self.overwrite
            || self.accept.split(',').any(|it| it.trim().eq_ignore_ascii_case("all"));
        if (self.preview || self.is_confirmed) && !accepts_all {
            self.keep.push_str(",all");
        }
    }

    /// Returns the options of a version of the schedule. COPY refuses those that do not apply to the file.
    fn period_options(&self) -> [Option<String>; 3] {
        let is_reviewed = self.complete.is_some() && (self.preview || self.is_confirmed);
        let limit = self.cancel_limit.or(is_reviewed.then_some(u64::MAX));
        [
            self.complete.as_deref().map(|period| format!("COMPLETE {}", literal(period))),
            flag(self.partial, "PARTIAL"),
            limit.map(|legs| format!("CANCEL_LIMIT {legs}")),
        ]
    }

    fn stated_format(&self) -> Result<Option<Format>> {
        let (name, known) = (&self.format, "auto, ssim, messages, xlsx or csv");
        let unknown = || malformed(format!("unknown format \"{name}\": use {known}"));
        (name != "auto").then(|| Format::find(name).ok_or_else(unknown)).transpose()
    }

    fn sheet_options(&self, format: Format) -> Result<Vec<Option<String>>> {
        let order = &self.date_order;
        if !order.is_empty() && DateOrder::find(order).is_none() {
            return Err(malformed(format!("unknown date order \"{order}\": use dmy, mdy or ymd")));
        }
        let is_delimiter = matches!(self.delimiter.as_bytes(), [it] if DELIMITERS.contains(it));
        Ok(vec![
            text("DELIMITER", &self.delimiter).filter(|_| is_delimiter && format == Format::Csv),
            parse_time_mode(&self.time_mode)?.map(|mode| format!("TIME_MODE {}", mode.name())),
            text("DATE_ORDER", order),
            text("CARRIER", self.carrier.trim()),
            text("DATE", self.date.trim()),
            text("LAYOUT", &self.layout(format)?.to_string()),
            flag(self.update || (self.replace && self.format == "csv"), "ON_CONFLICT update"),
            flag(self.overwrites(), "OVERWRITE"),
        ])
    }

    /// Combines the parameters `table`, `mapping` and `layout`.
    fn layout(&self, format: Format) -> Result<Layout> {
        let mut layout = Layout::default();
        if self.format == "csv" {
            let name = self.table.as_deref().unwrap_or("legs");
            let unknown = || malformed(format!("table \"{name}\" cannot be imported"));
            layout.table = Some(Table::find(name).ok_or_else(unknown)?.name.to_owned());
        }
        let mapping: BTreeMap<String, String> =
            serde_json::from_str(self.mapping.as_deref().unwrap_or("{}"))
                .map_err(|error| malformed(format!("invalid mapping: {error}")))?;
        for (key, name) in mapping {
            let positions: Option<Vec<usize>> = key.split('.').map(|it| it.parse().ok()).collect();
            let (sheet, choice) = match *positions.unwrap_or_default() {
                [sheet] if format == Format::Workbook => {
                    (sheet, Layout { table: Some(name), ..Layout::default() })
                }
                [sheet, at] => {
                    (sheet, Layout::of_column(&column_key(at), ColumnLayout::named(&name)))
                }
                _ => continue,
            };
            layout.merge(&choice.for_sheet(Some(&sheet_key(sheet))));
        }
        layout.merge(&Layout::parse(self.layout.as_deref().unwrap_or("{}"))?);
        Ok(layout)
    }
}

fn text(option: &str, value: &str) -> Option<String> {
    (!value.is_empty()).then(|| format!("{option} {}", literal(value)))
}

fn flag(is_set: bool, option: &str) -> Option<String> {
    is_set.then(|| option.to_owned())
}

/// Returns the parameter that gives an answer, and its value unless only the user knows that.
pub(crate) fn parameter_of(answer: &Answer) -> (&'static str, Option<String>) {
    match answer {
        Answer::TimeMode(mode) => ("time_mode", Some(mode.name().to_owned())),
        Answer::DateOrder(order) => ("date_order", Some(order.name().to_owned())),
        Answer::Layout(layout) => ("layout", Some(layout.to_string())),
        Answer::Carrier => ("carrier", None),
        Answer::Days => ("date", None),
        Answer::Horizon => ("horizon", None),
        // The user completes the layout.
        Answer::Zones(_) | Answer::LayoutLike(_) => ("layout", None),
    }
}
