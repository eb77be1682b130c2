//! Checks that another system gave the same response to a statement as Rotabase.

use super::sessions::System;
use super::sql;
use crate::connection::Response;

/// The columns that are never compared, because each system has its own times and ids of changes.
const ASSIGNED_COLUMNS: [&str; 3] = ["changed_at", "recorded_at", "transaction_id"];

/// Compares the [`responses`] to several statements.
pub(super) fn sequences<'a>(
    statements: impl Iterator<Item = &'a str>,
    column: Option<&str>,
    system: System,
    [ours, theirs]: [&[Response]; 2],
) -> Result<(), String> {
    if ours.len() != theirs.len() {
        let (ours, theirs) = (ours.len(), theirs.len());
        return Err(format!("Rotabase ran {ours} statements and {system} {theirs}"));
    }
    for (statement, pair) in statements.zip(ours.iter().zip(theirs)) {
        responses(statement, column, system, pair.into())?;
    }
    Ok(())
}

/// Compares Rotabase's response with that of `system`. The order of rows counts only if the statement specifies one.
/// With `column`, the other columns are ignored. A write must change a row, so that no round measures an empty change.
pub(super) fn responses(
    statement: &str,
    column: Option<&str>,
    system: System,
    [rotabase, other]: [&Response; 2],
) -> Result<(), String> {
    let fail = |problem: String| Err(format!("{problem}, in: {statement}"));
    let counts = |response: &Response| (response.count, response.rows.len());
    if counts(rotabase) != counts(other) {
        let (ours, theirs) = (rotabase.count, other.count);
        return fail(format!("Rotabase has {ours} rows and {system} {theirs}"));
    }
    if sql::is_write(statement) && rotabase.count == 0 {
        return fail("no row was changed".to_owned());
    }
    if let Some(name) = column
        && !other.columns.iter().any(|it| it == name)
    {
        return fail(format!("there is no column {name}"));
    }

    let is_compared =
        |name: &str| column.map_or(!ASSIGNED_COLUMNS.contains(&name), |only| only == name);
    let [ours, theirs] = [rotabase, other].map(|response| {
        let compared = |row| {
            let values = other.columns.iter().zip(row).filter(|(name, _)| is_compared(name));
            values.map(|(_, value)| value).collect::<Vec<&Option<String>>>()
        };
        let mut rows: Vec<_> = response.rows.iter().map(compared).collect();
        if !sql::is_ordered(statement) {
            rows.sort_unstable();
        }
        rows
    });
    match ours.iter().zip(&theirs).find(|(ours, theirs)| ours != theirs) {
        Some((ours, theirs)) => fail(format!("Rotabase has {ours:?} and {system} {theirs:?}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(statement: &str, column: Option<&str>, pair: [&Response; 2]) -> Result<(), String> {
        responses(statement, column, System::Postgres, pair)
    }

    fn response(rows: &[[&str; 2]]) -> Response {
        Response {
            columns: vec!["a".to_owned(), "b".to_owned()],
            rows: rows.iter().map(|row| row.map(|it| Some(it.to_owned())).into()).collect(),
            count: u64::try_from(rows.len()).unwrap(),
        }
    }

    #[test]
    fn row_order_counts_only_with_order_by() {
        let pair = [&response(&[["1", "x"], ["2", "y"]]), &response(&[["2", "y"], ["1", "x"]])];
        assert!(compare("SELECT a, b", None, pair).is_ok());
        assert!(compare("SELECT a, b ORDER BY a", None, pair).is_err());
    }

    #[test]
    fn a_compared_column_hides_only_the_other_columns() {
        let pair = [&response(&[["1", "x"]]), &response(&[["1", "y"]])];
        assert!(compare("SELECT a, b", Some("a"), pair).is_ok());
        for column in [None, Some("b"), Some("c")] {
            assert!(compare("SELECT a, b", column, pair).is_err(), "{column:?}");
        }
    }

    #[test]
    fn the_time_of_a_change_may_differ_but_not_its_other_columns() {
        let [first, later, other] = [["1", "x"], ["2", "x"], ["1", "y"]].map(|row| Response {
            columns: vec!["changed_at".to_owned(), "note".to_owned()],
            ..response(&[row])
        });
        assert!(compare("SELECT changed_at, note", None, [&first, &later]).is_ok());
        assert!(compare("SELECT changed_at, note", None, [&first, &other]).is_err());
    }

    #[test]
    fn a_missing_response_is_a_difference() {
        let ours = [response(&[]), response(&[])];
        let statements = ["SELECT 1", "SELECT 2"].into_iter();
        assert!(sequences(statements, None, System::Baseline, [&ours, &ours[..1]]).is_err());
    }

    #[test]
    fn writes_must_change_equal_numbers_of_rows_and_at_least_one() {
        let [none, one, two] = [0, 1, 2].map(|count| Response { count, ..Response::default() });
        assert!(compare("DELETE FROM legs", None, [&one, &one]).is_ok());
        assert!(compare("DELETE FROM legs", None, [&one, &two]).is_err());
        assert!(compare("DELETE FROM legs", None, [&none, &none]).is_err());
    }
}
