//! The value of a key. It is in memory or, for file chunks, in the caller's [`ContentStore`].
//!
//! A value's location is not part of the replicated state: results, hashes and snapshots are the same either way.

use std::{fmt::Debug, io, ops::Range, sync::Arc};

use bytes::Bytes;

/// Keeps file content outside memory.
pub trait ContentStore {
    /// Stores a copy of `content`. Returns `None` if the content should stay in memory.
    fn store(&self, content: &[u8]) -> Option<Arc<dyn StoredContent>>;
}

/// Content in a [`ContentStore`]. Dropping it frees its space.
pub trait StoredContent: Debug + Send + Sync {
    /// The content's length in bytes.
    fn length(&self) -> usize;

    /// Reads a range, which must lie within the content.
    ///
    /// # Errors
    /// The content cannot be read, or is damaged.
    fn read(&self, range: Range<usize>) -> io::Result<Bytes>;
}

/// The value of one version of a key. Cheap to clone; it stays readable after the key was deleted.
#[derive(Clone, Debug)]
pub enum Value {
    /// In memory.
    Resident(Bytes),
    /// In a [`ContentStore`].
    Stored(Arc<dyn StoredContent>),
}

impl Value {
    /// The value's length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Resident(bytes) => bytes.len(),
            Self::Stored(content) => content.length(),
        }
    }

    /// Whether the value is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reads the whole value.
    ///
    /// # Errors
    /// See [`StoredContent::read`].
    pub fn load(&self) -> io::Result<Bytes> {
        self.read(0..self.len())
    }

    /// Reads `range`, clamped to the value's length.
    ///
    /// # Errors
    /// See [`StoredContent::read`].
    pub fn read(&self, range: Range<usize>) -> io::Result<Bytes> {
        let end = range.end.min(self.len());
        let range = range.start.min(end)..end;
        match self {
            Self::Resident(bytes) => Ok(bytes.slice(range)),
            Self::Stored(content) => content.read(range),
        }
    }

    /// Moves the value out of memory, if the store accepts it.
    pub(crate) fn offload(&mut self, store: &dyn ContentStore) {
        if let Self::Resident(bytes) = self
            && let Some(stored) = store.store(bytes)
        {
            *self = Self::Stored(stored);
        }
    }
}

impl Default for Value {
    fn default() -> Self {
        Self::Resident(Bytes::new())
    }
}

/// Compares by content. An unreadable value is not equal to any value.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && matches!((self.load(), other.load()), (Ok(one), Ok(other)) if one == other)
    }
}

impl Eq for Value {}
