//! The reasons for which a source ends.

use autoradio_media::UnplayableError;

use crate::origin::BodyError;

/// Why a source ended.
#[derive(Debug)]
pub enum EndReason {
    /// The source closed its connection.
    Closed,
    /// A sender announced the end of its stream. Without that announcement it is expected to reconnect.
    Finished,
    /// The connection broke, or the body is invalid.
    ReadFailed(BodyError),
    /// The source sent no data for longer than its timeout.
    TimedOut,
    /// The source sent data that no player can decode.
    Unplayable(UnplayableError),
    /// An operator kicked the source, a new source replaced it after a stall, or the node is stopping.
    Stopped,
    /// The mount was deleted.
    Deleted,
    /// The password changed, or the DJ was deleted.
    Revoked,
    /// The DJ's weekly slot or their period of access ended.
    SlotEnded,
    /// Another source has taken over the mount.
    Overtaken,
    /// The claim was lost and could not be renewed, for the given reason.
    ClaimLost(String),
}

impl std::fmt::Display for EndReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Closed => f.write_str("the source ended"),
            Self::Finished => f.write_str("the source finished its stream"),
            Self::ReadFailed(error) => write!(f, "{error}"),
            Self::TimedOut => f.write_str("the source timed out without sending data"),
            Self::Unplayable(why) => write!(f, "the source was refused: {why}"),
            Self::Stopped => f.write_str("the node disconnected the source"),
            Self::Deleted => f.write_str("the mount was deleted"),
            Self::Revoked => f.write_str("the source is no longer authorized"),
            Self::SlotEnded => f.write_str("the DJ's time slot has ended"),
            Self::Overtaken => f.write_str("another source is streaming to the mount"),
            Self::ClaimLost(why) => write!(f, "the claim was lost and could not be renewed: {why}"),
        }
    }
}
