//! The terms under which a file is merged into the flights of one carrier.

use super::coverage::Coverage;

/// The merge options for the flights of one carrier.
#[derive(Clone, Debug, Default)]
pub(super) struct MergeOptions {
    /// Whether the file overrides planners' edits even where it agrees with the last file.
    pub(super) overwrite: bool,
    /// Whether legs from earlier files that this one lacks are cancelled.
    pub(super) replace: bool,
    /// Whether the carrier has no stored legs in the file's periods, so that its deleted legs load again.
    pub(super) is_wiped: bool,
    pub(super) coverage: Coverage,
}
