//! A compact, append-only list of row changes in key order. The bulk fold produces it, and never looks rows up in it.

/// Row changes with unique keys, in ascending key order. The total size must stay below 4 GB.
#[derive(Debug, Default)]
pub(crate) struct SortedChanges {
    changes: Vec<ChangeHeader>,
    /// The concatenated keys and values, in the order of `changes`.
    bytes: Vec<u8>,
}

/// The offset and key length of a change. Its value extends to the start of the next change.
#[derive(Clone, Copy, Debug)]
struct ChangeHeader {
    start: u32,
    key: u16,
    is_removal: bool,
}

impl SortedChanges {
    /// Creates an empty list with capacity for `changes` changes and `bytes` bytes of keys and values.
    pub(crate) fn with_capacity(changes: usize, bytes: usize) -> Self {
        Self { changes: Vec::with_capacity(changes), bytes: Vec::with_capacity(bytes) }
    }

    /// Sets the value at `key`, which must be greater than all previous keys.
    pub(crate) fn put(&mut self, key: &[u8], value: &[u8]) {
        self.put_with(key, |out| out.extend_from_slice(value));
    }

    /// Like [`Self::put`], but `write` appends the value to the buffer.
    pub(crate) fn put_with(&mut self, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
        self.push(key, false);
        write(&mut self.bytes);
    }

    /// Deletes the row at `key`, which must be greater than all previous keys.
    pub(crate) fn delete(&mut self, key: &[u8]) {
        self.push(key, true);
    }

    fn push(&mut self, key: &[u8], is_removal: bool) {
        let start = u32::try_from(self.bytes.len()).expect("a batch is below 4 GB");
        let length = u16::try_from(key.len()).expect("keys are short");
        self.bytes.extend_from_slice(key);
        self.changes.push(ChangeHeader { start, key: length, is_removal });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.changes.len()
    }

    /// Returns the key and value of the change at an index. The value is `None` for a deletion.
    pub(crate) fn get(&self, number: usize) -> Option<(&[u8], Option<&[u8]>)> {
        let change = self.changes.get(number)?;
        let start = usize_of(change.start);
        let end =
            self.changes.get(number + 1).map_or(self.bytes.len(), |next| usize_of(next.start));
        let (key, value) = self.bytes[start..end].split_at(usize::from(change.key));
        Some((key, (!change.is_removal).then_some(value)))
    }

    /// Returns the changes in key order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> + Clone {
        (0..self.len()).map_while(|number| self.get(number))
    }
}

fn usize_of(number: u32) -> usize {
    usize::try_from(number).expect("usize has 32 bits or more")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_returned_in_order() {
        let mut run = SortedChanges::default();
        assert!(run.is_empty() && run.iter().next().is_none());
        run.put(b"a", b"1");
        run.delete(b"b");
        run.put(b"c", b"");
        run.put_with(b"d", |out| out.extend_from_slice(b"22"));
        let all: Vec<(&[u8], Option<&[u8]>)> = run.iter().collect();
        let expected: [(&[u8], Option<&[u8]>); 4] =
            [(b"a", Some(b"1")), (b"b", None), (b"c", Some(b"")), (b"d", Some(b"22"))];
        assert_eq!(all, expected);
    }
}
