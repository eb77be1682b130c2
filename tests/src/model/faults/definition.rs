//! The model of a time zone, a role and a view. Each is absent or has one of two values, so values repeat often.
//!
//! `changes` does not show whether a change of a role or a view was stored. Each round therefore has objects of its
//! own, which a late commit from an earlier round cannot affect.

use crate::model::statement::{Errors, Label, Prediction, Reply};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Object {
    /// An airport, whose value selects one of the [`ZONES`].
    Zone,
    /// A role, whose value is its LOGIN attribute.
    Role,
    /// A view, which returns its value.
    View,
}

/// The value of an object, if it exists.
pub(super) type State = Option<bool>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    Create(bool),
    Set(bool),
    Drop,
    Select,
    /// Inserts a leg at the airport, logs in as the role, or selects from the view.
    Use,
}

/// Two time zones and their UTC offsets in minutes. No known zone of the model's airports has these offsets.
const ZONES: [(&str, i64); 2] = [("Australia/Eucla", 525), ("Pacific/Marquesas", -570)];

/// The carrier of the legs that show an offset. No statement of the row model selects them.
pub(super) const ZONE_CARRIER: &str = "ZZ";

/// Returns an airport code that starts with one of `initials`. The codes of the row model sort before `Q`.
pub(super) fn airport_code(initials: &str, number: u32) -> String {
    let letter = |index: u32| char::from_u32(u32::from('A') + index % 26);
    let initial = (0..=number / (26 * 26)).zip(initials.chars().cycle()).last().map(|it| it.1);
    [initial, letter(number / 26), letter(number)].into_iter().flatten().collect()
}

impl Verb {
    pub(super) fn is_change(self) -> bool {
        !matches!(self, Self::Select | Self::Use)
    }
}

impl Object {
    pub(super) const ALL: [Self; 3] = [Self::Zone, Self::Role, Self::View];

    pub(super) fn name(self, round: u32) -> String {
        match self {
            Self::Zone => airport_code("QRST", round),
            Self::Role => format!("role_{round}"),
            Self::View => format!("view_{round}"),
        }
    }

    pub(super) fn sql(self, verb: Verb, round: u32, label: Label) -> String {
        let name = self.name(round);
        let value = usize::from(matches!(verb, Verb::Create(true) | Verb::Set(true)));
        let (zone, login) = (ZONES[value].0, ["NOLOGIN", "LOGIN"][value]);
        // A query that reads no schedule data may use the last views of a member that is cut off.
        let query = format!("SELECT {value} + 0 * count(*) AS n FROM airports");
        match (self, verb) {
            (Self::Zone, Verb::Create(_)) => {
                format!("INSERT INTO airports (code, time_zone) VALUES ('{name}', '{zone}')")
            }
            (Self::Zone, Verb::Set(_)) => {
                format!("UPDATE airports SET time_zone = '{zone}' WHERE code = '{name}'")
            }
            (Self::Zone, Verb::Drop) => format!("DELETE FROM airports WHERE code = '{name}'"),
            (Self::Zone, Verb::Select) => {
                format!("SELECT (time_zone <> '{zone}')::int FROM airports WHERE code = '{name}'")
            }
            (Self::Zone, Verb::Use) => format!(
                "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                 departure_time, arrival_time) VALUES ('{ZONE_CARRIER}', {}, '2027-01-10', '{name}', 'AMS', \
                 '2027-01-10 06:00Z', '2027-01-10 12:00Z') \
                 RETURNING CASE WHEN departure_utc_offset IN ({}, {}) THEN departure_utc_offset ELSE 0 END",
                1 + label % 9999,
                ZONES[0].1,
                ZONES[1].1
            ),
            (Self::Role, Verb::Create(_)) => format!("CREATE ROLE {name} {login}"),
            (Self::Role, Verb::Set(_)) => format!("ALTER ROLE {name} {login}"),
            (Self::Role, Verb::Drop) => format!("DROP ROLE {name}"),
            (Self::Role, Verb::Select) => {
                format!("SELECT rolcanlogin::int FROM pg_roles WHERE rolname = '{name}'")
            }
            (Self::Role, Verb::Use) => format!("\\connect - {name}"),
            (Self::View, Verb::Create(_)) => format!("CREATE VIEW {name} AS {query}"),
            (Self::View, Verb::Set(_)) => {
                format!("CREATE OR REPLACE VIEW {name} AS {query}")
            }
            (Self::View, Verb::Drop) => format!("DROP VIEW {name}"),
            (Self::View, Verb::Select | Verb::Use) => format!("SELECT n FROM {name}"),
        }
    }

    /// Returns the result of a verb, and the state after it.
    pub(super) fn execute(self, verb: Verb, state: State) -> (Prediction, State) {
        let changed = |after| (Ok(Reply::Count(usize::from(self == Self::Zone))), after);
        let number = |number: i64| Ok(Reply::Rows(vec![vec![number.into()]]));
        let error = |sqlstate| Err(Errors::from([sqlstate]));
        let prediction = match (self, verb, state) {
            (_, Verb::Create(value), None)
            | (_, Verb::Set(value), Some(_))
            | (Self::View, Verb::Set(value), None) => return changed(Some(value)),
            (_, Verb::Drop, Some(_)) => return changed(None),
            (Self::Zone, Verb::Create(_), _) => error("23505"),
            (Self::Role, Verb::Create(_), _) => error("42710"),
            (Self::View, Verb::Create(_), _) => error("42P07"),
            (Self::Zone, Verb::Use, _) => number(state.map_or(0, |it| ZONES[usize::from(it)].1)),
            (Self::Role, Verb::Use, Some(true)) => Ok(Reply::Count(0)),
            (Self::Role, Verb::Use, _) => error("28000"),
            (_, Verb::Select | Verb::Use, Some(value)) => number(value.into()),
            (Self::View, _, None) => error("42P01"),
            (_, Verb::Select, None) => Ok(Reply::Rows(Vec::new())),
            (Self::Zone, _, None) => Ok(Reply::Count(0)),
            (Self::Role, _, None) => error("42704"),
        };
        (prediction, state)
    }
}
