//! Resolves rotation names in COPY input. Names that differ only in whitespace and letter case denote the same
//! rotation.

use ring::digest::{SHA256, digest};
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Command, RotationId};
use rotabase_queries::error::{Result, error};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::Request;
use rustc_hash::{FxHashMap, FxHashSet};
use uuid::Uuid;

use super::converter::CopyConverter;
use crate::node::sqlstate;

/// Maps rotation names to ids during one COPY, for both existing and new rotations.
#[derive(Debug, Default)]
pub(super) struct RotationNames {
    /// The rotations found or created so far, by their exact name in the input.
    known: FxHashMap<String, RotationId>,
    /// All rotations by normalised name. It is loaded when an exact lookup first fails.
    folded: Option<FxHashMap<String, NameMatch>>,
}

/// Resolves the rotations that legs are assigned to, and creates those that do not exist.
#[derive(Debug, Default)]
pub(super) struct NamedRotations {
    names: RotationNames,
    /// The rotations identified by UUID that exist or are being created.
    known: FxHashSet<RotationId>,
    /// The new rotations that no command creates yet, each with its name.
    uncreated: FxHashMap<RotationId, Option<String>>,
    /// The names or ids of the created rotations.
    pub(super) created: Vec<String>,
}

impl NamedRotations {
    /// Resolves a rotation's UUID or name, and creates the rotation if it is new.
    pub(super) fn find_or_create(
        &mut self,
        converter: &mut CopyConverter,
        line: u64,
        text: &str,
    ) -> Result<RotationId> {
        let id = self.resolve(text, &converter.snapshot)?;
        self.create_if_new(converter, line, id).map(|()| id)
    }

    /// Resolves a rotation's UUID or name. A new rotation gets an id, but exists only after [`Self::create_if_new`].
    pub(super) fn resolve(&mut self, text: &str, snapshot: &Snapshot) -> Result<RotationId> {
        let trimmed = text.trim_matches(is_blank);
        if let Ok(id) = Uuid::parse_str(trimmed).map(RotationId) {
            if self.known.insert(id) && snapshot.rotation(id)?.is_none() {
                self.uncreated.entry(id).or_default();
            }
            return Ok(id);
        }
        if let Some(id) = self.names.find(text, snapshot)? {
            return Ok(id);
        }
        let id = unused_id(text, snapshot)?;
        self.names.create(text, id);
        self.uncreated.insert(id, Some(plain(trimmed)));
        Ok(id)
    }

    /// Sends the command that creates a resolved rotation, unless it exists.
    pub(super) fn create_if_new(
        &mut self,
        converter: &mut CopyConverter,
        line: u64,
        id: RotationId,
    ) -> Result<()> {
        let Some(name) = self.uncreated.remove(&id) else { return Ok(()) };
        self.created.push(name.clone().unwrap_or_else(|| id.to_string()));
        let version = name.is_some().then(Version::default);
        let request = Request::new(AggregateId::Rotation(id), Command::CreateRotation(name));
        converter.output.send(line, [request.expecting(version)])
    }
}

/// The rotations that share one normalised name.
#[derive(Debug)]
enum NameMatch {
    One(RotationId, String),
    /// The name is ambiguous. Holds two of the original names, for the error message.
    Several(String, String),
}

impl RotationNames {
    /// Finds a rotation by its exact name, or else by its normalised name. Fails if several rotations match.
    pub(super) fn find(&mut self, name: &str, snapshot: &Snapshot) -> Result<Option<RotationId>> {
        if let Some(id) = self.known.get(name) {
            return Ok(Some(*id));
        }
        let found = match snapshot.rotations_named(name, 2)?.as_slice() {
            [] => self.find_alike(name, snapshot)?,
            [id] => Some(*id),
            _ => return Err(sqlstate::ambiguous_rotation_name(name)),
        };
        if let Some(id) = found {
            self.known.insert(name.to_owned(), id);
        }
        Ok(found)
    }

    fn find_alike(&mut self, name: &str, snapshot: &Snapshot) -> Result<Option<RotationId>> {
        match self.folded(snapshot)?.get(&folded(name)) {
            None => Ok(None),
            Some(NameMatch::One(id, _)) => Ok(Some(*id)),
            Some(NameMatch::Several(one, other)) => Err(error!(
                CARDINALITY_VIOLATION,
                "rotation name \"{name}\" is ambiguous: it matches \"{one}\" and \"{other}\""
            )
            .with_hint("Use the rotation's exact name or its id.")),
        }
    }

