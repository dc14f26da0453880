//! The reasons for which a source ends.

use autoradio_media::UnplayableError;

use crate::origin::BodyError;

/// Why a source ended.
#[derive(Debug, thiserror::Error)]
pub enum EndReason {
    /// The source closed its connection.
    #[error("the source ended")]
    Closed,
    /// A sender announced the end of its stream. Without that announcement it is expected to reconnect.
    #[error("the source finished its stream")]
    Finished,
    /// The connection broke, or the body is invalid.
    #[error("{0}")]
    ReadFailed(BodyError),
    /// The source sent no data for longer than its timeout.
    #[error("the source timed out without sending data")]
    TimedOut,
    /// The source sent data that no player can decode.
    #[error("the source was refused: {0}")]
    Unplayable(UnplayableError),
    /// An operator kicked the source, a new source replaced it after a stall, or the node is stopping.
    #[error("the node disconnected the source")]
    Stopped,
    /// The mount was deleted.
    #[error("the mount was deleted")]
    Deleted,
    /// The password changed, or the DJ was deleted.
    #[error("the source is no longer authorized")]
    Revoked,
    /// The DJ's weekly slot or their period of access ended.
    #[error("the DJ's time slot has ended")]
    SlotEnded,
    /// Another source has taken over the mount.
    #[error("another source is streaming to the mount")]
    Overtaken,
    /// The claim was lost and could not be renewed, for the given reason.
    #[error("the claim was lost and could not be renewed: {0}")]
    ClaimLost(String),
}
