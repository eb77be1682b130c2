//! Warns about the unused columns without which the rows are valid, but describe another schedule.
//!
//! One rule covers all tables: an optional column is missing, and an unused one has values of its kind.

use std::collections::BTreeMap;

use rotabase_values::datetime::{MINUTE, zone};
use rotabase_values::error::error;

use crate::field::{Field, Role};
use crate::layout::{CODE_PLACEHOLDER, ColumnLayout, IGNORED, Layout};
use crate::report::Answer;
use crate::sheet::Sheet;
use crate::suggestions::{SKIPPING_KEEPS, VALUES_MAX};
use crate::suspect_codes::is_undecided;
use crate::tables::{Column, ColumnId, Kind, TableId, Usage};
use crate::used_types::UsedTypes;
use crate::values::aircraft_types::is_common_type;
use crate::values::{codes, whole_number};
use crate::words::folded;
use crate::{known_airports, parse_ground_time};

/// The words of a maintenance list that are also the codes of airports.
const JARGON: &str = "AOG APU ENG FAA HMV LOW MED MEL MLG MRO NEW NLG OPS OUT YES";

/// The words of headings whose numbers can resemble ground times.
const OTHER_QUANTITIES: &str = "age altitude business cabin capacity config configuration \
    connecting connection cycles delay economy elevation fee flight gates id mct msn mtow offset \
    passengers pax seat seats sitze slots stands weight y zone";

/// The words of headings whose values can resemble airports, such as `MON`.
const OTHER_CODES: [&str; 9] =
    ["carrier", "country", "currency", "day", "line", "month", "planner", "status", "type"];

/// The values of an optional column.
struct Content {
    /// Their name, in the plural.
    noun: &'static str,
    /// Completes "Without it, …".
    loss: &'static str,
    /// Returns whether a field has such values. Merely valid ones are no evidence, as any three letters are an airport.
    is_in: fn(&Field<'_>) -> bool,
}

impl Content {
    /// Returns `None` for free text and counts, which any column resembles, and for the kinds that raise a question:
    /// dates, times and days in `unused`, and carriers and registrations in `rivals`.
    fn of(column: &Column) -> Option<Self> {
        let new = |noun, loss, is_in: fn(&Field<'_>) -> bool| Some(Self { noun, loss, is_in });
        match (column.kind, column.id) {
            (_, ColumnId::Position) => new(
                "airplane positions",
                "planning assumes where an airplane without legs starts",
                has_airports,
            ),
            (Kind::Airport, _) => new("airports", "the airplane can be anywhere", has_airports),
            (Kind::AircraftType, _) => {
                new("aircraft types", "legs and airplanes cannot be matched by type", has_types)
            }
            (Kind::Minutes, _) => {
                new("minimum ground times", "new rows allow turns of any length", has_ground_times)
            }
            (_, ColumnId::TimeZone) => new("time zones", "new airports have none", has_zones),
            (_, ColumnId::OperatingCarrier) => {
                new("operating carriers", "all legs count as the carrier's own", has_operators)
            }
            (_, ColumnId::ServiceType) => {
                new("service types", "new legs get the default service type", has_service_types)
            }
            _ => None,
        }
    }
}

impl Sheet<'_> {
    /// Warns if the rows lose a fact with an unused field. `example` quotes one of its cells.
    pub(crate) fn warn_if_lost(&self, field: &Field<'_>, example: &str) {
        if matches!(field.role, Role::Used(_) | Role::Ignored) {
            return;
        }

        let is_optional = |it: &&Column| it.usage == Usage::Optional || it.id == ColumnId::Position;
        for column in self.table.columns.iter().filter(is_optional) {
            if let Some(content) = Content::of(column)
                && self.is_lost(field, column, &content)
            {
                return self.suggest_column(field, column, &content, example);
            }
        }
        self.warn_of_listed_airplanes(field, example);
        self.warn_of_code_shares(field);
        self.warn_if_unfit(field, example);
    }

    /// Returns whether a field has the values of a column, and no used field does.
    fn is_lost(&self, field: &Field<'_>, column: &Column, content: &Content) -> bool {
        // The heading explains a second flight number or time, although 737 looks like a type.
        if matches!(field.role, Role::Twin(it) if it.id != column.id) {
            return false;
        }

        match self.field(column.id).filter(|it| !it.is_empty()) {
            // A fleet list can have both a home base and a current station.
            None if column.id == ColumnId::Position && self.fields.iter().any(has_positions) => {
                has_positions(field)
            }
            Some(_) if column.id == ColumnId::Position => false,
            None if column.kind == Kind::Airport => {
                let is_better = |other: &Field<'_>| {
                    matches!(other.role, Role::Unused(_) | Role::Unfit(_))
                        && Place::of(other) > Place::of(field)
                        && has_airports(other)
                };
                has_airports(field) && !self.fields.iter().any(is_better)
            }
            None => (content.is_in)(field),
            Some(used) if column.kind == Kind::Airport => {
                Place::of(used) == Place::Unnamed
                    && Place::of(field) == Place::Airport
                    && has_airports(field)
            }
            // "Type" can also be the kind of a service.
            Some(used) if column.kind == Kind::AircraftType && used.choices.column.is_none() => {
                !has_common_types(used) && has_common_types(field)
            }
            Some(_) => false,
        }
    }