    fn folded(&mut self, snapshot: &Snapshot) -> Result<&mut FxHashMap<String, NameMatch>> {
        if self.folded.is_none() {
            let mut all = FxHashMap::default();
            snapshot.visit_rotation_names(&mut |id, name| add(&mut all, id, name))?;
            self.folded = Some(all);
        }
        Ok(self.folded.get_or_insert_default())
    }

    /// Registers a new rotation, after [`Self::find`] has found none with this name.
    pub(super) fn create(&mut self, name: &str, id: RotationId) {
        self.known.insert(name.to_owned(), id);
        if let Some(all) = &mut self.folded {
            add(all, id, name);
        }
    }
}

fn add(all: &mut FxHashMap<String, NameMatch>, id: RotationId, name: &str) {
    let alike = all.entry(folded(name));
    alike
        .and_modify(|alike| {
            if let NameMatch::One(_, other) = alike {
                *alike = NameMatch::Several(std::mem::take(other), name.to_owned());
            }
        })
        .or_insert_with(|| NameMatch::One(id, name.to_owned()));
}

/// Returns the id for a new rotation with this name: the first one in a sequence derived from the name that has never
/// had events.
///
/// Two loads that create a rotation with the same name therefore address the same aggregate, and its shard accepts only
/// the first. The other load is recomputed and finds that rotation. Later ids are for a name whose rotation was deleted
/// or renamed.
pub(super) fn unused_id(name: &str, snapshot: &Snapshot) -> Result<RotationId> {
    let name = folded(name);
    let is_used = |generation: u64| -> Result<bool> {
        let id = AggregateId::Rotation(derived_id(&name, generation));
        Ok(snapshot.version(&id)? != Version::default())
    };
    // Generations are used in order, so an exponential and then a binary search find the first free one.
    let (mut low, mut free) = (0, 0);
    while is_used(free)? {
        (low, free) = (free + 1, 2 * free + 1);
    }
    while low < free {
        let middle = low.midpoint(free);
        if is_used(middle)? {
            low = middle + 1;
        } else {
            free = middle;
        }
    }
    Ok(derived_id(&name, free))
}

/// A UUID of version 8. It begins with the first bytes of the name, so that similar names are neighbours in the indexes.
/// Nodes of different releases have to derive the same ids.
fn derived_id(folded_name: &str, generation: u64) -> RotationId {
    const NAME_BYTES: usize = 4;
    let hash = digest(&SHA256, &[&generation.to_be_bytes(), folded_name.as_bytes()].concat());
    let mut bytes = [0; 16];
    let (prefix, rest) = bytes.split_at_mut(NAME_BYTES);
    prefix.iter_mut().zip(folded_name.bytes()).for_each(|(to, from)| *to = from);
    rest.iter_mut().zip(hash.as_ref()).for_each(|(to, from)| *to = *from);
    RotationId(uuid::Builder::from_custom_bytes(bytes).into_uuid())
}

/// Returns whether a character is whitespace or has zero width.
pub(super) fn is_blank(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{200b}' | '\u{2060}' | '\u{feff}')
}

/// Replaces every blank character with a plain space, so that the stored name can be typed as it appears.
fn plain(name: &str) -> String {
    name.chars().map(|it| if is_blank(it) { ' ' } else { it }).collect()
}

/// Normalises a name for comparison: converts it to lower case and removes blanks, except for one between two digits.
fn folded(name: &str) -> String {
    let mut folded = String::with_capacity(name.len());
    let mut blank = false;
    for character in name.chars().flat_map(char::to_lowercase) {
        if is_blank(character) {
            blank = true;
            continue;
        }
        if blank && character.is_numeric() && folded.ends_with(char::is_numeric) {
            folded.push(' ');
        }
        blank = false;
        folded.push(character);
    }
    folded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalised_names_ignore_whitespace_and_case() {
        for name in ["R 101", "r101", " R101\u{a0}", "R\u{a0}\u{feff}101"] {
            assert_eq!(folded(name), "r101");
        }
        // A blank between digits is significant.
        assert_ne!(folded("A 1 12"), folded("A 11 2"));
        assert_eq!(folded("ZÜRICH 1  2"), folded("Zürich 1 2"));
    }
}
