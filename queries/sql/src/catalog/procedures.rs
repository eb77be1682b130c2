//! The table of the procedures that `CALL` runs. They are implemented in `database/src/statement/procedures/`.

use rotabase_executor::exec::AggregateKind::{self, Airplane, Airport, Flight, Rotation};
use rotabase_values::PgType::{
    Bool, Date, Int4, Int8, Interval, Jsonb, Text, TextArray, TimestampTz, Uuid, UuidArray,
};
use rotabase_values::functions::{Callee, Procedure};

use crate::utility::Privilege::{self, Delete, Insert, Select, Update};

/// Selects the implementation of a procedure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names match those of the procedures")]
pub enum ProcedureId {
    Undo,
    DelayLeg,
    ChainOpenLegs,
    AssignOpenRotations,
    ApplyFix,
    RepairRouting,
    FitOpenLegs,
    CreateScenario,
    DropScenario,
    DropScenarioChange,
    MergeScenario,
    PlanSeason,
}

/// A procedure's signature, and the conditions that `CALL` checks before it runs the procedure.
#[derive(Debug)]
pub struct ProcedureDefinition {
    /// The implementation.
    pub id: ProcedureId,
    /// The name and the parameters.
    pub signature: Procedure,
    /// The optional parameters whose default is not null, each with its SQL. The implementation receives null for an
    /// omitted argument, and applies the default itself.
    pub defaults: &'static [(&'static str, &'static str)],
    /// The privileges on tables that every call requires. The commands of a call may require more.
    pub privileges: &'static [(Privilege, &'static str)],
    /// The kinds of aggregates that a call counts as having read in full. It records its other reads one by one.
    pub reads: &'static [AggregateKind],
    /// Whether the procedure can run in a scenario.
    pub runs_in_scenario: bool,
}

const WHOLE_PLAN: &[AggregateKind] = &[Airport, Airplane, Rotation, Flight];

/// Returns the signatures of all procedures.
pub(crate) fn signatures() -> impl Iterator<Item = &'static Procedure> {
    PROCEDURES.iter().map(|it| &it.signature)
}

/// The parameters of `suggest_fixes`, the only function of Rotabase that accepts named arguments.
pub(crate) const FIX_PARAMETERS: &[&str] = &["kind", "leg_id", "max_delay", "not_before"];

/// Returns the name of an input parameter, if the catalog shows one.
pub(crate) fn input_name(callee: Callee, place: usize) -> Option<&'static str> {
    match callee {
        Callee::Procedure(it) => Some(it.argument_names[place]),
        _ => (callee.name() == "suggest_fixes").then(|| FIX_PARAMETERS[place]),
    }
}

/// Returns the SQL for the default of an optional parameter.
pub(crate) fn default_of(procedure: &Procedure, parameter: &str) -> &'static str {
    let definition = PROCEDURES.iter().find(|it| it.signature.oid == procedure.oid);
    let mut defaults = definition.into_iter().flat_map(|it| it.defaults);
    defaults.find(|(name, _)| *name == parameter).map_or("NULL", |(_, sql)| sql)
}