    fn suggest_column(&self, field: &Field<'_>, column: &Column, content: &Content, example: &str) {
        let Content { noun, loss, .. } = content;
        let name = field.name();
        let warning = error!(WARNING, "{name} is ignored, but may have {noun}, such as {example}")
            .with_detail(format!("Without it, {loss}."));

        let choices = ColumnLayout {
            values: replacements(field, column, self.types),
            ..ColumnLayout::named(column.name)
        };
        let mut choice = if choices.values.values().any(|it| it == CODE_PLACEHOLDER) {
            let text = format!("Fill in each IATA code, and read the column as {noun}");
            self.choice_for(text, &[field], &choices).into_example()
        } else {
            self.choice_for(format!("Read the column as {noun}"), &[field], &choices)
        };

        // The hint repeats the statement's layout, which must not select two fields for one column.
        if let Some(used) = self.field(column.id).filter(|it| it.choices.column.is_some())
            && let Answer::Layout(layout) | Answer::LayoutLike(layout) = &mut choice.answer
        {
            let ignoring = Layout::of_column(&used.key, ColumnLayout::named(IGNORED));
            layout.merge(&ignoring.for_sheet(self.name));
        }
        self.suggest(warning, choice);
    }

    /// Warns if a heading names a column that matters, but the values do not fit it.
    fn warn_if_unfit(&self, field: &Field<'_>, example: &str) {
        let Role::Unfit(column) = field.role else { return };
        let matters = match column.kind {
            Kind::AircraftType => field.meaning.words != ["type"],
            Kind::Registration | Kind::BlockTime | Kind::Offset => true,
            _ => column.id == ColumnId::OperatingCarrier && field.choices.skip.is_empty(),
        };
        if matters {
            let (name, kind) = (field.name(), column.title());
            self.doubt(|| {
                format!(
                    "{name} is ignored, because values such as {example} are not of the kind {kind}"
                )
            });
        }
    }

    /// Warns if a list of airports has registrations. A fleet list with only its positions matches both tables.
    fn warn_of_listed_airplanes(&self, field: &Field<'_>, example: &str) {
        if self.table.id == TableId::Airports
            && self.layout.table.is_none()
            && field.meaning.has_any(&["registration", "aircraft"])
            && field.has_shape_of(ColumnId::Registration)
            && let Some(airports) = self.field(ColumnId::Code)
        {
            let name = field.name();
            let warning =
                error!(WARNING, "{name} is ignored, but may have registrations, such as {example}");
            let text = format!("Read {} as airplane positions", airports.name());
            let choices = ColumnLayout::named(ColumnId::Position.name());
            self.suggest(
                warning.with_detail("Without that column, the rows are imported as airports."),
                self.choice_for(text, &[airports], &choices),
            );
        }
    }

    /// Warns if a field marks rows as code shares, and these have no operating carrier.
    fn warn_of_code_shares(&self, field: &Field<'_>) {
        let has_operators = self.field(ColumnId::OperatingCarrier).is_some_and(|it| !it.is_empty());
        if !self.table.has_legs() || has_operators {
            return;
        }

        let is_named = names_code_share(field.heading) || folded(field.heading) == "cs";
        let is_mark = |text: &str| (is_named && is_true(text)) || names_code_share(text);
        let marks: Vec<_> =
            field.texts().filter(|it| is_mark(it.text())).take(VALUES_MAX).collect();
        let Some(example) = marks.first().map(|it| self.example(field, it.row)) else { return };

        let skip = marks.iter().map(|it| it.text().to_owned()).collect();
        let choices = ColumnLayout { skip, ..ColumnLayout::default() };
        let name = field.name();
        let detail = format!(
            "Without a column of operating carriers, these rows count as the carrier's own \
             flights, which need airplanes. {SKIPPING_KEEPS}"
        );
        self.suggest(
            error!(WARNING, "{name} is ignored, but may mark code shares, such as {example}")
                .with_detail(detail),
            self.choice_for("Skip these rows", &[field], &choices),
        );
    }
}

