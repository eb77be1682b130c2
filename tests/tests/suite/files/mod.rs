//! Imports, exports and checks of SSIM files, messages and sheets.

mod check;
mod copy;
mod encodings;
mod file_faults;
mod known_airports;
pub(super) mod messages;
mod reloads;
mod schedule_files;
mod spreadsheets;
mod ssim_variants;
mod truncate_filings;
mod weekly;
mod weekly_conflicts;

super::transcripts! {
    affected_edits, bad_records, bad_rows,
    carriers, complete_sheet_warnings, complete_sheets, csv_files, edited_exports, findings,
    fleet_positions, former_places, import_conflicts, next_versions,
    known_airports, known_zones, leg_details, leg_matching, message_actions, message_conflicts,
    message_details, message_merging, message_reasons,
    message_times, moved_checks, night_flights, operating_carrier, other_nights, partial_sheets,
    sheet_questions, whole_exports,
}
