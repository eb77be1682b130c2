//! Accounts for the columns that are not read. One rule covers all tables: such a column is *suspect* if most of its
//! filled cells could be a fact of the table.
//!
//! The rule judges cells, because no list of suspicious headings is ever complete. One question lists all suspects,
//! and one answer ignores them. That answer is easily given, so the columns whose loss would add legs keep a question
//! of their own.

use std::ops::RangeInclusive;

use rotabase_airports as known_airports;
use rotabase_values::datetime::{MINUTE, zone};
use rotabase_values::wording::counted_plain;

use super::exclusions::{check_status, choice_to_skip_rows};
use super::rivals::repeats;
use crate::cells::{
    DAYS, LANGUAGES, Stage, TIMES, codes, days_text, folded, is_digits, is_flag, is_known_type,
    is_mark, is_number, mentions_date, names_days, parse_ground_time, whole_number,
};
use crate::columns::{OFFERED_MAX, Sheet};
use crate::headings::{Distinct, Field, Role, any_moment, is_clearly_registration};
use crate::options::layout::{ColumnLayout, IGNORED, Layout, column_letters};
use crate::report::{Choice, Question, listed, quoted};
use crate::tables::{Column, ColumnId, Kind, Table, TableId, Usage, WEEKDAY_COLUMNS};

/// The maximum number of questions about single columns, and of the suspects whose uses are offered.
const QUESTIONS_MAX: usize = 40;

/// The beginnings of the words with which a heading explains its cells.
const HARMLESS: &str =
    "seat pax passenger gate terminal distance countr crew captain remark comment note";

/// The words of a heading above intermediate stops, whose cells can be the names of towns.
const STOP_WORDS: [&str; 6] = ["via", "stop", "stopover", "layover", "transit", "escala"];

/// Returns whether a text has weekdays. Other numbers than `135` and `1010100` are quantities.
fn is_days(text: &str, sheet: &Sheet<'_>) -> bool {
    let text = whole_number(text);
    let is_pattern = is_digits(text)
        && (text.len() == 7 || text.as_bytes().is_sorted() && !text.starts_with('0'));
    DAYS.admits(text, &sheet.calendar) && (is_pattern || !is_number(text)) || names_days(text)
}

/// Returns whether a text consists of times or of dates without a year, as `08:30-10:10` and `6/12;6/13` do.
fn is_series(text: &str, sheet: &Sheet<'_>) -> bool {
    let is_part = |text: &str| match text.split_once(['/', '.']) {
        Some((one, other)) if !text.contains(':') => {
            [one, other].iter().all(|it| matches!(it.parse::<u8>(), Ok(1..=31)))
        }
        _ => text.split('/').all(|it| it.len() >= 4 && TIMES.admits(it, &sheet.calendar)),
    };
    text.split(['-', '–', ',', ';', '&', ' ']).filter(|it| !it.is_empty()).all(is_part)
}

/// Lists the columns that are not stored, and asks about the suspects. It follows all other questions, and passes
/// over the columns that their answers concern.
pub(crate) fn check_unused(sheet: &Sheet<'_>) {
    sheet.fields.iter().for_each(|field| list_if_ignored(sheet, field));
    check_unused_week(sheet);

    let asked = sheet.findings.borrow().questions.clone();
    let mut suspects = Vec::new();
    for field in sheet.fields.iter().filter(|it| it.is_unused()) {
        let has_room = sheet.findings.borrow().questions.len() < QUESTIONS_MAX;
        let is_settled = asked.iter().any(|it| it.concerns(&field.key))
            || has_room && (check_status(sheet, field) || check_missing_days(sheet, field));
        if !is_settled && field.choices.skip.is_empty() && is_suspect(sheet, field) {
            suspects.push(field);
        }
    }
    let ignored = sheet.fields.iter().filter(|it| matches!(it.role, Role::Ignored));
    for field in ignored.filter(|_| sheet.table.has_legs()).take(QUESTIONS_MAX) {
        check_status(sheet, field);
    }
    if !suspects.is_empty() {
        ask_about_suspects(sheet, &suspects);
    }
}

