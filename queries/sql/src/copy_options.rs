//! The options of a `COPY` statement, which the parser validates and the database crate applies.

use rotabase_values::Encoding;

/// The `FORMAT` option of `COPY`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match PostgreSQL's")]
pub enum CopyFormat {
    #[default]
    Text,
    Csv,
    Binary,
}

/// The `HEADER` option of `COPY`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyHeader {
    /// There is no header line.
    #[default]
    None,
    /// There is a header line. On input, its names need not match the columns.
    Present,
    /// There is a header line. On input, its names must match the columns.
    Match,
}

/// The columns that an option such as `FORCE_QUOTE` applies to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CopyColumns {
    /// No columns.
    #[default]
    None,
    /// All columns.
    All,
    /// The columns at these positions in the `COPY` column list.
    Some(Vec<usize>),
}

/// The action of `COPY FROM` for a row whose key already exists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyConflict {
    /// Fails the statement.
    #[default]
    Refuse,
    /// Updates the existing row with the input's values.
    Update,
    /// Keeps the existing row.
    Ignore,
}

/// The options of a COPY, checked as PostgreSQL checks them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyOptions {
    /// The data format.
    pub format: CopyFormat,
    /// The column separator.
    pub delimiter: u8,
    /// The text that represents null.
    pub null: String,
    /// Whether the data starts with a header line.
    pub header: CopyHeader,
    /// The CSV quote character.
    pub quote: u8,
    /// The character that escapes a quote within a CSV value.
    pub escape: u8,
    /// Columns always quoted on output.
    pub force_quote: CopyColumns,
    /// Columns whose unquoted values are never null on input.
    pub force_not_null: CopyColumns,
    /// Columns whose quoted values may be null on input.
    pub force_null: CopyColumns,
    /// The text encoding. `None` selects the client encoding.
    pub encoding: Option<Encoding>,
    /// The action for input rows whose key already exists.
    pub on_conflict: CopyConflict,
    /// The answers to the conflicts of an import.
    pub answers: ConflictAnswers,
    /// The options for importing an SSIM file.
    pub ssim: SsimLoad,
    /// The options for schedule messages, and the time mode of an SSIM export.
    pub messages: MessageCopy,
    /// The options for publishing the schedule.
    pub export: ScheduleExport,
}

/// The values of `ACCEPT` and `KEEP`, as unparsed text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConflictAnswers {
    /// The conflicts in which the input prevails.
    pub accept: Option<String>,
    /// The conflicts in which the stored schedule prevails.
    pub keep: Option<String>,
}

/// The options of `COPY ssim TO`. `COPY schedule_messages TO` shares the configurations and the terminals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScheduleExport {
    /// The configuration of each aircraft type, as unparsed text.
    pub configurations: Option<String>,
    /// The terminal of each airport, as unparsed text.
    pub terminals: Option<String>,
    /// Whether `STATUS` is `confirmed` rather than `planned`, if it is specified.
    pub is_confirmed: Option<bool>,
    /// The value of `E_TICKETING`, if it is specified.
    pub e_ticketing: Option<bool>,
}

/// The options of `COPY schedule_messages`. `COPY ssim TO` shares the time mode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageCopy {
    /// The day on which the input was sent, as unparsed text.
    pub sent_on: Option<String>,
    /// The point in time from which changes are written, as unparsed text.
    pub since: Option<String>,
    /// The point in time up to which changes are written, as unparsed text.
    pub until: Option<String>,
    /// The last day of origin that is written as an ASM, as unparsed text.
    pub asm_until: Option<String>,
    /// Whether `ON_ERROR` is `ignore` rather than `stop`, if it is specified.
    pub skips_errors: Option<bool>,
    /// Whether `TIME_MODE` is `utc` rather than `local`, if it is specified.
    pub utc: Option<bool>,
}

/// The options of `COPY ssim FROM`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an option")]
pub struct SsimLoad {
    /// The end date for open-ended periods in the file, as unparsed text.
    pub horizon: Option<String>,
    /// Whether the file overwrites planners' edits even where its values have not changed since the previous import.
    pub overwrite: bool,
    /// Whether to cancel previously imported legs that are missing from the file.
    pub replace: bool,
    /// Whether the file is only a part of the schedule, and cancels no leg. Sheets share this option.
    pub partial: bool,
    /// Whether to reject a file even for format deviations that do not change its meaning.
    pub strict: bool,
}

/// The options that only `COPY schedule` has, as unparsed text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScheduleLoad {
    /// The value of `FORMAT`, if it is specified.
    pub format: Option<String>,
    /// The value of `DELIMITER`, if it is specified.
    pub delimiter: Option<u8>,
    /// The order of day, month and year.
    pub date_order: Option<String>,
    /// The carrier of the flights that have none.
    pub carrier: Option<String>,
    /// The value of `DATE` or `PERIOD`.
    pub days: Option<String>,
    /// The columns and notations, as JSON.
    pub layout: Option<String>,
    /// The period of `COMPLETE`.
    pub complete: Option<String>,
    /// The period of the former option `BASELINE`. It fails only after the input, which psql would otherwise run as SQL.
    pub baseline: Option<String>,
    /// The number of legs of each carrier that `COMPLETE` may cancel, if it is specified.
    pub cancel_limit: Option<u64>,
}

impl Default for CopyOptions {
    fn default() -> Self {
        Self {
            format: CopyFormat::Text,
            delimiter: b'\t',
            null: "\\N".to_owned(),
            header: CopyHeader::None,
            quote: b'"',
            escape: b'"',
            force_quote: CopyColumns::None,
            force_not_null: CopyColumns::None,
            force_null: CopyColumns::None,
            encoding: None,
            answers: ConflictAnswers::default(),
            ssim: SsimLoad::default(),
            messages: MessageCopy::default(),
            export: ScheduleExport::default(),
            on_conflict: CopyConflict::Refuse,
        }
    }
}