/// Returns the replacements without which a field's cells would be refused or misread in a column.
fn replacements(field: &Field<'_>, column: &Column, types: &UsedTypes) -> BTreeMap<String, String> {
    let replacement = |text: &str| match column.kind {
        _ if is_undecided(column, text) => Some(""),
        Kind::AircraftType => types
            .code_for(text)
            .or(codes::aircraft_type(text).is_none().then_some(CODE_PLACEHOLDER)),
        Kind::Airport => codes::airport(text).is_none().then_some(CODE_PLACEHOLDER),
        _ => None,
    };
    let pair = |text: &str| Some((text.to_owned(), replacement(text)?.to_owned()));
    field.texts().filter_map(|it| pair(it.text())).take(VALUES_MAX).collect()
}

/// Returns whether `test` holds for some value, and for most of those that are not like `TBA`.
fn is_typical(field: &Field<'_>, test: impl Fn(&str) -> bool) -> bool {
    field.is_mostly(|it| test(it) || codes::is_unassigned(it))
        && field.texts().any(|it| test(it.text()) && !codes::is_unassigned(it.text()))
}

/// The kind of place that a heading names, from the weakest evidence of airports to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Unnamed,
    Facility,
    Airport,
}

impl Place {
    fn of(field: &Field<'_>) -> Self {
        if field.meaning.has_any(&["airport", "location", "base"]) {
            Self::Airport
        } else if field.meaning.has_any(&["hangar", "facility", "site"]) {
            Self::Facility
        } else {
            Self::Unnamed
        }
    }
}

fn has_airports(field: &Field<'_>) -> bool {
    let names_airport = Place::of(field) == Place::Airport;
    let names_place = Place::of(field) != Place::Unnamed;
    let is_airport = |text: &str| {
        let Some(code) = codes::airport(text) else {
            return names_airport && text.len() > 3 && !text.contains(char::is_numeric);
        };
        // A remark can contain any abbreviation.
        let is_code = (text.len() <= 4 && !text.contains(char::is_lowercase)) || text.contains('(');
        let is_jargon = JARGON.split(' ').any(|it| it == code.as_str());
        !is_jargon && (names_place || (is_code && known_airports::find(code).is_some()))
    };
    let is_explained = field.meaning.has_any(&OTHER_CODES) && !field.meaning.has("airport");
    !is_explained && is_typical(field, is_airport)
}

fn has_positions(field: &Field<'_>) -> bool {
    let heading = folded(field.heading);
    ["current", "position", "location"].iter().any(|it| heading.contains(it)) && has_airports(field)
}

fn has_common_types(field: &Field<'_>) -> bool {
    let is_quantity = field.meaning.has_any(&["seats", "pax", "price", "distance"]);
    !is_quantity && is_typical(field, is_common_type)
}

fn has_types(field: &Field<'_>) -> bool {
    // The name of a rarer type still has a digit.
    let is_named = field.meaning.has_any(&["type", "fleet"]);
    has_common_types(field) || (is_named && field.is_mostly(|it| it.contains(char::is_numeric)))
}

/// Without a heading about times, the values must all be round, and most must be usual for a turn.
fn has_ground_times(field: &Field<'_>) -> bool {
    let meaning = &field.meaning;
    if meaning.is_number || OTHER_QUANTITIES.split(' ').any(|it| meaning.has(it)) {
        return false;
    }

    let minutes = |text: &str| parse_ground_time(whole_number(text)).ok().map(|it| it / MINUTE);
    let is_up_to = |most: i64| {
        is_typical(field, |text| minutes(text).is_some_and(|it| (15..=most).contains(&it)))
    };
    if meaning.has_any(&["time", "ground", "mtt", "transit"]) {
        return is_up_to(240);
    }
    is_up_to(120) && field.texts().filter_map(|it| minutes(it.text())).all(|it| it % 5 == 0)
}

/// Countries such as `GB` and `Poland` are also the names of zones, but have no slash.
fn has_zones(field: &Field<'_>) -> bool {
    is_typical(field, |text| text.contains('/') && zone::database_name(text).is_some())
}

fn has_operators(field: &Field<'_>) -> bool {
    let meaning = &field.meaning;
    let is_named = meaning.has("flown") || (meaning.has("operating") && meaning.has("carrier"));
    is_named && field.has_shape_of(ColumnId::Carrier)
}

/// Cabins have some of these letters too, so the heading must agree.
fn has_service_types(field: &Field<'_>) -> bool {
    field.meaning.has_any(&["type", "service", "stc"])
        && field.texts().all(|it| it.text().len() == 1 && it.text() != "Y")
        && field.texts().any(|it| it.text() == "J")
        && field.texts().any(|it| it.text() != "J")
}

fn is_true(text: &str) -> bool {
    matches!(folded(whole_number(text)).as_str(), "y" | "yes" | "t" | "true" | "x" | "1" | "ja")
        || text == "*"
}

fn names_code_share(text: &str) -> bool {
    let text = folded(text);
    text.contains("codeshare") || text.starts_with("operatedby")
}
