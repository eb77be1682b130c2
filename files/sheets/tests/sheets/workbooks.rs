//! A workbook's skipped sheets, undated sheets and converted dates are questions, whose answers load it.

use std::io::Cursor;

use rotabase_sheets::{Answer, Format, Input, Layout, Options, Report, Stored};
use rust_xlsxwriter::{ExcelDateTime, Workbook};

const FLEET: (&str, &str) = ("Fleet", "Registration,Type\nLN-ZZA,738");

/// Writes sheets of text. A cell such as `2027-05-03` becomes a real date.
fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    let mut workbook = Workbook::new();
    let format = rust_xlsxwriter::Format::new().set_num_format("dd/mm/yyyy");
    for (name, text) in sheets {
        let sheet = workbook.add_worksheet().set_name(*name).expect("a valid name");
        for (row, line) in (0..).zip(text.lines()) {
            for (column, cell) in (0..).zip(line.split(',')) {
                let is_date = cell.len() == 10 && cell.starts_with("2027-");
                let written = match ExcelDateTime::parse_from_str(cell).ok().filter(|_| is_date) {
                    Some(date) => sheet.write_with_format(row, column, &date, &format),
                    None => sheet.write(row, column, cell),
                };
                written.expect("a valid cell");
            }
        }
    }
    workbook.save_to_buffer().expect("a valid workbook")
}

/// Returns the report, and the number of rows unless the file is refused.
fn read(file: &[u8], options: &Options) -> (Report, Option<usize>) {
    let (mut file, mut report) = (Cursor::new(file), Report::new(Format::Workbook));
    let input = Input::Workbook(&mut file);
    let import =
        rotabase_sheets::read(input, options, Stored::default(), &mut |_| Ok(()), &mut report);
    let rows = import.ok().map(|it| it.sheets.iter().map(rotabase_sheets::Rows::count).sum());
    (report, rows)
}

/// Checks that the file's only question has `words`, and adds the choice at `at` to the options.
#[track_caller]
fn answer(file: &[u8], options: &mut Options, words: &str, at: usize) {
    let (report, rows) = read(file, options);
    let [question] = report.questions.as_slice() else { panic!("{:#?}", report.questions) };
    assert!(rows.is_none() && question.text.contains(words), "{question:#?}");

    let Answer::Layout(layout) = &question.choices[at].answer else { panic!("{question:#?}") };
    options.layout.merge(layout);
}

#[test]
fn a_sheet_of_flights_or_checks_with_an_unknown_heading_is_not_skipped() {
    for (text, content, column) in [
        (
            "Trip,Date,From,To,STD (UTC),STA (UTC)\nZZ7,2027-05-20,OSL,CPH,06:00,07:10",
            "flights",
            "Flight number",
        ),
        ("Registration,Start,Finish\nLN-ZZA,2027-05-03 20:00Z,2027-05-04 04:00Z", "checks", "End"),
    ] {
        let (file, mut options) = (workbook(&[FLEET, ("Summer", text)]), Options::default());
        answer(&file, &mut options, &format!("seems to have {content}"), 0);
        answer(&file, &mut options, &format!("needs the column {column}"), 0);
        assert_eq!(read(&file, &options).1, Some(2), "{text}");
    }

    let notes = workbook(&[FLEET, ("Notes", "Issued,2027-05-20\nContact,Network planning")]);
    assert_eq!(read(&notes, &Options::default()).1, Some(1));
}

#[test]
fn several_undated_sheets_are_not_all_daily() {
    let flight =
        |number| format!("Flight,From,To,STD (UTC),STA (UTC)\nZZ{number},OSL,CPH,06:00,07:10");
    let (first, second) = (flight(7), flight(9));
    let mut options =
        Options { days: Some("2027-05-03/2027-05-09".to_owned()), ..Options::default() };
    assert_eq!(read(&workbook(&[FLEET, ("Day 1", &first)]), &options).1, Some(8));

    let file = workbook(&[("Day 1", &first), ("Day 2", &second)]);
    answer(&file, &mut options, r#""Day 1", "Day 2""#, 1);
    assert_eq!(read(&file, &options).1, Some(14));

    let days = r#"{"sheets":{"Day 1":{"days":"Mon"},"Day 2":{"days":"Tue"}}}"#;
    options.layout = Layout::parse(days).expect("a valid layout");
    assert_eq!(read(&file, &options).1, Some(2));
}

#[test]
fn converted_dates_are_compared_across_columns() {
    let text = "Flight,From,To,STD (UTC),STA (UTC),Days,Period from,Period to\n\
        ZZ7,OSL,CPH,06:00,07:10,daily,2027-03-05,20/05/2027";
    let file = workbook(&[("Summer", text)]);
    for (choice, first) in [(0, "2027-05-03"), (1, "2027-03-05")] {
        let mut options = Options::default();
        answer(&file, &mut options, "may be swapped", choice);
        let dates = read(&file, &options).0.flight_dates;
        assert_eq!(dates, Some((first.to_owned(), "2027-05-20".to_owned())));
    }
}
