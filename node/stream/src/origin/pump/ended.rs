//! Why a source ended.

use autoradio_media::Unplayable;

use crate::origin::BodyError;

/// Why a source ended.
#[derive(Debug)]
pub enum Ended {
    /// By itself.
    Source,
    /// By itself, and it has said so: one that numbers its frames comes back otherwise.
    Done,
    /// Its connection broke.
    Broke(BodyError),
    /// It sent nothing.
    Silent,
    /// Nobody could play what it sent.
    Unplayable(Unplayable),
    /// An operator, a newcomer in place of a stalled one, or the node's end.
    Stopped,
    /// The mount is no more.
    Deleted,
    /// Who sends may do so no more.
    Revoked,
    /// Another holds the mount.
    Overtaken,
    /// The claim was lost.
    LeaseLost(String),
}

impl std::fmt::Display for Ended {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Source => f.write_str("the source ended"),
            Self::Done => f.write_str("the source has sent all"),
            Self::Broke(error) => write!(f, "{error}"),
            Self::Silent => f.write_str("the source sent nothing for too long"),
            Self::Unplayable(why) => write!(f, "the source was refused: {why}"),
            Self::Stopped => f.write_str("it was told to end"),
            Self::Deleted => f.write_str("the mount was deleted"),
            Self::Revoked => f.write_str("who sends may do so no more"),
            Self::Overtaken => f.write_str("another source holds the mount"),
            Self::LeaseLost(why) => write!(f, "the claim was lost and could not be made anew: {why}"),
        }
    }
}
