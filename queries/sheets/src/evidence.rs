//! Judges whether a list is meant as the table whose required columns it has.
//!
//! Leases have the columns of maintenance periods, and checks with a "Type" have those of a fleet.

use rotabase_values::datetime::DAY;
use rotabase_values::error::{SqlError, SqlState, error};

use crate::field::Field;
use crate::fleet::Fleet;
use crate::layout::Layout;
use crate::report::{Choice, Suggestion};
use crate::rows::Rows;
use crate::sheet::{First, Sheet};
use crate::stored_periods::listed_periods;
use crate::tables::{ColumnId, TABLES, Table, TableId};
use crate::values::aircraft_types::{iata_code, is_common_type};
use crate::values::codes;
use crate::words::folded;

/// The beginnings of the words that mark a maintenance list.
const MAINTENANCE_WORDS: &str =
    "check downtime hangar inspection maint manten manuten mro mx overhaul wartung werft";

/// The same for a list of periods in which an airplane flies.
const CONTRACT_WORDS: &str = "acmi charter insur lease leasing lessee lessor warrant";

/// Even a heavy check is shorter.
const CHECK_DAYS_MAX: i64 = 120;

fn has_word(text: &str, beginnings: &str) -> bool {
    let mut words = text.split(|it: char| !it.is_alphabetic()).map(folded);
    words.any(|word| beginnings.split(' ').any(|it| word.starts_with(it)))
}

/// Returns whether a text is like `A`, `C1`, `4C` or `A02`.
fn is_check_code(text: &str) -> bool {
    let letters = text.trim_matches(char::is_numeric);
    matches!(letters, "A" | "B" | "C" | "D") && (text.len() < 3 || text.get(1..2) == Some("0"))
}

