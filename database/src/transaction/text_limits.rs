//! The limits of the texts that any kind of statement can store: the names of rotations and the metadata of a change.

use rotabase_engine::entry::{EntryBuilder, EntryError, METADATA_BYTES_MAX, Metadata};
use rotabase_engine::schedule::Command;
use rotabase_queries::error::{Result, error};

/// The maximum length of a rotation's name, in bytes. Its index key then has 65,535 bytes.
const ROTATION_NAME_BYTES_MAX: usize = 65_516;

/// The number of characters that an error shows of a name.
const SHOWN_CHARACTERS: usize = 40;

/// Fails with 54000 if a command gives a rotation a name that is too long.
pub(super) fn check_rotation_name(command: &Command) -> Result<()> {
    let (Command::CreateRotation(Some(name)) | Command::RenameRotation(Some(name))) = command
    else {
        return Ok(());
    };
    if name.len() <= ROTATION_NAME_BYTES_MAX {
        return Ok(());
    }
    let start: String = name.chars().take(SHOWN_CHARACTERS).collect();
    Err(error!(PROGRAM_LIMIT_EXCEEDED, "rotation name is too long")
        .with_detail(format!(
            "The name that starts with {start:?} has {} bytes, \
             and the limit is {ROTATION_NAME_BYTES_MAX} bytes.",
            name.len()
        ))
        .with_hint("Shorten the name. In a CSV file, look for a stray quotation mark before it."))
}

/// Fails with 54000 if a log entry cannot hold the metadata.
pub(super) fn check_metadata(metadata: &Metadata) -> Result<()> {
    let Metadata { user, application, correlation, transaction, note, undoes, idempotency_key } =
        metadata;
    let length = |text: Option<&String>| text.map_or(0, String::len);
    let parts = [
        (user.len(), "the role name"),
        (application.len(), "application_name"),
        (length(correlation.as_ref()), "rotabase.correlation_id"),
        (length(note.as_ref()), "rotabase.note"),
        (length(idempotency_key.as_ref()), "rotabase.idempotency_key"),
        (size_of_val(&**undoes), "the list of changes to undo"),
    ];
    // Every write passes this check, so encode only metadata that is near the limit.
    if parts.iter().map(|(bytes, _)| bytes).sum::<usize>() <= METADATA_BYTES_MAX / 2 {
        return Ok(());
    }
    // A transaction without an id gets one when it is stored.
    let transaction = Some(transaction.unwrap_or_default());
    let encoded = EntryBuilder::new().metadata(&Metadata { transaction, ..metadata.clone() });
    let Err(EntryError::MetadataTooLong(total)) = encoded else { return Ok(()) };
    let (bytes, longest) = parts.into_iter().max().unwrap_or_default();
    Err(error!(PROGRAM_LIMIT_EXCEEDED, "{longest} is too long to be stored with the change")
        .with_detail(format!(
            "It has {bytes} bytes. The metadata of the change has {total} bytes in all, \
             and the limit is {METADATA_BYTES_MAX} bytes."
        ))
        .with_hint(format!("Shorten {longest}.")))
}
