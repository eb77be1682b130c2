//! The warning for an SSIM export that pairs a planner's aircraft type with the seats of the filed type.

use rotabase_engine::schedule::Leg;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::types::wording::first_lines;
use rotabase_ssim::ERRORS_MAX;

use crate::state::session::api::{Notice, Severity};
use crate::state::sqlstate::describe;

/// The exported legs whose seats were filed for another aircraft type.
#[derive(Default)]
pub(super) struct StaleSeats {
    /// The descriptions of the first [`ERRORS_MAX`] legs.
    first: Vec<String>,
    count: usize,
}

impl StaleSeats {
    pub(super) fn add(&mut self, leg: &Leg) {
        self.count += 1;
        if self.first.len() < ERRORS_MAX {
            self.first.push(describe(leg));
        }
    }

    pub(super) fn warning(self) -> Option<Notice> {
        if self.count == 0 {
            return None;
        }
        let message = "legs are exported with the seats of their former aircraft type";
        let legs = first_lines(self.first, self.count);
        let error = SqlError::new(SqlState::WARNING, message)
            .with_detail(format!("Legs whose type differs from the filed one:\n{legs}"))
            .with_hint("Import a file or an EQT message with the new type and its configuration.");
        Some(Notice { severity: Severity::Warning, error })
    }
}
