//! The signatures of the procedures that `CALL` runs. They are implemented in `database/src/procedures/`.

use crate::types::PgType::{Date, Interval, Text, Uuid, UuidArray};
use crate::types::functions::Procedure;

/// All procedures. They are in `public`, so that `\df` shows them.
pub(crate) static PROCEDURES: &[Procedure] = &[
    Procedure {
        oid: 16950,
        name: "undo",
        arguments: &[UuidArray],
        argument_names: &["changes"],
        optional: 0,
        variadic: true,
        description: "Takes changes back: what each of them set is again as it was before.",
    },
    Procedure {
        oid: 16951,
        name: "delay_leg",
        arguments: &[Uuid, Interval],
        argument_names: &["leg_id", "by"],
        optional: 0,
        variadic: false,
        description: "Moves a leg, and those behind it as far as minimum ground times need.",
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
        description: "Gives rotations without an airplane to airplanes that are free then.",
    },
];
