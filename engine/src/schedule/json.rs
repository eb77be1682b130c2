//! Renders event payloads as JSON for `events.payload`. Keys are the SQL column names, in `jsonb` order (by length,
//! then bytewise).

use super::{Event, FiledLegs, FilingLayer, Leg, LegField, RotationId, RowKey, RowState};

/// Appends the payload of an event as a JSON object, in the form in which PostgreSQL prints `jsonb`.
pub fn payload_json(event: &Event, out: &mut String) {
    payload(event).write(out);
}

fn payload(event: &Event) -> Object {
    let mut object = Object { fields: Vec::new() };
    match event {
        Event::AirportRegistered { minimum_ground_time }
        | Event::AirportMinimumGroundTimeChanged { minimum_ground_time } => {
            object.text("minimum_ground_time", minimum_ground_time);
        }
        Event::AirportTimeZoneChanged { time_zone } => {
            object.optional("time_zone", time_zone.as_ref());
        }
        Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
        | Event::AirplaneChanged { aircraft_type, minimum_ground_time } => {
            object.optional("aircraft_type", aircraft_type.as_ref());
            object.text("minimum_ground_time", minimum_ground_time);
        }
        Event::AirportRemoved
        | Event::AirplaneRemoved
        | Event::RotationRemoved
        | Event::KeyRecorded
        | Event::ScenarioMerged
        | Event::ScenarioDropped => {}

        Event::ScenarioCreated(scenario) => {
            object.text("name", &scenario.name);
            object.optional("comment", scenario.comment.as_ref());
        }
        Event::ScenarioEntryStored(entry) => {
            object.row_key(entry.key);
            object.row("before", entry.before.as_ref());
            object.row("after", entry.after.as_ref());
        }
        Event::ScenarioEntryRemoved(key) => object.row_key(*key),

        Event::RotationAssigned { rotation, .. } | Event::RotationUnassigned { rotation, .. } => {
            object.text("rotation_id", rotation);
        }
        Event::RotationCreated { name } | Event::RotationRenamed { name } => {
            object.optional("name", name.as_ref());
        }

        Event::LegAdded(leg)
        | Event::LegRescheduled(leg)
        | Event::OpenLegScheduled(leg)
        | Event::OpenLegRescheduled(leg)
        | Event::LegRedesignated(leg)
        | Event::OpenLegRedesignated(leg) => {
            leg_fields(leg, &mut object);
        }
        Event::Revised { revision } => object.number("revision", *revision),
        Event::LegRemoved { id } | Event::OpenLegCancelled { id } => object.text("id", id),
        Event::FlightFiled(filing) => {
            let legs = filing.legs().expect("validated during decoding");
            let legs: Vec<String> = legs.iter().map(filed_legs).collect();
            object.fields.push(("legs", format!("[{}]", legs.join(", "))));
        }

        Event::MaintenancePeriodAdded(period) | Event::MaintenancePeriodChanged(period) => {
            object.text("id", &period.id);
            object.optional("airport", period.airport);
            object.text("starts_at", &period.time.departure());
            object.text("ends_at", &period.time.arrival());
            object.optional("description", period.description.as_ref());
            object.number("revision", period.revision);
        }
        Event::MaintenancePeriodRemoved { id } => object.text("id", id),
        Event::GroundTimeRuleAdded(rule) | Event::GroundTimeRuleChanged(rule) => {
            object.text("aircraft_type", &rule.aircraft_type);
            object.text("minimum_ground_time", &rule.minimum_ground_time);
            object.number("revision", rule.revision);
        }
        Event::GroundTimeRuleRemoved { aircraft_type } => {
            object.text("aircraft_type", aircraft_type);
        }
    }
    object
}