impl Sheet<'_> {
    /// Asks for the table if it `is_inferred` without evidence. A table that the headings select only gets a warning,
    /// because earlier releases load such files.
    pub(crate) fn check_table(&self, rows: &Rows, is_inferred: bool) {
        if self.layout.table.is_some() || self.has(ColumnId::Revision) {
            return;
        }

        if self.table.has_legs()
            && self.findings.borrow().has_open_questions()
            && self.has_only_airplanes_and_dates()
        {
            return self.ask_for_table();
        }

        let objection = self.objection(rows);
        if is_inferred && (objection.is_some() || !self.has_evidence()) {
            self.ask_for_table();
        } else if let Some(objection) = objection {
            let title = self.table.title;
            let warning = error!(WARNING, "the rows are read as {title}, but {objection}");
            match self.choice_to_skip() {
                Some(choice) => self.suggest(warning, choice),
                None => self.offer_confirmation(warning),
            }
        }
    }

    /// Records a warning about the table, with the layout that confirms it.
    fn offer_confirmation(&self, warning: SqlError) {
        let answer = self.choice_of_table(self.table).answer;
        let layout = answer.added_to(&self.options.layout);
        let warning = warning.with_hint(format!("If that is right, confirm it with {layout}"));
        self.warn(warning.clone());

        let choice = Choice { text: "Confirm the table".to_owned(), answer };
        self.findings.borrow_mut().confirmations.push(Suggestion::new(self.name, warning, choice));
    }

    /// Returns whether all rows are valid periods of known airplanes, which raise no question and name no stored row.
    pub(crate) fn has_only_valid_periods(&self, rows: &Rows, fleet: &Fleet) -> bool {
        let findings = self.findings.borrow();
        let mut airplanes = self.field(ColumnId::Registration).into_iter().flat_map(Field::texts);
        findings.questions.is_empty()
            && findings.bad_rows == 0
            && !self.has(ColumnId::Id)
            && !self.has(ColumnId::Revision)
            && airplanes.all(|it| fleet.has(it.text()))
            && listed_periods(rows).all(|it| it.start < it.end)
    }

    /// Returns whether the sheet has registrations and dates, but neither flights nor routes, as a list of checks does.
    fn has_only_airplanes_and_dates(&self) -> bool {
        let count = |test: &dyn Fn(&Field<'_>) -> bool| {
            self.fields.iter().filter(|it| !it.is_empty() && test(it)).count()
        };
        let has_routes = count(&|it| it.is_mostly(|text| codes::airport(text).is_some())) > 1
            || count(&|it| it.is_mostly(|text| codes::route(text).is_some())) > 0;
        let has_flights = self.has(ColumnId::FlightNumber)
            || self.unused_like(ColumnId::FlightNumber).next().is_some();

        self.has(ColumnId::Registration)
            && count(&|it| it.is_dated(&self.calendar)) > 0
            && !has_routes
            && !has_flights
    }

    fn has_evidence(&self) -> bool {
        match self.table.id {
            TableId::MaintenancePeriods => {
                let names_checks = |field: &Field<'_>| {
                    !field.is_empty() && field.is_mostly(|it| has_word(it, MAINTENANCE_WORDS))
                };
                self.label_with(MAINTENANCE_WORDS).is_some() || self.fields.iter().any(names_checks)
            }
            TableId::Airplanes => {
                let is_type = |text: &str| {
                    is_common_type(text) || iata_code(text).is_some() || codes::is_unassigned(text)
                };
                let has_types = |field: &Field<'_>| {
                    !field.is_empty() && field.texts().all(|it| is_type(it.text()))
                };
                let types = self.field(ColumnId::AircraftType);
                types.map_or_else(|| self.fields.iter().any(has_types), has_types)
            }
            _ => self.read_fields().count() > 1,
        }
    }

    /// Returns the evidence against the table, which completes "the rows are read as …, but".
    fn objection(&self, rows: &Rows) -> Option<String> {
        match self.table.id {
            TableId::Airplanes => {
                let field = self.field(ColumnId::AircraftType)?;
                let row = field.texts().find(|it| is_check_code(it.text()))?.row;
                Some(format!("the type {} may be that of a check", self.example(field, row)))
            }
            TableId::MaintenancePeriods => {
                if let Some(label) = self.label_with(CONTRACT_WORDS) {
                    return Some(format!("\"{label}\" suggests that the airplanes can fly"));
                }
                let lengths = listed_periods(rows).map(|it| it.end.saturating_sub(it.start));
                let long = lengths.filter(|it| *it > CHECK_DAYS_MAX * DAY).count();
                (2 * long > rows.count())
                    .then(|| format!("most ground an airplane for over {CHECK_DAYS_MAX} days"))
            }
            _ => None,
        }
    }

    /// Returns the sheet's name or a heading, if it has one of the `words`.
    fn label_with(&self, words: &str) -> Option<&str> {
        let headings = self.fields.iter().map(|it| it.heading);
        self.name.into_iter().chain(headings).find(|it| has_word(it, words))
    }

    fn ask_for_table(&self) {
        // The other findings presume the table.
        self.findings.take();

        let is_offered = |table: &&Table| match table.id {
            TableId::Airplanes | TableId::MaintenancePeriods => self.has(ColumnId::Registration),
            id => id == self.table.id,
        };
        let choices = TABLES.iter().filter(is_offered).map(|it| self.choice_of_table(it));
        let choices = choices.chain(self.choice_to_skip()).collect();
        let text = "the table of the rows is not certain".to_owned();
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Arbitrary);
    }

    pub(crate) fn choice_of_table(&self, table: &Table) -> Choice {
        let effect = match table.id {
            TableId::Airplanes => ", which registers airplanes and sets their types",
            TableId::MaintenancePeriods => ", during which the airplanes cannot fly",
            _ => "",
        };
        let layout = Layout { table: Some(table.name.to_owned()), ..Layout::default() };
        self.choice(format!("Load them as {}{effect}", table.title), layout)
    }
}
