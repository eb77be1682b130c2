//! Names the business facts in the difference between two states of a leg.

use rotabase_engine::schedule::LegField;

use super::related::FeedLeg;

/// A fact that follows from the fields of a leg.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldFact {
    Retimed,
    Rerouted,
    Renumbered,
    TypeChanged,
    ServiceChanged,
}

impl FieldFact {
    fn of(field: LegField) -> Option<Self> {
        use LegField as F;

        match field {
            F::DayOfOrigin | F::DepartureTime | F::ArrivalTime => Some(Self::Retimed),
            F::DepartureAirport | F::ArrivalAirport => Some(Self::Rerouted),
            F::Carrier | F::FlightNumber | F::Suffix => Some(Self::Renumbered),
            F::AircraftType => Some(Self::TypeChanged),
            F::ServiceType | F::OperatingCarrier => Some(Self::ServiceChanged),
            F::DepartureUtcOffset
            | F::ArrivalUtcOffset
            | F::LegSequence
            | F::ItineraryVariation
            | F::IsPinned => None,
        }
    }
}

/// Returns the facts of a change, in the order that the manual lists.
pub(super) fn facts(before: Option<&FeedLeg>, after: Option<&FeedLeg>) -> Vec<&'static str> {
    let Some(before) = before else { return vec!["scheduled"] };
    let Some(after) = after else { return vec!["cancelled"] };

    let holds = |fact| {
        let mut fields = LegField::ALL.iter().filter(|it| FieldFact::of(**it) == Some(fact));
        fields.any(|field| field.differs(&before.leg, &after.leg))
    };
    let all = [
        ("retimed", holds(FieldFact::Retimed)),
        ("rerouted", holds(FieldFact::Rerouted)),
        ("renumbered", holds(FieldFact::Renumbered)),
        ("type_changed", holds(FieldFact::TypeChanged)),
        ("service_changed", holds(FieldFact::ServiceChanged)),
        ("rotation_changed", before.rotation != after.rotation),
        ("airplane_changed", before.registrations != after.registrations),
        ("seats_changed", before.filed_seats != after.filed_seats && after.filed_seats.is_some()),
    ];
    all.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name).collect()
}