fn list_if_ignored(sheet: &Sheet<'_>, field: &Field<'_>) {
    let reason = match field.role {
        _ if field.is_empty() => return,
        Role::Used(column) if column.is_imported() => return,
        Role::Used(column) if column.usage == Usage::ReadOnly && sheet.is_export() => {
            return sheet.state_reading(format!("The values in {} are ignored.", field.name()));
        }
        Role::Used(_) => "read-only".to_owned(),
        Role::Ignored => "as the layout states".to_owned(),
        Role::Twin(column) => sheet
            .field(column.id)
            .map_or_else(|| "not needed".to_owned(), |it| format!("{} is used instead", it.name())),
        Role::Unfit(column) => format!("its values are not of the kind {}", column.title()),
        Role::Unused(_) => "no column selected".to_owned(),
    };

    let filled = field.values.iter().filter(|it| !it.text().is_empty());
    let values = counted_plain(filled.map(|it| it.count).sum::<usize>(), "value", "values");
    let heading = Some(field.heading).filter(|it| !it.is_empty());
    let heading = heading.map_or_default(|it| format!(" {}", quoted(it)));
    let line = format!("column {}{heading} ({reason}): {values}", column_letters(field.at));
    sheet.findings.borrow_mut().ignored.add_column(line);
}

fn is_suspect(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    if field.is_empty() || is_harmless(sheet, field) || is_compared(sheet, field) {
        return false;
    }

    // In a list of checks, a type only describes the airplane beside it.
    let may_lack_types =
        sheet.table.get(ColumnId::AircraftType).is_some() || !sheet.has(ColumnId::Registration);
    let has_general_fact = |text: &str| {
        may_lack_types && is_known_type(text)
            || is_clearly_registration(text)
            || text.contains('/') && zone::database_name(text).is_some()
    };
    match field.role {
        Role::Unfit(column) if column.kind == Kind::Carrier => field.is_mostly(|it| it.len() <= 4),
        Role::Unfit(_) | Role::Unused(Some(_)) => true,
        _ if field.is_typically(has_general_fact) => true,
        _ if sheet.table.has_legs() => has_facts_of_flights(sheet, field),
        _ => has_airports(field) || has_ground_times(sheet, field) || has_clocks(sheet, field),
    }
}

/// Returns whether the heading explains the cells, or they record how the flights went.
fn is_harmless(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let meaning = &field.meaning;
    // `08:30-10:10` would pass as a time with a UTC offset.
    let is_range = |text: &str| {
        text.split_once('-').is_some_and(|(first, last)| {
            first.contains(':') && first.len() <= 6 && last.contains(':')
        })
    };
    let is_time = |text: &str| {
        is_number(text) && (text.len() > 1 || meaning.has_any(&["time", "delay"]))
            || !is_range(text)
                && any_moment(text, &sheet.calendar).is_some_and(|it| it.clock.is_some())
    };
    if meaning.stage >= Stage::Estimated || meaning.has("delay") {
        return field.is_mostly(is_time);
    }

    let has_days = || {
        if sheet.is_periodic() {
            field
                .texts()
                .map(Distinct::text)
                .any(|it| it.len() > 4 && is_days(it, sheet) || names_days(it) || mentions_date(it))
        } else {
            field.is_mostly(|it| it.len() > 2 && (DAYS.plain)(it, &sheet.calendar).is_some())
        }
    };
    field.heading_has_word(HARMLESS) && !has_dates(sheet, field) && !has_days()
}

