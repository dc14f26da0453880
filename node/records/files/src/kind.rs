//! The traits that describe a kind of files to this crate.

use std::{
    collections::BTreeSet,
    fmt::{Debug, Display},
    fs,
    hash::Hash,
};

use bytes::Bytes;

use crate::{
    DataError, Files, FormatError,
    layout::{Day, Group, day_of},
    rules::deletion::Rules,
};

/// The data in a file: a range of units from one series, such as the frames of an epoch or the chunks of a track. A
/// group, a series and a unit identify the same bytes everywhere, so copies need not have the same file boundaries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extent {
    /// The series.
    pub series: u128,
    /// The first unit.
    pub first: u64,
    /// The last unit. It is below `u64::MAX`.
    pub last: u64,
}

impl Extent {
    /// Whether both have a unit in common.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        self.series == other.series && self.first <= other.last && other.first <= self.last
    }
}

/// The units to read from a file.
#[derive(Clone, Copy, Debug)]
pub struct Part {
    /// The first unit.
    pub first: u64,
    /// The last unit.
    pub last: u64,
    /// Units that end before this time may be left out.
    pub from_ms: u64,
}

/// The description of a file. Its text is the file's name, so a folder listing is a complete index. A file is read into
/// memory, so it should not exceed 32 MiB.
pub trait File: Copy + Ord + Display + Debug + Send + Sync + 'static {
    /// Builds new files from the output of [`File::read`].
    type Assembly: Assembly<Self>;
    /// The notes that the kind keeps in memory about the files of one group and day.
    type Notes: Clone + Debug + Default + PartialEq + Send + Sync;

    /// Returns `None` for a name that is not the text of a file.
    fn parse(name: &str) -> Option<Self>;
    /// The data in the file.
    fn extent(&self) -> Extent;
    /// The time range of the data, in milliseconds since 1970.
    fn time_ms(&self) -> (u64, u64);
    /// The file's size.
    fn bytes(&self) -> u64;
    /// Whether the file is still being appended to.
    fn is_open(&self) -> bool;
    /// Whether the file is left out of the archive and of backups.
    fn is_temporary(&self) -> bool;
    /// Adds the file to its day's notes. Files are added in ascending order.
    fn note(&self, notes: &mut Self::Notes);
    /// Checks that `data` is the intact content of this file.
    fn verify(&self, data: &Bytes) -> Result<(), FormatError>;
    /// Reads and checks about half a megabyte from the start of `part`. Blocks.
    fn read(&self, handle: &fs::File, part: Part) -> Result<Bytes, DataError>;

    /// The day of the file's folder.
    fn day(&self) -> Day {
        day_of(self.time_ms().0)
    }

    /// Whether both describe the same file, which may have grown or been finished in between.
    fn is_same_file(&self, other: &Self) -> bool {
        let start = |file: &Self| (file.extent().series, file.extent().first, file.time_ms().0);
        start(self) == start(other)
    }
}

/// Builds finished files from the units of another file.
pub trait Assembly<F>: Send + 'static {
    /// Starts files for the units from `first` to `last` of `source`.
    fn new(source: &F, first: u64, last: u64) -> Self;
    /// Adds the intact units of a file or of the output of [`File::read`]. Returns the last unit that was added.
    fn push(&mut self, data: &Bytes) -> Result<Option<u64>, FormatError>;
    /// One file with its content for each sequence of consecutive units.
    fn finish(self) -> Vec<(F, Bytes)>;
}

/// How long the files of one group are kept, and where. Times are in milliseconds since 1970.
pub trait Policy<F>: Clone + Hash + Send + Sync {
    /// Takes account of a file that this node may not have.
    fn note(&mut self, file: &F);
    /// When the file expires.
    fn expiry_ms(&self, file: &F) -> u64;
    /// For how long after its end a file stays on the nodes although it is archived.
    fn local_ms(&self) -> u64;

    /// Whether a file stays on the nodes although it is archived.
    fn stays_local(&self, file: &F, now_ms: u64) -> bool;
}

/// A kind of files, such as recordings.
pub trait Kind: Sized + Send + Sync + 'static {
    /// The plural noun for the files. It is also their folder on the nodes, in the archive and in backups.
    const NAME: &'static str;
    /// Whether messages name the groups, because these mean something to an administrator.
    const HAS_NAMED_GROUPS: bool = true;
    /// The description of a file.
    type File: File;
    /// The retention of a group.
    type Policy: Policy<Self::File>;

    /// The groups that are getting new files.
    fn written_groups(files: &Files<Self>) -> BTreeSet<Group>;
    /// The retention time that is set for each group.
    fn rules(files: &Files<Self>) -> Rules;
    /// The retention that is in force for a group.
    fn policy(files: &Files<Self>, group: &Group) -> Self::Policy;
}
