//! Former names of this module's public items, kept for programs written against earlier releases.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::env::{Clock, Random};
use rotabase_queries::error::Result;

use super::{Survivor, SurvivorKind};

/// The former name of [`Backup`](super::Backup).
#[deprecated(note = "use `Backup`")]
pub type Copy = super::Backup;

/// The former name of [`BackupError`](super::BackupError).
#[deprecated(note = "use `BackupError`")]
pub type CopyError = super::BackupError;

/// The former name of [`BackupState`](super::BackupState).
#[deprecated(note = "use `BackupState`")]
pub type Saved = super::BackupState;

/// The former name of [`CompletenessRecord`](crate::state::node::completeness::CompletenessRecord).
#[deprecated(note = "use `CompletenessRecord`")]
pub type Complete = crate::state::node::completeness::CompletenessRecord;

/// The former name of [`RecoveryTarget`](super::RecoveryTarget).
#[deprecated(note = "use `RecoveryTarget`")]
pub type Until = super::RecoveryTarget;

/// The former name of [`RestoreTarget`](super::RestoreTarget).
#[deprecated(note = "use `RestoreTarget`")]
pub type Wanted = super::RestoreTarget;

impl SurvivorKind {
    /// The former name of [`Self::SingleNode`].
    #[deprecated(note = "use `SingleNode`")]
    #[expect(non_upper_case_globals, reason = "it was a variant")]
    pub const Alone: Self = Self::SingleNode;
}

/// The former name of [`inspect_directory`](super::inspect_directory).
#[deprecated(note = "use `inspect_directory`")]
pub fn examine(data: &Path) -> Result<Survivor> {
    super::inspect_directory(data)
}

/// The former name of [`convert_to_single_node`](super::convert_to_single_node).
#[deprecated(note = "use `convert_to_single_node`")]
pub async fn make_database(data: &Path, clock: Arc<dyn Clock>, random: &dyn Random) -> Result<()> {
    super::convert_to_single_node(data, clock, random).await
}