/// Returns whether the reader checks the rows against a field, or the field only repeats a used one.
fn is_compared(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let Role::Twin(column) = field.role else {
        return field.counts_flights()
            || sheet.states_clock(field)
            || sheet.states_zones(field).is_some();
    };
    // A route, a block time or an arrival, which other columns replace.
    let Some(used) = sheet.field(column.id) else { return true };
    let has_other_clock = field.meaning.base != used.meaning.base;

    match column.kind {
        Kind::Flight | Kind::Carrier | Kind::Registration if sheet.table.has_legs() => true,
        // Beside a scheduled time, a plain one is the actual time.
        Kind::Time(_) => field.meaning.unknown == 0 || field.is_alike(used),
        Kind::Date if column.id == ColumnId::DayOfOrigin => field.is_alike(used),
        Kind::Date | Kind::Days if has_other_clock => true,
        _ => repeats(sheet, field, used),
    }
}

/// A bare number can be anything, unless the heading calls it a date.
pub(crate) fn has_dates(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let is_named = field.meaning.has_any(&["date", "period"]);
    let is_date = |text: &str| match any_moment(text, &sheet.calendar) {
        Some(moment) => moment.date.is_some() && (is_named || !is_number(text)),
        None => sheet.calendar.dates(text).is_some(),
    };
    !field.is_empty() && field.is_mostly(is_date)
}

fn has_facts_of_flights(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let (meaning, calendar) = (&field.meaning, &sheet.calendar);
    let names_times = meaning.has("time") && !meaning.has_any(&["ground", "block"]);
    let is_fact = |text: &str| {
        if is_number(text) {
            whole_number(text).trim_start_matches(['+', '-']).len() == 1
                || is_days(text, sheet)
                || names_times && TIMES.admits(text, calendar)
        } else {
            text.chars().count() <= 4
                || is_flag(text)
                || any_moment(text, calendar).is_some()
                || is_days(text, sheet)
                || mentions_date(text)
                || is_series(text, sheet)
                || codes::designator(text).is_some()
                || codes::route(text).is_some()
        }
    };
    let skips_weeks = sheet.is_periodic() && meaning.has("week") && !field.is_mostly(is_number);
    field.is_mostly(is_fact)
        || has_dates(sheet, field)
        || singles_rows_out(sheet, field)
        || has_two_words(field)
        || meaning.has_any(&STOP_WORDS)
        || skips_weeks
        || has_remark_about_days(sheet, field)
}

/// Returns whether any remark of a timetable names a day. It can be an exception, however ordinary the others are.
fn has_remark_about_days(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    sheet.is_periodic()
        && field.heading_has_word("remark comment note")
        && field.texts().any(|it| names_days(it.text()) || mentions_date(it.text()))
}

/// Returns whether a field has the same word in some rows, and nothing in the others. That is a flag in any language.
fn singles_rows_out(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let mut values = field.texts();
    let (Some(only), None) = (values.next(), values.next()) else { return false };
    only.count < sheet.rows.len() && only.text().chars().all(char::is_alphabetic)
}

/// Returns whether a field with an unknown heading divides the rows by two words. That is a status in any language.
fn has_two_words(field: &Field<'_>) -> bool {
    field.meaning.unknown >= field.meaning.words.len()
        && field.texts().take(3).count() == 2
        && field.texts().all(|it| it.text().chars().all(char::is_alphabetic))
}

/// Without a heading about places, only known codes count, because any three letters are a valid one.
fn has_airports(field: &Field<'_>) -> bool {
    let names_place = field.meaning.has_any(&["airport", "location", "base"]);
    field.is_typically(|text| {
        let is_code = text.len() <= 4 && !text.contains(char::is_lowercase) || text.contains('(');
        let is_known = |code| is_code && known_airports::find(code).is_some();
        !is_flag(text) && codes::airport(text).is_some_and(|it| names_place || is_known(it))
    })
}

/// Without a heading about times, the values must be round, and usual for a turn.
fn has_ground_times(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let (meaning, id) = (&field.meaning, ColumnId::MinimumGroundTime);
    let is_ground_time = |text: &str| {
        let Ok(time) = parse_ground_time(whole_number(text)) else { return false };
        if meaning.has_any(&["time", "ground"]) {
            (5 * MINUTE..=360 * MINUTE).contains(&time)
        } else {
            (20 * MINUTE..=120 * MINUTE).contains(&time) && time % (5 * MINUTE) == 0
        }
    };
    sheet.table.get(id).is_some()
        && (!sheet.has(id) || meaning.has("ground"))
        && field.is_typically(is_ground_time)
}