/// Appends a row in the form of the histories: the payload of the event that would create it, with its rotations or time
/// zone. The revision only counts changes, and is omitted.
pub fn row_json(row: &RowState, out: &mut String) {
    let mut object = payload(&match row.clone() {
        RowState::Airport { minimum_ground_time, .. } => {
            Event::AirportRegistered { minimum_ground_time }
        }
        RowState::Airplane { aircraft_type, minimum_ground_time, .. } => {
            Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
        }
        RowState::Rotation { name, .. } => Event::RotationCreated { name },
        RowState::Leg(_, leg) => Event::LegAdded(leg),
        RowState::Child(row) => row.added(),
        RowState::Filing(filing) => Event::FlightFiled(filing),
    });
    match row {
        RowState::Airport { time_zone: Some(zone), .. } => object.text("time_zone", zone),
        RowState::Airplane { rotations, .. } => {
            // A history lists the oldest assignment first, so that assigning another rotation does not change this field.
            object.optional("rotation_id", rotations.first());
            if rotations.len() > 1 {
                let ids: Vec<String> = rotations.iter().map(|id| quoted(&id.to_string())).collect();
                object.fields.push(("rotations", format!("[{}]", ids.join(", "))));
            }
        }
        RowState::Leg(rotation, _) => object.optional("rotation_id", *rotation),
        _ => {}
    }
    object.fields.retain(|(key, _)| *key != "revision");
    object.write(out);
}

/// Appends a leg with its rotation and all its fields, in the same form.
pub fn leg_json(leg: &Leg, rotation: Option<RotationId>, out: &mut String) {
    let mut object = Object { fields: Vec::new() };
    all_leg_fields(leg, &mut object);
    object.optional("rotation_id", rotation);
    object.write(out);
}

fn all_leg_fields(leg: &Leg, object: &mut Object) {
    object.text("id", &leg.id);
    object.fields.extend(LegField::ALL.iter().map(|it| (it.name(), it.json(leg).to_string())));
    object.number("revision", leg.revision);
}

fn leg_fields(leg: &Leg, object: &mut Object) {
    all_leg_fields(leg, object);
    // Omit default values, so that events written before these fields existed render as before.
    let defaults = [("operating_carrier", "null"), ("revision", "1")];
    object.fields.retain(|(key, value)| !defaults.contains(&(*key, value.as_str())));
}

/// Renders a run as its first leg plus its last day and number of days.
fn filed_legs(filed: &FiledLegs) -> String {
    let mut object = Object { fields: Vec::new() };
    leg_fields(&filed.leg, &mut object);
    object.optional("last_day_of_origin", filed.days.last());
    if let Some(layer) = FilingLayer::split(&filed.attributes).0.name() {
        object.text("layer", &layer);
    }
    object.fields.push(("days", filed.days.len().to_string()));
    let mut out = String::new();
    object.write(&mut out);
    out
}

/// A JSON object under construction, with its values already rendered.
struct Object {
    fields: Vec<(&'static str, String)>,
}

impl Object {
    fn number(&mut self, key: &'static str, value: impl ToString) {
        self.fields.push((key, value.to_string()));
    }

    fn text(&mut self, key: &'static str, value: &impl ToString) {
        self.fields.push((key, quoted(&value.to_string())));
    }

    fn optional(&mut self, key: &'static str, value: Option<impl ToString>) {
        self.fields.push((
            key,
            value.map_or_else(|| "null".to_owned(), |value| quoted(&value.to_string())),
        ));
    }

    fn row_key(&mut self, key: RowKey) {
        self.text("relation", &key.table());
        self.text("key", &key);
    }

    fn row(&mut self, key: &'static str, row: Option<&RowState>) {
        let mut text = String::new();
        match row {
            Some(row) => row_json(row, &mut text),
            None => text.push_str("null"),
        }
        self.fields.push((key, text));
    }

    fn write(mut self, out: &mut String) {
        self.fields.sort_by_key(|(key, _)| (key.len(), *key));
        out.push('{');
        let mut separator = "";
        for (key, value) in &self.fields {
            out.push_str(separator);
            out.push('"');
            out.push_str(key);
            out.push_str("\": ");
            out.push_str(value);
            separator = ", ";
        }
        out.push('}');
    }
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("every string has a JSON form")
}
