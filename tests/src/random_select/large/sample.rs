//! The sample of legs from which literals are drawn.

use super::super::{Generator, Ty};

/// Selects a sample of the assigned legs, in the format that [`SampleLeg::from_fields`] reads. The session's time zone
/// must be UTC.
pub const SAMPLE_QUERY: &str = "SELECT l.id, l.rotation_id, r.name, p.registration, l.carrier, l.flight_number, \
    l.departure_airport, l.arrival_airport, l.departure_time, coalesce(l.aircraft_type, '320'), \
    l.day_of_origin, l.day_of_origin + 1, l.day_of_origin + 7, l.day_of_origin + 30 \
    FROM legs l JOIN rotations r ON r.id = l.rotation_id JOIN airplanes p ON p.rotation_id = l.rotation_id \
    WHERE r.name IS NOT NULL \
    ORDER BY md5(l.carrier || l.flight_number || l.departure_airport || l.day_of_origin::text), l.id, p.registration \
    LIMIT 200";

/// A leg of the schedule with its rotation and airplane. Each field is an SQL literal.
#[derive(Clone, Debug)]
pub struct SampleLeg {
    pub(super) id: String,
    pub(super) rotation_id: String,
    pub(super) rotation_name: String,
    pub(super) registration: String,
    pub(super) carrier: String,
    pub(super) flight_number: String,
    pub(super) departure_airport: String,
    pub(super) arrival_airport: String,
    pub(super) departure_time: String,
    pub(super) aircraft_type: String,
    pub(super) day: String,
    pub(super) day_later: String,
    pub(super) week_later: String,
    pub(super) month_later: String,
}

impl SampleLeg {
    /// Reads a row of [`SAMPLE_QUERY`] in text format.
    pub fn from_fields(fields: &[&str]) -> Self {
        let quoted = |at: usize| format!("'{}'", fields[at].replace('\'', "''"));
        Self {
            id: quoted(0),
            rotation_id: quoted(1),
            rotation_name: quoted(2),
            registration: quoted(3),
            carrier: quoted(4),
            flight_number: fields[5].to_owned(),
            departure_airport: quoted(6),
            arrival_airport: quoted(7),
            departure_time: quoted(8),
            aircraft_type: quoted(9),
            day: quoted(10),
            day_later: quoted(11),
            week_later: quoted(12),
            month_later: quoted(13),
        }
    }
}

impl Generator {
    /// Returns the leg that the statement's restrictions match.
    pub(super) fn anchor(&self) -> SampleLeg {
        self.sample[0].clone()
    }

    /// Picks any leg of the sample.
    pub(super) fn sampled_leg(&mut self) -> SampleLeg {
        let at = self.below(self.sample.len());
        self.sample[at].clone()
    }

    /// Draws a literal from the sample. Returns `None` if there is no sample or it has no values of the type.
    pub(in super::super) fn sampled_literal(&mut self, ty: Ty) -> Option<String> {
        if self.sample.is_empty() {
            return None;
        }
        let leg = self.sampled_leg();
        Some(match ty {
            Ty::Text => {
                let texts = [leg.departure_airport, leg.arrival_airport, leg.aircraft_type];
                format!("{}::text", self.pick(&texts))
            }
            Ty::Uuid => format!("{}::uuid", self.pick(&[leg.id, leg.rotation_id])),
            Ty::Date => format!("{}::date", leg.day),
            Ty::Time => format!("{}::timestamptz", leg.departure_time),
            _ => return None,
        })
    }
}