/// Returns whether a field has the times of day that the periods of a list lack.
fn has_clocks(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let lacks_clock = |(date, clock)| {
        let is_bare =
            |text: &str| any_moment(text, &sheet.calendar).is_some_and(|it| it.clock.is_none());
        !sheet.has(clock) && sheet.field(date).is_some_and(|it| it.is_mostly(is_bare))
    };
    let ends = [(ColumnId::StartsAt, ColumnId::StartTime), (ColumnId::EndsAt, ColumnId::EndTime)];
    ends.into_iter().any(lacks_clock)
        && field.is_mostly(|text| match any_moment(text, &sheet.calendar) {
            Some(moment) => moment.clock.is_some() && !is_number(text),
            None => field.meaning.has("time") && TIMES.admits(text, &sheet.calendar),
        })
}

/// Returns the weekdays without a column of marks, unless the rows have their days from elsewhere.
pub(crate) fn missing_weekdays(sheet: &Sheet<'_>) -> Vec<usize> {
    let has_days = sheet.has(ColumnId::DaysOfOperation) || sheet.layout.days.is_some();
    let is_open = sheet.is_periodic() && !has_days;
    (0..7).filter(|day| is_open && !sheet.has(WEEKDAY_COLUMNS[*day])).collect()
}

/// Asks about a column that fits missing days or a period's missing end. Returns whether it has asked.
fn check_missing_days(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    let missing = missing_weekdays(sheet);
    let repeated = match field.role {
        Role::Twin(column) if column.kind == Kind::Mark => sheet.field(column.id),
        _ => None,
    };
    if repeated.is_none() && (field.is_empty() || is_harmless(sheet, field)) {
        return false;
    }

    let has_marks = |day: &usize| field.texts().all(|it| is_mark(it.text(), *day));
    let is_marked = |day: &usize| has_marks(day) && (missing.len() < 7 || hints_at(field, *day));
    let marked = missing.iter().copied().filter(is_marked).map(|day| WEEKDAY_COLUMNS[day]);
    let mut ids: Vec<ColumnId> = marked.collect();
    let mut consequence = "operate no flight on the days that only it marks";
    if missing.len() == 7 {
        consequence = "operate the flights on days that it excludes";
        let is_named = field.meaning.has_any(&["day", "week", "frequency"]);
        let has_days = field.is_mostly(|it| is_days(it, sheet))
            || field.texts().any(|it| names_days(it.text()));
        ids.extend((is_named || has_days).then_some(ColumnId::DaysOfOperation));
    }
    let end = missing_end(sheet, field);
    if end.is_some() {
        consequence = "let no period end on its dates";
    } else if ids.is_empty() {
        return false;
    }

    // A sheet without dates and days counts as legs, which have fewer columns than a timetable.
    let table = if sheet.table.has_legs() { Table::timetable() } else { sheet.table };
    let columns = ids.into_iter().chain(end).filter_map(|id| table.get(id));
    let mut choices = vec![sheet.choice_to_ignore(field, consequence)];
    for column in columns {
        // Either of two columns under one heading can be the mistyped one.
        let fields = [field].into_iter().chain(repeated);
        choices.extend(fields.map(|it| sheet.choice_to_use(it, column)));
    }
    let fact = if end.is_some() { "the ends of the periods" } else { "days of operation" };
    let example = field.texts().next().map(|it| sheet.example(field, it.row));
    let example = example.map_or_default(|it| format!(", such as {it}"));
    sheet.ask(format!("{} is not used, but may have {fact}{example}", field.name()), choices);
    true
}

