//! Violations, planning procedures, scenarios and undo.

mod answer_key;
mod automatic_planning;
pub(super) mod exact_verdicts;
mod flight_series;
mod house_rules;
mod long_assignments;
mod main_workflow;
mod pinned_by_upgrade;
mod planning_procedures;
pub(super) mod routing;
mod scenario_selection;
mod scenarios;
mod undo;
mod verdicts;
mod whole_job;

super::transcripts! {
    closures, ferry_times, fixes_and_repairs, house_rules, kept_legs, maintenance, missing_facts, pins,
    planning_procedures, planning_views,
    scenario_merges, scenario_moves, scenarios, season, season_options, unassigned_legs, undo, undo_combinations,
    violations, waves,
}
