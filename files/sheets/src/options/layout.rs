//! The option `LAYOUT`: the user's choices of tables, columns and notations, as JSON.
//!
//! ```json
//! {"table": "legs", "columns": {"Off": {"column": "departure_time", "notation": "minutes"}, "Updated": null}}
//! ```

use std::collections::BTreeMap;
use std::fmt;

use rotabase_values::error::{Remedy, Result, SqlError, SqlState};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The value of `table` or `column` that skips a sheet or a column. JSON can also write it as `null`.
pub const IGNORED: &str = "";

/// Marks a code that the user must fill into an offered layout. [`Layout::parse`] refuses it.
pub(crate) const CODE_PLACEHOLDER: &str = "CODE";

/// The same for a time zone.
pub const ZONE_PLACEHOLDER: &str = "AREA/CITY";

/// The same for days of operation.
pub(crate) const DAYS_PLACEHOLDER: &str = "DAYS";

/// The values of an offered layout that the user must replace.
pub const PLACEHOLDERS: [&str; 3] = [CODE_PLACEHOLDER, ZONE_PLACEHOLDER, DAYS_PLACEHOLDER];

/// The maximum number of values that one offered layout replaces or skips.
pub(crate) const VALUES_MAX: usize = 100;

/// One of the two points in time that a local time can mean when the clocks change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ClockChange {
    /// The one that is earlier in UTC.
    Earlier,
    /// The other one.
    Later,
}

/// The choices for a file. Those outside `sheets` apply to all sheets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Layout {
    /// The SQL name of the table, or [`IGNORED`].
    #[serde(deserialize_with = "name_or_null", skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
    /// The line of the headings, or 0 if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub heading_line: Option<u32>,
    /// The choices for columns, by heading or by letter as in `$C`.
    #[serde(with = "columns", skip_serializing_if = "BTreeMap::is_empty")]
    pub columns: BTreeMap<String, ColumnLayout>,
    /// Whether the hidden rows of a workbook are loaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hidden_rows: Option<bool>,
    /// Whether the rows with struck-through values are loaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub struck_rows: Option<bool>,
    /// Whether a row for several legs of a through flight is loaded, although other rows have those legs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub through_rows: Option<bool>,
    /// Whether a line with only one text is read as a row. Otherwise it is ignored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text_rows: Option<bool>,
    /// Whether a spreadsheet has swapped the days and months of the dates that it could convert.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub swapped_dates: Option<bool>,
    /// The meaning of the local times that a change of the clocks skips or repeats.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_change: Option<ClockChange>,
    /// The first number for legs without a flight number. Without it, such legs are refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number_flights_from: Option<u16>,
    /// The clock of the times whose column states none, as in [`ColumnLayout::time_mode`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_mode: Option<String>,
    /// The days of operation of a timetable without such a column.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days: Option<String>,
    /// The time zones of airports, by code. `*` matches all unknown airports.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub zones: BTreeMap<String, String>,
    /// The choices for single sheets, by name or by position as in `$1`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub sheets: BTreeMap<String, Layout>,
}

/// The choices for one column. JSON can abbreviate them to the value of `column`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ColumnLayout {
    /// The SQL name of the table's column, or [`IGNORED`].
    #[serde(deserialize_with = "name_or_null", skip_serializing_if = "Option::is_none")]
    pub column: Option<String>,
    /// The name of the notation of its cells, such as `hhmm`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notation: Option<String>,
    /// `utc`, `local`, an offset such as `+07:00`, or the name of a time zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_mode: Option<String>,
    /// The replacements for the texts of cells.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    /// The texts of the cells whose rows are skipped.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skip: Vec<String>,
}

impl Layout {
    /// Parses the value of the option `LAYOUT`.
    pub fn parse(json: &str) -> Result<Self> {
        let layout: Self =
            serde_json::from_str(json).map_err(|error| invalid(&error.to_string()))?;
        layout.refuse_placeholders()?;
        Ok(layout)
    }

    fn refuse_placeholders(&self) -> Result<()> {
        let refusal = |placeholder: &str, key: &str| {
            invalid(&format!("\"{placeholder}\" for \"{key}\" is a placeholder"))
        };

        let mut values = self.columns.values().flat_map(|it| &it.values);
        if let Some((key, code)) = values.find(|(_, it)| *it == CODE_PLACEHOLDER) {
            return Err(refusal(code, key).with_hint("Replace it with the IATA code."));
        }

        let modes = self.columns.iter().filter_map(|(key, it)| Some((key, it.time_mode.as_ref()?)));
        if let Some((key, zone)) = modes.chain(&self.zones).find(|(_, it)| *it == ZONE_PLACEHOLDER)
        {
            let hint = "Replace it with the zone's name in the tz database, or with a UTC offset.";
            return Err(refusal(zone, key).with_hint(hint));
        }
        self.sheets.values().try_for_each(Self::refuse_placeholders)
    }

    /// Returns the choice of a table, or of [`IGNORED`].
    pub(crate) fn of_table(table: &str) -> Self {
        Self { table: Some(table.to_owned()), ..Self::default() }
    }