/// Returns the missing column as which a field would give each period its last day.
fn missing_end(sheet: &Sheet<'_>, field: &Field<'_>) -> Option<ColumnId> {
    let has_both = |field: &Field<'_>| field.is_mostly(|it| sheet.calendar.dates(it).is_some());
    let id = match sheet.table.id {
        TableId::MaintenancePeriods if !has_both(field) => ColumnId::EndsAt,
        _ if !sheet.is_periodic() || sheet.has(ColumnId::PeriodTo) => return None,
        _ if sheet.field(ColumnId::PeriodFrom).is_some_and(has_both) => return None,
        _ if has_both(field) => ColumnId::PeriodFrom,
        _ => ColumnId::PeriodTo,
    };
    (!sheet.has(id) && has_dates(sheet, field)).then_some(id)
}

/// Returns a choice for each unused column of words, which can be days in an unknown language.
pub(crate) fn choices_to_spell_days(sheet: &Sheet<'_>) -> impl Iterator<Item = Choice> {
    let has_words = |field: &&Field<'_>| {
        matches!(field.role, Role::Unused(None))
            && !field.is_empty()
            && field.is_mostly(|it| it.starts_with(char::is_alphabetic))
            && !is_harmless(sheet, field)
            && !field.is_mostly(|it| is_days(it, sheet))
    };
    sheet.fields.iter().filter(has_words).take(OFFERED_MAX).map(|field| {
        let text = format!("If {} has the days, write each value as in 135", field.name());
        sheet.choice_to_fill_in(text, field, ColumnId::DaysOfOperation)
    })
}

/// Asks one question about seven adjacent columns of marks, if the flights have no days.
fn check_unused_week(sheet: &Sheet<'_>) {
    let has_marks = |(field, day): &(&Field<'_>, usize)| {
        field.is_unused() && field.texts().all(|it| is_mark(it.text(), *day))
    };

    // A week begins on Monday unless more headings fit one from Sunday.
    let weeks = sheet.fields.windows(7).flat_map(|fields| {
        [0, 6]
            .map(|first| fields.iter().zip((first..).map(|day: usize| day % 7)).collect::<Vec<_>>())
    });
    let week = weeks
        .take_while(|_| missing_weekdays(sheet).len() == 7)
        .filter(|week| week.iter().all(has_marks) && week.iter().any(|it| !it.0.is_empty()))
        .min_by_key(|week| week.iter().filter(|it| !hints_at(it.0, it.1)).count());
    let Some(week) = week else { return };

    let [(first, from), (last, to)] =
        [week[0], week[6]].map(|(field, day)| (field.short_name(), days_text(1 << day)));
    let named = week
        .iter()
        .map(|(it, day)| (it.key.clone(), ColumnLayout::named(WEEKDAY_COLUMNS[*day].name())));
    let table = Some(TableId::Timetable.name().to_owned());
    let layout = Layout { table, columns: named.collect(), ..Layout::default() };
    let fields: Vec<_> = week.iter().map(|it| it.0).collect();
    let choices = vec![
        sheet.choice(format!("Read them as {from} to {to}"), layout),
        sheet.choice_for(
            "Ignore them, and operate the flights on days that they exclude",
            &fields,
            &ColumnLayout::named(IGNORED),
        ),
    ];
    sheet
        .ask(format!("the columns {first} to {last} are not used, but may mark weekdays"), choices);
}

fn ask_about_suspects(sheet: &Sheet<'_>, suspects: &[&Field<'_>]) {
    let sample = |field: &&Field<'_>| {
        let example = field.texts().next().map_or_default(|it| sheet.example(field, it.row));
        format!("{} ({example})", field.short_name())
    };
    let (count, samples) = (suspects.len(), listed(suspects.iter().map(sample)));
    let (text, them) = match count {
        1 => (format!("column {samples} is not used, but its values may matter"), "it"),
        _ => (
            format!("{count} columns are not used, but their values may matter: {samples}"),
            "them",
        ),
    };

    let ignoring = format!("Ignore {them}, and load every row as if the file lacked {them}");
    let mut choices = vec![sheet.choice_for(ignoring, suspects, &ColumnLayout::named(IGNORED))];
    choices.extend(suspects.iter().take(QUESTIONS_MAX).flat_map(|it| uses_of(sheet, it)));
    let suspects = suspects.iter().map(|it| it.at).collect();
    let question = Question { suspects, ..Question::new(sheet.name, text, choices) };
    sheet.findings.borrow_mut().questions.push(question);
}