/// All procedures. They are in `public`, so that `\df` shows them.
pub(crate) static PROCEDURES: &[ProcedureDefinition] = &[
    ProcedureDefinition {
        id: ProcedureId::Undo,
        signature: Procedure {
            oid: 16950,
            name: "undo",
            arguments: &[UuidArray],
            argument_names: &["changes"],
            optional: 0,
            variadic: true,
            description: "Undoes changes by restoring the values that they replaced.",
        },
        defaults: &[],
        privileges: &[],
        reads: WHOLE_PLAN,
        runs_in_scenario: false,
    },
    ProcedureDefinition {
        id: ProcedureId::DelayLeg,
        signature: Procedure {
            oid: 16951,
            name: "delay_leg",
            arguments: &[Uuid, Interval, Bool],
            argument_names: &["leg_id", "by", "propagate"],
            optional: 1,
            variadic: false,
            description: "Moves a leg in time and propagates a delay to following legs as minimum ground times require.",
        },
        defaults: &[("propagate", "true")],
        privileges: &[(Select, "legs"), (Update, "legs")],
        reads: &[Airport, Airplane],
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::ChainOpenLegs,
        signature: Procedure {
            oid: 16952,
            name: "chain_open_legs",
            arguments: &[Text, Date, Date],
            argument_names: &["carrier", "from_day", "to_day"],
            optional: 3,
            variadic: false,
            description: "Chains open legs into new rotations.",
        },
        defaults: &[],
        privileges: &[(Select, "legs"), (Update, "legs"), (Insert, "rotations")],
        reads: WHOLE_PLAN,
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::AssignOpenRotations,
        signature: Procedure {
            oid: 16953,
            name: "assign_open_rotations",
            arguments: &[],
            argument_names: &[],
            optional: 0,
            variadic: false,
            description: "Assigns rotations that have no airplane to available airplanes.",
        },
        defaults: &[],
        privileges: &[(Select, "legs"), (Insert, "airplane_rotations")],
        reads: &[Airport, Airplane, Rotation],
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::ApplyFix,
        signature: Procedure {
            oid: 16954,
            name: "apply_fix",
            arguments: &[Jsonb],
            argument_names: &["fix"],
            optional: 0,
            variadic: false,
            description: "Applies a fix that suggest_fixes has returned.",
        },
        defaults: &[],
        privileges: &[(Select, "legs"), (Update, "legs")],
        reads: &[],
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::RepairRouting,
        signature: Procedure {
            oid: 16955,
            name: "repair_routing",
            arguments: &[TimestampTz, TimestampTz, TextArray, Interval, TextArray, Int4, UuidArray],
            argument_names: &[
                "from_time",
                "to_time",
                "aircraft_types",
                "max_delay",
                "registrations",
                "ferry_cost",
                "keep",
            ],
            optional: 5,
            variadic: false,
            description: "Reassigns and delays the legs in a window of time, to end violations \
                          and to assign open legs.",
        },
        defaults: &[("max_delay", "'00:00:00'::interval"), ("ferry_cost", "10000")],
        privileges: &[(Select, "legs"), (Update, "legs")],
        reads: WHOLE_PLAN,
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::FitOpenLegs,
        signature: Procedure {
            oid: 16960,
            name: "fit_open_legs",
            arguments: &[TimestampTz, TimestampTz, TextArray, UuidArray],
            argument_names: &["from_time", "to_time", "aircraft_types", "keep"],
            optional: 2,
            variadic: false,
            description: "Assigns the open legs in a window of time to airplanes, without adding a violation.",
        },
        defaults: &[],
        privileges: &[(Select, "legs"), (Update, "legs")],
        reads: WHOLE_PLAN,
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::PlanSeason,
        signature: Procedure {
            oid: 16961,
            name: "plan_season",
            arguments: &[TimestampTz, TimestampTz, TextArray, Bool, Int4, UuidArray],
            argument_names: &[
                "from_time",
                "to_time",
                "aircraft_types",
                "replan",
                "ferry_cost",
                "keep",
            ],
            optional: 6,
            variadic: false,
            description: "Assigns the legs without an airplane to the airplanes of their type, in weekly rotations. Can also move assigned legs and add ferry flights.",
        },
        defaults: &[("replan", "false")],
        privileges: &[(Select, "legs"), (Update, "legs")],
        reads: WHOLE_PLAN,
        runs_in_scenario: true,
    },
    ProcedureDefinition {
        id: ProcedureId::CreateScenario,
        signature: Procedure {
            oid: 16956,
            name: "create_scenario",
            arguments: &[Text, Text],
            argument_names: &["name", "comment"],
            optional: 1,
            variadic: false,
            description: "Creates an empty scenario.",
        },
        defaults: &[],
        privileges: &[(Insert, "scenarios")],
        reads: &[],
        runs_in_scenario: false,
    },
    ProcedureDefinition {
        id: ProcedureId::DropScenario,
        signature: Procedure {
            oid: 16957,
            name: "drop_scenario",
            arguments: &[Text],
            argument_names: &["name"],
            optional: 0,
            variadic: false,
            description: "Removes a scenario and its changes.",
        },
        defaults: &[],
        privileges: &[(Delete, "scenarios")],
        reads: &[],
        runs_in_scenario: false,
    },
    ProcedureDefinition {
        id: ProcedureId::DropScenarioChange,
        signature: Procedure {
            oid: 16958,
            name: "drop_scenario_change",
            arguments: &[Text, Text, Text],
            argument_names: &["name", "relation", "key"],
            optional: 0,
            variadic: false,
            description: "Removes the change of one row from a scenario.",
        },
        defaults: &[],
        privileges: &[(Update, "scenarios")],
        reads: &[],
        runs_in_scenario: false,
    },
    ProcedureDefinition {
        id: ProcedureId::MergeScenario,
        signature: Procedure {
            oid: 16959,
            name: "merge_scenario",
            arguments: &[Text, Int8],
            argument_names: &["name", "version"],
            optional: 1,
            variadic: false,
            description: "Applies the changes of a scenario to the plan, and empties the scenario.",
        },
        defaults: &[],
        privileges: &[(Update, "scenarios")],
        reads: WHOLE_PLAN,
        runs_in_scenario: false,
    },
];
