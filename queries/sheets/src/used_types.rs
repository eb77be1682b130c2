//! Selects the code to offer for an aircraft type, so that a fleet and its legs keep matching.

use std::collections::BTreeSet;

use rotabase_engine::schedule::AircraftType;
use rotabase_values::error::Result;

use crate::field::Field;
use crate::options::Lookup;
use crate::recognise::Recognised;
use crate::tables::{Kind, Table};
use crate::values::aircraft_types::{iata_code, is_common_type, without_winglets};
use crate::values::codes;

/// The types that a file must match: those of the fleet if it has only legs, and otherwise those of the legs.
#[derive(Default)]
pub(crate) struct UsedTypes(BTreeSet<AircraftType>);

impl UsedTypes {
    /// Reads stored rows only if the file has a type to translate.
    pub(crate) fn find(found: &[Recognised<'_>], lookup: Option<&dyn Lookup>) -> Result<Self> {
        let is_type =
            |field: &Field<'_>| field.column().is_some_and(|it| it.kind == Kind::AircraftType);
        let is_translatable = |field: &Field<'_>| {
            (is_type(field) || (field.column().is_none() && field.is_mostly(is_common_type)))
                && field.texts().any(|it| iata_code(it.text()).is_some())
        };
        let fields = |of_legs: bool| {
            let sheets =
                found.iter().filter(move |it| it.table().is_some_and(Table::has_legs) == of_legs);
            sheets.flat_map(|it| &it.fields)
        };

        let follows_legs = fields(false).any(is_translatable);
        let mut types = match lookup {
            Some(lookup) if follows_legs => lookup.leg_types()?,
            Some(lookup) if fields(true).any(is_translatable) => lookup.fleet_types()?,
            _ => BTreeSet::new(),
        };

        let own = fields(follows_legs).filter(|it| is_type(it)).flat_map(Field::texts);
        let untranslated = own.filter(|it| iata_code(it.text()).is_none());
        types.extend(untranslated.filter_map(|it| codes::aircraft_type(it.text())));
        Ok(Self(types))
    }

    /// Returns the code for an ICAO code or a model name: the one in use for that model, or else its IATA code.
    pub(crate) fn code_for(&self, text: &str) -> Option<&str> {
        let iata = iata_code(text)?;
        let is_alike = |code: &&str| {
            without_winglets(iata_code(code).unwrap_or(code)) == without_winglets(iata)
        };
        let alike = self.0.iter().map(AircraftType::as_str).filter(is_alike);
        Some(alike.min_by_key(|it| (!it.eq_ignore_ascii_case(text), *it != iata)).unwrap_or(iata))
    }
}
