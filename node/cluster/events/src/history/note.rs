//! The facts that a mount's timeline needs beside its plays and source sessions.

/// A fact about a period, as one node observed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The kind of fact.
    pub kind: NoteKind,
    /// The cause of a mount's state, or the headline of an alert.
    pub text: String,
    /// The name of the show that was scheduled. Empty if there was none.
    pub show: String,
    /// Whether the note concerns all mounts. The part's mount is then not stored.
    pub is_for_all_mounts: bool,
}

/// A mount's state, or the stage of an alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoteKind {
    /// The mount had audio.
    OnAir,
    /// The mount's source was connected, but sent silence or nothing.
    SilentSource,
    /// The mount had no audio, but should have had some.
    Outage,
    /// The mount had no audio, and none was due.
    Idle,
    /// The mount was deleted at this moment.
    Deleted,
    /// An alert's message had been delivered, and its condition lasted.
    Alert,
    /// An alert's message was due, but could not be delivered.
    UndeliveredAlert,
}

impl NoteKind {
    /// The name that is stored.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnAir => "on-air",
            Self::SilentSource => "silent-source",
            Self::Outage => "outage",
            Self::Idle => "idle",
            Self::Deleted => "deleted",
            Self::Alert => "alert",
            Self::UndeliveredAlert => "undelivered-alert",
        }
    }
}