/// Returns the choices that read a suspect as a column, or that skip the rows with one of its flags.
fn uses_of(sheet: &Sheet<'_>, field: &Field<'_>) -> Vec<Choice> {
    let is_open = |it: &&'static Column| it.is_imported() && !sheet.has(it.id);
    let fitting =
        sheet.table.columns.iter().filter(is_open).filter(|it| suggests(sheet, field, it));
    let mut uses: Vec<_> = fitting.map(|it| sheet.choice_to_use(field, it)).collect();

    if let Role::Twin(column) = field.role
        && let Some(used) = sheet.field(column.id)
    {
        uses.push(sheet.choice_to_prefer(field, column, &[used]));
    }
    // A fleet list with only its positions also has the columns of airports.
    if let Some(airports) = sheet.field(ColumnId::Code)
        && field.has_shape_of(ColumnId::Registration)
    {
        let text = format!("Read the rows as a fleet, with positions in {}", airports.name());
        let position = ColumnLayout::named(ColumnId::Position.name());
        uses.push(sheet.choice_for(text, &[airports], &position));
    }
    if sheet.table.has_legs()
        && (has_two_words(field) || field.texts().all(|it| is_flag(it.text())))
    {
        let flags = field.texts().take(OFFERED_MAX).filter(|it| it.count < sheet.rows.len());
        uses.extend(flags.map(|it| choice_to_skip_rows(sheet, field, &[it])));
    }
    uses
}

/// Returns whether the cells of a suspect are typical of a column, and not merely valid in it.
fn suggests(sheet: &Sheet<'_>, field: &Field<'_>, column: &'static Column) -> bool {
    let is_named =
        matches!(field.role, Role::Unfit(it) | Role::Unused(Some(it)) if it.id == column.id);
    let fits = || field.fits(column, &sheet.calendar);
    let is_within = |range: RangeInclusive<i8>| {
        field.texts().all(|it| whole_number(it.text()).parse().is_ok_and(|it| range.contains(&it)))
    };
    match (column.kind, column.id) {
        (Kind::AircraftType, _) => is_named || field.is_typically(is_known_type),
        (Kind::Registration | Kind::Flight, id) => is_named || field.has_shape_of(id),
        (Kind::Carrier, _) => {
            fits()
                && !field.is_mostly(|it| is_flag(it) || is_known_type(it))
                && !has_airports(field)
        }
        (Kind::Airport, _) => has_airports(field),
        (Kind::Minutes, _) => is_named || has_ground_times(sheet, field),
        (Kind::Clock, _) => has_clocks(sheet, field),
        (Kind::Days, _) => sheet.is_periodic() && fits(),
        (Kind::BlockTime, _) => field.is_mostly(|it| it.contains(':')) && fits(),
        (_, ColumnId::FrequencyRate | ColumnId::LegSequence) => is_within(1..=99),
        (_, ColumnId::Revision | ColumnId::ItineraryVariation) => false,
        (Kind::Number, _) => is_within(-9..=9),
        (Kind::Letter, _) | (_, ColumnId::TimeZone | ColumnId::PeriodFrom) => fits(),
        (Kind::Date, _) => fits() && field.is_dated(&sheet.calendar),
        _ => false,
    }
}

/// Returns whether a heading such as `is_monday` contains the beginning of a day's name.
fn hints_at(field: &Field<'_>, day: usize) -> bool {
    LANGUAGES.iter().any(|names| folded(field.heading).contains(&names[day][..3]))
}