    /// Returns a layout with the choices for one column.
    pub fn of_column(key: &str, choices: ColumnLayout) -> Self {
        Self { columns: BTreeMap::from([(key.to_owned(), choices)]), ..Self::default() }
    }

    /// Restricts the choices to a sheet. A CSV file has no name.
    #[must_use]
    pub fn for_sheet(self, name: Option<&str>) -> Self {
        let Some(name) = name else { return self };
        Self { sheets: BTreeMap::from([(name.to_owned(), self)]), ..Self::default() }
    }

    /// Adds the choices of `other`, which take precedence.
    pub fn merge(&mut self, other: &Self) {
        self.table = other.table.clone().or(self.table.take());
        self.heading_line = other.heading_line.or(self.heading_line);
        self.hidden_rows = other.hidden_rows.or(self.hidden_rows);
        self.time_mode = other.time_mode.clone().or(self.time_mode.take());
        self.struck_rows = other.struck_rows.or(self.struck_rows);
        self.through_rows = other.through_rows.or(self.through_rows);
        self.text_rows = other.text_rows.or(self.text_rows);
        self.swapped_dates = other.swapped_dates.or(self.swapped_dates);
        self.clock_change = other.clock_change.or(self.clock_change);
        self.number_flights_from = other.number_flights_from.or(self.number_flights_from);
        self.days = other.days.clone().or(self.days.take());
        self.zones.extend(other.zones.clone());
        for (key, choices) in &other.columns {
            self.columns.entry(key.clone()).or_default().merge(choices);
        }
        for (key, sheet) in &other.sheets {
            self.sheets.entry(key.clone()).or_default().merge(sheet);
        }
    }
}

/// Formats the layout as JSON.
impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl ColumnLayout {
    /// Returns the choice of a table's column, or of [`IGNORED`].
    pub fn named(column: &str) -> Self {
        Self { column: Some(column.to_owned()), ..Self::default() }
    }

    pub(crate) fn of_notation(name: &str) -> Self {
        Self { notation: Some(name.to_owned()), ..Self::default() }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.column = other.column.clone().or(self.column.take());
        self.notation = other.notation.clone().or(self.notation.take());
        self.time_mode = other.time_mode.clone().or(self.time_mode.take());
        self.values.extend(other.values.clone());
        self.skip.retain(|it| !other.skip.contains(it));
        self.skip.extend(other.skip.iter().cloned());
    }
}

/// Returns the key that selects the column at the 0-based position `at`, such as `$C`.
pub fn column_key(at: usize) -> String {
    format!("${}", column_letters(at))
}

/// Returns the key that selects the sheet at the 0-based position `index`, such as `$1`.
pub fn sheet_key(index: usize) -> String {
    format!("${}", index.saturating_add(1))
}

/// Returns the letters by which a spreadsheet names the column at position `at`.
pub(crate) fn column_letters(at: usize) -> String {
    let own = ('A'..='Z').nth(at % 26).unwrap_or_default();
    if at < 26 { own.to_string() } else { format!("{}{own}", column_letters(at / 26 - 1)) }
}

/// Returns the error for a layout that cannot be applied.
pub(crate) fn invalid(cause: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("invalid layout: {cause}"))
        .with_remedy(Remedy::SetLayout)
        .with_hint(
            r#"A layout is JSON, such as {"columns": {"Off": "departure_time", "Updated": null}}."#,
        )
}

fn name_or_null<'d, D: Deserializer<'d>>(json: D) -> std::result::Result<Option<String>, D::Error> {
    Ok(Some(Option::deserialize(json)?.unwrap_or_default()))
}

/// Converts between the choices for columns and their abbreviated forms.
mod columns {
    use serde::{de, ser};

    use super::{BTreeMap, ColumnLayout, Deserialize, Deserializer, IGNORED, Serializer, Value};

    type Columns = BTreeMap<String, ColumnLayout>;

    pub(super) fn deserialize<'d, D: Deserializer<'d>>(json: D) -> Result<Columns, D::Error> {
        let expanded = |(key, value)| match value {
            Value::Null => Ok((key, ColumnLayout::named(IGNORED))),
            Value::String(name) => Ok((key, ColumnLayout::named(&name))),
            other => Ok((key, serde_json::from_value(other).map_err(de::Error::custom)?)),
        };
        BTreeMap::<String, Value>::deserialize(json)?.into_iter().map(expanded).collect()
    }

    pub(super) fn serialize<S: Serializer>(columns: &Columns, json: S) -> Result<S::Ok, S::Error> {
        let abbreviated = |(key, choices): (&String, &ColumnLayout)| {
            let value =
                match choices.column.as_deref().filter(|it| *choices == ColumnLayout::named(it)) {
                    Some(IGNORED) => Value::Null,
                    Some(name) => name.into(),
                    None => serde_json::to_value(choices).map_err(ser::Error::custom)?,
                };
            Ok((key.clone(), value))
        };
        json.collect_map(columns.iter().map(abbreviated).collect::<Result<Vec<_>, S::Error>>()?)
    }
}
