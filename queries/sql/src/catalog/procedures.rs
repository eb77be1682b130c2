//! The signatures of the procedures that `CALL` runs. They are implemented in `database/src/statement/procedures/`.

use rotabase_values::PgType::{
    Date, Interval, Jsonb, Text, TextArray, TimestampTz, Uuid, UuidArray,
};
use rotabase_values::functions::Procedure;

/// All procedures. They are in `public`, so that `\df` shows them.
pub(crate) static PROCEDURES: &[Procedure] = &[
    Procedure {
        oid: 16950,
        name: "undo",
        arguments: &[UuidArray],
        argument_names: &["changes"],
        optional: 0,
        variadic: true,
        description: "Undoes changes by restoring the values that they replaced.",
    },
    Procedure {
        oid: 16951,
        name: "delay_leg",
        arguments: &[Uuid, Interval],
        argument_names: &["leg_id", "by"],
        optional: 0,
        variadic: false,
        description: "Moves a leg in time and propagates a delay to following legs as minimum ground times require.",
    },
    Procedure {
        oid: 16952,
        name: "chain_open_legs",
        arguments: &[Text, Date, Date],
        argument_names: &["carrier", "from_day", "to_day"],
        optional: 3,
        variadic: false,
        description: "Chains open legs into new rotations.",
    },
    Procedure {
        oid: 16953,
        name: "assign_open_rotations",
        arguments: &[],
        argument_names: &[],
        optional: 0,
        variadic: false,
        description: "Assigns rotations that have no airplane to available airplanes.",
    },
    Procedure {
        oid: 16954,
        name: "apply_fix",
        arguments: &[Jsonb],
        argument_names: &["fix"],
        optional: 0,
        variadic: false,
        description: "Applies a fix that suggest_fixes has returned.",
    },
    Procedure {
        oid: 16955,
        name: "repair_routing",
        arguments: &[TimestampTz, TimestampTz, TextArray],
        argument_names: &["from_time", "to_time", "aircraft_types"],
        optional: 1,
        variadic: false,
        description: "Reassigns the legs in a window of time, to end violations and to fit open legs.",
    },
];
